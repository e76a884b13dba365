//! Multi-Paxos chooses one value for each of a sequence of numbered *slots*, and every node applies them in order (Lamport, *Paxos
//! Made Simple*, 2001; Chandra, Griesemer and Redstone, *Paxos Made Live*, 2007; van Renesse and Altinbuken, *Paxos Made Moderately
//! Complex*, 2015).
//!
//! Each slot is an instance of Paxos of its own (see [`paxos`](crate::paxos) for the rules of one instance). Values are
//! accepted in any order, there may be gaps, and what a node holds in one slot says nothing about the next. A *ballot*
//! (a round and the node that owns it) numbers a proposal. In phase 1 a node asks a majority to accept nothing in
//! earlier ballots, and hears what they have accepted, for all slots at once. From then on it *leads*, and needs only
//! phase 2. For every slot that phase 1 reported, it proposes the value with the highest ballot, and a no-op for each
//! gap before those. A value that a majority has accepted in one ballot is *chosen*, and no other ever will be.
//!
//! # Reading order
//!
//! 1. `ballot.rs`, `value.rs`, `message.rs`: numbers of proposals, what a slot can hold, the messages (Lamport 2.5,
//!    section 3).
//! 2. `acceptor.rs`: what is promised and accepted (Lamport 2.2; Chandra et al. 5.2).
//! 3. `candidate.rs`: who begins a ballot, and when; phase 1 (Lamport 2.4 and section 3).
//! 4. `leader.rs`: phase 2, slot after slot, within the window (Lamport section 3).
//! 5. `learner.rs`: applying in order, and catching up (Lamport 2.3 and section 3; Chandra et al. 5).
//!
//! The script `scripts/gaps.txt` shows how a new leader fills gaps. The rest makes it practical:
//!
//! | file | what it adds | source |
//! |---|---|---|
//! | `node.rs` | the state of a node, and one step of it | |
//! | `read.rs` | reads without a slot, by quorum or by lease | Chandra et al. 5.2 |
//! | `snapshot.rs` | cutting the log, and sending what is gone | Chandra et al. 5.5 |
//! | `configuration.rs`, `membership_change.rs` | who the members are, slot by slot, and how they change | Lamport, end of section 3 |
//! | `leader_transfer.rs` | the leader lets another node lead | |
//! | `log.rs`, `wal_record.rs` | the slots, in memory and on disk | |
//! | `trace.rs` | records and messages as the lines of a trace | |
//! | `invariants/` | the properties of the papers, as checks that the simulator makes after every step | Lamport 2.2 |
//!
//! # Further details
//!
//! **Disk first.** A promise, an acceptance and a candidate's request, which includes its own promise, leave when every write issued
//! before them is durable. A node's own promise and acceptance count only from then on. A leader sends its values to the acceptors
//! while its own disk still writes them.
//!
//! The leader sends **what is chosen** with its proposals and heartbeats, as one number: all slots up to there. A node relies on
//! that only for slots that it accepted in the leader's own ballot. It asks for those that it missed, or accepted in another ballot.
//!
//! **Deliberate bugs.** A line with `defects::` spoils a decision, and only if that bug is switched on. Skip these lines.
//!
//! **Not here**, of the wider family: several leaders at a time, quorums other than majorities, and acceptors that are not learners.

mod acceptor;
mod ballot;
mod candidate;
mod configuration;
mod defects;
mod describe;
pub mod invariants;
mod leader;
mod leader_transfer;
mod learner;
mod log;
mod membership_change;
mod message;
mod node;
mod read;
mod snapshot;
#[cfg(test)]
mod tests;
mod trace;
mod value;
mod wal_record;

pub use ballot::Ballot;
pub use configuration::{Configuration, Configurations};
pub use defects::DEFECTS;
pub use log::{Log, Slot, Vote};
pub use message::Message;
pub use node::MultiPaxos;
pub use value::Value;
