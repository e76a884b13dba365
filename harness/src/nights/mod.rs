//! Many runs as one result: running them, on this machine or on others, storing them, comparing and browsing them.
//!
//! - [`matrix`] runs targets, workloads, faults and seeds, and stores the results as a [`matrix_run`].
//! - [`remote`] runs the shards of a matrix run, or of a hunt, on other machines.
//! - [`compare`] puts two runs, matrix runs, builds or targets side by side. [`serve`] shows them in a browser.

#[cfg(target_os = "linux")]
pub(crate) mod compare;
#[cfg(target_os = "linux")]
pub(crate) mod matrix;
pub(crate) mod matrix_run;
#[cfg(target_os = "linux")]
pub(crate) mod remote;
pub(crate) mod serve;
