//! Lints for clients that record a wrong outcome, and for clocks that run backwards.

use partita_history::{Cause, Moment, OpId, Outcome};
use rustc_hash::FxHashMap;

use super::{Finding, FindingKind, LintContext, about, may_have_removed};
use crate::prose::{Nanos, client_via};

/// What errors say after which nobody can know whether the operation happened, in lower case.
const INDETERMINATE: &[&str] = &[
    "timeout",
    "timed out",
    "time-out",
    "deadline exceeded",
    "connection reset",
    "connection closed",
    "connection lost",
    "connection aborted",
    "broken pipe",
    "socket closed",
    "unexpected eof",
    "unavailable",
];

/// What other clients say of errors that came before anything was sent.
const NOT_SENT: &[&str] = &[
    "not sent",
    "timed out connecting",
    "connect timed out",
    "connect timeout",
];

/// Errors that their protocol calls definite, whatever text comes with them: Maelstrom's, from its `doc/protocol.md`.
const DEFINITE: &[&str] = &[
    "temporarily-unavailable",
    "node-not-found",
    "not-supported",
    "malformed-request",
    "abort (14)",
    "key-does-not-exist",
    "key-already-exists",
    "precondition-failed",
    "txn-conflict",
];

pub(super) fn indeterminate_fail(test: &LintContext<'_>) -> Option<Finding> {
    let is_open = |error: &str| {
        let (cause, error) = (Cause::of(error), error.to_lowercase());
        let says = |patterns: &[&str]| patterns.iter().any(|pattern| error.contains(pattern));
        // After a cause come a server's words, and a server has got the request.
        let was_not_sent = cause.map_or_else(|| says(NOT_SENT), |cause| cause == Cause::NotSent);
        says(INDETERMINATE) && !was_not_sent && !says(DEFINITE)
    };
    let mut found = test.ids(|op| {
        op.outcome() == Outcome::Fail && op.error().is_some_and(is_open) && test.may_change(op.operation())
    });
    // Only a few are named, and only a removal can explain a loss.
    found.sort_by_key(|&id| !may_have_removed(test.history.row(id)));
    about(FindingKind::IndeterminateFail, found, |first, others| {
        let operation = test.operation(first);
        format!(
            "The {} by {} ended in `fail` with \"{}\": after that nobody can know whether it happened, and a `fail` says \
             that it certainly did not. Record it as `info`, or a correct history may be judged invalid.{others}",
            operation.f,
            test.who_and_when(operation),
            operation.error.unwrap_or_default(),
        )
    })
}

pub(super) fn goes_on_after_info(test: &LintContext<'_>) -> Option<Finding> {
    // The processes whose last operation ended in `info`, each with that.
    let mut last: FxHashMap<u64, OpId> = FxHashMap::default();
    let mut found = Vec::new();
    let mut crashed = None;
    for row in test.rows() {
        if !last.is_empty()
            && let Some(before) = last.remove(&row.process())
        {
            crashed = crashed.or(Some(before));
            found.push(row.id());
        }
        if row.outcome() == Outcome::Info {
            last.insert(row.process(), row.id());
        }
    }
    let crashed = test.operation(crashed?);
    about(FindingKind::GoesOnAfterInfo, found, |first, others| {
        let next = test.operation(first);
        format!(
            "Process {} began a {} {}, although its {} had ended in `info` {}: that one may still be under way, so the \
             process does two things at once. It is judged as if it never ended; a client should go on under a new \
             process number.{others}",
            next.process,
            next.f,
            test.clock.at(next.invoked),
            crashed.f,
            test.clock.ended(crashed),
        )
    })
}

pub(super) fn time_backwards(test: &LintContext<'_>) -> Option<Finding> {
    if test.history.has_ordered_times() {
        return None;
    }
    // For each event of a client, the number of its operation plus one; for others, 0.
    let mut events = vec![0; test.history.events() as usize];
    for row in test.rows() {
        for moment in std::iter::once(row.invoked()).chain(row.completed()) {
            events[moment.position as usize] = row.id() as u32 + 1;
        }
    }
    let moments = events.into_iter().zip(0..).filter_map(|(id, position)| {
        let row = test.history.row((id as OpId).checked_sub(1)?);
        let end = row.completed().filter(|end| end.position == position);
        Some((end.unwrap_or(row.invoked()), row.id()))
    });
    let mut last = None;
    let back = moments.filter_map(|(after, id)| {
        let before: Moment = last.replace(after)?;
        (after.time < before.time).then_some((before, after, id))
    });
    let back: Vec<(Moment, Moment, OpId)> = back.collect();
    let &(before, after, _) = back.first()?;
    let worst = back
        .iter()
        .map(|(before, after, _)| before.time - after.time)
        .max()?;
    let ids = back.iter().map(|&(_, _, id)| id).collect();
    about(FindingKind::TimeBackwards, ids, |first, _| {
        let often = match back.len() {
            1 => String::new(),
            n => format!(" ({n} times in all, by {} at most)", Nanos(worst)),
        };
        format!(
            "From event {} to event {} ({}'s {}) the time goes back by {}{often}. What came first is judged by the order \
             of the events, not by their times: if they were put together from several clocks, or sorted by something \
             else, that order proves nothing. Record events where they happen, by one monotonic clock.",
            before.position,
            after.position,
            client_via(test.operation(first)),
            test.operation(first).f,
            Nanos(before.time - after.time),
        )
    })
}
