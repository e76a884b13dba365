//! How long the recovery waits for an answer that is definite, and in a hunt whose time is over.

use std::time::{Duration, SystemTime};

use crate::run::cluster::setup::RunContext;

/// A denial must last for this part of the recovery limit. A correct node may deny its data until it has applied its log.
const DENIAL_PART: u32 = 6;
/// A wait gets this part of the recovery limit even after the end of its hunt, and at least [`LEAST`]. Most recoveries need no more.
const OVERDUE_PART: u32 = 3;
const LEAST: Duration = Duration::from_secs(10);

pub(super) fn for_denial(run: &RunContext<'_>) -> Duration {
    run.target.facts().recovery_limit / DENIAL_PART
}

/// Whether a wait that has lasted so long must end without a result, because the run's hunt is over.
pub(super) fn is_overdue(run: &RunContext<'_>, waited: Duration) -> bool {
    let limit = run.target.facts().recovery_limit;
    (LEAST.max(limit / OVERDUE_PART)..limit).contains(&waited)
        && run.plan.hunt_ends.is_some_and(|it| it <= SystemTime::now())
}
