//! The data for the isolation levels: which hold, which anomaly violated each, and what transactions saw.

use partita_checker::{Analysis, Anomaly, Verdict};
use partita_history::{History, OpId, Value};
use serde::Serialize;

use super::seconds;
use crate::display;
use crate::transaction_labels::KeyFilter;

/// How many keys and transactions are in the table of what was seen.
const KEYS_MAX: usize = 4;
const ROWS_MAX: usize = 24;

/// All levels, the strongest first.
#[derive(Serialize)]
pub(super) struct Ladder {
    /// The level that decided the verdict.
    asked: &'static str,
    rungs: Vec<Rung>,
}

/// A level, and whether it holds.
#[derive(Serialize)]
struct Rung {
    name: &'static str,
    gloss: &'static str,
    answer: &'static str,
    /// What broke it: the name, and what that means.
    broken_by: Option<(String, String)>,
}

/// The levels of the check that has any.
pub(super) fn ladder(checks: &[Analysis]) -> Option<Ladder> {
    let (check, isolation) = checks.iter().find_map(|it| Some((it, it.isolation.as_ref()?)))?;
    let gloss = |name: &String| {
        let mut all = check.anomalies.iter().chain(&isolation.allowed);
        let gloss = all.find(|anomaly| anomaly.name == *name);
        (name.clone(), gloss.map_or(String::new(), |it| it.gloss.clone()))
    };
    let rungs = isolation.levels.iter().rev().map(|rung| Rung {
        name: rung.level.name(),
        gloss: rung.level.gloss(),
        answer: match rung.verdict {
            Verdict::Valid => "yes",
            Verdict::Invalid => "no",
            _ => "unknown",
        },
        broken_by: rung.broken_by.as_ref().map(gloss),
    });
    Some(Ladder {
        asked: isolation.consistency.name(),
        rungs: rungs.collect(),
    })
}

/// The anomalies that the requested level allows.
pub(super) fn allowed(check: &Analysis) -> impl Iterator<Item = &Anomaly> {
    check.isolation.iter().flat_map(|isolation| &isolation.allowed)
}

/// What clients saw of the keys that an anomaly is about, and did with them.
#[derive(Serialize)]
pub(super) struct Seen {
    keys: Vec<String>,
    rows: Vec<Row>,
}

#[derive(Serialize)]
struct Row {
    id: OpId,
    process: u64,
    node: Option<String>,
    /// When it began and ended, in seconds.
    time: (f64, Option<f64>),
    outcome: &'static str,
    /// Whether it is part of the counterexample.
    is_core: bool,
    /// What it did with each of the keys.
    cells: Vec<String>,
}

/// The table of these transactions; none if the anomaly is not about transactions.
pub(super) fn seen(history: &History, filter: &KeyFilter, operations: &[(OpId, bool)]) -> Option<Seen> {
    let keys: Vec<&Value> = filter.keys.iter().take(KEYS_MAX).collect();
    let row = |&(id, is_core): &(OpId, bool)| {
        let operation = history.get(id)?;
        let cell = |key: &&Value| display::clip(&filter.describe_key(&operation, key), 200);
        let cells: Vec<String> = keys.iter().map(cell).collect();
        cells.iter().any(|cell| !cell.is_empty()).then(|| Row {
            id,
            process: operation.process,
            node: operation.node.map(|node| display::clip(node, 60)),
            time: (
                seconds(operation.invoked.time),
                operation.completed.map(|moment| seconds(moment.time)),
            ),
            outcome: display::outcome(operation.outcome),
            is_core,
            cells,
        })
    };
    let rows: Vec<Row> = operations.iter().filter_map(row).take(ROWS_MAX).collect();
    (!rows.is_empty()).then(|| Seen {
        keys: keys.into_iter().map(display::key).collect(),
        rows,
    })
}
