//! The checks of [`consensus`], [`exits`], [`leaders`], [`members`] and [`replicas`]. Each is a function of the [record of the nodes](NodeRecord).

pub(crate) mod consensus;
#[cfg(test)]
mod drawn_tests;
mod exits;
pub(crate) mod forgotten_term;
mod leaders;
pub(crate) mod members;
pub(crate) mod recovery_failure;
pub(crate) mod replica_agreement;
mod replica_story;
mod replica_trail;
mod replicas;
mod restored_state;

use std::path::Path;

use partita_checker::Analysis;
use partita_history::History;

use super::circumstances::BrokenInvariant;
use super::rewinds::{Rewind, eras};
use super::trace_file::Trace;
use crate::verdict::CheckOutcome;
use partita_reports::node_record::NodeRecord;

/// A check has no result if it does not apply.
#[derive(Debug, Default)]
pub(crate) struct ClusterChecks {
    pub(crate) consensus: Option<CheckOutcome>,
    pub(crate) broken_invariants: Vec<BrokenInvariant>,
    pub(crate) exits: Option<CheckOutcome>,
    pub(crate) leaders: Option<CheckOutcome>,
    pub(crate) members: Option<CheckOutcome>,
    pub(crate) replicas: Option<CheckOutcome>,
    pub(crate) restored_state: Option<CheckOutcome>,
    pub(crate) replicas_differ_since: Option<u64>,
}

/// Which result of several eras counts. One of them may be too short to show anything.
fn severity(outcome: &Option<CheckOutcome>) -> u8 {
    match outcome {
        Some(CheckOutcome::Invalid(_)) => 4,
        Some(CheckOutcome::Unknown(_)) => 3,
        Some(CheckOutcome::Weak(_)) => 2,
        Some(CheckOutcome::Held(it)) if it.has_observed() => 1,
        _ => 0,
    }
}

impl ClusterChecks {
    pub(crate) fn of(record: &NodeRecord, history: &History) -> ClusterChecks {
        let eras = eras(record);
        // What the others lack is compared in the last, which `max_by_key` prefers among equals.
        let of_replicas = eras.iter().map(|it| replicas::check(it, history));
        let (replicas, replicas_differ_since) = of_replicas
            .max_by_key(|it| severity(&it.0).max(1))
            .unwrap_or_default();
        ClusterChecks {
            exits: exits::check(record, history),
            leaders: eras
                .iter()
                .map(|it| leaders::check(it))
                .max_by_key(severity)
                .flatten(),
            restored_state: restored_state::check(&Rewind::all_in(record), history),
            members: members::check(record),
            replicas,
            replicas_differ_since,
            ..ClusterChecks::default()
        }
    }

    /// Also checks the invariants, for which it reads the run's trace.
    pub(crate) fn of_run(
        run: &Path,
        record: &NodeRecord,
        history: &History,
        of_history: &[Analysis],
    ) -> anyhow::Result<ClusterChecks> {
        let (consensus, broken_invariants) =
            consensus::check(record, history, Trace::of_run(run)?.as_ref(), of_history);
        Ok(ClusterChecks {
            consensus,
            broken_invariants,
            ..ClusterChecks::of(record, history)
        })
    }
}
