//! Zab is the protocol of ZooKeeper: one leader broadcasts changes, and all nodes deliver them in the same order (Junqueira, Reed
//! and Serafini, *Zab: High-performance broadcast for primary-backup systems*, DSN 2011: "the paper"; Medeiros, *ZooKeeper's atomic
//! broadcast protocol: Theory and practice*, 2012: "Medeiros").
//!
//! The *leader* makes *transactions* and broadcasts them in order. Each has a *zxid*: the *epoch* of its leader and a counter. What
//! a node has accepted is its *history*. A transaction that a quorum has accepted is *committed*, and all nodes *deliver* (here:
//! apply) it in the order of zxids. A leader that no quorum answers, and a follower that does not hear its leader, look for a leader
//! again.
//!
//! # Reading order
//!
//! Begin with `zxid.rs`, `history.rs` and `message.rs`: names, the history, and the messages. Then follow the phases:
//!
//! | phase | what happens | where |
//! |---|---|---|
//! | 0 election | a node that looks for a leader takes over the best vote: current epoch, zxid, name | `election.rs`; Medeiros 4.2 |
//! | 1 discovery | CEPOCH, NEWEPOCH, ACK-E: a quorum promises an epoch later than any before | `leader.rs`, `follower.rs`; paper phase 1 |
//! | 2 synchronization | DIFF, TRUNC or SNAP, then NEWLEADER, ACK-LD, UPTODATE: a quorum takes over the leader's history | `follower_progress.rs`, `leader.rs`, `follower.rs`, `snapshot.rs`; paper phase 2 |
//! | 3 broadcast | PROPOSE, ACK, COMMIT | `broadcast.rs`, `follower.rs`; paper phase 3 |
//!
//! The script `scripts/an_epoch.txt` plays all four, step by step. The rest makes it practical:
//!
//! | file | what it adds |
//! |---|---|
//! | `node.rs`, `wal_record.rs` | one step of a node; delivery; promises wait for the disk |
//! | `read.rs` | SYNC: linearizable reads, at the leader and at followers |
//! | `membership.rs`, `ensemble.rs` | reconfiguration (Shraer et al. 2012), and what a quorum is |
//! | `leader_transfer.rs` | a leader names its successor |
//! | `invariants/` | the properties of the paper's section 3, as checks that the simulator makes after every step |
//!
//! A line with `defects::` is a deliberate bug: it spoils a decision, and only if that bug is switched on. Skip these lines.
//!
//! # Where practice departs from the paper
//!
//! **The leader already has the history.** In the paper anybody may be elected, and then takes over the most recent history of the
//! quorum that promises its epoch. Here, as in ZooKeeper, the leader must have that history already. Votes compare how recent
//! histories are, and a leader gives up when a follower of its quorum shows a more recent one. So once a quorum has promised, the
//! leader's own history is the one that the paper would have it take.
//!
//! This history holds everything that is committed. What was committed in epoch e, a quorum held with e as its current epoch, and
//! every later quorum of promises includes one of these nodes. A leader that is at least as recent has either a later current epoch,
//! whose leader had it (by induction), or the same epoch, and then a history of the same leader that is at least as long.
//!
//! **Two epochs on disk.** The *accepted* epoch (f.p) is the one that a node has promised, and to whom. The *current* epoch (f.a) is
//! that of the last leader whose history the node took over. The first keeps an epoch to one leader: it is durable before ACK-E
//! leaves, and at the leader before NEWEPOCH does. The second says how recent a history is: it is written after that history, and
//! ACK-LD leaves when both are durable. While a follower is being synchronized, its current epoch stays what it was, so it never
//! claims a history that it may lack. Whatever it loses by TRUNC or SNAP was not committed.
//!
//! **The network.** Zab is written for channels that keep order (TCP). Ours lose, duplicate and reorder messages; `follower_progress.rs` says what
//! takes the place of the order.

mod broadcast;
mod defects;
mod describe;
mod election;
mod ensemble;
mod follower;
mod follower_progress;
mod history;
pub mod invariants;
mod leader;
mod leader_transfer;
mod membership;
mod message;
mod node;
mod read;
mod snapshot;
#[cfg(test)]
mod tests;
mod wal_record;
mod zxid;

pub use defects::DEFECTS;
pub use ensemble::{Ensemble, Pending};
pub use history::{History, Payload, Transaction};
pub use message::{Accepted, Body, Message, Standing};
pub use node::Zab;
pub use zxid::{Recency, Vote, Zxid};
