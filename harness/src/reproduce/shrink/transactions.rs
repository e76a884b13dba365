//! Shrinks a history of transactions to the few that show an anomaly.
//!
//! What a transaction read was written by others, which read something too. So when a transaction is removed, its
//! writes are removed from all reads.

use std::cell::Cell;
use std::collections::BTreeSet;

use partita_checker::Anomaly;
use partita_delta_debug::shrink;
use partita_history::{Event, History, OpId, Operation, Outcome, PairingError, Value};

use super::build_subhistory::only_parts;

/// At most this many smaller histories are tried.
const TRIES_MAX: usize = 500;

/// A history of a few transactions, reduced to the keys that matter, that is still `alike`: shows the same anomaly. The
/// whole history, if nothing less does.
///
/// # Errors
/// Never for operations of a history.
pub(crate) fn smaller(
    history: &History,
    anomaly: &Anomaly,
    alike: &dyn Fn(&History) -> bool,
) -> Result<(History, Vec<Event>), PairingError> {
    let edges = anomaly.edges.iter().chain(&anomaly.cycle);
    let keys: BTreeSet<&Value> = edges
        .filter_map(|edge| edge.key.as_ref())
        .chain(&anomaly.key)
        .collect();
    let touches = |operation: &Operation<'_>| parts(operation.input).any(|(_, key, _)| keys.contains(key));
    let on_keys = history.operations().enumerate().filter(|(_, it)| touches(it));
    let starts: [Vec<OpId>; 2] = [anomaly.operations.clone(), on_keys.map(|(id, _)| id).collect()];
    let tries = Cell::new(0);
    let is_alike = |kept: &[OpId]| {
        tries.set(tries.get() + 1);
        !kept.is_empty() && reduced(history, kept, &keys).is_ok_and(|(small, _)| alike(&small))
    };
    for mut start in starts {
        start.sort_unstable();
        start.dedup();
        if is_alike(&start) {
            let kept = shrink(start, || tries.get() >= TRIES_MAX, is_alike);
            return reduced(history, &kept, &keys);
        }
    }
    let all: Vec<OpId> = (0..history.len()).collect();
    super::build_subhistory::only(history, &all)
}

/// Function, key and value of each part of a transaction.
fn parts(value: &Value) -> impl Iterator<Item = (&str, &Value, &Value)> {
    let parts = match value {
        Value::List(parts) => &parts[..],
        _ => &[],
    };
    parts.iter().filter_map(|part| match part {
        Value::List(part) => match &part[..] {
            [Value::Str(f), key, value] => Some((f.as_str(), key, value)),
            _ => None,
        },
        _ => None,
    })
}

fn is_read(f: &str) -> bool {
    matches!(f, "r" | "read")
}

/// What these transactions did with these keys, as if the others had not been there.
fn reduced(
    history: &History,
    kept: &[OpId],
    keys: &BTreeSet<&Value>,
) -> Result<(History, Vec<Event>), PairingError> {
    let kept_ones: BTreeSet<OpId> = kept.iter().copied().collect();
    let mut gone: BTreeSet<(&Value, &Value)> = BTreeSet::new();
    for (id, operation) in history.operations().enumerate() {
        if !kept_ones.contains(&id) {
            let written = parts(operation.input).filter(|(f, ..)| !is_read(f));
            gone.extend(written.map(|(_, key, value)| (key, value)));
        }
    }
    only_parts(history, kept, |operation| {
        let is_ok = operation.outcome == Outcome::Ok;
        let transaction = if is_ok { operation.output } else { operation.input };
        let (mut input, mut output) = (Vec::new(), Vec::new());
        for (f, key, value) in parts(transaction) {
            // Nobody can have read the value of a register that nobody wrote.
            let is_lost = is_read(f) && gone.contains(&(key, value));
            if is_lost || !keys.is_empty() && !keys.contains(key) {
                continue;
            }
            let found = match value {
                Value::List(elements) if is_read(f) => {
                    let left = elements.iter().filter(|element| !gone.contains(&(key, *element)));
                    Value::List(left.cloned().collect())
                }
                other => other.clone(),
            };
            let asked = if is_read(f) { Value::Null } else { found.clone() };
            input.push(Value::List(vec![f.into(), key.clone(), asked]));
            output.push(Value::List(vec![f.into(), key.clone(), found]));
        }
        (Value::List(input), Value::List(output))
    })
}

#[cfg(test)]
mod tests {
    use partita_checker::{Model, Options, check};
    use partita_history::Call;

    use super::*;

    #[test]
    fn a_stale_read_of_a_long_list_needs_two_transactions() {
        let value = |text: &str| Value::from_json(text).unwrap();
        let mut calls = Vec::new();
        for element in 0..40_u64 {
            let asked = value(&format!(r#"[["append","x",{element}],["append","y",{element}]]"#));
            calls.push(Call::new(1, element * 10..element * 10 + 5, "txn", asked.clone()).returned(asked));
        }
        let seen: Vec<String> = (0..30).map(|element| element.to_string()).collect();
        let read = value(&format!(r#"[["r","x",[{}]],["r","z",null]]"#, seen.join(",")));
        let asked = value(r#"[["r","x",null],["r","z",null]]"#);
        calls.push(Call::new(2, 1000..1001, "txn", asked).returned(read));
        let history = History::from_calls(calls).unwrap();
        let model = Model::by_name("list-append").unwrap();
        let judge = |history: &History| check(history, model, &Options::default(), &|| false).unwrap();
        let anomaly = &judge(&history).anomalies[0];
        let alike = |small: &History| judge(small).anomalies.iter().any(|it| it.name == anomaly.name);
        let (small, events) = smaller(&history, anomaly, &alike).unwrap();
        assert_eq!((small.len(), events.len()), (2, 4), "{small:?}");
        assert_eq!(small.operation(1).output, &value(r#"[["r","x",[]]]"#));
        assert!(alike(&small));
    }
}
