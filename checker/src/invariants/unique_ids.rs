//! The invariant of an id generator: no id is given out twice.

use std::collections::BTreeMap;
use std::collections::hash_map::Entry;

use partita_history::{History, OpId, Value};
use rustc_hash::FxHashMap;

use crate::findings::{Fate, Item, detail};
use crate::history_checker::{CheckContext, CheckResult, HistoryChecker};
use crate::input_error::InputError;
use crate::models::unique_ids::MODEL;
use crate::prose::{Clock, client_via, sentence};
use crate::specification::description_phrases::{Name, Quoted};
use crate::specification::{Options, items_of};
use crate::verdict::AnomalyKind;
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
        let specification = (MODEL.specification)(context.options);
        let mut initials = FxHashMap::default();
        let clock = Clock::new(history);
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
            let of = operation
                .key
                .map_or(String::new(), |key| format!(" of {}", Name("", Some(key))));
            let got = format!(
                "{} {} got the id {}{of}",
                sentence(&clock.ended(operation)),
                client_via(operation),
                Quoted(operation.output)
            );
            let Some(first) = first else {
                let story = format!("{got}, which had been given before the history began.");
                return Some((AnomalyKind::IdGivenTwice, vec![id], story));
            };
            let other = history.operation(first);
            let story = format!(
                "{got}, but {} had got it {}: an id must never be given twice.",
                client_via(other),
                clock.ended(other)
            );
            Some((AnomalyKind::IdGivenTwice, vec![first, id], story))
        };
        let reason = |ids: usize, again: usize, _: Option<&str>| match again {
            0 => format!("All {ids} ids are different."),
            1 => format!("Of {ids} ids, one was given twice."),
            again => format!("Of {ids} ids, {again} had been given before."),
        };
        let mut result = super::judge(history, &*specification, context.stop, look, reason)?;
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
        Ok(result)
    }

    fn verify(&self, history: &History, options: &Options, order: &[OpId]) -> Result<(), WitnessError> {
        super::verify(history, &MODEL, options, order)
    }
}
