//! Sans-IO consensus cores and the replicated store that they serve.
//!
//! A core is a deterministic state machine: inputs go in, effects come out, and that is all. It has no
//! socket, thread, clock or randomness of its own, so one and the same core runs as an operating-system
//! process (`partita-replica`), in virtual time under any fault (`partita-simulator`), and in a unit test
//! that compares its effects whole.
//!
//! - [`protocol`]: the seam, [`Protocol`]: its inputs and its effects. A disk write is an effect and its
//!   completion an input, so that a promise visibly waits for its fsync.
//! - [`config`]: what every core is told when it starts: who the members are, and how long is long.
//! - [`registry`]: which protocols there are. [`facts`]: what others must know about each, such as whether it has leaders.
//! - [`invariant`]: properties that must hold after every step. Each protocol has its own, from its paper.
//! - [`input_log`]: all that a core was given, so that somebody else can repeat what it did.
//! - [`durable`], [`snapshot_transfer`]: what all protocols need: promises that wait for the disk, and snapshots sent
//!   in chunks. `compaction`: how long a log may become.
//! - [`raft`], [`multi_paxos`], [`viewstamped`], [`zab`]: the protocols, a folder each; all serve the same store.
//! - [`paxos`]: single-decree Paxos, once for each key: registers that are written once.
//! - [`store`]: the replicated state machine: registers, and the client sessions that make retries safe.
//! - [`defect`]: the catalogue of deliberate bugs, by which the harness is itself tested. Each protocol decides by its
//!   paper's rule first; a line that calls `Config::bug` or `Config::has` then spoils the decision, if that bug is on.
//! - [`codec`]: the compact binary form of messages, records and commands, with limits when decoding. [`coded!`] gives it to a struct
//!   of your own.

pub mod codec;
mod common;
pub mod config;
pub mod defect;
mod deprecated;
pub mod durable;
pub mod facts;
pub mod input_log;
pub mod invariant;
pub mod multi_paxos;
pub mod paxos;
pub mod protocol;
pub mod raft;
pub mod registry;
pub mod snapshot_transfer;
pub mod store;
pub mod viewstamped;
pub mod zab;

pub use codec::{Decode, DecodeError, Encode};
pub use config::{Config, ConfigError, NodeId};
pub use defect::Defect;
pub use deprecated::*;
pub use facts::{Facts, Serves};
pub use invariant::{Invariant, Observed};
pub use protocol::{
    Administration, Command, Effect, Input, OnDisk, Proposal, Protocol, Query, RecordSource, Records,
    RecoverError, RequestId, Role, Status, WriteId,
};
pub use registry::{ProtocolKind, ProtocolVisitor, UnknownProtocol};

/// The one source of randomness. Named, because its stream must not change between versions.
pub use rand_chacha::ChaCha12Rng as Random;
