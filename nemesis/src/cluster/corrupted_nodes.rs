//! Tracks the nodes whose data a fault has damaged. Healing does not undo what a server made of that, so it counts for the
//! whole run.
//!
//! They must stay a minority of the members, so removals count too: of three nodes, one may lose its disk or another may be
//! removed, but not both.

use std::collections::BTreeSet;

use parking_lot::Mutex;

#[derive(Debug, Default)]
pub(crate) struct CorruptedNodes(Mutex<Nodes>);

#[derive(Clone, Debug, Default)]
struct Nodes {
    corrupted: BTreeSet<usize>,
    /// The nodes that may currently be removed from the cluster.
    removed: BTreeSet<usize>,
    /// The fewest members that a Raft group has, if the cluster has groups. All damaged nodes may be among them.
    smallest_group: Option<usize>,
}

impl Nodes {
    /// Makes a change, unless a cluster of this size would be left without a majority of good members.
    fn try_change(&mut self, size: usize, change: impl FnOnce(&mut Nodes) -> bool) -> bool {
        let mut then = self.clone();
        change(&mut then);
        let members = (then.smallest_group.unwrap_or(size))
            .saturating_sub(then.removed.difference(&then.corrupted).count());
        let is_safe = then.corrupted.len() <= most(members);
        if is_safe {
            *self = then;
        }
        is_safe
    }
}

impl CorruptedNodes {
    /// Keeps the nodes that may be damaged while a majority stays undamaged. If there are none, it returns up to as many that
    /// were damaged before.
    pub(crate) fn corruptible(&self, nodes: Vec<usize>, size: usize) -> Vec<usize> {
        let mut now = self.0.lock();
        let wanted = nodes.len();
        let mut may = |node: &usize| {
            now.corrupted.contains(node) || now.try_change(size, |then| then.corrupted.insert(*node))
        };
        let fitting: Vec<usize> = nodes.into_iter().filter(|node| may(node)).collect();
        if fitting.is_empty() {
            now.corrupted.iter().copied().take(wanted).collect()
        } else {
            fitting
        }
    }

    /// May this node be removed? If so, it counts as removed until it [is a member](CorruptedNodes::note_member) again.
    pub(crate) fn may_leave(&self, node: usize, size: usize) -> bool {
        self.too_many(size).is_some() || self.0.lock().try_change(size, |then| then.removed.insert(node))
    }

    /// Returns these nodes if any of them may be removed, and otherwise as many that may.
    pub(crate) fn removable(&self, nodes: Vec<usize>, size: usize) -> Vec<usize> {
        let trial = CorruptedNodes(Mutex::new(self.0.lock().clone()));
        if nodes.iter().any(|&node| trial.may_leave(node, size)) {
            return nodes;
        }
        self.0
            .lock()
            .corrupted
            .iter()
            .copied()
            .take(nodes.len())
            .collect()
    }

    pub(crate) fn has(&self, node: usize) -> bool {
        self.0.lock().corrupted.contains(&node)
    }

    /// This node certainly is a member.
    pub(crate) fn note_member(&self, node: usize) {
        self.0.lock().removed.remove(&node);
    }

    /// Records damage that the user asked for explicitly.
    pub(crate) fn add(&self, nodes: &[usize]) {
        self.0.lock().corrupted.extend(nodes);
    }

    /// The number of damaged nodes, if it is so high that a quorum may have no undamaged copy.
    pub(crate) fn too_many(&self, size: usize) -> Option<usize> {
        let now = self.0.lock();
        Some(now.corrupted.len()).filter(|&count| count > most(now.smallest_group.unwrap_or(size)))
    }
}

impl super::Cluster {
    /// Keeps the damage to a minority of each group.
    #[doc(hidden)]
    pub fn note_smallest_group(&self, members: usize) {
        self.corrupted.0.lock().smallest_group = Some(members);
    }
}

/// The number of damaged nodes that a cluster of this size must survive.
fn most(size: usize) -> usize {
    size.saturating_sub(1) / 2
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_minority_is_hit_again_and_again() {
        let corrupted = CorruptedNodes::default();
        assert_eq!(corrupted.corruptible(vec![4], 5), [4]);
        assert_eq!(corrupted.corruptible(vec![0, 1, 2], 5), [0]);
        assert_eq!(corrupted.corruptible(vec![3], 5), [0], "another, which may be");
        assert_eq!(corrupted.corruptible(vec![1, 4], 5), [4]);
        assert_eq!(corrupted.too_many(5), None);
    }

    #[test]
    fn a_removal_leaves_a_majority_of_good_members() {
        let corrupted = CorruptedNodes::default();
        assert_eq!(corrupted.removable(vec![2], 3), [2]);
        assert_eq!(corrupted.corruptible(vec![1], 3), [1]);
        assert_eq!(corrupted.removable(vec![2], 3), [1]);
        assert_eq!(
            [0, 1, 2].map(|node| corrupted.may_leave(node, 3)),
            [false, true, false]
        );
    }

    #[test]
    fn fewer_are_hit_while_a_member_is_missing() {
        let corrupted = CorruptedNodes::default();
        assert!(corrupted.may_leave(3, 5));
        assert_eq!(corrupted.corruptible(vec![0, 2], 5), [0]);
        corrupted.note_member(3);
        assert_eq!(corrupted.corruptible(vec![0, 2], 5), [0, 2]);
    }

    #[test]
    fn explicit_damage_may_exceed_a_minority_and_is_reported() {
        let corrupted = CorruptedNodes::default();
        corrupted.add(&[1, 2]);
        assert_eq!((corrupted.too_many(5), corrupted.too_many(3)), (None, Some(2)));
        corrupted.add(&[2, 3]);
        assert_eq!(corrupted.too_many(5), Some(3));
        assert_eq!(corrupted.corruptible(vec![0, 3], 5), [3]);
    }
}
