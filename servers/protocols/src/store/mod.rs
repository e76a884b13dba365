//! The replicated state machine that every protocol serves: objects by key, and client sessions.
//!
//! A key holds one object, of the type that the first change gave it. An operation for another type is refused,
//! and changes nothing.
//!
//! | type | operations | file |
//! |---|---|---|
//! | register, which may hold a list | read, write, compare-and-set, append, propose | `register` |
//! | set | add, remove, contains, read | `set` |
//! | counter | add (gives the count after it), read | `object` |
//! | first-in, first-out queue | enqueue, dequeue, peek | `queue` |
//! | lock with fencing tokens | acquire, release, holder | `lock` |
//! | several registers together | transaction of reads, writes and appends | `transaction` |
//!
//! - [`Value`]: what a register, or an item of a set or a queue, may be.
//! - [`Command`], [`Operation`], [`Answer`]: requests and results, with their binary format.
//! - [`Store`]: the state. Applying the same commands in the same order gives the same state and the same
//!   answers on every node (Schneider 1990): it has no clock, no randomness, and no order that is not the
//!   log's.
//! - [`text()`]: a command as text.
//! - [`Snapshot`]: a cheap copy of the state, which can be encoded on another thread.

mod answer;
mod command;
mod cow_map;
mod display;
mod lock;
mod object;
mod operation;
mod queue;
mod register;
mod session;
mod set;
mod snapshot;
mod state;
mod transaction;
mod value;

#[cfg(test)]
mod tests;

pub use answer::{Answer, Refusal};
pub(crate) use command::Name;
pub use command::{Command, SessionSequence};
pub use display::text;
pub use lock::Hold;
pub use object::Kind;
pub use operation::Operation;
pub use snapshot::Snapshot;
pub(crate) use state::DEFECTS;
pub use state::{RETRIES_APPLY_TWICE, SESSIONS_LOST_IN_SNAPSHOT, Store};
pub use transaction::{Access, Part};
pub use value::Value;
