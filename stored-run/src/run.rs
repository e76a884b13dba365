//! A run in memory.

use std::path::PathBuf;

use partita_checker::{Analysis, Anomaly, Verdict};
use partita_history::{History, Operation};

use crate::diagram::Diagram;
use crate::evidence::Evidence;
use crate::{Metric, Summary};

/// Everything that a report is made from.
#[derive(Clone, Debug, Default)]
pub struct Run {
    /// The run directory, as it was given.
    pub directory: PathBuf,
    /// `verdict.json`. Without one: counts from the history, with [`Verdict::Unknown`].
    pub summary: Summary,
    /// Whether there was a `verdict.json`.
    pub judged: bool,
    /// What the run saw beside its history; empty for a history without a run.
    pub evidence: Evidence,
    /// The history; empty if there was none.
    pub history: History,
    /// The status samples of the nodes, in the order of the file.
    pub metrics: Vec<Metric>,
    /// The text of `plan.toml`.
    pub plan: Option<String>,
    /// The ends of the nodes' logs, in the order of the nodes.
    pub logs: Vec<NodeLog>,
    /// The messages of a simulated run.
    pub messages: Option<Diagram>,
    /// Linearizations of a valid history, as SVGs.
    pub orders: Vec<String>,
    /// Notes on files that were missing or truncated.
    pub notes: Vec<String>,
}

/// The end of a node's log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeLog {
    /// The node.
    pub node: String,
    /// Its last lines.
    pub lines: Vec<String>,
    /// Whether there is more before them.
    pub cut: bool,
}

impl Run {
    /// The check that gave a violation its reason, or else the first that found one.
    pub fn main_check(&self) -> Option<&Analysis> {
        let summary = &self.summary;
        let checks = summary
            .checks
            .iter()
            .filter(|check| check.verdict == summary.verdict);
        checks
            .min_by_key(|check| check.reason != summary.reason)
            .filter(|check| check.verdict == Verdict::Invalid)
    }

    /// The other checks that found a violation.
    pub fn also_failed(&self) -> impl Iterator<Item = &Analysis> {
        let main = self.main_check();
        let failed = self
            .summary
            .checks
            .iter()
            .filter(|it| it.verdict == Verdict::Invalid);
        failed.filter(move |it| main.is_some_and(|main| !std::ptr::eq(main, *it)))
    }

    /// The anomaly that the headline is about.
    pub fn main_anomaly(&self) -> Option<&Anomaly> {
        self.main_check()?.anomalies.first()
    }

    /// Every anomaly, with the check that found it.
    pub fn anomalies(&self) -> impl Iterator<Item = (&Analysis, &Anomaly)> {
        let checks = self.summary.checks.iter();
        checks.flat_map(|check| check.distinct_anomalies().map(move |anomaly| (check, anomaly)))
    }

    /// How many operations have no completion, not even an unknown one.
    pub fn unended(&self) -> usize {
        let open = |operation: &Operation| operation.completed.is_none();
        self.history.operations().filter(open).count()
    }

    /// The verdict that all formats show.
    pub fn verdict(&self) -> Verdict {
        self.summary.verdict
    }
}
