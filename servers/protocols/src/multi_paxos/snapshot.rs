//! Taking snapshots, sending them to nodes that lack compacted slots, and installing them (Chandra et al. 2007, 5.5).

use std::sync::Arc;

use super::configuration::Configurations;
use super::defects;
use super::message::Message;
use super::node::{Effects, MultiPaxos, Role};
use super::wal_record::Record;
use crate::codec::formats::Bytes;
use crate::codec::{Decode, DecodeError, Encode};
use crate::coded;
use crate::common::compaction::RECORD_BYTES_MAX;
use crate::config::NodeId;
use crate::protocol::Effect;
use crate::snapshot_transfer::{Arrived, Chunk};

/// The most slots in one record of a log that was cut.
const RECORD_SLOTS_MAX: usize = 1024;

/// What a snapshot holds.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Contents {
    /// The last slot that was applied.
    pub(super) index: u64,
    /// The configurations of later slots, including pending ones, since the slots that chose them are compacted.
    pub(super) configurations: Configurations,
    /// The state of the store.
    state: Arc<[u8]>,
}

coded!(Contents { index, configurations, state as Bytes });

impl MultiPaxos {
    /// Begins with the snapshot that the disk held. The slots before its end that the log still has, without a
    /// gap, are kept for others.
    pub(super) fn begin_with_snapshot(
        &mut self,
        bytes: &[u8],
        effects: &mut Effects,
    ) -> Result<(), DecodeError> {
        let index = self.restore(bytes.into(), effects)?;
        let chosen = |slot: &u64| self.log.get(*slot).is_some_and(|held| held.chosen);
        let kept = (1..=index).rev().take_while(chosen).count() as u64;
        self.log.forget_through(index - kept);
        Ok(())
    }

    fn restore(&mut self, bytes: Arc<[u8]>, effects: &mut Effects) -> Result<u64, DecodeError> {
        let Contents {
            index,
            configurations,
            state,
        } = Contents::from_bytes(&bytes)?;
        effects.push(Effect::Restore { index, state });
        self.chosen = index;
        self.configurations = configurations;
        self.snapshots.newest = Some((index, bytes));
        Ok(index)
    }

    /// Asks for a snapshot when enough has been applied since the last.
    pub(super) fn snapshot_if_due(&mut self, effects: &mut Effects) {
        let applied = self.chosen - self.snapshots.index().min(self.chosen);
        if self.config.wants_snapshot(applied, &self.writes) {
            self.snapshots.take(|| self.configurations.clone(), effects);
        }
    }

    /// The copy of the store is there. The log is cut, but for some slots before, so that a node slightly
    /// behind needs no snapshot.
    pub(super) fn snapshot_taken(&mut self, index: u64, state: Arc<[u8]>, effects: &mut Effects) {
        let Some(configurations) = self.snapshots.taking.take() else {
            return;
        };

        // Another node's may have come meanwhile.
        if index > self.snapshots.index() && index <= self.chosen {
            let contents = Contents {
                index,
                configurations,
                state,
            };
            let bytes: Arc<[u8]> = contents.to_bytes().into();
            self.snapshots.newest = Some((index, bytes));
            let kept = self.config.tail_entries(self.log.sizes_upto(index));
            self.log.forget_through(index.saturating_sub(kept));
            self.compact(self.chosen, effects);
        }
        self.snapshots.answer_when_durable(&self.writes, effects);
    }

    /// Replaces the log on disk by the newest snapshot and what must be remembered besides: the promise, what
    /// was accepted and is not known to be chosen, and the chosen slots that are kept.
    ///
    /// `chosen` is how far the slots are known to be chosen *by the log as it was*: should the crash come
    /// between, these records follow it.
    fn compact(&mut self, chosen: u64, effects: &mut Effects) {
        let Some((covered, bytes)) = &self.snapshots.newest else {
            return;
        };
        let mut records: Vec<Record> = Vec::new();
        records.extend(self.promised.map(|ballot| Record::Promised { ballot, chosen }));
        let mut record_bytes = 0;
        for (slot, held) in self.log.from(0) {
            let vote = held.vote.clone();
            if slot > *covered && self.config.has(&defects::ACCEPTS_CUT_OFF) {
                continue;
            }
            let value_bytes = vote.value.size();
            record_bytes += value_bytes;
            match records.last_mut() {
                Some(Record::Learned { first, votes })
                    if held.chosen
                        && record_bytes <= RECORD_BYTES_MAX
                        && votes.len() < RECORD_SLOTS_MAX
                        && *first + votes.len() as u64 == slot =>
                {
                    votes.push(vote);
                }
                _ => {
                    record_bytes = value_bytes;
                    records.push(record_of(slot, held.chosen, chosen, vote));
                }
            }
        }
        self.writes.compact(Arc::clone(bytes), &records, effects);
    }

    /// Sends the part of the newest snapshot that begins there; from its beginning, if another was meant.
    pub(super) fn send_chunk(&mut self, to: NodeId, index: u64, offset: u64, effects: &mut Effects) {
        if let Some(chunk) = self.snapshots.chunk(index, offset) {
            Self::send(to, Message::Chunk(chunk), effects);
        }
    }

    /// Takes part of a snapshot in, and asks for the next. A snapshot that is no news here is not wanted: it
    /// must not overwrite newer state.
    pub(super) fn take_chunk(&mut self, from: NodeId, chunk: Chunk, effects: &mut Effects) {
        if chunk.index <= self.chosen || matches!(self.role, Role::Leader(_)) {
            return;
        }
        match self.catch_up.arriving.take(chunk) {
            Arrived::Wanted { index, offset } => {
                let wanted = Some((from, index, offset));
                if self.catch_up.wanted != wanted {
                    self.catch_up.wanted = wanted;
                    self.catch_up.again_at = 0;
                    self.ask(from, effects);
                }
            }
            Arrived::Whole(bytes) => {
                self.catch_up.wanted = None;
                self.install(bytes, effects);
                self.catch_up.again_at = 0;
                if self.leader_chosen > self.chosen {
                    self.ask(from, effects);
                }
            }
        }
    }

    /// Takes another node's snapshot for its own. What was accepted here for later slots stays.
    fn install(&mut self, bytes: Arc<[u8]>, effects: &mut Effects) {
        let known_before = self.chosen;
        // An unreadable one is treated as lost.
        let Ok(index) = self.restore(bytes, effects) else {
            return;
        };
        self.log.forget_through(index);
        self.compact(known_before, effects);
        self.in_force_by = self.writes.issued();
        self.configurations.forget_before(index + 1);
        self.advance(effects);
        self.try_to_lead(effects);
    }
}

/// One slot, as a record.
fn record_of(slot: u64, is_chosen: bool, chosen: u64, vote: super::log::Vote) -> Record {
    if is_chosen {
        return Record::Learned {
            first: slot,
            votes: vec![vote],
        };
    }
    Record::Accepted {
        ballot: vote.ballot,
        first: slot,
        values: vec![vote.value],
        chosen,
    }
}
