//! Consensus protocols without I/O, and the replicated store that they serve.
//!
//! A *core* is one node of a protocol as a deterministic state machine: inputs go in and effects come out. It
//! has no socket, thread, clock or randomness of its own. So the same core runs as a process
//! (`partita-replica`), in simulated time under faults (`partita-simulator`), and in unit tests that compare
//! its effects.
//!
//! - [`protocol`]: the [`Protocol`] trait, with its inputs and effects. A disk write is an effect and its completion is
//!   an input, so it is visible in the code that a reply waits for its fsync.
//! - [`config`]: a core's settings: members, timeouts and snapshot thresholds.
//! - [`registry`]: the list of protocols. [`facts`]: what each supports, such as leaders or leases.
//! - [`invariant`]: properties that must hold after every step. Each protocol has its own, from its paper.
//! - [`input_log`]: the recorded inputs of a core, from which its steps can be replayed.
//! - `trace`: the steps of Raft and Multi-Paxos as lines of text, in the format that other implementations can write, too.
//! - `described`: a message as people read it. Each protocol fills it in, in its module `describe`.
//! - [`durable`]: actions that wait for the disk. [`snapshot_transfer`]: snapshots sent in chunks. `common`: quorums,
//!   read rounds, snapshot bookkeeping and log compaction, which several protocols share.
//! - [`raft`], [`multi_paxos`], [`viewstamped`], [`zab`]: the protocols with a log, one folder each. All serve the same
//!   store.
//! - [`paxos`]: single-decree Paxos, one instance per key, which gives write-once registers.
//! - [`store`]: the replicated state machine, with the client sessions that make retries safe.
//! - [`defect`]: the deliberate bugs with which the harness is tested. Each protocol first applies its paper's rule; a
//!   line that calls `Config::bug` or `Config::has` then overrides the result if that bug is on.
//! - [`codec`]: the binary format of messages, records and commands, with limits on decoding. [`coded!`] implements it
//!   for a struct or an enum.
//!
//! Two import cycles are deliberate. [`Protocol`] lists its [`Invariant`]s, which are generic over it, as is its tracer. And a [`Config`]
//! names its [`Defect`], whose catalogue is collected from the store and the protocols, so that each bug is declared
//! next to the code that it changes.

pub mod codec;
mod common;
pub mod config;
pub mod defect;
pub mod described;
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
pub mod trace;
pub mod viewstamped;
pub mod zab;

pub use codec::{Decode, DecodeError, Encode};
pub use config::{Config, ConfigError, NodeId};
pub use defect::Defect;
pub use facts::{Facts, Serves};
pub use invariant::{Invariant, Observed};
pub use protocol::{
    Administration, Command, Effect, Input, OnDisk, Proposal, Protocol, Query, RecordSource, Records,
    RecoverError, RequestId, Role, Status, WriteId,
};
pub use registry::{ProtocolKind, ProtocolVisitor, UnknownProtocol};

/// The only source of randomness. The algorithm is fixed, because its stream must not change between versions.
pub use rand_chacha::ChaCha12Rng as Random;
