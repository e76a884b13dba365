//! The options of a check.

use std::collections::BTreeMap;

use partita_history::Value;

use crate::Level;

/// What the transactions read and write.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Objects {
    /// Lists, which are appended to and read whole. A read shows the order of the appends.
    #[default]
    Lists,
    /// Registers, which are read and overwritten. A read identifies the writer, but says little about the order of writes.
    Registers,
}

/// Assumptions from which the order of a register's versions is inferred, in addition to transactions that read one version and
/// wrote the next. The report's notes list those that were used.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sources {
    /// The unwritten state comes before every value.
    pub initial_state: bool,
    /// If a transaction reads a value of a key and then writes that key, its value is newer.
    pub writes_follow_reads: bool,
    /// Each key on its own respects each client's order.
    pub process: bool,
    /// Each key by itself is linearizable.
    pub real_time: bool,
}

impl Default for Sources {
    fn default() -> Self {
        Sources {
            initial_state: true,
            writes_follow_reads: false,
            process: false,
            real_time: false,
        }
    }
}

/// The values of keys before the first transaction. They are optional: a value that is read but never written is taken as
/// initial, if all reads agree on it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Initial {
    /// The initial value of every key that is not in [`Initial::each`]: a list, or a register's value; null if it was never
    /// written.
    pub all: Option<Value>,
    /// The initial values of single keys.
    pub each: BTreeMap<Value, Value>,
}

impl Initial {
    /// The initial value of a key, if it was given.
    pub fn of(&self, key: &Value) -> Option<&Value> {
        self.each.get(key).or(self.all.as_ref())
    }
}

/// The options of a check.
#[derive(Clone, Debug, PartialEq)]
pub struct Options {
    /// What the transactions read and write.
    pub objects: Objects,
    /// The initial values.
    pub initial: Initial,
    /// The level that decides the verdict.
    pub consistency: Level,
    /// How versions of registers are ordered. Lists need none of it.
    pub sources: Sources,
    /// How many steps the search for an unknown version order may take, besides an allowance that grows with the history.
    pub configurations_max: u64,
    /// Whether a serial order is wanted as the proof of a pass.
    pub order: bool,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            objects: Objects::default(),
            initial: Initial::default(),
            consistency: Level::default(),
            sources: Sources::default(),
            configurations_max: 10_000_000,
            order: false,
        }
    }
}
