//! What the plan of a run asked for, and what its target promised.
//!
//! The judge can't work this out from `plan.toml`: a target may be compiled into a user's own program, and a later version of Partita
//! may know other faults and promises.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use partita_checker::transactions::Level;
use partita_checker::{InitialState, Options};
use partita_generator::faults::PlannedFault;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Expected {
    pub checking: Checking,
    pub work: Work,
    pub faults: Faults,
    pub thresholds: Thresholds,
    pub concurrency: u32,
    pub rate: f64,
    pub recovery_limit: Duration,
    pub is_sql: bool,
    pub has_test_cases: bool,
    /// Whether the target comes from a definition, in which a user may have made a mistake.
    pub is_definition: bool,
    /// Whether that definition also says how the workload's calls are made.
    pub has_users_client: bool,
    /// Whether the nodes ran in the simulator, in a host or as a built-in protocol.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_simulated: bool,
    pub has_leader: bool,
    /// Whether there are several nodes with the same data.
    pub has_replicas: bool,
    pub has_cold_keys: bool,
    pub has_padded_values: bool,
    pub has_forbidden_logs: bool,
    pub has_breakpoints: bool,
    pub promises_liveness: bool,
    /// The types of objects that the target has, and that the workload leaves alone.
    pub other_objects: Vec<String>,
    /// Whether its nodes promise to survive a power cut, and the plan has none.
    pub lacks_power_cut: bool,
    /// Why liveness can't be measured, as a clause.
    pub without_majorities: Option<String>,
    /// Why replicas would go without a comparison, as a clause; `None` if nobody expects one.
    pub without_comparison: Option<String>,
    /// Why the recovery is not tested, as a clause.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub without_recovery: Option<String>,
    /// Why values were not padded although that was asked for, as a clause.
    pub without_padding: Option<String>,
}

/// How the history is checked.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Checking {
    /// The names of the workload's model, and then of its extra checks.
    pub models: Vec<String>,
    pub consistency: Level,
    pub time: Duration,
    pub memory_bytes: u64,
    /// These are as in [`Options`]. A run that does not say so did not ask for the order of sends.
    pub lease: Option<Duration>,
    pub overdraft: bool,
    pub orders_sends: bool,
}

/// The operations that a pass needs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Work {
    /// So many of each kind must succeed.
    pub least: u64,
    pub counted: Counted,
    /// The functions that could have been called. A pass names those that never succeeded.
    pub offered: Vec<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Counted {
    /// The plan has the one test case that matters.
    #[default]
    Nothing,
    SqlTestCases,
    CallsOnMap,
    /// A function that is called only from `load_ns` on needs fewer.
    Functions {
        names: Vec<String>,
        load_ns: u64,
    },
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Faults {
    /// Each as it was asked for, such as `kill:all`, with the planned faults of which one must take effect.
    pub asked: Vec<(String, BTreeSet<u64>)>,
    /// The faults that must take effect themselves.
    pub required: Vec<PlannedFault>,
    /// The names of those that are steps of test cases.
    pub of_test_cases: Vec<String>,
    /// The names of those that should have files to harm.
    pub of_disks: Vec<String>,
    pub at_snapshots: Vec<AtSnapshot>,
    /// By name, the nodes that need not survive it.
    pub unpromised: BTreeMap<String, Vec<String>>,
    /// By name, those whose healing only their own probe can confirm.
    pub probes: BTreeMap<String, Probe>,
    /// What did not fit into the time limit, and what a set has left out, each as a clause.
    pub no_time: Option<String>,
    pub left_out: Option<String>,
}

/// A planned fault that is to make a node install a snapshot.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct AtSnapshot {
    pub id: u64,
    /// With its shape.
    pub name: String,
    /// Sets draw that shape for every system with a leader, also for one without snapshots.
    pub is_asked_for: bool,
}

/// What the probe of a healing is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Probe {
    /// The nodes that its event names, or else all.
    Nodes,
    Cluster,
}

/// The limits on the figures of a run.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Thresholds {
    pub availability: Option<f64>,
    pub max_msgs_per_op: Option<f64>,
    pub max_median_latency_ms: Option<u64>,
    pub max_stable_latency_ms: Option<u64>,
    /// What Partita was to add to each message.
    pub latency_ms: u64,
    pub has_stable_latencies: bool,
    /// Whether the final reads are repeated until the nodes converge.
    pub is_eventual: bool,
}

impl Checking {
    /// What the checkers assume, and how much memory they may take.
    pub fn options(&self) -> Options {
        Options {
            // A run begins with empty nodes, or with keys of its own.
            before: InitialState::nothing(),
            memory_bytes_max: self.memory_bytes,
            consistency: self.consistency,
            lease: self.lease,
            overdraft: self.overdraft,
            reorders_sends: !self.orders_sends,
            ..Options::default()
        }
    }
}
