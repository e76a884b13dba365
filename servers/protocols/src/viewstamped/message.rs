//! The messages between nodes, and their binary format.

use super::log::{Entry, OUTLINE_RUNS_MAX, Position};
use super::view::{Group, View};
use crate::codec::formats::{Batch, List, Word};
use crate::coded;
use crate::snapshot_transfer::Chunk;

/// A message. Each carries its sender's view and epoch, by which stale ones are known (sections 4 and 7).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The sender's view.
    pub view: View,
    /// Its contents.
    pub body: Body,
}

/// The body of a message, with the paper's name where it has one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Body {
    /// "These operations have these op-numbers" (section 4.1).
    Prepare {
        /// The op-number of the first.
        first: u64,
        /// The operations.
        entries: Vec<Entry>,
        /// The primary's commit-number.
        commit: u64,
    },
    /// "All up to here is in my log, durably" (section 4.1).
    PrepareOk {
        /// The op-number.
        op: u64,
    },
    /// "This is committed, and I am still the primary" (section 4.1).
    Commit {
        /// The round, to which the answer refers: reads wait for a round.
        round: u64,
        /// The primary's op-number.
        op: u64,
        /// Its commit-number.
        commit: u64,
    },
    /// "I know of no later view." The paper has no answer to Commit; reads and the check for a quorum need
    /// one.
    CommitOk {
        /// The round.
        round: u64,
        /// What the sender holds durably of the view's log.
        op: u64,
        /// The sender's nonce, if it is waiting to be given a vote.
        nonce: Option<u64>,
    },
    /// "I want this view, at least" (section 4.2).
    StartViewChange {
        /// The sender's view if it has moved to it, or a later one if it would like to.
        wanted: View,
    },
    /// "Start this view; here is my log" (section 4.2).
    DoViewChange {
        /// The last view in which the sender's status was normal.
        normal_view: View,
        /// The position before the entries. With them it gives the op-number.
        previous: Position,
        /// The end of the sender's log (section 5.3: not all of it).
        entries: Vec<Entry>,
        /// The sender's commit-number.
        commit: u64,
    },
    /// "This view has begun, with this log" (section 4.2).
    StartView {
        /// The position before the entries.
        previous: Position,
        /// The end of the log.
        entries: Vec<Entry>,
        /// The commit-number.
        commit: u64,
    },
    /// "What comes after this?" (section 5.2).
    GetState {
        /// The sender's commit-number: up to there all logs are the same.
        commit: u64,
        /// The outline of its log.
        outline: Vec<Position>,
    },
    /// The reply.
    NewState(NewState),
    /// "More of that snapshot" (section 5.1).
    GetSnapshot {
        /// The last op-number of the snapshot.
        index: u64,
        /// The first byte wanted.
        offset: u64,
    },
    /// Part of a snapshot: the answer to the last two where what was asked for is not in the log any more.
    Snapshot(Chunk),
    /// "My disk is empty. Has the cluster started?" (section 4.3).
    Recovery {
        /// Identifies this incarnation of the sender.
        nonce: u64,
        /// Whether the sender knows that the cluster is not new, and wants a vote.
        waits: bool,
    },
    /// The reply.
    RecoveryResponse {
        /// The nonce that was asked with.
        nonce: u64,
        /// How far the sender has come in its first start.
        condition: Condition,
    },
    /// "There is a new epoch" (section 7.1).
    StartEpoch {
        /// Its group.
        group: Group,
    },
    /// "I am part of the new epoch, with all that was before it" (section 7.1).
    EpochStarted,
    /// "My epoch is over, and nobody tells me how it ended. This is how good my log is." Not in the paper.
    OldLog {
        /// The last view in which the sender's status was normal.
        normal_view: View,
        /// Its last op-number.
        op: u64,
    },
}

/// Part of a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewState {
    /// The position before the entries.
    pub previous: Position,
    /// Part of the sender's log.
    pub entries: Vec<Entry>,
    /// The last op-number that the sender can supply.
    pub last: u64,
    /// The op-number with which the sender's view began, if it speaks for that view. Otherwise only committed entries
    /// may be used.
    pub start: Option<u64>,
    /// Its commit-number.
    pub commit: u64,
}

/// How far a node has come in its first start.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    /// Its disk is empty.
    Empty,
    /// The node knows that the cluster is new.
    Founded,
    /// The node takes part, or has taken part.
    Started,
}

coded!(Message { view, body });
coded!(NewState { previous, entries as Batch, last, start, commit });

coded!(enum Body, "a message" {
    0 => Prepare { first, entries as Batch, commit },
    1 => PrepareOk { op },
    2 => Commit { round, op, commit },
    3 => CommitOk { round, op, nonce as Option<Word> },
    4 => StartViewChange { wanted },
    5 => DoViewChange { normal_view, previous, entries as Batch, commit },
    6 => StartView { previous, entries as Batch, commit },
    7 => GetState { commit, outline as List<{ 2 * OUTLINE_RUNS_MAX }> },
    8 => NewState(state),
    9 => GetSnapshot { index, offset },
    10 => Snapshot(chunk),
    11 => Recovery { nonce as Word, waits },
    12 => RecoveryResponse { nonce as Word, condition },
    13 => StartEpoch { group },
    14 => EpochStarted,
    15 => OldLog { normal_view, op },
});

coded!(enum Condition, "a condition" {
    0 => Empty,
    1 => Founded,
    2 => Started,
});
