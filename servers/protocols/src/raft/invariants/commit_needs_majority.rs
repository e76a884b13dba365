//! A leader commits only what a majority has.

use std::collections::BTreeMap;

use crate::raft::{Membership, Position, Raft};
use crate::{Invariant, NodeId, Observed, Role};

/// A leader commits only entries that a majority has, up to an entry of its own term (Raft paper 5.3 and 5.4.2). During
/// a membership change it needs majorities of the old and of the new members (section 6).
#[derive(Debug, Default)]
pub struct Commitment {
    seen: BTreeMap<NodeId, Seen>,
}

/// A node as it was last seen.
#[derive(Debug, Default)]
struct Seen {
    /// The term that it leads.
    leads: Option<u64>,
    commit: u64,
    last: Position,
    /// Where the log of the node ended that this one replaced. Its acknowledgements may still be on their way.
    last_of_replaced: Position,
    members: Membership,
}

impl Invariant<Raft> for Commitment {
    fn name(&self) -> &'static str {
        "commitment"
    }

    fn replaced(&mut self, node: NodeId) {
        if let Some(seen) = self.seen.get_mut(&node) {
            seen.last_of_replaced = seen.last_of_replaced.max(seen.last);
        }
    }

    fn check(&mut self, observed: &Observed<'_, Raft>) -> Result<(), String> {
        let Observed { node, core, .. } = *observed;
        let status = observed.status;
        let log = core.log();
        let leads = (status.role == Role::Leader).then_some(status.term);
        let before = self.seen.get(&node);
        let result = match before {
            Some(before) if leads.is_some() && before.leads == leads && status.commit > before.commit => {
                let (term, commit) = (status.term, status.commit);
                // A peer whose log ends in a later term may have had it when it acknowledged it.
                let has = |peer: NodeId| {
                    let last = self
                        .seen
                        .get(&peer)
                        .map(|seen| seen.last.max(seen.last_of_replaced));
                    peer == node || last >= Some(Position { term, index: commit })
                };
                if let Some(earlier) = log.term_at(commit).filter(|&known| known != term) {
                    Err(format!(
                        "{node}, the leader of term {term}, commits up to entry {commit}, which is of term {earlier}"
                    ))
                } else if before.members.is_majority(has) {
                    Ok(())
                } else {
                    let members = &before.members;
                    Err(format!(
                        "{node}, the leader of term {term}, commits entry {commit}, which no majority of {members} has"
                    ))
                }
            }
            _ => Ok(()),
        };
        let seen = self.seen.entry(node).or_default();
        seen.leads = leads;
        seen.commit = status.commit;
        seen.last = log.last();
        // By these the next commit is judged: those that come with it hold only then.
        if seen.members != *core.membership() {
            seen.members = core.membership().clone();
        }
        result
    }
}
