//! Measures how reliably deliberate bugs are found.
//!
//! Every bug is tried many times, in virtual time and, on request, in real processes. The same trials without a bug must
//! find nothing.
//!
//! - [`schedules`]: schedules written for one bug.
//! - [`time_to_find`]: one seed after another until a bug is found.
//! - [`speedup`]: how much sooner guided runs find them.
//! - [`trial`]: one trial, and rows of them.
//! - [`processes`]: trials in real processes, each a `partita run` of its own.
//! - [`render`]: the table, the heat map.

pub(crate) mod processes;
pub(crate) mod render;
pub(crate) mod schedules;
pub(crate) mod speedup;
pub(crate) mod time_to_find;
pub(crate) mod trial;

use partita_protocols::Defect;

/// Findings of a simulation that are not safety properties. They count for a defect only if it names them.
const NOT_SAFETY: [&str; 5] = ["progress", "bounded traffic", "assertion", "recovery", "decoding"];

/// Is this a finding that the defect should cause in virtual time? Any safety property is: the protocol's own invariants
/// are violated before a client sees the effect.
pub(crate) fn is_expected_in_simulation(defect: Option<&Defect>, found: &str) -> bool {
    defect.is_some_and(|defect| defect.invariant == Some(found) || !NOT_SAFETY.contains(&found))
}
