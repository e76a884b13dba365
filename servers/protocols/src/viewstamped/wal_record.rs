//! The contents of the disk: a snapshot, and records of changes to the persistent state.

use std::sync::Arc;

use super::log::{Entry, Log, Operation, Position};
use super::view::{Group, View};
use crate::codec::Decode;
use crate::codec::formats::{Batch, Bytes, Word};
use crate::coded;
use crate::protocol::{OnDisk, RecoverError};

/// A record of the write-ahead log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Record {
    /// The node is in this view.
    View(View),
    /// The last view in which its status was normal is this, and the log ends before this op-number and continues with
    /// these entries. One record, since the log counts for that view in a view change.
    Log {
        normal_view: View,
        first: u64,
        entries: Vec<Entry>,
    },
    /// Like `Log`, where a snapshot takes the place of what came before the entries.
    ///
    /// If this record survived without its snapshot, it follows the old log. Then it either repeats that log, or does not
    /// fit and is ignored.
    Tail {
        normal_view: View,
        previous: Position,
        entries: Vec<Entry>,
    },
    /// The node knows that the cluster is new, and that it has itself forgotten nothing.
    Founded,
    /// The nonce under which the node waits for a vote; `None` once it no longer waits.
    Waits(Option<u64>),
}

/// The state read back from disk.
#[derive(Clone, Debug, Default)]
pub(super) struct Recovered {
    pub(super) view: View,
    pub(super) normal_view: View,
    pub(super) log: Log,
    /// The group, if any was found: else that of the configuration holds.
    pub(super) group: Option<Group>,
    /// The op-number of the reconfiguration that began its epoch, if that is in the log: all up to there is
    /// committed.
    pub(super) epoch_begun_by: u64,
    pub(super) snapshot: Option<(Snapshot, Arc<[u8]>)>,
    pub(super) founded: bool,
    /// Whether it has taken part in the protocol.
    pub(super) started: bool,
    pub(super) nonce: Option<u64>,
}

impl Recovered {
    /// Replays the records in order.
    pub(super) fn from_disk(disk: &mut OnDisk<'_>) -> Result<Recovered, RecoverError> {
        let mut recovered = Recovered::default();
        if let Some(bytes) = disk.snapshot {
            let snapshot = Snapshot::from_bytes(bytes).map_err(RecoverError::BadSnapshot)?;
            recovered.log = Log::after(snapshot.last);
            recovered.group = Some(snapshot.group.clone());
            recovered.snapshot = Some((snapshot, bytes.into()));
            recovered.started = true;
        }
        while let Some((number, record)) = disk.records.read()? {
            recovered.repeat(number, record)?;
        }
        recovered.find_group();
        // A snapshot may be of an epoch of which nothing else was written yet. It has all that was before the epoch,
        // and so this node has begun it.
        let epoch = recovered.group.as_ref().map_or(0, |group| group.epoch);
        recovered.normal_view = recovered.normal_view.max(View::first_of(epoch));
        recovered.view = recovered.view.max(recovered.normal_view);
        Ok(recovered)
    }

    fn repeat(&mut self, number: usize, record: Record) -> Result<(), RecoverError> {
        match record {
            Record::View(view) => {
                self.view = view;
                self.started = true;
            }
            Record::Log {
                normal_view,
                first,
                entries,
            } => {
                let last_index = self.log.last().op;
                if first <= self.log.base().op || first > last_index + 1 {
                    return Err(RecoverError::Gap {
                        number,
                        first_index: first,
                        last_index,
                    });
                }
                self.normal_view = normal_view;
                self.log.truncate_from(first);
                self.log.append(entries);
                self.started = true;
            }
            Record::Tail {
                normal_view,
                previous,
                entries,
            } => {
                let fresh = self.snapshot.is_some()
                    && self.log.base() == self.log.last()
                    && previous.op <= self.log.base().op
                    && self.log.base().op <= previous.op + entries.len() as u64;
                if fresh {
                    self.log = Log::after(previous);
                } else if !self.log.holds(previous) {
                    return Ok(());
                }
                self.normal_view = normal_view;
                self.log.truncate_from(previous.op + 1);
                self.log.append(entries);
            }
            Record::Founded => self.founded = true,
            Record::Waits(nonce) => self.nonce = nonce,
        }
        Ok(())
    }

    /// The group is that of the last reconfiguration known to be committed: one whose epoch has a log here.
    fn find_group(&mut self) {
        let known = self.group.as_ref().map_or(0, |group| group.epoch);
        if self.normal_view.epoch == known {
            return;
        }
        let ops = self.log.base().op + 1..=self.log.last().op;
        let mut groups = ops.rev().filter_map(|op| match &self.log.entry(op)?.operation {
            Operation::Reconfiguration(group) if group.epoch <= self.normal_view.epoch => Some((op, group)),
            _ => None,
        });
        if let Some((op, group)) = groups.next()
            && group.epoch > known
        {
            self.epoch_begun_by = op;
            self.group = Some(group.clone());
        }
    }
}

/// A snapshot: the state of the store after an op-number, and the group then (section 5.1).
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Snapshot {
    pub(super) last: Position,
    pub(super) group: Group,
    pub(super) state: Arc<[u8]>,
}

coded!(Snapshot { last, group, state as Bytes });

coded!(enum Record, "a record" {
    0 => View(view),
    1 => Log { normal_view, first, entries as Batch },
    2 => Tail { normal_view, previous, entries as Batch },
    3 => Founded,
    4 => Waits(nonce as Option<Word>),
});
