//! Reads results that hold an id, a fencing token or a count in another form than the models have, such as `{:token 7, :owner "red"}`.

use partita_history::{History, OpId, Outcome, PairingError, Value};

use super::ModelMismatch;
use crate::input_error::InputError;
use crate::models::lock_common::{ACQUIRE, FUNCTIONS};
use crate::models::{counter, fenced_lock, unique_ids};
use crate::specification::{Function, Model};

const TOKEN: Function = Function::new("token", &["fence", "fencing", "fencingtoken"]);

/// Replaces each object that has the member at `path`, such as `lease.id`, by that member. Arguments are included, since a release hands
/// back what its acquire has returned. Returns whether any result had it.
///
/// # Errors
/// If there are more values than can be numbered.
pub fn take_member(history: &mut History, path: &str) -> Result<bool, PairingError> {
    let member = |value: &Value| path.split('.').try_fold(value, |it, name| it.get(name)).cloned();
    let calls = history
        .rows()
        .filter_map(|it| Some((it.id(), it.key().cloned(), member(it.input())?)));
    let calls: Vec<(OpId, _, _)> = calls.collect();
    let changed = history.replace_results(member)?;
    for (id, key, argument) in calls {
        history.restate_call(id, key.as_ref(), &argument)?;
    }
    Ok(changed > 0)
}

/// Takes the number that a change of a counter returns for the count after it. By itself, it can't be told from an echo of the amount.
///
/// # Errors
/// If there are more values than can be numbered.
pub fn take_results_for_counts(history: &mut History) -> Result<(), PairingError> {
    let is_change = |f| {
        counter::FUNCTIONS
            .iter()
            .any(|it| it.name != counter::READ && it.is_called(f))
    };
    let changes = history
        .rows()
        .filter(|it| it.outcome() == Outcome::Ok && is_change(it.f()));
    let counted = changes.filter(|it| matches!(it.output(), Value::Int(_)));
    let results =
        Vec::from_iter(counted.map(|it| (it.id(), Value::pair(it.input().clone(), it.output().clone()))));
    (results.iter()).try_for_each(|(id, result)| history.restate(*id, Outcome::Ok, result))
}

/// Takes a lock's tokens out of results that call them so, unless a model without tokens is named.
pub(super) fn take_tokens(history: &mut History, named: Option<&Model>) -> Result<(), PairingError> {
    let is_lock = |f: &&str| FUNCTIONS.iter().any(|it| it.is_called(f));
    if named.is_some_and(|it| it.name != fenced_lock::MODEL.name) || !history.functions().iter().all(is_lock)
    {
        return Ok(());
    }
    let is_acquire = |f| FUNCTIONS.iter().any(|it| it.name == ACQUIRE && it.is_called(f));
    let granted = history
        .rows()
        .filter(|it| it.outcome() == Outcome::Ok && is_acquire(it.f()));
    let mut members = granted.flat_map(|it| match it.output() {
        Value::Map(map) => map.entries(),
        _ => &[],
    });
    let name = members.find_map(|it| match it {
        (Value::Str(name), Value::Int(_)) if TOKEN.is_called(name) => Some(name.clone()),
        _ => None,
    });
    drop(members);
    if let Some(name) = name {
        take_member(history, &name)?;
        history
            .notes
            .push(format!("the member `{name}` is taken for the fencing token"));
    }
    Ok(())
}

/// Two objects may differ although the ids in them are equal, and `{node, count}` may as well be the id.
pub(super) fn refuse_objects_as_ids(history: &History, model: &Model) -> Result<(), ModelMismatch> {
    let is_object = |it: &Value| matches!(it, Value::Map(_)) && it.as_unreadable().is_none();
    let mut rows = history.rows().filter(|_| model.name == unique_ids::MODEL.name);
    let Some(first) = rows.find(|it| it.outcome() == Outcome::Ok && is_object(it.output())) else {
        return Ok(());
    };
    let message = "its result is an object: say which member is the id with --member NAME, or that the whole is with --model unique-ids";
    Err(ModelMismatch::Function {
        error: InputError::new(first.id(), &first.operation(), message.into()),
        fitting: Vec::new(),
    })
}
