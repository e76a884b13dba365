//! Turns the names that users type into the things that they name, and suggests the right name for a wrong one.
//!
//! - [`target_and_fault_lookup`]: targets and faults, with those that a user's program adds.
//! - [`name_lookup`]: workloads, models, defects and protocols.
//! - [`consistency`]: the values of `--consistency`.

pub(crate) mod consistency;
pub(crate) mod name_lookup;
pub(crate) mod target_and_fault_lookup;
