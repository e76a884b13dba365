//! Taking snapshots, which compact the log, and installing a leader's snapshot.

use std::sync::Arc;

use super::defects;
use super::ensemble::Ensembles;
use super::history::History;
use super::message::{Accepted, Body};
use super::node::{Effects, State, Zab};
use super::wal_record::{Record, Snapshot};
use crate::codec::{Decode, Encode};
use crate::common::compaction::RECORD_BYTES_MAX;
use crate::config::NodeId;
use crate::protocol::Effect;
use crate::snapshot_transfer::{Arrived, Chunk};

/// The most transactions in one record of a log that was cut.
const RECORD_COUNT_MAX: usize = 1024;

impl Zab {
    /// Takes a snapshot if enough was applied since the last.
    pub(super) fn consider_snapshot(&mut self, effects: &mut Effects) {
        let since = self.applied.saturating_sub(self.snapshots.index());
        if self.config.wants_snapshot(since, &self.writes) {
            self.snapshots.take(|| (), effects);
        }
    }

    /// The copy of the state is here: it takes the place of the transactions before it, but for some that are
    /// kept for followers that lack but a few.
    pub(super) fn snapshot_taken(&mut self, index: u64, state: Arc<[u8]>, effects: &mut Effects) {
        self.snapshots.taking = None;
        let index = self
            .config
            .bug(&defects::SNAPSHOT_AHEAD_OF_STATE, index, || self.applied);
        if let Some(zxid) = self.history.zxid_at(index)
            && index > self.snapshots.index()
        {
            let snapshot = Snapshot {
                index,
                zxid,
                ensemble: self.ensembles.at(index).clone(),
                state,
            };
            let kept = self.config.tail_entries(self.history.sizes_upto(index));
            self.history.forget_upto(index.saturating_sub(kept));
            self.ensembles.forget_before(index);
            self.replace_log(index, snapshot.to_bytes().into(), effects);
        }
        effects.extend(self.snapshots.requests.drain(..).map(Effect::Done));
    }

    /// Replaces what is on disk by the snapshot, and the log by what is in memory. The records say what the
    /// old log says, as far as it goes: they may come to stand behind it, without the snapshot.
    fn replace_log(&mut self, index: u64, bytes: Arc<[u8]>, effects: &mut Effects) {
        let mut records = vec![Record::Epochs {
            accepted: self.saved_accepted(),
            current: self.current,
        }];
        let mut at = self.history.base_index();
        while let Some(previous) = self
            .history
            .zxid_at(at)
            .filter(|_| at < self.history.last_index())
        {
            let transactions = self
                .history
                .batch_from(at + 1, RECORD_COUNT_MAX, RECORD_BYTES_MAX);
            let count = transactions.len() as u64;
            records.push(Record::History {
                index: at,
                previous,
                transactions,
            });
            at += count;
        }
        self.snapshots.newest = Some((index, bytes.clone()));
        self.writes.compact(bytes, &records, effects);
    }

    fn saved_accepted(&self) -> Accepted {
        self.config
            .bug(&defects::UNSAVED_ACCEPTED_EPOCH, self.accepted, Accepted::default)
    }

    /// Part of the leader's snapshot has come (SNAP).
    pub(super) fn snapshot_arrives(&mut self, leader: NodeId, chunk: Chunk, effects: &mut Effects) {
        let State::Following(following) = &mut self.state else {
            return;
        };
        match following.arriving.take(chunk) {
            Arrived::Wanted { index, offset } => {
                self.send(leader, Body::WantChunk { index, offset }, effects);
            }
            Arrived::Whole(bytes) => {
                if let Ok(snapshot) = Snapshot::from_bytes(&bytes) {
                    self.install(snapshot, bytes, effects);
                }
                let last = self.history.last();
                self.send(leader, Body::Lacks { last }, effects);
            }
        }
    }

    /// Restarts from the leader's snapshot, unless it is as far already. A follower that was synchronized
    /// can be sent one, too, when it was so slow that what it lacks is gone. All of a snapshot is committed, so
    /// the current epoch can wait until the rest of the leader's history is here: should this node be asked
    /// before, it has lost nothing that was committed, and says no more of itself than it has.
    fn install(&mut self, snapshot: Snapshot, bytes: Arc<[u8]>, effects: &mut Effects) {
        if snapshot.index <= self.commit || self.history.index_of(snapshot.zxid).is_some() {
            return;
        }
        self.history = History::after(snapshot.index, snapshot.zxid);
        self.ensembles = Ensembles::new(snapshot.index, snapshot.ensemble);
        (self.commit, self.applied) = (snapshot.index, snapshot.index);
        self.replace_log(snapshot.index, bytes, effects);
        effects.push(Effect::Restore {
            index: snapshot.index,
            state: snapshot.state,
        });
    }
}
