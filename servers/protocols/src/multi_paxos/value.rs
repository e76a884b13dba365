//! The values that a slot can hold.

use std::fmt;

use crate::codec::formats::Members;
use crate::coded;
use crate::config::{NodeId, listed};
use crate::protocol::Command;
use crate::store;

/// What is proposed for a slot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    /// Leaves the state unchanged: fills a gap (Lamport 2001, section 3).
    Noop,
    /// A client's command.
    Command(Command),
    /// These are the members, from a window of slots later on (Lamport 2001, end of section 3).
    Members(Vec<NodeId>),
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Noop => f.write_str("no-op"),
            Value::Command(command) => f.write_str(&store::text(command)),
            Value::Members(members) => write!(f, "members {}", listed(members)),
        }
    }
}

impl Value {
    /// Roughly how many bytes it takes in a message.
    pub(super) fn size(&self) -> usize {
        match self {
            Value::Noop => 1,
            Value::Command(command) => 4 + command.len(),
            Value::Members(members) => 4 + 16 * members.len(),
        }
    }

    /// The command, if it is one.
    pub(super) fn command(&self) -> Option<Command> {
        match self {
            Value::Command(command) => Some(command.clone()),
            _ => None,
        }
    }
}

coded!(enum Value, "a value" {
    0 => Noop,
    1 => Command(command),
    2 => Members(members as Members),
});
