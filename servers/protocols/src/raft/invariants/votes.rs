//! Every leader was elected by a majority, and no node votes twice in a term.

use std::collections::{BTreeMap, BTreeSet};

use crate::raft::{Body, Message, Raft};
use crate::{Invariant, NodeId, Observed, Role};

/// A node votes for at most one candidate per term, across restarts. A leader has the votes of a majority in its term,
/// or of two majorities during a membership change (Raft paper 5.2 and 6, figure 2).
#[derive(Debug, Default)]
pub struct Votes {
    /// Whom each node voted for, by term and voter.
    given: BTreeMap<(u64, NodeId), NodeId>,
    /// The votes of nodes that were replaced since. They may still be on their way.
    of_replaced: BTreeSet<((u64, NodeId), NodeId)>,
    /// For each node, the last term in which it was seen to lead.
    led: BTreeMap<NodeId, u64>,
}

impl Invariant<Raft> for Votes {
    fn name(&self) -> &'static str {
        "votes"
    }

    fn replaced(&mut self, node: NodeId) {
        self.of_replaced
            .extend(self.given.extract_if(.., |(_, voter), _| *voter == node));
    }

    fn check(&mut self, observed: &Observed<'_, Raft>) -> Result<(), String> {
        let Observed { node, core, .. } = *observed;
        for (to, Message { term, body }) in observed.sent() {
            let candidate = match body {
                Body::Vote { granted: true } => to,
                // A node that asks for votes has given itself its own.
                Body::RequestVote { .. } => node,
                _ => continue,
            };
            let first = *self.given.entry((*term, node)).or_insert(candidate);
            if first != candidate {
                return Err(format!(
                    "{node} votes for {candidate} in term {term}, although it voted for {first}"
                ));
            }
        }
        let status = observed.status;
        let given = self.given.get(&(status.term, node)).copied();
        if let Some(given) = given.filter(|&given| core.voted_for() != Some(given)) {
            return Err(format!(
                "{node} has forgotten that it voted for {given} in term {}",
                status.term
            ));
        }
        if status.role != Role::Leader || self.led.insert(node, status.term) == Some(status.term) {
            return Ok(());
        }
        let voted = |voter| {
            let vote = (status.term, voter);
            voter == node || self.given.get(&vote) == Some(&node) || self.of_replaced.contains(&(vote, node))
        };
        if core.membership().is_majority(voted) {
            return Ok(());
        }
        Err(format!(
            "{node} leads term {} without votes from a majority of {}",
            status.term,
            core.membership()
        ))
    }
}
