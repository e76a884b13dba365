//! The findings of queues: how long items waited, and when those that the check found missing had gone in.

use std::collections::VecDeque;

use partita_history::{OpId, Value};
use rustc_hash::FxHashMap;

use super::split_by_key::Object;
use crate::findings::{Fate, Findings, Item, Series};

pub(super) fn series() -> Series {
    Series::of_delays(
        "How long items took to come out at each node",
        "Each bar stands for the items enqueued at that time, and shows how long it took until the node gave them out. \
         Lost items are marked at the node that accepted them.",
    )
}

/// Adds one queue, with the items that the check has given a fate other than ok.
pub(super) fn add<'v>(
    object: &Object<'_, '_>,
    fates: impl Iterator<Item = (Fate, &'v Value)>,
    series: &mut Series,
    findings: &mut Findings,
) {
    let done = |f| object.ops().filter(move |it| it.f == f && it.is_ok());
    let mut waiting: FxHashMap<&Value, VecDeque<OpId>> = FxHashMap::default();
    for put in done("enqueue") {
        waiting.entry(put.input).or_default().push_back(put.id);
    }
    let mut next_put = |value: &Value| Some(object.op(waiting.get_mut(value)?.pop_front()?));
    for taken in done("dequeue") {
        if let Some(put) = next_put(taken.output) {
            series.add_delay(&taken, put.end_time(), taken.end_time());
        }
    }
    for (fate, value) in fates {
        let item = Item::new(object.key, value.clone(), fate);
        findings.items.push(match next_put(value) {
            Some(put) => Item {
                added: Some(put.id),
                ..item.at(&put)
            },
            None => item,
        });
    }
}
