//! The micro-operations that a transaction is made of.

use partita_history::{OpId, Operation, Outcome, Value};

use crate::graph::Graph;
use crate::{InputError, Objects};

/// One step of a transaction.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum MicroOp<'a> {
    /// It read a key, and found this.
    Read(&'a Value, &'a Value),
    /// It appended an element to a list, or wrote a register.
    Write(&'a Value, &'a Value),
}

impl<'a> MicroOp<'a> {
    /// Reads `["append", "x", 1]`.
    fn parse(item: &'a Value, objects: Objects) -> Result<MicroOp<'a>, String> {
        let parts = match item {
            Value::List(parts) => parts.as_slice(),
            _ => &[],
        };
        let (f, key, value) = match parts {
            [Value::Str(f), key, value] => (f, key, value),
            // Some tools leave out the value of a read that has not completed.
            [Value::Str(f), key] if matches!(f.as_str(), "r" | "read") => (f, key, &Value::Null),
            _ => {
                return Err(format!(
                    "`{item}` is not a micro-operation: expected [f, key, value], such as {}",
                    example(objects)
                ));
            }
        };
        match (f.as_str(), objects) {
            ("r" | "read", _) => Ok(MicroOp::Read(key, value)),
            ("append", Objects::Lists) | ("w" | "write", Objects::Registers) => {
                Ok(MicroOp::Write(key, value))
            }
            ("append", Objects::Registers) => Err(format!(
                "`{item}` appends to a list, and the history is judged as one of registers; choose lists"
            )),
            ("w" | "write", Objects::Lists) => Err(format!(
                "`{item}` writes a register, and the history is judged as one of lists; choose registers"
            )),
            _ => Err(format!(
                "`{item}` has an unknown function `{f}`; known are r and {}",
                if objects == Objects::Lists { "append" } else { "w" }
            )),
        }
    }

    /// The key that it is about.
    pub(crate) fn key(self) -> &'a Value {
        match self {
            MicroOp::Read(key, _) | MicroOp::Write(key, _) => key,
        }
    }
}

fn example(objects: Objects) -> &'static str {
    match objects {
        Objects::Lists => r#"["append", "x", 1] or ["r", "x", null]"#,
        Objects::Registers => r#"["w", "x", 1] or ["r", "x", null]"#,
    }
}

/// The micro-operations of a transaction: as completed if it is `ok`, and otherwise as invoked.
///
/// # Errors
/// If the operation is not a transaction, or is one too many.
pub(crate) fn items<'a>(id: OpId, operation: &Operation<'a>) -> Result<&'a [Value], InputError> {
    let wrong = |message: String| Err(InputError::new(id, operation, message));
    if id >= Graph::TXNS_MAX {
        return wrong(format!("more than {id} transactions can't be judged together"));
    }
    if operation.f != "txn" {
        return wrong("expected the function `txn`".to_owned());
    }
    if let Some(key) = operation.key {
        return wrong(format!(
            "a transaction names its keys in its micro-operations, and has no key of its own, as `{key}` here"
        ));
    }
    let Value::List(asked) = operation.input else {
        return wrong(format!(
            "expected a list of micro-operations, found {}",
            operation.input.kind()
        ));
    };
    if operation.outcome != Outcome::Ok {
        return Ok(asked);
    }
    match operation.output {
        Value::List(completed) if completed.len() == asked.len() => Ok(completed),
        Value::List(completed) => wrong(format!(
            "it was invoked with {} micro-operations and completed with {}",
            asked.len(),
            completed.len()
        )),
        other => wrong(format!(
            "expected the same list of micro-operations with what was read, found {}",
            other.kind()
        )),
    }
}

/// Parses one micro-operation.
///
/// # Errors
/// If the item is not one.
pub(crate) fn micro<'a>(
    id: OpId,
    operation: &Operation<'a>,
    item: &'a Value,
    objects: Objects,
) -> Result<MicroOp<'a>, InputError> {
    MicroOp::parse(item, objects).map_err(|message| InputError::new(id, operation, message))
}

/// The elements of a list that was read; `None` if the value is not a list.
pub(crate) fn elements(value: &Value) -> Option<&[Value]> {
    match value {
        Value::Null => Some(&[]),
        Value::List(elements) => Some(elements),
        _ => None,
    }
}

/// The micro-operations of a transaction that is known to be well-formed.
pub(crate) fn micros<'a>(
    operation: &Operation<'a>,
    objects: Objects,
) -> impl DoubleEndedIterator<Item = MicroOp<'a>> + use<'a> {
    let value = match operation.outcome {
        Outcome::Ok => operation.output,
        _ => operation.input,
    };
    let items = match value {
        Value::List(items) => items.as_slice(),
        _ => &[],
    };
    items
        .iter()
        .filter_map(move |item| MicroOp::parse(item, objects).ok())
}
