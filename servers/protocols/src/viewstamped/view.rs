//! Views, and the replica group whose members take turns as primary.

use std::fmt;

use crate::codec::formats::{Members, Plain, Word};
use crate::coded;
use crate::config::NodeId;

/// A view of an epoch (sections 4 and 7). Views start again from 0 in each epoch, so they are ordered by
/// epoch first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct View {
    /// The epoch-number: how many reconfigurations there have been.
    pub epoch: u64,
    /// The view-number in the epoch.
    pub number: u64,
}

/// `view 3`, or `view 3 of epoch 1`.
impl fmt::Display for View {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "view {}", self.number)?;
        match self.epoch {
            0 => Ok(()),
            epoch => write!(f, " of epoch {epoch}"),
        }
    }
}

/// The weight of an epoch when epoch and view are shown as one number.
const VIEWS_SHOWN: u64 = 1_000_000_000;

impl View {
    /// The first view of an epoch.
    pub fn first_of(epoch: u64) -> View {
        View { epoch, number: 0 }
    }

    /// The next view of the same epoch.
    pub fn next(self) -> View {
        View {
            number: self.number + 1,
            ..self
        }
    }

    /// The view as one number for display: the epoch-number times 10^9, plus the view-number.
    pub fn shown(self) -> u64 {
        self.epoch.saturating_mul(VIEWS_SHOWN).saturating_add(self.number)
    }
}

/// The replica group of an epoch: the paper's configuration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Group {
    /// Its epoch.
    pub epoch: u64,
    /// The voters, sorted by name.
    pub members: Vec<NodeId>,
    /// For each member that started with an empty disk in an existing cluster: the nonce of the incarnation that was
    /// admitted. Another incarnation with an empty disk has no vote.
    pub admitted: Vec<(NodeId, u64)>,
}

impl Group {
    /// Whether this node has a vote.
    pub fn contains(&self, node: NodeId) -> bool {
        self.members.contains(&node)
    }

    /// How many members are a quorum: f + 1.
    pub fn quorum(&self) -> usize {
        self.members.len() / 2 + 1
    }

    /// The primary of the view. Members take turns (section 4).
    pub fn primary(&self, view: View) -> Option<NodeId> {
        let turn = view.number.checked_rem(self.members.len() as u64)?;
        self.members.get(turn as usize).copied()
    }

    /// The next view that is led by this member.
    pub fn next_led_by(&self, node: NodeId, after: View) -> Option<View> {
        (1..=self.members.len() as u64)
            .map(|step| View {
                number: after.number + step,
                ..after
            })
            .find(|&view| self.primary(view) == Some(node))
    }

    /// The group of the next epoch, with this node; `nonce` names its incarnation if it has lost its disk.
    pub fn with(&self, node: NodeId, nonce: Option<u64>) -> Group {
        let mut next = self.without(node);
        next.members.push(node);
        next.members.sort_unstable();
        next.admitted.extend(nonce.map(|nonce| (node, nonce)));
        next
    }

    /// The group of the next epoch, without this node.
    pub fn without(&self, node: NodeId) -> Group {
        let mut next = self.clone();
        next.epoch += 1;
        next.members.retain(|&member| member != node);
        next.admitted.retain(|&(member, _)| member != node);
        next
    }

    /// Whether this incarnation of the node, which began with an empty disk, has a vote.
    pub fn admits(&self, node: NodeId, nonce: u64) -> bool {
        self.contains(node) && self.admitted.contains(&(node, nonce))
    }
}

coded!(View { epoch, number });
coded!(Group { epoch, members as Members, admitted as Members<(Plain, Word)> });
