//! The records on disk: changes to the persistent state.

use super::acceptor::Acceptor;
use super::ballots::{Ballot, Numbered};
use super::node::Key;
use super::snapshot::Snapshot;
use crate::codec::Decode;
use crate::codec::formats::Batch;
use crate::coded;
use crate::protocol::{Command, OnDisk, RecoverError, WriteId};
use crate::store::Name;

use std::collections::BTreeMap;

/// A record of the write-ahead log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// Rounds up to this one may have been used.
    Reserved(u64),
    /// The acceptor promised.
    Promised { key: Key, ballot: Ballot },
    /// The acceptor accepted.
    Accepted { key: Key, proposal: Numbered },
    /// A decision was learned.
    Decided { key: Key, value: Command },
}

/// The changes of one step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Record(pub(super) Vec<Change>);

/// What survived.
#[derive(Debug, Default)]
pub(super) struct Recovered {
    pub(super) reserved: u64,
    pub(super) acceptor: Acceptor,
    pub(super) decisions: BTreeMap<Key, Command>,
    /// How many changes the log holds.
    pub(super) changes: u64,
    /// How many decisions the snapshot holds.
    pub(super) in_snapshot: u64,
}

impl Recovered {
    /// Begins with the snapshot, and repeats the changes in order.
    pub(super) fn from_disk(disk: &mut OnDisk<'_>) -> Result<Recovered, RecoverError> {
        let snapshot = disk.snapshot.map(Snapshot::from_bytes).transpose();
        let snapshot = snapshot.map_err(RecoverError::BadSnapshot)?.unwrap_or_default();
        let mut recovered = Recovered {
            reserved: snapshot.reserved,
            in_snapshot: snapshot.decisions.len() as u64,
            decisions: snapshot.decisions,
            acceptor: snapshot.acceptor,
            changes: 0,
        };
        while let Some((_, Record(changes))) = disk.records.read()? {
            recovered.changes += changes.len() as u64;
            changes.into_iter().for_each(|change| recovered.repeat(change));
        }
        Ok(recovered)
    }

    fn repeat(&mut self, change: Change) {
        match change {
            Change::Reserved(round) => self.reserved = self.reserved.max(round),
            Change::Promised { key, ballot } => {
                self.acceptor.make_room(&key);
                self.acceptor.promise(&key, ballot);
            }
            Change::Accepted { key, proposal } => {
                self.acceptor.make_room(&key);
                self.acceptor.accept(&key, proposal, WriteId(0));
            }
            Change::Decided { key, value } => {
                self.acceptor.instances.remove(&key);
                self.decisions.insert(key, value);
            }
        }
    }
}

coded!(Record { 0 as Batch });

coded!(enum Change, "a change" {
    0 => Reserved(round),
    1 => Promised { key as Name, ballot },
    2 => Accepted { key as Name, proposal },
    3 => Decided { key as Name, value },
});
