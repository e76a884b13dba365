//! One run, from the plan to the verdict. Start with [`phases::execute`], which has the steps in order.
//!
//! | folder | its part of a run |
//! |---|---|
//! | [`cluster`] | starts the nodes, or attaches to them, and polls their status |
//! | [`load`] | performs operations and injects faults: with [`clients`] and a schedule, or in test cases |
//! | [`recovery`] | heals all faults, waits for the cluster to serve, and reads everything once more |
//! | [`observe`] | records what is seen meanwhile |
//! | [`watchers`] | follow the history, the assertions and the invariants, so that a run can stop at its first violation |
//! | [`finish`] | stores the evidence, has it [judged](crate::judge), and stops the nodes |
//! | [`clock`] | makes the time for all these steps: real, paused, or supervised with a separate [`controller`] |
//! | [`virtual_time`] | what only the last two have, such as guided faults and timed logs |
//! | [`directory`] | where the files of a run are |
//!
//! [`progress`] shows a run in the terminal. Commands that make many runs start each through [`subprocess`], with a [`job`].
//! [`check_target`] is a short run without faults, for the command of that name.

pub(crate) mod check_target;

pub(crate) mod clients;
mod clock;
pub(crate) mod cluster;
pub(crate) mod control;
pub(crate) mod controller;
pub(crate) mod directory;
pub(crate) mod finish;
pub(crate) mod job;
mod load;
pub(crate) mod observe;
pub(crate) mod phases;
pub(crate) mod progress;
mod recovery;
pub(crate) mod subprocess;
pub(crate) mod virtual_time;
mod watchers;

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks even a poisoned mutex: a panic elsewhere must not cost the rest of the history.
pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
