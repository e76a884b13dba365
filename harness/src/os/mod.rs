//! What the harness asks of the operating system, apart from clusters. Nothing here knows what a run is.
//!
//! - [`files`], [`output`], [`safe_open`], [`tail`], [`tar_archive`]: files and folders. [`checkout`]: those of another working directory.
//! - [`own_executable`]: this program, and how it is started again.
//! - [`runtime`], [`jobs`]: the threads that work runs on.

pub(crate) mod busy_machine;
pub(crate) mod checkout;
pub(crate) mod files;
pub(crate) mod jobs;
pub(crate) mod output;
pub(crate) mod own_executable;
pub(crate) mod runtime;
pub(crate) mod safe_open;
#[cfg(target_os = "linux")]
pub(crate) mod tail;
pub(crate) mod tar_archive;
