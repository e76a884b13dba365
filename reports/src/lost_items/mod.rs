//! For sets, bags and queues: the items that were lost, duplicated or never added. For each it shows who added it, who
//! should have seen it, and who saw it last, from the history alone.
//!
//! Only what is certain is reported. An operation of unknown outcome may take effect at any later time, and so may
//! explain what was seen.

mod queue;
mod set;

use std::collections::BTreeMap;

use partita_checker::model::Items;
use partita_checker::{Analysis, Anomaly, Model};
use partita_history::{Operation, Outcome, Value, clock};
use serde::Serialize;

use crate::display;
use crate::history_queries;
use crate::load_run::Run;

/// What became of an item, the worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Fate {
    /// It disappeared, and no operation can have removed it.
    Lost,
    /// It was there once and seen twice.
    Duplicated,
    /// It was seen, and no operation can have added it.
    Unexpected,
    /// It was seen after it was removed.
    Returned,
    /// It went in earlier than another, and did not come out before it.
    PassedOver,
    /// It was not seen when it was there, and seen later.
    Late,
    /// It never came out, but an operation of unknown outcome may have taken it.
    Unaccounted,
}

impl Fate {
    fn name(self) -> &'static str {
        match self {
            Fate::Lost => "lost",
            Fate::Duplicated => "duplicated",
            Fate::Unexpected => "unexpected",
            Fate::Returned => "back after its removal",
            Fate::PassedOver => "passed over",
            Fate::Late => "missing for a while",
            Fate::Unaccounted => "not accounted for",
        }
    }
}

/// An item, and the operations that show what became of it.
#[derive(Clone, Debug, PartialEq)]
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
    /// A further remark.
    note: Option<String>,
}

/// The problematic items of one key, as text.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub(crate) struct ItemTable {
    pub(crate) rows: Vec<Line>,
    /// What is left out of the rows, counted: `3 more lost, 1 more duplicated`.
    pub(crate) more: String,
}

/// One item, as text.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub(crate) struct Line {
    pub(crate) fate: &'static str,
    pub(crate) item: String,
    pub(crate) added: String,
    pub(crate) missed: String,
    pub(crate) seen: String,
}

impl Line {
    /// The whole row as one sentence.
    pub(crate) fn sentence(&self) -> String {
        format!(
            "{} {}: added: {}; against that: {}; last seen: {}.",
            self.item, self.fate, self.added, self.missed, self.seen
        )
    }
}

/// The problematic items of an anomaly's key, at most `rows_max`; none if there are none, or the model is no
/// collection.
pub(crate) fn item_table(
    run: &Run,
    check: &Analysis,
    anomaly: &Anomaly,
    rows_max: usize,
) -> Option<ItemTable> {
    let of_key = || {
        let operations = run.history.operations();
        let operations = operations.filter(|operation| operation.key == anomaly.key.as_ref());
        operations.collect::<Vec<_>>()
    };
    let starts_empty = starts_empty(check, anomaly);
    let mut rows = match Model::by_name(&check.model)?.items()? {
        Items::Set => set::rows(&of_key(), starts_empty),
        Items::Queue => queue::rows(&of_key(), starts_empty, true),
        Items::Pool => queue::rows(&of_key(), starts_empty, false),
    };
    if rows.is_empty() {
        return None;
    }
    rows.sort_by_key(|row| {
        let at = row
            .missed
            .or(row.seen)
            .map_or(0, |operation| operation.invoked.position);
        (row.fate, at)
    });
    let timed = history_queries::is_timed(&run.history);
    let mut more: BTreeMap<Fate, usize> = BTreeMap::new();
    for row in rows.iter().skip(rows_max) {
        *more.entry(row.fate).or_default() += 1;
    }
    let more = more
        .into_iter()
        .map(|(fate, count)| format!("{count} more {}", fate.name()));
    Some(ItemTable {
        rows: rows
            .iter()
            .take(rows_max)
            .map(|row| row.describe(timed))
            .collect(),
        more: more.collect::<Vec<_>>().join(", "),
    })
}

/// Whether the object held nothing at first.
fn starts_empty(check: &Analysis, anomaly: &Anomaly) -> bool {
    match &anomaly.initial {
        Value::List(items) => items.is_empty(),
        // Older runs did not record the initial state, only this assumption.
        _ => !check
            .assumptions
            .iter()
            .any(|it| it.starts_with("every object starts as")),
    }
}

impl Row<'_> {
    fn describe(&self, timed: bool) -> Line {
        let added = self
            .added
            .map_or_else(|| "never".to_owned(), |added| whole(&added, timed));
        let missed = self.missed.map(|missed| {
            let more = match self.missed_count {
                0 | 1 => String::new(),
                count => format!(" (and {} more)", count - 1),
            };
            done(&missed, timed) + &more
        });
        let against: Vec<String> = missed.into_iter().chain(self.note.clone()).collect();
        let seen = self
            .seen
            .map_or_else(|| "never".to_owned(), |seen| done(&seen, timed));
        let clip = |text: String| display::clip(&text, display::WHY_CHARS_MAX);
        Line {
            fate: self.fate.name(),
            item: display::value(self.item),
            added: clip(added),
            missed: clip(against.join("; ")),
            seen: clip(seen),
        }
    }
}

/// `by client 4 on n1 at 1.200 s, acknowledged at 1.210 s`
fn whole(operation: &Operation<'_>, timed: bool) -> String {
    let ended = match (operation.outcome, operation.completed) {
        (Outcome::Ok, Some(completed)) => format!("acknowledged {}", at(completed, timed)),
        (Outcome::Fail, Some(completed)) => format!("reported as failed {}", at(completed, timed)),
        _ => "outcome unknown".to_owned(),
    };
    format!("by {} {}, {ended}", who(operation), at(operation.invoked, timed))
}

/// `read by client 5 on n3 at 2.000 s`
fn done(operation: &Operation<'_>, timed: bool) -> String {
    let when = at(operation.completed.unwrap_or(operation.invoked), timed);
    format!("{} by {} {when}", display::clip(operation.f, 20), who(operation))
}

fn who(operation: &Operation<'_>) -> String {
    let node = operation
        .node
        .map(|node| format!(" on {}", display::clip(node, 60)));
    format!("client {}{}", operation.process, node.unwrap_or_default())
}

fn at(moment: partita_history::Moment, timed: bool) -> String {
    if timed {
        format!("at {}", clock(moment.time, 3))
    } else {
        format!("as event {}", moment.position)
    }
}

/// May it have happened after `from` did, and before `to` did?
fn may_come_between(it: &Operation<'_>, from: &Operation<'_>, to: &Operation<'_>) -> bool {
    !it.precedes(from) && !to.precedes(it)
}

/// The position of its completion, for sorting observations.
fn end(operation: &Operation<'_>) -> u32 {
    operation.deadline().unwrap_or(u32::MAX)
}

#[cfg(test)]
mod tests;
