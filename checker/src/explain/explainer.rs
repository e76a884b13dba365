//! What a template is given: the counterexample, and the history around it.

use std::collections::BTreeSet;

use partita_history::Injection;
use partita_history::{History, OpId, Operation};

use crate::engine::Object;
use crate::specification::{Access, OpClass};
use crate::subhistory::{Entry, Subhistory};

/// The most operations that a contradiction is sought among.
const SUSPECTS_MAX: usize = 24;

pub(crate) struct Explainer<'a> {
    pub(super) object: &'a Object<'a>,
    /// The entries as they looked when the culprit ended. Only the object has those that came later.
    pub(super) prefix: Vec<Entry>,
    /// The entries of the counterexample.
    pub(super) core: &'a [Entry],
    pub(super) culprit: OpId,
}

impl<'a> Explainer<'a> {
    pub(super) fn operation(&self, entry: &Entry) -> Operation<'a> {
        self.object.history.operation(entry.id)
    }

    pub(super) fn subhistory(&self) -> Subhistory<'_> {
        self.object.subhistory(&self.prefix)
    }

    pub(super) fn class(&self, entry: &Entry) -> &'a OpClass {
        self.object.classes.get(entry.class)
    }

    pub(super) fn access(&self, entry: &Entry) -> Option<Access<'a>> {
        self.object.specification.access(self.class(entry))
    }

    pub(super) fn is_observer(&self, entry: &Entry) -> bool {
        self.object.classes.is_observer(entry.class)
    }

    /// The entries of the counterexample as they look in the prefix: the culprit first, then what others saw, for these
    /// contradict each other; and no more than a few, for a counterexample that could not be made small has no
    /// simple name.
    pub(super) fn suspects(&self) -> Vec<&Entry> {
        let in_prefix = |entry: &Entry| {
            let at = self
                .prefix
                .binary_search_by_key(&entry.id, |other| other.id)
                .ok()?;
            Some(&self.prefix[at])
        };
        let mut suspects: Vec<&Entry> = self.core.iter().filter_map(in_prefix).collect();
        suspects.sort_by_key(|entry| (entry.id != self.culprit, !self.is_observer(entry)));
        suspects.truncate(SUSPECTS_MAX);
        suspects
    }

    /// Whether the object's last operations can stand for its final state.
    pub(super) fn has_settled(&self) -> bool {
        self.object
            .entries
            .last()
            .is_some_and(|last| has_settled(self.object.history, last.id))
    }

    /// The entries of the prefix that had begun when this one ended.
    pub(super) fn begun_by(&self, entry: &Entry) -> &[Entry] {
        &self.prefix[..self.prefix.partition_point(|other| !precedes(entry, other))]
    }
}

/// Whether the last operation on an object shows how it ends. A run that stops at its violation leaves faults in force or
/// operations open, and what is missing then may just be on its way.
pub(crate) fn has_settled(history: &History, last: OpId) -> bool {
    let end = history.operation(last).invoked.time;
    let (over, open): (Vec<_>, Vec<_>) = history.applied_faults().partition(|it| it.possible().end <= end);
    // Faults that share an id count as one.
    let over = BTreeSet::from_iter(over.iter().map(|it| it.event.value.id));
    let may_act = |it: &Injection<'_>| it.possible().contains(&end) && !over.contains(&it.event.value.id);
    history.is_final(last) || !open.iter().any(may_act) && history.rows().all(|it| it.completed().is_some())
}

/// Whether one operation had ended when the other began.
pub(super) fn precedes(first: &Entry, second: &Entry) -> bool {
    first.deadline.is_some_and(|deadline| deadline < second.invoked)
}

/// Whether an operation may have taken effect after the first of two and before the end of the second.
pub(super) fn may_come_between(entry: &Entry, first: &Entry, second: &Entry) -> bool {
    !precedes(entry, first) && !precedes(second, entry)
}

/// Two completed operations in the order of their ends, which is the order in which they are told.
pub(super) fn by_end<'e>(a: &'e Entry, b: &'e Entry) -> [&'e Entry; 2] {
    if a.deadline <= b.deadline { [a, b] } else { [b, a] }
}
