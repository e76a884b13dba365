//! The observer interface: the status and checksums that nodes report.

use std::collections::BTreeMap;

use partita_history::Value;
use serde::{Deserialize, Serialize};

use crate::BoxFuture;

/// By the name of a Raft group. A cluster that names no groups has one, whose name is empty.
pub type ByGroup<T> = BTreeMap<String, T>;

/// For a cluster that names no groups.
pub fn of_only_group<T>(it: T) -> ByGroup<T> {
    [(String::new(), it)].into()
}

/// Asks nodes for their status.
pub trait Observer: Send + Sync {
    /// The status of a node, given by its index in the cluster; an error if it does not answer in time.
    fn status(&self, node: usize) -> BoxFuture<'_, Result<Status, String>>;

    /// A checksum of everything that the node holds, to compare nodes by; `None` if the target has none. An error if the
    /// node does not answer in time.
    fn checksum(&self, node: usize) -> BoxFuture<'_, Result<Option<Checksum>, String>> {
        let _ = node;
        Box::pin(async { Ok(None) })
    }

    /// The error with which a node answers whether the data of the clients exists. Only a target needs it whose cluster is never ready
    /// without that data. A node that is starting or has no leader must not give one of the target's `denials`.
    fn data_error(&self, node: usize) -> BoxFuture<'_, Option<String>> {
        let _ = node;
        Box::pin(async { None })
    }

    /// The status of each replica on a node. By default there is one group, whose name is empty.
    fn statuses(&self, node: usize) -> BoxFuture<'_, Result<ByGroup<Status>, String>> {
        Box::pin(async move { self.status(node).await.map(of_only_group) })
    }

    /// The checksum of each replica on a node. By default there is one group, whose name is empty.
    fn checksums(&self, node: usize) -> BoxFuture<'_, Result<Option<ByGroup<Checksum>>, String>> {
        Box::pin(async move { Ok(self.checksum(node).await?.map(of_only_group)) })
    }

    /// The checksums that came with the node's last status, if one response has both. They cost no request.
    fn checksums_in_status(&self, node: usize) -> ByGroup<Checksum> {
        let _ = node;
        ByGroup::new()
    }

    /// From now on, the changes that faults ask for concern this group.
    fn aim_at(&self, group: &str) {
        let _ = group;
    }

    /// What a [checksum](Observer::checksum) stands for, to follow "compared by".
    fn checksum_kind(&self) -> &'static str {
        "their checksums"
    }

    /// Reads what each node itself holds; `None` if the target can't. Unlike a checksum it may take seconds and may leave traces
    /// in the system, so it is asked for only after the final reads.
    fn contents(&self) -> BoxFuture<'_, Option<Contents>> {
        Box::pin(async { None })
    }

    /// The [contents](Observer::contents) of the nodes that are present, while the clients rest and the other nodes are away. `None` if
    /// reading them would disturb the load.
    fn contents_in_load<'a>(&'a self, present: &'a [usize]) -> BoxFuture<'a, Option<Contents>> {
        let _ = present;
        Box::pin(async { None })
    }

    /// Checksums of recently applied operations, one per block of consecutive operations; empty if the target has none. Nodes
    /// that applied the same operations report the same sums, so they can be compared under load. An error if the node does not
    /// answer in time.
    fn applied(&self, node: usize) -> BoxFuture<'_, Result<Vec<Checksum>, String>> {
        let _ = node;
        Box::pin(async { Ok(Vec::new()) })
    }

    /// A note for the user if the nodes have refused information that this target usually gives, and what to do about it.
    fn lacks(&self) -> Option<String> {
        None
    }
}

/// A checksum of a node's state. Nodes at the same position must have the same sum.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Checksum {
    /// The log position, or revision, up to which the node has applied operations.
    pub position: u64,
    /// The sum, in the target's own form.
    pub sum: String,
}

/// What the nodes hold. Those at the same position must have the same items.
#[derive(Clone, Debug)]
pub struct Contents {
    /// The system's word for an item: `message`, `znode`, ...
    pub item: &'static str,
    /// For each node, or why it could not be read.
    pub replicas: Vec<Result<Replica, String>>,
    /// How many of the oldest items were not read, to bound the time.
    pub left_out: u64,
}

/// What one node holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Replica {
    /// The log position at which it was read.
    pub position: u64,
    /// Its messages, keys or tables.
    pub items: Vec<ReplicaItem>,
}

/// One part of what a node holds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaItem {
    /// The name of the part, which is the same on all nodes.
    pub name: String,
    /// A short text that differs if its content does.
    pub content: String,
    /// The keys and values in it, as the history has them, if they can be told.
    pub written: Vec<(Value, Value)>,
    /// For an entry of a log: the [`Status::applied`] from which a node has it.
    pub position: Option<u64>,
}

/// What a node reports about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Deserialize)]
pub struct Status {
    /// `leader`, `follower`, `candidate`, ...
    pub role: String,
    /// The current term, epoch or view number.
    pub term: u64,
    /// The node that it believes to be the leader.
    pub leader: Option<String>,
    /// The highest log position that it knows to be committed.
    pub commit: u64,
    /// The highest log position that it has applied.
    pub applied: u64,
    /// The size of its log or database on disk, in bytes.
    pub log_bytes: u64,
    /// The members of the cluster, if it reports them.
    pub members: Option<Vec<String>>,
    /// The last log position in its newest snapshot, if it reports it; 0 without a snapshot. For etcd, the revision up
    /// to which history was compacted: compare it only with earlier values of the same node.
    pub snapshot_index: Option<u64>,
    /// How many snapshots it has installed from other nodes since it started, if it reports them.
    pub snapshots_installed: Option<u64>,
    /// The longest recent time without a message from its leader, in microseconds, if it reports it.
    pub leader_silence_us: Option<u64>,
}
