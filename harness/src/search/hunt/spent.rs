//! Reads from a run what the search [learns](partita_generator::hunt::waste) from.

use partita_generator::failpoints;
use partita_generator::hunt::waste::{STRIKE_AT_RENAME, Spent};
use partita_history::{FaultEvent, FaultOutcome, FaultPhase};
use partita_nemesis::fault;
use partita_stored_run::Run;

use crate::plan::Plan;

pub(super) fn of(plan: &Plan, run: &Run) -> Spent {
    let (faults, mut spent) = (&run.history.faults, Spent::default());
    for event in faults.iter().filter(|it| it.value.phase == FaultPhase::Injected) {
        let took = event.value.outcome == Some(FaultOutcome::Confirmed);
        spent
            .elections_ms
            .extend(election_ms(event, run).filter(|_| took));
        let is_used = !event.value.links.is_empty();
        // A reset that came between two connections says nothing against the fault.
        if !(is_used && event.value.outcome == Some(FaultOutcome::Skipped)) {
            spent.faults.push((event.f.clone(), took));
        }
        let Some((entry, planned)) = plan.planned().find(|(_, it)| it.id == event.value.id) else {
            continue;
        };
        if took && entry.shape_facts(&planned.shape).awaits_snapshot {
            let has_missed = faults
                .iter()
                .any(|it| it.value.id == planned.id && it.value.has_missed_aim());
            spent
                .faults
                .push((format!("{}:{}", planned.fault, planned.shape), !has_missed));
        }
        let failpoint = planned.settings.text(failpoints::SETTING);
        if plan.waits_for_catch_ups() && failpoint.is_some_and(failpoints::is_rename) {
            spent.faults.push((STRIKE_AT_RENAME.into(), took));
        }
        // A cut takes effect on an unused link too, so only a fault that needs a connection tells whether there is one.
        if entry.facts().needs_connections && fault::grudge(entry, &planned.shape, &plan.nodes).is_some() {
            spent.links.push((planned.shape.clone(), is_used));
        }
    }
    spent
}

/// If this fault took the leader away, and another node came to lead while it lasted: how long that took.
fn election_ms(event: &FaultEvent, run: &Run) -> Option<u64> {
    let (fault, began) = (&event.value, event.value.started);
    let deposes = fault::find(&event.f)?.facts().isolates && fault.roles.values().any(|it| it == "leader");
    let until = run
        .history
        .injection(event)
        .healed
        .filter(|_| deposes)?
        .between()
        .0;
    let mut meanwhile = run.metrics.iter().filter(|it| (began..until).contains(&it.time));
    let led = meanwhile.find(|it| it.role.as_deref() == Some("leader") && !fault.nodes.contains(&it.node))?;
    Some((led.time - began) / 1_000_000)
}
