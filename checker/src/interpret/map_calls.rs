//! Recognises the calls of an ordered map, and names their arguments as the model has them.

use partita_history::format::is_no_such_key;
use partita_history::ordered_map::{SPACE, parameters};
use partita_history::{History, Outcome, PairingError, Row, Value};

use super::not_found_results::errors_of_the_service;
use crate::ordered_map::calls::{FUNCTIONS, check_argument};
use crate::ordered_map::{self, DURABLE_MAP};
use crate::specification::Model;

/// Registers, sets and locks have these functions too.
const COMMON: [&str; 5] = ["put", "get", "delete", "load", "release"];

/// The model for the history of an ordered map: the one that was named, or else the one that fits.
pub(super) fn model_for(history: &History, named: Option<&'static Model>) -> Option<&'static Model> {
    if let Some(named) = named {
        return ordered_map::is_model(named).then_some(named);
    }
    let names = history.functions();
    let meant = |f: &&str| Some(FUNCTIONS.iter().find(|it| it.is_called(f))?.name);
    let meant = names.iter().map(meant).collect::<Option<Vec<_>>>()?;
    let f = |row: &Row<'_>| names.binary_search(&row.f()).map_or("", |at| meant[at]);
    let fits = match meant.iter().all(|f| COMMON.contains(f)) {
        true => {
            !names.is_empty()
                && history
                    .rows()
                    .all(|row| check_argument(f(&row), row.input()).is_ok())
        }
        false => {
            let has_key = |row: &Row<'_>| row.key().or(row.input().get("key")).is_some();
            history.rows().all(|row| !takes_key(f(&row)) || has_key(&row))
        }
    };
    fits.then_some(&DURABLE_MAP.model)
}

fn takes_key(f: &str) -> bool {
    parameters(f).is_some_and(|names| names.contains(&"key"))
}

/// Names the arguments of a map's calls. Other tools give the map's key as that of the operation, and a value or a batch without a name.
pub(super) fn name_arguments(history: &mut History) -> Result<(), PairingError> {
    let lacks_key = |row: &Row<'_>| takes_key(row.f()) && row.input().get("key").is_none();
    // Then no key names a test case. One on a call that takes none is refused, as it may be a bound.
    let moves_keys = history.rows().any(|row| lacks_key(&row) && row.key().is_some());
    for id in 0..history.len() {
        let row = history.row(id);
        let takes_value = parameters(row.f()).is_some_and(|names| names.contains(&"value"));
        let key = row.key().filter(|_| moves_keys);
        let mut members = match row.input() {
            Value::Map(_) if takes_value && key.is_some() && row.input().get(SPACE).is_none() => {
                vec![("value".into(), row.input().clone())]
            }
            Value::Map(map) if key.is_some() => map.entries().to_vec(),
            Value::Null if key.is_some() => Vec::new(),
            Value::Map(_) | Value::Null => continue,
            value if takes_value && (key.is_some() || !takes_key(row.f())) => {
                vec![("value".into(), value.clone())]
            }
            _ => continue,
        };
        members.extend(key.map(|key| ("key".into(), key.clone())));
        let test_case = row.key().filter(|_| !moves_keys).cloned();
        history.restate_call(id, test_case.as_ref(), &Value::map(members))?;
    }
    Ok(())
}

/// A delete that ends in "not found" has changed nothing, and has read its key.
pub(super) fn deletes_of_missing_keys(history: &mut History) -> Result<(), PairingError> {
    let of_service = errors_of_the_service(history);
    let is_missing = |f: &str, outcome: Outcome, input: &Value, error: Option<&str>| {
        let says_so =
            |error| is_no_such_key(error, &input.member("key").to_string()) && !of_service.contains(error);
        f == "delete" && outcome != Outcome::Ok && error.is_some_and(says_so)
    };
    if history
        .rows()
        .any(|it| is_missing(it.f(), it.outcome(), it.input(), it.error()))
    {
        *history = history.retell_operations(|it| {
            let read = || vec![("get", it.input.clone(), it.outcome.into(), Value::Null)];
            is_missing(it.f, it.outcome, it.input, it.error).then(read)
        })?;
    }
    Ok(())
}
