//! Runs the shards of a matrix run on other machines, and merges them.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use toml::{Table, Value};

use super::{BUILT_IN, MatrixOptions};
use crate::os::files;
use crate::remote::{Machines, Progress, SentFiles, Work};
use crate::results::matrix::merge::merge;
use crate::results::matrix::{MatrixDir, MatrixRun};

/// The work of the matrix run whose tests are those of `whole`.
pub(crate) fn work(machines: &Machines, options: &MatrixOptions, whole: &MatrixRun) -> anyhow::Result<Work> {
    let mut words = vec![format!("--seed={}", options.seed)];
    words.extend(
        options
            .time_budget
            .map(|time| format!("--time-budget={}ms", time.as_millis())),
    );
    let tries = whole.tests.iter().map(|test| {
        let tries = test.tries.len() as u32 + if test.canary.is_some() { 0 } else { whole.retries };
        crate::run::subprocess::timeout(Duration::from_millis(test.load_ms))
            .saturating_add(Duration::from_millis(whole.shrink_time_ms))
            .saturating_mul(tries)
    });
    // The built-in one is sent too, so that no machine silently leaves out what it lacks.
    let mut file = options.text()?.unwrap_or_else(|| BUILT_IN.to_owned());
    let mut sent = SentFiles::default();
    if machines.get_files() {
        file = with_sent_files(options.path(), &file, &mut sent)?;
    }
    Ok(Work {
        command: &["matrix"],
        file,
        sent,
        options: words,
        shards: machines.shards(),
        jobs: options.jobs,
        longest: tries.fold(Duration::ZERO, Duration::saturating_add),
        is_cancelled: Default::default(),
    })
}

/// The text of the matrix at `path`, with the paths that its definitions and programs have once they are sent.
fn with_sent_files(path: &Path, text: &str, sent: &mut SentFiles) -> anyhow::Result<String> {
    fn items(list: Option<&mut Value>) -> impl Iterator<Item = &mut Value> {
        list.and_then(Value::as_array_mut).into_iter().flatten()
    }
    let original: Table = toml::from_str(text)?;
    let mut matrix = original.clone();
    for runs in items(matrix.get_mut("runs")) {
        for target in items(runs.get_mut("targets")) {
            if let Value::String(target) = target {
                *target = sent.add_target(path.parent().unwrap_or(path), target)?;
            }
        }
        for workload in items(runs.get_mut("workloads")) {
            if let Value::String(workload) = workload
                && crate::script::is_path(workload)
            {
                *workload = sent.add_script(&path.with_file_name(&*workload))?;
            }
        }
        if let Some(Value::String(options)) = runs.get_mut("options") {
            let mut words = Vec::from_iter(options.split_whitespace().map(str::to_owned));
            sent.add_programs(&mut words)?;
            ensure!(
                !words.iter().any(|word| word.contains(char::is_whitespace)),
                "{}: the program in `{options}` can't be sent, because its full path has a space: move it",
                path.display()
            );
            if !options.split_whitespace().eq(&words) {
                *options = words.join(" ");
            }
        }
    }
    Ok(if matrix == original {
        text.to_owned()
    } else {
        toml::to_string(&matrix)?
    })
}

/// Makes `directory` of the shards. Until then they are beside it, where `partita merge` can find them if this process is killed.
///
/// # Errors
/// When no shard gave any result.
pub(crate) fn run(
    machines: &Machines,
    work: &Work,
    job: Option<&serde_json::Value>,
    directory: &Path,
    report: &(dyn Fn(Progress<'_>) + Sync),
) -> anyhow::Result<MatrixDir> {
    let folder = std::path::absolute(directory)?.with_added_extension("shards");
    files::create_new(&folder).with_context(|| format!("can't create `{}`", folder.display()))?;
    let fetched = machines.run(work, job, &folder, report)?;
    let shards: anyhow::Result<_> = fetched
        .starts
        .iter()
        .map(|(_, start)| MatrixDir::read(start))
        .collect();
    let merged = shards
        .and_then(|shards| merge(shards, fetched.placements, directory))
        .with_context(|| format!("the shards in `{}` were not merged", folder.display()))?;
    // A shard that was lost may have sent a failed run, but not the result that names it.
    if merged.matrix.merged.missing().is_none() {
        partita_stored_run::remove_scratch(&folder)
            .with_context(|| format!("`{}` can't be removed", folder.display()))?;
    }
    Ok(merged)
}
