//! Functions and phrases that all lock models share.

use partita_history::{Operation, Outcome, Value};

use super::helpers::{false_as_fail, function};
use crate::specification::description_phrases::{self, Name};
use crate::specification::{FailMeaning, Function, function_names};

pub(crate) const ACQUIRE: &str = "acquire";
pub(crate) const RELEASE: &str = "release";
pub(crate) const FUNCTIONS: &[Function] = &[function_names::ACQUIRE, function_names::RELEASE];
/// The action of an operation that was refused because the lock (or too many permits) was held.
pub(crate) const HELD: &str = "held";
/// The action of an operation that was refused because the lock was not held.
pub(crate) const NOT_HELD: &str = "not held";

/// Whether an operation acquires or releases.
pub(super) fn lock_function(model: &str, operation: &Operation) -> Result<&'static str, String> {
    function(model, FUNCTIONS, operation)
}

/// What an attempt at `f` did: `f` itself, or a refusal that proves its reason. None if it proves nothing.
pub(super) fn action(f: &'static str, outcome: Outcome, fail: FailMeaning) -> Option<&'static str> {
    match (outcome, fail) {
        (Outcome::Ok | Outcome::Info, _) => Some(f),
        (Outcome::Fail, FailMeaning::Observed) => Some(if f == ACQUIRE { HELD } else { NOT_HELD }),
        (Outcome::Fail, FailMeaning::Dropped) => None,
    }
}

/// The process as a value.
pub(super) fn process(operation: &Operation) -> Value {
    i64::try_from(operation.process)
        .map_or_else(|_| operation.process.to_string().as_str().into(), Value::Int)
}

/// Who acquires or releases: whom the operation names, or the process itself.
pub(super) fn owner(operation: &Operation) -> Value {
    match operation.input {
        Value::Null => process(operation),
        owner => owner.clone(),
    }
}

/// `acquire lock`, and `what` it was, and how it ended.
pub(super) fn describe(operation: &Operation, noun: &'static str, what: &str) -> String {
    let name = Name(noun, operation.key);
    format!(
        "{} {name}{what}{}",
        operation.f,
        description_phrases::known(&false_as_fail(operation))
    )
}
