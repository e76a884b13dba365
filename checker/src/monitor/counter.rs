//! A counter that is incremented by one, and read. If increments return the count, it is judged by the counts
//! (`versioned`).
//!
//! Otherwise a [sweep](super::sweep) keeps the count as low as the history allows:
//!
//! ```text
//! A  add 1     |---------------------|
//! B  add 1       |------------|
//! C  read 1        |---|
//! D  read 0              |--|
//! ```
//!
//! When C ends, the count must be 1. The sweep takes B for that, because B ends before A. D then begins when the count is at least 1
//! in every possible order, so D is a violation. Without D, the order is B, C, A.
//!
//! With decrements the sweep would be wrong, because it then matters which change goes first. The search
//! decides those histories.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use partita_history::Value;

use super::sweep::{Operation, Order, Sweep, Violation};
use super::sweep_adapter::{OnlineSweep, Translated};
use super::{Monitor, MonitorResult, NOT_BY_ONE, versioned};
use crate::models::counter::{ADD, READ};
use crate::specification::{OpClass, Specification};
use crate::subhistory::{Classes, Entry};

const OVERFLOWS: &str = "the count may overflow";

/// The monitor of a counter.
pub(crate) fn monitor(classes: &Classes, specification: &dyn Specification) -> Option<Box<dyn Monitor>> {
    Some(
        match classes
            .iter()
            .any(|class| class.action == ADD && !class.result.is_null())
        {
            true => versioned::counting(classes, initial(specification)),
            false => Box::new(Plain {
                sweep: sweep(specification).into_monitor(classes),
                steps: classes
                    .iter()
                    .map(|class| step(class, false).unwrap_or(CounterStep::Increment))
                    .collect(),
                initial: initial(specification),
            }),
        },
    )
}

/// The sweep of a counter.
pub(crate) fn stream(specification: &dyn Specification) -> Box<dyn OnlineSweep> {
    Box::new(sweep(specification))
}

/// A counter whose increments return nothing.
struct Plain {
    sweep: Box<dyn Monitor>,
    /// The step of each class. They are right only if the sweep applies, and are used only then.
    steps: Vec<CounterStep>,
    initial: i64,
}

impl Monitor for Plain {
    fn judge(&self, entries: &[Entry]) -> MonitorResult {
        match self.sweep.judge(entries) {
            MonitorResult::Fail(core) => MonitorResult::Fail(self.stale(entries).unwrap_or(core)),
            finding => finding,
        }
    }
}

impl Plain {
    /// Looks for a core that is easier to follow than the sweep's: a read that found less than the increments that had ended before it
    /// began. Returns the lowest such read, and just enough of those increments.
    fn stale(&self, entries: &[Entry]) -> Option<Vec<u32>> {
        let of = |index: u32| {
            (
                self.steps[entries[index as usize].class as usize],
                entries[index as usize],
            )
        };
        let mut ends: Vec<(u32, u32)> = (0..entries.len() as u32)
            .filter_map(|index| match of(index) {
                (CounterStep::Increment, entry) => Some((entry.deadline?, index)),
                _ => None,
            })
            .collect();
        ends.sort_unstable();
        let (mut ended, mut stale): (usize, Option<(i64, u32)>) = (0, None);
        for index in 0..entries.len() as u32 {
            let (step, entry) = of(index);
            while ends.get(ended).is_some_and(|&(end, _)| end < entry.invoked) {
                ended += 1;
            }
            if let (CounterStep::Read(count), Some(_)) = (step, entry.deadline)
                && count.saturating_sub(self.initial) < ended as i64
                && stale.is_none_or(|(lowest, _)| count < lowest)
            {
                stale = Some((count, index));
            }
        }
        let (count, reader) = stale?;
        let enough = usize::try_from(count.saturating_sub(self.initial).saturating_add(1)).unwrap_or(0);
        let mut core: Vec<u32> = ends.iter().take(enough).map(|&(_, index)| index).collect();
        core.push(reader);
        core.sort_unstable();
        Some(core)
    }
}

fn initial(specification: &dyn Specification) -> i64 {
    match specification.initial() {
        Value::Int(count) => count,
        _ => 0,
    }
}

/// The sweep of a counter whose increments return nothing.
fn sweep(specification: &dyn Specification) -> Translated<Counter> {
    let initial = initial(specification);
    let overflows = initial.checked_add(i64::from(u32::MAX)).is_none();
    Translated::new(Counter::new(initial), move |class| step(class, overflows))
}

fn step(class: &OpClass, overflows: bool) -> Result<CounterStep, &'static str> {
    match (class.action, &class.argument, &class.result) {
        _ if overflows => Err(OVERFLOWS),
        (READ, _, Value::Int(count)) => Ok(CounterStep::Read(*count)),
        (ADD, Value::Int(1), Value::Null) => Ok(CounterStep::Increment),
        (ADD, Value::Int(1), _) => Err("some increments tell the count"),
        _ => Err(NOT_BY_ONE),
    }
}

/// What an operation does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CounterStep {
    Increment,
    Read(i64),
}

/// Increments only when an operation that ends demands it, and then by the operation that ends first: so the count is
/// as low as it can be.
#[derive(Clone, Debug, Default)]
pub(super) struct Counter {
    count: i64,
    initial: i64,
    increments: BinaryHeap<Reverse<(u32, u32)>>,
    /// Open reads of a count that is not yet reached, the lowest first.
    reads: BinaryHeap<Reverse<(i64, u32)>>,
    /// Open reads of a count that was already exceeded when they began. Each is a violation once it ends.
    late: Vec<u32>,
}

impl Counter {
    pub(super) fn new(initial: i64) -> Counter {
        Counter {
            count: initial,
            initial,
            ..Counter::default()
        }
    }

    fn increment(&mut self, order: &mut Order) -> Result<(), Violation> {
        let Reverse((_, index)) = self.increments.pop().ok_or(Violation)?;
        order.push(index);
        self.count += 1;
        while let Some(&Reverse((count, index))) = self.reads.peek()
            && count == self.count
        {
            self.reads.pop();
            order.push(index);
        }
        Ok(())
    }
}

impl Sweep for Counter {
    type Step = CounterStep;

    fn is_observer(step: CounterStep) -> bool {
        matches!(step, CounterStep::Read(_))
    }

    fn begin(&mut self, operation: &Operation<CounterStep>, order: &mut Order) {
        let index = operation.index;
        match operation.step {
            CounterStep::Increment => self.increments.push(Reverse((operation.deadline, index))),
            CounterStep::Read(count) if count < self.count => self.late.push(index),
            CounterStep::Read(count) if count > self.count => self.reads.push(Reverse((count, index))),
            CounterStep::Read(_) => {
                order.push(index);
                if self.count == self.initial {
                    order.settle();
                }
            }
        }
    }

    fn end(&mut self, operation: &Operation<CounterStep>, order: &mut Order) -> Result<(), Violation> {
        match operation.step {
            CounterStep::Increment => {
                match self.increments.peek() == Some(&Reverse((operation.deadline, operation.index))) {
                    true => self.increment(order),
                    false => Ok(()),
                }
            }
            CounterStep::Read(_) if self.late.contains(&operation.index) => Err(Violation),
            CounterStep::Read(count) => {
                while self.count < count {
                    self.increment(order)?;
                }
                Ok(())
            }
        }
    }
}
