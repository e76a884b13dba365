//! What the plan of a run asked for, and what its target promised.
//!
//! The judge can't work this out from `plan.toml`: a target may be compiled into a user's own program, and a later version of Partita
//! may know other faults and promises.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use partita_checker::transactions::Level;
use partita_checker::{InitialState, Options, sql};
use partita_generator::faults::PlannedFault;
use partita_history::History;
use serde::{Deserialize, Serialize};

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Expected {
    pub(crate) checking: Checking,
    pub(crate) work: Work,
    pub(crate) faults: Faults,
    pub(crate) thresholds: Thresholds,
    pub(crate) concurrency: u32,
    pub(crate) rate: f64,
    pub(crate) recovery_limit: Duration,
    pub(crate) is_sql: bool,
    pub(crate) has_test_cases: bool,
    /// Whether the target comes from a definition, in which a user may have made a mistake.
    pub(crate) is_definition: bool,
    /// Whether that definition also says how the workload's calls are made.
    pub(crate) has_users_client: bool,
    pub(crate) has_leader: bool,
    /// Whether there are several nodes with the same data.
    pub(crate) has_replicas: bool,
    pub(crate) has_cold_keys: bool,
    pub(crate) has_padded_values: bool,
    pub(crate) has_forbidden_logs: bool,
    pub(crate) has_breakpoints: bool,
    pub(crate) promises_liveness: bool,
    /// Why liveness can't be measured, as a clause.
    pub(crate) without_majorities: Option<String>,
    /// Why replicas would go without a comparison, as a clause; `None` if nobody expects one.
    pub(crate) without_comparison: Option<String>,
    /// Why values were not padded although that was asked for, as a clause.
    pub(crate) without_padding: Option<String>,
}

/// How the history is checked.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Checking {
    /// The names of the workload's model, and then of its extra checks.
    pub(crate) models: Vec<String>,
    pub(crate) consistency: Level,
    pub(crate) time: Duration,
    pub(crate) memory_bytes: u64,
}

/// The operations that a pass needs.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Work {
    /// So many of each kind must succeed.
    pub(crate) least: u64,
    pub(crate) counted: Counted,
    /// The functions that could have been called. A pass names those that never succeeded.
    pub(crate) offered: Vec<String>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Counted {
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

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Faults {
    /// Each as it was asked for, such as `kill:all`, with the planned faults of which one must take effect.
    pub(crate) asked: Vec<(String, BTreeSet<u64>)>,
    /// Those that must take effect themselves.
    pub(crate) required: Vec<PlannedFault>,
    /// The names of those that are steps of test cases.
    pub(crate) of_test_cases: Vec<String>,
    /// The names of those that should have files to harm.
    pub(crate) of_disks: Vec<String>,
    pub(crate) at_snapshots: Vec<AtSnapshot>,
    /// By name, the nodes that need not survive it.
    pub(crate) unpromised: BTreeMap<String, Vec<String>>,
    /// By name, those whose healing only their own probe can confirm.
    pub(crate) probes: BTreeMap<String, Probe>,
    /// What did not fit into the time limit, and what a set has left out, each as a clause.
    pub(crate) no_time: Option<String>,
    pub(crate) left_out: Option<String>,
}

/// A planned fault that is to make a node install a snapshot.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AtSnapshot {
    pub(crate) id: u64,
    /// With its shape.
    pub(crate) name: String,
    /// Sets draw that shape for every system with a leader, also for one without snapshots.
    pub(crate) is_asked_for: bool,
}

/// What the probe of a healing is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Probe {
    /// Those that its event names, or else all.
    Nodes,
    Cluster,
}

/// The limits on the [figures](super::gossip_stats) of a run.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Thresholds {
    pub(crate) availability: Option<f64>,
    pub(crate) max_msgs_per_op: Option<f64>,
    pub(crate) max_median_latency_ms: Option<u64>,
    pub(crate) max_stable_latency_ms: Option<u64>,
    /// What Partita was to add to each message.
    pub(crate) latency_ms: u64,
    pub(crate) has_stable_latencies: bool,
    /// Whether the final reads are repeated until the nodes converge.
    pub(crate) is_eventual: bool,
}

impl Checking {
    /// What the checkers assume, and how much memory they may take.
    pub(crate) fn options(&self) -> Options {
        Options {
            // A run begins with empty nodes, or with keys of its own.
            before: InitialState::nothing(),
            memory_bytes_max: self.memory_bytes,
            consistency: self.consistency,
            ..Options::default()
        }
    }
}

impl Work {
    /// A clause for each kind of operation of which too few succeeded.
    pub(crate) fn shortfalls(&self, history: &History) -> Vec<String> {
        let least = self.least;
        match &self.counted {
            Counted::Nothing => Vec::new(),
            Counted::SqlTestCases => {
                let judged = sql::TestCases::of(history).ok().map(|it| it.tally.judged());
                Vec::from_iter(judged.filter(|&judged| judged < least).map(|judged| {
                    format!(
                        "the number of test cases that were judged is {judged} (the least for a pass is {least})"
                    )
                }))
            }
            Counted::CallsOnMap => partita_workloads::shortfalls_on_map(history, least),
            Counted::Functions { names, load_ns } => {
                let names = Vec::from_iter(names.iter().map(String::as_str));
                partita_workloads::too_few_in_load(&names, history, least, *load_ns)
            }
        }
    }
}
