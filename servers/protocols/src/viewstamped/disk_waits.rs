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
    /// The new primary's own word for the view change counts.
    OwnDoViewChange,
    /// The new primary begins its view.
    Begin,
    /// The node has noted that the cluster is new.
    Founded,
    /// This node's own beginning of the epoch counts.
    OwnEpochStarted { epoch: u64 },
}

/// The writes since the process started.
#[derive(Debug, Default)]
pub(super) struct Disk {
    pub(super) writes: Writes<Deferred>,
    durable: DurableIndex,
    /// The last write that changed for which view the log counts.
    installed: WriteId,
}

impl Disk {
    /// All that was recovered is durable.
    pub(super) fn recovered(disk: &OnDisk<'_>, last_op: u64) -> Disk {
        Disk {
            writes: Writes::recovered(disk),
            durable: DurableIndex::new(last_op),
            ..Disk::default()
        }
    }

    /// The last op-number that is durable in the log of the last normal view.
    pub(super) fn durable_op(&self) -> u64 {
        if self.writes.is_durable(self.installed) {
            self.durable.get()
        } else {
            0
        }
    }

    /// Starts a write.
    pub(super) fn persist(&mut self, record: &Record, effects: &mut Vec<Effect<Message>>) {
        let write = self.writes.persist(record, effects);
        if let Record::Log { first, entries, .. } = record {
            self.durable
                .writing(write, first - 1, first - 1 + entries.len() as u64);
        }
    }

    /// The log that is being written counts for another view than what was written before.
    pub(super) fn note_installed(&mut self) {
        self.installed = self.writes.issued();
    }

    /// Starts to replace all by a snapshot and what comes after it. Up to `kept` the log is as it was.
    pub(super) fn compact(
        &mut self,
        snapshot: Arc<[u8]>,
        records: &[Record],
        kept: u64,
        last: u64,
        effects: &mut Vec<Effect<Message>>,
    ) {
        let write = self.writes.compact(snapshot, records, effects);
        self.durable.writing(write, kept, last);
    }

    /// Marks this write and all before it as durable, and returns the actions that are due.
    pub(super) fn persisted(&mut self, write: WriteId) -> Vec<Deferred> {
        self.durable.persisted(write);
        self.writes.persisted(write)
    }
}
