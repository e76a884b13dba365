//! What runs of older builds say in other forms: brought into today's when a run is loaded, so that nothing else has to
//! know them.

use partita_history::{ClockChange, DirectedLink, FaultEffect, FaultEvent, FaultPhase};

use crate::events::{injected, phase_of};
use crate::log_timestamps;
use crate::run::Summary;

/// The name of the fact that says which wall-clock time the run's clock calls 0. [`Summary::time_zero_us`] says the same
/// as a number.
pub const TIME_ZERO: &str = "time zero";

/// When the run's clock read 0 stood only among the facts.
pub(crate) fn fill_in(summary: &mut Summary) {
    if summary.time_zero_us.is_none() {
        let fact = summary.facts.get(TIME_ZERO);
        summary.time_zero_us = fact
            .and_then(|fact| log_timestamps::stamp(fact))
            .map(|stamp| stamp.at_us);
    }
}

/// What a fault did followed from its name, its links as text, and the words of its plan.
pub(crate) fn fill_in_effects(faults: &mut [FaultEvent]) {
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
            let planned = phase_of(faults, fault, FaultPhase::Planned);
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
            // Which of its clocks is not known: that of its log may be one.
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
