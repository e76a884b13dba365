//! The driver's inputs, its answers to clients, and its published status.

use std::fmt;
use std::io;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use partita_protocols::store::Answer;
use partita_protocols::{Administration, Command, NodeId, Status, WriteId};
use serde::Serialize;
use tokio::sync::{OwnedSemaphorePermit, oneshot};

use crate::applied_checksums::Block;
use crate::wal::Counters;

/// An input of the driver.
#[derive(Debug)]
pub(crate) enum Event<M> {
    /// A peer's message.
    Message { from: NodeId, message: M },
    /// A client's request.
    Client(ClientRequest),
    /// This write, and all before it, are durable.
    Persisted(WriteId),
    /// A copy of the store is encoded.
    SnapshotTaken {
        /// The last index applied to it.
        index: u64,
        state: Arc<[u8]>,
    },
    /// The log can't be written any more.
    DiskFailed(io::Error),
}

/// A client's request, on its way to its outcome.
#[derive(Debug)]
pub(crate) struct ClientRequest {
    pub(crate) what: Request,
    pub(crate) outcome: oneshot::Sender<Outcome>,
    /// Its place among the requests that may wait. Held until there is an outcome, even if the client gave
    /// up: what the cluster has not settled is load.
    pub(crate) permit: OwnedSemaphorePermit,
}

/// What a client wants.
#[derive(Debug)]
pub(crate) enum Request {
    /// What this command gives, which changes nothing.
    Read(Command),
    /// What this command gives in the state that this node has applied, however old that is.
    ReadLocal(Command),
    /// This command, applied.
    Apply(Command),
    /// A checksum of this node's state.
    Checksum,
    /// Checksums of the operations that this node has applied lately.
    Applied,
    /// What an operator wants.
    Administer(Administration),
}

/// How a client's request ended.
#[derive(Debug)]
pub(crate) enum Outcome {
    /// The command was applied, or settled by its session.
    Answer(Answer),
    /// The request had no effect: another node leads.
    NotLeader(Option<NodeId>),
    /// The checksum of the state at an index.
    Checksum { applied: u64, checksum: u32 },
    /// Checksums of the latest operations, in blocks.
    Applied(Vec<Block>),
    /// What the operator wanted is done.
    Done,
    /// The request had no effect, for this reason.
    Rejected(&'static str),
    /// The request may have an effect.
    Unknown,
}

/// The JSON object that a node logs when its role, term or leader changes. Reports read it to know who led at which
/// microsecond.
#[derive(Serialize)]
pub(crate) struct RoleChange<'a> {
    last_index: u64,
    leader: Option<&'a str>,
    role: &'a str,
    term: u64,
}

impl<'a> From<&'a Status> for RoleChange<'a> {
    fn from(status: &'a Status) -> RoleChange<'a> {
        RoleChange {
            last_index: status.last_index,
            leader: status.leader.as_ref().map(NodeId::as_str),
            role: status.role.name(),
            term: status.term,
        }
    }
}

impl fmt::Display for RoleChange<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let record = serde_json::to_string(self).map_err(|_| fmt::Error)?;
        write!(f, "now {record}")
    }
}

/// What the status page shows.
#[derive(Clone, Debug)]
pub(crate) struct StatusView {
    pub(crate) status: Status,
    pub(crate) members: Vec<NodeId>,
    pub(crate) log: Counters,
    /// How many messages were handed to the transport since the start.
    pub(crate) messages_sent: u64,
    /// How many snapshots of peers took the place of the state since the start.
    pub(crate) snapshots_installed: u64,
    /// At a follower: the longest recent gap between messages of the leader.
    pub(crate) leader_silence: Option<Duration>,
}

/// The last view, for the status page to read.
pub(crate) type SharedView = Arc<Mutex<StatusView>>;

#[cfg(test)]
mod tests {
    use partita_protocols::Role;

    use super::*;

    #[test]
    fn log_lines_that_reports_parse_keep_their_format() {
        let mut status = Status {
            role: Role::Leader,
            term: 2,
            leader: NodeId::new("n4").ok(),
            commit: 0,
            applied: 0,
            last_index: 1,
            snapshot_index: 0,
        };
        let line = r#"now {"last_index":1,"leader":"n4","role":"leader","term":2}"#;
        assert_eq!(RoleChange::from(&status).to_string(), line);
        (status.role, status.leader) = (Role::Follower, None);
        let line = r#"now {"last_index":1,"leader":null,"role":"follower","term":2}"#;
        assert_eq!(RoleChange::from(&status).to_string(), line);
    }
}
