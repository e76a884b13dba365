//! Finds other assumptions under which an invalid history would be valid.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::{History, Value};

use crate::checking::{check, check_with_witness};
use crate::isolation::strong_session_causal::STRONG_SESSION_CAUSAL;
use crate::models::counter;
use crate::specification::{InitialState, Model, Options};
use crate::verdict::Verdict;

/// An assumption under which the history is valid. (That reads of null say nothing is none of them: it would excuse lost
/// data.)
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Alternative {
    /// Objects held something before the first operation ([`InitialState::Any`]).
    Before,
    /// The system implements this weaker model.
    Model(&'static str),
}

/// The assumptions that would each, alone, make a history valid. `stop` ends the search for them.
pub fn alternatives(
    history: &History,
    model: &Model,
    options: &Options,
    stop: &(dyn Fn() -> bool + Sync),
) -> Vec<Alternative> {
    let options = &Options {
        explained_max: 0,
        first_violation_only: false,
        ..options.clone()
    };
    let is_valid = |model: &Model, options: &Options| {
        !stop()
            && matches!(check(history, model, options, stop), Ok(analysis) if analysis.verdict == Verdict::Valid)
    };
    let mut found = Vec::new();
    // What was there before a transaction is found out anyway.
    let is_empty = options.before == InitialState::Same || options.before == InitialState::nothing();
    let is_given = !is_empty || options.initial != Value::Null;
    if !is_given && !model.has_levels() && model.name != STRONG_SESSION_CAUSAL.name {
        let any = Options {
            before: InitialState::Any,
            first_violation_only: true,
            ..options.clone()
        };
        let is_plausible = is_valid(model, &any) && !needs_negative_count(history, model, &any, stop);
        found.extend(is_plausible.then_some(Alternative::Before));
    }
    for name in (model.specification)(options).looser() {
        let looser = Model::by_name(name).filter(|looser| is_valid(looser, options));
        found.extend(looser.map(|looser| Alternative::Model(looser.name)));
    }
    found
}

/// Whether a counter that only grows would have had to start below zero. No earlier use leaves it so. The check tries the largest
/// start first.
fn needs_negative_count(
    history: &History,
    model: &Model,
    any: &Options,
    stop: &(dyn Fn() -> bool + Sync),
) -> bool {
    let specification = (model.specification)(any);
    if specification.facts().model != counter::MODEL.name {
        return false;
    }
    let class = |id| specification.classify(&history.operation(id)).ok().flatten();
    let amount = |id| match class(id).map(|it| it.argument) {
        Some(Value::Int(amount)) => i128::from(amount),
        _ => 0,
    };
    let shrinking = BTreeSet::from_iter(history.rows().filter(|it| amount(it.id()) < 0).map(|it| it.key()));
    let witnesses = check_with_witness(history, model, any, stop).map_or(Vec::new(), |it| it.1);
    let mut added = BTreeMap::new();
    witnesses.iter().flat_map(|it| &it.order).any(|&id| {
        let key = history.row(id).key();
        let sum = added.entry(key).or_insert(0);
        *sum += amount(id);
        let is_below =
            matches!(class(id).map(|it| it.result), Some(Value::Int(count)) if i128::from(count) < *sum);
        is_below && !shrinking.contains(&key)
    })
}
