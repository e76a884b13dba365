//! The names of the files in a run's directory.

use std::path::{Path, PathBuf};

/// A file of a run. `docs/reference/formats.md` has the members of each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RunFile {
    /// All that is needed to repeat the run.
    Plan,
    /// The run's own copy of the target's definition.
    Definition,
    History,
    /// The fault events of the history alone.
    Faults,
    /// The record of the nodes.
    Nodes,
    Metrics,
    Resources,
    /// The events that the nodes themselves have reported.
    Trace,
    /// What was expected of the run, and what it saw beside the files above.
    Evidence,
    /// Crashes, logged errors and other things that name a violation.
    Circumstances,
    /// The moment at which a run stopped at its first violation.
    Violation,
    TestCases,
    Verdict,
    Findings,
    Liveness,
    Figures,
    /// The diagram of the last messages.
    Messages,
    Report,
    Junit,
    /// The drawing of the clearest anomaly.
    Anomaly,
}

impl RunFile {
    /// Its name while the run goes on. Some are [compressed](crate::compression::pack) afterwards.
    pub const fn name(self) -> &'static str {
        match self {
            RunFile::Plan => "plan.toml",
            RunFile::Definition => "definition.toml",
            RunFile::History => "history.jsonl",
            RunFile::Faults => "faults.jsonl",
            RunFile::Nodes => "nodes.jsonl",
            RunFile::Metrics => "metrics.jsonl",
            RunFile::Resources => "resources.jsonl",
            RunFile::Trace => "trace.jsonl",
            RunFile::Evidence => "evidence.json",
            RunFile::Circumstances => "circumstances.json",
            RunFile::Violation => "violation.json",
            RunFile::TestCases => "lives.json",
            RunFile::Verdict => "verdict.json",
            RunFile::Findings => "findings.json",
            RunFile::Liveness => "liveness.json",
            RunFile::Figures => "figures.json",
            RunFile::Messages => "messages.json",
            RunFile::Report => "report.html",
            RunFile::Junit => "junit.xml",
            RunFile::Anomaly => "anomaly.svg",
        }
    }

    /// Its path in the directory of this run.
    pub fn of(self, run: &Path) -> PathBuf {
        run.join(self.name())
    }

    /// Whether this run has it, plain or compressed.
    pub fn is_in(self, run: &Path) -> bool {
        self.of(run).is_file() || run.join(format!("{}.gz", self.name())).is_file()
    }
}
