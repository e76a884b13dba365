//! `evidence.json`: what a run has seen beside its history and the record of its nodes. Each step of the run returns one part.
//!
//! Times are nanoseconds on the run's clock. Users keep these files, so a member that is added needs a default that means "not seen".

mod conditions;
mod crashes;
mod doubt;
pub mod expected;
mod failed_reads;
pub mod recovery_failure;
mod settling;

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::PathBuf;

use partita_checker::Analysis;
use partita_target::{MessageStats, Remark};
use serde::{Deserialize, Serialize};

pub use self::conditions::{Conditions, Impairment, USUAL_LIMIT};
pub use self::crashes::{Crash, LoggedError, RACE, UnpromisedKill};
pub use self::doubt::{Doubt, NEVER_RIGHT};
use self::expected::Expected;
pub use self::failed_reads::FailedReads;
use self::recovery_failure::{RecoveryCause, RecoveryFailure};
pub use self::settling::{Restart, Settling};
use crate::{CheckOutcome, EndReason, FORMAT, Facts, Site, Summary};

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Evidence {
    /// The version of the directory for which it was written.
    pub format: u32,
    pub extent: Extent,
    pub run: Identity,
    /// A simulated run has that in its scenario.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub origin: Option<Origin>,
    pub expected: Expected,
    /// What the cluster got before each key. Results may have it too.
    pub key_prefix: String,
    /// How the system has refused padded values before the load. A hunt then goes on with small ones.
    pub refused_values: Option<String>,
    pub unpromised_kill: Option<UnpromisedKill>,
    pub load: Load,
    pub recovery: Recovery,
    pub nodes: Nodes,
    pub watched: Watched,
    pub exits: Exits,
    pub logs: Logs,
    /// When a majority was healthy; `None` for a system without majorities.
    pub liveness: Option<Conditions>,
    pub results: Results,
    /// The doubts that took another run to find.
    pub doubts: Vec<Doubt>,
}

/// How much of a run its evidence covers, and so which checks can be made.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Extent {
    #[default]
    Whole,
    /// The run goes on, was killed or broke. It has its history, the record of its nodes, their trace and their crashes.
    Unfinished,
    /// The cluster has crashed at its start, although it starts in other runs. Nothing else was seen.
    CrashAtStart,
    /// Of much that the run saw, only the [`Results`] of its checks are left.
    Results,
}

/// What an earlier release has made of things that the directory may not hold.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Results {
    /// All but the checks of the history, which can always be made again.
    pub checks: Vec<Analysis>,
    pub not_exercised: Vec<String>,
    pub weaknesses: Vec<String>,
}

/// The part of the summary that says which run it is.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Identity {
    pub name: String,
    pub command: String,
    pub seed: u64,
    pub target: String,
    pub workload: String,
    pub defect: Option<String>,
    pub nodes: Vec<String>,
    pub network: String,
    pub started: String,
    /// When the run's clock read 0, in microseconds since 1970 (UTC).
    pub time_zero_us: Option<i64>,
    /// For the report. No verdict depends on them.
    pub facts: Facts,
}

/// Where a run was started, so that it can be repeated in another checkout.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Origin {
    /// The working directory.
    pub checkout: PathBuf,
    /// The absolute path of the definition, with its variant.
    pub definition: Option<String>,
}

/// The time in which clients worked under faults.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Load {
    pub ended: EndReason,
    /// When the clients were told to stop. The report reads it.
    pub stopped_at: Option<u64>,
    /// Its length, without the final reads.
    pub seconds: f64,
    /// The operations in that time.
    pub invoked: u64,
    pub ok: u64,
    /// The rate that replaced our default, if the system was too slow for that.
    pub lowered_rate: Option<f64>,
    /// Whether it asks for no rate, and goes as fast as the system allows.
    pub sets_own_rate: bool,
    /// Whether a new client first asks the node that it was made for.
    pub do_clients_begin_at_home: bool,
    /// The maintenance calls that never succeeded.
    pub failed_maintenance: Vec<String>,
    /// The nodes that answered their last `verify` with an error, each with that error.
    pub failed_verifies: Vec<(String, String)>,
    pub test_cases: Tried,
    /// When the last test case began. Faults before that have hit other data.
    pub data_since: u64,
    /// Why the statements with known answers allow no pass.
    pub sql_control: Option<String>,
}

/// What the test cases of a run have tried beyond what its history shows. `lives.json` has a copy for users.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Tried {
    #[serde(rename = "lives")]
    pub test_cases: u64,
    /// How many different data directories the store has recovered from, outside test cases.
    pub crash_states: u64,
    /// How many data directories with a flipped bit the store was started on.
    pub flipped_bits: u64,
    /// The faults of those states, and those that were aimed at a recorded call and struck.
    pub faults: BTreeSet<String>,
    /// The values with which test cases began, each as `NAME=VALUE`.
    pub drawn: BTreeSet<String>,
    /// Whether a test case had too much data to be recorded in full.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_cut_short: bool,
    /// Each describes a state on which the store has not done the same again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub failed_once: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub wrong_once: Option<String>,
}

/// The time after all faults were healed, up to the last read and the comparison of the replicas.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Recovery {
    /// Why the run ended during it, if it did.
    pub cut_short: Option<EndReason>,
    /// Whether that was because its hunt had no more time to wait for the cluster.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_overdue: bool,
    /// From when a success shows that the system has recovered, if not from the end of the last fault.
    pub since: Option<u64>,
    /// Why the cluster did not recover.
    pub failures: Vec<RecoveryFailure>,
    /// The nodes that were to serve, if the others still had their faults when it failed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub bare_majority: Vec<String>,
    /// What had not recovered when the waiting ended, but might have later.
    pub unproven: Vec<RecoveryFailure>,
    /// The nodes whose clients were served.
    pub served_nodes: Vec<String>,
    /// What became of the work in flight, if the target can tell or the final reads were repeated.
    pub settling: Option<Settling>,
    pub final_reads_began: u64,
    /// Whether the last final read of every key was answered.
    pub has_read_all: bool,
    /// The final reads that failed, if they are the only sign of a failure.
    pub failed_reads: Option<FailedReads>,
    /// What was still unread when the final reads were given up, because the run was invalid anyway.
    pub given_up: Option<String>,
    /// Why what the last reads lack may only be late, as a clause.
    pub unsettled: Option<String>,
    /// What the user should know about the convergence of the nodes.
    pub remark: Option<Remark>,
    /// The nodes whose status never had a position, although those of others had.
    pub without_position: Vec<String>,
    /// The nodes that stayed behind, although only a minority of others had crashed.
    pub lagging_survivors: Vec<String>,
}

/// What the running nodes and their machine have shown.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Nodes {
    /// How the trial of large values went, before the load.
    pub large_values: Option<CheckOutcome>,
    /// What the target noticed about them, and what their disks refused.
    pub remarks: Vec<Remark>,
    /// What became of their messages, if Partita carried them.
    pub messages: Option<MessageStats>,
    /// How many snapshots they installed, if they report it.
    pub snapshots_installed: Option<u64>,
    /// The Raft groups that faults have drawn.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub drawn_groups: BTreeSet<String>,
    /// Why threads were not held in functions, if they were to be.
    pub breakpoint_gap: Option<String>,
    /// Whether their data directories were the same before the load and after the recovery.
    pub has_unchanged_data: bool,
    /// The times in which not even a timer came.
    pub standstills: Vec<Range<u64>>,
}

/// The results of the checks that follow files which are not kept.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Watched {
    pub invariants: Option<CheckOutcome>,
    pub assertions: Option<CheckOutcome>,
    /// When a failed assertion was first read, if that was before the end.
    pub assertion_failed: Option<u64>,
    /// The name of the invariant that is broken.
    pub broken_invariant: Option<(String, Site)>,
    /// The message of each assertion that has failed.
    pub failed_assertions: Vec<(String, Site)>,
}

/// How the nodes were found in the end. The record of the nodes has each exit.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Exits {
    /// When a node first ended by itself.
    pub first: Option<u64>,
    /// Whether the nodes that exited did so at the signal that interrupted the run.
    pub were_cancelled: bool,
    /// What has kept nodes from working, and was no fault of the test.
    pub disturbance: Option<String>,
    /// Whether the data directories of all nodes were seen to be empty.
    pub has_no_data: bool,
    /// For each node, the first exit or panic of each signature.
    pub crashes: Vec<Crash>,
    /// Whether the cluster did not start because of a crash that no program intends: one with a stack trace, or by a signal.
    pub has_crashed_at_start: bool,
}

/// The search for errors in the nodes' logs.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Logs {
    pub searched: u64,
    /// The nodes whose logs were empty.
    pub empty: Vec<String>,
    /// The first of each signature, in the order of time.
    pub errors: Vec<LoggedError>,
}

impl Evidence {
    pub fn ended(&self) -> EndReason {
        self.recovery.cut_short.unwrap_or(self.load.ended)
    }
}

impl Load {
    pub fn end(&self) -> u64 {
        (self.seconds * 1e9) as u64
    }
}

impl Recovery {
    /// Of a run that has not come to the end of its final reads.
    pub fn unfinished(cut_short: Option<EndReason>) -> Recovery {
        Recovery {
            cut_short,
            unsettled: Some("the run ended before its final reads were done".into()),
            ..Recovery::default()
        }
    }

    /// Whether the nodes themselves say that data is gone. No slow machine explains that, and no wait mends it.
    pub fn is_data_gone(&self) -> bool {
        (self.failures.iter()).any(|it| it.cause == Some(RecoveryCause::DataGone))
    }

    /// Whether the cluster has not recovered only because a replica stays behind.
    pub fn is_replica_behind(&self) -> bool {
        !self.failures.is_empty() && self.failures.iter().all(|it| it.is_behind)
    }
}

impl From<Summary> for Identity {
    fn from(run: Summary) -> Identity {
        Identity {
            name: run.run,
            command: run.command,
            seed: run.seed,
            target: run.target,
            workload: run.workload,
            defect: run.defect,
            nodes: run.nodes,
            network: run.network,
            started: run.started,
            time_zero_us: run.time_zero_us,
            facts: run.facts,
        }
    }
}

impl From<Identity> for Summary {
    fn from(run: Identity) -> Summary {
        Summary {
            format: FORMAT,
            run: run.name,
            command: run.command,
            seed: run.seed,
            target: run.target,
            workload: run.workload,
            defect: run.defect,
            nodes: run.nodes,
            network: run.network,
            started: run.started,
            time_zero_us: run.time_zero_us,
            facts: run.facts,
            ..Summary::default()
        }
    }
}
