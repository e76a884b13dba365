//! The error for a history that is not made of valid transactions.

use partita_history::{OpId, Row};

/// The history can't be checked as transactions. This is bad input, not a verdict.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("event {position} (`{f}` by process {process}): {message}")]
pub struct InputError {
    /// The operation.
    pub operation: OpId,
    /// The position of its invocation in the history, from 0.
    pub position: u32,
    /// What is wrong with it, and what was expected.
    pub message: String,
    process: u64,
    f: String,
}

impl InputError {
    pub(crate) fn new(row: Row<'_>, message: String) -> Self {
        InputError {
            operation: row.id(),
            position: row.invoked().position,
            message,
            process: row.process(),
            f: row.f().to_owned(),
        }
    }
}
