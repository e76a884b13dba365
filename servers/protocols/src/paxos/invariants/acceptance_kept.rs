//! An acceptor remembers what it accepted.

use std::collections::BTreeMap;

use super::{sent_bodies, to_recover};
use crate::paxos::{Ballot, Body, Key, Paxos};
use crate::{Invariant, NodeId, Observed};

/// "An acceptor needs to remember only the highest-numbered proposal that it has ever accepted" (paper 2.2),
/// "even if it fails and then restarts": what it says later is never less than what it said before.
#[derive(Debug, Default)]
pub struct AcceptanceKept {
    accepted: BTreeMap<(NodeId, Key), Ballot>,
}

impl Invariant<Paxos> for AcceptanceKept {
    fn name(&self) -> &'static str {
        "acceptance kept"
    }

    fn check(&mut self, observed: &Observed<'_, Paxos>) -> Result<(), String> {
        for (key, &ballot) in to_recover(observed, &self.accepted) {
            if observed
                .core
                .acceptor
                .accepted(key)
                .is_none_or(|kept| kept.ballot < ballot)
            {
                return Err(format!(
                    "{} has forgotten that it accepted ballot {ballot} for {key}",
                    observed.node
                ));
            }
        }
        for body in sent_bodies(observed) {
            let (key, reported) = match body {
                Body::Accepted { key, ballot } => {
                    let accepted = self.accepted.entry((observed.node, Key::clone(key)));
                    let accepted = accepted.or_insert(*ballot);
                    *accepted = (*accepted).max(*ballot);
                    continue;
                }
                Body::Promise { key, accepted, .. } | Body::Holds { key, accepted, .. } => {
                    (key, accepted.as_ref().map(|accepted| accepted.ballot))
                }
                _ => continue,
            };
            let before = self.accepted.get(&(observed.node, Key::clone(key))).copied();
            if reported < before {
                let ballot =
                    |it: Option<Ballot>| it.map_or("nothing".to_owned(), |it| format!("ballot {it}"));
                return Err(format!(
                    "{} says that it accepted {} for {key}, but it had accepted {}",
                    observed.node,
                    ballot(reported),
                    ballot(before)
                ));
            }
        }
        Ok(())
    }
}
