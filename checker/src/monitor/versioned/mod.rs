//! The monitor for objects whose changes are numbered: by versions, offsets or returned counts.
//!
//! The n-th change makes *state* n, and state 0 is the initial one. A completed change says which state it made, and an observer says
//! which states it may have seen. That fixes the order, and [`order_by_level`] checks that real time agrees with it.
//!
//! Changes of unknown outcome need more work. If writes returned the versions 1 and 3, then version 2 is a *gap*, and some pending
//! change must have made it. That change must have begun before the first operation ended that needs version 2 or a later one. If a
//! read saw version 2, the change must also have written the value that the read found. [`version_gaps`] first fills the gaps that
//! need a particular change, and then the others from the left, each with the unused change that began first. If several changes of
//! unknown number wrote the value that was read in a gap, the monitor may not apply. A gap that nothing can fill is a violation.

mod operations_to_steps;
mod version_gaps;

pub(super) use self::operations_to_steps::counting;
pub(crate) use self::operations_to_steps::{append_log, versioned_register};
use super::order_by_level::{self, Inversion, Leveled};
use super::sweep::{NEVER, Operation};
use super::{Failure, Monitor, MonitorResult, sweep_adapter};
use crate::subhistory::Entry;

/// What an operation says of itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum VersionedStep {
    /// The operation wrote `value`, and made `state`, if that is known.
    Change { state: Option<i64>, value: u32 },
    /// The operation ran in one of the states `from..=to`. If it saw the value of some change, `saw` has that change's state and the value.
    Observe {
        from: i64,
        to: i64,
        saw: Option<(i64, u32)>,
    },
    /// The operation ran in some other state than this one.
    Differ(i64),
    /// The operation contradicts itself, or the initial state.
    Never,
}

/// The classes as steps.
struct Numbered {
    steps: Vec<Result<VersionedStep, &'static str>>,
    /// After so many changes numbers overflow.
    states_max: i64,
}

impl Monitor for Numbered {
    fn judge(&self, entries: &[Entry]) -> MonitorResult {
        let operations = match sweep_adapter::operations(entries, |entry| self.steps[entry.class as usize]) {
            Ok(operations) => operations,
            Err(why) => return MonitorResult::NotApplicable(why),
        };
        let is_unnumbered = |operation: &Operation<VersionedStep>| {
            !operation.is_pending() && matches!(operation.step, VersionedStep::Change { state: None, .. })
        };
        if operations.iter().any(is_unnumbered) {
            return MonitorResult::NotApplicable("not all changes tell their number");
        }
        if operations.len() as u64 > self.states_max.unsigned_abs() {
            return MonitorResult::NotApplicable("numbers overflow");
        }
        match order(&operations) {
            Ok(order) => MonitorResult::Pass(order),
            Err(Failure::Violation(violation)) => MonitorResult::Fail(with_evidence(&operations, &violation)),
            Err(Failure::NotApplicable(why)) => MonitorResult::NotApplicable(why),
        }
    }
}

/// The state that must have been reached once the operation has taken effect.
fn needs(step: VersionedStep) -> i64 {
    match step {
        VersionedStep::Change {
            state: Some(state), ..
        } => state,
        VersionedStep::Observe { from, .. } => from,
        VersionedStep::Change { state: None, .. } | VersionedStep::Differ(_) | VersionedStep::Never => 0,
    }
}

/// Makes a core of the `named` operations by adding all changes that may have made the states up to theirs. Later changes can be
/// left out without causing a violation.
fn with_evidence(operations: &[Operation<VersionedStep>], named: &[u32]) -> Vec<u32> {
    let of = |index: &u32| &operations[*index as usize];
    let state = named.iter().map(|index| needs(of(index).step)).max().unwrap_or(0);
    let end = named.iter().map(|index| of(index).deadline).max().unwrap_or(0);
    let mut named = named.to_vec();
    named.sort_unstable();
    let is_in = |operation: &&Operation<VersionedStep>| match operation.step {
        _ if named.binary_search(&operation.index).is_ok() => true,
        VersionedStep::Change {
            state: Some(made), ..
        } => made <= state && operation.invoked <= end,
        VersionedStep::Change { state: None, .. } => operation.invoked <= end,
        VersionedStep::Observe { .. } | VersionedStep::Differ(_) | VersionedStep::Never => false,
    };
    operations
        .iter()
        .filter(is_in)
        .map(|operation| operation.index)
        .collect()
}

/// Operations in the order of their states.
fn order(operations: &[Operation<VersionedStep>]) -> Result<Vec<u32>, Failure> {
    let filled = version_gaps::fill(operations)?;
    // The changes that fill gaps began in time and never end, so none of them is part of an inversion.
    let violation = |Inversion(first, second)| Failure::Violation(vec![first, second]);
    let found = order_by_level::check(&leveled(operations, &filled, false)).map_err(violation)?;
    let differs = |operation: &Operation<VersionedStep>| matches!(operation.step, VersionedStep::Differ(_));
    if !operations.iter().any(differs) {
        return Ok(found);
    }
    // A refusal might also be explained by a pending change that was left out, so a failure with refusals proves nothing.
    order_by_level::check(&leveled(operations, &filled, true))
        .map_err(|_| Failure::NotApplicable("a refusal depends on when a version was made"))
}

fn leveled(
    operations: &[Operation<VersionedStep>],
    filled: &version_gaps::Filled,
    refusals: bool,
) -> Vec<Leveled> {
    let level = |operation: &Operation<VersionedStep>| {
        // Changes have even levels, from 2; what is observed between them has odd ones, from 1.
        let observed = |state: i64| 2 * state.max(0).unsigned_abs() + 1;
        let (levels, observes, except) = match operation.step {
            VersionedStep::Change { state, .. } => {
                let state = match operation.is_pending() {
                    true => i64::from(*filled.fillers.get(&operation.index)?),
                    false => state?,
                };
                let level = 2 * state.unsigned_abs();
                ((level, level), false, None)
            }
            _ if operation.is_pending() => return None,
            VersionedStep::Observe { from, to, .. } => ((observed(from), observed(to)), true, None),
            VersionedStep::Differ(state) if refusals => {
                let last = observed(i64::from(filled.last));
                ((1, last), true, (state >= 0).then(|| observed(state)))
            }
            VersionedStep::Differ(_) | VersionedStep::Never => return None,
        };
        Some(Leveled {
            index: operation.index,
            invoked: operation.invoked,
            deadline: operation.deadline,
            levels,
            observes,
            except,
        })
    };
    operations.iter().filter_map(level).collect()
}
