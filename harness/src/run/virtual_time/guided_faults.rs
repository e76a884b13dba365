//! Draws the faults of a guided run in virtual time: those of the simulator, after the messages that nodes send. Pure.
//!
//! The nodes have no status, so their messages stand for it. Whoever last sent one type to most of its peers at once counts as the
//! leader. The time until the first success counts as an election timeout.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{bail, ensure};
use partita_generator::faults::PlannedFault;
use partita_generator::settings::{Settings, Value};
use partita_generator::{Random, random};
use partita_protocols::NodeId;
use partita_simulator::schedule::{Entry, Fault};
use partita_simulator::{Guide, Seen};
use partita_target::Sent;
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use crate::plan::Plan;

/// The bounds of the election timeout, in milliseconds. Faults begin after the longest even if nothing has succeeded.
const ELECTION_MS: (u64, u64) = (200, 3_000);
/// The shares of messages that are lost, and that are late, from the first fault on. Each run draws one of each.
const LOST_PERCENT: [i64; 4] = [0, 0, 5, 20];
const LATE_PERCENT: [i64; 4] = [0, 5, 15, 30];
/// The delay of all messages, in percent of the election timeout. The simulator shortens that timeout instead, to the same end: that
/// nodes stand for election at the same time, and answers come when their question is out of date.
const DELAY_PERCENT: [i64; 4] = [0, 4, 10, 20];
/// One run in so many has kills. A start of a program takes longer than all that it does in seconds of virtual time.
const KILLS_ONE_IN: u32 = 3;
/// Whole numbers in a plan keep to 52 bits.
const SEEDS: u64 = 1 << 52;

/// The faults that are drawn only if they are asked for, and those that come with `partition` too.
const ON_REQUEST: [&str; 5] = ["partition", "pause", "kill", "clock-skew", "clock-jump"];
const WITH_PARTITION: [&str; 4] = ["delay", "loss", "reorder", "hold"];

/// Refuses a plan that names a fault which would never be drawn: a pass would seem to cover it.
pub(crate) fn check_possible(plan: &Plan) -> anyhow::Result<()> {
    ensure!(
        plan.schedule.is_empty(),
        "--guided draws its own schedule: leave out one of the two"
    );
    let drawn = [&ON_REQUEST[..], &WITH_PARTITION].concat();
    match plan.asked_by_name().find(|fault| !drawn.contains(&fault.name())) {
        Some(fault) => bail!(
            "--guided never draws `{}`, only {}: leave out one of the two",
            fault.name(),
            drawn.join(", ")
        ),
        None => Ok(()),
    }
}

pub(crate) struct GuidedFaults {
    seed: u64,
    random: Random,
    names: Vec<String>,
    ids: Vec<NodeId>,
    /// The faults that were asked for.
    allowed: BTreeSet<String>,
    end_ms: u64,
    /// From the first success on: the guide, and the election timeout in milliseconds.
    guide: Option<(Guide, u64)>,
    leader: Option<usize>,
    /// When each node last sent each type, in milliseconds.
    last_sent: BTreeMap<(usize, String), u64>,
    drawn: u64,
}

impl GuidedFaults {
    pub(crate) fn new(plan: &Plan, allowed: &BTreeSet<String>) -> GuidedFaults {
        let id = |node| NodeId::new(&format!("n{node}")).expect("it is short");
        let (mut random, mut allowed) = (random(plan.seed, "guided faults"), allowed.clone());
        if !random.random_ratio(1, KILLS_ONE_IN) && allowed.len() > 1 {
            allowed.remove("kill");
        }
        GuidedFaults {
            seed: plan.seed,
            random,
            names: plan.nodes.clone(),
            ids: (0..plan.nodes.len()).map(id).collect(),
            allowed,
            end_ms: plan.time_limit_ms,
            guide: None,
            leader: None,
            last_sent: BTreeMap::new(),
            drawn: 0,
        }
    }

    /// Nodes have sent these messages at this time of the load. Returns faults, which begin in a later millisecond.
    pub(crate) fn after(&mut self, sent: &[Sent], now_us: u64) -> Vec<PlannedFault> {
        let (mut faults, now_ms) = (Vec::new(), now_us / 1_000);
        for step in sent.chunk_by(|a, b| a.node == b.node) {
            let seen = self.judge(step, now_ms);
            if self.guide.is_none() && (seen == Seen::Success || now_ms >= ELECTION_MS.1) {
                let election_ms = now_ms.clamp(ELECTION_MS.0, ELECTION_MS.1);
                self.guide = Some((
                    Guide::new(self.seed, self.ids.clone(), election_ms * 1_000),
                    election_ms,
                ));
                faults.extend(self.unreliable_network(now_ms + 1, election_ms));
            }
            let Some((guide, _)) = &mut self.guide else {
                continue;
            };
            let leader = self.leader.map(|node| self.ids[node]);
            for entry in guide.after(self.ids[step[0].node], seen, now_us, leader) {
                faults.extend(self.translate(&entry));
            }
        }
        faults
    }

    /// What these messages of one node say about its step.
    fn judge(&mut self, step: &[Sent], now_ms: u64) -> Seen {
        let lately = self
            .guide
            .as_ref()
            .map_or(ELECTION_MS.0, |(_, election_ms)| *election_ms);
        let mut seen = Seen::Routine;
        for sent in step.iter().filter(|sent| !sent.is_to_client) {
            let last = self.last_sent.insert((sent.node, sent.kind.clone()), now_ms);
            if last.is_none_or(|last| now_ms - last > lately) {
                seen = Seen::News;
            }
            if 2 * step.iter().filter(|other| other.kind == sent.kind).count() > self.names.len().max(2) {
                self.leader = Some(sent.node);
            }
        }
        match step
            .iter()
            .any(|sent| sent.is_to_client && sent.kind.ends_with("_ok"))
        {
            true => Seen::Success,
            false => seen,
        }
    }

    /// Any protocol that survives partitions must survive these.
    fn unreliable_network(&mut self, from_ms: u64, election_ms: u64) -> Vec<PlannedFault> {
        let [lost, late, slow] = [LOST_PERCENT, LATE_PERCENT, DELAY_PERCENT]
            .map(|all| all.choose(&mut self.random).copied().unwrap_or(0));
        let by_ms = self
            .random
            .random_range(election_ms / 10..=2 * election_ms)
            .cast_signed();
        let percent = |percent| ("percent", Value::Whole(percent));
        let delay_ms = Value::Whole(election_ms.cast_signed() * slow / 100);
        let faults = [
            (
                "delay",
                slow,
                vec![("delay_ms", delay_ms.clone()), ("jitter_ms", delay_ms)],
            ),
            ("loss", lost, vec![percent(lost)]),
            (
                "reorder",
                late,
                vec![percent(late), ("by_ms", Value::Whole(by_ms))],
            ),
        ];
        let faults = faults.into_iter().filter(|(_, percent, _)| *percent > 0);
        let planned = faults
            .filter_map(|(fault, _, settings)| self.plan(fault, "all".into(), (from_ms, u64::MAX), settings));
        planned.collect()
    }

    fn translate(&mut self, entry: &Entry) -> Vec<PlannedFault> {
        let time = (entry.at_us / 1_000 + 1, entry.for_us.div_ceil(1_000));
        let name =
            |node: &NodeId| self.names[self.ids.iter().position(|id| id == node).unwrap_or(0)].as_str();
        let group = |nodes: &[NodeId]| Vec::from_iter(nodes.iter().map(name)).join("+");
        let each = |fault, settings: Vec<(&'static str, Value)>| {
            let of_node = |node| (fault, name(node).to_owned(), settings.clone());
            Vec::from_iter(entry.fault.nodes().iter().map(of_node))
        };
        let faults = match &entry.fault {
            Fault::Crash(_) => each("kill", Vec::new()),
            Fault::Pause(_) => each("pause", Vec::new()),
            Fault::Partition { one, other, one_way } if !one.is_empty() && !other.is_empty() => {
                let links = [group(one), group(other)].join(if *one_way { ">" } else { "<>" });
                vec![("partition", links, Vec::new())]
            }
            Fault::Storm => vec![("hold", "all".to_owned(), Vec::new())],
            Fault::Clock { .. } => each("clock-skew", Vec::new()),
            Fault::ClockJump { .. } => each("clock-jump", Vec::new()),
            // Of disks, members and snapshots, Maelstrom's protocol knows nothing.
            _ => Vec::new(),
        };
        // A jump of the simulator stays, and one of ours is undone.
        let time = (time.0, if time.1 == 0 { ELECTION_MS.0 } else { time.1 });
        let planned = faults
            .into_iter()
            .filter_map(|(fault, shape, settings)| self.plan(fault, shape, time, settings));
        planned.collect()
    }

    /// `None` if that was not asked for, or the load ends first.
    fn plan(
        &mut self,
        fault: &str,
        shape: String,
        (at_ms, for_ms): (u64, u64),
        settings: Vec<(&str, Value)>,
    ) -> Option<PlannedFault> {
        let like_partition = WITH_PARTITION.contains(&fault) && self.allowed.contains("partition");
        if !(like_partition || self.allowed.contains(fault)) || at_ms >= self.end_ms {
            return None;
        }
        self.drawn += 1;
        Some(PlannedFault {
            id: self.drawn - 1,
            at_ms,
            for_ms: for_ms.min(self.end_ms - at_ms),
            fault: fault.to_owned(),
            shape,
            required: false,
            when: None,
            seed: self.random.random_range(0..SEEDS),
            settings: Settings::from_iter(settings),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::asked;

    /// The faults of ten seconds in which n1 leads, and answers a client every 50 ms from 400 ms on.
    fn drawn(seed: u64, allowed: &[&str]) -> (Plan, Vec<PlannedFault>) {
        let mut plan = asked("maelstrom --virtual-time --nodes 3 --time-limit 10s").unwrap();
        plan.seed = seed;
        let mut faults = GuidedFaults::new(&plan, &allowed.iter().map(|&name| name.to_owned()).collect());
        let sent = |kind: &str, is_to_client| {
            let mut sent = Sent::default();
            (sent.kind, sent.is_to_client) = (kind.to_owned(), is_to_client);
            sent
        };
        let step = [
            sent("append", false),
            sent("append", false),
            sent("read_ok", true),
        ];
        let drawn =
            (1..200).flat_map(|at| faults.after(&step[..if at < 8 { 2 } else { 3 }], at * 50_000 + 300));
        (plan.clone(), drawn.collect())
    }

    #[test]
    fn faults_follow_the_first_success_and_make_a_plan_that_can_be_run() {
        let mut names = BTreeSet::new();
        for seed in 0..20 {
            let (plan, faults) = drawn(seed, &["partition", "kill", "pause", "clock-skew", "clock-jump"]);
            assert!(faults.len() > 3 && faults.iter().all(|fault| fault.at_ms > 400));
            names.extend(faults.iter().map(|fault| fault.fault.clone()));
            let mut request = plan.to_request();
            request.faults = faults;
            request.name_faults();
            Plan::of(request).unwrap();
        }
        let all = ON_REQUEST.into_iter().chain(WITH_PARTITION);
        assert_eq!(names, all.map(str::to_owned).collect());
    }

    #[test]
    fn nodes_are_killed_only_if_that_was_asked_for() {
        let names = (0..20)
            .flat_map(|seed| drawn(seed, &["pause"]).1)
            .map(|fault| fault.fault);
        assert_eq!(Vec::from_iter(BTreeSet::from_iter(names)), ["pause"]);
    }
}
