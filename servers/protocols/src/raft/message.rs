//! The messages between nodes, and their binary format.

use super::log::{Entry, Position};
use crate::codec::formats::Batch;
use crate::codec::{Decode, DecodeError, Encode, Reader};
use crate::coded;
use crate::snapshot_transfer::Chunk;

/// A message. Each carries its sender's term, by which stale ones are known (paper 5.1).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The sender's term.
    pub term: u64,
    /// Its contents.
    pub body: Body,
}

/// The body of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Body {
    /// "Would you vote for me in the next term?" Changes nothing at the receiver (thesis 9.6).
    PreVote {
        /// The end of the sender's log.
        last: Position,
    },
    /// The reply.
    PreVoteReply {
        /// Whether it would.
        granted: bool,
    },
    /// "Vote for me in this term" (paper 5.2).
    RequestVote {
        /// The end of the candidate's log.
        last: Position,
        /// The leader asked for this election (thesis 3.10), so it is no disruption.
        handover: bool,
    },
    /// The reply.
    Vote {
        /// Whether the vote is the candidate's.
        granted: bool,
    },
    /// "Put these after that entry" (paper 5.3).
    Append {
        /// The entry before them.
        previous: Position,
        /// What to append.
        entries: Vec<Entry>,
        /// The leader's commit index.
        commit: u64,
    },
    /// "My log is the same as yours up to here, durably."
    Appended {
        /// The last index of what was sent.
        matched: u64,
    },
    /// "I do not have that previous entry" (paper 5.3, the optimization at its end).
    Conflict {
        /// The index of the previous entry that is not there.
        previous: u64,
        /// Where to retry. If the follower has an entry at that index: its term, and the first index of that term.
        /// Otherwise the index after its log, with term 0.
        hint: Position,
    },
    /// "I still lead." Separate from `Append`, so that the reply does not wait for a disk.
    Heartbeat {
        /// The round of heartbeats, to which the answer refers: reads wait for a round (thesis 6.4).
        round: u64,
        /// The commit index, as far as the receiver is known to have the entries.
        commit: u64,
    },
    /// "I know of no later term." Also the reply to a leader of an earlier term.
    HeartbeatReply {
        /// The round that is answered.
        round: u64,
    },
    /// "What you need is gone from my log; here is part of a snapshot" (paper section 7).
    Chunk(Chunk),
    /// "Send me more of that snapshot."
    ChunkWanted {
        /// The last index of the snapshot.
        index: u64,
        /// The first byte that is missing.
        offset: u64,
    },
    /// "Stand for election now, and take over from me" (thesis 3.10).
    TimeoutNow,
}

coded!(enum Body, "a message" {
    0 => PreVote { last },
    1 => PreVoteReply { granted },
    2 => RequestVote { last, handover },
    3 => Vote { granted },
    4 => Append { previous, commit, entries as Batch },
    5 => Appended { matched },
    6 => Conflict { previous, hint },
    7 => Heartbeat { round, commit },
    8 => HeartbeatReply { round },
    9 => Chunk(chunk),
    10 => ChunkWanted { index, offset },
    11 => TimeoutNow,
});

/// The term stands between the body's tag and its fields.
impl Encode for Message {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(self.body.tag());
        self.term.encode(out);
        self.body.encode_fields(out);
    }
}

impl Decode for Message {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let (tag, term) = (input.byte("a message")?, input.unsigned("a term")?);
        Body::decode_fields(tag, input).map(|body| Message { term, body })
    }
}
