//! Splits dequeues that return a list of items into one dequeue for each item.

use std::collections::BTreeMap;

use partita_history::{EventType, History, Outcome, PairingError, Value};

use crate::specification::Function;

/// Lists are batches if every removal that found something returned one, and nobody put one in.
fn has_batches(history: &History, put: &str, take: &str) -> bool {
    let is_list = |value: &Value| matches!(value, Value::List(_));
    let of = |f| history.rows().filter(move |it| it.f() == f);
    let taken = of(take)
        .filter(|it| it.outcome() == Outcome::Ok)
        .map(|it| it.output());
    let mut taken = taken.filter(|it| !it.is_null()).peekable();
    taken.peek().is_some() && taken.all(is_list) && !of(put).any(|it| is_list(it.input()))
}

pub(super) fn split(history: History, functions: &[Function]) -> Result<History, PairingError> {
    let take = functions.iter().find(|it| !it.until_empty.is_empty());
    let names = functions
        .first()
        .zip(take)
        .map(|(put, take)| (put.name, take.name));
    let Some((put, take)) = names.filter(|(put, take)| has_batches(&history, put, take)) else {
        return Ok(history);
    };
    // A batch of unknown outcome may hold all that never came out. It may take effect at any later time, so the first of
    // each key can stand for the others.
    let mut unknown = Vec::new();
    let mut left: BTreeMap<Option<&Value>, BTreeMap<String, isize>> = BTreeMap::new();
    for op in history.operations().filter(|it| it.outcome != Outcome::Fail) {
        let mut count = |item: &Value, by| {
            *left
                .entry(op.key)
                .or_default()
                .entry(item.to_string())
                .or_default() += by
        };
        if op.f == put {
            count(op.input, 1);
        } else if op.f == take && op.outcome == Outcome::Ok {
            op.output.items().iter().for_each(|item| count(item, -1));
        } else if op.f == take {
            unknown.push((op.invoked.position, op.key));
        }
    }
    let never_out = |(position, key)| {
        let copies = left
            .remove(&key)?
            .into_values()
            .map(|it| it.max(0).unsigned_abs());
        Some((position, copies.sum::<usize>().max(1)))
    };
    let never_out: BTreeMap<u32, usize> = unknown.into_iter().filter_map(never_out).collect();
    let mut split = history.split_operations(|op| match (op.outcome, op.output.items()) {
        _ if op.f != take => None,
        (Outcome::Ok, []) => Some(vec![(take, EventType::Ok, Value::Null)]),
        (Outcome::Ok, items) => Some(items.iter().map(|it| (take, EventType::Ok, it.clone())).collect()),
        _ => Some(vec![
            (take, EventType::Info, Value::Null);
            *never_out.get(&op.invoked.position)?
        ]),
    })?;
    split.notes.push(format!(
        "a `{take}` that returns a list is taken for one of each item, in any order; an empty list found nothing"
    ));
    Ok(split)
}
