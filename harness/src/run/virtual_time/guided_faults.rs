//! Lets the simulator's guide propose faults after the messages that nodes send, and translates them into ours.
//! [`GuidedSchedule`] decides which of them a run in virtual time gets.
//!
//! The nodes have no status, so their messages stand for it. Whoever last sent one type to most of its peers at once counts as the
//! leader. The time until the first success counts as an election timeout.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{bail, ensure};
use partita_generator::faults::PlannedFault;
use partita_generator::guided_faults::{GuidedSchedule, ON_REQUEST, WITH_PARTITION};
use partita_protocols::NodeId;
use partita_simulator::schedule::{Entry, Fault};
use partita_simulator::{Guide, Seen};
use partita_target::Sent;

use crate::plan::Plan;

/// The bounds of the election timeout, in milliseconds. Faults begin after the longest even if nothing has succeeded.
const ELECTION_MS: (u64, u64) = (200, 3_000);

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
    schedule: GuidedSchedule,
    names: Vec<String>,
    ids: Vec<NodeId>,
    /// From the first success on: the guide, and the election timeout in milliseconds.
    guide: Option<(Guide, u64)>,
    leader: Option<usize>,
    /// When each node last sent each type, in milliseconds.
    last_sent: BTreeMap<(usize, String), u64>,
}

impl GuidedFaults {
    pub(crate) fn new(plan: &Plan, allowed: &BTreeSet<String>) -> GuidedFaults {
        let id = |node| NodeId::new(&format!("n{node}")).expect("it is short");
        GuidedFaults {
            seed: plan.seed,
            schedule: GuidedSchedule::new(plan.seed, allowed.clone(), plan.time_limit_ms),
            names: plan.nodes.clone(),
            ids: (0..plan.nodes.len()).map(id).collect(),
            guide: None,
            leader: None,
            last_sent: BTreeMap::new(),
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
                faults.extend(self.schedule.unreliable_network(now_ms + 1, election_ms));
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

    /// Our faults for one of the simulator's, as far as the schedule takes them.
    fn translate(&mut self, entry: &Entry) -> Vec<PlannedFault> {
        let name =
            |node: &NodeId| self.names[self.ids.iter().position(|id| id == node).unwrap_or(0)].as_str();
        let group = |nodes: &[NodeId]| Vec::from_iter(nodes.iter().map(name)).join("+");
        let each_node = || Vec::from_iter(entry.fault.nodes().iter().map(|node| name(node).to_owned()));
        let (fault, shapes) = match &entry.fault {
            Fault::Crash(_) => ("kill", each_node()),
            Fault::Pause(_) => ("pause", each_node()),
            Fault::Partition { one, other, one_way } if !one.is_empty() && !other.is_empty() => {
                let links = [group(one), group(other)].join(if *one_way { ">" } else { "<>" });
                ("partition", vec![links])
            }
            Fault::Storm => ("hold", vec!["all".to_owned()]),
            Fault::Clock { .. } => ("clock-skew", each_node()),
            Fault::ClockJump { .. } => ("clock-jump", each_node()),
            // Maelstrom's protocol has no disks, members or snapshots.
            _ => return Vec::new(),
        };
        let at_ms = entry.at_us / 1_000 + 1;
        // The simulator never undoes a jump of a clock, so it gives that no length. Ours is healed, and needs one.
        let for_ms = match entry.for_us {
            0 => ELECTION_MS.0,
            for_us => for_us.div_ceil(1_000),
        };
        let plan = |shape| self.schedule.plan(fault, shape, at_ms..at_ms + for_ms);
        shapes.into_iter().filter_map(plan).collect()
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
