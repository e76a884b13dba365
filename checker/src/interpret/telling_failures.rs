//! Reads failures whose error is an answer about the object: "the queue is empty", or "no such key" and "mismatch" to a compare-and-set.

use partita_history::format::{is_empty_collection, is_no_such_key, is_other_value};
use partita_history::{History, Outcome, PairingError, Row, Value, counted};

use super::not_found_results::{errors_of_the_service, is_blank, name_without_level, zero_value};
use crate::models::cas_register;
use crate::specification::{Function, InitialState, Model, NilReads, Options};

/// If so many refusals all say "not found", and none says anything else, that is the system's word for any mismatch.
const ALIKE_REFUSALS_MIN: usize = 3;

/// Takes removals and peeks that failed for want of an item for ones that found nothing.
pub(super) fn empty_collections(history: &mut History, functions: &[Function]) -> Result<(), PairingError> {
    let Some(take) = functions.iter().find(|it| !it.until_empty.is_empty()) else {
        return Ok(());
    };
    let words = |row: Row<'_>| match (row.error(), row.output()) {
        (Some(error), _) => Some(error.to_owned()),
        (None, Value::Str(text)) => Some(text.clone()),
        _ => None,
    };
    let failed = history.rows().filter(|it| it.outcome() != Outcome::Ok);
    let said = failed.filter_map(|it| Some((it.id(), words(it).filter(|it| is_empty_collection(it))?)));
    let found: Vec<_> = said
        .filter(|(id, _)| [take.name, "peek"].contains(&history.row(*id).f()))
        .collect();
    for (id, _) in &found {
        history.restate(*id, Outcome::Ok, &Value::Null)?;
    }
    if let Some((_, words)) = found.first() {
        let count = counted(found.len() as u64, "operation");
        history.notes.push(format!(
            "`{words}` is an answer: taken for a `{}` that found nothing ({count})",
            take.name
        ));
    }
    Ok(())
}

/// Takes a compare-and-set that was refused for its value for one that has met another.
pub(super) fn cas_of_other_values(history: &mut History, model: &Model) -> Result<(), PairingError> {
    if name_without_level(model) != cas_register::MODEL.name {
        return Ok(());
    }
    let failed = history
        .rows()
        .filter(|it| it.outcome() == Outcome::Fail && it.f() == "cas" && it.operation().observed.is_none());
    let refused = Vec::from_iter(
        failed
            .filter(|it| it.error().is_some_and(is_other_value))
            .map(|it| it.id()),
    );
    let count = counted(refused.len() as u64, "operation");
    let note =
        format!("a mismatch is an answer: taken for a compare-and-set that met another value ({count})");
    history.notes.extend((!refused.is_empty()).then_some(note));
    refused
        .into_iter()
        .try_for_each(|id| history.restate_refusal(id, None))
}

/// Takes a compare-and-set that was refused for a missing key for one that saw nothing.
pub(super) fn cas_of_missing_keys(
    history: &mut History,
    model: &Model,
    options: &Options,
) -> Result<(), PairingError> {
    // Otherwise it is not known what value stands for a missing key.
    let starts_blank = is_blank(&options.initial)
        && !matches!(&options.before, InitialState::Each(each) if !each.is_empty());
    let has_cas = name_without_level(model) == cas_register::MODEL.name;
    if !has_cas || options.nil_reads == NilReads::Any || !starts_blank {
        return Ok(());
    }
    let refused = || {
        history
            .rows()
            .filter(|it| it.outcome() == Outcome::Fail && it.f() == "cas")
    };
    let mut known = rustc_hash::FxHashMap::default();
    let mut missing: Vec<(Row<'_>, &str)> = refused().filter_map(|it| Some((it, it.error()?))).collect();
    missing.retain(|&(it, error)| {
        let says_so = || is_no_such_key(error, &it.key().map_or(String::new(), Value::to_string));
        it.operation().observed.is_none() && *known.entry((error, it.key())).or_insert_with(says_so)
    });
    if missing.is_empty() {
        return Ok(());
    }
    let are_alike = missing.len() >= ALIKE_REFUSALS_MIN && missing.len() == refused().count();
    let nothing = zero_value(history, model, options).unwrap_or_else(|| options.initial.clone());
    let of_service = errors_of_the_service(history);
    missing.retain(|(it, error)| {
        !of_service.contains(*error) && it.input().as_pair().is_some_and(|(from, _)| *from != nothing)
    });
    let Some((_, words)) = missing.first() else {
        return Ok(());
    };
    let note = format!(
        "`{words}` is an answer: taken for a compare-and-set that did not find its value ({})",
        counted(missing.len() as u64, "operation")
    );
    // A query with the expected value in its condition finds no row either if the value is another.
    let is_of_key = |error: &str| {
        let error = error.to_lowercase();
        error.contains("key")
            || !are_alike
                && !["row", "document", "record", "value"]
                    .iter()
                    .any(|it| error.contains(it))
    };
    let missing: Vec<_> = missing
        .into_iter()
        .map(|(it, error)| (it.id(), is_of_key(error)))
        .collect();
    for (id, is_of_key) in missing {
        history.restate_refusal(id, is_of_key.then_some(&nothing))?;
    }
    history.notes.push(note);
    Ok(())
}
