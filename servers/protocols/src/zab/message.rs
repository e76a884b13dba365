//! The messages between nodes, and their binary format.

use super::history::Transaction;
use super::zxid::{Recency, Vote, Zxid};
use crate::codec::formats::Batch;
use crate::codec::{Decode, DecodeError, Encode, Reader};
use crate::coded;
use crate::config::NodeId;
use crate::snapshot_transfer::Chunk;

/// The last epoch that a node has promised to take part in (f.p), and to whom.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Accepted {
    /// The epoch.
    pub epoch: u64,
    /// The would-be leader that proposed it.
    pub leader: Option<NodeId>,
}

/// A node's state, as its notifications report it (Medeiros, section 4.2).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing {
    /// Looks for a leader.
    Looking,
    /// Follows the node that its vote names.
    Following,
    /// Leads.
    Leading,
}

/// A message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// How the sender votes, or has voted, in its round of election.
    Notification {
        /// The sender's round.
        round: u64,
        /// The sender's vote.
        vote: Vote,
        /// The sender's state.
        standing: Standing,
    },
    /// "Lead me" (CEPOCH, which ZooKeeper calls FOLLOWERINFO).
    CurrentEpoch {
        /// What the follower last promised.
        accepted: Accepted,
    },
    /// A message between leader and follower within an epoch.
    Epoch {
        /// The epoch.
        epoch: u64,
        /// The message.
        body: Body,
    },
}

/// A message between leader and follower. Proposals name their predecessor and acknowledgements are cumulative, so both
/// may be lost, duplicated and reordered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Body {
    /// "This shall be our epoch" (NEWEPOCH; LEADERINFO).
    NewEpoch,
    /// "I promise; this is how recent my history is" (ACK-E; ACKEPOCH).
    AckEpoch {
        /// How recent it is.
        recency: Recency,
    },
    /// "Cut what you have after this" (TRUNC).
    Truncate {
        /// The last transaction that may stay.
        to: Zxid,
    },
    /// Part of a snapshot (SNAP).
    Snapshot(Chunk),
    /// "Go on with the snapshot that ends at this index, from this byte on."
    WantChunk {
        /// The last index of the snapshot.
        index: u64,
        /// The first byte that is missing.
        offset: u64,
    },
    /// "Accept these, which follow that one" (PROPOSE; while a follower is synchronized, that is DIFF).
    Propose {
        /// The transaction before them.
        previous: Zxid,
        /// What to accept.
        transactions: Vec<Transaction>,
        /// The last committed one.
        commit: Zxid,
    },
    /// "My history is yours up to this one, durably" (ACK).
    Ack {
        /// The last transaction that was accepted.
        last: Zxid,
    },
    /// "That does not follow what I have; this is the last of mine."
    Lacks {
        /// The last transaction here.
        last: Zxid,
    },
    /// "You now have my history; go by it" (NEWLEADER).
    NewLeader {
        /// The last transaction of it.
        last: Zxid,
    },
    /// "My history is yours, durably, and this epoch is my current one" (ACK-LD).
    AckNewLeader {
        /// The last transaction of it.
        last: Zxid,
    },
    /// "A quorum has my history: it is committed" (COMMIT-LD; UPTODATE).
    UpToDate {
        /// The last committed transaction.
        commit: Zxid,
    },
    /// "Committed up to this one" (COMMIT).
    Commit {
        /// The last committed transaction.
        last: Zxid,
    },
    /// "I still lead."
    Ping {
        /// The round of pings, to which the answer refers: reads wait for a round.
        round: u64,
        /// The last committed transaction.
        commit: Zxid,
        /// Whether a quorum has acknowledged NEWLEADER.
        established: bool,
    },
    /// "I have promised no later epoch."
    Pong {
        /// The round that is answered.
        round: u64,
    },
    /// "Up to where must I have applied to serve a read?" (SYNC).
    Sync {
        /// The number of the question, among this follower's.
        number: u64,
    },
    /// "This far, for all your questions up to this one."
    Synced {
        /// The last question that is answered.
        number: u64,
        /// The last committed transaction.
        commit: Zxid,
    },
    /// "I hand over": the receiver leads, or follows the named successor.
    HandOver {
        /// The successor.
        to: NodeId,
        /// The election round that this message decides.
        round: u64,
    },
}

impl Body {
    /// Whether this is a message from a follower to its leader.
    pub(super) fn is_of_follower(&self) -> bool {
        matches!(
            self,
            Body::AckEpoch { .. }
                | Body::WantChunk { .. }
                | Body::Ack { .. }
                | Body::Lacks { .. }
                | Body::AckNewLeader { .. }
                | Body::Pong { .. }
                | Body::Sync { .. }
        )
    }
}

coded!(Accepted { epoch, leader });

// `Standing`, `CurrentEpoch` and `Body` share the tags of a message.
const CURRENT_EPOCH: u8 = 3;

coded!(enum Standing, "a message" {
    0 => Looking,
    1 => Following,
    2 => Leading,
});

coded!(enum Body, "a message" {
    4 => NewEpoch,
    5 => AckEpoch { recency },
    6 => Truncate { to },
    7 => Snapshot(chunk),
    8 => WantChunk { index, offset },
    9 => Propose { previous, commit, transactions as Batch },
    10 => Ack { last },
    11 => Lacks { last },
    12 => NewLeader { last },
    13 => AckNewLeader { last },
    14 => UpToDate { commit },
    15 => Commit { last },
    16 => Ping { round, commit, established },
    17 => Pong { round },
    18 => Sync { number },
    19 => Synced { number, commit },
    20 => HandOver { to, round },
});

impl Encode for Message {
    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Message::Notification {
                round,
                vote,
                standing,
            } => (*standing, (*round, *vote)).encode(out),
            Message::CurrentEpoch { accepted } => {
                out.push(CURRENT_EPOCH);
                accepted.encode(out);
            }
            Message::Epoch { epoch, body } => {
                out.push(body.tag());
                epoch.encode(out);
                body.encode_fields(out);
            }
        }
    }
}

impl Decode for Message {
    fn decode(input: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(match input.byte("a message")? {
            tag @ ..CURRENT_EPOCH => Message::Notification {
                standing: Standing::decode_fields(tag, input)?,
                round: input.unsigned("a round")?,
                vote: Vote::decode(input)?,
            },
            CURRENT_EPOCH => Message::CurrentEpoch {
                accepted: Accepted::decode(input)?,
            },
            tag => Message::Epoch {
                epoch: input.unsigned("an epoch")?,
                body: Body::decode_fields(tag, input)?,
            },
        })
    }
}
