//! Tracks which writes are durable, and the actions that wait for them.
//!
//! Raft updates its persistent state "before responding to RPCs" (figure 2), and every other protocol has the same
//! rule. Here a *promise* is any action that vouches for persistent state, and it is carried out once all writes issued
//! before it are durable. Some promises need less, but writes become durable in order and in groups, so the wait is one
//! fsync either way. The rule also covers a case that is easy to miss: acknowledging a duplicate whose first copy is
//! not durable yet.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::codec::Encode;
use crate::protocol::{Effect, OnDisk, WriteId};

/// The writes since the process started, and the promises (of the protocol's type `T`) that wait for them.
#[derive(Debug)]
pub struct Writes<T> {
    issued: WriteId,
    durable: WriteId,
    waiting: VecDeque<(WriteId, T)>,
    log_bytes: u64,
    snapshot_bytes: u64,
}

impl<T> Default for Writes<T> {
    fn default() -> Self {
        Writes {
            issued: WriteId(0),
            durable: WriteId(0),
            waiting: VecDeque::new(),
            log_bytes: 0,
            snapshot_bytes: 0,
        }
    }
}

impl<T> Writes<T> {
    /// Continues from this disk, after all its records were read.
    pub fn recovered(disk: &OnDisk<'_>) -> Writes<T> {
        Writes {
            log_bytes: disk.records.bytes(),
            snapshot_bytes: disk.snapshot.map_or(0, |snapshot| snapshot.len() as u64),
            ..Writes::default()
        }
    }

    /// How many bytes of records were written since the log was last compacted.
    pub fn log_bytes(&self) -> u64 {
        self.log_bytes
    }

    /// The size of the last snapshot in bytes; 0 without one.
    pub fn snapshot_bytes(&self) -> u64 {
        self.snapshot_bytes
    }

    /// The last write that was issued.
    pub fn issued(&self) -> WriteId {
        self.issued
    }

    /// Whether this write would survive a crash.
    pub fn is_durable(&self, write: WriteId) -> bool {
        write <= self.durable
    }

    /// Starts a write.
    pub fn persist<M>(&mut self, record: &impl Encode, effects: &mut Vec<Effect<M>>) -> WriteId {
        self.issued.0 += 1;
        let record = record.to_bytes();
        self.log_bytes += record.len() as u64;
        effects.push(Effect::Persist {
            write: self.issued,
            record,
        });
        self.issued
    }

    /// Starts to replace the log by a snapshot.
    pub fn compact<M>(
        &mut self,
        snapshot: Arc<[u8]>,
        records: &[impl Encode],
        effects: &mut Vec<Effect<M>>,
    ) -> WriteId {
        self.issued.0 += 1;
        // Entries that stay because they are not applied yet don't count again. Otherwise they would trigger one
        // snapshot after another.
        (self.log_bytes, self.snapshot_bytes) = (0, snapshot.len() as u64);
        effects.push(Effect::Compact {
            write: self.issued,
            snapshot,
            records: records.iter().map(Encode::to_bytes).collect(),
        });
        self.issued
    }

    /// Returns the promise if all writes so far are durable, and otherwise holds it until they are.
    pub fn promise(&mut self, promise: T) -> Option<T> {
        if self.durable == self.issued {
            return Some(promise);
        }
        self.waiting.push_back((self.issued, promise));
        None
    }

    /// Like [`Writes::promise`], but waits only for this write and those before it.
    pub fn promise_after(&mut self, write: WriteId, promise: T) -> Option<T> {
        if self.is_durable(write) {
            return Some(promise);
        }
        let place = self.waiting.partition_point(|(wanted, _)| *wanted <= write);
        self.waiting.insert(place, (write, promise));
        None
    }

    /// Marks this write and all before it as durable, and returns the promises that are due, in order.
    pub fn persisted(&mut self, write: WriteId) -> Vec<T> {
        self.durable = self.durable.max(write.min(self.issued));
        let due = self
            .waiting
            .partition_point(|(wanted, _)| *wanted <= self.durable);
        self.waiting.drain(..due).map(|(_, promise)| promise).collect()
    }

    /// Drops all waiting promises.
    pub fn forget_promises(&mut self) {
        self.waiting.clear();
    }
}
