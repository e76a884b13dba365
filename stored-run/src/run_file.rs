//! The names of the files in a run's directory.

use std::path::{Path, PathBuf};

/// The version of a run's directory. A directory without a manifest has version 1.
pub const VERSION: u32 = 2;

/// A file of a run. `harness/schemas/output` has the members of each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunFile {
    /// The version of the directory, and the lengths of its files.
    Manifest,
    /// All that is needed to repeat the run.
    Plan,
    /// The run's own copy of the target's definition.
    Definition,
    /// What a simulated run has in place of a plan.
    Scenario,
    /// All that a simulated host was told, and all that it answered.
    Transcript,
    /// The checksums of the programs that it used.
    Programs,
    /// What a replay in virtual time needs on another machine.
    Environment,
    /// What a later process needs to mask the secrets that only the run knew. It is never exported.
    Secrets,
    History,
    /// The fault events of the history alone.
    Faults,
    /// The record of the nodes.
    Nodes,
    Metrics,
    Resources,
    /// The events that the nodes themselves have reported.
    Trace,
    /// The single events of faults.
    Hits,
    /// The messages between the servers of a run in virtual time.
    Traffic,
    Maintenance,
    /// The replies that the clients of a definition have got.
    Replies,
    /// What was expected of the run, and what it saw beside the files above.
    Evidence,
    /// The moment at which a run stopped at its first violation.
    Violation,
    TestCases,
    CrashPoints,
    /// In a control: the last request and response of each function.
    Calls,
    /// The name of each process in the messages of Maelstrom's nodes.
    Clients,
    Verdict,
    Findings,
    Liveness,
    Figures,
    /// The diagram of the last messages.
    Messages,
    /// The smallest plan that shrinking has found.
    SmallPlan,
    /// How often that plan and the original have failed.
    Repeats,
    /// What shrinking has shown, in a run that it has kept.
    Cause,
    Report,
    Junit,
    /// The drawing of the clearest anomaly.
    Anomaly,
    MaelstromHistory,
    MaelstromResults,
    MaelstromMessages,
}

impl RunFile {
    /// In the order of the variants, each with its name.
    pub const ALL: [(RunFile, &str); 38] = [
        (RunFile::Manifest, "partita-run.json"),
        (RunFile::Plan, "plan.toml"),
        (RunFile::Definition, "definition.toml"),
        (RunFile::Scenario, "scenario.json"),
        (RunFile::Transcript, "transcript.txt"),
        (RunFile::Programs, "programs.json"),
        (RunFile::Environment, "environment.json"),
        (RunFile::Secrets, "secrets.jsonl"),
        (RunFile::History, "history.jsonl"),
        (RunFile::Faults, "faults.jsonl"),
        (RunFile::Nodes, "nodes.jsonl"),
        (RunFile::Metrics, "metrics.jsonl"),
        (RunFile::Resources, "resources.jsonl"),
        (RunFile::Trace, "trace.jsonl"),
        (RunFile::Hits, "hits.jsonl"),
        (RunFile::Traffic, "traffic.jsonl"),
        (RunFile::Maintenance, "maintenance.jsonl"),
        (RunFile::Replies, "replies.jsonl"),
        (RunFile::Evidence, "evidence.json"),
        (RunFile::Violation, "violation.json"),
        (RunFile::TestCases, "lives.json"),
        (RunFile::CrashPoints, "crash-points.json"),
        (RunFile::Calls, "calls.json"),
        (RunFile::Clients, "clients.json"),
        (RunFile::Verdict, "verdict.json"),
        (RunFile::Findings, "findings.json"),
        (RunFile::Liveness, "liveness.json"),
        (RunFile::Figures, "figures.json"),
        (RunFile::Messages, "messages.json"),
        (RunFile::SmallPlan, "small-plan.toml"),
        (RunFile::Repeats, "repeats.json"),
        (RunFile::Cause, "cause.json"),
        (RunFile::Report, "report.html"),
        (RunFile::Junit, "junit.xml"),
        (RunFile::Anomaly, "anomaly.svg"),
        (RunFile::MaelstromHistory, "history.edn"),
        (RunFile::MaelstromResults, "results.edn"),
        (RunFile::MaelstromMessages, "messages.svg"),
    ];

    /// Its name while the run goes on. Some are [compressed](crate::compression::pack) afterwards.
    pub const fn name(self) -> &'static str {
        RunFile::ALL[self as usize].1
    }

    /// Its path in the directory of this run.
    pub fn of(self, run: &Path) -> PathBuf {
        run.join(self.name())
    }
}

/// The folder of the nodes' own directories.
pub const NODES: &str = "nodes";
/// A node's log, in its own directory.
pub const NODE_LOG: &str = "node.log";

/// In a node's directory: what was collected before the node was stopped.
pub const DIAGNOSTICS_FOLDER: &str = "diagnostics";

/// A node's own directory.
pub fn node_directory(run: &Path, node: &str) -> PathBuf {
    run.join(NODES).join(node)
}

pub fn node_log(run: &Path, node: &str) -> PathBuf {
    node_directory(run, node).join(NODE_LOG)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_file_has_its_own_name() {
        for (file, name) in RunFile::ALL {
            assert_eq!(file.name(), name, "{file:?}");
        }
    }
}
