//! The directory of a run: what it holds, and how it is opened, written, exported and removed. This crate is internal to Partita.
//!
//! - Files. [`RunFile`] names and writes them, and [`compression`] packs them. [`seal`] lists them with their lengths.
//! - Opening. [`open()`] verifies a directory against that list, and the [`upgrade`] turns an old or killed run into today's form. [`load`]
//!   also reads the large files, into a [`Run`].
//! - What was seen: the [`evidence`], the [`node_record`], [`resources`], [`traffic`], and each [`hit`] of a fault.
//! - What was judged: the [`Summary`], which is `verdict.json`, with its [`Facts`], its [`Details`] and its list of [`Promise`]s.
//! - What both the judge and the reports derive from a run: [`measures`], the [`timeline`], the [`leadership`], [`cuts`], [`groups`] and
//!   [`history_queries`].
//! - Leaving. [`export()`] copies a run without its [`secrets`], and [`remove()`] deletes only what Partita has made.

#![expect(
    missing_docs,
    reason = "the crate is internal, and many of its fields say all by their names"
)]

pub mod cause;
mod check_kinds;
pub mod compression;
pub mod crash_between;
pub mod cuts;
mod details;
pub mod diagram;
mod error;
pub mod evidence;
mod export;
mod facts;
pub mod fault_names;
mod findings;
pub mod groups;
pub mod history_queries;
pub mod hit;
pub mod leadership;
mod load_run;
pub mod log_times;
pub mod log_timestamps;
mod manifest;
pub mod measures;
pub mod missed_operation;
pub mod node_record;
mod open;
mod outcome;
mod promise;
mod read;
mod remove;
pub mod resources;
mod run;
mod run_file;
pub mod secrets;
pub mod shown_group;
mod site;
mod summary;
mod summary_from_history;
pub mod timeline;
pub mod traffic;
pub mod upgrade;
mod violations;
mod write;

pub use check_kinds::{CheckKind, EndReason};
pub use details::{BrokenInvariant, Details, LongestOutages, ReachedGroups, Traced};
pub use error::LoadError;
pub use export::{LeftOut, Why, copy, export};
pub use facts::*;
pub use load_run::{load, load_judged};
pub use manifest::seal;
pub use open::{StoredRun, history, looks_like_run, open, verdict};
pub use outcome::{CheckOutcome, Held};
pub use promise::{Promise, Standing, verdict_of};
pub use read::{read_json, read_records};
pub use remove::{
    DYING, foreign_entry, is_run, killed, remove, remove_from_nodes, remove_scratch, remove_unfinished,
};
pub use run::{NodeLog, Run};
pub use run_file::{DIAGNOSTICS_FOLDER, NODE_LOG, NODES, RunFile, VERSION, node_directory, node_log};
pub use site::Site;
pub use summary::*;
pub use violations::Listed;
pub use write::{close_directory, create_private, write_findings, write_private, write_verdict};
