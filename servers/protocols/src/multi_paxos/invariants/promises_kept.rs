//! Nothing is accepted in ballots before one that was promised.

use std::collections::BTreeMap;

use crate::multi_paxos::{Ballot, Message, MultiPaxos};
use crate::{Invariant, NodeId, Observed};

/// An acceptor can accept a proposal only if it has not answered a request with a greater number (P1a, Lamport 2001,
/// 2.2), even across restarts.
#[derive(Debug, Default)]
pub struct PromisesKept {
    /// The last ballot that each node has promised to another.
    promised: BTreeMap<NodeId, Ballot>,
}

impl Invariant<MultiPaxos> for PromisesKept {
    fn name(&self) -> &'static str {
        "promises kept"
    }

    fn replaced(&mut self, node: NodeId) {
        self.promised.remove(&node);
    }

    fn check(&mut self, observed: &Observed<'_, MultiPaxos>) -> Result<(), String> {
        let node = observed.node;
        for (_, message) in observed.sent() {
            match message {
                Message::Promise { ballot, .. } => {
                    let promised = self.promised.entry(node).or_insert(*ballot);
                    *promised = (*promised).max(*ballot);
                }
                Message::Accepted { ballot, first, .. } => {
                    if let Some(promised) = self.promised.get(&node).filter(|&promised| promised > ballot) {
                        return Err(format!(
                            "{node} accepts ballot {ballot} for slot {first}, although it promised ballot {promised}"
                        ));
                    }
                }
                _ => {}
            }
        }
        match self.promised.get(&node) {
            Some(&promised) if observed.core.promised() < Some(promised) => {
                Err(format!("{node} has forgotten that it promised ballot {promised}"))
            }
            _ => Ok(()),
        }
    }
}
