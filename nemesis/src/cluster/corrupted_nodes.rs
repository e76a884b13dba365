//! Which nodes have had a file spoilt. What a server makes of that is not undone by healing, so it counts for the whole run.
//!
//! They must stay a minority of the members, so it also matters who is removed: of three nodes, one may lose its disk or
//! another may be removed, but not both.

use std::collections::BTreeSet;

use parking_lot::Mutex;

/// See the module's text.
#[derive(Debug, Default)]
pub(crate) struct CorruptedNodes(Mutex<Nodes>);

#[derive(Clone, Debug, Default)]
struct Nodes {
    spoilt: BTreeSet<usize>,
    /// Those that may be no members at the moment.
    removed: BTreeSet<usize>,
}

impl Nodes {
    /// Makes a change, unless a cluster of this size would be left without a majority of good members.
    fn bear(&mut self, size: usize, change: impl FnOnce(&mut Nodes) -> bool) -> bool {
        let mut then = self.clone();
        change(&mut then);
        let members = size - then.removed.difference(&then.spoilt).count();
        let is_borne = then.spoilt.len() <= most(members);
        if is_borne {
            *self = then;
        }
        is_borne
    }
}

impl CorruptedNodes {
    /// Of these nodes of a cluster of this size, those of which a fault may spoil a file, so that most nodes of the run
    /// never see that happen; if none of them may be, as many that have seen it before.
    pub(crate) fn may_be(&self, nodes: Vec<usize>, size: usize) -> Vec<usize> {
        let mut now = self.0.lock();
        let wanted = nodes.len();
        let mut may =
            |node: &usize| now.spoilt.contains(node) || now.bear(size, |then| then.spoilt.insert(*node));
        let fitting: Vec<usize> = nodes.into_iter().filter(|node| may(node)).collect();
        if fitting.is_empty() {
            now.spoilt.iter().copied().take(wanted).collect()
        } else {
            fitting
        }
    }

    /// May this node be removed? If so, it counts as removed until it [is a member](CorruptedNodes::note_member) again.
    pub(crate) fn may_leave(&self, node: usize, size: usize) -> bool {
        self.too_many(size).is_some() || self.0.lock().bear(size, |then| then.removed.insert(node))
    }

    /// These nodes; or, if none of them may be removed, as many that may.
    pub(crate) fn dispensable(&self, nodes: Vec<usize>, size: usize) -> Vec<usize> {
        let trial = CorruptedNodes(Mutex::new(self.0.lock().clone()));
        if nodes.iter().any(|&node| trial.may_leave(node, size)) {
            return nodes;
        }
        self.0.lock().spoilt.iter().copied().take(nodes.len()).collect()
    }

    /// This node certainly is a member.
    pub(crate) fn note_member(&self, node: usize) {
        self.0.lock().removed.remove(&node);
    }

    /// Files of these nodes are spoilt, because somebody asked for just that.
    pub(crate) fn add(&self, nodes: &[usize]) {
        self.0.lock().spoilt.extend(nodes);
    }

    /// How many nodes that is by now, if they are so many that no quorum of a cluster of this size need have files that
    /// never were.
    pub(crate) fn too_many(&self, size: usize) -> Option<usize> {
        let count = self.0.lock().spoilt.len();
        (count > most(size)).then_some(count)
    }
}

/// As many as the cluster must survive.
fn most(size: usize) -> usize {
    size.saturating_sub(1) / 2
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_same_minority_is_hit_again_and_again() {
        let spoilt = CorruptedNodes::default();
        assert_eq!(spoilt.may_be(vec![4], 5), [4]);
        assert_eq!(spoilt.may_be(vec![0, 1, 2], 5), [0]);
        assert_eq!(spoilt.may_be(vec![3], 5), [0], "another, which may be");
        assert_eq!(spoilt.may_be(vec![1, 4], 5), [4]);
        assert_eq!(spoilt.too_many(5), None);
    }

    #[test]
    fn a_removal_leaves_a_majority_of_good_members() {
        let spoilt = CorruptedNodes::default();
        assert_eq!(spoilt.dispensable(vec![2], 3), [2]);
        assert_eq!(spoilt.may_be(vec![1], 3), [1]);
        assert_eq!(spoilt.dispensable(vec![2], 3), [1]);
        assert_eq!(
            [0, 1, 2].map(|node| spoilt.may_leave(node, 3)),
            [false, true, false]
        );
    }

    #[test]
    fn fewer_are_hit_while_a_member_is_missing() {
        let spoilt = CorruptedNodes::default();
        assert!(spoilt.may_leave(3, 5));
        assert_eq!(spoilt.may_be(vec![0, 2], 5), [0]);
        spoilt.note_member(3);
        assert_eq!(spoilt.may_be(vec![0, 2], 5), [0, 2]);
    }

    #[test]
    fn what_was_asked_for_gives_the_bound_up_and_is_told() {
        let spoilt = CorruptedNodes::default();
        spoilt.add(&[1, 2]);
        assert_eq!((spoilt.too_many(5), spoilt.too_many(3)), (None, Some(2)));
        spoilt.add(&[2, 3]);
        assert_eq!(spoilt.too_many(5), Some(3));
        assert_eq!(spoilt.may_be(vec![0, 3], 5), [3]);
    }
}
