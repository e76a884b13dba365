//! Gives the fault events of earlier releases their effects.

use partita_history::{ClockChange, DirectedLink, FaultEffect, FaultEvent, FaultPhase};

use crate::history_queries::injected;

/// Older fault events have no effect. It follows from their name, their links and the text of their plan.
pub fn add_effects(faults: &mut [FaultEvent]) {
    for at in 0..faults.len() {
        if injected(&faults[at]) && faults[at].value.effect.is_none() {
            faults[at].value.effect = effect(faults, &faults[at]);
        }
    }
}

fn effect(faults: &[FaultEvent], fault: &FaultEvent) -> Option<FaultEffect> {
    let value = &fault.value;
    match fault.f.as_str() {
        "partition" | "reject" => {
            let own = (&fault.f, value.id, FaultPhase::Planned);
            let planned = faults
                .iter()
                .find(|it| (&it.f, it.value.id, it.value.phase) == own);
            let links = value.links.iter().filter_map(|link| link.split_once('>'));
            Some(FaultEffect {
                cut: links
                    .map(|(from, to)| DirectedLink {
                        from: from.to_owned(),
                        to: to.to_owned(),
                    })
                    .collect(),
                intermittent: planned.is_some_and(|planned| planned.value.what.starts_with("flapping:")),
                ..FaultEffect::default()
            })
        }
        name if name.starts_with("clock-") => {
            // It is unknown which clock was changed, so assume the one that stamps its log.
            let change = |node: &String| ClockChange {
                node: node.clone(),
                clock: "wall".to_owned(),
                ..ClockChange::default()
            };
            Some(FaultEffect {
                clocks: value.nodes.iter().map(change).collect(),
                ..FaultEffect::default()
            })
        }
        _ => None,
    }
}
