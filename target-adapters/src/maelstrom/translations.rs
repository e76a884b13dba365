//! The requests of Maelstrom's workloads, and what their replies mean.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::sync::{Arc, Mutex};

use partita_history::Value;
use partita_history::object::OTHER_VALUE;

use super::client::{CallError, Rpc, Translation};
use super::diagnostics::{DiagnosticKind, quoted};
use super::errors;
use crate::client_skeleton::to_json;
use crate::{Completion, Request, lock, micro_ops};

/// `echo`.
pub(super) struct Echo;

impl Translation for Echo {
    async fn perform(&mut self, rpc: &mut Rpc, request: Request<'_>) -> Result<Completion, CallError> {
        let payload = vec![("echo", request.value.clone())];
        rpc.call("echo", payload, Some("echo")).await.map(Completion::ok)
    }
}

/// `unique-ids`.
pub(super) struct UniqueIds;

impl Translation for UniqueIds {
    async fn perform(&mut self, rpc: &mut Rpc, _: Request<'_>) -> Result<Completion, CallError> {
        Ok(Completion::ok(
            match rpc.call("generate", vec![], Some("id")).await? {
                // It is an id like any other, but in a history null means that the result is not known.
                Value::Null => "null".into(),
                id => id,
            },
        ))
    }
}

/// `broadcast`, `g-set` and the counters: one object, with `add` and `read`.
pub(super) struct AddAndRead {
    /// The type of the request that adds, and the member with its argument.
    pub(super) add: (&'static str, &'static str),
    /// The member with the result of a read.
    pub(super) contents: &'static str,
    pub(super) is_count: bool,
    /// Whether a definite error is trusted. Maelstrom trusts none for sets and counters, so their nodes may send any.
    pub(super) trusts_errors: bool,
}

impl Translation for AddAndRead {
    async fn perform(&mut self, rpc: &mut Rpc, request: Request<'_>) -> Result<Completion, CallError> {
        if request.f == "add" {
            let (kind, argument) = self.add;
            return match rpc
                .call(kind, vec![(argument, request.value.clone())], None)
                .await
            {
                Err(CallError::Refused(_, why)) if !self.trusts_errors => {
                    Ok(Completion::unknown(request, why))
                }
                added => added.map(|_| Completion::ok(request.value.clone())),
            };
        }
        match (
            rpc.call("read", vec![], Some(self.contents)).await?,
            self.is_count,
        ) {
            (count @ Value::Int(_), true) => Ok(Completion::ok(count)),
            (Value::List(mut elements), false) => {
                if let Some(element) = remove_repeats(&mut elements) {
                    let text = format!(
                        "has {} more than once in a `read_ok`. It counts once, as in Maelstrom; does the node keep a \
                         list where it needs a set?",
                        quoted(&to_json(&element))
                    );
                    rpc.report(DiagnosticKind::RepeatedElement, text);
                }
                Ok(Completion::ok(Value::List(elements)))
            }
            // So Go writes a list that has never had an item.
            (Value::Null, false) => Ok(Completion::ok(Value::List(Vec::new()))),
            (_, true) => Err(rpc.malformed(&format!("`{}` must be an integer", self.contents))),
            (_, false) => Err(rpc.malformed(&format!("`{}` must be a list", self.contents))),
        }
    }
}

/// Maelstrom takes the list in a reply as a set. Returns the first element that was repeated.
fn remove_repeats(elements: &mut Vec<Value>) -> Option<Value> {
    let (mut seen, mut repeated) = (HashSet::with_capacity(elements.len()), None);
    elements.retain(|element| {
        let is_new = seen.insert(element.clone());
        if !is_new {
            repeated.get_or_insert_with(|| element.clone());
        }
        is_new
    });
    repeated
}

/// `lin-kv`.
pub(super) struct Registers {
    pub(super) keys: KeyNumbers,
    /// Whether to check that a `cas` which was refused for its value did find another. That takes a search.
    pub(super) checks_refusals: bool,
}

impl Translation for Registers {
    async fn perform(&mut self, rpc: &mut Rpc, request: Request<'_>) -> Result<Completion, CallError> {
        let key = ("key", self.keys.of(request.key.unwrap_or(&Value::Null)));
        let done = |_| Completion::ok(request.value.clone());
        match (request.f, request.value.as_pair()) {
            // Nodes expect a number here, as nobody can know the value of a key without having seen it.
            ("cas", Some((Value::Null, _))) => {
                let why = crate::client_skeleton::not_sent("lin-kv has no cas of a key that does not exist");
                Ok(Completion::refused(request, why))
            }
            ("cas", Some((from, to))) => {
                match rpc
                    .call("cas", vec![key, ("from", from.clone()), ("to", to.clone())], None)
                    .await
                {
                    Err(CallError::Refused(errors::NO_SUCH_KEY, _)) => {
                        Ok(Completion::not_applied(request, Value::Null))
                    }
                    Err(CallError::Refused(errors::PRECONDITION_FAILED, why)) if self.checks_refusals => {
                        Ok(Completion::refused(request, format!("{OTHER_VALUE}: {why}")))
                    }
                    swapped => swapped.map(done),
                }
            }
            ("write", _) => rpc
                .call("write", vec![key, ("value", request.value.clone())], None)
                .await
                .map(done),
            _ => match rpc.call("read", vec![key], Some("value")).await {
                Err(CallError::Refused(errors::NO_SUCH_KEY, _)) => Ok(Completion::ok(Value::Null)),
                Ok(value @ (Value::Int(_) | Value::Null)) => Ok(Completion::ok(value)),
                // Clients write nothing but integers.
                other => other.map(|value| Completion::unreadable(to_json(&value))),
            },
        }
    }
}

/// `txn-rw-register` and `txn-list-append`.
pub(super) struct Transactions {
    pub(super) keys: KeyNumbers,
    /// Whether the workload never writes 0, so that a read of it can only mean a register without a value.
    pub(super) zero_is_null: bool,
}

impl Translation for Transactions {
    async fn perform(&mut self, rpc: &mut Rpc, request: Request<'_>) -> Result<Completion, CallError> {
        let numbered = |step: &[Value]| match step {
            [f, key, value] => Value::from([f.clone(), self.keys.of(key), value.clone()]),
            other => Value::List(other.to_vec()),
        };
        let sent = Value::List(
            micro_ops::of(&micro_ops::in_group(request))
                .map(numbered)
                .collect(),
        );
        let mut reply = rpc.call("txn", vec![("txn", sent.clone())], Some("txn")).await?;
        if self.zero_is_null && replace_zero_reads(&mut reply) {
            rpc.report(DiagnosticKind::ZeroForNull, ZERO_FOR_NULL.into());
        }
        let result = micro_ops::with_reads(request, &reply).filter(|_| has_same_steps(&sent, &reply));
        result.map(Completion::ok).ok_or_else(|| {
            let sent = to_json(&sent);
            rpc.malformed(&format!(
                "`txn` must be the steps of the request, {sent}, with the reads filled in"
            ))
        })
    }
}

const ZERO_FOR_NULL: &str =
    "read 0, which no client writes. It is checked as null, the answer for a key without a value.";

/// Maps in Go give 0 for a missing key, and Maelstrom lets that pass. Returns whether there was such a read.
fn replace_zero_reads(transaction: &mut Value) -> bool {
    let Value::List(steps) = transaction else {
        return false;
    };
    let mut has_any = false;
    for step in steps {
        if let Value::List(step) = step
            && let [Value::Str(f), _, read @ Value::Int(0)] = &mut step[..]
            && f == "r"
        {
            (*read, has_any) = (Value::Null, true);
        }
    }
    has_any
}

fn has_same_steps(sent: &Value, reply: &Value) -> bool {
    micro_ops::of(sent)
        .zip(micro_ops::of(reply))
        .all(|steps| match steps {
            ([Value::Str(f), ..], [_, _, _]) if f == "r" => steps.0[..2] == steps.1[..2],
            (sent, replied) => sent == replied,
        })
}

/// Nodes expect keys to be integers. All clients of a cluster share one numbering.
#[derive(Clone, Default)]
pub(super) struct KeyNumbers(Arc<Mutex<Numbered>>);

#[derive(Default)]
struct Numbered {
    by_key: BTreeMap<Value, i64>,
    taken: BTreeSet<i64>,
}

impl KeyNumbers {
    /// `r12` is 12 unless that is taken, so that a node's log can be compared with the history.
    pub(super) fn of(&self, key: &Value) -> Value {
        let Numbered { by_key, taken } = &mut *lock(&self.0);
        let number = by_key.entry(key.clone()).or_insert_with(|| {
            let own: Option<u32> = key
                .to_string()
                .trim_start_matches(char::is_alphabetic)
                .parse()
                .ok();
            let own = own.map(i64::from).filter(|own| !taken.contains(own));
            let number = own.unwrap_or_else(|| taken.last().map_or(0, |last| last + 1));
            taken.insert(number);
            number
        });
        Value::Int(*number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn different_keys_have_different_numbers() {
        let numbers = KeyNumbers::default();
        let keys = ["r12", "r3", "s12", "4-1", "r13", "r12"];
        assert_eq!(
            keys.map(|key| numbers.of(&key.into())),
            [12, 3, 13, 14, 15, 12].map(Value::Int)
        );
    }

    #[test]
    fn a_reply_to_a_transaction_may_differ_only_in_what_was_read() {
        let sent = Value::from_json(r#"[["r",1,null],["w",2,5]]"#).unwrap();
        for (reply, is_same) in [
            (r#"[["r",1,7],["w",2,5]]"#, true),
            (r#"[["r",1.0,null],["w",2,5.0]]"#, true),
            (r#"[["r",2,7],["w",2,5]]"#, false),
            (r#"[["r",1,7],["w",2,6]]"#, false),
            (r#"[["w",2,5],["r",1,7]]"#, false),
            (r#"[["r",1],["w",2,5]]"#, false),
        ] {
            assert_eq!(
                has_same_steps(&sent, &Value::from_json(reply).unwrap()),
                is_same,
                "{reply}"
            );
        }
    }
}
