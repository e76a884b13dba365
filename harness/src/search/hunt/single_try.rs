//! Tries the plan of a finding outside a hunt, by the rules of its [replays](super::replays).

use std::path::Path;
use std::time::Duration;

use super::one_run;
use super::replays::{for_try, tries};
use crate::plan::Plan;
use crate::reproduce::confirmation::{Confirmation, InHunt};
use crate::run::job::Job;
use crate::run::subprocess::FinishedRun;
use crate::triage::Case;
use crate::triage::known::Suppression;

/// The time for the repeats of a late recovery, which a busy machine may have caused.
const REPEAT_TIME: Duration = Duration::from_secs(60);

/// Makes the try with this number. Returns the run, and whether it has shown the finding, if it could have.
///
/// # Errors
/// When the run breaks.
pub(crate) fn make(
    case: &Case,
    plan: &Plan,
    number: u64,
    suppressions: &[Suppression],
    runs: &Path,
) -> anyhow::Result<(FinishedRun, Option<bool>)> {
    let plan = &for_try(plan, number)?;
    let ended = one_run::run_job(plan, Job::default(), runs, &|| false);
    let (mut outcome, _, result) = ended.map_err(|it| it.error)?;
    let confirmation = Confirmation {
        run: &outcome.run_dir,
        plan,
        departures: None,
        suppressions,
        time_in_hunt: Some(REPEAT_TIME),
        is_cancelled: &|| false,
    };
    let confirmed = confirmation.make_later(|it| it.in_hunt == InHunt::Each, |_| {})?;
    outcome.summary = confirmed.summary;
    let tried = tries(std::slice::from_ref(case), &[0], plan, &outcome, &result)?;
    Ok((outcome, tried.into_iter().next().and_then(|it| it.1.ok())))
}
