//! The results of commands.

use super::lock::Hold;
use super::object::Kind;
use super::transaction::{PARTS_MAX, Part};
use super::value::Value;
use crate::codec::formats::List;
use crate::coded;

/// Why an operation was not done. It then changed nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// The key holds an object of another type.
    OtherType(Kind),
    /// An append to a register that holds neither a list nor null.
    NotAList,
    /// Something would become too large or nested too deeply.
    TooLarge,
}

/// The result of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Answer {
    /// What was read, counted, or taken.
    Value(Value),
    /// Written, appended or enqueued.
    Done,
    /// The compare-and-set took place.
    Swapped,
    /// The compare-and-set or conditional transaction failed, because the register holds another value.
    Kept {
        /// What it holds.
        observed: Value,
    },
    /// Whether the element was added, removed, or found.
    Truth(bool),
    /// The lock is acquired, with this token.
    Acquired(i64),
    /// The lock could not be acquired: somebody holds it.
    Held(Hold),
    /// The lock is released.
    Released,
    /// The lock could not be released: it is not held with that token. Who holds it, if anybody.
    NotHeld(Option<Hold>),
    /// Who holds the lock, if anybody.
    Holder(Option<Hold>),
    /// The transaction was done; its reads have their values.
    Transaction(Vec<Part>),
    /// The command could not be done, and changed nothing.
    Refused(Refusal),
    /// The session has moved on to later commands, and it is no longer known whether this one was applied.
    Superseded,
    /// The session has expired, and it is no longer known whether this command was applied.
    SessionExpired,
}

impl Answer {
    /// Its approximate size in memory.
    pub(super) fn weight(&self) -> usize {
        match self {
            Answer::Value(value) | Answer::Kept { observed: value } => value.weight(),
            Answer::Transaction(parts) => parts.iter().map(Part::weight).sum(),
            _ => 0,
        }
    }
}

coded!(enum Answer, "an answer" {
    0 => Value(value),
    1 => Done,
    2 => Swapped,
    3 => Kept { observed },
    6 => Superseded,
    7 => SessionExpired,
    9 => Truth(truth),
    10 => Acquired(token),
    11 => Held(hold),
    12 => NotHeld(hold),
    13 => Holder(hold),
    14 => Transaction(parts as List<PARTS_MAX>),
    15 => Released,
    _ => Refused(Refusal),
});

// The tags are those of `Answer`.
coded!(enum Refusal, "an answer" {
    4 => NotAList,
    5 => TooLarge,
    8 => OtherType(kind),
});
