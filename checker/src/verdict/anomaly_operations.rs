//! Full copies of the operations that an anomaly names, for readers that don't have the history.

use std::collections::BTreeSet;
use std::fmt;

use partita_history::{History, OpId, Outcome, Value, clock};
use serde::{Deserialize, Serialize};

use super::Anomaly;
use super::severity::Holds;

/// The most operations that an anomaly carries. One that could not be minimised may name many more.
const INVOLVED_MAX: usize = 1_000;

/// A full copy of an operation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Involved {
    /// Its number.
    pub operation: OpId,
    /// The logical client that did it.
    pub process: u64,
    /// The node that the client spoke to.
    pub node: Option<String>,
    /// The function: `read`, `write`, `cas`, ...
    pub f: String,
    /// The object acted upon, where there are several.
    pub key: Option<Value>,
    /// What it was invoked with.
    pub argument: Value,
    /// What it completed with; null without a completion.
    pub result: Value,
    /// The value that a refused compare-and-set saw.
    pub observed: Option<Value>,
    /// How it ended.
    pub outcome: Outcome,
    /// Why it ended in `fail` or `info`.
    pub error: Option<String>,
    /// The position of its invocation among all events of the history, from 0.
    pub invoked_event: u32,
    /// When it was invoked, in nanoseconds since the start of the run; 0 where the history has no times.
    pub invoked_ns: u64,
    /// The position of its completion; none if it never completed.
    pub completed_event: Option<u32>,
    /// When it ended.
    pub completed_ns: Option<u64>,
}

impl Involved {
    /// All operations that an anomaly names, by index. If there are very many: the culprit and the first ones.
    pub fn of(history: &History, anomaly: &Anomaly) -> Vec<Involved> {
        let edges = anomaly.edges.iter().chain(&anomaly.cycle);
        let levels = anomaly.severity.iter().flat_map(|severity| &severity.levels);
        let proofs = levels.filter_map(|level| match &level.holds {
            Holds::No { operations, .. } => Some(operations),
            _ => None,
        });
        let mut named: BTreeSet<OpId> = anomaly.operations.iter().copied().collect();
        named.extend(edges.flat_map(|edge| [edge.before, edge.after]));
        named.extend(proofs.flatten());
        named.remove(&anomaly.culprit);
        let mut kept: Vec<OpId> = named.into_iter().take(INVOLVED_MAX - 1).collect();
        kept.push(anomaly.culprit);
        kept.sort_unstable();
        kept.into_iter()
            .filter_map(|id| Involved::one(history, id))
            .collect()
    }

    fn one(history: &History, id: OpId) -> Option<Involved> {
        let operation = history.get(id)?;
        Some(Involved {
            operation: id,
            process: operation.process,
            node: operation.node.map(str::to_owned),
            f: operation.f.to_owned(),
            key: operation.key.cloned(),
            argument: operation.input.clone(),
            result: operation.output.clone(),
            observed: operation.observed.cloned(),
            outcome: operation.outcome,
            error: operation.error.map(str::to_owned),
            invoked_event: operation.invoked.position,
            invoked_ns: operation.invoked.time,
            completed_event: operation.completed.map(|moment| moment.position),
            completed_ns: operation.completed.map(|moment| moment.time),
        })
    }
}

/// On a line: `client 2 (via n1): read x -> 100, 0.020 s to 0.060 s`.
impl fmt::Display for Involved {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&partita_history::ordered_map::process_name(self.process))?;
        if let Some(node) = &self.node {
            write!(f, " (via {node})")?;
        }
        write!(f, ": {}", self.f)?;
        for word in self
            .key
            .iter()
            .chain([&self.argument])
            .filter(|word| !word.is_null())
        {
            write!(f, " {word}")?;
        }
        match self.outcome {
            Outcome::Ok if self.result.is_null() && self.argument.is_null() => write!(f, " -> null")?,
            Outcome::Ok if self.result.is_null() || self.result == self.argument => write!(f, " -> ok")?,
            Outcome::Ok => write!(f, " -> {}", self.result)?,
            Outcome::Fail => write!(f, " -> failed")?,
            Outcome::Info => write!(f, " -> unknown")?,
        }
        let has_times = self.invoked_ns > 0 || self.completed_ns.is_some_and(|end| end > 0);
        let moment = |event: u32, ns: u64| match has_times {
            true => clock(ns, 3),
            false => format!("event {event}"),
        };
        write!(f, ", {}", moment(self.invoked_event, self.invoked_ns))?;
        match self.completed_event.zip(self.completed_ns) {
            Some((event, ns)) => write!(f, " to {}", moment(event, ns)),
            None => write!(f, ", never returned"),
        }
    }
}
