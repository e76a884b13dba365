//! Chooses the model for a history of transactions.

use partita_history::{History, Outcome, Value};
use partita_transactions::Objects;
use rustc_hash::FxHashSet;

use super::model_choice::ModelMismatch;
use crate::models::transaction::{is_transaction, refusal};
use crate::models::transaction_initial_state::initial;
use crate::specification::{Engine, Model, Options, items_of};

/// Whether all operations are transactions, by the names of their functions.
pub(super) fn has_only(functions: &[&str]) -> bool {
    !functions.is_empty() && functions.iter().all(|f| is_transaction(f))
}

/// Transactions that append are on lists, and others on registers. Those are judged by isolation levels, unless only a
/// search can: where a value was written that had been there before.
pub(super) fn choose(history: &History, options: &Options) -> Result<&'static Model, ModelMismatch> {
    let name = match objects(history)? {
        Some(Objects::Lists) => "list-append",
        None if reads_a_list(history) => "list-append",
        Some(Objects::Registers) | None => {
            let by_levels = options.engine != Engine::Search
                && refusal(options).is_none()
                && history.operations().all(|it| it.key.is_none())
                && writes_once(history, options);
            if by_levels {
                "rw-register"
            } else {
                "multi-register"
            }
        }
    };
    Model::by_name(name).ok_or_else(|| ModelMismatch::None {
        functions: history.functions().into_iter().map(str::to_owned).collect(),
        nearest: None,
    })
}

/// The keys that a value names, if it is a transaction.
pub(super) fn keys(value: &Value) -> impl Iterator<Item = &Value> {
    parts(value).map(|(_, key, _)| key)
}

/// The parts of a value that look like those of a transaction: function, key and value.
fn parts(value: &Value) -> impl Iterator<Item = (&str, &Value, &Value)> {
    items_of(value).iter().filter_map(part)
}

/// The function, key and value of what looks like a part of a transaction.
pub(super) fn part(part: &Value) -> Option<(&str, &Value, &Value)> {
    match items_of(part) {
        [Value::Str(f), key, value] => Some((f.as_str(), key, value)),
        _ => None,
    }
}

fn objects(history: &History) -> Result<Option<Objects>, ModelMismatch> {
    let mut found = None;
    for (operation, it) in history.operations().enumerate() {
        for (f, ..) in parts(it.input) {
            let object = match f {
                "r" | "read" => continue,
                "append" => Some(Objects::Lists),
                "w" | "write" => Some(Objects::Registers),
                _ => None,
            };
            if object.is_none() || found.is_some() && found != object {
                let part = f.to_owned();
                return Err(ModelMismatch::Transactions { operation, part });
            }
            found = object;
        }
    }
    Ok(found)
}

fn reads_a_list(history: &History) -> bool {
    let mut ended = history.operations().filter(|it| it.outcome == Outcome::Ok);
    ended.any(|it| parts(it.output).any(|(_, _, value)| matches!(value, Value::List(_))))
}

fn writes_once(history: &History, options: &Options) -> bool {
    let initial = initial(Objects::Registers, options);
    let mut written: FxHashSet<(&Value, &Value)> = FxHashSet::default();
    let mut writes = history
        .operations()
        .filter(|it| it.outcome != Outcome::Fail)
        .flat_map(|it| parts(it.input))
        .filter(|(f, ..)| matches!(*f, "w" | "write"));
    writes.all(|(_, key, value)| initial.of(key) != Some(value) && written.insert((key, value)))
}
