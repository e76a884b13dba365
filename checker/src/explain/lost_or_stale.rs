//! Tells a lost write from a stale read.
//!
//! The operations that contradict each other are the same either way; only what happened *after* the read decides. If a
//! later operation sees what it missed, the read was stale. That none does is not enough for a loss, because busy data
//! is overwritten before anybody looks, and one replica may just lag. In doubt the read is stale, which claims less.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::Value;

use super::claim::{Claim, Datum};
use super::explainer::{Explainer, precedes};
use crate::specification::OpClass;
use crate::subhistory::Entry;
use crate::verdict::AnomalyKind;

/// What became of the data that a read missed.
#[derive(Default)]
pub(super) struct Fate {
    pub(super) is_lost: bool,
    pub(super) claims: Vec<Claim>,
}

impl Fate {
    /// The model's kind of loss, if it is one.
    pub(super) fn kind(&self, loss: AnomalyKind) -> AnomalyKind {
        if self.is_lost {
            loss
        } else {
            AnomalyKind::StaleRead
        }
    }
}

/// How the operations of a model concern one item.
pub(super) struct Trace<'t> {
    pub(super) item: &'t Value,
    pub(super) puts: &'t dyn Fn(&OpClass) -> bool,
    pub(super) may_remove: &'t dyn Fn(&OpClass) -> bool,
    /// Whether a result has it; none if it can't tell.
    pub(super) shows: &'t dyn Fn(&OpClass) -> Option<bool>,
}

/// The node that answered, or the client if no node is known.
type Responder<'a> = (Option<&'a str>, u64);

fn responder<'a>(explainer: &Explainer<'a>, entry: &Entry) -> Responder<'a> {
    let operation = explainer.operation(entry);
    match operation.node {
        Some(node) => (Some(node), 0),
        None => (None, operation.process),
    }
}

/// Whether lag can't explain that a read and these later ones all missed a change: the node that had acknowledged it is
/// among them, or everybody is, or several are and that is how the history ends.
fn is_beyond_lag(
    explainer: &Explainer<'_>,
    change: Option<&Entry>,
    read: &Entry,
    later: &[&Entry],
    is_the_end: bool,
) -> bool {
    let of = |entry: &Entry| responder(explainer, entry);
    let missing: BTreeSet<Responder<'_>> = later.iter().copied().chain([read]).map(of).collect();
    let mut answered = explainer
        .object
        .entries
        .iter()
        .filter(|entry| entry.deadline.is_some());
    !later.is_empty()
        && (change.is_some_and(|it| precedes(it, read) && of(it).0.is_some() && missing.contains(&of(it)))
            || is_the_end && missing.len() > 1
            || answered.all(|entry| missing.contains(&of(entry))))
}

fn also_missed(datum: Datum, read: &Entry, later: &[&Entry], is_lost: bool) -> Option<Claim> {
    let by = later.iter().map(|entry| entry.id).collect();
    (!later.is_empty()).then_some(Claim::AlsoMissed {
        datum,
        read: read.id,
        by,
        is_lost,
    })
}

/// The fate of an item that `change` had put in, or that was there at first, and that `read` missed.
pub(super) fn of_item(
    explainer: &Explainer<'_>,
    trace: &Trace<'_>,
    change: Option<&Entry>,
    read: &Entry,
) -> Fate {
    let datum = Datum::Item(trace.item.clone());
    let is_since =
        |entry: &&Entry| change.is_none_or(|change| entry.id != change.id && !precedes(entry, change));
    let since = || explainer.object.entries.iter().filter(is_since);
    let look = |entry| Some((entry, (trace.shows)(explainer.class(entry))?));
    let mut looks: Vec<(&Entry, bool)> = since()
        .filter(|it| it.deadline.is_some())
        .filter_map(look)
        .collect();
    // Once it is put in again, to see it says nothing about the first time.
    let again = since().find(|entry| (trace.puts)(explainer.class(entry)));
    let again = again.filter(|again| looks.iter().any(|&(look, has)| has && !precedes(look, again)));
    if let Some(again) = again {
        if !precedes(read, again) {
            return Fate::default();
        }
        looks.retain(|(look, _)| precedes(look, again));
    }
    let removal = since().find(|entry| (trace.may_remove)(explainer.class(entry)));
    let is_the_end = again.is_none() && removal.is_none() && explainer.has_settled();
    let sightings = || looks.iter().filter(|(_, has)| *has).map(|(look, _)| *look);
    if let Some(after) = sightings().find(|look| precedes(read, look)) {
        let last_looks: BTreeMap<_, _> = looks
            .iter()
            .map(|&(look, has)| (responder(explainer, look), has))
            .collect();
        let is_only_late = is_the_end && last_looks.into_values().all(|has| has);
        let claims = vec![Claim::SeenAfter {
            datum,
            read: read.id,
            by: after.id,
            is_only_late,
        }];
        return Fate {
            is_lost: false,
            claims,
        };
    }
    let is_due =
        |look: &&Entry| precedes(read, look) && removal.is_none_or(|removal| precedes(look, removal));
    let later: Vec<&Entry> = looks.iter().map(|(look, _)| *look).filter(is_due).collect();
    let last_seen = sightings().max_by_key(|look| look.deadline);
    let is_proved = is_beyond_lag(explainer, change, read, &later, is_the_end);
    let not_seen = Claim::NotSeenAgain {
        datum: datum.clone(),
        change: change.map(|it| it.id),
        read: read.id,
        last_seen: last_seen.map(|it| it.id),
        again: again.map(|it| it.id),
    };
    Fate {
        // What the last word of the history lacks counts as lost, as it does for the final reads of a test.
        is_lost: is_proved || is_the_end && last_seen.is_none_or(|seen| precedes(seen, read)),
        claims: [not_seen]
            .into_iter()
            .chain(also_missed(datum, read, &later, is_proved))
            .collect(),
    }
}

/// The fate of what `change` wrote to a register, given a read that found `older` afterwards.
pub(super) fn of_value(explainer: &Explainer<'_>, change: &Entry, read: &Entry, older: &Value) -> Fate {
    let entries = &explainer.object.entries;
    let found = |entry: &Entry| entry.deadline.and(explainer.access(entry)?.requires());
    let left = |entry: &Entry| explainer.access(entry)?.produces();
    let Some(newer) = left(change) else {
        return Fate::default();
    };
    let datum = Datum::Value(newer.clone());
    let completed = || entries.iter().filter(|entry| entry.deadline.is_some());
    // Once a value is written again, it may be there by right.
    let rewrite = |value: &Value| {
        entries
            .iter()
            .find(|it| it.id != change.id && left(it) == Some(value) && !precedes(it, change))
    };
    let (older_again, newer_again) = (rewrite(older), rewrite(newer));
    let is_before = |entry: &Entry, again: Option<&Entry>| again.is_none_or(|again| precedes(entry, again));
    let is_old = |entry: &Entry| {
        found(entry) == Some(older) && precedes(change, entry) && is_before(entry, older_again)
    };
    if let Some(swap) = completed().find(|entry| is_old(entry) && left(entry).is_some()) {
        let built_on = Claim::BuiltOn {
            swap: swap.id,
            older: older.clone(),
            change: change.id,
        };
        return Fate {
            is_lost: true,
            claims: vec![built_on],
        };
    }
    let sightings = || completed().filter(|entry| found(entry) == Some(newer) && !precedes(entry, change));
    if let Some(after) = sightings().find(|entry| precedes(read, entry)) {
        let seen = Claim::SeenAfter {
            datum,
            read: read.id,
            by: after.id,
            is_only_late: false,
        };
        return Fate {
            is_lost: false,
            claims: Vec::from_iter(is_before(after, newer_again).then_some(seen)),
        };
    }
    // A later change that the read missed too, and that is seen, shows that this one was overwritten by right.
    let missed = completed().filter(|entry| precedes(entry, read) && !precedes(entry, change));
    let missed: BTreeSet<&Value> = missed.filter_map(left).filter(|value| *value != older).collect();
    if completed()
        .any(|entry| !precedes(entry, read) && found(entry).is_some_and(|value| missed.contains(value)))
    {
        return Fate::default();
    }
    let after_read = || completed().filter(|entry| precedes(read, entry));
    let later: Vec<&Entry> = after_read().take_while(|entry| is_old(entry)).collect();
    if later.is_empty() {
        return Fate::default();
    }
    let is_lost = is_beyond_lag(
        explainer,
        Some(change),
        read,
        &later,
        after_read().count() == later.len() && explainer.has_settled(),
    );
    let not_seen = Claim::NotSeenAgain {
        datum: datum.clone(),
        change: Some(change.id),
        read: read.id,
        last_seen: sightings().max_by_key(|it| it.deadline).map(|it| it.id),
        again: None,
    };
    Fate {
        is_lost,
        claims: [not_seen]
            .into_iter()
            .chain(also_missed(datum, read, &later, is_lost))
            .collect(),
    }
}
