//! The invariant of an id generator: no id is given out twice.

use std::collections::BTreeMap;
use std::collections::hash_map::Entry;

use partita_history::{History, OpId, Value};
use rustc_hash::FxHashMap;

use super::Found;
use super::claim::{Claim, Wrong};
use crate::findings::{Fate, Item, detail};
use crate::history_checker::{CheckContext, CheckResult, HistoryChecker};
use crate::input_error::InputError;
use crate::models::unique_ids::MODEL;
use crate::specification::{Options, items_of};
use crate::witness::WitnessError;

/// Looks each id up among those that were given before.
pub(crate) struct UniqueIdsChecker;

impl HistoryChecker for UniqueIdsChecker {
    fn name(&self) -> &str {
        "unique ids"
    }

    fn summary(&self) -> &str {
        MODEL.summary
    }

    fn check(&self, history: &History, context: &CheckContext<'_>) -> Result<CheckResult, InputError> {
        find(history, context).map(|found| super::told(history, found))
    }

    fn verify(&self, history: &History, options: &Options, order: &[OpId]) -> Result<(), WitnessError> {
        super::verify(history, &MODEL, options, order)
    }
}

pub(super) fn find(history: &History, context: &CheckContext<'_>) -> Result<Found, InputError> {
    let specification = (MODEL.specification)(context.options);
    let mut initials = FxHashMap::default();
    let mut given: FxHashMap<(Option<&Value>, &Value), OpId> = FxHashMap::default();
    let mut copies = BTreeMap::new();
    let look = |id, _| {
        let operation = history.operation(id);
        let initial = initials
            .entry(operation.key)
            .or_insert_with(|| (MODEL.specification)(&context.options.of_key(operation.key)).initial());
        let was_given = items_of(initial).binary_search(operation.output).is_ok();
        let first = match given.entry((operation.key, operation.output)) {
            Entry::Vacant(place) if !was_given => {
                place.insert(id);
                return None;
            }
            Entry::Vacant(_) => None,
            Entry::Occupied(first) => Some(*first.get()),
        };
        if context.wants_findings {
            *copies.entry((operation.key, operation.output)).or_insert(1) += 1;
        }
        Some(Claim {
            of: id,
            first,
            wrong: Wrong::IdGivenTwice,
        })
    };
    let reason = |ids: usize, again: usize, _: Option<&str>| match again {
        0 => format!("All {ids} ids are different."),
        1 => format!("Of {ids} ids, one was given twice."),
        again => format!("Of {ids} ids, {again} had been given before."),
    };
    let (mut result, claims) = super::judge(history, &*specification, context.stop, look, reason)?;
    if context.wants_findings {
        let items = copies.into_iter().map(|((key, id), copies)| Item {
            copies: Some(copies),
            ..Item::new(key, id.clone(), Fate::Duplicated)
        });
        result.findings.items = items.collect();
        let ids = || given.keys().map(|&(_, id)| id);
        let range = [ids().min(), ids().max()].map(|id| id.cloned().unwrap_or_default());
        let acknowledged = Value::Int(result.operations.unwrap_or(0) as i64);
        result.findings.details = [
            (detail::RANGE.to_owned(), range.into()),
            (detail::ACKNOWLEDGED.to_owned(), acknowledged),
        ]
        .into();
    }
    Ok((result, claims))
}
