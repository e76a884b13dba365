//! A register with reads, writes and compare-and-sets, all values but one written at most once (after Gibbons
//! and Korach, Testing shared memories, 1997).
//!
//! Each written value is a *version*, and a read names the version that it saw. A compare-and-set from u to v makes v the immediate
//! successor of u, so versions form *chains*, each begun by a plain write or by the initial value. The order of the operations within
//! a chain is known, and nothing else can come between them, as an overwritten value never returns. So only the order of whole chains
//! is open.
//!
//! Chain A must precede chain B if some operation of A ends before some operation of B begins. A linearization exists unless two
//! chains must each precede the other, or a chain contradicts itself.
//!
//! ```text
//! write 1    |---|
//! write 2           |---|
//! read 1                   |---|
//! ```
//!
//! The chain of 1 must come first, as its write ended before the write of 2 began. It must also come second, as the write of 2 ended
//! before its read began. So this is a violation.
//!
//! Two times say all that matters of a chain: the first end and the last beginning among its operations. If the first end is earlier,
//! as for the chain of 1, the chain is *forward*: it holds the register for all the time between the two, its *zone*. Otherwise it is
//! *backward*: all its operations overlap, and any one moment between the two is enough for it.
//!
//! - [`version_predecessors`] finds the versions. A pending write that nothing completed depends on is left out.
//! - [`version_chains`] links them to chains, and orders these.
//! - One value may be written again and again, as deletes do with null. [`blocks`] and [`deletes`] deal with it.
//! - A refused compare-and-set that says only "the value was not u" makes the problem NP-complete. [`failed_cas`] finds a violation
//!   if u was certainly there all the while, and otherwise tries to fit the refusal into the order. If it does not fit,
//!   [`block_search`] tries other orders for a short while. If that fails too, the monitor does not apply.
//! - [`counterexample`] completes a violation to a core.

mod block_search;
mod blocks;
mod counterexample;
mod deletes;
mod failed_cas;
pub(crate) mod in_one_pass;
pub(crate) mod version_chains;
pub(crate) mod version_predecessors;

use std::collections::BTreeMap;

use partita_history::Value;
use rustc_hash::FxHashMap;

use self::blocks::{Block, Renamed};
use self::version_chains::{Chains, successors};
use self::version_predecessors::Versions;
use super::{Failure, Monitor, MonitorResult};
use crate::specification::{Access, Specification};
use crate::subhistory::{Classes, Entry, intern};

/// A moment: the position of an event plus one, which leaves 0 for a moment before all events.
pub(crate) type Time = u32;
/// Before all events: when the initial value was written.
pub(crate) const BEGINNING: Time = 0;
/// After all events: when a pending operation ends.
pub(crate) const NEVER: Time = Time::MAX;
/// No operation, or no value.
pub(crate) const NONE: u32 = u32::MAX;
/// The initial value.
pub(crate) const INITIAL: u32 = 0;

/// What an operation does; values are numbered, from [`INITIAL`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RegisterStep {
    Read(u32),
    Write(u32),
    /// A successful compare-and-set.
    Swap {
        from: u32,
        to: u32,
    },
    /// A refused compare-and-set: it found some other value than this.
    Differs(u32),
    /// No state allows its result. It is a violation unless it is pending.
    Never,
}

impl RegisterStep {
    #[inline]
    fn of<'a>(access: Access<'a>, mut number: impl FnMut(&'a Value) -> u32) -> RegisterStep {
        match access {
            Access::Read(value) => RegisterStep::Read(number(value)),
            Access::Write(value) => RegisterStep::Write(number(value)),
            Access::Swap { from, to } if from == to => RegisterStep::Read(number(from)),
            Access::Swap { from, to } => RegisterStep::Swap {
                from: number(from),
                to: number(to),
            },
            Access::Differs(value) => RegisterStep::Differs(number(value)),
            Access::Never => RegisterStep::Never,
        }
    }

    pub(crate) fn requires(self) -> Option<u32> {
        match self {
            RegisterStep::Read(value) | RegisterStep::Swap { from: value, .. } => Some(value),
            RegisterStep::Write(_) | RegisterStep::Differs(_) | RegisterStep::Never => None,
        }
    }

    pub(crate) fn produces(self) -> Option<u32> {
        match self {
            RegisterStep::Write(value) | RegisterStep::Swap { to: value, .. } => Some(value),
            RegisterStep::Read(_) | RegisterStep::Differs(_) | RegisterStep::Never => None,
        }
    }

    /// The version that the operation belongs to: the one that it read or made.
    fn version(self) -> Option<u32> {
        match self {
            RegisterStep::Read(value) | RegisterStep::Write(value) | RegisterStep::Swap { to: value, .. } => {
                Some(value)
            }
            RegisterStep::Differs(_) | RegisterStep::Never => None,
        }
    }

    fn renamed(self, name: impl Fn(u32) -> u32) -> RegisterStep {
        match self {
            RegisterStep::Read(value) => RegisterStep::Read(name(value)),
            RegisterStep::Write(value) => RegisterStep::Write(name(value)),
            RegisterStep::Swap { from, to } => RegisterStep::Swap {
                from: name(from),
                to: name(to),
            },
            RegisterStep::Differs(value) => RegisterStep::Differs(name(value)),
            RegisterStep::Never => RegisterStep::Never,
        }
    }
}

/// An operation: what it does, and when.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Operation {
    pub(crate) step: RegisterStep,
    pub(crate) began: Time,
    /// [`NEVER`] if it is pending.
    pub(crate) ended: Time,
}

impl Operation {
    pub(crate) fn is_pending(&self) -> bool {
        self.ended == NEVER
    }
}

/// Judges operations in the order of their invocations on values below `values`; returns a linearization.
pub(crate) fn judge(operations: &[Operation], values: u32) -> MonitorResult {
    let absent = match blocks::absent(operations, values) {
        Ok(absent) => absent,
        Err(why) => return MonitorResult::NotApplicable(why),
    };
    let unique = (absent != NONE).then(|| blocks::with_unique_values(operations, values, absent));
    let (unique, values) = unique
        .as_ref()
        .map_or((operations, values), |it| (&it.0[..], it.1));
    let (versions, found) = match Versions::new(unique, values) {
        Ok(versions) => (versions, Ok(())),
        Err((versions, failure)) => (versions, Err(failure)),
    };
    let renamed = Renamed {
        original: operations,
        unique,
        versions: &versions,
        absent,
    };
    match found.and_then(|()| linearization(renamed)) {
        Ok(order) => MonitorResult::Pass(order),
        Err(Failure::Violation(found)) => MonitorResult::Fail(counterexample::closed(renamed, found)),
        Err(Failure::NotApplicable(why)) => MonitorResult::NotApplicable(why),
    }
}

fn linearization(renamed: Renamed<'_>) -> Result<Vec<u32>, Failure> {
    let Renamed {
        original,
        unique,
        versions,
        absent,
    } = renamed;
    let chains = Chains::new(unique, versions)?;
    let values = match absent {
        NONE => Some(chains.values(versions).collect()),
        _ => with_deletes(renamed, &chains)?,
    };
    failed_cas::contradict(unique, versions, &chains)?;
    let why = match values {
        Some(_) => "refused compare-and-sets that did not say what they saw leave too many orders",
        None => "conditional deletes of unknown outcome leave too many orders",
    };
    let complete =
        |values: Vec<u32>| failed_cas::insert(original, version_chains::order(unique, versions, &values));
    (values.and_then(complete))
        .or_else(|| complete(block_search::versions(renamed, &chains)?).filter(|it| replays(original, it)))
        .ok_or(Failure::NotApplicable(why))
}

/// Whether real time and the values allow this order.
fn replays(operations: &[Operation], order: &[u32]) -> bool {
    let (mut held, mut now) = (INITIAL, BEGINNING);
    order.iter().all(|&i| {
        let Operation { step, began, ended } = operations[i as usize];
        let is_possible = step.requires().is_none_or(|it| it == held) && step != RegisterStep::Differs(held);
        (held, now) = (step.produces().unwrap_or(held), now.max(began));
        is_possible && now <= ended
    })
}

/// Orders the versions of a register with deletes. A pending conditional delete is treated as if it had no condition. That only
/// allows more, so a violation is real. Returns `None` if the order that was found breaks such a condition.
fn with_deletes(renamed: Renamed<'_>, chains: &Chains) -> Result<Option<Vec<u32>>, Failure> {
    let versions = renamed.versions;
    let spare = renamed.spares().filter(Block::deletes);
    let blocks = Vec::from_iter(renamed.blocks(chains).chain(spare));
    let order = deletes::sweep(&blocks).map_err(|stuck| {
        let starved = deletes::starved(&blocks, &stuck);
        Failure::Violation(starved.iter().map(|it| versions.get(it.last).writer).collect())
    })?;
    let roots = order.iter().map(|&block| blocks[block as usize].root);
    let values = Vec::from_iter(roots.flat_map(|root| successors(versions, root)));
    let follows = |pair: &[u32]| [NONE, pair[0]].contains(&versions.get(pair[1]).predecessor);
    Ok(values.windows(2).all(follows).then_some(values))
}

/// The operations' classes as steps.
pub(super) struct Register {
    pub(super) steps: Vec<RegisterStep>,
    pub(super) values: u32,
}

/// None if some class is no access to a single value.
pub(crate) fn monitor(classes: &Classes, specification: &dyn Specification) -> Option<Box<dyn Monitor>> {
    let (steps, values) = steps(classes, specification)?;
    Some(Box::new(Register { steps, values }))
}

/// What the operations of each class do, and how many values they name; none if some class is no access to a
/// single value.
pub(crate) fn steps(
    classes: &Classes,
    specification: &dyn Specification,
) -> Option<(Vec<RegisterStep>, u32)> {
    let initial = specification.initial();
    let mut values = FxHashMap::with_capacity_and_hasher(classes.len() / 2, Default::default());
    values.insert(&initial, INITIAL);
    let mut number = |value| intern(&mut values, value);
    let mut steps = Vec::with_capacity(classes.len());
    for class in classes.iter() {
        steps.push(RegisterStep::of(specification.access(class)?, &mut number));
    }
    let values = values.len() as u32;
    Some((steps, values))
}

impl Monitor for Register {
    fn judge(&self, entries: &[Entry]) -> MonitorResult {
        assert!(entries.is_sorted_by_key(|entry| entry.invoked));
        let mut operations: Vec<Operation> = entries
            .iter()
            .map(|entry| Operation {
                step: self.steps[entry.class as usize],
                began: entry.invoked + 1,
                ended: entry.deadline.map_or(NEVER, |deadline| deadline + 1),
            })
            .collect();
        let mut values = self.values;
        // For a small part of a long history, tables with a row for every value would be mostly empty.
        if entries.len() < values as usize / 16 {
            values = renumber(&mut operations);
        }
        judge(&operations, values)
    }
}

/// Numbers only the values that occur; returns how many.
fn renumber(operations: &mut [Operation]) -> u32 {
    let mut names = BTreeMap::from([(INITIAL, INITIAL)]);
    for operation in &mut *operations {
        let step = operation.step;
        let differs = match step {
            RegisterStep::Differs(value) => Some(value),
            _ => None,
        };
        for value in [step.requires(), step.produces(), differs].into_iter().flatten() {
            let next = names.len() as u32;
            names.entry(value).or_insert(next);
        }
        operation.step = step.renamed(|value| names[&value]);
    }
    names.len() as u32
}
