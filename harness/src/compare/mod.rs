//! Compares two sides: runs, matrix runs, builds, targets, releases or hunts.
//!
//! Each side has trials that failed or passed, and measures. A measure has a key (its seed, or its kind of test), which
//! pairs it with a measure of the other side. Measures are compared pair by pair, so that differences between seeds don't
//! hide differences between the sides.
//!
//! - [`gather_results`]: reads or runs each side.
//! - [`measurements`]: the results of a side, from runs or from a matrix run.
//! - [`significance`]: confidence intervals.
//! - [`table`]: the measures, for people and for programs.
//! - [`releases`]: the sides whose [`findings`] are tried on both. [`standing`]: what those tries show.
//! - [`conclusion`]: the whole result, and its exit code.

mod conclusion;
mod findings;
pub(crate) mod gather_results;
mod measurements;
mod releases;
mod significance;
mod standing;
mod table;
