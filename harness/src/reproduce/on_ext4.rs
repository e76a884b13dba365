//! Finds out whether a violation on strict disks shows under the rules of ext4 too.

use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::ensure;
use partita_checker::Verdict;
use partita_history::counted;
use partita_stored_run::{RunFile, Summary};

use crate::judge::violations;
use crate::plan::Plan;
use crate::run::job::Job;
use crate::run::subprocess;

/// In a run's directory, the folder of the run that has shown it.
const FOLDER: &str = "ext4";
/// One run loses all that was not synced, and the others a part.
const RUNS_MIN: u64 = 2;
const RUNS_MAX: u64 = 12;
/// No run beyond the minimum begins after this time.
const TIME: Duration = Duration::from_secs(10);
/// A longer run is not repeated, since its report waits for that.
pub(super) const DURATION_MAX_MS: u64 = 120_000;

/// The fact about the violation of this run, which had strict disks.
pub(super) fn confirm(run: &Path, is_cancelled: &dyn Fn() -> bool) -> String {
    try_it(run, is_cancelled).unwrap_or_else(|error| format!("not known: {error:#}"))
}

fn try_it(run: &Path, is_cancelled: &dyn Fn() -> bool) -> anyhow::Result<String> {
    let first: Summary = partita_stored_run::verdict(run)?;
    ensure!(
        first.duration_ms <= DURATION_MAX_MS,
        "the run is too long to repeat; shrink it, and run the small plan"
    );
    // The file has the faults as they really came.
    let plan = Plan::read(&RunFile::Plan.of(run))?;
    let (folder, began, mut runs, mut passes) = (run.join(FOLDER), Instant::now(), 0, 0);
    while runs < RUNS_MIN || runs < RUNS_MAX && began.elapsed() < TIME {
        let mut request = plan.to_request();
        request.single_out_failed_test_case();
        request.put_on_ext4(runs);
        let plan = Plan::of(request)?;
        ensure!(
            !plan.has_strict_disks(),
            "the plan does not list the faults that struck"
        );
        ensure!(!is_cancelled(), "it was interrupted");
        let outcome = subprocess::run(&plan, &folder, Job::default(), Duration::MAX, is_cancelled)?;
        ensure!(!is_cancelled(), "it was interrupted");
        ensure!(outcome.verdict != Verdict::HarnessFailure, "{}", outcome.reason);
        if outcome.verdict == Verdict::Invalid {
            let is_same = violations::is_repeated((run, &first), (&outcome.run_dir, &outcome.summary));
            let what = if is_same {
                "this kind of violation too"
            } else {
                "another violation"
            };
            return Ok(format!(
                "the rules of ext4 show {what}; see the folder {FOLDER} of this run"
            ));
        }
        let _ = partita_stored_run::remove_scratch(&folder);
        runs += 1;
        passes += u64::from(outcome.verdict == Verdict::Valid);
    }
    ensure!(
        passes > 0,
        "{runs} runs under the rules of ext4 were neither valid nor invalid"
    );
    Ok(format!(
        "the rules of ext4 did not show it in {} of the same plan. It may need another file system, or a rarer loss",
        counted(passes, "run")
    ))
}
