//! For a set, bag or queue with a violation: the items that were lost, duplicated or never added. For each it finds who added
//! it, who should have seen it, and who saw it last.
//!
//! Only what is certain is reported. An operation of unknown outcome may take effect at any later time, and so may
//! explain what was seen.

mod queue;
mod set;

use std::collections::BTreeMap;

use partita_history::{History, OpId, Operation, Value};

use super::explainer::has_settled;
use crate::findings::{Fate, Item};
use crate::specification::{InitialState, Items, Options};
use crate::verdict::Anomaly;

/// An item, and the operations that show what became of it.
struct Row<'a> {
    fate: Fate,
    item: &'a Value,
    /// The operation that added it, or seems to have.
    added: Option<Operation<'a>>,
    /// The first operation that contradicts that, and how many do.
    missed: Option<Operation<'a>>,
    missed_count: usize,
    /// Who saw it last.
    seen: Option<Operation<'a>>,
    note: Option<String>,
}

/// The problematic items of the keys of these anomalies.
pub(crate) fn of(
    history: &History,
    collection: Items,
    options: &Options,
    anomalies: &[Anomaly],
) -> Vec<Item> {
    let mut keys = BTreeMap::new();
    for anomaly in anomalies {
        *keys.entry(anomaly.key.as_ref()).or_insert(true) &= starts_empty(options, anomaly);
    }
    let mut items = Vec::new();
    for (key, starts_empty) in keys {
        let of_key = history.operations().enumerate().filter(|(_, it)| it.key == key);
        let (ids, operations): (Vec<OpId>, Vec<_>) = of_key.unzip();
        let rows = match collection {
            Items::Set => set::rows(&operations, starts_empty),
            Items::Queue => queue::rows(&operations, starts_empty, true),
            Items::Pool => queue::rows(&operations, starts_empty, false),
        };
        let id = |wanted: Operation<'_>| {
            ids[operations.partition_point(|it| it.invoked.position < wanted.invoked.position)]
        };
        let is_settled = ids.last().is_some_and(|&last| has_settled(history, last));
        let proved = |fate| {
            if fate == Fate::Lost && !is_settled {
                Fate::LateOrLost
            } else {
                fate
            }
        };
        items.extend(rows.into_iter().map(|row| Item {
            added: row.added.map(id),
            contradicted_by: row.missed.map(id),
            contradictions: (row.missed_count > 1).then_some(row.missed_count),
            seen: row.seen.map(id),
            note: row.note,
            ..Item::new(key, row.item.clone(), proved(row.fate))
        }));
    }
    items.sort_by_key(|item| (item.fate, item.contradicted_by));
    items
}

/// Whether the object certainly held nothing at first. Only then is an item that nobody added unexpected.
fn starts_empty(options: &Options, anomaly: &Anomaly) -> bool {
    options.before != InitialState::Any
        && options.of_key(anomaly.key.as_ref()).initial.items().is_empty()
        && anomaly.initial.items().is_empty()
}

/// May it have happened after `from` did, and before `to` did?
fn may_come_between(it: &Operation<'_>, from: &Operation<'_>, to: &Operation<'_>) -> bool {
    !it.precedes(from) && !to.precedes(it)
}

/// The position of its completion, for sorting observations.
fn end(operation: &Operation<'_>) -> u32 {
    operation.deadline().unwrap_or(u32::MAX)
}
