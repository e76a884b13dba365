//! Looks faults up by name: the built-in ones, and those that a program adds.

use std::sync::OnceLock;

use partita_generator::possible_fault::FaultRole;
use partita_target::CommandFault;

use super::{ALL, Fault, Set};

/// The faults that the program added.
static ADDED: OnceLock<Vec<&'static dyn Fault>> = OnceLock::new();

/// Adds faults of your own for the rest of the process. Call it once, before any fault is looked up. One with the name of a built-in
/// fault replaces that.
///
/// # Panics
/// When two of them, or one and a [set](super::SETS), have the same name, or this is not the first call.
pub fn add(faults: Vec<&'static dyn Fault>) {
    for (at, fault) in faults.iter().enumerate() {
        let name = fault.name();
        let is_taken = Set::find(name).is_some() || faults[..at].iter().any(|known| known.name() == name);
        assert!(!is_taken, "there are two faults with the name `{name}`");
    }
    assert!(ADDED.set(faults).is_ok(), "faults can be added only once");
}

/// All faults: the built-in ones, and those that the program [added](add).
pub fn all() -> impl Iterator<Item = &'static dyn Fault> {
    built_in().chain(ADDED.get().into_iter().flatten().copied())
}

/// The built-in faults that the program has not replaced.
pub(super) fn built_in() -> impl Iterator<Item = &'static dyn Fault> {
    ALL.iter().copied().filter(|ours| {
        ADDED
            .get()
            .into_iter()
            .flatten()
            .all(|it| it.name() != ours.name())
    })
}

/// The fault of this name.
pub fn find(name: &str) -> Option<&'static dyn Fault> {
    all().find(|fault| fault.name() == name)
}

/// The fault of this name, among those that the user defined or else among ours.
pub fn find_with(own: &'static [CommandFault], name: &str) -> Option<&'static dyn Fault> {
    let mut own = own.iter().map(|fault| -> &dyn Fault { fault });
    own.find(|fault| fault.name() == name).or_else(|| find(name))
}

impl Set {
    /// What is in it.
    pub fn faults(&self) -> impl Iterator<Item = &'static dyn Fault> {
        all().filter(|fault| (self.holds)(*fault) && may_be_in_sets(*fault))
    }
}

/// Most correct systems don't survive the others, so those must be asked for by name. A failed call and a firewall need schedules of
/// their own, which hunts make.
fn may_be_in_sets(fault: &dyn Fault) -> bool {
    let facts = fault.facts();
    !facts.runs_twins
        && !facts.needs_strict_disks
        && !facts.breaks_promises
        && !facts.roles.is_some_and(|roles| {
            [FaultRole::FailedCall, FaultRole::Firewall, FaultRole::Rewind]
                .iter()
                .any(|it| roles.contains(it))
        })
}
