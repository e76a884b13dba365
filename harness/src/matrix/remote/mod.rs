//! Runs the shards of a night on other machines, fetches each cell's result as it ends, and merges them.
//!
//! A shard is an ordinary `partita matrix --shard`. Beside it runs the hidden command `send-shard`, which [`send`]s its directory
//! to standard output while it grows. We [`receive`] that through the user's own [`ssh`] or [`kubernetes`] command.

mod kubernetes;
mod receive;
pub(crate) mod send;
mod ssh;

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, bail};

use super::{BUILT_IN, NightOptions};
use crate::files;
use crate::night::cell::CellResult;
use crate::night::directory::{FILE, Night, NightDir};
use crate::night::merge::merge;
use crate::night::shard::{SHARDS_MAX, Shard};

/// Where the shards of a night run.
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

/// What the user is told while shards run.
pub(crate) enum Progress<'a> {
    Note(String),
    /// A cell of this shard has ended.
    Cell(u64, &'a CellResult),
}

type Report<'r> = &'r (dyn Fn(Progress<'_>) + Sync);

/// What all shards are to do.
struct Work {
    /// The text of the matrix. The built-in one is sent too, so that no machine silently leaves out what it lacks.
    matrix: String,
    /// The options of `matrix`, without the file, the directory and the shard.
    options: Vec<String>,
    shards: u64,
    jobs: Option<u16>,
    /// How long the whole night can take on one machine.
    longest: Duration,
}

impl Machines {
    pub(crate) fn are_remote(&self) -> bool {
        !self.on.is_empty() || self.kubernetes.is_some()
    }

    fn work(&self, options: &NightOptions, whole: &Night) -> anyhow::Result<Work> {
        let mut words = vec![format!("--seed={}", options.seed)];
        words.extend(
            options
                .time_budget
                .map(|time| format!("--time-budget={}ms", time.as_millis())),
        );
        let tries = whole.cells.iter().map(|cell| {
            let tries = cell.tries.len() as u32 + if cell.canary.is_some() { 0 } else { whole.retries };
            crate::run_subprocess::timeout(Duration::from_millis(cell.load_ms)).saturating_mul(tries)
        });
        Ok(Work {
            matrix: options.text()?.unwrap_or_else(|| BUILT_IN.to_owned()),
            options: words,
            shards: if self.on.is_empty() {
                self.shards
            } else {
                self.on.len() as u64
            },
            jobs: options.jobs,
            longest: tries.fold(Duration::ZERO, Duration::saturating_add),
        })
    }

    /// The Job that would run the night, as JSON; none without `--kubernetes`.
    pub(crate) fn job(
        &self,
        options: &NightOptions,
        whole: &Night,
    ) -> anyhow::Result<Option<serde_json::Value>> {
        let work = self.work(options, whole)?;
        Ok(self
            .kubernetes
            .as_ref()
            .map(|image| kubernetes::job(&work, image)))
    }

    /// Runs the night whose cells are those of `whole`, and makes `directory` of its shards. Until then they are beside it, where
    /// `partita merge` can find them if this process is killed.
    ///
    /// # Errors
    /// When no shard gave any result.
    pub(crate) fn run(
        &self,
        options: &NightOptions,
        whole: &Night,
        directory: &Path,
        report: Report<'_>,
    ) -> anyhow::Result<NightDir> {
        let work = self.work(options, whole)?;
        let folder = std::path::absolute(directory)?.with_added_extension("shards");
        let created = std::fs::create_dir_all(folder.parent().unwrap_or(&folder))
            .and_then(|()| std::fs::create_dir(&folder));
        created.with_context(|| format!("can't create `{}`", folder.display()))?;
        let fetched = match &self.kubernetes {
            Some(image) => kubernetes::run(&work, image, &folder, report),
            None => ssh::run(&work, &self.on, &folder, report),
        };
        // This removes it only if nothing has arrived.
        let _ = std::fs::remove_dir(&folder);
        let mut started = fetched?;
        started.retain(|start| start.join(FILE).exists());
        if started.is_empty() {
            bail!("no shard could be started; the lines above say why");
        }
        let shards: anyhow::Result<_> = started.iter().map(|start| NightDir::read(start)).collect();
        let merged = shards
            .and_then(|shards| merge(shards, directory))
            .with_context(|| format!("the shards in `{}` were not merged", folder.display()))?;
        files::remove(&folder).with_context(|| format!("`{}` can't be removed", folder.display()))?;
        Ok(merged)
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
