//! Reads the conditional writes of object stores: versions that are opaque tags, and put-if-absent.

use partita_history::format::is_mismatch;
use partita_history::{EventType, History, OpId, Operation, Outcome, PairingError, Value, counted};
use rustc_hash::{FxHashMap, FxHashSet};

use super::ModelMismatch;
use crate::input_error::InputError;
use crate::models::{cas_register, tagged_register, versioned_register};
use crate::specification::function_names::{CAS, DELETE, READ, WRITE};
use crate::specification::{Function, InitialState, Model, Options};

const PUT_IF_ABSENT: Function = Function::new(
    "put-if-absent",
    &[
        "setifabsent",
        "writeifabsent",
        "putifnotexists",
        "setnx",
        "create",
    ],
);

/// Returns `tagged-register` if the history has tags, and otherwise the named model. A put-if-absent becomes a compare-and-set.
pub(super) fn settle(
    history: &mut History,
    named: Option<&'static Model>,
    options: &Options,
) -> Result<Option<&'static Model>, ModelMismatch> {
    let known = [READ, WRITE, CAS, DELETE, PUT_IF_ABSENT];
    let is_known = |f: &&str| known.iter().any(|it| it.is_called(f));
    let is = |model: Model| named.is_some_and(|it| it.name == model.name);
    let is_open = named.is_none() || is(versioned_register::MODEL);
    if !history.functions().iter().all(is_known)
        || !(is_open || is(cas_register::MODEL) || is(tagged_register::MODEL))
    {
        return Ok(named);
    }
    let finds_tags = is_open && has_tags(history);
    if finds_tags {
        let note = "versions are opaque tags, which are only compared: checked as `tagged-register`";
        history.notes.push(note.to_owned());
    }
    let is_counted = is(versioned_register::MODEL) || (named.is_none() && history.dialect().has_versions);
    match finds_tags || is(tagged_register::MODEL) {
        true => {
            as_compare_and_set(history, &Value::Null, true)?;
            complete_tags(history, options)?;
        }
        false if is_counted => as_compare_and_set(history, &Value::Int(0), true)?,
        false => as_compare_and_set(history, &Value::Null, false)?,
    }
    Ok(if finds_tags {
        Some(&tagged_register::MODEL)
    } else {
        named
    })
}

/// Whether a text that nobody wrote comes with a written value in a read, or comes from a write and is given to a condition.
fn has_tags(history: &History) -> bool {
    let names = history.functions();
    let called =
        |function: &Function| Vec::from_iter(names.iter().copied().filter(|f| function.is_called(f)));
    let (reads, swaps) = (called(&READ), called(&CAS));
    let with_text = |value: &'_ Value| matches!(value.as_pair(), Some((Value::Str(_), _)));
    if !history.values().any(with_text) {
        return false;
    }
    let changes = || history.rows().filter(|it| !reads.contains(&it.f()));
    let written: FxHashSet<&Value> = changes()
        .map(|it| match it.input().as_pair() {
            Some((_, value)) if swaps.contains(&it.f()) => value,
            _ => it.input(),
        })
        .collect();
    // A compare-and-set of values may return what it found.
    let made = changes().filter(|it| {
        it.input()
            .as_pair()
            .is_none_or(|(expected, _)| expected != it.output())
    });
    let made: FxHashSet<&Value> = made.map(|it| it.output()).collect();
    let mut found = history
        .rows()
        .filter(|it| reads.contains(&it.f()) && it.outcome() == Outcome::Ok);
    if found
        .any(|it| !it.output().is_null() && it.output().as_pair().is_none() && written.contains(it.output()))
    {
        return false;
    }
    let is_tag = |text: &Value| matches!(text, Value::Str(_)) && !written.contains(text);
    history
        .rows()
        .any(|it| match (it.output().as_pair(), it.input().as_pair()) {
            (Some((tag, value)), _) if reads.contains(&it.f()) => {
                is_tag(tag) && written.contains(value) && !written.contains(it.output())
            }
            (_, Some((tag, _))) => swaps.contains(&it.f()) && is_tag(tag) && made.contains(tag),
            _ => false,
        })
}

/// Gives a write that did not record its tag the one that reads show with its value, if the key can't have had that value
/// in another way. Otherwise a condition on a tag that nobody saw would pass after it.
fn complete_tags(history: &mut History, options: &Options) -> Result<(), ModelMismatch> {
    let mut writers: FxHashMap<(Option<&Value>, &Value), Vec<OpId>> = FxHashMap::default();
    let mut tags = FxHashMap::default();
    for (id, it) in history.operations().enumerate() {
        let is_refused = it.outcome == Outcome::Fail || *it.output == Value::Bool(false);
        match (it.input.as_pair(), it.output.as_pair()) {
            (_, Some((tag, value)))
                if READ.is_called(it.f) && it.outcome == Outcome::Ok && !tag.is_null() =>
            {
                tags.entry((it.key, value)).or_insert(tag);
            }
            _ if is_refused => {}
            (Some((_, value)), _) if CAS.is_called(it.f) => {
                writers.entry((it.key, value)).or_default().push(id)
            }
            _ if WRITE.is_called(it.f) => writers.entry((it.key, it.input)).or_default().push(id),
            _ => {}
        }
    }
    let are_texts = tags.values().any(|tag| matches!(tag, Value::Str(_)));
    let (mut completed, mut untagged) = (Vec::new(), 0);
    for (id, it) in history.operations().enumerate() {
        let value = it
            .input
            .as_pair()
            .filter(|_| CAS.is_called(it.f))
            .map_or(it.input, |it| it.1);
        let Some(all) = writers
            .get(&(it.key, value))
            .filter(|all| all.binary_search(&id).is_ok())
        else {
            continue;
        };
        let is_only = || all.len() == 1 && !may_begin_as(options, it.key, value);
        match tagged_register::tag_made(&it) {
            Value::Null => match tags.get(&(it.key, value)).filter(|_| is_only()) {
                Some(&tag) => completed.push((id, it.outcome, Value::pair(tag.clone(), value.clone()))),
                None => untagged += u64::from(it.outcome == Outcome::Ok),
            },
            Value::Int(_) if !are_texts => {}
            Value::Str(tag) if !is_mismatch(&tag) && tag != "refused" => {}
            _ => {
                let why = "the result of a write must be its tag, or false if it was refused".to_owned();
                let (error, fitting) = (InputError::new(id, &it, why), Vec::new());
                return Err(ModelMismatch::Function { error, fitting });
            }
        }
    }
    if untagged > 0 {
        let writes = counted(untagged, "write");
        history.doubts.push(format!(
            "the tag of {writes} is not known, so a condition on a tag that no other value has passes there"
        ));
    }
    for (id, outcome, result) in completed {
        history.restate(id, outcome, &result)?;
    }
    Ok(())
}

/// Whether the key may have held this value before the history began.
fn may_begin_as(options: &Options, key: Option<&Value>, value: &Value) -> bool {
    let initial = match (&options.before, key) {
        (InitialState::Any, _) => return true,
        (InitialState::Each(each), Some(key)) => each.get(key).unwrap_or(&options.initial),
        _ => &options.initial,
    };
    initial == value && !initial.is_null()
}

/// `absent` is what a compare-and-set expects of a missing key. With `has_versions`, a result is the version that was made.
fn as_compare_and_set(history: &mut History, absent: &Value, has_versions: bool) -> Result<(), PairingError> {
    let is_one = |it: &Operation<'_>| PUT_IF_ABSENT.is_called(it.f);
    if !history.functions().iter().any(|f| PUT_IF_ABSENT.is_called(f)) {
        return Ok(());
    }
    let done = || {
        history
            .operations()
            .filter(|it| is_one(it) && it.outcome == Outcome::Ok)
    };
    let is_echo = |it: &Operation<'_>| it.output == it.input;
    // Redis answers 1 or 0.
    let are_counts = !has_versions
        && !done().all(|it| is_echo(&it))
        && done().all(|it| matches!(it.output, Value::Int(0 | 1)));
    // Redis' client for Python answers true or null.
    let is_null_refusal = done().any(|it| *it.output == Value::Bool(true));
    // Any other result may be the value that was there, as in Java, and we don't guess.
    let is_plain = |it: Operation<'_>| matches!(it.output, Value::Null | Value::Bool(_)) || is_echo(&it);
    let is_mixed = done().any(|it| it.output.is_null()) && done().any(|it| is_echo(&it));
    if is_mixed || !has_versions && !are_counts && !done().all(is_plain) {
        return Ok(());
    }
    *history = history.retell_operations(|it| {
        let is_refused = match it.output {
            Value::Bool(is_done) => !is_done,
            Value::Null => is_null_refusal,
            result => *result == Value::Int(0) && (are_counts || has_versions && !is_echo(it)),
        };
        let kind = match it.outcome {
            Outcome::Ok if is_refused => EventType::Fail,
            outcome => outcome.into(),
        };
        let made = Some(it.output).filter(|_| has_versions && !is_plain(*it));
        let argument = Value::pair(absent.clone(), it.input.clone());
        is_one(it).then(|| vec![(CAS.name, argument, kind, made.cloned().unwrap_or_default())])
    })?;
    let note = "a put-if-absent is taken for a compare-and-set that expects no value";
    history.notes.push(note.to_owned());
    Ok(())
}
