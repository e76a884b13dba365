//! Rejects a history in which a call and its completion disagree about the key or the argument.

use partita_history::{History, MicroOp, OpId, Operation, Outcome, Row, Value};
use rustc_hash::{FxHashMap, FxHashSet};

use super::model_mismatch::ModelMismatch;
use super::transaction_model_choice::part;
use crate::input_error::InputError;
use crate::models::transaction::TXN;
use crate::specification::Specification;
use crate::unreadable_results::shown;

fn disagree(id: OpId, operation: &Operation<'_>, what: &str) -> ModelMismatch {
    let message = format!(
        "the call, {}, and its completion, {}, {what}",
        shown(operation.input),
        shown(operation.output)
    );
    ModelMismatch::Function {
        error: InputError::new(id, operation, message),
        fitting: Vec::new(),
    }
}

fn completed(history: &History) -> impl Iterator<Item = (OpId, Operation<'_>)> {
    history
        .operations()
        .enumerate()
        .filter(|(_, it)| it.outcome == Outcome::Ok)
}

/// Compares the keys inside values. If the user `said` that keys are inside, results may omit them.
pub(super) fn keys(history: &History, said: bool) -> Result<(), ModelMismatch> {
    let is_same = |it: &Operation<'_>| match (it.key, it.input, it.output) {
        (None, Value::List(asked), Value::List(returned)) if asked.len() == returned.len() => {
            Some(asked.first()? == returned.first()?)
        }
        _ => None,
    };
    let repeating = completed(history).filter(|(_, it)| is_same(it) == Some(true));
    let repeating: FxHashSet<&str> = repeating.map(|(_, it)| it.f).collect();
    let mut other = completed(history).filter(|(_, it)| is_same(it) == Some(false));
    match other.find(|(_, it)| !said || repeating.contains(it.f)) {
        Some((id, it)) => Err(disagree(
            id,
            &it,
            "name different keys (--independent=false, if those are no keys)",
        )),
        None => Ok(()),
    }
}

/// Compares the steps of transactions, and the arguments that completions repeat.
pub(super) fn values(history: &History, specification: &dyn Specification) -> Result<(), ModelMismatch> {
    // How many completions of each function repeat the argument, and those that say something else in its place.
    let mut functions: FxHashMap<&str, (usize, Vec<OpId>)> = FxHashMap::default();
    for row in history.rows().filter(|row| row.outcome() == Outcome::Ok) {
        if row.f() == TXN {
            if !repeats_its_steps(row) && !is_same_transaction(row.input(), row.output()) {
                return Err(disagree(
                    row.id(),
                    &row.operation(),
                    "are not the same transaction",
                ));
            }
        } else if row.input().is_null() {
            // There is no argument to repeat.
        } else if row.input() == row.output() {
            functions.entry(row.f()).or_default().0 += 1;
        } else if says_other_argument(specification, &row.operation()) {
            functions.entry(row.f()).or_default().1.push(row.id());
        }
    }
    if functions.values().all(|(_, others)| others.is_empty()) {
        return Ok(());
    }
    // Some systems return the old value, or a version. One that does so never returns the argument but by chance, and nobody
    // reads its result who could not read it from some write.
    let given: FxHashSet<&Value> = history.operations().map(|it| it.input).collect();
    let found = completed(history).filter(|(_, it)| it.input.is_null());
    let found: FxHashSet<&Value> = found.map(|(_, it)| it.output).collect();
    let wrong = functions.values().filter_map(|(repeated, others)| {
        let first = *others.first()?;
        let output = history.operation(first).output;
        let is_only_read = others.len() == 1 && found.contains(output) && !given.contains(output);
        let is_exception = match *repeated {
            0 => is_only_read && *output != specification.initial(),
            repeated => others.len() <= repeated && (others.len() == 1 || others.len() * 4 <= repeated),
        };
        is_exception.then_some(first)
    });
    match wrong.min() {
        Some(id) => Err(disagree(id, &history.operation(id), "have different arguments")),
        None => Ok(()),
    }
}

/// Whether the result of a change looks like its argument, and the model would pass it over.
fn says_other_argument(specification: &dyn Specification, operation: &Operation<'_>) -> bool {
    let is_nothing = *operation.output == Value::Int(0) || *operation.output == Value::from("");
    if is_nothing || std::mem::discriminant(operation.input) != std::mem::discriminant(operation.output) {
        return false;
    }
    let without = Operation {
        output: &Value::Null,
        ..*operation
    };
    match (
        specification.classify(operation),
        specification.classify(&without),
    ) {
        (Ok(Some(with)), Ok(Some(without))) => {
            with == without && !with.argument.is_null() && !specification.is_observer(&with)
        }
        _ => false,
    }
}

/// The usual case of [`is_same_transaction`], which needs no trees of values.
fn repeats_its_steps(row: Row<'_>) -> bool {
    let (Some(asked), Some(returned)) = (row.input_micro_ops(), row.output_micro_ops()) else {
        return false;
    };
    let gist = |step: MicroOp<'_>| (step.key_number(), step.value_number().filter(|_| !step.is_read()));
    asked.map(gist).eq(returned.map(gist))
}

/// Whether a result has the steps that were asked for, on the same keys, apart from what was read. A result that is no
/// transaction at all is unreadable instead.
fn is_same_transaction(asked: &Value, returned: &Value) -> bool {
    let (Value::List(asked), Value::List(returned)) = (asked, returned) else {
        return true;
    };
    // A store that keeps text may give a number back as such.
    let same = |a: &Value, b: &Value| a == b || a.to_string() == b.to_string();
    let is_read = |f| matches!(f, "r" | "read");
    asked.len() == returned.len()
        && asked
            .iter()
            .zip(returned)
            .all(|(asked, returned)| match (part(asked), part(returned)) {
                (Some((f, key, value)), Some((g, other, found))) => {
                    is_read(f) == is_read(g) && same(key, other) && (is_read(f) || same(value, found))
                }
                _ => true,
            })
}
