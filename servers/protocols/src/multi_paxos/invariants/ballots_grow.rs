//! A proposer's ballots increase, even across crashes.

use std::collections::BTreeMap;

use crate::multi_paxos::{Ballot, Message, MultiPaxos};
use crate::{Invariant, NodeId, Observed};

/// A proposer's next ballot is later than all for which it has asked for promises, whatever crashes come between
/// (Lamport 2001, 2.5).
#[derive(Debug, Default)]
pub struct BallotsGrow {
    /// The last ballot that each node began.
    begun: BTreeMap<NodeId, Ballot>,
}

impl Invariant<MultiPaxos> for BallotsGrow {
    fn name(&self) -> &'static str {
        "ballots grow"
    }

    fn replaced(&mut self, node: NodeId) {
        self.begun.remove(&node);
    }

    fn check(&mut self, observed: &Observed<'_, MultiPaxos>) -> Result<(), String> {
        let Observed { node, core, .. } = *observed;
        for (_, message) in observed.sent() {
            if let Message::Prepare { ballot, .. } = message {
                self.begun.insert(node, *ballot);
            }
        }
        match self.begun.get(&node) {
            Some(begun) if core.round_seen < begun.round => {
                Err(format!("{node} has forgotten that it began ballot {begun}"))
            }
            _ => Ok(()),
        }
    }
}
