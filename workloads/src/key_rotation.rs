//! Rotates the keys of a workload: each is replaced after a bounded number of operations, which bounds the checker's work.

use partita_generator::{Generator, Op, Random, UntilOk};
use partita_history::Value;
use rand::RngExt;

/// The percentage of operations that read any key that was ever used.
const OLD_KEY_READS: u32 = 5;

/// The objects in use, and all that ever were.
#[derive(Debug)]
pub(crate) struct Keys {
    prefix: char,
    at_a_time: usize,
    ops_per_key: u32,
    /// The number of each key in use, and of the operations on it.
    in_use: Vec<(u64, u32)>,
    next: u64,
}

/// A key that was picked for an operation.
#[derive(Debug)]
pub(crate) struct Key {
    pub(crate) name: Value,
    /// It is replaced after this operation.
    pub(crate) is_done: bool,
}

impl Keys {
    pub(crate) fn new(prefix: char, at_a_time: usize, ops_per_key: u32) -> Keys {
        Keys {
            prefix,
            at_a_time,
            ops_per_key,
            in_use: Vec::new(),
            next: 0,
        }
    }

    /// One of those in use.
    pub(crate) fn pick(&mut self, rng: &mut Random) -> Key {
        while self.in_use.len() < self.at_a_time {
            self.in_use.push((self.next, 0));
            self.next += 1;
        }
        let slot = rng.random_range(0..self.at_a_time);
        let (number, operations) = &mut self.in_use[slot];
        *operations += 1;
        let name = name(self.prefix, *number);
        let is_done = *operations == self.ops_per_key;
        if is_done {
            self.in_use.swap_remove(slot);
        }
        Key { name, is_done }
    }

    /// Occasionally, a read of an old key. A lost write, or one that only one node has, may show much later, when that node
    /// leads.
    pub(crate) fn read_old_key(&self, rng: &mut Random) -> Option<Op> {
        if rng.random_range(0..100) >= OLD_KEY_READS {
            return None;
        }
        let key = name(self.prefix, rng.random_range(0..self.next.max(1)));
        Some(Op::new("read", key, Value::Null))
    }

    /// Two reads of every key that was ever used: what was acknowledged must still be there.
    pub(crate) fn final_reads(&self) -> Box<dyn Generator> {
        let read = |key| Op::new("read", key, Value::Null);
        Box::new(UntilOk::new(self.all().map(read), 2))
    }

    /// Every key that was ever used.
    pub(crate) fn all(&self) -> impl Iterator<Item = Value> + use<> {
        let prefix = self.prefix;
        (0..self.next).map(move |number| name(prefix, number))
    }
}

/// The number in the name of a key.
pub(crate) fn number(key: &Value) -> Option<u64> {
    let Value::Str(name) = key else { return None };
    name.get(1..)?.parse().ok()
}

pub(crate) fn name(prefix: char, number: u64) -> Value {
    Value::Str(format!("{prefix}{number}"))
}
