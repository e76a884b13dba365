//! Runs the shards of a night on other machines, and merges them.

use std::path::Path;
use std::time::Duration;

use anyhow::Context;

use super::{BUILT_IN, NightOptions};
use crate::files;
use crate::night::directory::{Night, NightDir};
use crate::night::merge::merge;
use crate::remote::{Machines, Progress, Work};

/// The work of the night whose cells are those of `whole`.
pub(crate) fn work(machines: &Machines, options: &NightOptions, whole: &Night) -> anyhow::Result<Work> {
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
        command: &["matrix"],
        // The built-in one is sent too, so that no machine silently leaves out what it lacks.
        file: options.text()?.unwrap_or_else(|| BUILT_IN.to_owned()),
        options: words,
        shards: machines.shards(),
        jobs: options.jobs,
        longest: tries.fold(Duration::ZERO, Duration::saturating_add),
        is_needless: Default::default(),
    })
}

/// Makes `directory` of the shards. Until then they are beside it, where `partita merge` can find them if this process is killed.
///
/// # Errors
/// When no shard gave any result.
pub(crate) fn run(
    machines: &Machines,
    work: &Work,
    directory: &Path,
    report: &(dyn Fn(Progress<'_>) + Sync),
) -> anyhow::Result<NightDir> {
    let folder = std::path::absolute(directory)?.with_added_extension("shards");
    files::create_new(&folder).with_context(|| format!("can't create `{}`", folder.display()))?;
    let started = machines.run(work, &folder, report)?;
    let shards: anyhow::Result<_> = started.iter().map(|(_, start)| NightDir::read(start)).collect();
    let merged = shards
        .and_then(|shards| merge(shards, directory))
        .with_context(|| format!("the shards in `{}` were not merged", folder.display()))?;
    files::remove(&folder).with_context(|| format!("`{}` can't be removed", folder.display()))?;
    Ok(merged)
}
