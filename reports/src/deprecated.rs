//! Former names of public items.

use std::collections::BTreeMap;

use partita_history::{FaultEvent, History};

pub use crate::compression as lines;
use crate::run::{FaultCount, Summary, Tested};

/// Counts faults by name, from their events.
#[deprecated = "use `partita_checker::run::count_faults`"]
pub fn count_faults(events: &[FaultEvent]) -> BTreeMap<String, FaultCount> {
    partita_checker::run::count_faults(events)
}

/// How hard a run tested whose rates, faults and checks are known; `None` if it has no operations.
#[deprecated = "use `partita_checker::run::Effort::strength` on `Summary::effort`"]
pub fn tested(summary: &Summary, history: &History) -> Option<Tested> {
    summary
        .effort()
        .strength(&summary.checks, history)
        .map(Tested::from)
}

/// The term that a node leads, if this line of its log says so.
#[deprecated = "use `partita_checker::run::RoleChange::elected`"]
pub fn elected(line: &str) -> Option<u64> {
    partita_checker::run::RoleChange::elected(line)
}
