//! The message sequence diagram of a run, with the roles of its nodes.

use crate::load_run::Run;
use crate::roles;
use crate::sequence::{Diagram, State, StateKind};

impl Diagram {
    /// The SVG for the report.
    pub(crate) fn figure(&self, run: &Run) -> String {
        let mut diagram = self.clone();
        if diagram.states.is_empty() {
            diagram.states = self.reported_states(run);
        }
        diagram.unstyled()
    }

    /// The roles that the nodes reported: messages recorded in a real run come without states.
    fn reported_states(&self, run: &Run) -> Vec<State> {
        let mut states = Vec::new();
        let mut last = vec![None; self.lanes.len()];
        for metric in roles::roles(run).with_pauses(&run.history.faults) {
            let Some(lane) = self.lanes.iter().position(|lane| *lane == metric.node) else {
                continue;
            };
            let kind = match metric.role.as_deref() {
                _ if !metric.up => StateKind::Down,
                Some(role) if roles::leads(role) => StateKind::Leads,
                Some("candidate") => StateKind::Stands,
                _ => StateKind::Follows,
            };
            let from_us = match last[lane].replace(kind) {
                // It ran before it was first asked.
                None => 0,
                Some(before) if before != kind => metric.time / 1_000,
                Some(_) => continue,
            };
            if from_us <= self.to_us {
                states.push(State { lane, from_us, kind });
            }
        }
        states
    }
}
