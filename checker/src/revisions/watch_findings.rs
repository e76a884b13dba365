//! The findings of watches: how long changes took to reach them, what they missed, and what surrounds each violation.

use partita_history::{History, Outcome, Value};
use rustc_hash::FxHashMap;

use super::watch_chart_data::{Mark, WatchSummary};
use crate::findings::{Fate, Findings, Item, Series, WatchEvent, WatchExcerpt, ended};
use crate::verdict::Anomaly;

pub(super) fn of<'h>(
    history: &History,
    watches: impl Iterator<Item = WatchSummary<'h>>,
    explained: &[Anomaly],
) -> Findings {
    let (mut items, mut excerpts) = (Vec::new(), Vec::new());
    for watch in watches {
        for violation in &watch.violations {
            if violation.is_missing {
                let event = Value::Str(format!("revision {} (watch {})", violation.revision, watch.id));
                items.push(Item::new(None, event, Fate::Lost).at(&history.operation(violation.poll)));
            }
            let is_this =
                |it: &Anomaly| it.name == violation.name && it.operations.contains(&watch.operation);
            if explained.iter().any(is_this) {
                excerpts.push(WatchExcerpt {
                    anomaly: violation.name.to_owned(),
                    operation: watch.operation,
                    watch: watch.id.clone(),
                    start: watch.start,
                    revision: violation.revision,
                    is_missing: violation.is_missing,
                    expected: violation.expected.iter().map(event).collect(),
                    delivered: violation.delivered.iter().map(event).collect(),
                });
            }
        }
    }
    let has_nodes = history.operations().any(|it| it.f == "poll" && it.node.is_some());
    Findings {
        items,
        series: has_nodes.then(|| delays(history)).into_iter().collect(),
        watches: Some(excerpts),
        ..Findings::default()
    }
}

fn event(mark: &Mark<'_>) -> WatchEvent {
    WatchEvent {
        revision: mark.revision,
        key: mark.key.map(str::to_owned),
        is_delete: mark.is_delete,
    }
}

fn delays(history: &History) -> Series {
    let mut series = Series::of_delays(
        "How long changes took to reach the watches at each node",
        "Each bar stands for the changes acknowledged at that time, and shows how long it took until a poll returned them. \
         Changes from before a client's last request for a watch are left out.",
    );
    series.loss_label = Some("missing event".to_owned());
    // By the first answer with a revision, its change had been made.
    let mut acknowledged: FxHashMap<&Value, u64> = FxHashMap::default();
    for operation in history.operations() {
        let revision = operation.output.member("revision");
        if operation.outcome == Outcome::Ok && !revision.is_null() {
            let first = acknowledged.entry(revision).or_insert(u64::MAX);
            *first = ended(&operation).min(*first);
        }
    }
    let mut opened: FxHashMap<u64, u64> = FxHashMap::default();
    for operation in history.operations() {
        if operation.f == "watch" {
            opened.insert(operation.process, ended(&operation));
        }
        let responses = operation.output.items().iter();
        let events = responses.flat_map(|it| it.member("events").items());
        let times = events.filter_map(|event| acknowledged.get(event.member("mod")));
        for &ns in times.filter(|&ns| Some(ns) > opened.get(&operation.process)) {
            series.add_delay(&operation, ns, ended(&operation));
        }
    }
    series
}
