//! The plan with which a stored run is repeated, in this checkout.

use std::path::Path;

use partita_stored_run::RunFile;

use crate::plan::{Plan, RunRequest};
use crate::run::job::Source;

/// Also returns where a job gets that plan from.
///
/// A run's copy of its definition names the folder in which it ran. So for a run from another [checkout](crate::os::checkout), the
/// definition and the programs at the same places in the working directory count instead.
///
/// # Errors
/// When the plan or that definition can't be read, or they don't fit each other.
pub(crate) fn read(run: &Path) -> anyhow::Result<(Plan, Source)> {
    let file = RunFile::Plan.of(run);
    let plan = Plan::read(&file)?;
    // A plan can be run whatever has become of the other files.
    let origin = partita_stored_run::open(run).ok();
    let Some(origin) = origin.and_then(|it| it.evidence.origin) else {
        return Ok((plan, Source::PlanFile(file)));
    };
    let stored = plan.to_request();
    let mut here = RunRequest {
        target: origin.definition.clone().unwrap_or_else(|| stored.target.clone()),
        checkout: Some(origin.checkout),
        ..stored.clone()
    };
    here.follow_checkout();
    if Some(&here.target) == origin.definition.as_ref() {
        // The copy outlasts an edit of the original.
        here.target.clone_from(&stored.target);
    }
    match here == stored {
        true => Ok((plan, Source::PlanFile(file))),
        false => Ok((Plan::of(here.clone())?, Source::Plan(Box::new(here)))),
    }
}
