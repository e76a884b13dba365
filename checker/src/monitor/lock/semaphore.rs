//! The sweep for a semaphore whose permits are acquired and released one at a time.
//!
//! It counts the permits that are taken. If an acquisition ends while all are taken, an open release must take effect first, and if
//! there is none, that is a violation. The same holds the other way round for a release that ends while none is taken.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use crate::monitor::sweep::{Operation, Order, Sweep, Violation, release_observers};

/// What an operation does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::monitor) enum SemaphoreStep {
    Acquire,
    Release,
    /// At least so many permits were taken.
    SawAtLeast(i64),
    SawAtMost(i64),
}

impl SemaphoreStep {
    fn is_true(self, taken: i64) -> bool {
        match self {
            SemaphoreStep::SawAtLeast(least) => taken >= least,
            SemaphoreStep::SawAtMost(most) => taken <= most,
            SemaphoreStep::Acquire | SemaphoreStep::Release => false,
        }
    }
}

/// Acquires and releases only when an operation that ends demands it, and then by the operation that ends first.
#[derive(Clone, Debug, Default)]
pub(in crate::monitor) struct Permits {
    all: i64,
    taken: i64,
    acquire: BinaryHeap<Reverse<(u32, u32)>>,
    release: BinaryHeap<Reverse<(u32, u32)>>,
    /// Open observers whose results have not yet fitted the state.
    observers: Vec<(u32, SemaphoreStep)>,
    /// Whether it also acquires and releases to make an observer right. A violation may then be a false alarm.
    guesses: bool,
    /// Whether an observer has ended whose result never fitted.
    is_unsure: bool,
}

impl Permits {
    /// With `guesses` only its passes are to be believed.
    pub(super) fn new(all: i64, guesses: bool) -> Permits {
        Permits {
            all,
            guesses,
            ..Permits::default()
        }
    }

    fn change(&mut self, by: i64, order: &mut Order) -> Result<(), Violation> {
        let (waiting, is_possible) = match by {
            1 => (&mut self.acquire, self.taken < self.all),
            _ => (&mut self.release, self.taken > 0),
        };
        if !is_possible {
            return Err(Violation);
        }
        let Reverse((_, index)) = waiting.pop().ok_or(Violation)?;
        self.taken += by;
        order.push(index);
        let taken = self.taken;
        release_observers(&mut self.observers, |step| step.is_true(taken), order);
        if taken == 0 {
            order.settle();
        }
        Ok(())
    }
}

impl Sweep for Permits {
    type Step = SemaphoreStep;

    fn is_observer(step: SemaphoreStep) -> bool {
        !matches!(step, SemaphoreStep::Acquire | SemaphoreStep::Release)
    }

    fn begin(&mut self, operation: &Operation<SemaphoreStep>, order: &mut Order) {
        let waits = Reverse((operation.deadline, operation.index));
        match operation.step {
            SemaphoreStep::Acquire => self.acquire.push(waits),
            SemaphoreStep::Release => self.release.push(waits),
            step if step.is_true(self.taken) => order.push(operation.index),
            step => self.observers.push((operation.index, step)),
        }
    }

    fn end(&mut self, operation: &Operation<SemaphoreStep>, order: &mut Order) -> Result<(), Violation> {
        let ends = Some(&Reverse((operation.deadline, operation.index)));
        match operation.step {
            SemaphoreStep::Acquire if self.acquire.peek() == ends => {
                if self.taken == self.all {
                    self.change(-1, order)?;
                }
                self.change(1, order)
            }
            SemaphoreStep::Release if self.release.peek() == ends => {
                if self.taken == 0 {
                    self.change(1, order)?;
                }
                self.change(-1, order)
            }
            SemaphoreStep::Acquire | SemaphoreStep::Release => Ok(()),
            step @ (SemaphoreStep::SawAtLeast(_) | SemaphoreStep::SawAtMost(_)) => {
                let waits = |&(index, _): &(u32, SemaphoreStep)| index == operation.index;
                if !self.observers.iter().any(waits) {
                    return Ok(());
                }
                let by = if matches!(step, SemaphoreStep::SawAtLeast(_)) {
                    1
                } else {
                    -1
                };
                while self.guesses && !step.is_true(self.taken) {
                    self.change(by, order)?;
                }
                self.observers.retain(|waiting| !waits(waiting));
                self.is_unsure |= !self.guesses;
                Ok(())
            }
        }
    }

    fn doubt(&self) -> Option<&'static str> {
        self.is_unsure
            .then_some("a semaphore's refusals depend on when others acquired and released")
    }
}
