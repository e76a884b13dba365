//! Resolves additions and removals of one element that do not say whether they changed the set.
//!
//! An `add` that returned nothing either put the element in, or found it there. Once that is chosen for each such operation, the sweep
//! is exact. With n of them there are 2^n choices, and all are tried if that is cheap enough.

use crate::monitor::MonitorResult;
use crate::monitor::sweep::{self, NEVER, Operation};
use crate::monitor::two_state_sweep::{Switch, SwitchStep};

/// How many operations are swept at most, all trials together.
const SWEPT_MAX: usize = 1 << 22;

/// What is known of the element.
pub(super) enum Resolution {
    /// The element is linearizable with these operations instead, none of which is unknown.
    Resolved(Vec<Operation<SwitchStep>>),
    /// The element is not linearizable, as these operations show.
    Violation(Vec<u32>),
    Unknown,
}

/// Tries each completed operation of unknown result as a change and as an observer, unless that takes too many trials.
pub(super) fn resolve(is_on: bool, operations: &[Operation<SwitchStep>]) -> Resolution {
    let unknown: Vec<usize> = (0..operations.len())
        .filter(|&at| matches!(operations[at].step, SwitchStep::Ensure(_)) && !operations[at].is_pending())
        .collect();
    let trials = 1usize.checked_shl(unknown.len() as u32).unwrap_or(usize::MAX);
    if trials.saturating_mul(operations.len()) > SWEPT_MAX {
        return weakened(is_on, operations);
    }
    let mut latest = 0;
    for trial in 0..trials {
        let mut tried = operations.to_vec();
        for (bit, &at) in unknown.iter().enumerate() {
            let on = tried[at].step.leaves();
            tried[at].step = match trial >> bit & 1 {
                0 => SwitchStep::Turn(on),
                _ => SwitchStep::Saw(on),
            };
        }
        match sweep::run(&mut Switch::new(is_on), &tried).violation {
            None => return Resolution::Resolved(tried),
            Some((position, _)) => latest = latest.max(position),
        }
    }
    let begun = operations
        .iter()
        .take_while(|operation| operation.invoked <= latest);
    Resolution::Violation(begun.map(|operation| operation.index).collect())
}

/// Treats each such operation as a pending change, which may take effect late or never. That only allows more, so a violation is
/// real, and a pass says nothing.
fn weakened(is_on: bool, operations: &[Operation<SwitchStep>]) -> Resolution {
    let weakened: Vec<Operation<SwitchStep>> = operations
        .iter()
        .map(|operation| match operation.step {
            SwitchStep::Ensure(on) => Operation {
                step: SwitchStep::Turn(on),
                deadline: NEVER,
                ..*operation
            },
            _ => *operation,
        })
        .collect();
    match sweep::judge(Switch::new(is_on), &weakened) {
        MonitorResult::Fail(core) => Resolution::Violation(core),
        MonitorResult::Pass(_) | MonitorResult::NotApplicable(_) => Resolution::Unknown,
    }
}
