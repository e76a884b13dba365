//! Gets the micro-operations of transactions from a history, and says what is wrong with malformed ones.

use partita_history::{History, MicroOp, MicroOps, Outcome, Row, Value};

use crate::graph::Graph;
use crate::version_index::NONE;
use crate::{InputError, Objects};

/// The micro-operations of a transaction: as completed if it is `ok`, and otherwise as invoked.
///
/// # Errors
/// If the operation is no transaction on such objects, or is one too many.
pub(crate) fn checked<'a>(row: Row<'a>, objects: Objects) -> Result<MicroOps<'a>, InputError> {
    let wrong = |message: String| Err(InputError::new(row, message));
    if row.id() >= Graph::TXNS_MAX {
        return wrong(format!(
            "more than {} transactions can't be judged together",
            row.id()
        ));
    }
    if row.f() != "txn" {
        return wrong("expected the function `txn`".to_owned());
    }
    if let Some(key) = row.key() {
        return wrong(format!(
            "a transaction names its keys in its micro-operations, and has no key of its own, as `{key}` here"
        ));
    }
    let length = |steps: Option<MicroOps<'_>>, value: &dyn Fn() -> &'a Value| match steps {
        Some(steps) => Ok(steps.len()),
        None if matches!(value(), Value::List(_)) => Ok(value().items().len()),
        None => Err(value().kind()),
    };
    let invoked = length(row.input_micro_ops(), &|| row.input());
    let is_ok = row.outcome() == Outcome::Ok;
    match (invoked, length(row.output_micro_ops(), &|| row.output())) {
        (Err(kind), _) => return wrong(format!("expected a list of micro-operations, found {kind}")),
        (_, Err(kind)) if is_ok => {
            return wrong(format!(
                "expected the same list of micro-operations with what was read, found {kind}"
            ));
        }
        (Ok(invoked), Ok(completed)) if is_ok && invoked != completed => {
            return wrong(format!(
                "it was invoked with {invoked} micro-operations and completed with {completed}"
            ));
        }
        _ => {}
    }
    let fits = |step: MicroOp<'_>| step.is_read() || step.is_append() == (objects == Objects::Lists);
    match known(row) {
        Some(steps) if steps.clone().all(fits) => Ok(steps),
        _ => {
            let items = if is_ok { row.output() } else { row.input() }.items();
            wrong(
                items
                    .iter()
                    .find_map(|item| mistake(item, objects))
                    .unwrap_or_default(),
            )
        }
    }
}

/// What is wrong with an item of a transaction, if anything.
fn mistake(item: &Value, objects: Objects) -> Option<String> {
    let (write, example) = match objects {
        Objects::Lists => ("append", r#"["append", "x", 1] or ["r", "x", null]"#),
        Objects::Registers => ("w", r#"["w", "x", 1] or ["r", "x", null]"#),
    };
    Some(match (item.items(), objects) {
        ([Value::Str(f), _] | [Value::Str(f), _, _], _) if f == "r" || f == "read" => return None,
        ([Value::Str(f), _, _], _) => match (f.as_str(), objects) {
            ("append", Objects::Lists) | ("w" | "write", Objects::Registers) => return None,
            ("append", _) => {
                format!(
                    "`{item}` appends to a list, and the history is judged as one of registers; choose lists"
                )
            }
            ("w" | "write", _) => {
                format!(
                    "`{item}` writes a register, and the history is judged as one of lists; choose registers"
                )
            }
            _ => format!("`{item}` has an unknown function `{f}`; known are r and {write}"),
        },
        _ => format!("`{item}` is not a micro-operation: expected [f, key, value], such as {example}"),
    })
}

fn known(row: Row<'_>) -> Option<MicroOps<'_>> {
    match row.outcome() {
        Outcome::Ok => row.output_micro_ops(),
        _ => row.input_micro_ops(),
    }
}

/// As [`checked`], for a transaction that has passed it.
pub(crate) fn micros(row: Row<'_>) -> impl DoubleEndedIterator<Item = MicroOp<'_>> {
    known(row).into_iter().flatten()
}

/// The elements of a list that was read; `None` if the value is not a list. Null is the empty list.
pub(crate) fn elements(read: MicroOp<'_>) -> Option<&[Value]> {
    let is_null = read.value_number() == Some(0);
    read.elements().or(is_null.then_some(&[]))
}

/// Numbers keys from 0, in the order in which they first occur.
pub(crate) struct KeyNumbers(Vec<u32>);

impl KeyNumbers {
    pub(crate) fn new(history: &History) -> KeyNumbers {
        // Zeros cost nothing until they are touched, and most values are no keys.
        KeyNumbers(vec![0; history.value_numbers() as usize])
    }

    /// The number of a step's key. A new key is added to `keys`.
    pub(crate) fn add<'a>(&mut self, step: MicroOp<'a>, keys: &mut Vec<&'a Value>) -> u32 {
        if self.get(step) == NONE {
            keys.push(step.key());
            self.0[step.key_number() as usize] = keys.len() as u32;
        }
        self.get(step)
    }

    pub(crate) fn get(&self, step: MicroOp<'_>) -> u32 {
        self.0[step.key_number() as usize].wrapping_sub(1)
    }
}
