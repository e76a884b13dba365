//! How much the checker remembers, so that its memory does not grow with the trace. What it has forgotten convicts nobody.

use std::collections::BTreeMap;

pub(crate) const ENTRIES: usize = 50_000;
pub(crate) const TERMS: usize = 10_000;
/// The stretches of one term, without gaps, in one log.
pub(crate) const RUNS: usize = 2_000;
/// The reads that have begun and have no answer.
pub(crate) const READS: usize = 10_000;
/// The sets of voters that one node has used.
pub(crate) const VOTER_SETS: usize = 100;
/// A node can't be forgotten, so more than these end the check.
pub(crate) const NODES: usize = 1_000;
/// A group can't be forgotten either, so more than these end the check. Each has the limits above for itself.
pub const GROUPS: usize = 2_000;

/// Keeps the highest keys.
pub(crate) fn trim<K: Ord, V>(map: &mut BTreeMap<K, V>, size: usize) {
    while map.len() > size {
        map.pop_first();
    }
}

/// Whether this key may have been trimmed.
pub(crate) fn has_forgotten<K: Ord, V>(map: &BTreeMap<K, V>, size: usize, key: &K) -> bool {
    map.len() >= size && map.first_key_value().is_some_and(|it| key <= it.0)
}
