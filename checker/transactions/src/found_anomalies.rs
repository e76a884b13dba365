//! Collects anomalies: the first few of each kind, and a count of all.

use std::collections::BTreeMap;

use partita_history::{OpId, Value};
use rustc_hash::FxHashSet;

use crate::{Anomaly, AnomalyKind};

/// How many examples of each kind are kept.
const EXAMPLES_MAX: usize = 3;

/// The transactions, each once, in the order in which they first occur.
pub(crate) fn once_each(txns: impl Iterator<Item = OpId>) -> Vec<OpId> {
    let mut seen = FxHashSet::default();
    txns.filter(|&txn| seen.insert(txn)).collect()
}

/// What was found so far.
#[derive(Default)]
pub(crate) struct Findings {
    counts: BTreeMap<AnomalyKind, usize>,
    anomalies: Vec<Anomaly>,
    /// Reads of what was written only after they had ended. Data left over from an earlier test looks like that, so they must
    /// not crowd out the others.
    implausible: Vec<Anomaly>,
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
        self.add_read(kind, key, operations, true, story);
    }

    /// Counts and keeps the anomaly of a read, which `is_plausible` if the write that it saw had begun by its end.
    pub(crate) fn add_read(
        &mut self,
        kind: AnomalyKind,
        key: &Value,
        operations: &[u32],
        is_plausible: bool,
        story: impl FnOnce() -> String,
    ) {
        *self.counts.entry(kind).or_default() += 1;
        let kept = if is_plausible {
            &mut self.anomalies
        } else {
            &mut self.implausible
        };
        if kept.iter().filter(|it| it.kind == kind).count() < EXAMPLES_MAX {
            kept.push(Anomaly {
                kind,
                key: Some(key.clone()),
                operations: once_each(operations.iter().map(|&id| id as OpId)),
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

    /// The anomalies, the clearest first; and a note for each kind of which some were left out. `complete` gets
    /// those that are no cycles.
    pub(crate) fn finish(mut self, complete: impl Fn(&mut Anomaly)) -> (Vec<Anomaly>, Vec<String>) {
        self.anomalies.sort_by_key(|anomaly| anomaly.kind);
        self.implausible.sort_by_key(|anomaly| anomaly.kind);
        for anomaly in self.implausible {
            if self.anomalies.iter().filter(|it| it.kind == anomaly.kind).count() < EXAMPLES_MAX {
                self.anomalies.push(anomaly);
            }
        }
        self.anomalies
            .iter_mut()
            .filter(|it| it.cycle.is_empty())
            .for_each(complete);
        let notes = self.counts.iter().filter_map(|(&kind, &count)| {
            let shown = self.anomalies.iter().filter(|it| it.kind == kind).count();
            (count > shown).then(|| format!("There are {count} cases of {}; {shown} are shown.", kind.name()))
        });
        let notes = notes.collect();
        (self.anomalies, notes)
    }

    /// The kinds that were found.
    pub(crate) fn kinds(&self) -> impl Iterator<Item = AnomalyKind> {
        self.counts.keys().copied()
    }
}
