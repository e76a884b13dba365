//! Phrases that models share when they describe operations and states.

use std::fmt;

use partita_history::{Operation, Outcome, Value};

/// The name of an object in prose: its key, or what it is where there is only one.
pub(crate) struct Name<'a>(pub(crate) &'static str, pub(crate) Option<&'a Value>);

impl fmt::Display for Name<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.1 {
            // "3 = 7" would be read as a falsehood.
            Some(Value::Str(key)) if key.parse::<f64>().is_err() => f.write_str(key),
            Some(key) => write!(f, "key {key}"),
            None => f.write_str(self.0),
        }
    }
}

/// A value in prose: the empty string must not vanish.
pub(crate) struct Quoted<'a>(pub(crate) &'a Value);

impl fmt::Display for Quoted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Value::Str(string) => write!(f, "{string:?}"),
            value => value.fmt(f),
        }
    }
}

/// The items of a collection in prose: `1, 2, 3`.
pub(crate) fn items(items: &[Value]) -> String {
    let items: Vec<String> = items.iter().map(|item| Quoted(item).to_string()).collect();
    items.join(", ")
}

/// The suffix for an operation that did not end ok.
pub(crate) fn known(operation: &Operation) -> &'static str {
    match operation.outcome {
        Outcome::Info => ", outcome unknown",
        Outcome::Fail => ", refused",
        Outcome::Ok => "",
    }
}

/// Its result in words, if it ended ok: ` = 3`.
pub(crate) fn found(operation: &Operation) -> String {
    match operation.outcome {
        Outcome::Ok => format!(" = {}", Quoted(operation.output)),
        _ => known(operation).to_owned(),
    }
}

/// Like [`found`], for a read of a whole collection, where null means empty.
pub(crate) fn found_all(operation: &Operation) -> String {
    match (operation.outcome, operation.output) {
        (Outcome::Ok, Value::Null) => format!(" = {}", Value::List(Vec::new())),
        _ => found(operation),
    }
}
