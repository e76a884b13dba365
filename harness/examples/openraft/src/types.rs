//! The library's types as this server uses them, and their bytes.

use std::io::Cursor;

use openraft::EmptyNode;
use partita_host::Answer;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::runtime::SeededRuntime;

openraft::declare_raft_types!(
    pub Types:
        D = Vec<u8>,
        R = Applied,
        NodeId = u64,
        Node = EmptyNode,
        Entry = openraft::Entry<Types>,
        SnapshotData = Cursor<Vec<u8>>,
        AsyncRuntime = SeededRuntime
);

pub type Raft = openraft::Raft<Types>;
pub type Entry = openraft::Entry<Types>;
pub type LogId = openraft::LogId<u64>;
pub type Vote = openraft::Vote<u64>;
pub type Membership = openraft::Membership<u64, EmptyNode>;
pub type StoredMembership = openraft::StoredMembership<u64, EmptyNode>;
pub type SnapshotMeta = openraft::SnapshotMeta<u64, EmptyNode>;
pub type StorageResult<T> = Result<T, openraft::StorageError<u64>>;

/// The answer to a command. The library demands that it can be serialized, but it never leaves the node.
#[derive(Debug, Serialize, Deserialize)]
pub struct Applied {
    #[serde(skip)]
    pub answer: Option<Answer>,
}

pub fn encode(value: &impl Serialize) -> Vec<u8> {
    bincode::serialize(value).expect("every record and message has bytes")
}

pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> T {
    bincode::deserialize(bytes).expect("records and messages arrive as they were written")
}
