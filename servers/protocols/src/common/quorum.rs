//! Majorities.

use crate::config::NodeId;

/// Whether `holds` is true for more than half of the members.
pub(crate) fn is_majority(members: &[NodeId], holds: impl Fn(NodeId) -> bool) -> bool {
    members.iter().filter(|&&member| holds(member)).count() > members.len() / 2
}

/// The largest index (or round) that a majority of `voters` nodes has reached, given what each node has reached.
pub(crate) fn reached_by_majority(reached: impl Iterator<Item = u64>, voters: usize) -> Option<u64> {
    let mut reached: Vec<u64> = reached.collect();
    reached.sort_unstable_by(|one, other| other.cmp(one));
    // In descending order, the q-th value is the one that q nodes have reached.
    reached.get(voters / 2).copied()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn half_of_the_voters_is_no_majority() {
        assert_eq!(reached_by_majority([9, 1, 5].into_iter(), 3), Some(5));
        assert_eq!(reached_by_majority([9, 1, 5, 7].into_iter(), 4), Some(5));
        assert_eq!(reached_by_majority([9, 9].into_iter(), 4), None);
    }
}
