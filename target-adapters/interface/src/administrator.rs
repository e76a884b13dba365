//! Administrative operations: changes of membership, leadership transfers, snapshots and maintenance.

use std::time::Duration;

use crate::{BoxFuture, Program};

/// An administrative operation that a target supports. Some faults need one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Capability {
    /// Add and remove members.
    Members,
    /// Transfer leadership.
    Leadership,
    /// Make a node take a snapshot.
    Snapshots,
    /// Restart a member with an empty disk, which the others bring up to date without breaking any guarantee.
    EmptyDisks,
}

/// A change to the cluster. Nodes are given by their index in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Make this node a member. It is running, and was started with [`Start::Joining`](crate::Start::Joining).
    Add(usize),
    /// Like `Add`, but without a vote, if the target [has learners](crate::MemberFacts::has_learners).
    AddLearner(usize),
    /// Give this learner its vote.
    Promote(usize),
    /// Make this voter a learner, if the target [can](crate::MemberFacts::can_demote).
    Demote(usize),
    /// Remove this member.
    Remove(usize),
    /// Make the leader hand over, to this node if one is given.
    Transfer(Option<usize>),
    /// Make this node take a snapshot.
    Snapshot(usize),
}

/// A task in the upkeep of a store with revisions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Maintenance {
    /// Make all nodes discard the history before a revision.
    Compact {
        /// How many revisions it lies before the current one of the node that is asked.
        behind: u64,
    },
    /// Make the node rewrite its database without the unused space.
    Defragment,
}

/// The outcome of a change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Changed {
    /// The change was made, or was not necessary.
    Done,
    /// The change certainly had no effect.
    Rejected(String),
    /// Unknown. It may still take effect.
    Unknown(String),
}

/// Is told the index of a node that has just answered a request for a change of members with a success.
pub type Acknowledged<'a> = &'a (dyn Fn(usize) + Sync);

/// Changes a cluster as its operator would.
pub trait Administrator: Send + Sync {
    /// Makes a change, at the right node. Returns when it is done, or at the timeout. A change for which the system has no call
    /// is `Rejected`.
    fn change(&self, change: Change) -> BoxFuture<'_, Changed>;

    /// Makes a change like [`change`](Self::change). If the system's own success means that a majority has committed a change of members,
    /// this calls `acknowledged` at each, and the run holds the system to that. A change that was not necessary is not acknowledged.
    fn change_and_tell<'a>(
        &'a self,
        change: Change,
        acknowledged: Acknowledged<'a>,
    ) -> BoxFuture<'a, Changed> {
        let _ = acknowledged;
        self.change(change)
    }

    /// Does what an operator can to make the leader drop the entries that its log has now. Returns whether it should have none left.
    fn truncate_log(&self, leader: usize) -> BoxFuture<'_, bool> {
        Box::pin(async move {
            self.change(Change::Snapshot(leader)).await;
            false
        })
    }

    /// A transfer for which `leader` is asked first. Also returns the node that gave the answer, if that is known.
    fn transfer_from(&self, leader: usize, to: Option<usize>) -> BoxFuture<'_, (Changed, Option<usize>)> {
        let _ = leader;
        Box::pin(async move { (self.change(Change::Transfer(to)).await, None) })
    }

    /// Asks a node for a task, if the target [is maintained](crate::TargetFacts::is_maintained), and checks the effect. Returns
    /// what was seen of it; the error is `Rejected` or `Unknown`.
    fn maintain(&self, node: usize, task: Maintenance) -> BoxFuture<'_, Result<String, Changed>> {
        let _ = (node, task);
        Box::pin(async { Err(Changed::Rejected("the target has no call for it".into())) })
    }

    /// How long the members must have been connected before they accept a change of members.
    fn settling(&self) -> Duration {
        Duration::ZERO
    }

    /// Makes the cluster accept nodes of an earlier release, if that has to be [requested](crate::Downgrade::OnRequest).
    /// Returns a description of what was done, or why the cluster refuses.
    fn allow_downgrade<'a>(&'a self, to: &'a Program) -> BoxFuture<'a, Result<String, String>> {
        let _ = to;
        Box::pin(async { Err("there is no call for it".into()) })
    }
}
