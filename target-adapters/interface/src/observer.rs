//! What nodes report about themselves.

use crate::BoxFuture;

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

    /// Checksums of the operations that the node has applied lately, each of a few in a row; none if the target has none. Nodes
    /// that have applied the same operations tell the same sums, so they can be compared while they work. An error if
    /// the node does not answer in time.
    fn applied(&self, node: usize) -> BoxFuture<'_, Result<Vec<Checksum>, String>> {
        let _ = node;
        Box::pin(async { Ok(Vec::new()) })
    }

    /// What the nodes have refused to tell so far though such a target usually does, and what to do about it, in words.
    fn lacks(&self) -> Option<String> {
        None
    }
}

/// A checksum of a node's state. Nodes at the same position must have the same sum.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checksum {
    /// The log position, or revision, up to which the node has applied operations.
    pub position: u64,
    /// The sum, in the target's own form.
    pub sum: String,
}

/// What a node reports about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Deserialize)]
pub struct Status {
    /// `leader`, `follower`, `candidate`, ...
    pub role: String,
    /// The current term, or whatever the target numbers its leaders by.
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
