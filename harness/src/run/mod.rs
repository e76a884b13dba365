//! One run, from the plan to the verdict. Start with [`phases::execute`], which has the steps in order.
//!
//! | step | modules |
//! |---|---|
//! | before anything starts | [`setup`], [`program_fingerprints`], [`directory`] |
//! | the cluster comes up | [`startup`], [`padding_trial`], [`host_versions`]; [`deployment`]: started or attached; [`cluster_operator`]: starts and reconfigures nodes |
//! | clients work under faults | [`load_phase`], [`clients`], [`operation_dispatch`], [`recorder`]; [`pacing`]: when faults come |
//! | meanwhile | [`online_checker`], [`assertions`], [`node_status`], [`service_record`], [`replica_progress`], [`phase_timings`]; all that is seen goes into [`controller_observations`] |
//! | in virtual time | [`virtual_clock`] runs the nodes through all of that; [`request_times`], [`guided_faults`]; [`timed_logs`], [`annotate_diagram`] |
//! | the cluster recovers | [`heal_and_final_reads`], [`resumed_load`], [`eventual_final_reads`], [`failed_final_reads`], [`replica_catch_up`]; if not, [`recovery_failure`] |
//! | the verdict | [`offline_checker`], [`gossip_stats`] and [`checks`], joined by [`crate::verdict`]; [`evidence`] unless it is a plain pass; [`teardown`] |
//! | after the verdict | [`explanation`], [`broken_clients`], [`node_diagnostics`]; [`after_verdict`], [`message_diagram`], [`free_preallocated_space`], [`used_files`] |
//!
//! Beside runs: [`try_each_function`] serves `check-target`, and [`retention`] removes old runs.

mod actual_message_latency;
pub(crate) mod after_verdict;
mod annotate_diagram;
pub(crate) mod assertions;
pub(crate) mod broken_clients;
mod checks;
mod clients;
mod cluster_operator;
mod controller_observations;
mod crash_choice;
pub(crate) mod deployment;
pub(crate) mod directory;
mod eventual_final_reads;
mod evidence;
pub(crate) mod explanation;
mod failed_final_reads;
mod free_preallocated_space;
pub(crate) mod gossip_stats;
pub(crate) mod guided_faults;
mod heal_and_final_reads;
mod host_versions;
mod load_phase;
pub(crate) mod message_diagram;
pub(crate) mod node_diagnostics;
mod node_status;
mod offline_checker;
mod online_checker;
mod operation_dispatch;
mod pacing;
mod padding_trial;
mod phase_timings;
pub(crate) mod phases;
pub(crate) mod program_fingerprints;
mod recorder;
mod recovery_failure;
mod replica_catch_up;
mod replica_progress;
mod request_times;
mod resumed_load;
pub(crate) mod retention;
mod service_record;
pub(crate) mod setup;
mod startup;
mod teardown;
pub(crate) mod timed_logs;
pub(crate) mod try_each_function;
pub(crate) mod used_files;
mod virtual_clock;

use std::sync::{Mutex, MutexGuard, PoisonError};

/// Locks even a poisoned mutex: a panic elsewhere must not cost the rest of the history.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
