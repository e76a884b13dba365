//! Commands: an operation and its session.

use super::operation::Operation;
use crate::codec::formats::{Text, Word};
use crate::coded;

/// The longest key, session name or owner, in bytes.
pub(super) const NAME_BYTES_MAX: usize = 256;

/// The format of a key, session name or owner.
pub(crate) type Name = Text<NAME_BYTES_MAX>;

/// Identifies a command within a client session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionSequence {
    /// The session's name. The client chooses it, and it must never be reused.
    pub session: String,
    /// Increases with each command. A retry has the number of the first attempt.
    pub sequence: u64,
}

/// An operation, and the session it belongs to. Without one, a command sent twice applies twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Command {
    /// Its session and sequence number.
    pub session: Option<SessionSequence>,
    /// What to do.
    pub operation: Operation,
}

impl Command {
    /// Checks that all its parts are small enough to be stored and decoded again.
    ///
    /// # Errors
    /// A description of the problem.
    pub fn check(&self) -> Result<(), &'static str> {
        match &self.session {
            Some(session) if session.session.len() > NAME_BYTES_MAX => {
                Err("a session's name is longer than 256 bytes")
            }
            _ => self.operation.problem().map_or(Ok(()), Err),
        }
    }
}

coded!(SessionSequence { session as Name, sequence as Word });
coded!(Command { session, operation });
