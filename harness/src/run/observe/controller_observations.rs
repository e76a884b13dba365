//! What the controller observes during a run, apart from the history.

use std::collections::BTreeMap;

use partita_targets::{MessageStats, Remark};
use serde::{Deserialize, Serialize};

use super::failed_final_reads::FailedReads;
use super::gossip_stats::Figures;
use super::work_in_flight::Settling;
use crate::check::circumstances::Circumstances;
use crate::check::cluster::ClusterChecks;
use crate::check::cluster::recovery_failure::RecoveryFailure;
use crate::check::liveness::Liveness;
use crate::plan::Step;
use crate::run::progress::Counts;
use crate::verdict::{CheckOutcome, EndReason};

/// The phases fill this in, and the [checks](crate::run::checks) read it. With servers in virtual time, it travels between two processes.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Observations {
    /// When the run's clock read 0, in microseconds since 1970 (UTC).
    pub(crate) time_zero_us: Option<i64>,
    /// The same moment, on the clock of the runtime.
    #[serde(skip)]
    pub(crate) began: Option<std::time::Instant>,
    pub(crate) ended: EndReason,
    /// How long clients worked, in seconds, without the final reads.
    pub(crate) load_seconds: f64,
    /// The operations in that time.
    pub(crate) load: Counts,
    /// The rate that replaced our default, if the system was too slow for that.
    pub(crate) lowered_rate: Option<f64>,
    /// The rate of a load that asks for none, and goes as fast as the system allows.
    pub(crate) own_rate: Option<f64>,
    /// From when a success shows that the system has recovered, if not from the end of the last fault.
    pub(crate) recovering_since: Option<u64>,
    /// The steps of the life that went wrong, if they are yet to be stored.
    pub(crate) failed_life: Option<Vec<Step>>,
    pub(crate) lives: super::lives::Tried,
    pub(crate) stalls: Vec<partita_reports::hit::Hit>,
    /// Why threads were not held in functions, if they were to be.
    pub(crate) breakpoint_gap: Option<String>,
    /// In how many logs errors were looked for.
    pub(crate) searched_logs: u64,
    /// The nodes whose logs were empty.
    pub(crate) empty_logs: Vec<String>,
    /// How many snapshots the nodes installed, if they report it.
    pub(crate) snapshots_installed: Option<u64>,
    /// What the target noticed about its nodes, and what their disks refused.
    pub(crate) remarks: Vec<Remark>,
    /// The nodes whose status never had a position, although those of others had.
    pub(crate) without_position: Vec<String>,
    /// The maintenance calls that never succeeded.
    pub(crate) failed_maintenance: Vec<String>,
    /// The nodes that answered their last `verify` with an error, each with that error.
    pub(crate) failed_verifies: Vec<(String, String)>,
    /// What became of the nodes' messages, if Partita carried them.
    #[serde(skip)]
    pub(crate) messages: Option<MessageStats>,
    /// When a node first ended by itself, on the run's clock.
    pub(crate) first_exit: Option<u64>,
    pub(crate) circumstances: Circumstances,
    /// What has kept nodes from working, and was no fault of the test.
    pub(crate) disturbance: Option<String>,
    pub(crate) hindrances: super::resources::Hindrances,
    /// Whether a new client first asks the node that it was made for.
    pub(crate) do_clients_begin_at_home: bool,
    /// Whether the data directories of all nodes were seen to be empty in the end.
    pub(crate) has_no_data: bool,
    /// Why the statements with known answers allow no pass.
    pub(crate) sql_control: Option<String>,
    /// Whether the nodes that exited did so at the signal that interrupted the run.
    pub(crate) were_nodes_cancelled: bool,
    /// When the last life began. Faults before that have hit other data.
    pub(crate) data_since: u64,
    /// Why the cluster did not recover after all faults were healed.
    pub(crate) not_recovered: Vec<RecoveryFailure>,
    /// What had not recovered when the waiting ended, but might have later.
    pub(crate) recovery_unproven: Vec<RecoveryFailure>,
    /// What became of the work in flight, if the target can tell or the final reads were repeated.
    pub(crate) settling: Option<Settling>,
    /// When a failed assertion was first read, on the run's clock, if that was before the end.
    pub(crate) assertion_failed_ns: Option<u64>,
    /// On the run's clock.
    pub(crate) final_reads_began_ns: u64,
    /// The nodes whose clients were served after the last fault.
    pub(crate) served_nodes: Vec<String>,
    /// Whether the last final read of every key was answered.
    pub(crate) has_read_all: bool,
    /// The final reads that failed, if they are the only sign of that.
    pub(crate) failed_reads: Option<FailedReads>,
    /// What was still unread when the final reads were given up, because the run was invalid anyway.
    pub(crate) given_up: Option<String>,
    /// Why what the last reads lack may only be late, as a clause.
    pub(crate) unsettled: Option<String>,
    /// The results of the checks that need the running nodes, where they apply.
    pub(crate) large_values: Option<CheckOutcome>,
    pub(crate) invariants: Option<CheckOutcome>,
    pub(crate) assertions: Option<CheckOutcome>,
    /// Computed from the history and the above, once that is complete.
    #[serde(skip)]
    pub(crate) figures: Option<Figures>,
    #[serde(skip)]
    pub(crate) liveness: Option<Liveness>,
    #[serde(skip)]
    pub(crate) cluster: ClusterChecks,
    /// For the report only: the verdict does not depend on these.
    pub(crate) facts: BTreeMap<String, String>,
}

impl Observations {
    pub(crate) fn fact(&mut self, name: &str, value: impl Into<String>) {
        self.facts.insert(name.to_owned(), value.into());
    }

    /// A fact that lists `items`, if there are any.
    pub(crate) fn list(&mut self, name: &str, items: &[String]) {
        if !items.is_empty() {
            self.fact(name, items.join("; "));
        }
    }
}
