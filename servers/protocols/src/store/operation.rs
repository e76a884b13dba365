//! The operations on the store's objects.

use super::command::{NAME_BYTES_MAX, Name};
use super::transaction::{Access, PARTS_MAX, Part};
use super::value::Value;
use crate::codec::formats::List;
use crate::coded;

/// An operation on one object, or on several registers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Reads a register; null if it was never written.
    Read {
        /// Which register.
        key: String,
    },
    /// Sets a register.
    Write {
        /// Which register.
        key: String,
        /// The new value.
        value: Value,
    },
    /// Sets a register if it holds what is expected.
    CompareAndSet {
        /// Which register.
        key: String,
        /// What it must hold.
        from: Value,
        /// What it will then hold.
        to: Value,
    },
    /// Appends to the list that a register holds; null counts as the empty list.
    Append {
        /// Which register.
        key: String,
        /// The new last item.
        value: Value,
    },
    /// Sets a register if it holds null, and gives what it holds then: a register that is written once.
    Propose {
        /// Which register.
        key: String,
        /// The value, if none was decided before.
        value: Value,
    },
    /// Puts an element into a set; says whether it was not there.
    SetAdd {
        /// Which set.
        key: String,
        /// The element.
        element: Value,
    },
    /// Takes an element out of a set; says whether it was there.
    SetRemove {
        /// Which set.
        key: String,
        /// The element.
        element: Value,
    },
    /// Says whether an element is in a set.
    SetContains {
        /// Which set.
        key: String,
        /// The element.
        element: Value,
    },
    /// Reads all elements of a set.
    SetRead {
        /// Which set.
        key: String,
    },
    /// Adds to a counter, which begins at 0 and wraps around at 64 bits; gives the count after it.
    CounterAdd {
        /// Which counter.
        key: String,
        /// How much, which may be negative.
        amount: i64,
    },
    /// Reads a counter.
    CounterRead {
        /// Which counter.
        key: String,
    },
    /// Puts an item at the end of a queue.
    Enqueue {
        /// Which queue.
        key: String,
        /// The item. It can't be null, which is the answer of an empty queue.
        item: Value,
    },
    /// Takes the item at the front of a queue; null if it is empty.
    Dequeue {
        /// Which queue.
        key: String,
    },
    /// Looks at the item at the front of a queue; null if it is empty.
    Peek {
        /// Which queue.
        key: String,
    },
    /// Acquires a lock that is free; gives a token that is larger than all before.
    Acquire {
        /// Which lock.
        key: String,
        /// The new holder.
        owner: String,
    },
    /// Releases a lock.
    Release {
        /// Which lock.
        key: String,
        /// The token that its acquisition gave.
        token: i64,
    },
    /// Says who holds a lock.
    Holder {
        /// Which lock.
        key: String,
    },
    /// Reads, writes and appends to several registers atomically, optionally under conditions.
    Transaction(Vec<Part>),
}

impl Operation {
    /// Its key, if it touches exactly one.
    pub fn key(&self) -> Option<&str> {
        let mut keys = self.keys();
        let first = keys.next()?;
        keys.all(|key| key == first).then_some(first)
    }

    /// The keys that it touches, in no particular order.
    pub fn keys(&self) -> impl Iterator<Item = &str> {
        let (key, parts): (Option<&str>, &[Part]) = match self {
            Operation::Read { key }
            | Operation::Write { key, .. }
            | Operation::CompareAndSet { key, .. }
            | Operation::Append { key, .. }
            | Operation::Propose { key, .. }
            | Operation::SetAdd { key, .. }
            | Operation::SetRemove { key, .. }
            | Operation::SetContains { key, .. }
            | Operation::SetRead { key }
            | Operation::CounterAdd { key, .. }
            | Operation::CounterRead { key }
            | Operation::Enqueue { key, .. }
            | Operation::Dequeue { key }
            | Operation::Peek { key }
            | Operation::Acquire { key, .. }
            | Operation::Release { key, .. }
            | Operation::Holder { key } => (Some(key), &[]),
            Operation::Transaction(parts) => (None, parts),
        };
        key.into_iter().chain(parts.iter().map(|part| part.key.as_str()))
    }

    /// Whether it never changes the state, so that it need not go through the log.
    pub fn only_reads(&self) -> bool {
        match self {
            Operation::Read { .. }
            | Operation::SetContains { .. }
            | Operation::SetRead { .. }
            | Operation::CounterRead { .. }
            | Operation::Peek { .. }
            | Operation::Holder { .. } => true,
            Operation::Transaction(parts) => parts.iter().all(|part| part.access == Access::Read),
            _ => false,
        }
    }

    /// Why it is too large or otherwise invalid, if it is.
    pub(super) fn problem(&self) -> Option<&'static str> {
        if self.keys().any(|key| key.len() > NAME_BYTES_MAX) {
            return Some("a key is longer than 256 bytes");
        }
        match self {
            Operation::Transaction(parts) if parts.is_empty() => Some("a transaction without parts"),
            Operation::Transaction(parts) if parts.len() > PARTS_MAX => {
                Some("a transaction of more than 256 parts")
            }
            Operation::Enqueue {
                item: Value::Null, ..
            } => Some("null can not be enqueued: it is what an empty queue answers"),
            Operation::Acquire { owner, .. } if owner.len() > NAME_BYTES_MAX => {
                Some("an owner is longer than 256 bytes")
            }
            _ if !self.values().all(Value::is_within_limits) => {
                Some("a value is too large or too deeply nested")
            }
            _ => None,
        }
    }

    fn values(&self) -> impl Iterator<Item = &Value> {
        let (values, parts): ([Option<&Value>; 2], &[Part]) = match self {
            Operation::Write { value, .. }
            | Operation::Append { value, .. }
            | Operation::Propose { value, .. } => ([Some(value), None], &[]),
            Operation::CompareAndSet { from, to, .. } => ([Some(from), Some(to)], &[]),
            Operation::SetAdd { element, .. }
            | Operation::SetRemove { element, .. }
            | Operation::SetContains { element, .. } => ([Some(element), None], &[]),
            Operation::Enqueue { item, .. } => ([Some(item), None], &[]),
            Operation::Transaction(parts) => ([None, None], parts),
            _ => ([None, None], &[]),
        };
        values
            .into_iter()
            .flatten()
            .chain(parts.iter().map(|part| &part.value))
    }
}

coded!(enum Operation, "an operation" {
    0 => Write { key as Name, value },
    1 => CompareAndSet { key as Name, from, to },
    2 => Append { key as Name, value },
    3 => Read { key as Name },
    4 => SetAdd { key as Name, element },
    5 => SetRemove { key as Name, element },
    6 => SetContains { key as Name, element },
    7 => SetRead { key as Name },
    8 => CounterAdd { key as Name, amount },
    9 => CounterRead { key as Name },
    10 => Enqueue { key as Name, item },
    11 => Dequeue { key as Name },
    12 => Peek { key as Name },
    13 => Acquire { key as Name, owner as Name },
    14 => Release { key as Name, token },
    15 => Holder { key as Name },
    16 => Propose { key as Name, value },
    17 => Transaction(parts as List<PARTS_MAX>),
});
