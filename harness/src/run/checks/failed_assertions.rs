//! Holds a failed assertion against the system, unless it came after a fault that the system does not promise to survive.

use partita_history::{FaultEvent, FaultOutcome, FaultPhase};

use super::Evidence;
use crate::verdict::CheckOutcome;

pub(super) fn check(run: &Evidence<'_>) -> Option<CheckOutcome> {
    let failed = run.observed.assertion_failed_ns.unwrap_or(u64::MAX);
    // A fault may take effect at any time after it has begun.
    let is_unpromised = |it: &FaultEvent| {
        let hit = &it.value.nodes;
        let mut nodes = run.plan.nodes.iter().enumerate();
        let names_none = !run.plan.nodes.iter().any(|name| hit.contains(name));
        nodes.any(|(node, name)| (names_none || hit.contains(name)) && run.plan.is_unpromised_at(&it.f, node))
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
    let fault = faults.find(|it| it.time <= failed && run.plan.is_unpromised(&it.f) && excuses(it.value.id));
    Some(match (run.observed.assertions.clone()?, fault) {
        (CheckOutcome::Invalid(said), Some(fault)) => CheckOutcome::Unknown(format!(
            "after `{}`, which the system does not promise to survive, {said}. Run it again without that fault",
            fault.f
        )),
        (outcome, _) => outcome,
    })
}
