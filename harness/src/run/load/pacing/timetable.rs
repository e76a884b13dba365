//! When the faults of a guided run, or of one in virtual time, begin and end.
//!
//! Guided faults go the same way as planned ones, to the order of tasks, so that the plan which lists them afterwards repeats the run.
//! That is why a fault which a guide may heal early is always healed from here, and never by a timer of its own.

use std::collections::BTreeMap;

use partita_generator::faults::PlannedFault;
use partita_generator::guided_faults::{Change, HEALED_EARLY};

/// What is to be done now, to the task of this number.
#[derive(Debug, PartialEq)]
pub(super) enum Due {
    Inject(usize, PlannedFault),
    Heal(usize),
}

pub(super) struct Timetable {
    /// By time and id.
    waiting: BTreeMap<(u64, u64), PlannedFault>,
    begun: Vec<PlannedFault>,
    /// The positions in `begun` of those that are yet to be healed from here.
    in_force: Vec<usize>,
}

impl Timetable {
    pub(super) fn new(faults: &[PlannedFault]) -> Timetable {
        Timetable {
            waiting: faults.iter().map(|it| ((it.at_ms, it.id), it.clone())).collect(),
            begun: Vec::new(),
            in_force: Vec::new(),
        }
    }

    pub(super) fn change(&mut self, change: Change) {
        match change {
            Change::Inject(fault) => drop(self.waiting.insert((fault.at_ms, fault.id), fault)),
            Change::Heal(id, at_ms) => {
                let mut faults = self.waiting.values_mut().chain(self.begun.iter_mut().rev());
                if let Some(fault) = faults.find(|fault| fault.id == id) {
                    fault.for_ms = at_ms - fault.at_ms;
                }
            }
        }
    }

    /// The time and the position of the next healing before the end of the load.
    fn next_healing(&self, load_ms: u64) -> Option<(u64, usize)> {
        let end = |&at: &usize| (self.begun[at].at_ms.saturating_add(self.begun[at].for_ms), at);
        self.in_force
            .iter()
            .map(end)
            .min()
            .filter(|&(ms, _)| ms < load_ms)
    }

    /// When something is due next, or else the load ends.
    pub(super) fn next_ms(&self, load_ms: u64) -> u64 {
        let injection = self.waiting.keys().next().map(|&(at_ms, _)| at_ms);
        let healing = self.next_healing(load_ms).map(|(ms, _)| ms);
        injection.into_iter().chain(healing).min().unwrap_or(load_ms)
    }

    /// Takes what is due then.
    pub(super) fn take(&mut self, load_ms: u64) -> Option<Due> {
        if let Some((_, position)) = self
            .next_healing(load_ms)
            .filter(|&(ms, _)| ms == self.next_ms(load_ms))
        {
            self.in_force.retain(|&other| other != position);
            return Some(Due::Heal(position));
        }
        let ((_, mut fault), position) = (self.waiting.pop_first()?, self.begun.len());
        self.begun.push(fault.clone());
        // One that waits for a condition lasts from whenever that holds.
        if HEALED_EARLY.contains(&fault.fault.as_str()) && fault.when.is_none() {
            self.in_force.push(position);
            fault.for_ms = load_ms;
        }
        Some(Due::Inject(position, PlannedFault { at_ms: 0, ..fault }))
    }

    /// The id of the fault that this task carries out.
    pub(super) fn id(&self, position: usize) -> u64 {
        self.begun[position].id
    }

    /// The faults as they were carried out.
    pub(super) fn into_begun(self) -> Vec<PlannedFault> {
        self.begun
    }
}
