//! Finds the reasons to think that a violation of a run may not be the system's.

use std::time::Duration;

use partita_stored_run::CheckKind;
use partita_stored_run::evidence::Doubt;

use super::{Case, out_of_room};

/// In the order in which they are applied.
pub(super) fn all(run: &Case<'_>) -> Vec<Doubt> {
    let evidence = run.evidence;
    // Neither a full store nor a slow machine makes a node deny its data.
    let may_be_late = !evidence.recovery.is_data_gone();
    let seen = [
        evidence.exits.were_cancelled.then_some(Doubt::Cancelled),
        evidence.exits.disturbance.clone().map(Doubt::Disturbed),
        out_of_room::doubt(&evidence.expected, run.history).filter(|_| may_be_late),
        unpromised_kill(run),
        standstill(run).filter(|_| may_be_late),
    ];
    Vec::from_iter(seen.into_iter().flatten().chain(evidence.doubts.clone()))
}

/// It concerns each violation that is not known to have come first.
fn unpromised_kill(run: &Case<'_>) -> Option<Doubt> {
    let kill = run.evidence.unpromised_kill.as_ref()?;
    let logged = run.evidence.logs.errors.first();
    let times = [
        (CheckKind::Processes, run.evidence.exits.first),
        (CheckKind::Assertions, run.evidence.watched.assertion_failed),
        (CheckKind::Logs, logged.and_then(|it| it.time)),
    ];
    let earlier = (times.into_iter()).filter(|it| it.1.is_some_and(|time| time < kill.time));
    Some(Doubt::UnpromisedKill {
        preface: kill.may_explain(""),
        earlier: earlier.map(|it| it.0).collect(),
    })
}

/// With most of its time left, a correct cluster recovers all the same.
fn standstill(&Case { evidence, .. }: &Case<'_>) -> Option<Doubt> {
    let after_load = (evidence.nodes.standstills.iter()).filter(|it| it.end >= evidence.load.end());
    let lost = Duration::from_nanos(after_load.map(|it| it.end - it.start).sum());
    (4 * lost > evidence.expected.recovery_limit).then_some(Doubt::Standstill(lost))
}
