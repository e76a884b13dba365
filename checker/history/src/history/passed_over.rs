//! What of the input was not read, and how the history would look if it meant something.

use super::{History, OpId};
use crate::{Outcome, Value};

/// What readers and models passed over.
#[derive(Clone, Debug, Default)]
pub(crate) struct PassedOver {
    /// The names that the user declared to mean nothing, at any depth.
    pub(crate) ignored: Vec<String>,
    /// The user's marks that were not applied yet.
    pub(crate) marks: Vec<Mark>,
    /// The outermost names of all that the user said nothing of, those in doubt first.
    pub(crate) names: Vec<String>,
    pub(crate) suspects: Vec<Suspect>,
}

/// A value that says how an operation ended: `--columns fail=committed:false`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Mark {
    pub(crate) name: String,
    pub(crate) value: String,
    pub(crate) outcome: Outcome,
}

/// A column that was not read, with a meaning that could explain a violation.
#[derive(Clone, Debug)]
pub struct Suspect {
    /// As `--columns` takes it.
    pub name: String,
    /// What it may mean.
    pub meaning: Meaning,
    /// Whether the violation counts as ours if this meaning explains it. Otherwise that may well be chance.
    pub is_likely: bool,
    /// For each operation that it bears on, in their order, a number for what the column holds.
    pub(crate) labels: Vec<(u32, u32)>,
}

/// What a column may mean.
#[derive(Clone, Debug)]
pub enum Meaning {
    /// It is the key, or a part of it.
    Key,
    /// Operations with one of these values ended so.
    Outcome(Outcome, Vec<String>),
    /// Something that can't be tried; the clause says what speaks for it.
    Other(&'static str),
}

impl PassedOver {
    /// The same for a history whose operations come from these.
    pub(super) fn split(&self, origins: &[OpId]) -> PassedOver {
        let mut split = self.clone();
        for suspect in &mut split.suspects {
            let label = |(new, &old): (u32, &OpId)| {
                let at = suspect.labels.binary_search_by_key(&old, |it| it.0 as OpId);
                Some((new, suspect.labels[at.ok()?].1))
            };
            suspect.labels = (0..).zip(origins).filter_map(label).collect();
        }
        split
    }
}

impl History {
    /// The names of all that was not read, unless the user said that it means nothing.
    pub fn not_read(&self) -> &[String] {
        &self.passed_over.names
    }

    /// A name in `--columns fail=NAME:VALUE` or `info=NAME:VALUE` that had no effect.
    pub fn unused_outcome_column(&self) -> Option<&str> {
        self.passed_over.marks.first().map(|it| it.name.as_str())
    }

    /// The columns that were not read, and could explain a violation.
    pub fn suspects(&self) -> &[Suspect] {
        &self.passed_over.suspects
    }

    /// The history in which a column has the suspected meaning; none if that can't be tried.
    pub fn assuming(&self, suspect: &Suspect) -> Option<History> {
        let mut changed = self.clone();
        for &(id, label) in &suspect.labels {
            let row = self.row(id as OpId);
            match suspect.meaning {
                Meaning::Key => {
                    let key = Value::pair(row.key().cloned().unwrap_or_default(), Value::Int(label.into()));
                    changed.key[row.id()] = changed.value_if_present(Some(&key)).ok()?;
                }
                Meaning::Outcome(outcome, _) => changed.deny(row.id(), outcome),
                Meaning::Other(_) => {}
            }
        }
        (!suspect.labels.is_empty()).then_some(changed)
    }

    /// Takes back the success of an operation, and with it its result. A failure stays one.
    pub(crate) fn deny(&mut self, id: OpId, outcome: Outcome) {
        if self.completed[id] > 0 && self.outcome[id] != Outcome::Fail {
            (self.outcome[id], self.output[id]) = (outcome, self.input[id]);
        }
    }
}
