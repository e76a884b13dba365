//! Multi-key transactions on etcd, by optimistic concurrency control.
//!
//! An etcd transaction can't write values that depend on its own reads. So a client first reads all keys at one revision, and
//! then writes on the condition that none of them has changed. If one has, nothing is written, and the client starts over.
//! After some tries it gives up with `fail`.
//!
//! A read-only transaction skips the second step, and a write-only one the first.

use std::collections::BTreeMap;

use partita_history::Value;
use tokio::time::{Instant, timeout_at};

use super::grpc_messages::{Compare, ResponseOp, TxnRequest, TxnResponse};
use super::register_client::{RegisterClient, Undecodable, encode, put_step, range_step};
use crate::client_skeleton::OpError::{self, Definite, Indefinite};
use crate::client_skeleton::from_json;
use crate::{Completion, Reads, Request, micro_ops};

/// How often a transaction is tried on conflicts.
const TRIES: u32 = 5;

/// A key as it was read.
#[derive(Clone, Debug, Default, PartialEq)]
struct KeyState {
    value: Value,
    /// The revision of its last change; 0 if it is not there.
    revision: i64,
}

/// The result of evaluating a transaction.
#[derive(Debug, PartialEq)]
enum Evaluation {
    /// The parts, with what was read.
    Done {
        parts: Value,
        /// The keys to write, and what.
        writes: BTreeMap<Value, Value>,
        /// The keys on whose state that depends.
        seen: Vec<Value>,
    },
    /// A condition does not hold: the key has this value instead.
    ConditionFailed(Value),
    /// An append found this value instead of a list.
    NoList(Value),
}

/// Evaluates the micro-operations on the values that were read. `["if", key, value]` tests the value from before the
/// transaction.
///
/// # Errors
/// If a micro-operation is malformed or unknown.
fn evaluate(transaction: &Value, held: &BTreeMap<Value, KeyState>) -> Result<Evaluation, String> {
    let before = |key: &Value| held.get(key).map(|held| held.value.clone()).unwrap_or_default();
    let mut writes: BTreeMap<Value, Value> = BTreeMap::new();
    let mut seen = Vec::new();
    let mut done = Vec::new();
    for part in micro_ops::of(transaction) {
        let [Value::Str(f), key, argument] = part else {
            return Err("a part of a transaction is [f, key, value]".into());
        };
        let depends = f == "if" || (f != "w" && !writes.contains_key(key));
        if depends && !seen.contains(key) {
            seen.push(key.clone());
        }
        let now = writes.get(key).cloned().unwrap_or_else(|| before(key));
        let result = match (f.as_str(), now) {
            ("r", now) => now,
            ("if", _) if before(key) != *argument => return Ok(Evaluation::ConditionFailed(before(key))),
            ("if", _) => argument.clone(),
            ("w", _) => {
                writes.insert(key.clone(), argument.clone());
                argument.clone()
            }
            ("append", now @ (Value::Null | Value::List(_))) => {
                let mut items = match now {
                    Value::List(items) => items,
                    _ => Vec::new(),
                };
                items.push(argument.clone());
                writes.insert(key.clone(), Value::List(items));
                argument.clone()
            }
            ("append", other) => return Ok(Evaluation::NoList(other)),
            _ => return Err(format!("etcd has no `{f}` in a transaction")),
        };
        done.push(Value::List(vec![f.as_str().into(), key.clone(), result]));
    }
    Ok(Evaluation::Done {
        parts: Value::List(done),
        writes,
        seen,
    })
}

/// The keys that a transaction must read first.
fn to_read(transaction: &Value) -> Vec<Value> {
    let mut keys = Vec::new();
    let mut written = Vec::new();
    for part in micro_ops::of(transaction) {
        let [Value::Str(f), key, _] = part else { continue };
        match f.as_str() {
            "w" => written.push(key),
            _ if !keys.contains(key) && (f == "if" || !written.contains(&key)) => keys.push(key.clone()),
            _ => {}
        }
    }
    keys
}

/// A request for these keys, all at one revision.
fn reading(keys: &[Value], reads: Reads) -> TxnRequest {
    TxnRequest {
        success: keys.iter().map(|key| range_step(key, reads)).collect(),
        ..TxnRequest::default()
    }
}

/// A request to write, if the keys that were seen are still as they were.
fn writing(writes: &BTreeMap<Value, Value>, seen: &[Value], held: &BTreeMap<Value, KeyState>) -> TxnRequest {
    let compare = seen.iter().map(|key| Compare {
        target: Compare::MOD_REVISION,
        key: encode(key),
        mod_revision: Some(held.get(key).map_or(0, |held| held.revision)),
        ..Compare::default()
    });
    TxnRequest {
        compare: compare.collect(),
        success: writes
            .iter()
            .map(|(key, value)| put_step(key, value, 0))
            .collect(),
        failure: Vec::new(),
    }
}

/// The state of the keys, from a response with one range per key.
fn held(keys: &[Value], answer: &TxnResponse) -> Result<BTreeMap<Value, KeyState>, Undecodable> {
    let held = |(key, response): (&Value, &ResponseOp)| {
        let held = match response.range.as_ref().and_then(|range| range.kvs.first()) {
            None => KeyState::default(),
            Some(kv) => KeyState {
                value: from_json(&kv.value)?,
                revision: kv.mod_revision,
            },
        };
        Ok((key.clone(), held))
    };
    keys.iter().zip(&answer.responses).map(held).collect()
}

/// Performs a `txn`.
pub(super) async fn perform(
    client: &mut RegisterClient,
    request: Request<'_>,
    deadline: Instant,
) -> Result<Completion, OpError> {
    let transaction = micro_ops::in_group(request);
    let keys = to_read(&transaction);
    for _ in 0..TRIES {
        let mut before = BTreeMap::new();
        if !keys.is_empty() {
            let reading = reading(&keys, client.options.reads);
            // However this ends, nothing was written.
            let answer = timeout_at(deadline, client.txn(&reading))
                .await
                .map_err(|_| Definite("timed out before anything was written".into()))?
                .map_err(|error| Definite(error.into()))?;
            if answer.responses.len() != keys.len() {
                return Err(Definite(OpError::unclear("not one range for each key").into()));
            }
            before = match held(&keys, &answer) {
                Ok(held) => held,
                Err(undecodable) => return Ok(Completion::unreadable(undecodable)),
            };
        }
        let (done, writes, seen) = match evaluate(&transaction, &before).map_err(Definite)? {
            Evaluation::Done { parts, writes, seen } => (parts, writes, seen),
            Evaluation::ConditionFailed(observed) => return Ok(Completion::not_applied(request, observed)),
            Evaluation::NoList(held) => return Ok(Completion::unreadable(held.to_string())),
        };
        if !writes.is_empty() {
            let writing = writing(&writes, &seen, &before);
            let answer = timeout_at(deadline, client.txn(&writing)).await;
            if !answer.map_err(|_| Indefinite("timed out".into()))??.succeeded {
                // Another transaction came between, and nothing was written.
                continue;
            }
        }
        let done = micro_ops::with_reads(request, &done).map(Completion::ok);
        return done.ok_or_else(|| Indefinite("a transaction with other parts".into()));
    }
    Err(Definite(
        "a key had changed since it was read, so nothing was written".into(),
    ))
}

#[cfg(test)]
mod tests {
    use super::super::register_client::tests::ranges;
    use super::*;

    fn value(json: &str) -> Value {
        Value::from_json(json).unwrap()
    }

    /// What a transaction comes to if `x` holds `[1]` and `y` 5: its parts, what it writes, and what it has seen.
    fn evaluated(transaction: &str) -> Result<(String, String, String), String> {
        let held = [("x", "[1]"), ("y", "5")].map(|(key, held)| {
            let held = KeyState {
                value: value(held),
                revision: 7,
            };
            (key.into(), held)
        });
        Ok(match evaluate(&value(transaction), &BTreeMap::from(held))? {
            Evaluation::Done { parts, writes, seen } => (
                serde_json::to_string(&parts).unwrap(),
                Value::map(writes).to_string(),
                Value::List(seen).to_string(),
            ),
            Evaluation::ConditionFailed(observed) => (observed.to_string(), String::new(), String::new()),
            Evaluation::NoList(held) => return Err(format!("{held} is no list")),
        })
    }

    #[test]
    fn a_transaction_reads_earlier_values_and_its_own_writes() {
        let done = |parts: &str, writes: &str, seen: &str| Ok((parts.into(), writes.into(), seen.into()));
        assert_eq!(
            evaluated(r#"[["r","x",null],["append","x",2],["append","x",3],["r","x",null],["r","z",null]]"#),
            done(
                r#"[["r","x",[1]],["append","x",2],["append","x",3],["r","x",[1,2,3]],["r","z",null]]"#,
                "{x: [1, 2, 3]}",
                "[x, z]"
            )
        );
        // What is overwritten need not be as it was.
        assert_eq!(
            evaluated(r#"[["w","y",6],["r","y",null]]"#),
            done(r#"[["w","y",6],["r","y",6]]"#, "{y: 6}", "[]")
        );
        assert_eq!(
            evaluated(r#"[["w","y",6],["if","y",5]]"#),
            done(r#"[["w","y",6],["if","y",5]]"#, "{y: 6}", "[y]")
        );
        assert_eq!(evaluated(r#"[["w","z",6],["if","y",4]]"#), done("5", "", ""));
        assert!(
            evaluated(r#"[["append","y",6]]"#)
                .unwrap_err()
                .contains("no list")
        );
        assert!(evaluated(r#"[["cas","y",6]]"#).unwrap_err().contains("`cas`"));
    }

    #[test]
    fn the_read_set_is_fetched_first_and_compared() {
        let transaction =
            value(r#"[["w","a",1],["r","a",null],["r","x",null],["append","l",2],["if","a",3]]"#);
        let keys = to_read(&transaction);
        assert_eq!(keys, ["x", "l", "a"].map(Value::from));
        assert_eq!(to_read(&value(r#"[["w","a",1]]"#)), []);
        let local = reading(&keys[..1], Reads::Local);
        assert!(local.success[0].range.as_ref().unwrap().serializable);

        let answer = ranges(&[Some(b"3"), None], 17);
        let before = held(&keys[..2], &answer).unwrap();
        let writes = BTreeMap::from([("l".into(), value("[2]"))]);
        let request = writing(&writes, &keys[..2], &before);
        assert_eq!(request.compare[0].mod_revision, Some(17));
        assert_eq!(request.compare[1].mod_revision, Some(0));
        assert_eq!(request.success[0].put.as_ref().unwrap().value, b"[2]");
    }
}
