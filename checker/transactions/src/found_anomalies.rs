//! Collects anomalies: the first few of each kind, and a count of all.

use std::collections::BTreeMap;

use partita_history::{OpId, Value};

use crate::{Anomaly, AnomalyKind};

/// How many examples of each kind are kept.
const EXAMPLES_MAX: usize = 3;

/// What was found so far.
#[derive(Default)]
pub(crate) struct Findings {
    counts: BTreeMap<AnomalyKind, usize>,
    pub(crate) anomalies: Vec<Anomaly>,
}

impl Findings {
    /// Counts an anomaly that is not a cycle, and keeps it if there are few of its kind.
    pub(crate) fn add(
        &mut self,
        kind: AnomalyKind,
        key: &Value,
        operations: &[u32],
        story: impl FnOnce() -> String,
    ) {
        let count = self.counts.entry(kind).or_default();
        *count += 1;
        if *count <= EXAMPLES_MAX {
            self.anomalies.push(Anomaly {
                kind,
                key: Some(key.clone()),
                operations: operations.iter().map(|&id| id as OpId).collect(),
                cycle: Vec::new(),
                story: story(),
            });
        }
    }

    /// Adds a cycle.
    pub(crate) fn add_cycle(&mut self, anomaly: Anomaly) {
        *self.counts.entry(anomaly.kind).or_default() += 1;
        self.anomalies.push(anomaly);
    }

    /// How many of a kind there were.
    pub(crate) fn count(&self, kind: AnomalyKind) -> usize {
        self.counts.get(&kind).copied().unwrap_or(0)
    }

    /// The kinds that were found.
    pub(crate) fn kinds(&self) -> impl Iterator<Item = AnomalyKind> {
        self.counts.keys().copied()
    }
}
