//! `evidence.json`: what a run has seen beside its history and the record of its nodes. Each step of the run returns one part.
//!
//! Times are nanoseconds on the run's clock. Users keep these files, so a member that is added needs a default that means "not seen".

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;

use anyhow::ensure;
use partita_stored_run::secrets::Secrets;
use partita_stored_run::{FORMAT, RunFile, Summary};
use partita_targets::{MessageStats, Remark};
use serde::{Deserialize, Serialize};

use super::expected::Expected;
use super::failed_final_reads::FailedReads;
use super::work_in_flight::Settling;
use crate::judge::cluster::recovery_failure::RecoveryFailure;
use crate::judge::late_work::FinalReads;
use crate::judge::liveness::Conditions;
use crate::os::files;
use crate::verdict::{CheckOutcome, Doubt, EndReason, Site};

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Evidence {
    pub(crate) format: u32,
    pub(crate) run: Identity,
    pub(crate) expected: Expected,
    pub(crate) load: Load,
    pub(crate) recovery: Recovery,
    pub(crate) nodes: Nodes,
    pub(crate) watched: Watched,
    pub(crate) exits: Exits,
    pub(crate) logs: Logs,
    /// When a majority was healthy; `None` for a system without majorities.
    pub(crate) liveness: Option<Conditions>,
    /// Whether the cluster has crashed at its start, although it starts in other runs. Nothing else was seen then.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_only_crashed: bool,
    /// Those that took another run to find.
    pub(crate) doubts: Vec<Doubt>,
}

/// The part of the summary that says which run it is.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Identity {
    pub(crate) name: String,
    pub(crate) command: String,
    pub(crate) seed: u64,
    pub(crate) target: String,
    pub(crate) workload: String,
    pub(crate) defect: Option<String>,
    pub(crate) nodes: Vec<String>,
    pub(crate) network: String,
    pub(crate) started: String,
    /// When the run's clock read 0, in microseconds since 1970 (UTC).
    pub(crate) time_zero_us: Option<i64>,
    /// Sentences for the report. Nothing may depend on them.
    pub(crate) facts: BTreeMap<String, String>,
}

/// The time in which clients worked under faults.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Load {
    pub(crate) ended: EndReason,
    /// When the clients were told to stop. The report reads it.
    pub(crate) stopped_at: Option<u64>,
    /// Its length, without the final reads.
    pub(crate) seconds: f64,
    /// The operations in that time.
    pub(crate) invoked: u64,
    pub(crate) ok: u64,
    /// The rate that replaced our default, if the system was too slow for that.
    pub(crate) lowered_rate: Option<f64>,
    /// Whether it asks for no rate, and goes as fast as the system allows.
    pub(crate) sets_own_rate: bool,
    /// Whether a new client first asks the node that it was made for.
    pub(crate) do_clients_begin_at_home: bool,
    /// The maintenance calls that never succeeded.
    pub(crate) failed_maintenance: Vec<String>,
    /// The nodes that answered their last `verify` with an error, each with that error.
    pub(crate) failed_verifies: Vec<(String, String)>,
    pub(crate) test_cases: Tried,
    /// When the last test case began. Faults before that have hit other data.
    pub(crate) data_since: u64,
    /// Why the statements with known answers allow no pass.
    pub(crate) sql_control: Option<String>,
}

/// What the test cases of a run have tried beyond what its history shows. A hunt takes its counts from the copy in `lives.json`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Tried {
    #[serde(rename = "lives")]
    pub(crate) test_cases: u64,
    /// How many different data directories the store has recovered from, outside test cases.
    pub(crate) crash_states: u64,
    /// The same for those with a flipped bit.
    pub(crate) flipped_bits: u64,
    /// The faults of those states, and those that were aimed at a recorded call and struck.
    pub(crate) faults: BTreeSet<String>,
    /// The values with which test cases began, each as `NAME=VALUE`.
    pub(crate) drawn: BTreeSet<String>,
    /// Whether a test case had too much data to be recorded in full.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_cut_short: bool,
    /// Each describes a state on which the store has not done the same again.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) failed_once: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) wrong_once: Option<String>,
}

/// The time after all faults were healed, up to the last read and the comparison of the replicas.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Recovery {
    /// Why the run ended during it, if it did.
    pub(crate) cut_short: Option<EndReason>,
    /// From when a success shows that the system has recovered, if not from the end of the last fault.
    pub(crate) since: Option<u64>,
    /// Why the cluster did not recover.
    pub(crate) failures: Vec<RecoveryFailure>,
    /// What had not recovered when the waiting ended, but might have later.
    pub(crate) unproven: Vec<RecoveryFailure>,
    /// The nodes whose clients were served.
    pub(crate) served_nodes: Vec<String>,
    /// What became of the work in flight, if the target can tell or the final reads were repeated.
    pub(crate) settling: Option<Settling>,
    pub(crate) final_reads_began: u64,
    /// Whether the last final read of every key was answered.
    pub(crate) has_read_all: bool,
    /// The final reads that failed, if they are the only sign of a failure.
    pub(crate) failed_reads: Option<FailedReads>,
    /// What was still unread when the final reads were given up, because the run was invalid anyway.
    pub(crate) given_up: Option<String>,
    /// Why what the last reads lack may only be late, as a clause.
    pub(crate) unsettled: Option<String>,
    /// What the user should know about the convergence of the nodes.
    pub(crate) remark: Option<Remark>,
    /// The nodes whose status never had a position, although those of others had.
    pub(crate) without_position: Vec<String>,
    /// The nodes that stayed behind, although only a minority of others had crashed.
    pub(crate) lagging_survivors: Vec<String>,
}

/// What the running nodes and their machine have shown.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Nodes {
    /// How the trial of large values went, before the load.
    pub(crate) large_values: Option<CheckOutcome>,
    /// What the target noticed about them, and what their disks refused.
    pub(crate) remarks: Vec<Remark>,
    /// What became of their messages, if Partita carried them.
    pub(crate) messages: Option<MessageStats>,
    /// How many snapshots they installed, if they report it.
    pub(crate) snapshots_installed: Option<u64>,
    /// The Raft groups that faults have drawn.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) drawn_groups: BTreeSet<String>,
    /// Why threads were not held in functions, if they were to be.
    pub(crate) breakpoint_gap: Option<String>,
    /// The times in which not even a timer came.
    pub(crate) standstills: Vec<Range<u64>>,
}

/// The results of the checks that follow files which are not kept.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Watched {
    pub(crate) invariants: Option<CheckOutcome>,
    pub(crate) assertions: Option<CheckOutcome>,
    /// When a failed assertion was first read, if that was before the end.
    pub(crate) assertion_failed: Option<u64>,
    /// The name of the invariant that is broken.
    pub(crate) broken_invariant: Option<(String, Site)>,
    /// The message of each assertion that has failed.
    pub(crate) failed_assertions: Vec<(String, Site)>,
}

/// How the nodes were found in the end. The record of the nodes has each exit.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Exits {
    /// When a node first ended by itself.
    pub(crate) first: Option<u64>,
    /// Whether the nodes that exited did so at the signal that interrupted the run.
    pub(crate) were_cancelled: bool,
    /// What has kept nodes from working, and was no fault of the test.
    pub(crate) disturbance: Option<String>,
    /// Whether the data directories of all nodes were seen to be empty.
    pub(crate) has_no_data: bool,
}

/// The search for errors in the nodes' logs. The circumstances have what it found.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Logs {
    pub(crate) searched: u64,
    /// The nodes whose logs were empty.
    pub(crate) empty: Vec<String>,
}

impl Evidence {
    /// Runs of earlier versions have none, and neither has a run that broke or was killed.
    pub(crate) fn of(run: &Path) -> anyhow::Result<Option<Evidence>> {
        (RunFile::Evidence.is_in(run).then(|| Evidence::read(run))).transpose()
    }

    pub(crate) fn read(run: &Path) -> anyhow::Result<Evidence> {
        #[derive(Deserialize)]
        struct Version {
            format: u32,
        }
        let file = RunFile::Evidence.of(run);
        let Version { format } = files::read_json(&file)?;
        ensure!(
            format <= FORMAT,
            "`{}` has format {format}, and this version of Partita reads format {FORMAT}: use a newer one",
            file.display()
        );
        files::read_json(&file)
    }

    /// It quotes logs and errors, so the secrets of the run are hidden in it.
    pub(crate) fn write(mut self, run: &Path) -> anyhow::Result<()> {
        self.format = FORMAT;
        Secrets::given(run).hide_in(&mut self);
        files::write(run, RunFile::Evidence.name(), &serde_json::to_string(&self)?)
    }

    pub(crate) fn ended(&self) -> EndReason {
        self.recovery.cut_short.unwrap_or(self.load.ended)
    }
}

impl Load {
    pub(crate) fn end(&self) -> u64 {
        (self.seconds * 1e9) as u64
    }
}

impl Recovery {
    /// Of a run that has not come to the end of its final reads.
    pub(crate) fn unfinished(cut_short: Option<EndReason>) -> Recovery {
        Recovery {
            cut_short,
            unsettled: Some("the run ended before its final reads were done".into()),
            ..Recovery::default()
        }
    }

    /// What is known of the work in flight at the final reads.
    pub(crate) fn final_reads(&self) -> Option<FinalReads> {
        Some(FinalReads {
            began_ns: self.final_reads_began,
            work: self.settling.as_ref()?.work(),
        })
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
