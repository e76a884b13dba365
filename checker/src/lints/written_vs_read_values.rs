//! Lints that compare the written values with the values that were read.

use partita_history::object::OTHER_VALUE;
use partita_history::{Cause, OpId, Operation, Outcome, Row, Value};
use rustc_hash::FxHashMap;

use super::{Finding, FindingKind, LintContext, about};
use crate::specification::{FailMeaning, InitialState};

/// A value under a key.
type KeyedValue<'a> = (Option<&'a Value>, &'a Value);

/// The value that an operation leaves, or the item that it puts in, if it happens.
fn left(row: Row<'_>) -> Option<KeyedValue<'_>> {
    let value = match row.f() {
        "write" | "append" | "add" | "enqueue" | "push" | "insert" => row.input(),
        "cas" => row.input().as_pair()?.1,
        _ => return None,
    };
    Some((row.key(), value))
}

/// The values that an operation says it saw.
fn seen(row: Row<'_>) -> impl Iterator<Item = KeyedValue<'_>> {
    let (value, items) = match (row.outcome(), row.f()) {
        (Outcome::Ok, "read" | "dequeue" | "pop" | "poll" | "peek") => {
            (Some(row.output()), row.output().items())
        }
        (Outcome::Ok, "cas") => (row.input().as_pair().map(|(from, _)| from), &[][..]),
        (Outcome::Fail, "cas") => (row.operation().observed, &[][..]),
        _ => (None, &[][..]),
    };
    value
        .into_iter()
        .chain(items)
        .map(move |value| (row.key(), value))
}

/// ` ("timeout")`, or nothing if the operation has no error.
fn quoted_error(operation: Operation<'_>) -> String {
    operation
        .error
        .map_or(String::new(), |error| format!(" (\"{error}\")"))
}

pub(super) fn failed_but_seen(test: &LintContext<'_>) -> Option<Finding> {
    // For each value, the first failed operation that would have left it.
    let mut failed: FxHashMap<KeyedValue<'_>, OpId> = FxHashMap::default();
    for row in test.rows().filter(|row| row.outcome() == Outcome::Fail) {
        if let Some(place) = left(row) {
            failed.entry(place).or_insert(row.id());
        }
    }
    if failed.is_empty() {
        return None;
    }
    let initial = test.specification.initial();
    let is_initial = |(key, value): &KeyedValue<'_>| {
        let initial = match (&test.options.before, key) {
            // It may have been there.
            (InitialState::Any, _) => return true,
            (InitialState::Each(each), Some(key)) => each.get(key).unwrap_or(&initial),
            _ => &initial,
        };
        *value == initial || matches!(initial, Value::List(items) if items.contains(value))
    };
    // Most integers that were seen have not failed. This shows that without a miss of the cache, as tests count them up.
    let mut may_have_failed = vec![false; (8 * failed.len()).next_power_of_two()];
    let mask = may_have_failed.len() - 1;
    let slot = |value: &Value| match value {
        Value::Int(int) => *int as usize & mask,
        _ => 0,
    };
    failed
        .keys()
        .for_each(|(_, value)| may_have_failed[slot(value)] = true);
    // For each such value, its failed operation and the first that saw it.
    let mut suspects: FxHashMap<KeyedValue<'_>, (OpId, OpId)> = FxHashMap::default();
    for reader in test.rows() {
        let end = reader.completed().map_or(u32::MAX, |end| end.position);
        for place in seen(reader).filter(|(_, value)| may_have_failed[slot(value)]) {
            let writer = failed
                .get(&place)
                .filter(|&&writer| test.history.row(writer).invoked().position < end);
            if let Some(&writer) = writer.filter(|_| !is_initial(&place)) {
                suspects.entry(place).or_insert((writer, reader.id()));
            }
        }
    }
    if suspects.is_empty() {
        return None;
    }
    for place in test
        .rows()
        .filter(|row| row.outcome() != Outcome::Fail)
        .filter_map(left)
    {
        suspects.remove(&place);
    }
    let mut found: Vec<(OpId, OpId)> = suspects.into_values().collect();
    found.sort_unstable();
    let reader = test.operation(found.first()?.1);
    let ids = found.into_iter().map(|(writer, _)| writer).collect();
    about(FindingKind::FailedButSeen, ids, |first, others| {
        let writer = test.operation(first);
        let error = quoted_error(writer);
        format!(
            "The {} of {} by {} ended in `fail`{error}, which says that it did not happen; but {} saw the value, and \
             nobody else wrote it. Either the system does what it says it has not done, or the client says `fail` \
             where it should say `info`.{others}",
            writer.f,
            left(test.history.row(first)).map_or_else(String::new, |(_, value)| value.to_string()),
            test.who_and_when(writer),
            test.who_and_when(reader),
        )
    })
}

pub(super) fn other_value_completed(test: &LintContext<'_>) -> Option<Finding> {
    let is_other = |row: Row<'_>| {
        matches!(row.f(), "write" | "cas")
            && row.outcome() == Outcome::Ok
            && matches!(row.output(), Value::Int(_) | Value::List(_))
            && row.output() != row.input()
    };
    let ids = test.ids(is_other);
    about(FindingKind::OtherValueCompleted, ids, |first, others| {
        let operation = test.operation(first);
        format!(
            "The {} by {} was invoked with {} and completed with {}. It is judged by the former; a completion repeats \
             its value, or has none.{others}",
            operation.f,
            test.who_and_when(operation),
            operation.input,
            operation.output,
        )
    })
}

pub(super) fn repeated_values(test: &LintContext<'_>) -> Option<Finding> {
    // The second operation that leaves a value, and the first.
    let mut repeated: Vec<(OpId, OpId)> = Vec::new();
    let (mut values, mut written) = (0, Vec::new());
    for (_, ids) in test.keys.iter() {
        let rows = ids
            .iter()
            .map(|&id| test.history.row(id))
            .filter(|row| row.outcome() != Outcome::Fail);
        written.clear();
        written.extend(rows.filter_map(|row| Some((left(row)?.1, row.id()))));
        // Values that count up are sorted already.
        written.sort_by_key(|&(value, _)| value);
        for same in written.chunk_by(|a, b| a.0 == b.0) {
            values += 1;
            repeated.extend(same.get(1).map(|second| (second.1, same[0].1)));
        }
    }
    repeated.sort_unstable();
    let (repeats, first) = (repeated.len(), repeated.first()?.1);
    let repeated = repeated.into_iter().map(|(second, _)| second).collect();
    about(FindingKind::RepeatedValues, repeated, |second, _| {
        let (again, place) = (test.operation(second), left(test.history.row(second)));
        format!(
            "{repeats} of {values} values come from more than one operation: {} from {} and from {}. Unique values are \
             judged in near-linear time, and show more: it is then known which operation each was read from. Let every \
             operation write another value.",
            place.map_or_else(String::new, |(_, value)| value.to_string()),
            test.who_and_when(test.operation(first)),
            test.who_and_when(again),
        )
    })
}

pub(super) fn refused_without_observed(test: &LintContext<'_>) -> Option<Finding> {
    // The error may say that it met another value, or that it met none.
    let explains = |error: &str| error.starts_with(OTHER_VALUE) || Cause::of(error) == Some(Cause::NotSent);
    let is_silent = |operation: &Operation<'_>| {
        operation.observed.is_none()
            && !operation.error.is_some_and(explains)
            && test.specification.classify(operation).is_ok()
    };
    let ids =
        test.ids(|row| row.outcome() == Outcome::Fail && row.f() == "cas" && is_silent(&row.operation()));
    about(FindingKind::RefusedWithoutObserved, ids, |first, others| {
        let costs = match test.options.fail {
            FailMeaning::Dropped => "so it proves nothing",
            FailMeaning::Observed => "and to judge by what it did not see is NP-hard",
        };
        let operation = test.operation(first);
        format!(
            "The compare-and-set by {} failed{} without saying what it saw, {costs}. If it met another value, record that \
             as `observed` in its completion: it is then as good as a read.{others}",
            test.who_and_when(operation),
            quoted_error(operation),
        )
    })
}
