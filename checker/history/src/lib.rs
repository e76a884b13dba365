//! The contract that all of Partita shares: what a history is.
//!
//! - [`Value`]: what operations carry: whatever JSON or EDN can say.
//! - [`Event`]: one line of a history: a client's invocation or completion ([`OpEvent`]), or a phase of a
//!   fault ([`FaultEvent`]).
//! - [`History`]: the events paired into operations, in columns; an [`Operation`] is a view of one. A
//!   [`Call`] is one to be put in.
//! - [`object`]: the types of objects that operations act on, and their functions.
//! - [`jsonl`]: our file format, one event a line, read with the line and column of every mistake.
//! - [`mod@format`]: every format that can be read, found by looking; and a writer of Jepsen's EDN
//!   ([`format::edn`]).
//! - [`clock`], [`counted`], [`printable`]: how moments, numbers and the words of others are written.
//!
//! Outcomes are the field's: `ok` means that the operation happened, `fail` that it certainly did not, and
//! `info` that nobody can know: it may take effect at any later time, or never.

mod display;
pub mod event;
pub mod format;
#[cfg(any(test, fuzzing))]
pub mod fuzzing;
pub mod history;
pub mod object;
pub mod value;

pub use display::{clock, counted, duration, is_printable, printable};
pub use event::{
    ClockChange, DirectedLink, Event, EventType, FaultEffect, FaultEvent, FaultOutcome, FaultPhase,
    FaultValue, OpEvent,
};
pub use format::{ReadError, jsonl};
pub use history::{Call, Dialect, History, Moment, OpId, Operation, Outcome, PairingError};
pub use value::Value;
