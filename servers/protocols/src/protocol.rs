//! The interface between a consensus protocol and its driver.
//!
//! [`Protocol::step`] takes one input and appends its effects, which the driver carries out in order. Two rules matter
//! most:
//!
//! - **A disk write is an effect, and its completion is an input.** [`Effect::Persist`] starts a write, and
//!   [`Input::Persisted`] reports that it would survive a crash. So a reply that leaves too early is a bug in the
//!   protocol, where a reader and the simulator can see it, and doesn't depend on the driver. Writes become durable in
//!   the order in which they were issued.
//! - **A request ends in exactly one way**: applied, ready to be read, done, refused, rejected or unknown. Refused and
//!   rejected requests certainly had no effect; unknown ones may take effect, now or later.
//!
//! # Snapshots
//!
//! The driver owns the store, so the core asks it for a copy ([`Effect::TakeSnapshot`], [`Input::SnapshotTaken`]). The
//! core keeps the newest snapshot, sends it to peers that are too far behind, and replaces the log on disk by it
//! ([`Effect::Compact`]). At every start, and when a peer's snapshot arrives, [`Effect::Restore`] sets the store's
//! state.
//!
//! Messages, records and snapshots are opaque here: each protocol defines its own.

use std::fmt::{self, Debug, Display, Formatter};
use std::sync::Arc;

use crate::Random;
use crate::codec::{Decode, DecodeError, Encode};
use crate::config::{Config, NodeId};
use crate::described::Described;
use crate::facts::Facts;
use crate::invariant::Invariant;
use crate::trace::{self, Tracer};

/// A client's command, opaque to the protocol. Shared, because a leader hands one to every peer.
pub type Command = Arc<[u8]>;

/// Identifies a client's request between driver and core, until the process restarts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// Identifies a disk write, until the process restarts. Later writes have greater numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WriteId(pub u64);

/// A command that a client wants applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Proposal {
    /// The request to answer.
    pub request: RequestId,
    /// What to apply.
    pub command: Command,
}

/// What a client wants to read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Query {
    /// The request to answer.
    pub request: RequestId,
    /// The query. Opaque, except to a protocol that has one instance per key.
    pub command: Command,
}

/// An operator's request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Administration {
    /// Add this node, which runs with an empty disk, to the members.
    AddMember(NodeId),
    /// Remove this node from the members.
    RemoveMember(NodeId),
    /// Transfer leadership to this node, or to the best candidate.
    Transfer {
        /// The new leader, if it matters.
        to: Option<NodeId>,
    },
    /// Take a snapshot now, and compact the log.
    Snapshot,
}

impl Display for Administration {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Administration::AddMember(node) => write!(f, "add {node} to the members"),
            Administration::RemoveMember(node) => write!(f, "remove {node} from the members"),
            Administration::Transfer { to: Some(node) } => write!(f, "transfer leadership to {node}"),
            Administration::Transfer { to: None } => f.write_str("transfer leadership"),
            Administration::Snapshot => f.write_str("take a snapshot"),
        }
    }
}

/// An event that a core reacts to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Input<M> {
    /// A tick of time has passed. Ticks may come late, never early.
    Tick,
    /// A message has arrived. Messages may be lost, duplicated, delayed and reordered, but not forged.
    Receive {
        /// The sender.
        from: NodeId,
        /// The message.
        message: M,
    },
    /// Clients want these commands applied, in this order. They come together so that one disk write and one
    /// message to each peer can carry them.
    Propose(Vec<Proposal>),
    /// Clients want to read. The core reports for each when the applied state may be read.
    Read(Vec<Query>),
    /// An operator's request.
    Administer {
        /// The request to answer.
        request: RequestId,
        /// What to do.
        what: Administration,
    },
    /// This write, and every one issued before it, survives a crash from here on.
    Persisted(WriteId),
    /// The state of the store that [`Effect::TakeSnapshot`] asked for.
    SnapshotTaken {
        /// The last index applied to it.
        index: u64,
        /// The state, opaque to the protocol.
        state: Arc<[u8]>,
    },
}

/// An action that a core asks its driver for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Effect<M> {
    /// Append the record to the log on disk, and report [`Input::Persisted`] once it would survive a crash.
    Persist {
        /// Identifies the write.
        write: WriteId,
        /// What to append. Given back to [`Protocol::recover`], in order.
        record: Vec<u8>,
    },
    /// Atomically replace the contents of the disk by this snapshot and these records, and report [`Input::Persisted`].
    ///
    /// After a crash in the middle, recovery sees either the old contents *with these records appended*, or the
    /// snapshot with the records. The records must keep all promises in both cases.
    Compact {
        /// Identifies the write.
        write: WriteId,
        /// What [`Protocol::recover`] is given as the snapshot, from then on.
        snapshot: Arc<[u8]>,
        /// The records that follow the snapshot.
        records: Vec<Vec<u8>>,
    },
    /// Send the message; it may be lost.
    Send {
        /// The recipient.
        to: NodeId,
        /// The message.
        message: M,
    },
    /// Apply the command to the store. Indexes come in order, without gaps, from 1 after every start, or from
    /// the one after the last [`Effect::Restore`].
    Apply {
        /// Its position in the agreed order.
        index: u64,
        /// The command, or `None` for an entry of the protocol itself.
        command: Option<Command>,
        /// The request of this node's client that the result answers, if any.
        request: Option<RequestId>,
    },
    /// Copy the store's state with everything applied so far, and return it, now or later, by [`Input::SnapshotTaken`].
    /// The core asks for one copy at a time.
    TakeSnapshot,
    /// Replace the store's state by this one.
    Restore {
        /// The last index applied to it.
        index: u64,
        /// The state, as [`Input::SnapshotTaken`] once gave it.
        state: Arc<[u8]>,
    },
    /// This request may read the state with everything applied so far.
    ReadReady(RequestId),
    /// The request certainly had no effect: this node is not the one to ask.
    Refuse {
        /// Which request.
        request: RequestId,
        /// The leader, if it is known.
        leader: Option<NodeId>,
    },
    /// The operator's request is done.
    Done(RequestId),
    /// The request can't be carried out, or not now, and had no effect.
    Reject {
        /// Which request.
        request: RequestId,
        /// Why, as part of a sentence: "another change of members is under way".
        why: &'static str,
    },
    /// The request may or may not take effect, and this node can't find out in time.
    Unknown(RequestId),
}

/// A node's role, in terms common to all protocols.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Follows, or looks for, a leader.
    Follower,
    /// Asks for votes.
    Candidate,
    /// Leads.
    Leader,
    /// Follows without a vote, because it is not a member or not yet.
    Learner,
}

impl Role {
    /// In lower case, as the status shows it.
    pub fn name(self) -> &'static str {
        match self {
            Role::Follower => "follower",
            Role::Candidate => "candidate",
            Role::Leader => "leader",
            Role::Learner => "learner",
        }
    }
}

/// A core's status.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Status {
    /// Its role.
    pub role: Role,
    /// The term, ballot, view or epoch that it is in.
    pub term: u64,
    /// The leader it knows of.
    pub leader: Option<NodeId>,
    /// The last index known to be committed.
    pub commit: u64,
    /// The last index handed out to be applied.
    pub applied: u64,
    /// The last index in its log, durable or not.
    pub last_index: u64,
    /// The last index of its newest snapshot; 0 without one.
    pub snapshot_index: u64,
}

/// Why a core could not start from what its disk holds.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecoverError {
    /// The snapshot is not one of this protocol's.
    #[error("the snapshot is not understood")]
    BadSnapshot(#[source] DecodeError),
    /// A record is not one of this protocol's.
    #[error("record {number} of the log is not understood")]
    BadRecord {
        /// Its number, from 1.
        number: usize,
        /// What is wrong with it.
        #[source]
        source: DecodeError,
    },
    /// A record does not fit those before it.
    #[error("record {number} of the log holds entries from {first_index}, but the log ends at {last_index}")]
    Gap {
        /// Its number, from 1.
        number: usize,
        /// The first index that it holds.
        first_index: u64,
        /// The last index before it.
        last_index: u64,
    },
}

/// A consensus protocol, as a state machine that touches nothing outside itself.
pub trait Protocol: Sized {
    /// Its name on the command line, and between peers: nodes of different protocols do not talk.
    const NAME: &'static str;

    /// What it supports.
    const FACTS: Facts;

    /// The messages between its nodes.
    type Message: Clone + Debug + PartialEq + Encode + Decode;

    /// Starts from the snapshot and the records that survived, in the order in which they were issued. The first start
    /// has none, so starting and recovering are the same code.
    ///
    /// All randomness comes from `random`. Immediate effects, such as [`Effect::Restore`], are appended to `effects`.
    fn recover(
        config: Config,
        disk: OnDisk<'_>,
        random: Random,
        effects: &mut Vec<Effect<Self::Message>>,
    ) -> Result<Self, RecoverError>;

    /// Handles one input, and appends the effects.
    fn step(&mut self, input: Input<Self::Message>, effects: &mut Vec<Effect<Self::Message>>);

    /// Its status.
    fn status(&self) -> Status;

    /// The voting members as far as this node knows, sorted by name.
    fn members(&self) -> Vec<NodeId>;

    /// Its own invariants, in their initial state. Those that follow from its [facts](Protocol::FACTS) are checked
    /// anyway.
    fn invariants() -> Vec<Box<dyn Invariant<Self>>> {
        Vec::new()
    }

    /// The kind of a message in one word, for sequence diagrams.
    fn kind_of_message(message: &Self::Message) -> Option<&'static str> {
        message.coded_variant()
    }

    /// A message as people read it, or each message of a batch. Without any, traces show its `Debug` form.
    fn describe(_message: &Self::Message) -> Vec<Described> {
        Vec::new()
    }

    /// A tracer for one process, if the format of traces covers this protocol.
    fn tracer(_config: &Config) -> Option<Result<Tracer<Self>, trace::Error>> {
        None
    }
}

/// What a disk holds when a node starts.
#[derive(Default)]
pub struct OnDisk<'a> {
    /// The snapshot of the last [`Effect::Compact`] that was carried out.
    pub snapshot: Option<&'a [u8]>,
    /// The records since, in order.
    pub records: Records<'a>,
}

impl<'a> OnDisk<'a> {
    /// A disk whose records are in memory.
    pub fn new(snapshot: Option<&'a [u8]>, records: &'a [Vec<u8>]) -> OnDisk<'a> {
        let records = Records::new(records.iter());
        OnDisk { snapshot, records }
    }
}

/// A stream of log records, each borrowed until the next call. So a log need not be in memory twice, and reading can
/// overlap with decoding.
pub trait RecordSource {
    /// The next record; `None` after the last.
    fn next_record(&mut self) -> Option<&[u8]>;
}

impl RecordSource for std::slice::Iter<'_, Vec<u8>> {
    fn next_record(&mut self) -> Option<&[u8]> {
        self.next().map(Vec::as_slice)
    }
}

/// The records of a log, in order.
#[derive(Default)]
pub struct Records<'a> {
    source: Option<Box<dyn RecordSource + 'a>>,
    number: usize,
    bytes: u64,
}

impl<'a> Records<'a> {
    /// All records of the source.
    pub fn new(source: impl RecordSource + 'a) -> Records<'a> {
        Records {
            source: Some(Box::new(source)),
            number: 0,
            bytes: 0,
        }
    }

    /// How many bytes of records have been read.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Reads the next record with its number, from 1; `None` after the last.
    ///
    /// # Errors
    /// If it is not a record of this protocol.
    pub fn read<R: Decode>(&mut self) -> Result<Option<(usize, R)>, RecoverError> {
        let next = self.source.as_mut().and_then(|source| source.next_record());
        let Some(bytes) = next else { return Ok(None) };
        self.number += 1;
        self.bytes += bytes.len() as u64;
        let number = self.number;
        let record = R::from_bytes(bytes);
        let record = record.map_err(|source| RecoverError::BadRecord { number, source })?;
        Ok(Some((number, record)))
    }
}
