//! `circumstances.json`: what later commands must know of a run, and its history does not say. Times are on the run's clock.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::Context;
use partita_history::{clock, printable};
use partita_stored_run::RunFile;
use serde::{Deserialize, Serialize};

use crate::os::files;
use crate::verdict::Site;

/// How the message of a race begins. Its functions are those of the two accesses, and not one stack.
pub(crate) const RACE: &str = "data race";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Circumstances {
    /// What the cluster got before each key. Results may have it too.
    pub(crate) key_prefix: String,
    pub(crate) unpromised_kill: Option<UnpromisedKill>,
    /// Only if work may still have been in flight then.
    pub(crate) final_reads_began: Option<u64>,
    pub(crate) replicas_differ_since: Option<u64>,
    /// For each node, the first exit or panic of each signature.
    pub(crate) crashes: Vec<Crash>,
    /// Whether the cluster did not start because of one of those, which no program intends: it left a stack trace, or a signal.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_crashed_at_start: bool,
    /// How the system has refused padded values before the load. A hunt then goes on with small ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) refused_values: Option<String>,
    /// The first of each signature, in the order of time.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) logged_errors: Vec<LoggedError>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub(crate) broken_invariants: Vec<BrokenInvariant>,
    /// By the name of an invariant: the first step that breaks it unless the design allows for that.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) doubtful_steps: BTreeMap<String, String>,
    /// By the name of a check: its first violation, if none of the lists above has that.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) sites: BTreeMap<String, Site>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) traced: Option<Traced>,
    #[serde(skip_serializing_if = "ReachedGroups::is_empty")]
    pub(crate) groups: ReachedGroups,
    /// Whether the cluster has not recovered only because a replica stays behind.
    pub(crate) is_replica_behind: bool,
    /// The nodes that stayed behind, although only a minority of others had crashed.
    pub(crate) lagging_survivors: Vec<String>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Crash {
    /// Empty in the runs of earlier versions.
    #[serde(default)]
    pub(crate) node: String,
    pub(crate) time: Option<u64>,
    /// The line that says best why. Suppressions of earlier versions go by it.
    pub(crate) last_words: String,
    /// Whether a sanitizer has ended it, whose report is among the logged errors.
    #[serde(default)]
    pub(crate) is_reported: bool,
    /// Whether it is a panic by which the process was not seen to end.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_only_logged: bool,
    pub(crate) message: String,
    pub(crate) functions: Vec<String>,
    /// If earlier versions missed its stack trace: the message that they gave it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) former_message: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub(crate) stack: String,
}

/// The named groups of one run, or of several.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ReachedGroups {
    pub(crate) all: BTreeSet<String>,
    /// Those whose position rose by more than their elections explain.
    pub(crate) written: BTreeSet<String>,
    /// Those that a fault has drawn.
    pub(crate) drawn: BTreeSet<String>,
}

/// What the trace has shown after the cluster's first election. A count is `None` if the trace lacks its events.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Traced {
    pub(crate) elections: Option<u64>,
    /// Terms with several candidates.
    pub(crate) contested_elections: Option<u64>,
    pub(crate) truncations: Option<u64>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct BrokenInvariant {
    pub(crate) name: String,
    pub(crate) story: String,
    /// Those of the trace that show it.
    #[serde(default)]
    pub(crate) lines: Vec<u64>,
    #[serde(default)]
    pub(crate) site: Site,
}

/// A sanitizer's report, or a forbidden line.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct LoggedError {
    pub(crate) node: String,
    pub(crate) time: Option<u64>,
    /// Its name; `None` for a forbidden line.
    pub(crate) sanitizer: Option<String>,
    /// The kind of the report, or the pattern that the line matches.
    pub(crate) message: String,
    pub(crate) functions: Vec<String>,
    /// Its most telling lines.
    pub(crate) quote: String,
}

impl LoggedError {
    /// What it is and where, the same on every node.
    pub(crate) fn name(&self) -> String {
        match (&self.sanitizer, &self.functions[..]) {
            (None, _) => format!("a line that matches `{}`", self.message),
            (_, []) => self.message.clone(),
            (_, functions) => {
                let between = if self.message.starts_with(RACE) {
                    "` and `"
                } else {
                    "`, called from `"
                };
                format!("{} in `{}`", self.message, functions.join(between))
            }
        }
    }

    pub(crate) fn headline(&self) -> String {
        let (node, name) = (printable(&self.node), self.name());
        match &self.sanitizer {
            Some(sanitizer) => format!("{sanitizer} on {node} reports: {name}"),
            None => format!("{node} logged {name}, which the definition forbids"),
        }
    }
}

/// The first kill of a node that did not stop in time, and that does not promise to survive a kill.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct UnpromisedKill {
    pub(crate) node: String,
    /// On the run's clock.
    pub(crate) time: u64,
}

impl Circumstances {
    /// A run that was killed may have no such file, and most runs of earlier versions have none.
    pub(crate) fn read(run: &Path) -> anyhow::Result<Circumstances> {
        match RunFile::Circumstances.of(run) {
            file if file.exists() => files::read_json(&file),
            _ => Ok(Circumstances::default()),
        }
    }

    /// Adds to those of a run that goes on. They are stored at once, since even a run that is killed needs them.
    pub(crate) fn amend(run: &Path, change: impl FnOnce(&mut Circumstances)) -> anyhow::Result<()> {
        let mut known = Circumstances::read(run)?;
        change(&mut known);
        known.write(run)
    }

    pub(crate) fn write(&self, run: &Path) -> anyhow::Result<()> {
        std::fs::write(RunFile::Circumstances.of(run), serde_json::to_vec(self)?)
            .with_context(|| format!("can't write `{}`", RunFile::Circumstances.name()))
    }
}

impl UnpromisedKill {
    /// The reason for *unknown*, from that for a violation.
    pub(crate) fn may_explain(&self, violation: &str) -> String {
        format!(
            "{} did not stop in time, so Partita killed it at {}. It does not promise to survive a kill, which may explain this: {violation}",
            printable(&self.node),
            clock(self.time, 3)
        )
    }
}
