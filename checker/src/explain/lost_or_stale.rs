//! Tells a lost write from a stale read, when a register returned an overwritten value.
//!
//! The operations that contradict each other are the same either way; what happened afterwards decides. That nobody saw the
//! newer value is not enough, because a busy register is overwritten before anybody looks. In doubt the read is stale,
//! which claims less.

use std::collections::BTreeSet;

use partita_history::Value;

use super::{Explainer, precedes};
use crate::severity;
use crate::subhistory::Entry;

/// What shows that a write was lost.
pub(super) enum Loss<'a> {
    /// This compare-and-set succeeded from the older value.
    BuiltOn(&'a Entry),
    /// Nothing that the reader missed was ever seen again, and it was not just one replica that lagged.
    Gone,
}

/// The node that answered, or the client if no node is known.
type Responder<'a> = (Option<&'a str>, u64);

impl<'a> Explainer<'a> {
    /// What the operation certainly found.
    fn found(&self, entry: &Entry) -> Option<&'a Value> {
        entry.deadline.and(self.access(entry)?.requires())
    }

    pub(super) fn left(&self, entry: &Entry) -> Option<&'a Value> {
        self.access(entry)?.produces()
    }

    fn responder(&self, entry: &Entry) -> Responder<'a> {
        let operation = self.operation(entry);
        match operation.node {
            Some(node) => (Some(node), 0),
            None => (None, operation.process),
        }
    }

    /// Evidence of a lost write, given a reader that found `older` after `overwriter` had replaced it.
    pub(super) fn loss(&self, overwriter: &Entry, reader: &Entry, older: &Value) -> Option<Loss<'a>> {
        let entries: &'a [Entry] = &self.object.entries;
        let completed = || entries.iter().filter(|entry| entry.deadline.is_some());
        // From then on the older value may be there by right.
        let rewrites = |entry: &&Entry| precedes(reader, entry) && self.left(entry) == Some(older);
        let again = entries
            .iter()
            .find(rewrites)
            .map_or(u32::MAX, |entry| entry.invoked);
        let is_old = |entry: &Entry| {
            self.found(entry) == Some(older) && precedes(overwriter, entry) && entry.deadline < Some(again)
        };
        if let Some(swap) = completed().find(|entry| is_old(entry) && self.left(entry).is_some()) {
            return Some(Loss::BuiltOn(swap));
        }
        let missed: BTreeSet<&Value> = completed()
            .filter(|entry| precedes(entry, reader) && !precedes(entry, overwriter))
            .filter_map(|entry| self.left(entry))
            .filter(|value| *value != older)
            .collect();
        let saw_missed = |entry: &&Entry| self.found(entry).is_some_and(|value| missed.contains(value));
        let since = || completed().filter(|entry| !precedes(entry, reader));
        if since().any(|entry| saw_missed(&entry)) {
            return None;
        }
        // The old answers in a row, and what came next.
        let since_reader = || since().filter(|entry| is_old(entry) || entry.invoked > reader.invoked);
        let old: Vec<&Entry> = since_reader().take_while(|entry| is_old(entry)).collect();
        let next = since_reader().nth(old.len());
        let responders: BTreeSet<Responder<'_>> = old.iter().map(|entry| self.responder(entry)).collect();
        let is_here = |entry: &Entry| responders.contains(&self.responder(entry));
        let all: BTreeSet<Responder<'_>> = completed().map(|entry| self.responder(entry)).collect();
        let by_most = 2 * responders.len() > all.len();
        let went_back = completed().filter(saw_missed).any(is_here);
        let by_several = responders.len() > 1 && (went_back || next.is_none());
        let by_who_takes_writes = next.is_some_and(|next| {
            self.left(next).is_some() && self.operation(next).node.is_some() && is_here(next)
        });
        let is_everywhere = old.len() > 1 && (by_most || by_several || by_who_takes_writes);
        (is_everywhere || severity::writes_contradict(self.object)).then_some(Loss::Gone)
    }
}
