//! Converts runs of older builds to the current form on loading, so that no other module has to know the old forms.

use partita_checker::findings::Findings;
use partita_history::{ClockChange, DirectedLink, FaultEffect, FaultEvent, FaultPhase, History};

use crate::history_queries::injected;
use crate::{LOAD_ENDED, Summary, log_timestamps};

/// The name of the fact that holds the wall-clock time at the start of the run. [`Summary::time_zero_us`] has the same
/// as a number.
pub const TIME_ZERO: &str = "time zero";

/// The name of the fact that holds the time on the run's clock at which the final reads began, as `12345 ms`.
pub const FINAL_READS_BEGAN: &str = "final reads began";

/// Older runs have the start time only among their facts.
pub fn fill_in(summary: &mut Summary) {
    if summary.time_zero_us.is_none() {
        let fact = summary.facts.get(TIME_ZERO);
        summary.time_zero_us = fact
            .and_then(|fact| log_timestamps::stamp(fact))
            .map(|stamp| stamp.at_us);
    }
}

/// Older runs have the end of their load only among their facts.
pub fn load_ended(summary: &Summary) -> Option<u64> {
    let ms = summary.facts.get(LOAD_ENDED)?.strip_suffix(" ms")?;
    Some(ms.parse::<u64>().ok()?.saturating_mul(1_000_000))
}

/// Older runs have no stored findings, and neither has one that was killed just after its verdict.
pub fn findings(summary: &Summary, history: &History) -> Vec<Findings> {
    let checks = summary.checks.iter();
    checks
        .filter_map(|check| partita_checker::findings_of_old_run(history, check))
        .collect()
}

/// Older fault events have no effect. It follows from their name, their links and the text of their plan.
pub fn fill_in_effects(faults: &mut [FaultEvent]) {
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
