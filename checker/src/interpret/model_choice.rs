//! Chooses the model that fits a history.

use partita_history::{History, Operation, Outcome, Value};
use rustc_hash::{FxHashMap, FxHashSet};

use super::model_mismatch::ModelMismatch;
use super::transaction_model_choice;
use crate::eventual::checkers as eventual;
use crate::input_error::InputError;
use crate::models::tagged_register;
use crate::models::transaction::TXN;
use crate::models::txn_rw_register::WRITES_FOLLOW_READS;
use crate::models::{append_log, fenced_lock, grow_only_set};
use crate::ordered_map::{self, DURABLE_MAP};
use crate::registry::{ALL, DEFAULT};
use crate::specification::{Function, Model, Options};
use crate::{sql, unreadable_results};

fn knows(functions: &[Function], f: &str) -> bool {
    functions
        .iter()
        .any(|it| it.is_called(f) || it.is_called_until_empty(f))
}

/// The models that know all functions of a history and make sense of it, the best first: those that can read most results,
/// and then those that know every function by the name that it has here.
pub fn fitting(history: &History, options: &Options) -> Vec<&'static Model> {
    let names = history.functions();
    let mut found: Vec<(usize, bool, &Model)> = Vec::new();
    // A weaker promise is for the user to choose, and so is an assumption.
    // Tags are recognised by their values: the functions are those of any store.
    let is_plain = |model: &&Model| {
        eventual::named(model.name).is_none()
            && ![WRITES_FOLLOW_READS.name, tagged_register::MODEL.name].contains(&model.name)
            && (model.name == DURABLE_MAP.model.name || !ordered_map::is_model(model))
    };
    for model in ALL.iter().filter(is_plain) {
        let functions = (model.specification)(options).functions();
        if names.iter().all(|f| knows(functions, f))
            && let Ok(unreadable) = unreadable(history, model, options)
        {
            let is_own = |f: &&str| functions.iter().any(|it| it.name == *f);
            found.push((unreadable, !names.iter().all(is_own), model));
        }
    }
    found
        .sort_by_key(|&(unreadable, has_others, model)| (unreadable, has_others, model.name != DEFAULT.name));
    found.into_iter().map(|(.., model)| model).collect()
}

/// How many results a model can't read.
///
/// # Errors
/// When a call makes no sense to it, or the results of a function never do.
fn unreadable(history: &History, model: &Model, options: &Options) -> Result<usize, InputError> {
    let specification = (model.specification)(options);
    let functions = specification.functions();
    let names = history.functions();
    let meant = |f: &str| functions.iter().find(|function| function.is_called(f));
    let meant: Vec<Option<&Function>> = names.iter().map(|f| meant(f)).collect();
    let operations = history.operations().enumerate().filter_map(|(id, operation)| {
        let f = meant[names.binary_search(&operation.f).ok()?]?.name;
        Some((id, Operation { f, ..operation }))
    });
    unreadable_results::unreadable(operations, &*specification).map(|found| found.len())
}

/// The model that was named, or else the default one if it knows all functions, or else the one that fits best.
pub(super) fn choose(
    history: &History,
    named: Option<&'static Model>,
    options: &Options,
) -> Result<&'static Model, ModelMismatch> {
    let functions = |model: &Model| (model.specification)(options).functions();
    let names = history.functions();
    if named.is_none() && transaction_model_choice::has_only(&names) {
        return transaction_model_choice::choose(history, options);
    }
    // Its check has no specification that could say which functions it knows.
    let named = named.or_else(|| Model::by_name("echo").filter(|_| names == ["echo"]));
    let is_sql = Model::is_sql(sql::MODEL.name)
        && !names.is_empty()
        && names
            .iter()
            .all(|f| [sql::TEST_CASE, sql::SHRINK, sql::TALLY].contains(f));
    let named = named.or(is_sql.then_some(&sql::MODEL));
    let wanted = named.unwrap_or(DEFAULT);
    let known = functions(wanted);
    // A user's own model need not say.
    if known.is_empty() {
        return Ok(wanted);
    }
    let Some(unknown) = names.iter().find(|f| !knows(known, f)) else {
        if named.is_none() && reads_many_at_once(history) {
            let many = ALL.iter().filter(|model| knows(functions(model), TXN));
            let mut fitting = many.filter(|model| unreadable(history, model, options).is_ok());
            return Ok(fitting.next().unwrap_or(wanted));
        }
        return Ok(wanted);
    };
    let fitting = fitting(history, options);
    // Nothing tells a counter from a set but that nothing is added twice.
    let mut added = FxHashSet::default();
    let is_unread_set = history.operations().all(|it| match it.f {
        "add" => added.insert((it.key, it.input)) && (it.output.is_null() || it.output == it.input),
        _ => it.outcome != Outcome::Ok,
    });
    let set = fitting
        .iter()
        .find(|model| is_unread_set && model.name == grow_only_set::MODEL.name);
    let fenced = fitting.iter().find(|model| {
        model.name == fenced_lock::MODEL.name
            && (options.lease.is_some() || has_fencing_tokens(history, functions(model)))
    });
    // The other models with these functions would pass over the offsets.
    let has_offsets = || {
        let mut ended = history.operations().filter(|it| it.outcome == Outcome::Ok);
        history
            .rows()
            .any(|it| it.f() == "read" && matches!(it.input(), Value::Int(1..)))
            && ended.all(|it| matches!(if it.f == "read" { it.input } else { it.output }, Value::Int(_)))
    };
    let log = fitting
        .iter()
        .find(|model| model.name == append_log::MODEL.name && has_offsets());
    if named.is_none()
        && let Some(best) = set.or(fenced).or(log).or(fitting.first())
    {
        return Ok(best);
    }
    if named.is_some() {
        let mut operations = history.operations().enumerate();
        let first = operations.find(|(_, operation)| operation.f == *unknown);
        let (id, operation) = first.unwrap_or_else(|| (0, history.operation(0)));
        let known: Vec<&str> = known.iter().map(|function| function.name).collect();
        let message = format!("the model `{}` knows {}", wanted.name, known.join(", "));
        return Err(ModelMismatch::Function {
            error: InputError::new(id, &operation, message),
            fitting: fitting.into_iter().map(|model| model.name).collect(),
        });
    }
    let mut knowing = ALL.iter().filter(|model| {
        eventual::named(model.name).is_none()
            && model.name != tagged_register::MODEL.name
            && !ordered_map::is_model(model)
            && names.iter().all(|f| knows(functions(model), f))
    });
    Err(ModelMismatch::None {
        functions: names.iter().map(|f| (*f).to_owned()).collect(),
        nearest: knowing
            .find_map(|model| Some((model.name, unreadable(history, model, options).err()?.to_string()))),
    })
}

/// Whether acquires return numbers that grow for each lock, which the ids of leases don't. A few exceptions are allowed, as they are the
/// violations to find.
fn has_fencing_tokens(history: &History, functions: &[Function]) -> bool {
    const CASES_PER_EXCEPTION: usize = 10;
    let is_acquire = |f: &str| functions.iter().any(|it| it.name == "acquire" && it.is_called(f));
    let mut acquires = Vec::from_iter(
        history
            .rows()
            .filter(|it| it.outcome() == Outcome::Ok && is_acquire(it.f())),
    );
    // Those who wait for a lock need not get it in the order of their calls.
    acquires.sort_by_key(|it| it.completed().map(|end| end.position));
    let (mut last, mut grows) = (FxHashMap::default(), Vec::new());
    for it in acquires.into_iter().map(|it| it.operation()) {
        let Value::Int(token) = *it.output else { continue };
        // The model's tokens begin at 1, and the lock chooses them.
        if token < 1 || it.input == it.output {
            return false;
        }
        grows.extend(last.insert(it.key, token).map(|before| before < token));
    }
    let exceptions = grows.iter().filter(|&&it| !it).count();
    !grows.is_empty()
        && CASES_PER_EXCEPTION * exceptions <= grows.len()
        && !history.may_pass_over("acquire.result")
}

/// Whether reads return several `[key, value]`, and some of them what nobody wrote as it stands: as of registers that are
/// written one by one, and read together.
fn reads_many_at_once(history: &History) -> bool {
    let is_pairs = |value: &Value| match value {
        Value::List(parts) => !parts.is_empty() && parts.iter().all(|part| part.as_pair().is_some()),
        _ => false,
    };
    let results = || {
        let read = history
            .rows()
            .filter(|it| it.outcome() == Outcome::Ok && it.input().is_null());
        read.map(|it| it.output())
    };
    if !results().all(|it| is_pairs(it) || it.as_unreadable().is_some()) || !results().any(is_pairs) {
        return false;
    }
    let written: FxHashSet<&Value> = history.operations().map(|it| it.input).collect();
    results().any(|result| !written.contains(result))
}
