//! A *host* holds the nodes of a cluster: their state, their messages and what their disks have. The simulator decides when anything
//! happens to them.

use std::fmt;

use partita_protocols::{NodeId, WriteId};

use super::Cluster;
use crate::event::Request;
use crate::event_queue::Time;
use crate::run_result::Violation;
use crate::schedule::Fault;

/// What a running node is given.
pub(crate) enum Step<H: Host> {
    Tick,
    Receive {
        from: NodeId,
        message: H::Message,
    },
    /// This write is durable.
    Stored(WriteId),
    Request(Request),
    Own(H::Event),
}

/// What becomes of the unsynced writes of a node that ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unsynced {
    /// Only the process ends.
    Kept,
    /// The power is cut.
    MayBeLost,
    /// The power is cut in the middle of a write.
    Torn,
}

/// The commands of a host. It reports the effects to its cluster, by [`Cluster::send`], [`Cluster::store`], [`Cluster::observe`] and
/// [`Cluster::outcomes`].
pub(crate) trait Host: Sized {
    /// What it keeps of each node.
    type Node;
    type Message: Clone;
    /// What it schedules for itself.
    type Event;

    /// Whether a member that has lost its disk can come back under the same name.
    const RECOVERS_LOST_DISKS: bool = false;

    /// A node with an empty disk, which founds the cluster or else `joins` it. `None` if the options allow none.
    fn node(&self, id: NodeId, joins: bool) -> Option<Self::Node>;

    /// The members, according to a running node.
    fn members(node: &Self::Node) -> Members;

    /// Whether its nodes can take this fault.
    fn allows(&self, fault: &Fault) -> bool;

    /// Starts a node from its disk.
    fn start(cluster: &mut Cluster<Self>, id: NodeId) -> Result<(), Violation>;

    fn step(cluster: &mut Cluster<Self>, id: NodeId, step: Step<Self>) -> Result<(), Violation>;

    /// A write has become durable. The host has its node told by [`Cluster::claim`].
    fn end_write(cluster: &mut Cluster<Self>, id: NodeId, write: WriteId);

    /// Ends a running node. Returns how many writes were lost.
    fn crash(cluster: &mut Cluster<Self>, id: NodeId, unsynced: Unsynced) -> usize;

    /// Asks a running node to shut down.
    fn stop(_cluster: &mut Cluster<Self>, _id: NodeId) {}

    /// Gives a running node its last messages again.
    fn echo(_cluster: &mut Cluster<Self>, _id: NodeId) {}

    /// Whether a node has begun to shut down, and has not ended yet.
    fn is_stopping(_node: &Self::Node) -> bool {
        false
    }

    /// Arms a failure point of a running node, or disarms it.
    fn arm(_cluster: &mut Cluster<Self>, _id: NodeId, _point: &str, _is_armed: bool) {}

    /// The failure points that are armed at a node.
    fn armed(_node: &Self::Node) -> &[String] {
        &[]
    }

    /// The key and the value of a recent append, which is about to come again.
    fn append_to_repeat(_cluster: &mut Cluster<Self>) -> Option<String> {
        None
    }

    /// Delivers the last message of each kind that was sent to each node before the present leader's time.
    fn deliver_stale(_cluster: &mut Cluster<Self>) {}

    /// The oldest request that a node's process has not answered.
    fn unanswered(_node: &Self::Node) -> Option<Unanswered> {
        None
    }

    /// Gives a node that is down an empty disk.
    fn replace_disk(_node: &mut Self::Node) {}

    /// When its batch is to be carried out, if it collects its commands.
    fn due(&self) -> Option<Time> {
        None
    }
}

/// The number by which a user's host knows a node.
pub(crate) fn number(node: &NodeId) -> &str {
    node.as_str().trim_start_matches('n')
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Unanswered {
    pub(crate) command: &'static str,
    pub(crate) since: Time,
}

impl fmt::Display for Unanswered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the `{}` that it got at {:.3} s",
            self.command,
            self.since as f64 / 1e6
        )
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Members {
    pub(crate) voters: Vec<NodeId>,
    pub(crate) learners: Vec<NodeId>,
}
