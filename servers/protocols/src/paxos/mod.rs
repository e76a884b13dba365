//! Single-decree Paxos lets several nodes choose one value, once and for ever (Lamport, *Paxos Made Simple*, 2001: "the paper").
//! Here it runs once for each key, which gives registers that are written once.
//!
//! Clients *propose* a value for a key and learn which value was decided, theirs or another. Each key is an *instance*,
//! independent of all others. There is no leader: every node is proposer, acceptor and learner, and serves clients itself.
//!
//! A *proposal* is a value with a number, its *ballot*: a round and the name of the node that made it. In phase 1 a
//! proposer asks a majority of acceptors to *promise* that they accept nothing below its ballot, and to report what they
//! have accepted so far. In phase 2 it asks them to accept a value. This is the value with the highest ballot that
//! phase 1 reported; only if there was none may the proposer use its own (the paper's P2c). A value is *chosen* when a
//! majority has accepted it in one ballot. A node that learns this *decides*.
//!
//! # Reading order
//!
//! 1. `message.rs`: the messages.
//! 2. `acceptor.rs`: what is promised and accepted (paper 2.2, P1a; phases 1(b) and 2(b)).
//! 3. `proposer.rs`: which value may be proposed, and when to try again (2.2, P2c; phases 1(a) and 2(a); 2.4).
//! 4. `ballots.rs`: why no ballot is ever used twice (end of 2.5).
//! 5. `learner.rs`: what a decision leads to (2.3).
//!
//! The script `scripts/duelling_proposers.txt` shows two proposers that stop each other, step by step. The rest makes it practical:
//!
//! | file | what it adds | source |
//! |---|---|---|
//! | `node.rs`, `outbox.rs` | the state of a node; promises wait for the disk | 2.5: "stable storage" |
//! | `catch_up.rs` | nodes learn decisions that they missed, and finish instances that were left half done | end of 2.3 |
//! | `read.rs` | when a register may be read | P2c: what no majority has accepted is not chosen |
//! | `wal_record.rs`, `snapshot.rs` | the state as it is stored | |
//! | `invariants/` | the properties of the paper, as checks that the simulator makes after every step | 2.1, 2.2 |
//!
//! # Further details
//!
//! **Disk first.** A promise, an acceptance and a ballot are durable before anybody hears of them, and a node's own
//! promise and acceptance count only from then on. A decision needs no such wait: it can't be undone, and a node that
//! forgets it learns it again.
//!
//! **Deliberate bugs.** A line with `defects::` spoils a decision, and only if that bug is switched on. Skip these lines.
//!
//! **Commands.** A value is an encoded [`store::Command`](crate::store::Command) without its session. This protocol looks into
//! commands, because it needs their keys. It serves [`Propose`](crate::store::Operation::Propose) and reads, and rejects
//! everything else. It needs no sessions: a proposal may be repeated without harm, because a decided register does not change.
//! And nodes apply decisions in whatever order they learn them, so they would not even agree on which command of a session came
//! late.
//!
//! **A proposer whose value lost** is answered by applying its command anyway. `Propose` sets a register only if it is
//! empty, and returns what the register then holds. The decision was applied before, so the command changes nothing, and its
//! answer is the decided value.
//!
//! **What is remembered.** For a decided instance, only the decision. For others, what the acceptor promised and accepted. Promises
//! without an accepted value can become many. They may be forgotten in favour of a *floor*: the highest of them, taken as a promise
//! in every instance. To promise more is always safe.

mod acceptor;
mod ballots;
mod catch_up;
mod defects;
mod describe;
pub mod invariants;
mod learner;
mod message;
mod node;
mod output_batching;
mod proposer;
mod read;
mod snapshot;
#[cfg(test)]
mod tests;
mod wal_record;

pub use acceptor::Instance;
pub use ballots::{Ballot, Numbered};
pub use defects::DEFECTS;
pub use message::{Body, Message};
pub use node::{Key, Paxos};
