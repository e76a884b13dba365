//! The directory of a run. This crate is internal to Partita.

#![expect(
    missing_docs,
    reason = "the crate is internal, and many of its fields say all by their names"
)]

pub mod cause;
pub mod compression;
pub mod crash_between;
pub mod diagram;
pub mod fault_names;
pub mod groups;
pub mod history_queries;
pub mod hit;
mod load_run;
pub mod log_times;
pub mod log_timestamps;
pub mod measures;
pub mod missed_operation;
pub mod node_record;
pub mod old_run_formats;
pub mod resources;
mod run_file;
pub mod secrets;
pub mod shown_group;
mod summary;
mod summary_from_history;
pub mod timeline;
pub mod traffic;
pub mod violations;

pub use load_run::{LoadError, NodeLog, Run, history, load, load_judged, read_json, read_records};
pub use old_run_formats::{FINAL_READS_BEGAN, TIME_ZERO};
pub use run_file::RunFile;
pub use summary::*;
pub use violations::Listed;
