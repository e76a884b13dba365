//! A night: runs of many targets, workloads, faults and seeds, with one verdict.
//!
//! - [`config`]: the TOML file that lists what to run. [`source`]: errors with its lines.
//! - [`cell`]: one run of the matrix as data: what to run, and its result.
//! - [`canary`]: runs with a deliberate bug that must be found.
//! - [`store`]: the directory of a night, from which it can be resumed.
//! - [`run_cell`]: runs a cell as a separate process.
//! - [`scheduler`]: runs all cells: in which order, how many at a time, and until when.
//! - [`summary`]: the verdict of the night.
//! - [`html`], [`junit`], [`markdown`]: the result for a browser, a CI system, and the summary of its job.

pub(crate) mod canary;
pub(crate) mod cell;
pub(crate) mod config;
pub(crate) mod html;
pub(crate) mod junit;
pub(crate) mod markdown;
pub(crate) mod run_cell;
pub(crate) mod scheduler;
mod source;
pub(crate) mod store;
pub(crate) mod summary;
