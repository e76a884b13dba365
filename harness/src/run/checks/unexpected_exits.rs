//! Checks that no node exited by itself.

use partita_history::{FaultOutcome, FaultPhase, clock, counted, printable};

use super::Evidence;
use crate::run::observe::recovery_failure::last_losses;
use crate::verdict::{CheckOutcome, Held};

pub(super) fn check(run: &Evidence<'_>) -> Option<CheckOutcome> {
    let Some(exits) = run.observed.unexpected_exits.as_deref() else {
        let why = "nobody watched whether nodes exited, since Partita can't see their processes";
        return Some(CheckOutcome::Skipped(why.into()));
    };
    // A node that can't start says the same each time.
    let mut distinct = exits.to_vec();
    distinct.dedup();
    let (said, cause) = (distinct.join("; and "), last_fault(run).unwrap_or_default());
    Some(match exits.len() {
        0 => {
            let excused = Some(run.observed.excused_exits).filter(|&count| count > 0);
            let excused = excused.map(|count| format!("Faults explain {}", counted(count, "exit")));
            let nodes = run.plan.nodes.len() as u64;
            Held::new("no node ended by itself", "among", nodes, "watched node")
                .with_note(excused)
                .into()
        }
        1 => CheckOutcome::Invalid(format!("a node ended by itself: {said}{cause}")),
        count => CheckOutcome::Invalid(format!("nodes ended by themselves, {count} times: {said}{cause}")),
    })
}

/// What was last done to the node that ended first. For a crash, that names the crash point.
fn last_fault(run: &Evidence<'_>) -> Option<String> {
    let (node, ended) = run.observed.first_exit.as_ref()?;
    let faults = run.history.faults.iter().rev();
    let mut earlier = faults.filter(|it| {
        it.value.phase == FaultPhase::Injected && (run.observed.data_since..=*ended).contains(&it.time)
    });
    let (fault, were) = earlier.find_map(|fault| {
        let were = &fault.value.effect.as_ref()?.nodes_were;
        (fault.value.nodes.contains(node) && !were.is_empty()).then_some((fault, were))
    })?;
    // A restart that failed may have been crashed again, and only its record says where.
    let mut own = run
        .history
        .faults
        .iter()
        .filter(|it| it.value.id == fault.value.id);
    let healed =
        own.find(|it| it.value.phase == FaultPhase::Healed && it.value.outcome != Some(FaultOutcome::Took));
    let then = healed.map_or(String::new(), |it| {
        format!(", and then: {}", printable(&it.value.evidence))
    });
    let lost = last_losses(run.history, std::slice::from_ref(node), *ended, Some(fault));
    Some(format!(
        "; before that, {node} was {were} at {}{lost}{then}",
        clock(fault.time, 3)
    ))
}
