//! What clients ask to be applied.

use super::operation::Operation;
use crate::codec::formats::{Text, Word};
use crate::coded;

/// The longest key, session name or owner, in bytes.
pub(super) const NAME_BYTES_MAX: usize = 256;

/// The format of a key, session name or owner.
pub(crate) type Name = Text<NAME_BYTES_MAX>;

/// Which command of which client session this is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionSequence {
    /// Names the session; chosen by the client, never to be used again by another.
    pub session: String,
    /// Numbers its commands, upwards. A retry has the number of the first try.
    pub sequence: u64,
}

/// An operation, and the session it belongs to. Without one, a command sent twice applies twice.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Command {
    /// Which command of which session this is.
    pub session: Option<SessionSequence>,
    /// What to do.
    pub operation: Operation,
}

impl Command {
    /// Is it small enough, in all its parts, to be stored and decoded again?
    ///
    /// # Errors
    /// What is wrong with it, in words.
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
