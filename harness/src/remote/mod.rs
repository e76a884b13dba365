//! Runs the shards of a night or a hunt on other machines, and fetches their results as they appear.
//!
//! A shard is an ordinary `partita matrix --shard` or `partita hunt --shard`. Beside it runs the hidden command `send-shard`, which
//! [sends](send_results) its directory to standard output while it grows. We [receive](receive_results) that through the user's own
//! [`ssh`] or [Kubernetes](kubernetes_job) command.

mod kubernetes_job;
mod receive_results;
pub(crate) mod send_results;
mod ssh;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use crate::night::shard::{SHARDS_MAX, Shard};

/// Where the shards run.
#[derive(clap::Args)]
pub(crate) struct Machines {
    /// Run one shard on each of these machines, over ssh, and merge the results
    #[arg(long, value_name = "HOST,...", value_delimiter = ',', conflicts_with_all = ["resume", "shard", "linger", "kubernetes"])]
    on: Vec<String>,
    /// Run the shards as a Job in kubectl's current context, in this image of Partita, and merge the results. With --dry-run,
    /// print the Job
    #[arg(long, value_name = "IMAGE", conflicts_with_all = ["resume", "shard", "linger"])]
    kubernetes: Option<String>,
    /// How many shards the Job has
    #[arg(long, requires = "kubernetes", conflicts_with_all = ["resume", "shard", "linger", "on"], default_value = "4", value_parser = clap::value_parser!(u64).range(1..=SHARDS_MAX))]
    shards: u64,
}

/// What happens while shards run.
pub(crate) enum Progress<'a> {
    Note(String),
    /// A file of this shard has arrived, other than one of a run: its name and its text.
    Arrived(u64, &'a Path, &'a str),
}

type Report<'r> = &'r (dyn Fn(Progress<'_>) + Sync);

/// What all shards are to do.
pub(crate) struct Work {
    /// The command, up to the name of a file; and the text of that file.
    pub(crate) command: &'static [&'static str],
    pub(crate) file: String,
    /// Further options, without the directory and the shard. None needs quotes.
    pub(crate) options: Vec<String>,
    pub(crate) shards: u64,
    pub(crate) jobs: Option<u16>,
    /// How long one machine can take.
    pub(crate) longest: Duration,
    /// Set it to end the shards that still run.
    pub(crate) is_needless: Arc<AtomicBool>,
}

impl Machines {
    pub(crate) fn are_remote(&self) -> bool {
        !self.on.is_empty() || self.kubernetes.is_some()
    }

    pub(crate) fn shards(&self) -> u64 {
        if self.on.is_empty() {
            self.shards
        } else {
            self.on.len() as u64
        }
    }

    /// The Job that would do the work, as JSON; none without `--kubernetes`.
    pub(crate) fn job(&self, work: &Work) -> Option<serde_json::Value> {
        self.kubernetes
            .as_ref()
            .map(|image| kubernetes_job::job(work, image))
    }

    /// Does the work. Returns the directories in `folder` that something was fetched into, each with the number of its shard. A shard
    /// that was started again has several.
    ///
    /// # Errors
    /// When no shard gave any result.
    pub(crate) fn run(
        &self,
        work: &Work,
        folder: &Path,
        report: Report<'_>,
    ) -> anyhow::Result<Vec<(u64, PathBuf)>> {
        // Shards that we end lose their connections.
        let report = |progress: Progress<'_>| match progress {
            Progress::Note(_) if work.is_needless.load(Relaxed) => {}
            progress => report(progress),
        };
        let fetched = match &self.kubernetes {
            Some(image) => kubernetes_job::run(work, image, folder, &report),
            None => ssh::run(work, &self.on, folder, &report),
        };
        // This removes it only if nothing has arrived.
        let _ = std::fs::remove_dir(folder);
        let mut started = fetched?;
        started.retain(|(_, start)| send_results::has_begun(start));
        anyhow::ensure!(
            !started.is_empty(),
            "no shard could be started; the lines above say why"
        );
        Ok(started)
    }
}

impl Work {
    fn shard(&self, index: usize) -> Shard {
        Shard {
            number: index as u64 + 1,
            of: self.shards,
        }
    }
}
