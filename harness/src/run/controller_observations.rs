//! What the controller observes during a run, apart from the history.

use std::collections::BTreeMap;

use partita_targets::{MessageStats, Remark};

use super::failed_final_reads::FailedReads;
use super::gossip_stats::Figures;
use super::recovery_failure::RecoveryFailure;
use crate::progress::Counts;
use crate::verdict::{CheckOutcome, EndReason};

/// The phases fill this in, and the [checks](super::checks) read it.
#[derive(Debug, Default)]
pub(super) struct Observations {
    /// When the run's clock read 0, in microseconds since 1970 (UTC).
    pub(super) time_zero_us: Option<i64>,
    /// The same moment, on the clock of the runtime.
    pub(super) began: Option<std::time::Instant>,
    pub(super) ended: EndReason,
    /// How long clients worked, in seconds, without the final reads.
    pub(super) load_seconds: f64,
    /// The operations in that time.
    pub(super) load: Counts,
    /// The rate that replaced our default, if the system was too slow for that.
    pub(super) lowered_rate: Option<f64>,
    /// How many snapshots the nodes installed, if they report it.
    pub(super) snapshots_installed: Option<u64>,
    /// What the target noticed about its nodes, and what their disks refused.
    pub(super) remarks: Vec<Remark>,
    /// What became of the nodes' messages, if Partita carried them.
    pub(super) messages: Option<MessageStats>,
    /// The exits that no fault caused; `None` if the nodes' processes can't be seen.
    pub(super) unexpected_exits: Option<Vec<String>>,
    /// The node that had the first of them, and when on the run's clock.
    pub(super) first_exit: Option<(String, u64)>,
    /// Why the cluster did not recover after all faults were healed.
    pub(super) not_recovered: Vec<RecoveryFailure>,
    /// What had not recovered when the waiting ended, but might have later.
    pub(super) recovery_unproven: Vec<RecoveryFailure>,
    /// The nodes whose clients were served after the last fault.
    pub(super) served_nodes: Vec<String>,
    /// Whether the last final read of every key was answered.
    pub(super) has_read_all: bool,
    /// The final reads that failed, if they are the only sign of that.
    pub(super) failed_reads: Option<FailedReads>,
    /// What was still unread when the final reads were given up, because the run was invalid anyway.
    pub(super) given_up: Option<String>,
    /// Why what the last reads lack may only be late, as a clause.
    pub(super) unsettled: Option<String>,
    /// The results of the checks that need the running nodes, where they apply.
    pub(super) replicas: Option<CheckOutcome>,
    pub(super) invariants: Option<CheckOutcome>,
    pub(super) assertions: Option<CheckOutcome>,
    pub(super) leaders: Option<CheckOutcome>,
    /// Computed from the history and the above, once that is complete.
    pub(super) figures: Option<Figures>,
    /// For the report only: the verdict does not depend on these.
    pub(super) facts: BTreeMap<String, String>,
}

impl Observations {
    pub(super) fn fact(&mut self, name: &str, value: impl Into<String>) {
        self.facts.insert(name.to_owned(), value.into());
    }

    /// A fact that lists `items`, if there are any.
    pub(super) fn list(&mut self, name: &str, items: &[String]) {
        if !items.is_empty() {
            self.fact(name, items.join("; "));
        }
    }
}
