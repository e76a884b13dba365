//! The message sequence diagram of a run, with the roles of its nodes.

use partita_stored_run::diagram::{Diagram, State, StateKind};
use partita_stored_run::timeline::{leads, with_pauses};

use crate::report::Report;

/// The SVG for the report. There is none if the run has a record of all messages, which the page's script draws.
pub(crate) fn figure(diagram: &Diagram, run: &Report<'_>) -> String {
    if is_drawn_by_script(run) {
        return String::new();
    }
    let mut diagram = diagram.clone();
    if diagram.states.is_empty() {
        diagram.states = reported_states(run, &diagram.lanes, diagram.to_us);
    }
    crate::sequence::unstyled(&diagram)
}

pub(super) fn is_drawn_by_script(run: &Report<'_>) -> bool {
    !run.cause_files.traffic.is_empty() && run.summary.time_zero_us.is_some()
}

/// The roles that the nodes reported: messages recorded in a real run come without states.
pub(super) fn reported_states(run: &Report<'_>, lanes: &[String], to_us: u64) -> Vec<State> {
    let mut states = Vec::new();
    let mut last = vec![None; lanes.len()];
    for metric in with_pauses(&run.timeline().samples, &run.history.faults) {
        let Some(lane) = lanes.iter().position(|lane| *lane == metric.node) else {
            continue;
        };
        let kind = match metric.role.as_deref() {
            _ if !metric.up => StateKind::Down,
            Some(role) if leads(role) => StateKind::Leads,
            Some("candidate") => StateKind::Stands,
            _ => StateKind::Follows,
        };
        let from_us = match last[lane].replace(kind) {
            // It ran before it was first asked.
            None => 0,
            Some(before) if before != kind => metric.time / 1_000,
            Some(_) => continue,
        };
        if from_us <= to_us {
            states.push(State { lane, from_us, kind });
        }
    }
    states
}
