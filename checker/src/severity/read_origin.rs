//! Finds the latest write that each read can have seen, also with repeated values.
//!
//! An operation r that found v may have found it only from a mutator w that left v and was invoked before r
//! returned. It was certainly overwritten if a completed mutator lies wholly between w and r. Of several w, the
//! one that returned last leaves the least time for that, and the fewest mutators.

use super::register_history::{RegisterHistory, RegisterOp};
use crate::contradiction::write_index::WriteIndex;
use crate::monitor::register::INITIAL;

/// What an operation found, at best.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    /// The operation required nothing, or something that may have been there.
    Possible,
    /// Nothing can have left the value before the operation returned.
    Nowhere,
    /// The value had certainly been overwritten when the operation began.
    Overwritten {
        /// What left the value last; none for the initial value.
        writer: Option<u32>,
        /// The first completed operation that had overwritten it.
        overwriter: u32,
        /// How many completed mutators lie wholly in between.
        missed: u32,
    },
}

/// For each operation, what it found.
pub(crate) fn origins(register: &RegisterHistory<'_>) -> Vec<Origin> {
    let writes = (0..)
        .zip(&register.ops)
        .filter_map(|(i, op)| Some((op.step.produces()?, op.invoked, op.deadline, i)));
    let writes = WriteIndex::new(writes.collect());
    let mut origins = vec![Origin::Possible; register.ops.len()];
    // For each stale one: from when on, and until when, mutators are counted.
    let mut missed: Vec<(u32, i64, usize)> = Vec::new();
    for (i, op) in register.ops.iter().enumerate() {
        let Some(value) = op.step.requires().filter(|_| !op.is_pending()) else {
            continue;
        };
        let last = writes
            .last_to_end(value, op.deadline)
            .map(|(end, at)| (end, Some(at)));
        // The initial value was written before all events.
        let Some((returned, writer)) = last.or((value == INITIAL).then_some((-1, None))) else {
            origins[i] = Origin::Nowhere;
            continue;
        };
        if let Some(overwriter) = writes.first_between(returned, op.invoked) {
            origins[i] = Origin::Overwritten {
                writer,
                overwriter,
                missed: 0,
            };
            missed.push((op.invoked, returned, i));
        }
    }
    missed.sort_unstable();
    let mut counter = Counter::new(&register.ops);
    for (until, since, i) in missed {
        let count = counter.between(since, until);
        if let Origin::Overwritten { missed, .. } = &mut origins[i] {
            *missed = count;
        }
    }
    origins
}

/// Counts completed mutators that lie between two moments; the second one never goes back.
struct Counter {
    /// Deadline and rank by invocation, by deadline.
    by_deadline: Vec<(u32, usize)>,
    invoked: Vec<i64>,
    added: usize,
    /// A Fenwick tree over ranks (Fenwick, 1994).
    tree: Vec<u32>,
}

impl Counter {
    fn new(ops: &[RegisterOp]) -> Counter {
        let mut list: Vec<(i64, u32)> = ops
            .iter()
            .filter(|op| op.step.produces().is_some() && !op.is_pending())
            .map(|op| (op.invoked.into(), op.deadline))
            .collect();
        list.sort_unstable();
        let mut by_deadline: Vec<(u32, usize)> = list
            .iter()
            .enumerate()
            .map(|(rank, &(_, deadline))| (deadline, rank))
            .collect();
        by_deadline.sort_unstable();
        Counter {
            tree: vec![0; list.len() + 1],
            invoked: list.into_iter().map(|(invoked, _)| invoked).collect(),
            by_deadline,
            added: 0,
        }
    }

    fn between(&mut self, since: i64, until: u32) -> u32 {
        while let Some(&(deadline, rank)) = self.by_deadline.get(self.added)
            && deadline < until
        {
            let mut at = rank + 1;
            while at < self.tree.len() {
                self.tree[at] += 1;
                at += at & at.wrapping_neg();
            }
            self.added += 1;
        }
        let mut at = self.invoked.partition_point(|&invoked| invoked <= since);
        let mut before = 0;
        while at > 0 {
            before += self.tree[at];
            at -= at & at.wrapping_neg();
        }
        self.added as u32 - before
    }
}
