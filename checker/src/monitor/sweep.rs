//! Sweeps: monitors that pass over a history once, from left to right.
//!
//! A sweep is *lazy*. It changes the object's state only when an operation is about to end that has not yet taken effect, and then as
//! little as possible. If several open operations could make the change, it takes the one that ends first, as the others can still be
//! used later. Waiting closes no possibility, so the sweep never has to go back, and if it gets stuck there is no linearization.
//! [`counter`](super::counter) has an example. The sweeps of sets and locks depart from this in a few cases, and say where.
//!
//! When an operation begins, a sweep must already know its result and its end. A recorded history has both. A running test is swept
//! with a lag, up to the first invocation whose outcome has not yet been recorded. A sweep holds only the operations that are open
//! or stay pending.

use super::MonitorResult;

/// When a pending operation ends.
pub(crate) const NEVER: u32 = u32::MAX;

/// An operation as a sweep sees it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Operation<S> {
    /// The number by which orders and cores name it.
    pub(crate) index: u32,
    /// What it does.
    pub(crate) step: S,
    /// The position at which it begins.
    pub(crate) invoked: u32,
    /// The position at which it ends, or [`NEVER`].
    pub(crate) deadline: u32,
}

impl<S> Operation<S> {
    /// Whether it may never take effect.
    pub(crate) fn is_pending(&self) -> bool {
        self.deadline == NEVER
    }

    /// A copy of this operation with another step.
    pub(super) fn with<T>(&self, step: T) -> Operation<T> {
        Operation {
            index: self.index,
            step,
            invoked: self.invoked,
            deadline: self.deadline,
        }
    }
}

/// There is no linearization of what has been seen.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Violation;

/// A judge of one object that sees each operation begin and each completed one end, in the order of positions: at
/// equal positions beginnings come first (in the order of indices), and ends in the order of indices. Observers
/// that are pending are not shown.
pub(crate) trait Sweep {
    /// What an operation does.
    type Step: Copy;

    /// Whether such an operation never changes the object.
    fn is_observer(step: Self::Step) -> bool;

    /// The operation begins. What takes effect is added to the order.
    fn begin(&mut self, operation: &Operation<Self::Step>, order: &mut Order);

    /// The operation, which is completed, ends.
    ///
    /// # Errors
    /// When the sweep is stuck. For an exact sweep, that is at the first end at which the history so far has no linearization. A
    /// sweep with a doubt may miss a violation, and those that can raise a false alarm say so. The sweep must not be used after
    /// that.
    fn end(&mut self, operation: &Operation<Self::Step>, order: &mut Order) -> Result<(), Violation>;

    /// Why what has been seen can't be said to have a linearization, as the end of a sentence that begins with
    /// "because"; a violation may still be found. Once there is a doubt it stays.
    fn doubt(&self) -> Option<&'static str> {
        None
    }
}

/// The operations that have taken effect, in that order.
#[derive(Clone, Debug, Default)]
pub(crate) struct Order {
    sequence: Vec<u32>,
    /// How many of them had taken effect when the object was last in its initial state.
    settled: usize,
}

impl Order {
    /// One more takes effect.
    pub(crate) fn push(&mut self, index: u32) {
        self.sequence.push(index);
    }

    /// Notes that the object is in its initial state again. The operations that have not yet taken effect are then a history of
    /// their own, so a counterexample can leave out all that came before.
    pub(crate) fn settle(&mut self) {
        self.settled = self.sequence.len();
    }

    /// Takes what has been added since the last call, so that the order does not grow during a long run.
    pub(crate) fn drain(&mut self) -> impl Iterator<Item = u32> {
        self.settled = 0;
        self.sequence.drain(..)
    }
}

/// The result of a sweep that has reached the end of the history, or a violation.
pub(super) struct Swept {
    order: Order,
    /// Where the violation is, and which of the operations ends there.
    pub(super) violation: Option<(u32, usize)>,
    /// Observers that took effect when they ended, and not before.
    forced: Vec<u32>,
    /// How many had taken effect when the object was last in its initial state while no operation was open or pending. A reader of
    /// the history can see that such a moment is a fresh start.
    rested: usize,
}

impl Swept {
    pub(super) fn into_sequence(self) -> Vec<u32> {
        self.order.sequence
    }
}

/// Shows a sweep operations that are in the order of their invocations.
pub(super) fn run<S: Sweep>(sweep: &mut S, operations: &[Operation<S::Step>]) -> Swept {
    // Each number holds a deadline above an index, as plain numbers sort quickly.
    let mut ends: Vec<u64> = operations
        .iter()
        .enumerate()
        .filter(|(_, operation)| !operation.is_pending())
        .map(|(at, operation)| u64::from(operation.deadline) << 32 | at as u64)
        .collect();
    ends.sort_unstable();
    let mut swept = Swept {
        order: Order {
            sequence: Vec::with_capacity(operations.len()),
            settled: 0,
        },
        violation: None,
        forced: Vec::new(),
        rested: 0,
    };
    let mut begun = 0;
    for (ended, end) in (1..).zip(ends) {
        let (position, at) = ((end >> 32) as u32, end as u32 as usize);
        while let Some(operation) = operations.get(begun)
            && operation.invoked <= position
        {
            sweep.begin(operation, &mut swept.order);
            begun += 1;
        }
        let operation = &operations[at];
        let before = swept.order.sequence.len();
        if sweep.end(operation, &mut swept.order).is_err() {
            swept.violation = Some((position, at));
            return swept;
        }
        if S::is_observer(operation.step) && swept.order.sequence[before..].contains(&operation.index) {
            swept.forced.push(operation.index);
        }
        // All that have begun have ended, so there is none that is pending.
        if begun == ended && swept.order.settled == swept.order.sequence.len() {
            swept.rested = swept.order.settled;
        }
    }
    swept
}

/// Judges operations that are in the order of their invocations. Their indices must ascend in that order too.
pub(super) fn judge<S: Sweep>(mut sweep: S, operations: &[Operation<S::Step>]) -> MonitorResult {
    let swept = run(&mut sweep, operations);
    match (swept.violation, sweep.doubt()) {
        (Some((position, culprit)), _) => {
            MonitorResult::Fail(core::<S>(operations, &swept, position, culprit))
        }
        (None, Some(why)) => MonitorResult::NotApplicable(why),
        (None, None) => MonitorResult::Pass(swept.order.sequence),
    }
}

/// A core begins at the last moment of rest ([`Swept::rested`]), unless it would then have more operations than this. In that case it
/// begins where the sweep last had the initial state, which is shorter but harder for a reader to confirm.
const PLAIN_MAX: usize = 1_000;

/// The operations that force the sweep into a violation, since the object was last as in the beginning.
fn core<S: Sweep>(
    operations: &[Operation<S::Step>],
    swept: &Swept,
    position: u32,
    culprit: usize,
) -> Vec<u32> {
    let plain = core_since::<S>(operations, swept, swept.rested, (position, culprit));
    match plain.len() {
        ..=PLAIN_MAX => plain,
        _ => core_since::<S>(operations, swept, swept.order.settled, (position, culprit)),
    }
}

/// The operations after the first `before` in the order that are changes, or observers that made the sweep act. The sweep
/// does the same on these alone.
fn core_since<S: Sweep>(
    operations: &[Operation<S::Step>],
    swept: &Swept,
    before: usize,
    (position, culprit): (u32, usize),
) -> Vec<u32> {
    let mut settled = swept.order.sequence[..before].to_vec();
    settled.sort_unstable();
    let mut forced = swept.forced.clone();
    forced.sort_unstable();
    let is_needed = |at: usize, operation: &Operation<S::Step>| {
        at == culprit || !S::is_observer(operation.step) || forced.binary_search(&operation.index).is_ok()
    };
    operations
        .iter()
        .enumerate()
        .take_while(|(_, operation)| operation.invoked <= position)
        .filter(|&(at, operation)| {
            is_needed(at, operation) && settled.binary_search(&operation.index).is_err()
        })
        .map(|(_, operation)| operation.index)
        .collect()
}

/// Lets the waiting observers take effect whose results fit the present state.
pub(super) fn release_observers<S: Copy>(
    waiting: &mut Vec<(u32, S)>,
    is_true: impl Fn(S) -> bool,
    order: &mut Order,
) {
    let released = waiting.extract_if(.., |&mut (_, step)| is_true(step));
    order.sequence.extend(released.map(|(index, _)| index));
}
