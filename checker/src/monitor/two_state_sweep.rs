//! The sweep for an object with two states: a lock, or one element of a set.
//!
//! ```text
//! A  acquire    |---|
//! B  release          |-----------|
//! C  acquire            |---|
//! ```
//!
//! When A ends, the switch must be turned on. B begins, and waits. When C ends, the switch is on and must be turned on once more, so
//! the sweep first turns it off with B. The order is A, B, C. Had B begun after the end of C, nothing could have turned it off, which
//! is a violation.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::sweep::{Operation, Order, Sweep, Violation};

/// What an operation does; true is on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SwitchStep {
    /// The operation turned the switch to this.
    Turn(bool),
    /// The operation left the switch like this, whether or not the switch was so before.
    Ensure(bool),
    /// The operation saw the switch like this.
    Saw(bool),
}

impl SwitchStep {
    /// How the switch was after it.
    pub(crate) fn leaves(self) -> bool {
        match self {
            SwitchStep::Turn(on) | SwitchStep::Ensure(on) | SwitchStep::Saw(on) => on,
        }
    }
}

/// Operations that have begun and have not taken effect, by deadline.
type Waiting = BinaryHeap<Reverse<(u32, u32)>>;

/// Turns the switch only when an operation that ends demands it, and then by the operation that ends first.
///
/// A [`SwitchStep::Ensure`] may have been a change or an observation. The sweep is exact for it only if nothing can turn the switch the
/// other way. Otherwise an order that it finds is still a linearization, but a violation may be a false alarm.
#[derive(Clone, Debug, Default)]
pub(crate) struct Switch {
    is_on: bool,
    initial: bool,
    /// The waiting changes. In each of these pairs, index 0 is for off and index 1 for on.
    turns: [Waiting; 2],
    ensures: [Waiting; 2],
    /// Observers that wait for the switch to be as they saw it.
    observers: [Vec<u32>; 2],
    /// When it last ceased to be off, and on.
    left: [Option<u32>; 2],
}

impl Switch {
    pub(crate) fn new(is_on: bool) -> Switch {
        Switch {
            is_on,
            initial: is_on,
            ..Switch::default()
        }
    }

    /// Whether it is as it was in the beginning, and no operation waits.
    pub(crate) fn is_idle(&self) -> bool {
        self.is_on == self.initial
            && self.turns.iter().chain(&self.ensures).all(BinaryHeap::is_empty)
            && self.observers.iter().all(Vec::is_empty)
    }

    fn take_effect(&self, index: u32, order: &mut Order) {
        order.push(index);
        if self.is_on == self.initial {
            order.settle();
        }
    }

    /// Turns it, at the end of some operation at `now`.
    fn flip(&mut self, now: u32, order: &mut Order) -> Result<(), Violation> {
        let on = !self.is_on;
        let to = usize::from(on);
        // A completed `Turn` is used first, as it needs a flip of its own. A pending one is used last, as it stays available.
        let is_due = |Reverse((deadline, _)): &Reverse<(u32, u32)>| *deadline != super::sweep::NEVER;
        let turn = match self.turns[to].peek().is_some_and(is_due) {
            true => self.turns[to].pop(),
            false => self.ensures[to].pop().or_else(|| self.turns[to].pop()),
        };
        let Reverse((_, index)) = turn.ok_or(Violation)?;
        self.left[usize::from(self.is_on)] = Some(now);
        self.is_on = on;
        self.take_effect(index, order);
        while let Some(Reverse((_, index))) = self.ensures[to].pop() {
            self.take_effect(index, order);
        }
        while let Some(index) = self.observers[to].pop() {
            self.take_effect(index, order);
        }
        Ok(())
    }

    /// Whether it was like this at some time since `invoked`.
    fn was(&self, on: bool, invoked: u32) -> bool {
        self.is_on == on || self.left[usize::from(on)].is_some_and(|left| left >= invoked)
    }
}

impl Sweep for Switch {
    type Step = SwitchStep;

    fn is_observer(step: SwitchStep) -> bool {
        matches!(step, SwitchStep::Saw(_))
    }

    fn begin(&mut self, operation: &Operation<SwitchStep>, order: &mut Order) {
        let to = usize::from(operation.step.leaves());
        let waits = Reverse((operation.deadline, operation.index));
        match operation.step {
            SwitchStep::Turn(_) => self.turns[to].push(waits),
            SwitchStep::Ensure(_) if operation.is_pending() => self.turns[to].push(waits),
            SwitchStep::Ensure(on) | SwitchStep::Saw(on) if on == self.is_on => {
                self.take_effect(operation.index, order)
            }
            SwitchStep::Ensure(_) => self.ensures[to].push(waits),
            SwitchStep::Saw(_) => self.observers[to].push(operation.index),
        }
    }

    fn end(&mut self, operation: &Operation<SwitchStep>, order: &mut Order) -> Result<(), Violation> {
        let (now, on) = (operation.deadline, operation.step.leaves());
        match operation.step {
            SwitchStep::Ensure(_) | SwitchStep::Saw(_) if self.was(on, operation.invoked) => Ok(()),
            SwitchStep::Ensure(_) | SwitchStep::Saw(_) => self.flip(now, order),
            SwitchStep::Turn(_) => {
                // If it were still waiting it would be first in line, as no waiting operation ends earlier.
                if self.turns[usize::from(on)].peek() != Some(&Reverse((now, operation.index))) {
                    return Ok(());
                }
                if self.is_on == on {
                    self.flip(now, order)?;
                }
                self.flip(now, order)
            }
        }
    }
}
