//! Runs a protocol core as a process, with sockets, a write-ahead log and a client API.
//!
//! **This crate is internal to Partita.** It promises nothing, and may change in any release.
//!
//! - `options`: a node's command-line options.
//! - `run`: assembles the parts, and runs until something fails.
//! - `driver`: the one task that owns the core and the store. Everything else reaches it through one queue.
//! - `event`: the driver's inputs and results. `ticks`: when ticks are due.
//! - `wal`: the write-ahead log and the snapshot, with checksums, group commit and recovery.
//! - `recovery`: starts a core from the disk. [`offline`]: reads and writes the disk without a running node.
//! - [`input_log`]: an optional recording of all inputs of the core, for checking invariants.
//! - `trace`: an optional report of what the node stores, sends and applies.
//! - `applied_checksums`, `longest_heartbeat_gap`: measurements that the API reports. [`fuzzing`]: entry points for fuzzers.
//! - `transport`: framed TCP between peers.
//! - `api`: HTTP and JSON for clients.
//!
//! **Invariant.** The driver never waits for a disk, a socket or a client. Each of these has a bounded queue. A full
//! queue drops messages to peers (the protocol retransmits) and refuses clients. Only the input log and the trace are written
//! synchronously, and they are never synced.

mod api;
mod applied_checksums;
mod driver;
mod event;
pub mod fuzzing;
pub mod input_log;
mod longest_heartbeat_gap;
pub mod offline;
mod options;
mod recovery;
mod run;
mod ticks;
mod trace;
mod transport;
mod wal;

pub use options::NodeOptions;
pub use run::run;
