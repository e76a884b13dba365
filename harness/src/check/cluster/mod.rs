//! The checks of [`consensus`], [`exits`], [`leaders`], [`members`] and [`replicas`]. Each is a function of the [record of the nodes](NodeRecord), so a run and
//! `partita check` ([`again`]) come to the same result.

pub(super) mod again;
pub(super) mod consensus;
#[cfg(test)]
mod drawn_tests;
mod exits;
mod leaders;
pub(crate) mod members;
pub(crate) mod recovery_failure;
pub(crate) mod replica_agreement;
mod replica_story;
mod replica_trail;
mod replicas;

use std::path::Path;

use partita_checker::Analysis;
use partita_history::History;

use super::circumstances::BrokenInvariant;
use super::node_record::NodeRecord;
use super::trace_file::Trace;
use crate::verdict::CheckOutcome;

/// A check has no result if it does not apply.
#[derive(Debug, Default)]
pub(crate) struct ClusterChecks {
    pub(crate) consensus: Option<CheckOutcome>,
    pub(crate) broken_invariants: Vec<BrokenInvariant>,
    pub(crate) exits: Option<CheckOutcome>,
    pub(crate) leaders: Option<CheckOutcome>,
    pub(crate) members: Option<CheckOutcome>,
    pub(crate) replicas: Option<CheckOutcome>,
    pub(crate) replicas_differ_since: Option<u64>,
}

impl ClusterChecks {
    pub(crate) fn of(record: &NodeRecord, history: &History) -> ClusterChecks {
        let (replicas, replicas_differ_since) = replicas::check(record, history);
        ClusterChecks {
            exits: exits::check(record, history),
            leaders: leaders::check(record),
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
            consensus::check(record, Trace::of_run(run)?.as_ref(), of_history);
        Ok(ClusterChecks {
            consensus,
            broken_invariants,
            ..ClusterChecks::of(record, history)
        })
    }
}
