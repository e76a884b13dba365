//! Turns the names that users type into the things that they name, and suggests the right name for a wrong one.
//!
//! - [`target_and_fault_lookup`]: targets and faults, with those that a user's program adds.
//! - [`name_lookup`]: workloads, models, defects and protocols.
//! - [`consistency`]: the values of `--consistency`.

pub(crate) mod consistency;
pub(crate) mod name_lookup;
pub(crate) mod target_and_fault_lookup;

use crate::judge::history::Registry;

/// What the judge asks about the entries of this program.
pub(crate) const FOR_JUDGE: Registry = Registry {
    is_built_in_target: |name| partita_targets::find(name).is_some(),
    is_built_in_workload: |name| name_lookup::built_in_workload(name).is_some(),
    with_key_prefix: crate::script::with_key_prefix,
};
