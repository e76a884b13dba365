//! There is no pass if a fault may still be in force.
//!
//! A probe often can't confirm a healing because another fault has struck meanwhile. That is harmless for links, processes, clocks and
//! disks, which the recovery probes once more. For members and for the user's faults, only their own last probe can tell.

use std::collections::BTreeMap;

use partita_history::{FaultOutcome, FaultPhase, clock, printable};
use partita_stored_run::CheckOutcome;
use partita_stored_run::evidence::expected::Probe;

use super::Case;

pub(super) fn check(
    &Case {
        evidence, history, ..
    }: &Case<'_>,
) -> Option<CheckOutcome> {
    let mut last = BTreeMap::new();
    for event in history
        .faults
        .iter()
        .filter(|it| it.value.phase == FaultPhase::Healed)
    {
        let nodes = match evidence.expected.faults.probes.get(&event.f) {
            Some(Probe::Nodes) if !event.value.nodes.is_empty() => &event.value.nodes,
            Some(_) => &evidence.run.nodes,
            None => continue,
        };
        last.extend(nodes.iter().map(|node| ((&event.f, node), event)));
    }
    let event = last
        .into_values()
        .find(|it| it.value.outcome != Some(FaultOutcome::Confirmed))?;
    let (at, seen) = (clock(event.value.started, 1), printable(&event.value.evidence));
    Some(CheckOutcome::Undecided(format!(
        "the healing of `{}` at {at} was not confirmed ({seen})",
        event.f
    )))
}
