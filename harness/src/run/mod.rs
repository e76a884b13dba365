//! One run, from the plan to the verdict. Start with [`phases::execute`], which has the steps in order.
//!
//! | step | modules |
//! |---|---|
//! | before anything starts | [`context`], [`programs`], [`directory`] |
//! | the cluster comes up | [`startup`]; [`deployment`]: started or attached; [`operator`]: starts and reconfigures nodes |
//! | clients work under faults | [`load`], [`clients`], [`operations`], [`recorder`]; [`pacing`]: when faults come |
//! | meanwhile | [`online_checker`], [`node_status`], [`timings`]; all that is seen goes into [`observations`] |
//! | the cluster recovers | [`recovery`], [`failed_reads`], [`teardown`] |
//! | the verdict | [`offline_checker`] and [`checks`], joined by [`crate::verdict`] |
//! | after the verdict | [`explanation`], [`broken_clients`], [`remarks`]; [`artifacts`], [`message_diagram`], [`sparse_files`] |
//!
//! Beside runs: [`smoke_test`] tries each function once without faults, and [`retention`] removes old runs.

pub(crate) mod artifacts;
pub(crate) mod broken_clients;
mod checks;
mod clients;
pub(crate) mod context;
pub(crate) mod deployment;
pub(crate) mod directory;
pub(crate) mod explanation;
mod failed_reads;
mod load;
pub(crate) mod message_diagram;
mod node_status;
mod observations;
mod offline_checker;
mod online_checker;
mod operations;
mod operator;
mod pacing;
pub(crate) mod phases;
pub(crate) mod programs;
mod recorder;
mod recovery;
pub(crate) mod remarks;
pub(crate) mod retention;
pub(crate) mod smoke_test;
mod sparse_files;
mod startup;
mod teardown;
mod timings;

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks even a poisoned mutex: a panic elsewhere must not cost the rest of the history.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
