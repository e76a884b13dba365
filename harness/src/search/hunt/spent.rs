//! Reads from the run of an episode what the search [learns](partita_generator::hunt::waste) from.

use partita_generator::hunt::waste::Spent;
use partita_history::{FaultEvent, FaultOutcome, FaultPhase};
use partita_nemesis::fault;
use partita_reports::run::Phase;

use crate::plan::Plan;

pub(super) fn of(plan: &Plan, faults: &[FaultEvent], phases: &[Phase]) -> Spent {
    let mut spent = Spent {
        // Unlike the duration of a run, its phases are always in real time.
        ms: phases.iter().map(|it| it.from_ms + it.ms).max().unwrap_or(0),
        ..Spent::default()
    };
    for event in faults.iter().filter(|it| it.value.phase == FaultPhase::Injected) {
        let took = event.value.outcome == Some(FaultOutcome::Took);
        spent.faults.push((event.f.clone(), took));
        // A cut takes effect on an unused link too, so only a fault that needs a connection tells whether there is one.
        if let Some((entry, planned)) = plan.planned().find(|(_, it)| it.id == event.value.id)
            && entry.facts().needs_connections
            && fault::grudge(entry, &planned.shape, &plan.nodes).is_some()
        {
            spent.links.push((planned.shape.clone(), took));
        }
    }
    spent
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::plan::tests::asked;

    #[test]
    fn only_a_reset_of_a_named_link_tells_whether_that_is_used() {
        let plan = asked("etcd --nemesis reset:n1>n2,partition:n1>n3 --time-limit 30s --seed 1").unwrap();
        let event = |(name, phase, outcome): (&str, &str, &str)| {
            let id = plan.faults.iter().find(|it| it.fault == name).unwrap().id;
            let value = json!({"id": id, "phase": phase, "outcome": outcome});
            FaultEvent {
                index: 0,
                time: 0,
                f: name.into(),
                value: serde_json::from_value(value).unwrap(),
            }
        };
        let events = [
            ("reset", "injected", "skipped"),
            ("partition", "injected", "took"),
            ("partition", "healed", "took"),
        ];
        let spent = of(&plan, &events.map(event), &[]);
        assert_eq!(
            spent.faults,
            [("reset".into(), false), ("partition".into(), true)]
        );
        assert_eq!(spent.links, [("n1>n2".into(), false)]);
    }
}
