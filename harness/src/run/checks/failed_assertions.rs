//! Holds a failed assertion against the system, unless it came after a fault that the system does not promise to survive.

use partita_history::{FaultOutcome, FaultPhase};

use super::Evidence;
use crate::verdict::CheckOutcome;

pub(super) fn check(run: &Evidence<'_>) -> Option<CheckOutcome> {
    let failed = run.observed.assertion_failed_ns.unwrap_or(u64::MAX);
    // A fault may take effect at any time after it has begun.
    let took_effect = |id| {
        let mut events = run.history.faults.iter().map(|event| &event.value);
        events.any(|it| {
            it.id == id && it.phase == FaultPhase::Injected && it.outcome != Some(FaultOutcome::Skipped)
        })
    };
    let mut faults = run.history.faults.iter();
    let fault =
        faults.find(|it| it.time <= failed && run.plan.is_unpromised(&it.f) && took_effect(it.value.id));
    Some(match (run.observed.assertions.clone()?, fault) {
        (CheckOutcome::Invalid(said), Some(fault)) => CheckOutcome::Unknown(format!(
            "after `{}`, which the system does not promise to survive, {said}. Run it again without that fault",
            fault.f
        )),
        (outcome, _) => outcome,
    })
}
