//! Recognises histories of `read` and `write` whose values show that they are not of plain registers.

use partita_history::{EventType, History, Operation, Outcome, Row, Value};
use rustc_hash::{FxHashMap, FxHashSet};

use super::Note;
use super::model_mismatch::ModelMismatch;
use crate::checking::check;
use crate::models::transaction::{TXN, is_transaction};
use crate::registry::{DEFAULT, is_built_in};
use crate::specification::{InitialState, Model, Options};
use crate::unreadable_results::shown;
use crate::verdict::Verdict;

/// If this many distinct results have the right type and none was ever written, values are encoded in some other way.
const STRANGERS_MIN: usize = 10;

const VERSIONED: &str = "versioned-register";

fn misfit(history: &History, nearest: &'static str, why: String) -> ModelMismatch {
    ModelMismatch::None {
        functions: history.functions().into_iter().map(str::to_owned).collect(),
        nearest: Some((nearest, why)),
    }
}

/// Calls operations transactions if all of them are lists of such steps, whatever their functions are called: Jepsen's
/// long-fork test has `read` and `write`.
pub(super) fn transactions(
    history: &mut History,
    named: Option<&Model>,
    options: &Options,
    notes: &mut Vec<Note>,
) -> Result<(), ModelMismatch> {
    let knows = |model: &Model| {
        (model.specification)(options)
            .functions()
            .iter()
            .any(|it| it.name == TXN)
    };
    let has_steps = |it: Row<'_>| it.input_micro_ops().is_some_and(|steps| steps.len() > 0);
    let others: Vec<&str> = history
        .functions()
        .into_iter()
        .filter(|f| !is_transaction(f))
        .collect();
    if others.is_empty() || !named.is_none_or(knows) || !history.rows().all(has_steps) {
        return Ok(());
    }
    notes.extend(others.into_iter().map(|f| Note::Function {
        given: f.to_owned(),
        meant: TXN,
    }));
    Ok(history.rename_functions(|f| (!is_transaction(f)).then_some(TXN))?)
}

/// If values have versions, rewrites the history for the model that fits and returns it; otherwise returns the named model.
///
/// Jepsen's etcd test calls with `[nil value]` and completes with `[version value]`, and its compare-and-set has
/// `[from to]` for a value.
pub(super) fn versions(
    history: &mut History,
    named: Option<&'static Model>,
) -> Result<Option<&'static Model>, ModelMismatch> {
    if history.dialect().has_versions {
        return Ok(named.or(Model::by_name(VERSIONED)));
    }
    let is_asked_so = |it: Operation<'_>| match (it.f, it.input.as_pair()) {
        ("read", None) => it.input.is_null(),
        ("read" | "write", Some((Value::Null, _))) => true,
        ("cas", Some((Value::Null, change))) => change.as_pair().is_some(),
        _ => false,
    };
    let version = |it: &Operation<'_>| match it.output.as_pair() {
        Some((Value::Int(version), _)) if it.outcome == Outcome::Ok => Some(*version),
        _ => None,
    };
    let is_so = history.operations().all(is_asked_so)
        && history.operations().any(|it| it.f != "read")
        && history.operations().any(|it| version(&it).is_some());
    let name = named.map_or(VERSIONED, |model| model.name);
    if !is_so || !matches!(name, VERSIONED | "register" | "cas-register") {
        return Ok(named);
    }
    let mut changes: FxHashMap<Option<&Value>, i64> = FxHashMap::default();
    for it in history.operations() {
        *changes.entry(it.key).or_default() += i64::from(it.f != "read" && it.outcome != Outcome::Fail);
    }
    if named.is_none()
        && history
            .operations()
            .any(|it| version(&it).is_some_and(|version| version > changes[&it.key]))
    {
        let why = "the versions in `[version value]` are larger than the number of writes to their keys. Name that model if \
                   they have to count those, or `--model cas-register` to check the values alone";
        return Err(misfit(history, VERSIONED, why.to_owned()));
    }
    let value = |pair: &Value| pair.as_pair().map_or(pair, |(_, value)| value).clone();
    *history = history.retell_operations(|it| {
        let (kind, argument) = (EventType::from(it.outcome), value(it.input));
        let made = version(it).map_or(Value::Null, Value::Int);
        Some(match (it.f, name) {
            ("read", VERSIONED) => vec![("read", Value::Null, kind, it.output.clone())],
            ("read", _) => vec![("read", Value::Null, kind, value(it.output))],
            ("write", VERSIONED) => vec![("write", argument, kind, made)],
            ("write", _) => vec![("write", argument, kind, Value::Null)],
            // It made a version, and found the one before.
            (_, VERSIONED) => {
                let (from, to) = argument.as_pair()?;
                let before = version(it).map_or(Value::Null, |version| version.saturating_sub(1).into());
                let found = ("read", Value::Null, kind, Value::pair(before, from.clone()));
                let found = Some(found).filter(|_| it.outcome == Outcome::Ok);
                [("write", to.clone(), kind, made)]
                    .into_iter()
                    .chain(found)
                    .collect()
            }
            _ => vec![("cas", argument, kind, Value::Null)],
        })
    })?;
    let note = match name {
        VERSIONED => {
            "values are read as `[version value]`, and a compare-and-set as a read of the version before its own and a write \
             (if its outcome is unknown, as a write that may have happened); `--model cas-register` checks the values alone"
        }
        _ => {
            "values are read as `[version value]`, and the versions are not checked; `--model versioned-register` does that"
        }
    };
    history.notes.push(note.to_owned());
    Ok(Model::by_name(name))
}

/// Refuses a history whose values were lost on the way: whatever the system did, null would be read where null was written.
pub(super) fn has_values(history: &History, model: &Model, options: &Options) -> Result<(), ModelMismatch> {
    let mut changes = history
        .rows()
        .filter(|it| matches!(it.f(), "write" | "append" | "add" | "cas"))
        .peekable();
    let is_empty = options.initial.is_null()
        && (options.before == InitialState::Same || options.before == InitialState::nothing());
    let is_ours = is_built_in(model.name);
    if is_ours && is_empty && changes.peek().is_some() && changes.all(|it| it.input().is_null()) {
        let why = "no write has a value: put it into `value`, or name its column, as in --columns value=NAME";
        return Err(misfit(history, model.name, why.to_owned()));
    }
    Ok(())
}

/// What sort of thing a value is. The text of a number is a number.
fn sort(value: &Value) -> &'static str {
    match value {
        Value::Int(_) | Value::Number(_) => "a number",
        Value::Str(text) if Value::number(text).is_some() => "a number",
        other => other.kind(),
    }
}

/// The model of a history that is taken for one of registers only because nobody named another. If no read ever returned what
/// was written, "read from nowhere" would blame the system for that guess.
pub(super) fn registers(
    history: &mut History,
    options: &Options,
    notes: &mut Vec<Note>,
) -> Result<&'static Model, ModelMismatch> {
    let written = history.rows().filter_map(|it| match it.f() {
        "write" => Some(it.input()),
        "cas" => it.input().as_pair().map(|(_, to)| to),
        _ => None,
    });
    let reads = history
        .rows()
        .filter(|it| it.f() == "read" && it.outcome() == Outcome::Ok);
    let is_value =
        |value: &&Value| !value.is_null() && **value != Value::from("") && value.as_unreadable().is_none();
    let mut results = reads.map(Row::output).filter(is_value);
    // Mostly the first result settles it, and the set is not needed.
    if results
        .clone()
        .next()
        .is_none_or(|first| written.clone().any(|value| value == first))
    {
        return Ok(DEFAULT);
    }
    let written: FxHashSet<&Value> = written.collect();
    let is_known = matches!(&options.before, InitialState::Each(each) if !each.is_empty())
        || options.before == InitialState::Any;
    if written.is_empty() || results.clone().any(|result| written.contains(result)) {
        return Ok(DEFAULT);
    }
    let different: FxHashSet<&Value> = results
        .clone()
        .filter(|result| **result != options.initial)
        .collect();
    let Some(first) = results.find(|result| different.contains(result)) else {
        return Ok(DEFAULT);
    };
    let sorts: FxHashSet<&str> = written.iter().map(|value| sort(value)).collect();
    let is_whole = |value: &&Value| matches!(value, Value::List(_) | Value::Map(_));
    let fits = match different.iter().any(|result| sorts.contains(sort(result))) {
        true => is_known || different.len() < STRANGERS_MIN,
        false => different.len() == 1 && !is_whole(&first) && !written.iter().any(is_whole),
    };
    if fits {
        return Ok(DEFAULT);
    }
    let why = format!(
        "no read returns what any write wrote (the first returns {}). Name that model if this is the violation, or another \
         (`partita list models`); --functions says what functions do, as in write=add or write=append",
        shown(first)
    );
    let refusal = misfit(history, DEFAULT.name, why);
    drop(results);
    let mut lists = Vec::new();
    for result in different {
        match result {
            Value::List(elements) => lists.push(elements),
            _ => return Err(refusal),
        }
    }
    let elements = || lists.iter().flat_map(|elements| elements.iter());
    let are_written = 2 * elements().filter(|element| written.contains(element)).count() > elements().count();
    // A row of one value, or a value with its version, looks like a small set.
    let is_certain = lists.iter().any(|elements| elements.len() > 2);
    let set =
        Model::by_name("grow-only-set").filter(|_| are_written && !history.functions().contains(&"cas"));
    let Some(set) = set else { return Err(refusal) };
    history.rename_functions(|f| (f == "write").then_some("add"))?;
    if !is_certain && !check(history, set, options, &|| false).is_ok_and(|it| it.verdict == Verdict::Valid) {
        return Err(refusal);
    }
    notes.push(Note::Function {
        given: "write".to_owned(),
        meant: "add",
    });
    Ok(set)
}
