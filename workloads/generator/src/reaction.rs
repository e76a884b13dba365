//! How the load reacts to a fault. Clients that do the same at every node, whatever happens to it, hide some bugs.
//!
//! For example, a leader that is cut off makes reads wait once it has a write that it can't commit. Its stale reads show only if
//! it gets no write.

use crate::faults::PlannedFault;
use crate::settings::{Settings, Value};

/// What clients do while a fault is in force, if that is not their usual work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reaction {
    /// The nodes that the fault hits get only reads.
    Reads,
    /// A node that the fault hits gets one write, and all other clients rest.
    OneWrite,
    /// All clients rest through the second half of the fault, and for as long after its healing.
    Rest,
}

impl Reaction {
    /// The setting of a fault that names it.
    pub const SETTING: &str = "load";
    /// The values of that setting, in the order of the variants.
    pub const NAMES: [&str; 3] = ["reads", "one-write", "rest"];
    const ALL: [Reaction; 3] = [Reaction::Reads, Reaction::OneWrite, Reaction::Rest];

    /// The reaction to a fault with these settings.
    pub fn of(settings: &Settings) -> Option<Reaction> {
        let name = settings.text(Reaction::SETTING)?;
        Some(Reaction::ALL[Reaction::NAMES.iter().position(|it| *it == name)?])
    }

    /// Has the load react so to this fault.
    pub fn to(self, fault: &mut PlannedFault) {
        let name = Value::Text(Reaction::NAMES[self as usize].into());
        fault.settings.set(Reaction::SETTING, name);
    }
}

/// Keeps writes from the leader during every second of these cuts. The other cuts leave it entries that it must give up later.
pub fn keep_writes_from_leader<'a>(cuts: impl Iterator<Item = &'a mut PlannedFault>, seed: u64) {
    let cuts = cuts.skip(usize::from(seed.is_multiple_of(2)));
    cuts.step_by(2).for_each(|cut| Reaction::Reads.to(cut));
}
