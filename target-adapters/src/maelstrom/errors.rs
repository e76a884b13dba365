//! Maelstrom's error codes, and which of them are definite.
//!
//! Source: `doc/protocol.md` and `src/maelstrom/client.clj` of Maelstrom, which call an error *definite* if the operation did
//! not happen and never will.

use crate::error_table::{KnownError, definite, indefinite};

const SOURCE: &str = "doc/protocol.md";

pub(super) const TIMEOUT: i64 = 0;
pub(super) const NOT_SUPPORTED: i64 = 10;
pub(super) const MALFORMED: i64 = 12;
pub(super) const CRASH: i64 = 13;
pub(super) const NO_SUCH_KEY: i64 = 20;
pub(super) const PRECONDITION_FAILED: i64 = 22;

pub(super) const ALL: &[KnownError<i64>] = &[
    indefinite(TIMEOUT, "timeout", SOURCE),
    definite(1, "node-not-found", SOURCE),
    definite(NOT_SUPPORTED, "not-supported", SOURCE),
    definite(11, "temporarily-unavailable", SOURCE),
    definite(MALFORMED, "malformed-request", SOURCE),
    indefinite(CRASH, "crash", SOURCE),
    definite(14, "abort", SOURCE),
    definite(NO_SUCH_KEY, "key-does-not-exist", SOURCE),
    definite(21, "key-already-exists", SOURCE),
    definite(PRECONDITION_FAILED, "precondition-failed", SOURCE),
    definite(30, "txn-conflict", SOURCE),
];

/// The error with this code, if the protocol defines it.
pub(super) fn find(code: i64) -> Option<&'static KnownError<i64>> {
    ALL.iter().find(|error| error.code == code)
}
