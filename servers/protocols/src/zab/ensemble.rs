//! The ensemble: its members and its quorums.

use super::history::Payload;
use crate::codec::formats::Members;
use crate::coded;
use crate::common::quorum;
use crate::config::NodeId;

/// The members at some point of the history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ensemble {
    /// The voting members.
    pub members: Vec<NodeId>,
    /// The members of a reconfiguration that is not known to be committed. They vote too, from its index on.
    pub pending: Option<Pending>,
}

/// A reconfiguration that is not known to be committed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pending {
    /// Its index.
    pub since: u64,
    /// The new members.
    pub members: Vec<NodeId>,
}

impl Ensemble {
    pub(super) fn new(members: Vec<NodeId>) -> Ensemble {
        Ensemble {
            members,
            pending: None,
        }
    }

    /// All voters, sorted by name.
    pub fn voters(&self) -> Vec<NodeId> {
        let pending = self.pending.iter().flat_map(|pending| &pending.members);
        let mut voters: Vec<_> = self.members.iter().chain(pending).copied().collect();
        voters.sort_unstable();
        voters.dedup();
        voters
    }

    /// Whether this node has a vote.
    pub fn contains(&self, node: NodeId) -> bool {
        let pending = self.pending.as_ref();
        self.members.contains(&node) || pending.is_some_and(|pending| pending.members.contains(&node))
    }

    /// Whether the nodes for which `holds` is true are a majority of the members, and of the pending members if there
    /// are any. So two quorums intersect whether or not the reconfiguration is committed (Shraer et al., section 3.2).
    pub(super) fn is_quorum(&self, holds: impl Fn(NodeId) -> bool) -> bool {
        let mut pending = self.pending.iter();
        quorum::is_majority(&self.members, &holds)
            && pending.all(|pending| quorum::is_majority(&pending.members, &holds))
    }

    /// The last index that is held by a quorum, given the last that each member holds. What is before a
    /// reconfiguration needs the old members alone; the reconfiguration and what follows needs both.
    pub(super) fn held_by_quorum(&self, held: impl Fn(NodeId) -> u64) -> u64 {
        let old = by_majority(&self.members, &held);
        match &self.pending {
            Some(pending) if old >= pending.since => {
                old.min(by_majority(&pending.members, &held).max(pending.since - 1))
            }
            _ => old,
        }
    }
}

/// The last index that a majority of these holds.
fn by_majority(members: &[NodeId], held: impl Fn(NodeId) -> u64) -> u64 {
    quorum::reached_by_majority(members.iter().map(|&member| held(member)), members.len()).unwrap_or(0)
}

/// The ensembles of a history: the one at its start, and one for each transaction that changes it.
#[derive(Clone, Debug)]
pub(super) struct Ensembles {
    /// By the index from which they hold; never empty.
    at: Vec<(u64, Ensemble)>,
}

impl Ensembles {
    pub(super) fn new(index: u64, first: Ensemble) -> Ensembles {
        Ensembles {
            at: vec![(index, first)],
        }
    }

    /// The one at the end of the history. A reconfiguration holds as soon as it is accepted, committed or
    /// not: a leader that has it must allow for both outcomes.
    pub(super) fn current(&self) -> &Ensemble {
        &self.at[self.at.len() - 1].1
    }

    /// The ensemble that holds at this index.
    pub(super) fn at(&self, index: u64) -> &Ensemble {
        let after = self.at.partition_point(|(since, _)| *since <= index);
        &self.at[after.saturating_sub(1)].1
    }

    /// The ensemble that holds at this index, and all later ones.
    pub(super) fn since(&self, index: u64) -> impl Iterator<Item = &Ensemble> {
        let later = self.at.iter().filter(move |(since, _)| *since > index);
        std::iter::once(self.at(index)).chain(later.map(|(_, ensemble)| ensemble))
    }

    /// The index of the last transaction that changed it, or of the place that the history begins at.
    pub(super) fn changed_at(&self) -> u64 {
        self.at[self.at.len() - 1].0
    }

    /// Applies the transaction at this index, if it changes the ensemble.
    pub(super) fn note(&mut self, index: u64, payload: &Payload) {
        let mut ensemble = self.current().clone();
        match payload {
            Payload::Command(_) => return,
            Payload::Reconfigure(members) => {
                ensemble.pending = Some(Pending {
                    since: index,
                    members: members.clone(),
                });
            }
            Payload::Activate => {
                if let Some(pending) = ensemble.pending.take() {
                    ensemble.members = pending.members;
                }
            }
        }
        self.at.push((index, ensemble));
    }

    /// The history ends here.
    pub(super) fn truncate_after(&mut self, index: u64) {
        let kept = self.at.partition_point(|(since, _)| *since <= index);
        self.at.truncate(kept.max(1));
    }

    /// Nobody asks for what held before this index.
    pub(super) fn forget_before(&mut self, index: u64) {
        let kept = self.at.partition_point(|(since, _)| *since <= index);
        self.at.drain(..kept.saturating_sub(1));
    }
}

coded!(Ensemble { members as Members, pending });
coded!(Pending { since, members as Members });

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::{Decode, Encode};

    fn nodes(numbers: &[usize]) -> Vec<NodeId> {
        let node = |number| NodeId::new(&format!("n{number}")).expect("a good name");
        numbers.iter().map(node).collect()
    }

    #[test]
    fn a_reconfiguration_needs_both_quorums_and_earlier_transactions_only_the_old() {
        let mut ensembles = Ensembles::new(0, Ensemble::new(nodes(&[1, 2, 3])));
        ensembles.note(5, &Payload::Reconfigure(nodes(&[1, 4, 5])));
        let held = |by: &'static [(usize, u64)]| {
            move |node: NodeId| {
                let found = by.iter().find(|(number, _)| node == nodes(&[*number])[0]);
                found.map_or(0, |(_, index)| *index)
            }
        };
        let both = ensembles.current();
        assert_eq!(both.held_by_quorum(held(&[(1, 9), (2, 4), (3, 3)])), 4);
        assert_eq!(
            both.held_by_quorum(held(&[(1, 9), (2, 9), (3, 3)])),
            4,
            "the new have not got it"
        );
        assert_eq!(
            both.held_by_quorum(held(&[(1, 9), (4, 9), (5, 9)])),
            0,
            "the old have not got it"
        );
        assert_eq!(both.held_by_quorum(held(&[(1, 9), (2, 8), (4, 6)])), 6);
        let quorum = |numbers: &[usize]| both.is_quorum(|node| nodes(numbers).contains(&node));
        assert!(!quorum(&[1, 2]) && !quorum(&[1, 4]) && quorum(&[1, 2, 4]));

        ensembles.note(7, &Payload::Activate);
        let new = ensembles.current();
        assert!(new.is_quorum(|node| nodes(&[4, 5]).contains(&node)));
        assert_eq!(ensembles.at(6).voters(), nodes(&[1, 2, 3, 4, 5]));
        assert_eq!(ensembles.at(4).voters(), nodes(&[1, 2, 3]));
        ensembles.forget_before(6);
        ensembles.truncate_after(6);
        assert!(ensembles.current().pending.is_some());
        let ensemble = ensembles.current();
        assert_eq!(Ensemble::from_bytes(&ensemble.to_bytes()).as_ref(), Ok(ensemble));
    }
}
