//! Which findings of a simulation show a deliberate bug.

use partita_protocols::Defect;

/// Findings of a simulation that are not safety properties. They count for a defect only if it names them.
const NOT_SAFETY: [&str; 5] = ["progress", "bounded traffic", "assertion", "recovery", "decoding"];

/// Is this a finding that the defect should cause in virtual time? Any safety property is: the protocol's own invariants
/// are violated before a client sees the effect.
pub(crate) fn is_expected_in_simulation(defect: Option<&Defect>, found: &str) -> bool {
    defect.is_some_and(|defect| defect.invariant == Some(found) || !NOT_SAFETY.contains(&found))
}
