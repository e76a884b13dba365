//! Acknowledged entries are not lost.

use std::collections::BTreeMap;

use crate::raft::{Body, Message, Raft};
use crate::{Invariant, NodeId, Observed};

/// A node that acknowledged an entry to the leader of a term keeps it for the rest of that term, across crashes (Raft
/// paper, figure 2). Only the leader of a later term may remove it.
#[derive(Debug, Default)]
pub struct Acknowledgements {
    given: BTreeMap<NodeId, Acknowledged>,
}

/// The last entry that a node acknowledged.
#[derive(Debug)]
struct Acknowledged {
    in_term: u64,
    index: u64,
    entry_term: u64,
}

impl Invariant<Raft> for Acknowledgements {
    fn name(&self) -> &'static str {
        "acknowledgements"
    }

    fn replaced(&mut self, node: NodeId) {
        self.given.remove(&node);
    }

    fn check(&mut self, observed: &Observed<'_, Raft>) -> Result<(), String> {
        let Observed { node, core, .. } = *observed;
        let log = core.log();
        for (_, Message { term, body }) in observed.sent() {
            if let Body::Appended { matched } = body
                && let Some(entry_term) = log.term_at(*matched)
                && self
                    .given
                    .get(&node)
                    .is_none_or(|given| (given.in_term, given.index) < (*term, *matched))
            {
                let given = Acknowledged {
                    in_term: *term,
                    index: *matched,
                    entry_term,
                };
                self.given.insert(node, given);
            }
        }
        let Some(given) = self.given.get(&node) else {
            return Ok(());
        };
        let gone = given.index < log.base().index;
        if observed.status.term != given.in_term || gone || log.term_at(given.index) == Some(given.entry_term)
        {
            return Ok(());
        }
        Err(format!(
            "{node} acknowledged entry {} of term {} in term {}, but no longer has it; its log ends at {}",
            given.index,
            given.entry_term,
            given.in_term,
            log.last()
        ))
    }
}
