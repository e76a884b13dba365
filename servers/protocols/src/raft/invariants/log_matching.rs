//! An entry's index and term determine it and all before it.

use std::collections::{BTreeMap, VecDeque};

use crate::raft::{Log, Payload, Raft};
use crate::{Invariant, NodeId, Observed};

/// If two logs hold an entry with the same index and term, they are the same up to it (Raft paper 5.3).
///
/// By induction this holds if, across all logs, index and term determine an entry's payload and the term of its
/// predecessor. That can be checked entry by entry. The last compacted entry of a log must be one that some log had.
#[derive(Debug, Default)]
pub struct LogMatching {
    /// By index and term: the predecessor's term, and the payload.
    entries: BTreeMap<(u64, u64), (u64, Payload)>,
    /// For each node, its log as it was last seen.
    seen: BTreeMap<NodeId, Seen>,
}

#[derive(Debug, Default)]
struct Seen {
    /// The last index that was gone.
    base: u64,
    /// The terms of the entries after it.
    terms: VecDeque<u64>,
}

impl Seen {
    fn last(&self) -> u64 {
        self.base + self.terms.len() as u64
    }

    /// Forgets removed entries. A log changes only at its ends, so it is unchanged up to any entry that still has its term.
    fn forget(&mut self, log: &Log) {
        let base = log.base().index;
        if base < self.base || base > self.last() {
            // The log was replaced: from an older snapshot after a crash, or from a leader's.
            *self = Seen {
                base,
                terms: VecDeque::new(),
            };
        }
        self.terms.drain(..(base - self.base) as usize);
        self.base = base;
        self.terms
            .truncate(log.last().index.saturating_sub(base) as usize);
        while let Some(&term) = self.terms.back()
            && log.term_at(self.last()) != Some(term)
        {
            self.terms.pop_back();
        }
    }
}

impl Invariant<Raft> for LogMatching {
    fn name(&self) -> &'static str {
        "log matching"
    }

    fn check(&mut self, observed: &Observed<'_, Raft>) -> Result<(), String> {
        let node = observed.node;
        let log = observed.core.log();
        let seen = self.seen.entry(node).or_default();
        let base = log.base();
        if base.index != seen.base && base.index > 0 && !self.entries.contains_key(&(base.index, base.term)) {
            return Err(format!(
                "the log of {node} continues after {base}, which no log ever had"
            ));
        }
        seen.forget(log);
        for index in seen.last() + 1..=log.last().index {
            let (Some(entry), Some(before)) = (log.entry(index), log.term_at(index - 1)) else {
                return Err(format!("the log of {node} has no entry {index}"));
            };
            let term = entry.term;
            let known = self
                .entries
                .entry((index, term))
                .or_insert_with(|| (before, entry.payload.clone()));
            if (known.0, &known.1) != (before, &entry.payload) {
                return Err(format!(
                    "entry {index} of term {term} differs between logs: {node} has {} after an entry of term {before}, \
                     another node {} after one of term {}",
                    entry.payload, known.1, known.0
                ));
            }
            seen.terms.push_back(term);
        }
        Ok(())
    }
}
