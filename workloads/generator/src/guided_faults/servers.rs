//! Guides the faults of servers in real time, by the events that they report.
//!
//! The same faults at the same times would meet other leaders in the next run. So the plan of such a run has each fault wait for its
//! event, and names its victims by their roles.

use std::collections::{BTreeMap, BTreeSet};

use rand::RngExt as _;

use super::moments::Moment;
use super::tactics::Tactic;
use super::{CRASHES, Change, Guide};
use crate::faults::PlannedFault;
use crate::milestone::Milestone;
use crate::settings::{Settings, Value};

/// A delay of all messages, which gives a fault the time to strike before the answer to the event has arrived.
const DELAY_MS: i64 = 25;
/// In elections: for how long a new leader is left to serve. Clients must find it, or there is nothing to lose.
const SERVICE: std::ops::Range<f64> = 0.2..1.5;

/// A [`Guide`], and what it must remember of servers.
#[derive(Debug)]
pub struct ServerGuide {
    guide: Guide,
    election_ms: u64,
    leader: Option<usize>,
    /// The node that has last stood for election.
    candidate: Option<usize>,
    /// Whether a client has had a success under this leader.
    has_served: bool,
    /// From then on, a success is worth a fault.
    service_ms: u64,
    /// When the last fault was drawn.
    last_ms: u64,
    /// By id: how the plan has each fault.
    stored: BTreeMap<u64, Stored>,
}

#[derive(Debug)]
struct Stored {
    shape: String,
    /// What it waits for, and from when.
    waits: Option<(Milestone, u64)>,
}

impl ServerGuide {
    /// For a load of `load_ms` milliseconds on these nodes, whose elections take `election_ms`, and exactly the faults of these names.
    pub fn new(
        seed: u64,
        nodes: Vec<String>,
        allowed: BTreeSet<String>,
        load_ms: u64,
        election_ms: u64,
    ) -> ServerGuide {
        let mut guide = Guide::new(seed, nodes, BTreeSet::new(), load_ms);
        guide.tactic = Tactic::for_servers(seed);
        guide.allowed = allowed;
        // Real time is too dear to wait in, and clients that hang have no successes that could end a cut.
        (guide.cut_elections, guide.patience) = (3, 1);
        guide.under_way = Some(Vec::new());
        let delay = [("delay_ms", DELAY_MS), ("jitter_ms", 0)].map(|(name, ms)| (name, Value::Whole(ms)));
        guide.inject("delay", "all".into(), load_ms, delay.into_iter().collect());
        ServerGuide {
            guide,
            election_ms,
            leader: None,
            candidate: None,
            has_served: false,
            service_ms: 0,
            last_ms: 0,
            stored: BTreeMap::new(),
        }
    }

    /// The load begins under this leader.
    pub fn begin(&mut self, leader: Option<usize>) {
        leader.into_iter().for_each(|node| self.leads(node, 0));
    }

    /// This node has reached a milestone, in this millisecond of the load.
    pub fn after(&mut self, milestone: Milestone, node: usize, now_ms: u64) -> Vec<Change> {
        let (moment, subject) = match milestone {
            Milestone::Candidate => (Moment::Candidacy, *self.candidate.insert(node)),
            // Neither statuses nor logs need say for whom.
            Milestone::Voted => (Moment::Vote, self.candidate.unwrap_or(node)),
            Milestone::Elected => (Moment::Leadership, node),
            Milestone::Truncated => (Moment::Comeback, self.leader.unwrap_or(node)),
            Milestone::Reconfigured => (Moment::Reconfiguration, node),
            _ => return Vec::new(),
        };
        if moment == Moment::Leadership {
            self.leads(node, now_ms);
        }
        self.react(moment, (node, subject), Some(milestone), now_ms)
    }

    fn leads(&mut self, node: usize, now_ms: u64) {
        let service = self.guide.random.random_range(SERVICE);
        self.service_ms = now_ms + (service * self.election_ms as f64) as u64;
        (self.leader, self.has_served) = (Some(node), false);
    }

    /// Clients have had a success.
    pub fn after_success(&mut self, now_ms: u64) -> Vec<Change> {
        let Some(leader) = self.leader.filter(|_| now_ms >= self.service_ms) else {
            return std::mem::take(&mut self.guide.changes);
        };
        let moment = match std::mem::replace(&mut self.has_served, true) {
            true => Moment::Service,
            false => Moment::FirstSuccess,
        };
        self.react(moment, (leader, leader), None, now_ms)
    }

    /// The fault with this id is healed, or was skipped.
    pub fn ended(&mut self, id: u64) {
        self.guide
            .under_way
            .iter_mut()
            .for_each(|it| it.retain(|fault| fault.id != id));
    }

    fn react(
        &mut self,
        moment: Moment,
        (node, subject): (usize, usize),
        milestone: Option<Milestone>,
        now_ms: u64,
    ) -> Vec<Change> {
        self.guide.now_ms = now_ms;
        self.guide.react(moment, node, subject, self.election_ms);
        let (changes, since_ms) = (std::mem::take(&mut self.guide.changes), self.last_ms);
        for change in &changes {
            let Change::Inject(fault) = change else { continue };
            let hit = self.guide.nodes.iter().position(|it| *it == fault.shape);
            let awaited = match (hit, moment) {
                (Some(hit), _) if hit == node => milestone,
                (Some(hit), Moment::Vote) if hit == subject => Some(Milestone::Elected),
                _ => None,
            };
            let shape = match awaited {
                Some(_) => "again".into(),
                None => self.by_roles(&fault.shape),
            };
            let waits = awaited.map(|it| (it, since_ms));
            self.stored.insert(fault.id, Stored { shape, waits });
            self.last_ms = fault.at_ms;
        }
        changes
    }

    /// A node or some links, as they would be named under any leader. Others keep their names.
    fn by_roles(&self, shape: &str) -> String {
        let nodes = &self.guide.nodes;
        let Some(leader) = self.leader.map(|it| nodes[it].as_str()) else {
            return shape.into();
        };
        let role = |end: &str| match (end.split('+').count(), end.split('+').any(|it| it == leader)) {
            _ if !end.split('+').all(|it| nodes.iter().any(|node| node == it)) => None,
            (1, true) => Some("leader"),
            (2, true) => Some("leader+follower"),
            (1, false) => Some("follower"),
            (count, false) if count + 1 == nodes.len() => Some("followers"),
            (count, false) if count + 2 == nodes.len() => Some("other-followers"),
            _ => None,
        };
        let between = ["<>", ">"]
            .into_iter()
            .find_map(|arrow| Some((arrow, shape.split_once(arrow)?)));
        let named = match between {
            None => role(shape).map(str::to_owned),
            Some((arrow, (from, to))) => role(from)
                .zip(role(to))
                .filter(|(from, to)| from.starts_with("leader") || to.starts_with("leader"))
                .map(|(from, to)| format!("{from}{arrow}{to}")),
        };
        named.unwrap_or_else(|| shape.into())
    }

    /// A fault that was carried out, as the plan is to have it.
    pub fn stored(&self, fault: PlannedFault) -> PlannedFault {
        let Some(Stored { shape, waits }) = self.stored.get(&fault.id) else {
            return fault;
        };
        let own = fault.settings.iter().map(|(name, value)| (name, value.clone()));
        let awaited = waits.map(|(it, _)| (Milestone::SETTING, Value::Text(it.name().into())));
        PlannedFault {
            at_ms: waits.map_or(fault.at_ms, |(_, since_ms)| since_ms.min(fault.at_ms)),
            shape: shape.clone(),
            settings: own.chain(awaited).collect::<Settings>(),
            ..fault
        }
    }
}

/// Whether a fault with this name and shape must wait for another to end. Each crash restarts its nodes, and each removal adds its node
/// again. A restarted node may not answer for as long as it is cut off, so other nodes can be crashed meanwhile.
pub(super) fn conflict((fault, shape): (&str, &str), other: &PlannedFault) -> bool {
    let is_same_node = shape == other.shape || shape == "all" || other.shape == "all";
    fault == other.fault
        && (CRASHES.contains(&fault) && is_same_node || ["membership", "pause"].contains(&fault))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::milestone::Milestone::{Candidate, Elected, Reconfigured, Truncated, Voted};

    type Event = (Milestone, usize);

    /// The faults of a run in which the nodes lead in turn. Each has the event that it followed, and its form in the plan.
    fn drawn(seed: u64, ends: bool) -> Vec<(Option<Event>, PlannedFault, PlannedFault)> {
        let nodes = ["n1", "n2", "n3"].map(String::from).into();
        let allowed = ["partition", "power-cut", "membership"].map(String::from).into();
        let (mut guide, mut all) = (ServerGuide::new(seed, nodes, allowed, 60_000, 500), Vec::new());
        for term in 0..25 {
            let [leader, voter, old] = [0, 1, 2].map(|it| (term + it) % 3);
            let events = [
                (Candidate, leader),
                (Voted, voter),
                (Elected, leader),
                (Truncated, old),
                (Reconfigured, leader),
            ];
            for (step, event) in events.map(Some).into_iter().chain([None; 12]).enumerate() {
                let now_ms = (term * 2_000 + step * 100) as u64;
                let changes = match event {
                    Some((milestone, node)) => guide.after(milestone, node, now_ms),
                    None => guide.after_success(now_ms),
                };
                for change in changes {
                    let Change::Inject(fault) = change else { continue };
                    if ends {
                        guide.ended(fault.id);
                    }
                    all.push((event, fault.clone(), guide.stored(fault)));
                }
            }
        }
        all
    }

    #[test]
    fn the_node_of_each_event_is_struck_and_its_plan_waits_for_that_event() {
        let all = Vec::from_iter((0..20).flat_map(|seed| drawn(seed, true)));
        for milestone in [Candidate, Voted, Elected, Truncated, Reconfigured] {
            let mut struck = all.iter().filter(|(event, fault, _)| {
                event.is_some_and(|(it, node)| it == milestone && fault.shape == format!("n{}", node + 1))
            });
            assert!(struck.clone().count() > 0, "{milestone:?}");
            assert!(struck.all(|(_, fault, stored)| stored.shape == "again"
                && stored.at_ms <= fault.at_ms
                && Milestone::awaited(&stored.settings) == Some(milestone)));
        }
        let at_service = all.iter().filter(|it| it.0.is_none());
        let shapes = BTreeSet::from_iter(at_service.map(|it| &*it.2.shape));
        assert!(
            shapes.contains("leader>followers") && shapes.iter().all(|it| !it.contains('n')),
            "{shapes:?}"
        );
    }

    #[test]
    fn no_node_is_crashed_before_it_is_back_nor_removed_before_the_last_one_is() {
        for seed in 0..20 {
            let faults = drawn(seed, false);
            let count = |name, shapes: &[&str]| {
                let of_name = faults.iter().filter(|it| it.1.fault == name);
                of_name.filter(|it| shapes.contains(&&*it.1.shape)).count()
            };
            assert!(count("membership", &["n1", "n2", "n3"]) <= 1);
            assert!(
                ["n1", "n2", "n3"]
                    .iter()
                    .all(|node| count("power-cut", &[node, "all"]) <= 1)
            );
        }
    }
}
