//! Matches results that come back as another type than was written: `"5"` for 5, `1` for `"1"`, `"true"` for true.
//!
//! Many stores keep text, whatever a client gives them. A result that nobody wrote, but whose text or number somebody
//! did, is taken for that. Where both 5 and "5" were written, they stay apart.

use partita_history::{History, PairingError, Value};
use rustc_hash::FxHashSet;

use super::Note;
use crate::specification::{InitialState, Options};

/// The value as another type: a number or a boolean as text, or such a text as a number or a boolean.
pub(super) fn other(value: &Value) -> Option<Value> {
    match value {
        Value::Int(_) | Value::Number(_) | Value::Bool(_) => Some(Value::Str(value.to_string())),
        Value::Str(text) => match text.as_str() {
            "true" => Some(true.into()),
            "false" => Some(false.into()),
            // "007" is no number that anybody wrote as 7.
            text => Value::number(text).filter(|number| number.to_string() == text),
        },
        Value::Null | Value::List(_) | Value::Map(_) => None,
    }
}

/// Whether it may be the text of a number or a boolean, at a glance.
fn is_text_of_other(value: &Value) -> bool {
    match value {
        Value::Str(text) => match text.as_bytes() {
            [b'-' | b'0'..=b'9', ..] | b"true" | b"false" => other(value).is_some(),
            _ => false,
        },
        Value::List(items) => items.iter().any(is_text_of_other),
        _ => false,
    }
}

fn has_number(value: &Value) -> bool {
    match value {
        Value::Int(_) | Value::Number(_) | Value::Bool(_) => true,
        Value::List(items) => items.iter().any(has_number),
        _ => false,
    }
}

fn add(value: &Value, written: &mut FxHashSet<Value>) {
    match value {
        Value::Null => {}
        Value::List(items) => items.iter().for_each(|item| add(item, written)),
        value if written.contains(value) => {}
        value => {
            written.insert(value.clone());
        }
    }
}

/// Takes results for what was written, and says so.
pub(super) fn settle(history: &mut History, options: &Options) -> Result<Option<Note>, PairingError> {
    let started: Vec<&Value> = match &options.before {
        InitialState::Each(each) => each.values().chain([&options.initial]).collect(),
        InitialState::Same | InitialState::Any => vec![&options.initial],
    };
    // Mostly there is only one type, and nothing to do.
    let values = || history.value_parts().chain(started.iter().copied());
    if !values().any(is_text_of_other) || !values().any(has_number) {
        return Ok(None);
    }
    let mut written = FxHashSet::default();
    started.into_iter().for_each(|value| add(value, &mut written));
    // The keys of transactions are no written values.
    let mut keys = FxHashSet::default();
    for row in history.rows() {
        let Some(steps) = row.input_micro_ops() else {
            add(row.input(), &mut written);
            continue;
        };
        for step in steps {
            add(step.key(), &mut keys);
            step.written().into_iter().for_each(|it| add(it, &mut written));
        }
    }
    let mut example = None;
    let operations = history.replace_results(|result| {
        let is_transaction = !keys.is_empty()
            && matches!(result, Value::List(steps) if steps.iter().all(|it| it.items().len() == 3));
        if !is_transaction {
            return replace(result, &written, &mut example);
        }
        let steps = result.items().iter().map(|step| {
            let parts = step.items().iter().zip([&keys, &keys, &written]);
            Value::List(
                parts
                    .map(|(it, known)| replace(it, known, &mut example).unwrap_or_else(|| it.clone()))
                    .collect(),
            )
        });
        Some(Value::List(steps.collect())).filter(|new| new != result)
    })?;
    Ok(example
        .filter(|_| operations > 0)
        .map(|(result, written)| Note::Types {
            operations,
            result,
            written,
        }))
}

fn replace(
    result: &Value,
    written: &FxHashSet<Value>,
    example: &mut Option<(Value, Value)>,
) -> Option<Value> {
    if let Value::List(items) = result {
        let replaced: Vec<Option<Value>> = items.iter().map(|item| replace(item, written, example)).collect();
        let is_new = replaced.iter().any(Option::is_some);
        let items = replaced.into_iter().zip(items);
        return is_new.then(|| {
            Value::List(
                items
                    .map(|(new, old)| new.unwrap_or_else(|| old.clone()))
                    .collect(),
            )
        });
    }
    if written.contains(result) {
        return None;
    }
    let meant = other(result).filter(|other| written.contains(other))?;
    example.get_or_insert_with(|| (result.clone(), meant.clone()));
    Some(meant)
}
