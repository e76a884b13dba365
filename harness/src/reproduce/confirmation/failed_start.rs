//! A node that crashes at its start has a bug if the same target starts in other runs. Alone, its run can't tell that from a target that
//! never starts, and so is a failure of the harness.

use std::path::Path;

use partita_checker::Verdict;
use partita_history::History;
use partita_stored_run::Summary;

use super::rewrite;
use crate::judge;
use crate::plan::Plan;

/// Whether this run has failed in that way, and waits for another to start.
pub(crate) fn is_crash(run: &Path) -> bool {
    partita_stored_run::open(run).is_ok_and(|it| {
        it.evidence.exits.has_crashed_at_start
            && it.verdict.is_some_and(|it| it.verdict == Verdict::HarnessFailure)
    })
}

/// Whether the clients of this run have begun.
pub(crate) fn has_started(run: &Path) -> bool {
    partita_stored_run::verdict(run).is_ok_and(|it| it.time_zero_us.is_some())
}

/// Makes a violation of [such a crash](is_crash), since another run has started. Returns the new verdict.
///
/// # Errors
/// When the run's files can't be read or written.
pub(crate) fn count(run: &Path, plan: &Plan) -> anyhow::Result<Summary> {
    let summary = judge::count_crash_at_start(
        run,
        partita_stored_run::verdict(run)?,
        plan.expected(&History::default()),
    )?;
    rewrite(run, &summary)?;
    Ok(summary)
}
