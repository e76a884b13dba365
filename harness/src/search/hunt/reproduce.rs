//! Runs the plan of a violation again to see how often it fails, and shrinks it.

use std::path::PathBuf;
use std::time::Duration;

use partita_stored_run::RunFile;
use partita_stored_run::cause::SMALL_PLAN;

use super::directory::HuntDir;
use super::hunting::Finding;
use crate::os::output::{Kind, Output, numbered};
use crate::reproduce::shrink::{self, Options, Progress, Shrunk};
use crate::reproduce::small_run;

/// How often the schedule is run again, if there is time.
const REPLAYS: u64 = 5;
/// How often a smaller plan is tried if there was no time for that.
const TRIES: u64 = 2;

/// How a violation can be repeated.
#[derive(Default)]
pub(crate) struct Reproduction {
    /// How often the same schedule failed the same way again.
    pub(crate) hits: u64,
    /// Out of so many runs.
    pub(crate) runs: u64,
    /// The smallest plan that still fails, and its file.
    pub(crate) small: Option<(Shrunk, PathBuf)>,
}

impl Reproduction {
    /// The report to read: that of the shrunk steps, or else that of the run.
    pub(crate) fn report(&self, finding: &Finding) -> PathBuf {
        let small = self.small.as_ref().and_then(|(shrunk, _)| shrunk.report.clone());
        small.unwrap_or_else(|| RunFile::Report.of(&finding.outcome.run_dir))
    }
}

/// Runs the plan of a finding again and shrinks it, both within `time`. The hunt ran `jobs` runs at a time.
///
/// # Errors
/// When the result can't be written.
pub(crate) fn reproduce(
    finding: &Finding,
    dir: &mut HuntDir,
    time: Duration,
    jobs: usize,
    is_interrupted: &dyn Fn() -> bool,
    on_progress: &dyn Fn(Progress<'_>),
) -> anyhow::Result<Reproduction> {
    if time.is_zero() {
        return Ok(Reproduction::default());
    }
    let file = numbered(SMALL_PLAN.trim_end_matches(".toml"), |stem| {
        Output::claim(&dir.path.join(format!("{stem}.toml")), Kind::Plan, &[])
    })?;
    let options = Options {
        original: finding.outcome.run_dir.clone(),
        runs_dir: finding.outcome.run_dir.join(crate::os::files::SHRINKING),
        save: &|plan| file.write(plan),
        small_run: small_run::FOLDER,
        repeats: REPLAYS,
        tries: TRIES,
        final_runs: REPLAYS,
        jobs: shrink::jobs(jobs),
        time,
        is_interrupted,
    };
    let shrinking = shrink::shrink_to(
        &finding.case.signature,
        None,
        &finding.plan,
        &options,
        on_progress,
    );
    // Only the counts of these runs matter. Failing to remove them does not affect the finding.
    let _ = partita_stored_run::remove_scratch(&options.runs_dir);
    let shrinking = shrinking?;
    if let Some(case) = dir.corpus.cases.iter_mut().find(|it| {
        it.signature == finding.case.signature && !it.is_simulated && options.original.ends_with(&it.run)
    }) {
        shrinking.update(case, &finding.plan)?;
        case.plan = SMALL_PLAN.into();
    }
    let shrunk = shrinking.shrunk.filter(|_| shrinking.totals.tally.runs > 0);
    Ok(Reproduction {
        hits: shrinking.repeats.hits,
        runs: shrinking.repeats.runs,
        small: shrunk.map(|shrunk| (shrunk, file.path().into())),
    })
}
