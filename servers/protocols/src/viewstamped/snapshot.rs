//! Snapshots: the paper's checkpoints (section 5.1).

use std::sync::Arc;

use super::log::{Log, Position};
use super::node::{Effects, Viewstamped};
use super::wal_record::{Record, Snapshot};
use crate::codec::{Decode as _, Encode as _};
use crate::common::compaction::RECORD_BYTES_MAX;
use crate::protocol::Effect;

impl Viewstamped {
    pub(super) fn take_snapshot_if_due(&mut self, effects: &mut Effects) {
        let since = self.applied.saturating_sub(self.snapshots.index());
        if self.config.wants_snapshot(since, &self.disk.writes) {
            self.snapshots.take(|| self.group.clone(), effects);
        }
    }

    /// The snapshot takes the place of the log up to it, but for some entries.
    pub(super) fn snapshot_taken(&mut self, op: u64, state: Arc<[u8]>, effects: &mut Effects) {
        let Some(group) = self.snapshots.taking.take() else {
            return;
        };
        if op > self.snapshots.index()
            && let Some(view) = self.log.view_at(op)
        {
            let last = Position { view, op };
            let bytes = Snapshot { last, group, state }.to_bytes();
            self.snapshots.newest = Some((op, bytes.into()));
            let kept = self.config.tail_entries(self.log.sizes_upto(op));
            self.log.forget_upto(op.saturating_sub(kept));
            self.compact(self.log.last().op, effects);
        }
        effects.extend(self.snapshots.requests.drain(..).map(Effect::Done));
    }

    /// Installs another replica's snapshot, if it covers more.
    pub(super) fn install_snapshot(&mut self, bytes: Arc<[u8]>, effects: &mut Effects) {
        let Ok(snapshot) = Snapshot::from_bytes(&bytes) else {
            return;
        };
        let Snapshot { last, group, state } = snapshot;
        if last.op <= self.commit {
            return;
        }
        // The local suffix can be kept only if it follows the same position.
        let kept = if self.log.holds(last) {
            self.log.forget_upto(last.op);
            self.log.last().op
        } else {
            self.log = Log::after(last);
            0
        };
        self.snapshots.newest = Some((last.op, bytes));
        self.commit = last.op;
        self.applied = last.op;
        effects.push(Effect::Restore {
            index: last.op,
            state,
        });
        // Persist the snapshot first, because the log records of an epoch continue from it.
        self.compact(kept, effects);
        if group.epoch > self.group.epoch {
            self.enter_epoch(group, effects);
        }
    }

    /// Replaces the disk's content with the newest snapshot and the log after it.
    fn compact(&mut self, kept: u64, effects: &mut Effects) {
        let Some((covered, bytes)) = &self.snapshots.newest else {
            return;
        };
        let mut records = vec![Record::View(self.view), Record::Waits(self.nonce)];
        // The first goes up to the end of the snapshot at least: by this recovery knows that it goes with it.
        let mut previous = self.log.base();
        let mut count = covered.saturating_sub(previous.op) as usize;
        let mut bytes_max = usize::MAX;
        loop {
            let entries = self.log.batch_after(previous.op, count, bytes_max);
            let op = previous.op + entries.len() as u64;
            records.push(Record::Tail {
                normal_view: self.normal_view,
                previous,
                entries,
            });
            let Some(view) = self.log.view_at(op).filter(|_| op < self.log.last().op) else {
                break;
            };
            previous = Position { view, op };
            (count, bytes_max) = (usize::MAX, RECORD_BYTES_MAX);
        }
        self.view_unsaved = false;
        let bytes = Arc::clone(bytes);
        let last = self.log.last().op;
        self.disk.compact(bytes, &records, kept, last, effects);
    }
}
