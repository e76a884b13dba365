//! One run, from the plan to the verdict.
//!
//! ```text
//! plan -> network and nodes start -> clients work while faults are injected
//!      -> all faults are healed -> the cluster recovers -> final reads -> checkers -> verdict -> report
//! ```
//! Start with [`phases::run`], which shows these steps in order.
//! - [`startup`]: the nodes form a cluster. [`operator`]: how nodes are started, and what an operator can change.
//! - [`load`]: clients work while faults are injected. [`clients`]: the clients. [`operations`]: what they do.
//! - [`pacing`]: faults keep the pace of the system. [`outages`]: whether it serves writes.
//! - [`recorder`]: every event, in order, on disk before the next depends on it. [`online_checker`]: the online checker.
//! - [`node_status`]: the status of the nodes. [`checks::processes`]: nodes that ended by themselves.
//! - [`checks::invariants`]: the steps of our own servers are repeated and checked.
//! - [`recovery`]: the cluster recovers, and everything is read once more. [`failed_reads`]: what could not be.
//! - [`checks::replicas`]: the nodes are compared.
//! - [`offline_checker`]: the history is checked, and violations are explained. [`checks`]: the verdict of the run.
//! - [`smoke_test`]: a cluster without faults, to try each function once. [`broken_clients`]: clients that don't get through.
//! - [`message_diagram`]: draws the messages between nodes, if the target recorded them.
//! - [`directory`]: the run directory. [`sparse_files`]: saves disk space in it. [`retention`]: which old runs are kept.
//! - [`timings`]: how long each phase took. [`program_checksum`]: which program was tested.

pub(crate) mod broken_clients;
pub(crate) mod checks;
mod clients;
pub(crate) mod directory;
mod failed_reads;
mod load;
pub(crate) mod message_diagram;
pub(crate) mod node_status;
mod offline_checker;
pub(crate) mod online_checker;
mod operations;
mod operator;
mod outages;
mod pacing;
pub(crate) mod phases;
mod program_checksum;
pub(crate) mod recorder;
mod recovery;
pub(crate) mod remarks;
pub(crate) mod retention;
pub(crate) mod smoke_test;
pub(crate) mod sparse_files;
mod startup;
pub(crate) mod timings;
