//! Looks for violations with many tries, and measures how good that search is.
//!
//! The [`driver`] runs the tries of every search, and the [`tally`] makes a verdict of them. Searches differ in what a try is:
//!
//! - [`hunt`]: a run of real processes, with a schedule of its own.
//! - [`node_search`]: a seed in virtual time, for nodes that speak Maelstrom's protocol.
//! - [`seed_sweep`]: a simulated seed of one of our own protocols.
//! - [`calibrate`]: a trial of a deliberate bug in our own servers.

#[cfg(target_os = "linux")]
pub(crate) mod calibrate;
pub(crate) mod driver;
#[cfg(target_os = "linux")]
pub(crate) mod host;
#[cfg(target_os = "linux")]
pub(crate) mod hunt;
#[cfg(target_os = "linux")]
pub(crate) mod node_search;
pub(crate) mod seed_sweep;
pub(crate) mod tally;
