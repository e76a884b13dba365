//! The messages between nodes, and their binary format.

use super::ballot::Ballot;
use super::log::Vote;
use super::value::Value;
use crate::codec::formats::Batch;
use crate::coded;
use crate::snapshot_transfer::Chunk;

/// A message. Phase 1 is `Prepare` and `Promise`, phase 2 `Accept` and `Accepted` (Lamport 2001, 2.2).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// "Would you answer me, if I began a ballot?" Changes nothing at the receiver.
    Canvass {
        /// The slots up to here are known to the sender to be chosen.
        chosen: u64,
    },
    /// The reply.
    Willing {
        /// Whether it would answer.
        willing: bool,
        /// The last ballot that it knows of.
        promised: Option<Ballot>,
        /// The slots up to here are known to it to be chosen.
        chosen: u64,
    },
    /// Phase 1a, for all slots from the first on at once: "accept nothing any more in earlier ballots, and
    /// report what you have accepted."
    Prepare {
        /// The sender's ballot.
        ballot: Ballot,
        /// The first slot that it does not know to be chosen.
        first: u64,
        /// The ballot whose leader asked the sender to take over, if one did.
        after: Option<Ballot>,
    },
    /// Phase 1b.
    Promise {
        /// The ballot that is answered.
        ballot: Ballot,
        /// The slots up to here are omitted, because they are chosen and too many; they can be requested. 0 if none is
        /// omitted.
        omitted: u64,
        /// What it has accepted for later ones.
        votes: Vec<(u64, Vote)>,
    },
    /// Phase 2a, for slots from the first on: "accept these."
    Accept {
        /// The leader's ballot.
        ballot: Ballot,
        /// The slot of the first value.
        first: u64,
        /// What to accept.
        values: Vec<Value>,
        /// The slots up to here are known to the leader to be chosen.
        chosen: u64,
    },
    /// Phase 2b: "I have, durably."
    Accepted {
        /// In which ballot.
        ballot: Ballot,
        /// The first slot.
        first: u64,
        /// The last slot.
        last: u64,
    },
    /// "I have promised a later ballot than yours."
    Preempted {
        /// The ballot that the sender has promised.
        promised: Ballot,
    },
    /// "I still lead."
    Heartbeat {
        /// The leader's ballot.
        ballot: Ballot,
        /// The round of heartbeats, to which the answer refers.
        round: u64,
        /// The slots up to here are known to the leader to be chosen.
        chosen: u64,
    },
    /// "I had promised no later ballot than yours when your heartbeat came."
    HeartbeatReply {
        /// The leader's ballot.
        ballot: Ballot,
        /// The round that is answered.
        round: u64,
        /// The slots up to here are known to the sender to be chosen.
        chosen: u64,
    },
    /// "What is chosen from this slot on?"
    Learn {
        /// The first slot that the sender does not know.
        from: u64,
    },
    /// The reply, with as many slots as fit.
    Chosen {
        /// The slot of the first vote.
        first: u64,
        /// What is chosen, with a ballot in which it was accepted.
        votes: Vec<Vote>,
        /// The slots up to here are known to the sender to be chosen.
        through: u64,
    },
    /// The reply if those slots are compacted: part of a snapshot.
    Chunk(Chunk),
    /// "Go on with that snapshot from here."
    WantChunk {
        /// Its last slot.
        index: u64,
        /// The first byte that is missing.
        offset: u64,
    },
    /// "Begin a ballot now, to lead in my place."
    HandOver {
        /// The leader's ballot.
        ballot: Ballot,
    },
}

coded!(enum Message, "a message" {
    0 => Canvass { chosen },
    1 => Willing { willing, promised, chosen },
    2 => Prepare { ballot, first, after },
    3 => Promise { ballot, omitted, votes as Batch },
    4 => Accept { ballot, first, chosen, values as Batch },
    5 => Accepted { ballot, first, last },
    6 => Preempted { promised },
    7 => Heartbeat { ballot, round, chosen },
    8 => HeartbeatReply { ballot, round, chosen },
    9 => Learn { from },
    10 => Chosen { first, through, votes as Batch },
    11 => Chunk(chunk),
    12 => WantChunk { index, offset },
    13 => HandOver { ballot },
});
