//! Commands and answers as text.

use std::fmt::{self, Display, Formatter};

use super::answer::{Answer, Refusal};
use super::command::Command;
use super::lock::Hold;
use super::operation::Operation;
use super::transaction::{Access, Part};
use super::value::Value;
use crate::codec::Decode as _;

/// An encoded command as text.
pub fn text(command: &[u8]) -> String {
    match Command::from_bytes(command) {
        Ok(command) => command.to_string(),
        Err(_) => format!("{} bytes that are not a command", command.len()),
    }
}

fn joined<T: Display>(items: &[T]) -> String {
    let items: Vec<String> = items.iter().map(T::to_string).collect();
    items.join(", ")
}

/// As in JSON.
impl Display for Value {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Value::Null => f.write_str("null"),
            Value::Int(number) => write!(f, "{number}"),
            Value::Str(string) => write!(f, "{string:?}"),
            Value::List(items) => write!(f, "[{}]", joined(items)),
        }
    }
}

impl Display for Command {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.operation)?;
        match &self.session {
            Some(it) => write!(f, " (command {} of session {})", it.sequence, it.session),
            None => Ok(()),
        }
    }
}

impl Display for Operation {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Operation::Read { key } => write!(f, "read {key}"),
            Operation::Write { key, value } => write!(f, "write {value} to {key}"),
            Operation::CompareAndSet { key, from, to } => {
                write!(f, "compare-and-set {key} from {from} to {to}")
            }
            Operation::Append { key, value } => write!(f, "append {value} to {key}"),
            Operation::Propose { key, value } => write!(f, "propose {value} for {key}"),
            Operation::SetAdd { key, element } => write!(f, "add {element} to set {key}"),
            Operation::SetRemove { key, element } => write!(f, "remove {element} from set {key}"),
            Operation::SetContains { key, element } => write!(f, "look for {element} in set {key}"),
            Operation::SetRead { key } => write!(f, "read set {key}"),
            Operation::CounterAdd { key, amount } => write!(f, "add {amount} to counter {key}"),
            Operation::CounterRead { key } => write!(f, "read counter {key}"),
            Operation::Enqueue { key, item } => write!(f, "enqueue {item} in {key}"),
            Operation::Dequeue { key } => write!(f, "dequeue from {key}"),
            Operation::Peek { key } => write!(f, "peek at {key}"),
            Operation::Acquire { key, owner } => write!(f, "acquire lock {key} for {owner}"),
            Operation::Release { key, token } => write!(f, "release lock {key} with token {token}"),
            Operation::Holder { key } => write!(f, "ask who holds lock {key}"),
            Operation::Transaction(parts) => write!(f, "transaction: {}", joined(parts)),
        }
    }
}

impl Display for Part {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Part { access, key, value } = self;
        match access {
            Access::Read if *value == Value::Null => write!(f, "read {key}"),
            Access::Read => write!(f, "read {value} from {key}"),
            Access::Write => write!(f, "write {value} to {key}"),
            Access::Append => write!(f, "append {value} to {key}"),
            Access::If => write!(f, "if {key} holds {value}"),
        }
    }
}

impl Display for Answer {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Answer::Value(value) => write!(f, "{value}"),
            Answer::Done => f.write_str("done"),
            Answer::Swapped => f.write_str("set"),
            Answer::Kept { observed } => write!(f, "not set: it holds {observed}"),
            Answer::Truth(true) => f.write_str("yes"),
            Answer::Truth(false) => f.write_str("no"),
            Answer::Acquired(token) => write!(f, "acquired with token {token}"),
            Answer::Held(hold) => write!(f, "not acquired: {hold}"),
            Answer::Released => f.write_str("released"),
            Answer::NotHeld(Some(hold)) => write!(f, "not released: {hold}"),
            Answer::NotHeld(None) => f.write_str("not released: nobody holds it"),
            Answer::Holder(Some(hold)) => write!(f, "{hold}"),
            Answer::Holder(None) => f.write_str("nobody holds it"),
            Answer::Transaction(parts) => f.write_str(&joined(parts)),
            Answer::Refused(Refusal::OtherType(kind)) => {
                write!(f, "refused: the key holds a {}", kind.name())
            }
            Answer::Refused(Refusal::NotAList) => f.write_str("refused: the register holds no list"),
            Answer::Refused(Refusal::TooLarge) => f.write_str("refused: too large"),
            Answer::Superseded => f.write_str("unknown: the session has gone on"),
            Answer::SessionExpired => f.write_str("unknown: the session has expired"),
        }
    }
}

impl Display for Hold {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} holds it with token {}", self.owner, self.token)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::Encode as _;
    use crate::store::SessionSequence;

    #[test]
    fn a_command_reads_like_a_sentence() {
        let command = Command {
            session: Some(SessionSequence {
                session: "c0".into(),
                sequence: 3,
            }),
            operation: Operation::Append {
                key: "x".into(),
                value: Value::List(vec![Value::Int(1), Value::Str("a".into()), Value::Null]),
            },
        };
        assert_eq!(
            text(&command.to_bytes()),
            r#"append [1, "a", null] to x (command 3 of session c0)"#
        );
        assert_eq!(text(&[255, 0]), "2 bytes that are not a command");
    }
}
