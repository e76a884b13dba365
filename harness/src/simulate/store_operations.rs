//! Translates between the operations of workloads and those of our replicated store.
//!
//! In real runs the client and the HTTP interface do this by way of JSON, which would cost a simulated operation a good part
//! of its time.

use partita_history::{EventType, OpEvent, Value};
use partita_protocols::store::{self, Access, Answer, Operation, Part};
use partita_workloads::Workload;

/// Whether some operations of this workload only read. Those on queues, locks and ids all change something.
pub(crate) fn has_reads(workload: &dyn Workload) -> bool {
    workload.functions().iter().any(|&f| f == "read" || f == "txn")
}

/// The store's operation for an invocation on this type of object; `None` if it has none.
pub(super) fn operation(object: &str, event: &OpEvent) -> Option<Operation> {
    let key = match &event.key {
        Some(Value::Str(key)) => key.clone(),
        key => key.as_ref().map(Value::to_string).unwrap_or_default(),
    };
    let value = || to_store(&event.value);
    Some(match (object, event.f.as_str(), &event.value) {
        ("set", "add", _) => Operation::SetAdd {
            key,
            element: value(),
        },
        ("set", "remove", _) => Operation::SetRemove {
            key,
            element: value(),
        },
        ("set", "contains", _) => Operation::SetContains {
            key,
            element: value(),
        },
        ("set", "read", _) => Operation::SetRead { key },
        ("counter", "add", &Value::Int(amount)) => Operation::CounterAdd { key, amount },
        ("counter", "read", _) => Operation::CounterRead { key },
        (_, "generate", _) => Operation::CounterAdd { key, amount: 1 },
        (_, "enqueue", _) => Operation::Enqueue { key, item: value() },
        (_, "dequeue", _) => Operation::Dequeue { key },
        (_, "acquire", _) => Operation::Acquire {
            key,
            owner: format!("p{}", event.process),
        },
        (_, "release", &Value::Int(token)) => Operation::Release { key, token },
        (_, "read", _) => Operation::Read { key },
        (_, "write", _) => Operation::Write { key, value: value() },
        (_, "append", _) => Operation::Append { key, value: value() },
        (_, "propose", _) => Operation::Propose { key, value: value() },
        (_, "cas", pair) => {
            let (from, to) = pair.as_pair().map(|(from, to)| (to_store(from), to_store(to)))?;
            Operation::CompareAndSet { key, from, to }
        }
        (_, "txn", Value::List(parts)) => {
            let parts = parts.iter().map(|it| part(event.key.as_ref(), it));
            Operation::Transaction(parts.collect::<Option<_>>()?)
        }
        _ => return None,
    })
}

/// One part of a transaction. Its key is prefixed with the transaction's `group`.
fn part(group: Option<&Value>, part: &Value) -> Option<Part> {
    let Value::List(part) = part else { return None };
    let [Value::Str(f), key, value] = &part[..] else {
        return None;
    };
    let access = match f.as_str() {
        "r" => Access::Read,
        "w" => Access::Write,
        "append" => Access::Append,
        _ => return None,
    };
    Some(Part {
        access,
        key: group.map_or_else(|| key.to_string(), |group| format!("{group}/{key}")),
        value: to_store(value),
    })
}

/// Turns an invocation into its completion.
///
/// # Errors
/// When the store should never give this answer.
pub(super) fn complete(event: &mut OpEvent, answer: Answer) -> Result<(), String> {
    // The models want the argument of these functions together with the result.
    let result = |result| match event.f.as_str() {
        "add" | "remove" => Value::pair(event.value.clone(), result),
        _ => result,
    };
    match answer {
        Answer::Done | Answer::Swapped | Answer::Released => {}
        Answer::Value(value) => event.value = result(from_store(value)),
        Answer::Truth(truth) => event.value = result(Value::Int(truth.into())),
        Answer::Acquired(token) => event.value = Value::Int(token),
        Answer::Transaction(parts) => add_reads(&mut event.value, parts),
        Answer::Kept { observed } => event.observed = Some(from_store(observed)),
        Answer::Held(hold) => event.observed = Some(Value::Int(hold.token)),
        Answer::NotHeld(hold) => event.observed = Some(hold.map_or(Value::Null, |it| Value::Int(it.token))),
        other => return Err(format!("{} was answered: {other}", event.f)),
    }
    event.kind = match event.observed {
        Some(_) => EventType::Fail,
        None => EventType::Ok,
    };
    Ok(())
}

/// Fills in what the parts of a transaction have read.
fn add_reads(transaction: &mut Value, answered: Vec<Part>) {
    let Value::List(parts) = transaction else { return };
    for (part, answered) in parts.iter_mut().zip(answered) {
        if let (Value::List(part), Access::Read) = (part, answered.access) {
            part.truncate(2);
            part.push(from_store(answered.value));
        }
    }
}

fn to_store(value: &Value) -> store::Value {
    match value {
        Value::Null => store::Value::Null,
        Value::Int(number) => store::Value::Int(*number),
        Value::Str(text) => store::Value::Str(text.clone()),
        Value::List(items) => store::Value::List(items.iter().map(to_store).collect()),
        // The servers have no more kinds than these.
        Value::Bool(_) | Value::Number(_) | Value::Map(_) => store::Value::Str(value.to_string()),
    }
}

pub(super) fn from_store(value: store::Value) -> Value {
    match value {
        store::Value::Null => Value::Null,
        store::Value::Int(number) => Value::Int(number),
        store::Value::Str(text) => Value::Str(text),
        store::Value::List(items) => Value::List(items.into_iter().map(from_store).collect()),
    }
}
