//! Runs the shards of a matrix run or a hunt on other machines, and fetches their results as they appear.
//!
//! A shard is an ordinary `partita matrix --shard` or `partita hunt --shard`. Beside it runs the hidden command `send-shard`, which
//! [sends](send_results) its directory to standard output while it grows. We [receive](receive_results) that through the user's own
//! [`ssh`] or [Kubernetes](kubernetes_job) command. Over ssh, [the user's files](sent_files) go along. The start,
//! the heartbeats and the explanation of a failure are those of the nemesis's agents.

mod job_manifest;
mod kubernetes_job;
mod receive_results;
pub(crate) mod send_results;
mod sent_files;
mod ssh;

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

pub(crate) use self::sent_files::SentFiles;
use crate::results::shards::{Placement, SHARDS_MAX, Shard};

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
    /// Change the Job by this file, as `kubectl patch` does: for memory, labels, tolerations, pull secrets and the like
    #[arg(long, value_name = "FILE", requires = "kubernetes", conflicts_with_all = ["resume", "shard", "linger", "on"])]
    job_patch: Option<PathBuf>,
}

/// What came of the shards.
pub(crate) struct Fetched {
    /// The directories that something was fetched into, each with the number of its shard. A shard that was started again has several.
    pub(crate) starts: Vec<(u64, PathBuf)>,
    pub(crate) placements: Vec<Placement>,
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
    /// The files that it names.
    pub(crate) sent: SentFiles,
    /// Further options, without the directory and the shard.
    pub(crate) options: Vec<String>,
    pub(crate) shards: u64,
    pub(crate) jobs: Option<u16>,
    /// How long one machine can take.
    pub(crate) longest: Duration,
    /// Set it to end the shards that still run.
    pub(crate) is_cancelled: AtomicBool,
}

impl Machines {
    pub(crate) fn are_remote(&self) -> bool {
        !self.on.is_empty() || self.kubernetes.is_some()
    }

    /// Whether definitions and programs are sent to them. A Job has its own in its image.
    pub(crate) fn get_files(&self) -> bool {
        !self.on.is_empty()
    }

    pub(crate) fn shards(&self) -> u64 {
        if self.on.is_empty() {
            self.shards
        } else {
            self.on.len() as u64
        }
    }

    /// The Job that would do the work, as JSON; none without `--kubernetes`.
    ///
    /// # Errors
    /// When the patch can't be applied.
    pub(crate) fn job(&self, work: &Work) -> anyhow::Result<Option<serde_json::Value>> {
        let job = self
            .kubernetes
            .as_ref()
            .map(|image| job_manifest::job(work, image));
        match (job, &self.job_patch) {
            (Some(job), Some(patch)) => job_manifest::patched(&job, patch).map(Some),
            (job, _) => Ok(job),
        }
    }

    /// Does the work, by its [Job](Machines::job) if it has one, and fetches the shards into `folder`.
    ///
    /// # Errors
    /// When no shard gave any result.
    pub(crate) fn run(
        &self,
        work: &Work,
        job: Option<&serde_json::Value>,
        folder: &Path,
        report: Report<'_>,
    ) -> anyhow::Result<Fetched> {
        // Shards that we end lose their connections.
        let report = |progress: Progress<'_>| match progress {
            Progress::Note(_) if work.is_cancelled.load(Relaxed) => {}
            progress => report(progress),
        };
        let fetched = match job {
            Some(job) => kubernetes_job::run(work, job, folder, &report),
            None => ssh::run(work, &self.on, folder, &report),
        };
        // This removes it only if nothing has arrived.
        let _ = std::fs::remove_dir(folder);
        let mut fetched = fetched?;
        fetched.starts.retain(|(_, start)| send_results::has_begun(start));
        if fetched.starts.is_empty() {
            let why = match fetched.placements.iter().find(|it| it.failure.is_some()) {
                Some(first) => format!(
                    ", such as shard {}",
                    Placement::with_failure(&fetched.placements, first.shard)
                ),
                None => "; the lines above say why".to_owned(),
            };
            anyhow::bail!("no shard could be started{why}");
        }
        Ok(fetched)
    }
}

impl Work {
    /// The words that all shards have, if they find the file under this name.
    fn arguments(&self, file: &str) -> Vec<String> {
        let command = self.command.iter().copied().chain([file]).map(str::to_owned);
        let confirmation = crate::plan::data_loss::option().map(str::to_owned);
        command
            .chain(self.options.iter().cloned())
            .chain(confirmation)
            .collect()
    }

    fn shard(&self, index: usize) -> Shard {
        Shard {
            number: index as u64 + 1,
            of: self.shards,
        }
    }
}
