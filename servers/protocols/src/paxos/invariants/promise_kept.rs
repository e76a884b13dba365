//! An acceptor accepts nothing below what it promised.

use std::collections::BTreeMap;

use super::{sent_bodies, to_recover};
use crate::paxos::{Ballot, Body, Key, Paxos};
use crate::{Invariant, NodeId, Observed};

/// "An acceptor can accept a proposal numbered n iff it has not responded to a prepare request having a number
/// greater than n" (paper 2.2, P1a), whatever crashes there are between.
#[derive(Debug, Default)]
pub struct PromiseKept {
    promised: BTreeMap<(NodeId, Key), Ballot>,
}

impl Invariant<Paxos> for PromiseKept {
    fn name(&self) -> &'static str {
        "promise kept"
    }

    fn check(&mut self, observed: &Observed<'_, Paxos>) -> Result<(), String> {
        for (key, &ballot) in to_recover(observed, &self.promised) {
            if observed.core.acceptor.promised(key) < Some(ballot) {
                return Err(format!(
                    "{} has forgotten that it promised ballot {ballot} for {key}",
                    observed.node
                ));
            }
        }
        for body in sent_bodies(observed) {
            match body {
                Body::Promise { key, ballot, .. } => {
                    let promised = self.promised.entry((observed.node, Key::clone(key)));
                    let promised = promised.or_insert(*ballot);
                    *promised = (*promised).max(*ballot);
                }
                Body::Accepted { key, ballot } => {
                    let promised = self.promised.get(&(observed.node, Key::clone(key)));
                    if let Some(promised) = promised.filter(|promised| *promised > ballot) {
                        return Err(format!(
                            "{} accepts ballot {ballot} for {key}, although it promised ballot {promised}",
                            observed.node
                        ));
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }
}
