//! Chains as blocks that need and leave a register absent or not.
//!
//! One value may be written again and again. It is called *absent*, because that is mostly what it means.
//!
//! A *block* is a chain with two more facts: whether it needs the register absent, and whether it leaves it so.
//!
//! | block | needs it absent | leaves it absent |
//! |---|---|---|
//! | a write of 1, with its reads | no | no |
//! | a *create*: a compare-and-set from null to 1 | yes | no |
//! | a *delete*: a write of null | no | yes |
//! | a read of null | yes | yes |

use super::version_chains::{Chains, written};
use super::version_predecessors::Versions;
use super::{INITIAL, NEVER, NONE, Operation, RegisterStep, Time};

/// The value that is written more than once; the initial value counts as written. [`NONE`] if there is no such value.
///
/// # Errors
/// When there are several.
pub(super) fn absent(operations: &[Operation], values: u32) -> Result<u32, &'static str> {
    let mut is_written = vec![false; values as usize];
    is_written[INITIAL as usize] = true;
    let mut absent = NONE;
    for value in operations.iter().filter_map(|it| it.step.produces()) {
        if std::mem::replace(&mut is_written[value as usize], true) && value != absent {
            if absent != NONE {
                return Err("several values are written more than once");
            }
            absent = value;
        }
    }
    Ok(absent)
}

/// Rewrites the operations so that all values are unique, and returns how many values there are then. A compare-and-set from
/// `absent` becomes a plain write, and an operation that leaves or reads `absent` writes a new value. If the original is
/// linearizable, so is the result.
pub(super) fn with_unique_values(
    operations: &[Operation],
    values: u32,
    absent: u32,
) -> (Vec<Operation>, u32) {
    let mut values = values;
    let mut fresh = || {
        values += 1;
        values - 1
    };
    let rename = |operation: &Operation| {
        let step = match operation.step {
            RegisterStep::Read(value) | RegisterStep::Write(value) if value == absent => {
                RegisterStep::Write(fresh())
            }
            RegisterStep::Swap { from, to } if from == absent => RegisterStep::Write(to),
            RegisterStep::Swap { from, to } if to == absent => RegisterStep::Swap { from, to: fresh() },
            // A value that nothing writes.
            RegisterStep::Differs(value) if value == absent => RegisterStep::Differs(fresh()),
            step => step,
        };
        Operation { step, ..*operation }
    };
    (operations.iter().map(rename).collect(), values)
}

/// A register's operations in both forms, and the versions of the second.
#[derive(Clone, Copy)]
pub(super) struct Renamed<'a> {
    pub(super) original: &'a [Operation],
    pub(super) unique: &'a [Operation],
    pub(super) versions: &'a Versions,
    pub(super) absent: u32,
}

/// A chain, or a pending operation that nothing depends on.
#[derive(Clone, Copy, Debug)]
pub(super) struct Block {
    /// Its first version and its last.
    pub(super) root: u32,
    pub(super) last: u32,
    /// When its first operation ended; [`NEVER`] if it need not happen.
    pub(super) first_end: Time,
    /// When its last operation began.
    pub(super) last_begin: Time,
    pub(super) needs_absent: bool,
    pub(super) leaves_absent: bool,
}

impl Block {
    pub(super) fn is_forward(&self) -> bool {
        self.first_end < self.last_begin
    }

    /// Whether it can make a register absent that was not.
    pub(super) fn deletes(&self) -> bool {
        self.leaves_absent && !self.needs_absent
    }
}

impl Renamed<'_> {
    fn writer(&self, value: u32) -> Option<RegisterStep> {
        Some(self.original.get(self.versions.get(value).writer as usize)?.step)
    }

    pub(super) fn needs_absent(&self, value: u32) -> bool {
        self.writer(value).and_then(RegisterStep::requires) == Some(self.absent)
    }

    /// Whether the register is absent after the operation that wrote this version.
    pub(super) fn is_absent(&self, value: u32) -> bool {
        self.writer(value).map_or(Some(value), RegisterStep::version) == Some(self.absent)
    }

    /// When the operation that wrote this version began, and when it ended.
    pub(super) fn written(&self, value: u32) -> (Time, Time) {
        written(self.unique, self.versions.get(value))
    }

    pub(super) fn blocks<'c>(&'c self, chains: &'c Chains) -> impl Iterator<Item = Block> + 'c {
        chains.all().iter().map(|chain| Block {
            root: chain.root,
            last: chain.last,
            first_end: chain.first_end.0,
            last_begin: chain.last_begin.0,
            needs_absent: self.needs_absent(chain.root),
            leaves_absent: self.is_absent(chain.last),
        })
    }

    /// The pending changes that nothing depends on, in the order of their invocations.
    pub(super) fn spares(&self) -> impl Iterator<Item = Block> {
        let pending = self.unique.iter().filter(|it| it.is_pending());
        pending.filter_map(|operation| {
            let value = operation
                .step
                .produces()
                .filter(|&it| !self.versions.happened(it))?;
            Some(Block {
                root: value,
                last: value,
                first_end: NEVER,
                last_begin: operation.began,
                needs_absent: self.needs_absent(value),
                leaves_absent: self.is_absent(value),
            })
        })
    }
}
