//! One run, from the plan to the verdict.
//!
//! ```text
//! plan -> network and nodes start -> clients work while faults are injected
//!      -> all faults are healed -> the cluster recovers -> final reads -> checkers -> verdict -> report
//! ```
//! Start with [`phases::run`], which shows these steps in order.
//! - [`starting`]: the nodes form a cluster. [`operator`]: how nodes are started, and what an operator can change.
//! - [`load`]: clients work while faults are injected. [`clients`]: the clients. [`operations`]: what they do.
//! - [`pacing`]: faults keep the pace of the system. [`service`]: whether it serves writes.
//! - [`recorder`]: every event, in order, on disk before the next depends on it. [`online`]: the online checker.
//! - [`watch`]: the status of the nodes. [`exits`]: nodes that ended by themselves.
//! - [`invariants`]: the steps of our own servers are repeated and checked.
//! - [`recovery`]: the cluster recovers, and everything is read once more. [`unread`]: what could not be.
//! - [`replicas`]: the nodes are compared.
//! - [`judging`]: the history is checked, and violations are explained. [`judge`]: the verdict of the run.
//! - [`trying`]: a cluster without faults, to try each function once. [`useless`]: clients that don't get through.
//! - [`messages`]: draws the messages between nodes, if the target recorded them.
//! - [`directory`]: the run directory. [`holes`]: saves disk space in it. [`keep`]: which old runs are kept.
//! - [`times`]: how long each phase took. [`identity`]: which program was tested.

mod clients;
pub(crate) mod directory;
mod exits;
pub(crate) mod holes;
mod identity;
mod invariants;
pub(crate) mod judge;
mod judging;
pub(crate) mod keep;
mod leaders;
mod load;
pub(crate) mod messages;
pub(crate) mod online;
mod operations;
mod operator;
mod pacing;
pub(crate) mod phases;
pub(crate) mod recorder;
mod recovery;
pub(crate) mod remarks;
mod replicas;
mod service;
mod starting;
pub(crate) mod times;
pub(crate) mod trying;
mod unread;
pub(crate) mod useless;
pub(crate) mod watch;
