//! The records on disk: changes to the persistent state (paper figure 2).

use std::sync::Arc;

use super::log::{Entry, Log, Payload, Position};
use super::membership::{Membership, Memberships};
use super::snapshot::Snapshot;
use crate::codec::formats::Batch;
use crate::coded;
use crate::config::{Config, NodeId};
use crate::protocol::{OnDisk, RecoverError};

/// A record of the write-ahead log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Record {
    /// The term and the vote in it are these from here on.
    State { term: u64, voted_for: Option<NodeId> },
    /// The log ends before this index, and continues with these entries.
    Entries { first_index: u64, entries: Vec<Entry> },
}

/// The state read back from disk.
#[derive(Debug)]
pub(super) struct Recovered {
    pub(super) term: u64,
    pub(super) voted_for: Option<NodeId>,
    pub(super) log: Log,
    pub(super) members: Memberships,
    /// The snapshot that the log continues from, and the state of the store in it.
    pub(super) snapshot: Option<(Snapshot, Arc<[u8]>)>,
}

impl Recovered {
    /// Replays the records after the snapshot, in order.
    pub(super) fn from_disk(disk: &mut OnDisk<'_>, config: &Config) -> Result<Recovered, RecoverError> {
        let snapshot = disk.snapshot.map(|bytes| Snapshot::open(bytes.into()));
        let snapshot = snapshot.transpose().map_err(RecoverError::BadSnapshot)?;
        let (base, members) = match &snapshot {
            Some((snapshot, _)) => (snapshot.last, snapshot.members.clone()),
            None => {
                let members = Membership::new(config.members().iter().copied());
                (Position::default(), Arc::new(members))
            }
        };
        let mut recovered = Recovered {
            term: 0,
            voted_for: None,
            log: Log::after(base),
            members: Memberships::new(base.index, members),
            snapshot,
        };
        while let Some((number, record)) = disk.records.read()? {
            recovered.repeat(number, record)?;
        }
        Ok(recovered)
    }

    fn repeat(&mut self, number: usize, record: Record) -> Result<(), RecoverError> {
        match record {
            Record::State { term, voted_for } => (self.term, self.voted_for) = (term, voted_for),
            Record::Entries { first_index, entries } => {
                let last_index = self.log.last().index;
                if first_index == 0 || first_index > last_index + 1 {
                    return Err(RecoverError::Gap {
                        number,
                        first_index,
                        last_index,
                    });
                }
                // What the snapshot has is not needed again.
                let known = (self.log.base().index + 1).saturating_sub(first_index);
                let entries = (first_index..).zip(entries).skip(known as usize);
                self.log.truncate_from(first_index);
                self.members.truncate_from(first_index);
                for (index, entry) in entries {
                    if let Payload::Members(members) = &entry.payload {
                        self.members.append(index, members.clone());
                    }
                    self.log.append([entry]);
                }
            }
        }
        Ok(())
    }
}

coded!(enum Record, "a record" {
    0 => State { term, voted_for },
    1 => Entries { first_index, entries as Batch },
});
