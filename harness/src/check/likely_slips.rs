//! Signs that a history was not recorded as its author meant.

use std::collections::BTreeSet;

use partita_history::{History, OpId, Outcome, Value};

use crate::judge::echoes::BY_HAND_MAX;

/// Why a pass is weak, if real time hardly orders any operations.
pub(super) fn all_overlap(history: &History) -> Option<String> {
    let first_end = history.rows().filter_map(|row| row.deadline()).min()?;
    let later = history.rows().filter(|row| row.invoked().position > first_end);
    (history.len() > BY_HAND_MAX && 10 * later.count() < history.len()).then(|| {
        "nearly all operations began before the first had ended, so almost any order was allowed: check that starts, ends and \
         durations have one unit"
            .to_owned()
    })
}

/// Why a history does not pass, if two keys differ only in their type. They print alike.
pub(super) fn keys_of_two_types(history: &History) -> Option<String> {
    // An `Operation` would build the values of each transaction, which takes longer than the whole check.
    let keys = BTreeSet::from_iter(history.rows().filter_map(|row| row.key()));
    let mut numbers = keys.iter().filter(|key| matches!(key, Value::Int(_)));
    let key = numbers.find(|key| keys.contains(&Value::Str(key.to_string())))?;
    Some(format!(
        "the number {key} and the text \"{key}\" count as two keys; if they are one, record it in one way"
    ))
}

/// A hint, if an operation that shows a violation looks like a timeout. Some recorders let those return nothing, after all others.
pub(super) fn timeout_as_success(history: &History, culprit: OpId) -> Option<String> {
    let it = history
        .get(culprit)
        .filter(|it| it.outcome == Outcome::Ok && it.output.is_null())?;
    let (began, ended) = (it.invoked.time, it.completed?.time);
    let last_start = history.rows().map(|row| row.invoked().time).max()?;
    (began < last_start && ended.saturating_sub(last_start) > last_start - began).then(|| {
        format!("a `{}` has no output, and returns long after the last call began; if it timed out, record its outcome as unknown", it.f)
    })
}

#[cfg(test)]
mod tests {
    use partita_history::Call;

    use super::*;
    use crate::judge::echoes::only_echoes;

    fn history(call: impl Fn(u64) -> Call) -> History {
        History::from_calls((0..60).map(call)).unwrap()
    }

    #[test]
    fn durations_in_the_wrong_unit_make_a_pass_weak() {
        let lasting = |time| history(|at| Call::new(at, at * 10..at * 10 + time, "write", 1).returned(1));
        assert_eq!(
            (
                all_overlap(&lasting(25)).is_some(),
                all_overlap(&lasting(25_000)).is_some()
            ),
            (false, true)
        );
    }

    #[test]
    fn transactions_whose_reads_never_find_anything_prove_nothing() {
        let found = |last: Value| {
            history(|at| {
                let part = |f: &str, value| Value::List(vec![f.into(), 1.into(), value]);
                let parts = |read| Value::List(vec![part("r", read), part("w", (at as i64).into())]);
                let read = if at == 59 { last.clone() } else { Value::Null };
                Call::new(1, at * 10..at * 10 + 5, "txn", parts(Value::Null)).returned(parts(read))
            })
        };
        assert!(
            only_echoes(&found(Value::Null))
                .unwrap()
                .starts_with("none of 60 reads")
        );
        assert_eq!(only_echoes(&found(58.into())), None);
    }

    #[test]
    fn a_read_of_nothing_that_outlasts_all_others_may_be_a_timeout() {
        let calls = history(|at| {
            Call::new(
                at,
                at * 10..if at == 3 { 9_000 } else { at * 10 + 5 },
                "read",
                Value::Null,
            )
            .returned(Value::Null)
        });
        assert_eq!(
            [3, 4, 59].map(|it| timeout_as_success(&calls, it).is_some()),
            [true, false, false]
        );
    }

    #[test]
    fn a_key_that_is_a_number_and_a_text_is_pointed_out() {
        let has_note = |other: &str| {
            let keys = [Value::Int(1), other.into()];
            let calls = history(|at| Call::new(at, at..at + 1, "read", ()).on(keys[at as usize % 2].clone()));
            keys_of_two_types(&calls).is_some()
        };
        assert_eq!(["1", "2"].map(has_note), [true, false]);
    }
}
