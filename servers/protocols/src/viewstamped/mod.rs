//! Viewstamped Replication keeps one log of operations the same on a group of replicas (Liskov and Cowling, *Viewstamped
//! Replication Revisited*, MIT-CSAIL-TR-2012-021, 2012: "the paper"; sections are its).
//!
//! Of 2f + 1 replicas, f may fail. In each *view* one replica, chosen by turn, is the *primary*. It gives operations their
//! *op-numbers* and sends them to the others (Prepare). Once f + 1 replicas hold an operation, it is committed. When the primary
//! falls silent, f + 1 replicas move to the next view (StartViewChange) and send its primary their logs (DoViewChange). The new
//! primary begins the view with the best of these logs (StartView). Each change of the group begins a new *epoch*.
//!
//! # Reading order
//!
//! 1. `view.rs`, `log.rs`, `message.rs`: views and groups, the log, the messages.
//! 2. `primary.rs`: op-numbers, Prepare, Commit, and what is committed (section 4.1).
//! 3. `backup.rs`: PrepareOK, only without gaps (4.1).
//! 4. `view_change.rs`: who moves to the next view and when, and which log it begins with (4.2, 5.3). The script
//!    `scripts/last_normal_view.txt` shows why the longest log is not always the best.
//! 5. `node.rs`: one step of a node, and what the view of a message means (4, 7).
//!
//! The rest makes it practical:
//!
//! | file | what it adds | section |
//! |---|---|---|
//! | `state_transfer.rs` | fetching what is missing | 5.2 |
//! | `snapshot.rs` | checkpoints in place of the log | 5.1 |
//! | `read.rs` | reads without a place in the log, and leases | 6.3 |
//! | `empty_disk_recovery.rs` | an empty disk: is the replica new, or did it lose its disk? | 4.3 |
//! | `reconfiguration.rs` | epochs: StartEpoch, EpochStarted | 7 |
//! | `find_epoch_end.rs` | an epoch has ended, and nobody knows with which operation | |
//! | `leader_transfer.rs` | the primary lets another replica lead | |
//! | `disk_waits.rs`, `wal_record.rs` | promises wait for the disk; the log as it is stored | |
//! | `invariants/` | what the paper proves, as checks that the simulator makes after every step | 8.1 |
//!
//! A line with `defects::` is a deliberate bug: it spoils a decision, and only if that bug is switched on. Skip these lines.
//!
//! # The paper's words, and where they are here
//!
//! - *view-number, epoch-number*: together a [`View`]. *op-number, commit-number*: the index of the last entry, and of the last one
//!   known to be committed. *v'*, the last view in which the status was normal: `normal_view`.
//! - *status*: `node::ReplicaState`. *Normal* is a backup or the primary; *view-change* is the view change; *transitioning* is a view
//!   change in an epoch that the log does not reach yet; *recovering* is a node that finds its disk empty, until it has a vote.
//! - *client-table*: the sessions of the store (`crate::store`), which are part of the replicated state. A request that comes twice
//!   may have two op-numbers; executing it the second time changes nothing, on any replica. So the primary needs no table to be safe,
//!   and none is lost with it.
//!
//! # Which variant this is
//!
//! - **With disks.** The paper's replicas need none while at most f fail at a time. These may all fail at once. So the view, v' and
//!   the log are durable before PrepareOK, StartViewChange and DoViewChange leave, before a new primary begins its view, and before
//!   a copy counts. A replica with an intact disk resumes where it was. Only a primary leaves its view, because it may have given
//!   op-numbers that it has forgotten. The recovery protocol is for an empty disk (see `empty_disk_recovery.rs`).
//! - **Entries carry the view that made them.** In the paper they do not. With it, a position determines everything before it, and
//!   two replicas find where their logs part in one question. So neither DoViewChange nor state transfer carries whole logs
//!   (section 5.3). The log is chosen as in the paper, by v'.
//! - **A wish comes before a move** (see `view_change.rs`), so a replica that was cut off does not depose a working primary.
//! - **A log is cut only when its replacement is there** (see `state_transfer.rs`).
//! - **Two messages more.** Commit is answered, for reads, and so that a primary notices that it is alone. OldLog lets a group find
//!   out how its epoch ended (see `find_epoch_end.rs`).

mod backup;
mod defects;
mod describe;
mod disk_waits;
mod empty_disk_recovery;
mod find_epoch_end;
pub mod invariants;
mod leader_transfer;
mod log;
mod message;
mod node;
mod primary;
mod read;
mod reconfiguration;
mod snapshot;
mod state_transfer;
#[cfg(test)]
mod tests;
mod view;
mod view_change;
mod wal_record;

pub use defects::DEFECTS;
pub use log::{Entry, Log, Operation, Position};
pub use message::{Body, Condition, Message, NewState};
pub use node::Viewstamped;
pub use view::{Group, View};
