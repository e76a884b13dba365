//! The records on disk: what the acceptor must not forget (Lamport 2001, 2.5: "an acceptor must remember the
//! highest-numbered proposal that it has ever accepted and the number of the highest-numbered prepare request to which
//! it has responded").

use super::ballot::Ballot;
use super::log::{Log, Vote};
use super::value::Value;
use crate::codec::formats::Batch;
use crate::coded;
use crate::protocol::{Records, RecoverError};

/// A record of the write-ahead log.
///
/// That a slot is chosen need not be durable, as it can be learned again. But recording it costs nothing, and saves choosing
/// the whole log again after all nodes were stopped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Record {
    /// Nothing is accepted any more in a ballot before this one.
    Promised {
        ballot: Ballot,
        /// The slots up to here are known to be chosen.
        chosen: u64,
    },
    /// These values are accepted for the slots from the first on; nothing is any more in an earlier ballot.
    Accepted {
        ballot: Ballot,
        first: u64,
        values: Vec<Value>,
        /// The slots up to here are known to be chosen.
        chosen: u64,
    },
    /// Values that another node reported as chosen, for the slots from `first` on.
    Learned { first: u64, votes: Vec<Vote> },
}

/// The state read back from disk.
#[derive(Clone, Debug, Default)]
pub(super) struct Recovered {
    pub(super) promised: Option<Ballot>,
    pub(super) log: Log,
    /// The slots up to here were known to be chosen.
    pub(super) chosen: u64,
}

impl Recovered {
    /// Replays the records in order.
    pub(super) fn from_records(records: &mut Records<'_>) -> Result<Recovered, RecoverError> {
        let mut recovered = Recovered::default();
        while let Some((_, record)) = records.read()? {
            recovered.repeat(record);
        }
        Ok(recovered)
    }

    fn repeat(&mut self, record: Record) {
        match record {
            Record::Promised { ballot, chosen } => {
                self.promised = self.promised.max(Some(ballot));
                self.chosen = self.chosen.max(chosen);
            }
            Record::Accepted {
                ballot,
                first,
                values,
                chosen,
            } => {
                self.promised = self.promised.max(Some(ballot));
                self.chosen = self.chosen.max(chosen);
                for (slot, value) in (first..).zip(&values) {
                    self.log.accept(slot, ballot, value);
                }
            }
            Record::Learned { first, votes } => {
                for (slot, vote) in (first..).zip(votes) {
                    self.log.learn(slot, vote);
                }
            }
        }
    }
}

coded!(enum Record, "a record" {
    0 => Promised { ballot, chosen },
    1 => Accepted { ballot, first, chosen, values as Batch },
    2 => Learned { first, votes as Batch },
});
