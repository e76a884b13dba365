//! Applies the rule of [`type_coercion`](super::type_coercion) to logs, ordered maps and stores with revisions. Their results
//! hold what was written among keys, offsets and revisions, which keep their types.

use partita_history::{History, PairingError, Value};
use rustc_hash::FxHashSet;

use super::Note;
use super::type_coercion::other;

/// Gives a value's replacement, if it has one.
type Replace<'r> = &'r mut dyn FnMut(&Value) -> Option<Value>;
/// Applies a replacement to the written values inside an input or a result. None if nothing changed.
type Places = fn(&Value, Replace<'_>) -> Option<Value>;

pub(super) fn of_log(history: &mut History) -> Result<Option<Note>, PairingError> {
    settle(history, sent_messages, returned_messages)
}

pub(super) fn of_revisions(history: &mut History) -> Result<Option<Note>, PairingError> {
    settle(history, value_members, value_members)
}

pub(super) fn of_map(history: &mut History) -> Result<Option<Note>, PairingError> {
    settle(history, stored_values, entry_values)
}

fn settle(history: &mut History, inputs: Places, results: Places) -> Result<Option<Note>, PairingError> {
    let mut written = FxHashSet::default();
    for row in history.rows() {
        inputs(row.input(), &mut |value| {
            written.insert(value.clone());
            None
        });
    }
    let mut example = None;
    let mut replace = |result: &Value| {
        let unwritten = Some(result).filter(|it| !written.contains(*it))?;
        let meant = other(unwritten).filter(|it| written.contains(it))?;
        example.get_or_insert_with(|| (result.clone(), meant.clone()));
        Some(meant)
    };
    let operations = history.replace_results(|result| results(result, &mut replace))?;
    Ok(example.map(|(result, written)| Note::Types {
        operations,
        result,
        written,
    }))
}

fn sent_messages(steps: &Value, replace: Replace<'_>) -> Option<Value> {
    in_items(steps, |_, step| replace(step.items().get(2)?))
}

/// In `["send", key, [offset, message]]` and `["poll", {key: [[offset, message], ...]}]`.
fn returned_messages(steps: &Value, replace: Replace<'_>) -> Option<Value> {
    let mut in_pair = |pair: &Value| {
        let (offset, message) = pair.as_pair()?;
        replace(message).map(|message| Value::List(vec![offset.clone(), message]))
    };
    in_items(steps, |_, step| {
        in_items(step, |place, part| match place {
            2 => in_pair(part),
            _ => in_members(part, |_, pairs| in_items(pairs, |_, pair| in_pair(pair))),
        })
    })
}

/// The value of a `put`, or those of a batch.
fn stored_values(argument: &Value, replace: Replace<'_>) -> Option<Value> {
    entry_values(argument.get("value")?, replace)
}

/// A value, or the last part of each of `[[key, value], ...]`.
fn entry_values(of: &Value, replace: Replace<'_>) -> Option<Value> {
    let Value::List(_) = of else { return replace(of) };
    in_items(of, |_, entry| {
        let last = entry.items().len().checked_sub(1)?;
        in_items(entry, |place, part| {
            Some(part).filter(|_| place == last).and_then(&mut *replace)
        })
    })
}

fn value_members(of: &Value, replace: Replace<'_>) -> Option<Value> {
    in_items(of, |_, item| value_members(item, replace)).or_else(|| {
        in_members(of, |name, member| match name {
            Value::Str(name) if name == "value" => replace(member),
            _ => value_members(member, replace),
        })
    })
}

fn in_items(list: &Value, mut replace: impl FnMut(usize, &Value) -> Option<Value>) -> Option<Value> {
    let mut copy = None;
    for (place, item) in list.items().iter().enumerate() {
        if let Some(new) = replace(place, item) {
            copy.get_or_insert_with(|| list.items().to_vec())[place] = new;
        }
    }
    copy.map(Value::List)
}

fn in_members(map: &Value, mut replace: impl FnMut(&Value, &Value) -> Option<Value>) -> Option<Value> {
    let Value::Map(map) = map else { return None };
    let mut copy = None;
    for (place, (name, member)) in map.entries().iter().enumerate() {
        if let Some(new) = replace(name, member) {
            copy.get_or_insert_with(|| map.entries().to_vec())[place].1 = new;
        }
    }
    copy.map(Value::map)
}
