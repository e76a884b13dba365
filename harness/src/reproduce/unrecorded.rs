//! Finds the failing runs that a hunt or a matrix run has made, but not recorded: it was killed, its disk was full, or the run's process
//! broke after the verdict. The rule is the same for real and simulated runs.

use std::fs;
use std::path::Path;

use partita_checker::Verdict;
use partita_stored_run::RunFile;
use partita_stored_run::evidence::Extent;

use crate::check::models_of;
use crate::ending::{self, Stage};
use crate::plan::Plan;
use crate::run::directory::tag_of;
use crate::run::subprocess::FinishedRun;

/// The runs in this folder that have a violation, the oldest first. `is_unrecorded` gets the tag and the name of each run. The tag tells
/// the caller's runs from those that a user has made or copied there.
pub(crate) fn failures(runs: &Path, is_unrecorded: impl Fn(&str, &str) -> bool) -> Vec<FinishedRun> {
    let entries = fs::read_dir(runs).into_iter().flatten().flatten();
    let names = entries.filter_map(|it| it.file_name().into_string().ok());
    let mut names =
        Vec::from_iter(names.filter(|name| tag_of(name).is_some_and(|tag| is_unrecorded(tag, name))));
    names.sort();
    let failure = |name: String| {
        let run_dir = runs.join(name);
        // If that fails, as on a disk that is still full, the verdict that is there counts.
        let _ = complete(&run_dir);
        let summary = partita_stored_run::verdict(&run_dir).ok()?;
        (summary.verdict == Verdict::Invalid).then_some(FinishedRun { run_dir, summary })
    };
    names.into_iter().filter_map(failure).collect()
}

/// Ends a run that has no report yet, if its test was over. Its verdict may be missing, or lack the explanation that names the violation.
fn complete(run: &Path) -> anyhow::Result<()> {
    if RunFile::Report.is_in(run) {
        return Ok(());
    }
    let stored = partita_stored_run::open(run)?;
    let is_over = stored.evidence.extent == Extent::Whole || RunFile::Violation.is_in(run);
    let history = match is_over && models_of(&stored).is_some() {
        true => stored.history(&mut Vec::new())?,
        // Scripts are not run here, so their verdicts stay as they are.
        false => None,
    };
    let failed = stored.verdict.filter(|it| it.verdict == Verdict::Invalid);
    match history.map(Stage::Recorded).or(failed.map(Stage::Decided)) {
        Some(stage) => ending::end(run, stage, &()).map(drop),
        None => Ok(()),
    }
}

/// The plan of such a run. Today's definition of its `target` may no longer allow it, but the run has a copy of its own.
pub(crate) fn plan(run: &Path, target: &str) -> anyhow::Result<Plan> {
    Plan::of_run(run, target).or_else(|_| Plan::read(&RunFile::Plan.of(run)))
}
