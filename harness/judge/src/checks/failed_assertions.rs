//! Holds a failed assertion against the system, unless it came after a fault that the system does not promise to survive.

use partita_history::{FaultEvent, FaultOutcome, FaultPhase};
use partita_stored_run::CheckOutcome;

use super::Case;

pub(super) fn check(run: &Case<'_>) -> Option<CheckOutcome> {
    let (nodes, unpromised) = (&run.evidence.run.nodes, &run.evidence.expected.faults.unpromised);
    let failed = run.evidence.watched.assertion_failed.unwrap_or(u64::MAX);
    // A fault may take effect at any time after it has begun.
    let is_unpromised = |it: &FaultEvent| {
        let hit = &it.value.nodes;
        let names_none = !nodes.iter().any(|name| hit.contains(name));
        let mut excused = unpromised.get(&it.f).into_iter().flatten();
        excused.any(|name| names_none || hit.contains(name))
    };
    let excuses = |id| {
        let mut own = run.history.faults.iter().filter(|it| it.value.id == id);
        own.any(|it| {
            it.value.phase == FaultPhase::Injected
                && it.value.outcome != Some(FaultOutcome::Skipped)
                && is_unpromised(it)
        })
    };
    let mut faults = run.history.faults.iter();
    let fault = faults.find(|it| it.time <= failed && unpromised.contains_key(&it.f) && excuses(it.value.id));
    Some(match (run.evidence.watched.assertions.clone()?, fault) {
        (CheckOutcome::Invalid(said), Some(fault)) => CheckOutcome::Unknown(format!(
            "after `{}`, which the system does not promise to survive, {said}. Run it again without that fault",
            fault.f
        )),
        (outcome, _) => outcome,
    })
}
