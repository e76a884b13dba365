//! Rules that find violations without any search. They take near-linear time, and work with repeated values and unknown
//! outcomes.
//!
//! Each rule counts or compares what must be so in *every* order: something was found that nothing had left by then,
//! something was taken more often than it was put in, something that was certainly there was not found. So what a rule
//! finds is a violation; that it finds nothing says nothing. There is a file for each kind of object, and
//! [`orphan_read`] for registers.

pub(crate) mod append_log;
pub(crate) mod collection;
pub(crate) mod counter;
pub(crate) mod fenced_lock;
pub(crate) mod kv;
pub(crate) mod multi_register;
pub(crate) mod orphan_read;
pub(crate) mod set;
pub(crate) mod versioned_register;
pub(crate) mod write_index;
pub(crate) mod write_once_register;

use crate::subhistory::{CompletedOp, Subhistory};

/// Operations that have no linearization.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Contradiction {
    /// Indices into the entries, in ascending order. They have none even by themselves.
    pub(crate) operations: Vec<usize>,
    /// The operation that ends last of those that must have ended for that.
    pub(crate) culprit: usize,
    /// Whether the culprit may contradict others besides these: it touched several things, and only one was looked at.
    pub(crate) is_partial: bool,
}

impl Contradiction {
    fn new(culprit: usize, others: impl IntoIterator<Item = usize>) -> Contradiction {
        let mut operations: Vec<usize> = others.into_iter().chain([culprit]).collect();
        operations.sort_unstable();
        operations.dedup();
        Contradiction {
            operations,
            culprit,
            is_partial: false,
        }
    }
}

/// A model's own rules.
pub(crate) type Rules = fn(Subhistory<'_>) -> Option<Contradiction>;

/// A contradiction, if an orphan read or the model's rules show one.
pub(crate) fn find(ops: Subhistory<'_>, rules: Option<Rules>) -> Option<Contradiction> {
    match orphan_read::find(ops) {
        Some(orphan) => Some(Contradiction::new(orphan.reader, orphan.core())),
        None => rules?(ops),
    }
}

/// The highest version, offset or token that completed operations have shown, over time.
#[derive(Default)]
struct HighWaterMark(Vec<(u32, (i64, usize))>);

impl HighWaterMark {
    /// Operations come in the order of their ends.
    fn push(&mut self, op: &CompletedOp<'_>, number: i64) {
        let highest = self
            .0
            .last()
            .map_or((number, op.at), |&(_, last)| last.max((number, op.at)));
        self.0.push((op.deadline, highest));
    }

    /// The highest number before `op` began, and the operation that showed it.
    fn before(&self, op: &CompletedOp<'_>) -> Option<(i64, usize)> {
        let ended = self.0.partition_point(|&(end, _)| end < op.invoked);
        Some(self.0[ended.checked_sub(1)?].1)
    }
}
