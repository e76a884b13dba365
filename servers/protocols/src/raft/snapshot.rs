//! Log compaction, and sending a snapshot to followers that are too far behind (paper section 7; thesis chapter 5).
//!
//! Each node takes its own, whenever enough has been applied since the last. Behind it a tail of the log
//! stays in memory, so that a follower that is slightly behind is sent entries still.

use std::sync::Arc;

use rand::RngExt;

use super::defects;
use super::log::{Log, Position};
use super::membership::{Membership, Memberships};
use super::message::Body;
use super::node::{Effects, Raft};
use super::wal_record::Record;
use crate::codec::formats::Bytes;
use crate::codec::{Decode, DecodeError, Encode, put_bytes};
use crate::coded;
use crate::common::compaction::RECORD_BYTES_MAX;
use crate::config::NodeId;
use crate::protocol::Effect;
use crate::snapshot_transfer::{Arrived, Chunk};

/// The longest delay of a snapshot, as a fraction of the distance between two.
const PUT_OFF_PART: u64 = 4;

/// A snapshot.
#[derive(Clone, Debug)]
pub(super) struct Snapshot {
    /// The last entry that was applied to it.
    pub(super) last: Position,
    /// The latest membership as of that entry.
    pub(super) members: Arc<Membership>,
    /// The whole of it, with the state of the store, as it is on disk and on the wire.
    pub(super) bytes: Arc<[u8]>,
}

impl Snapshot {
    pub(super) fn new(last: Position, members: Arc<Membership>, state: &[u8]) -> Snapshot {
        let mut bytes = Vec::with_capacity(state.len() + 64);
        last.encode(&mut bytes);
        members.encode(&mut bytes);
        put_bytes(&mut bytes, state);
        Snapshot {
            last,
            members,
            bytes: bytes.into(),
        }
    }

    /// Reads a snapshot, and the state of the store in it.
    pub(super) fn open(bytes: Arc<[u8]>) -> Result<(Snapshot, Arc<[u8]>), DecodeError> {
        struct Parts(Position, Arc<Membership>, Arc<[u8]>);
        coded!(Parts { 0, 1, 2 as Bytes });
        let Parts(last, members, state) = Parts::from_bytes(&bytes)?;
        Ok((Snapshot { last, members, bytes }, state))
    }
}

impl Raft {
    /// Asks for a copy of the store once enough has been applied since the last (thesis 5.1.3).
    pub(super) fn consider_snapshot(&mut self, effects: &mut Effects) {
        let since = self.applied.saturating_sub(self.snapshots.index());
        let many = since.saturating_sub(self.snapshot_delay);
        let long = since > 0 && self.config.is_long(&self.disk.writes);
        if many >= self.config.snapshot_entries || long {
            self.snapshots.take(|| (), effects);
        }
    }

    /// The copy of the store has arrived, and replaces the log up to its index.
    pub(super) fn snapshot_taken(&mut self, index: u64, state: &[u8], effects: &mut Effects) {
        self.snapshots.taking = None;
        // A leader's snapshot may have come meanwhile, and be newer.
        if index > self.snapshots.index()
            && let Some(term) = self.log.term_at(index)
        {
            let members = self.members.at(index).clone();
            let members = self.config.bug(&defects::MEMBERLESS_SNAPSHOTS, members, || {
                Arc::new(Membership::new(self.config.members().iter().copied()))
            });
            let snapshot = Snapshot::new(Position { term, index }, members, state);
            let tail = self.config.tail_entries(self.log.sizes_upto(index));
            self.log.compact_to(index.saturating_sub(tail));
            self.members.compact_to(index);
            self.replace_log(snapshot, u64::MAX, effects);
            let put_off_max = self.config.snapshot_entries / PUT_OFF_PART;
            self.snapshot_delay = self.random.random_range(0..=put_off_max);
        }
        self.snapshots.answer_when_durable(&self.disk.writes, effects);
    }

    /// Replaces the disk's contents by the snapshot and the log after it. The old log is kept up to `kept`.
    ///
    /// If the write is lost, the term, the vote and the entries are appended to what was there before: which
    /// has them already, so that nothing changes. Not so after a log that was given up for a leader's
    /// snapshot; but then there are no entries.
    fn replace_log(&mut self, snapshot: Snapshot, kept: u64, effects: &mut Effects) {
        let state = self.state_record();
        let mut records = vec![state];
        let mut first_index = snapshot.last.index + 1;
        loop {
            let entries = self.log.batch_from(first_index, usize::MAX, RECORD_BYTES_MAX);
            if entries.is_empty() {
                break;
            }
            let count = entries.len() as u64;
            records.push(Record::Entries { first_index, entries });
            first_index += count;
        }
        self.save_state(effects);
        let bytes = snapshot.bytes.clone();
        self.disk
            .compact(bytes, &records, kept, self.log.last().index, effects);
        self.snapshots.newest = Some((snapshot.last.index, snapshot.bytes));
    }

    /// Part of a leader's snapshot has come (paper figure 13).
    pub(super) fn accept_chunk(&mut self, leader: NodeId, chunk: Chunk, effects: &mut Effects) {
        let outdated = chunk.index <= self.commit;
        let outdated = self.config.bug(&defects::OLD_SNAPSHOTS, outdated, || false);
        if outdated {
            // It would only take back what has been applied since. The log agrees with the leader's as far
            // as it is committed, so that much it can say.
            let matched = self.commit;
            self.send_when_durable(leader, Body::Appended { matched }, effects);
            return;
        }
        match self.arriving.take(chunk) {
            Arrived::Wanted { index, offset } => {
                self.send(leader, Body::ChunkWanted { index, offset }, effects);
            }
            Arrived::Whole(bytes) => {
                if let Ok((snapshot, state)) = Snapshot::open(bytes) {
                    let matched = snapshot.last.index;
                    self.install(snapshot, state, effects);
                    self.send_when_durable(leader, Body::Appended { matched }, effects);
                }
            }
        }
    }

    fn install(&mut self, snapshot: Snapshot, state: Arc<[u8]>, effects: &mut Effects) {
        let last = snapshot.last;
        let agreed = self.commit;
        let retains = self.log.holds(last);
        let retains = self.config.bug(&defects::OLD_SNAPSHOTS, retains, || false);
        let kept = if retains {
            // What follows it in the log may be the leader's, too, and stays (figure 13, step 6).
            self.log.compact_to(last.index);
            self.members.compact_to(last.index);
            u64::MAX
        } else {
            self.log = Log::after(last);
            self.members = Memberships::new(last.index, snapshot.members.clone());
            agreed
        };
        self.commit = last.index;
        self.applied = last.index;
        effects.push(Effect::Restore {
            index: last.index,
            state,
        });
        self.replace_log(snapshot, kept, effects);
    }
}
