//! Verifies a serial order by replaying the transactions. It shares no code with the search that found the order.

use std::collections::BTreeMap;

use partita_history::{History, OpId, Operation, Outcome, Value};

use crate::{Level, Objects, Options};

/// Why a serial order is not valid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct OrderError(String);

/// Checks that running these transactions in this order gives the results in the history. The order must contain every
/// successful transaction, and no failed one. It must also respect real time for strict serializability, and each client's
/// order for strong session serializability. The options give the level and the initial values.
///
/// # Errors
/// The first transaction that does not fit, and why.
pub fn verify(history: &History, options: &Options, order: &[OpId]) -> Result<(), OrderError> {
    let objects = options.objects;
    let mut is_done = vec![false; history.len()];
    let mut state = initial(history, objects);
    for (key, held) in &mut state {
        if let Some(before) = options.initial.of(key) {
            *held = match (objects, before) {
                (_, Value::Null) => Vec::new(),
                (Objects::Lists, Value::List(elements)) => elements.iter().collect(),
                (_, value) => vec![value],
            };
        }
    }
    for &id in order {
        let wrong = |why: &str| Err(OrderError(format!("transaction {id}: {why}")));
        let Some(operation) = history.get(id).filter(|it| it.outcome != Outcome::Fail) else {
            return wrong("it failed, or does not exist");
        };
        if std::mem::replace(&mut is_done[id], true) {
            return wrong("it is there twice");
        }
        for step in steps(&operation) {
            let [Value::Str(f), key, value] = step else {
                return wrong("it is malformed");
            };
            let held = state.entry(key).or_default();
            match f.as_str() {
                "r" | "read" if operation.outcome == Outcome::Ok => {
                    let is_same = match (objects, value) {
                        (Objects::Lists, Value::List(read)) => read.iter().eq(held.iter().copied()),
                        (Objects::Lists, _) => held.is_empty(),
                        (Objects::Registers, Value::Null) => held.is_empty(),
                        (Objects::Registers, value) => held.last() == Some(&value),
                    };
                    if !is_same {
                        return wrong(&format!("it read {key} = {value}, which is not what was there"));
                    }
                }
                "r" | "read" => {}
                _ => {
                    if objects == Objects::Registers {
                        held.clear();
                    }
                    held.extend((objects == Objects::Lists || !value.is_null()).then_some(value));
                }
            }
        }
    }
    let missing = history
        .operations()
        .zip(&is_done)
        .position(|(it, done)| it.outcome == Outcome::Ok && !done);
    if let Some(id) = missing {
        return Err(OrderError(format!(
            "transaction {id} succeeded, and is not in the order"
        )));
    }
    keeps_time(history, options.consistency, order)
}

fn steps<'a>(operation: &Operation<'a>) -> impl Iterator<Item = &'a [Value]> + use<'a> {
    let value = match operation.outcome {
        Outcome::Ok => operation.output,
        _ => operation.input,
    };
    let items = match value {
        Value::List(items) => items.as_slice(),
        _ => &[],
    };
    items.iter().map(|item| match item {
        Value::List(parts) => parts.as_slice(),
        _ => &[],
    })
}

/// Takes values that were read but never written as initial. If they were not, some read will not match.
fn initial(history: &History, objects: Objects) -> BTreeMap<&Value, Vec<&Value>> {
    let mut written: BTreeMap<&Value, std::collections::BTreeSet<&Value>> = BTreeMap::new();
    let mut longest: BTreeMap<&Value, &[Value]> = BTreeMap::new();
    let happened = history.operations().filter(|it| it.outcome != Outcome::Fail);
    for operation in happened.clone() {
        for step in steps(&operation) {
            if let [Value::Str(f), key, value] = step
                && !matches!(f.as_str(), "r" | "read")
            {
                written.entry(key).or_default().insert(value);
            }
        }
    }
    for operation in happened {
        for step in steps(&operation) {
            match step {
                [Value::Str(f), key, value] if matches!(f.as_str(), "r" | "read") => {
                    let read = match (objects, value) {
                        (_, Value::Null) => &[],
                        (Objects::Lists, Value::List(elements)) => elements.as_slice(),
                        (_, value) => std::slice::from_ref(value),
                    };
                    let is_unwritten =
                        |value: &Value| !written.get(key).is_some_and(|those| those.contains(value));
                    let known = longest.entry(key).or_insert(read);
                    if read.len() > known.len()
                        || objects == Objects::Registers && read.iter().any(is_unwritten)
                    {
                        *known = read;
                    }
                }
                _ => {}
            }
        }
    }
    let unwritten = longest.into_iter().map(|(key, read)| {
        let is_unwritten = |value: &&Value| !written.get(key).is_some_and(|those| those.contains(value));
        (key, read.iter().take_while(is_unwritten).collect())
    });
    unwritten.collect()
}

/// Checks that no transaction had ended before one that precedes it in the order began.
fn keeps_time(history: &History, consistency: Level, order: &[OpId]) -> Result<(), OrderError> {
    let group = |operation: &Operation<'_>| match consistency {
        Level::StrictSerializable => Some(0),
        Level::StrongSessionSerializable => Some(operation.process),
        _ => None,
    };
    let mut latest: BTreeMap<u64, (u32, OpId)> = BTreeMap::new();
    for &id in order {
        let operation = history.operation(id);
        let Some(group) = group(&operation) else {
            return Ok(());
        };
        let began = (operation.invoked.position, id);
        let latest = latest.entry(group).or_insert(began);
        if operation.deadline().is_some_and(|ended| ended < latest.0) {
            return Err(OrderError(format!(
                "transaction {id} had ended when transaction {} began, and comes later in the order",
                latest.1
            )));
        }
        *latest = began.max(*latest);
    }
    Ok(())
}
