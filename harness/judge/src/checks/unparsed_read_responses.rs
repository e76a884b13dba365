//! Checks that the clients found a result in the answer to every read. One without may have been the read that shows a
//! violation, so there is no pass.
//!
//! These reads end `info`, so the history's checkers ignore them. Those judge the other case: an operation that ended `ok`
//! with a result that can't be decoded. Both are stored as [`CheckKind::Answers`] if the client is at fault.

use std::collections::BTreeSet;

use partita_history::{Cause, History, Operation, Outcome, Value, counted};
use partita_stored_run::{CheckKind, CheckOutcome};

use super::Case;

pub(super) fn check(run: &Case<'_>) -> Option<CheckOutcome> {
    if run
        .of_history
        .iter()
        .any(|check| CheckKind::of(check) == CheckKind::Answers)
    {
        return None;
    }
    let mut reads = without_result(run.history);
    let (f, first) = reads.next()?;
    let count = 1 + reads.filter(|(other, _)| *other == f).count();
    Some(CheckOutcome::Undecided(format!(
        "the definition is at fault, or its client: no result was found in {} to `{f}`. The first was `{first}`. Say where \
         the result stands (`value`, `observed`), or that such an answer means that there is nothing (`null`) or is an \
         error (`info`); `partita check-target` shows what is sent and answered",
        counted(count as u64, "answer")
    )))
}

/// The function and the answer of each read in whose answer no result was found.
pub(super) fn without_result(history: &History) -> impl Iterator<Item = (&str, &str)> {
    let gave_a_value = |operation: &Operation| {
        let is_empty = matches!(operation.output, Value::List(items) if items.is_empty());
        operation.outcome == Outcome::Ok
            && !is_empty
            && !matches!(operation.output, Value::Null | Value::Int(0))
    };
    let proven = history.operations().filter(gave_a_value);
    let proven: BTreeSet<_> = proven.map(|operation| operation.f).collect();
    history
        .operations()
        .filter_map(move |operation| match Cause::split(operation.error?)? {
            (Cause::NoResultYet, _) if proven.contains(operation.f) => None,
            (cause, answer) => cause.lacks_result().then_some((operation.f, answer)),
        })
}
