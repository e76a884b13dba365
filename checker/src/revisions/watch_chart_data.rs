//! What each watch delivered and where it went wrong, for pictures.

use partita_history::{History, OpId, Value};

use super::index::{Arrival, Watch};
use super::index::{Index, Source};
use super::watch_guarantees::{ExpectedEvents, Flaw};
use crate::collector::CheckedKind;

/// How many events are kept on either side of a violation.
const AROUND: usize = 4;

/// One watch of a history.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct WatchSummary<'h> {
    /// The request that opened it. It is among the operations of an anomaly that is about this watch.
    pub operation: OpId,
    /// The id that the client gave it.
    pub id: &'h Value,
    /// The node of its stream.
    pub node: Option<&'h str>,
    /// The first revision that it is owed, if that is known.
    pub start: Option<i64>,
    /// The lowest and the highest revision of its events.
    pub delivered: Option<(i64, i64)>,
    /// How many events it delivered.
    pub events: usize,
    /// Where it first broke each guarantee.
    pub violations: Vec<WatchViolation<'h>>,
}

/// The surroundings of a violation on a watch.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct WatchViolation<'h> {
    /// The name of the anomaly.
    pub name: &'static str,
    /// The revision that is missing or out of place.
    pub revision: i64,
    pub(super) is_missing: bool,
    /// The poll that showed it.
    pub poll: OpId,
    /// A few changes that the watch was owed, in order.
    pub expected: Vec<Mark<'h>>,
    /// A few things that it delivered, in the order of arrival.
    pub delivered: Vec<Mark<'h>>,
}

/// An event, or a progress notification.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Mark<'h> {
    /// Its revision.
    pub revision: i64,
    /// The key of an event; none for a progress notification.
    pub key: Option<&'h str>,
    /// Whether the event is a delete.
    pub is_delete: bool,
}

pub(super) fn summary<'h>(
    history: &'h History,
    index: &Index<'h>,
    owed: &ExpectedEvents<'_>,
    watch: &Watch<'h>,
    flaws: Vec<Flaw>,
) -> WatchSummary<'h> {
    let revisions = watch
        .arrivals
        .iter()
        .filter(|it| it.event.is_some())
        .map(|it| it.revision);
    let violations = flaws.into_iter().map(|flaw| {
        let near = |at: usize, length: usize| at.saturating_sub(AROUND)..length.min(at + AROUND + 1);
        let arrivals = &watch.arrivals[near(flaw.at, watch.arrivals.len())];
        let end = arrivals
            .iter()
            .map(|it| it.revision)
            .fold(flaw.revision, i64::max);
        let changes = owed.to(watch, watch.start().unwrap_or(flaw.revision)..=end);
        let at = changes.partition_point(|&it| owed.log.changes[it].revision < flaw.revision);
        let expected = changes[near(at, changes.len())]
            .iter()
            .map(|&it| &owed.log.changes[it]);
        let delivered = |it: &Arrival| Mark {
            revision: it.revision,
            key: it.event.map(|it| index.keys[index.entries[it].key as usize].text),
            is_delete: it
                .event
                .is_some_and(|it| index.entries[it].source == Source::DeleteEvent),
        };
        WatchViolation {
            name: flaw.kind.name(),
            is_missing: flaw.kind.is_loss(),
            revision: flaw.revision,
            poll: flaw.poll,
            expected: expected
                .map(|it| Mark {
                    revision: it.revision,
                    key: Some(index.keys[it.key as usize].text),
                    is_delete: it.is_delete,
                })
                .collect(),
            delivered: arrivals.iter().map(delivered).collect(),
        }
    });
    WatchSummary {
        operation: watch.op,
        id: watch.id,
        node: history.operation(watch.op).node,
        start: watch.start(),
        delivered: revisions.clone().min().zip(revisions.clone().max()),
        events: revisions.count(),
        violations: violations.collect(),
    }
}
