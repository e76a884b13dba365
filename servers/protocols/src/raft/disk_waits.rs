//! Actions that wait for the disk, and how much of the log is durable.

use std::sync::Arc;

use super::message::Message;
use super::wal_record::Record;
use crate::common::durable_acks::DurableIndex;
use crate::config::NodeId;
use crate::durable::Writes;
use crate::protocol::{Effect, OnDisk, WriteId};

/// An action that must wait until a write is durable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Deferred {
    /// Send the message.
    Send { to: NodeId, message: Message },
    /// The candidate's vote for itself counts.
    OwnVote,
}

/// The writes since the process started.
#[derive(Debug, Default)]
pub(super) struct Disk {
    pub(super) writes: Writes<Deferred>,
    /// The last write of the term and the vote.
    state_write: WriteId,
    durable: DurableIndex,
}

impl Disk {
    /// All that was recovered is durable.
    pub(super) fn recovered(disk: &OnDisk<'_>, last_index: u64) -> Disk {
        Disk {
            writes: Writes::recovered(disk),
            durable: DurableIndex::new(last_index),
            ..Disk::default()
        }
    }

    /// The last index of the log that is durable.
    pub(super) fn durable_index(&self) -> u64 {
        self.durable.get()
    }

    /// Starts a write.
    pub(super) fn persist(&mut self, record: &Record, effects: &mut Vec<Effect<Message>>) {
        let write = self.writes.persist(record, effects);
        match record {
            Record::State { .. } => self.state_write = write,
            Record::Entries { first_index, entries } => {
                let kept = first_index - 1;
                self.durable.writing(write, kept, kept + entries.len() as u64);
            }
        }
    }

    /// Starts to replace the disk's contents by a snapshot and these records, after which the log ends at `last_index`.
    /// The old log is kept up to `kept`.
    pub(super) fn compact(
        &mut self,
        snapshot: Arc<[u8]>,
        records: &[Record],
        kept: u64,
        last_index: u64,
        effects: &mut Vec<Effect<Message>>,
    ) {
        let write = self.writes.compact(snapshot, records, effects);
        self.durable.writing(write, kept, last_index);
    }

    /// Whether the last write of the term and the vote is durable.
    pub(super) fn state_is_durable(&self) -> bool {
        self.writes.is_durable(self.state_write)
    }

    /// Marks this write and all before it as durable, and returns the actions that are due.
    pub(super) fn persisted(&mut self, write: WriteId) -> Vec<Deferred> {
        self.durable.persisted(write);
        self.writes.persisted(write)
    }
}
