//! The earlier results of a hunt, and which commit each has tested.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::SystemTime;

use humantime::format_rfc3339_seconds;
use partita_checker::Verdict;
use partita_history::printable;
use serde::{Deserialize, Serialize};

/// How many nights a hunt keeps.
pub(crate) const NIGHTS_MAX: usize = 30;

/// A hunt from its start, or from when it was resumed, to its result.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Night {
    /// In UTC.
    pub(crate) started: String,
    /// The commit of the checkout with the definition, or else with the working directory.
    pub(crate) commit: Option<String>,
    /// Whether files of that commit were changed.
    pub(crate) has_changes: bool,
    /// What it has not taken over from the night before, and why.
    pub(crate) reset: Option<String>,
    pub(crate) verdict: Verdict,
    pub(crate) reason: String,
}

impl Night {
    /// A night that begins now. `definition` is the folder of the target's definition, if it has one.
    pub(crate) fn begin(definition: Option<PathBuf>) -> Night {
        let folder = definition.unwrap_or_else(|| ".".into());
        // A CI job's image may have no Git.
        let of_job = || {
            ["GITHUB_SHA", "CI_COMMIT_SHA"]
                .iter()
                .find_map(|it| std::env::var(it).ok())
        };
        let changes = git(&folder, &["status", "--porcelain", "--untracked-files=no"]);
        Night {
            started: format_rfc3339_seconds(SystemTime::now()).to_string(),
            commit: git(&folder, &["rev-parse", "HEAD"]).or_else(of_job),
            has_changes: changes.is_some_and(|it| !it.is_empty()),
            ..Night::default()
        }
    }

    /// `1a2b3c4d5e6f with changes`
    pub(crate) fn checkout(&self) -> String {
        let changes = if self.has_changes { " with changes" } else { "" };
        (self.commit.as_ref()).map_or("unknown".into(), |it| format!("{:.12}{changes}", printable(it)))
    }

    /// When it began, and what it has tested, as a sentence.
    pub(crate) fn line(&self) -> String {
        match self.commit {
            Some(_) => format!(
                "Started at {}, in a checkout of commit {}.",
                self.started,
                self.checkout()
            ),
            None => format!(
                "Started at {}. The commit that was tested is unknown.",
                self.started
            ),
        }
    }
}

fn git(folder: &Path, arguments: &[&str]) -> Option<String> {
    let mut git = Command::new("git");
    // It must not refresh the user's index.
    git.arg("--no-optional-locks").args(arguments).current_dir(folder);
    let output = git.stdin(Stdio::null()).output().ok()?;
    (output.status.success()).then(|| String::from_utf8_lossy(&output.stdout).trim().to_owned())
}
