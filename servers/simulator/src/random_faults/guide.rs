//! Guided faults for nodes that are not simulated, and whose status is not known.

use partita_protocols::{NodeId, Random};
use rand::SeedableRng as _;

use super::ClusterView;
use super::guided::{COMMITS, GuidedFaults, LEADS};
use crate::schedule::Entry;

/// Clocks may differ by so much, if the caller passes on their faults at all.
const DRIFT_PERCENT: u32 = 100;

/// What a step of a node looks like from outside.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seen {
    /// As before.
    Routine,
    /// It does something that it has not done lately, as when it begins to lead.
    News,
    /// It tells a client of a success.
    Success,
}

/// Draws faults after the steps that it is told of.
#[doc(hidden)]
#[derive(Debug)]
pub struct Guide {
    faults: GuidedFaults,
    nodes: Vec<NodeId>,
}

impl Guide {
    /// Faults last for a few times `election_us`.
    pub fn new(seed: u64, nodes: Vec<NodeId>, election_us: u64) -> Guide {
        let faults = GuidedFaults::new(Random::seed_from_u64(seed), election_us, DRIFT_PERCENT);
        Guide { faults, nodes }
    }

    /// A node has just taken a step. Returns the faults that follow it, mostly none.
    pub fn after(&mut self, node: NodeId, seen: Seen, now_us: u64, leader: Option<NodeId>) -> Vec<Entry> {
        let weight = match seen {
            Seen::Routine => 1,
            Seen::News => LEADS,
            Seen::Success => COMMITS,
        };
        self.faults.weigh(node, weight);
        let Some(target) = self.faults.take_target(now_us) else {
            return Vec::new();
        };
        let view = ClusterView {
            now: now_us,
            leader,
            nodes: self.nodes.clone(),
            members: self.nodes.clone(),
            candidates: Vec::new(),
        };
        self.faults.draw(&view, target)
    }
}
