//! The operator, who changes members, transfers leadership and requests snapshots.
//!
//! A removed node never returns; its replacement has an empty disk and a new name. Under the old name, peers could take old
//! messages that are still in flight for promises of the new node, which knows nothing of them.

use std::collections::BTreeMap;

use partita_protocols::{Administration, NodeId, Random, RequestId};
use rand::{RngExt, SeedableRng};

use crate::event::Outcome;
use crate::event_queue::{MILLISECOND, Time};
use crate::run_result::Counts;

/// The operator's requests, and what is known of their outcomes.
#[derive(Debug)]
pub(crate) struct Operator {
    random: Random,
    pending: BTreeMap<RequestId, Administration>,
    /// Requested removals that may have happened. Each request counts by itself, even for the same node.
    leaving: BTreeMap<RequestId, NodeId>,
    /// Requested additions that may be half done.
    joining: BTreeMap<RequestId, NodeId>,
    /// How many nodes may run.
    nodes_max: usize,
    /// How many names were given.
    named: usize,
}

impl Operator {
    pub(crate) fn new(random: Random, nodes: usize, spares: usize) -> Operator {
        Operator {
            random,
            pending: BTreeMap::new(),
            leaving: BTreeMap::new(),
            joining: BTreeMap::new(),
            nodes_max: nodes + spares,
            named: nodes,
        }
    }

    /// The nodes that could be added: running non-members, or else a new one.
    pub(crate) fn candidates(&self, nodes: &[NodeId], members: &[NodeId]) -> Vec<NodeId> {
        let staying = nodes.iter().filter(|&&node| !self.may_remove(&[node]));
        let idle: Vec<_> = staying.filter(|node| !members.contains(node)).copied().collect();
        if idle.is_empty() && nodes.len() < self.nodes_max {
            return NodeId::new(&format!("n{}", self.named + 1)).into_iter().collect();
        }
        idle
    }

    /// Whether a requested removal may affect any of these nodes.
    pub(crate) fn may_remove(&self, members: &[NodeId]) -> bool {
        self.leaving.values().any(|node| members.contains(node))
    }

    /// How many of these nodes certainly are members. During an addition, a quorum of the old members is needed, too.
    pub(crate) fn established(&self, members: &[NodeId]) -> usize {
        let is_joining = |member| self.joining.values().any(|node| node == member);
        members.iter().filter(|&member| !is_joining(member)).count()
    }

    /// Restarts all random choices from this seed.
    pub(crate) fn reseed(&mut self, seed: u64) {
        self.random = Random::seed_from_u64(seed);
    }

    /// How long a request travels.
    pub(crate) fn delay(&mut self) -> Time {
        self.random.random_range(MILLISECOND / 2..10 * MILLISECOND)
    }

    /// Records a request.
    pub(crate) fn ask(&mut self, request: RequestId, what: Administration, counts: &mut Counts) {
        counts.admin_asked += 1;
        match what {
            Administration::RemoveMember(node) => {
                self.leaving.insert(request, node);
            }
            Administration::AddMember(node) => {
                self.joining.insert(request, node);
                let number = node.as_str().trim_start_matches('n').parse();
                self.named = self.named.max(number.unwrap_or(0));
            }
            _ => {}
        }
        self.pending.insert(request, what);
    }

    /// Records an outcome. After a removal, returns the node and the delay before it is stopped: its peers must tolerate it
    /// until then.
    pub(crate) fn settle(
        &mut self,
        request: RequestId,
        outcome: &Outcome,
        counts: &mut Counts,
    ) -> Option<(Time, NodeId)> {
        let what = self.pending.remove(&request)?;
        match outcome {
            Outcome::Done => counts.admin_done += 1,
            Outcome::Rejected => counts.admin_rejected += 1,
            Outcome::Refused(_) => counts.admin_refused += 1,
            Outcome::Unknown | Outcome::Answer(_) => counts.admin_unknown += 1,
        }
        match (what, outcome) {
            // Members change one at a time, so what was asked for earlier is over.
            (Administration::AddMember(_) | Administration::RemoveMember(_), Outcome::Done) => {
                self.joining.retain(|&asked, _| asked > request);
            }
            (_, Outcome::Rejected | Outcome::Refused(_)) => {
                self.joining.remove(&request);
            }
            _ => {}
        }
        match (what, outcome) {
            (Administration::RemoveMember(node), Outcome::Done) => {
                counts.members_removed += 1;
                let delay = self.random.random_range(0..2_000 * MILLISECOND);
                return Some((delay, node));
            }
            (Administration::RemoveMember(_), Outcome::Rejected | Outcome::Refused(_)) => {
                self.leaving.remove(&request);
            }
            (Administration::AddMember(_), Outcome::Done) => counts.members_added += 1,
            (Administration::Transfer { .. }, Outcome::Done) => counts.transfers += 1,
            (Administration::Snapshot, Outcome::Done) => counts.snapshots_asked += 1,
            _ => {}
        }
        None
    }
}
