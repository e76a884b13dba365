//! Raft keeps one log the same on several nodes (Ongaro and Ousterhout, *In Search of an Understandable Consensus Algorithm*,
//! 2014, extended version: "the paper"; Ongaro, *Consensus: Bridging Theory and Practice*, 2014: "the thesis").
//!
//! In each *term* at most one node leads. Only the leader takes commands: it appends them to its log, and the others copy that
//! log. An entry that a majority holds is *committed*: it is never lost, and every node applies it. When the leader falls silent,
//! the others elect a new one whose log has everything that was committed.
//!
//! # Reading order
//!
//! The core of the algorithm is in six files. Read them in this order, with figure 2 of the paper beside you:
//!
//! 1. `message.rs`: the messages. `log.rs`: the log that the nodes agree on.
//! 2. `node.rs`: the state of a node, and what a higher term means (paper 5.1).
//! 3. `election.rs`: who becomes leader, and when a leader steps down (5.2, 5.4.1; thesis 9.6 for pre-votes, 4.2.3, 6.2).
//! 4. `follower.rs`: how a follower copies the leader's log, and backs up over conflicts (5.3).
//! 5. `leader.rs`: what the leader appends and sends (5.3).
//! 6. `commit.rs`: when an entry is committed (5.3, 5.4.2). This is the shortest file and the subtlest rule: the script
//!    `scripts/figure_8.txt` plays the paper's figure 8 step by step.
//!
//! The rest makes it practical. Read what interests you:
//!
//! | file | what it adds | source |
//! |---|---|---|
//! | `disk_waits.rs`, `wal_record.rs` | promises wait for the disk; the log as it is stored | figure 2: "before responding to RPCs" |
//! | `peer_progress.rs` | the pipeline: what each peer is sent, and when | thesis 10.2.1, 10.2.2 |
//! | `read.rs` | reads without a log entry, by read index or by lease | thesis 6.4 |
//! | `snapshot.rs` | cutting the log, and sending a snapshot to those who are behind | paper 7, thesis 5 |
//! | `membership.rs`, `membership_change.rs` | changing the members: learners, joint consensus | paper 6, thesis 4.2, 4.3 |
//! | `leader_transfer.rs` | transferring leadership | thesis 3.10 |
//! | `trace.rs` | records and messages as the lines of a trace | |
//! | `invariants/` | the properties that the paper proves, as checks that the simulator makes after every step | figure 3 |
//!
//! # Three rules that hold everywhere
//!
//! **Disk first.** A message that promises something leaves only when everything written before it is durable. Such promises are
//! a vote, an acknowledgement of entries, and a request for votes, which includes the candidate's own vote. A node's own vote and
//! its own copy of an entry count from then on, too. A leader sends its entries to the followers while its own disk still writes
//! them (thesis 10.2.1).
//!
//! **Members.** A node answers everybody, member or not: the sender may have a vote by an entry that has not arrived here yet
//! (section 6). It counts only the members that its own log names. A removed node that does not know it asks for pre-votes in
//! vain, because the others hear their leader or have longer logs.
//!
//! **Deliberate bugs.** A line with `defects::` spoils the decision of the line before it, and only if that bug is switched on.
//! Skip these lines: without them, the rule is the paper's.
//!
//! Client sessions (section 8: a retried command takes effect once) are part of the store, which other protocols serve, too.

mod commit;
mod defects;
mod describe;
mod disk_waits;
mod election;
mod follower;
pub mod invariants;
mod leader;
mod leader_transfer;
mod log;
mod membership;
mod membership_change;
mod message;
mod node;
mod peer_progress;
mod read;
mod snapshot;
#[cfg(test)]
mod tests;
mod trace;
mod wal_record;

pub use defects::DEFECTS;
pub use log::{Entry, Log, Payload, Position};
pub use membership::Membership;
pub use message::{Body, Message};
pub use node::Raft;
