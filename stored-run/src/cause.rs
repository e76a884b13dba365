//! `cause.json`, and what else a run directory holds about the cause of its violation.

use std::fs;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

use crate::hit::Hit;
use crate::{Run, RunFile, read_json, read_records, resources, traffic};

/// What `shrink` and `hunt` leave in the directory of the original run.
pub const SMALL_PLAN: &str = RunFile::SmallPlan.name();
/// What stands for all clients among the names of nodes.
pub const CLIENTS: &str = "clients";

/// What runs without each fault of a shrunk plan have shown.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Cause {
    /// The version of this format.
    pub format: u32,
    /// The [`digest`] of the shrunk plan. The run's own `plan.toml` has other paths and times.
    pub plan_sha256: String,
    /// In the order of their ids.
    pub established: Vec<Established>,
    /// The ids of the faults that waited for one event.
    pub pinned: Vec<u64>,
    /// In the order of time.
    pub lines: Vec<Line>,
}

/// A fault without which the plan passed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Established {
    /// Its id.
    pub fault: u64,
    /// In how many runs.
    pub passed: u64,
}

/// A log line whose like is in none of the passing runs without some fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Line {
    /// A node, or [`CLIENTS`].
    pub node: String,
    /// Microseconds since the load began.
    pub at_us: Option<i64>,
    /// Whether the log has only whole seconds. The time is then the end of that second.
    #[serde(default)]
    pub rough: bool,
    /// With secrets masked.
    pub text: String,
}

/// Identifies the text of a plan.
pub fn digest(plan: &str) -> String {
    String::from_iter(Sha256::digest(plan).iter().map(|byte| format!("{byte:02x}")))
}

/// The kept run of this run's smallest plan. Others may be left from an earlier search, or belong to another symptom.
pub fn kept_run(run: &Path) -> Option<PathBuf> {
    let small = digest(&fs::read_to_string(run.join(SMALL_PLAN)).ok()?);
    let is_kept = |folder: &PathBuf| matches!(read_json::<Cause>(&RunFile::Cause.of(folder)), Ok(Some(it)) if it.plan_sha256 == small);
    let folders = fs::read_dir(run).ok()?.flatten().map(|it| it.path());
    // A link could lead a bug report to pack files from outside the run.
    folders.filter(|it| !it.is_symlink()).filter(is_kept).max()
}

/// All of it, for one run.
#[derive(Debug, Default)]
pub struct CauseFiles {
    /// None unless shrinking has kept this run.
    pub cause: Option<Cause>,
    pub hits: Vec<Hit>,
    pub traffic: Vec<traffic::Message>,
    pub resources: Vec<resources::Sample>,
    /// The folder of the run that shrinking has made of this one.
    pub shrunk: Option<String>,
    /// What could not be read.
    pub notes: Vec<String>,
}

impl CauseFiles {
    pub fn of(run: &Run) -> CauseFiles {
        let (mut cause_files, directory) = (CauseFiles::default(), &run.directory);
        if run.plan.is_none() || directory.as_os_str().is_empty() {
            return cause_files;
        }
        match read_json(&RunFile::Cause.of(directory)) {
            Ok(cause) => cause_files.cause = cause,
            Err(error) => cause_files
                .notes
                .push(format!("The results of shrinking are left out: {error}.")),
        }
        match read_records(&RunFile::Hits.of(directory), &mut cause_files.notes) {
            Ok(hits) => cause_files.hits = hits,
            Err(error) => cause_files
                .notes
                .push(format!("The events of faults are left out: {error}.")),
        }
        match read_records(&RunFile::Resources.of(directory), &mut cause_files.notes) {
            Ok(samples) => cause_files.resources = samples,
            Err(error) => cause_files
                .notes
                .push(format!("The nodes' resources are left out: {error}.")),
        }
        match read_records(&RunFile::Traffic.of(directory), &mut cause_files.notes) {
            Ok(traffic) => cause_files.traffic = traffic,
            Err(error) => cause_files
                .notes
                .push(format!("The messages between nodes are left out: {error}.")),
        }
        cause_files.shrunk = kept_run(directory).and_then(|it| Some(it.file_name()?.to_str()?.to_owned()));
        cause_files
    }

    /// How many runs passed without this fault, if any did.
    pub fn passed_without(&self, fault: u64) -> Option<u64> {
        let mut established = self.cause.as_ref()?.established.iter();
        established
            .find(|it| it.fault == fault && it.passed > 0)
            .map(|it| it.passed)
    }

    pub fn only_hit(&self, fault: u64) -> Option<&Hit> {
        let mut hits = self.hits.iter().filter(|it| it.fault == fault);
        hits.next().filter(|_| hits.next().is_none())
    }

    /// The event that was all that this fault did. One that is not pinned may have done more than is recorded.
    pub fn pinned_hit(&self, fault: u64) -> Option<&Hit> {
        let is_pinned = self.cause.as_ref()?.pinned.contains(&fault);
        self.only_hit(fault).filter(|_| is_pinned)
    }
}
