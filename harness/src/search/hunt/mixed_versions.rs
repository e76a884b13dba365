//! Whether a hunt can [keep the versions of its nodes mixed](partita_generator::hunt::mixed_versions), and whether a run has done so.

use partita_generator::hunt::mixed_versions::UPGRADE;
use partita_history::{FaultEvent, FaultOutcome, FaultPhase, History};
use partita_targets::Compatibility;

use crate::plan::Plan;
use crate::run::cluster::program_fingerprints::Programs;

/// Whether there is another program that may run beside the first. `--nemesis` need not name the upgrade, since `--binary-b` has
/// no other use.
pub(super) fn are_possible(plan: &Plan) -> bool {
    let can_mix = |programs: Programs| {
        let compatibility = Compatibility::of(plan.target, &programs.first, &programs.other?);
        Some(compatibility.upgrade.is_ok() && compatibility.mixed)
    };
    plan.binary_b.is_some()
        && !plan.is_sql()
        && !plan.is_unpromised(UPGRADE)
        && plan.varied(|it| it.nemesis = vec![UPGRADE.into()]).is_ok()
        && Programs::locate(plan).ok().and_then(can_mix) == Some(true)
}

/// Whether another fault took effect while some of so many nodes ran the other program, and some did not.
pub(super) fn met_a_fault(history: &History, nodes: usize) -> bool {
    let took = |it: &&FaultEvent| {
        it.value.phase == FaultPhase::Injected && it.value.outcome == Some(FaultOutcome::Confirmed)
    };
    let (upgrades, others): (Vec<_>, Vec<_>) =
        history.faults.iter().filter(took).partition(|it| it.f == UPGRADE);
    let mut partial = upgrades.into_iter().filter(|it| it.value.nodes.len() < nodes);
    partial.any(|upgrade| {
        let healed = history.injection(upgrade).healed;
        let mixed = upgrade.time..healed.map_or(u64::MAX, |it| it.between().0);
        others.iter().any(|it| mixed.contains(&it.between().0))
    })
}

#[cfg(test)]
mod tests {
    use partita_history::format;

    use super::*;

    #[test]
    fn only_a_fault_that_took_effect_between_a_partial_upgrade_and_its_healing_counts() {
        let met = |upgraded: &[&str], killed_at: u64, outcome: &str| {
            let mut events = [
                (10, 0, "upgrade", "injected", "took"),
                (20, 0, "upgrade", "healed", "took"),
                (killed_at, 1, "kill", "injected", outcome),
            ];
            events.sort_unstable();
            let lines = events.map(|(time, id, f, phase, outcome)| {
                let value = serde_json::json!({"id": id, "phase": phase, "outcome": outcome, "nodes": upgraded});
                serde_json::json!({"time": time, "process": "nemesis", "type": "fault", "f": f, "value": value})
            });
            let text = lines.map(|it| format!("{it}\n")).concat();
            let history = format::read(text.as_bytes(), format::find("jsonl"), &Default::default());
            met_a_fault(&history.unwrap(), 2)
        };
        assert!(met(&["n1"], 15, "took"));
        assert!(!met(&["n1"], 5, "took") && !met(&["n1"], 25, "took"));
        assert!(!met(&["n1"], 15, "skipped") && !met(&["n1", "n2"], 15, "took"));
    }
}
