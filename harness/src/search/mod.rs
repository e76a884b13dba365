//! Looks for violations with many runs, and measures how good that search is.
//!
//! - [`hunt`]: episodes in real time, each with a schedule of its own.
//! - [`node_search`]: seeds in virtual time, for nodes that speak Maelstrom's protocol.
//! - [`calibrate`]: how reliably the deliberate bugs of our own servers are found.

pub(crate) mod calibrate;
pub(crate) mod hunt;
pub(crate) mod node_search;
