//! Monitors for queues, stacks, priority queues and bags whose items are all, or nearly all, distinct.
//!
//! An item was certainly in the collection from when the first of its operations ended until the last of them began. That is its
//! *presence*, and during it the item is in the way of some other operations:
//!
//! ```text
//! put a            |---|
//! take a                              |---|
//! presence of a        |--------------|
//! found nothing            |-----|
//! ```
//!
//! The operation that found nothing has no moment at which the collection can have been empty, which is a violation in every kind of
//! collection. Each kind adds its own rule ([`queue`](mod@queue), [`stack`](mod@stack), [`priority_queue`](mod@priority_queue),
//! [`bag`](mod@bag)), and returns either an order or a few items that allow none, even with all other items left out.
//! [`item_table`] has the times that they work with.
//!
//! An item that was put in by an operation of unknown outcome counts if a completed operation saw or took it, and is left out
//! otherwise. [`crashed_removals`] settles what an operation of unknown outcome may have removed, and [`duplicate_items`] which of
//! several equal items an operation saw or took.

mod bag;
mod crashed_removals;
mod duplicate_items;
mod item_table;
mod min_tree;
mod presence_intervals;
mod priority_queue;
mod queue;
mod queue_front;
mod removal_deadlines;
mod shrink;
mod stack;

use rustc_hash::FxHashMap;

use self::item_table::{Failure, ItemTable, Moment};
use super::{Monitor, MonitorResult};
use crate::models::queue_and_stack_common::{Effect, effect};
use crate::models::{bag as bag_model, queue_and_stack_common as collection_model};
use crate::specification::Specification;
use crate::subhistory::{Classes, Entry, intern};
use partita_history::Value;

/// No operation, or no item.
const NONE: u32 = u32::MAX;

/// What an operation does; items are numbered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum CollectionStep {
    Put(u32),
    Take(u32),
    Peek(u32),
    /// The operation found the collection empty.
    Empty,
    /// A removal of unknown outcome: it may have taken an item, and nobody knows which.
    Remove,
}

impl CollectionStep {
    fn item(self) -> Option<u32> {
        match self {
            CollectionStep::Put(item) | CollectionStep::Take(item) | CollectionStep::Peek(item) => Some(item),
            CollectionStep::Empty | CollectionStep::Remove => None,
        }
    }

    fn renamed(self, name: impl Fn(u32) -> u32) -> CollectionStep {
        match self {
            CollectionStep::Put(item) => CollectionStep::Put(name(item)),
            CollectionStep::Take(item) => CollectionStep::Take(name(item)),
            CollectionStep::Peek(item) => CollectionStep::Peek(name(item)),
            CollectionStep::Empty | CollectionStep::Remove => self,
        }
    }
}

/// An operation: what it does, and when, in positions.
#[derive(Clone, Copy, Debug)]
struct Operation {
    step: CollectionStep,
    invoked: u32,
    /// None if it is pending.
    returned: Option<u32>,
}

/// Items and operations that contradict each other.
#[derive(Clone, Debug)]
struct Conflict {
    /// Indices into the table's items.
    items: Vec<u32>,
    operations: Vec<u32>,
}

impl Conflict {
    fn among(operations: Vec<u32>) -> Conflict {
        let items = Vec::new();
        Conflict { items, operations }
    }

    fn between(items: impl IntoIterator<Item = u32>) -> Conflict {
        Conflict {
            items: items.into_iter().collect(),
            operations: Vec::new(),
        }
    }
}

/// A kind of collection.
struct Kind {
    /// Finds a linearization, once it is settled which operation took each item.
    order: fn(&ItemTable) -> Result<Vec<u32>, Conflict>,
    /// Whether items are numbered by their values, so that a larger number means a larger item.
    is_sorted: bool,
    /// Whether what went in last comes out first.
    takes_last: bool,
    /// Which items removals of unknown outcome took, if any.
    removals: crashed_removals::Rule,
}

/// Collects operations with the gaps in which they take effect, and sorts them into a linearization.
struct Schedule {
    end: Moment,
    /// Gap, phase and place, in one number.
    operations: Vec<(u64, u32)>,
}

impl Schedule {
    fn new(table: &ItemTable) -> Schedule {
        Schedule {
            end: table.end,
            operations: Vec::with_capacity(2 * table.items.len()),
        }
    }

    /// In a gap there are up to four phases, in each of which operations are ordered by their places; those of one
    /// place are in the order in which they are added. A removal after the end of the history stands for an item that stays, and is
    /// left out.
    fn add(&mut self, gap: Moment, phase: u32, place: u32, operation: u32) {
        if gap < self.end && operation != NONE {
            let key = u64::from(gap) << 32 | u64::from(phase) << 30 | u64::from(place);
            self.operations.push((key, operation));
        }
    }

    fn order(mut self) -> Vec<u32> {
        self.operations.sort_by_key(|&(key, _)| key);
        self.operations
            .into_iter()
            .map(|(_, operation)| operation)
            .collect()
    }
}

struct Collection {
    kind: &'static Kind,
    /// For each class, what its operations do.
    steps: Vec<CollectionStep>,
    /// How many items are named.
    items: usize,
    /// The items that were there from the beginning.
    initial: Vec<u32>,
}

/// The monitor of a queue.
pub(crate) fn queue(classes: &Classes, specification: &dyn Specification) -> Option<Box<dyn Monitor>> {
    static KIND: Kind = Kind {
        order: queue::order,
        is_sorted: false,
        takes_last: false,
        removals: crashed_removals::Rule::FirstCome { peeks_matter: true },
    };
    Some(make(
        &KIND,
        classes,
        &collection_model::items(&specification.initial()),
    ))
}

/// The monitor of a stack.
pub(crate) fn stack(classes: &Classes, specification: &dyn Specification) -> Option<Box<dyn Monitor>> {
    static KIND: Kind = Kind {
        order: stack::order,
        is_sorted: false,
        takes_last: true,
        removals: crashed_removals::Rule::ByDeadline(stack::deadlines),
    };
    Some(make(
        &KIND,
        classes,
        &collection_model::items(&specification.initial()),
    ))
}

/// The monitor of a priority queue.
pub(crate) fn priority_queue(
    classes: &Classes,
    specification: &dyn Specification,
) -> Option<Box<dyn Monitor>> {
    static KIND: Kind = Kind {
        order: priority_queue::order,
        is_sorted: true,
        takes_last: false,
        removals: crashed_removals::Rule::ByDeadline(priority_queue::deadlines),
    };
    Some(make(
        &KIND,
        classes,
        &collection_model::items(&specification.initial()),
    ))
}

/// The monitor of a bag.
pub(crate) fn bag(classes: &Classes, specification: &dyn Specification) -> Option<Box<dyn Monitor>> {
    static KIND: Kind = Kind {
        order: bag::order,
        is_sorted: false,
        takes_last: false,
        removals: crashed_removals::Rule::FirstCome { peeks_matter: false },
    };
    Some(make(&KIND, classes, &bag_model::items(&specification.initial())))
}

fn make(kind: &'static Kind, classes: &Classes, initial: &[Value]) -> Box<dyn Monitor> {
    let named = classes.iter().filter_map(|class| match effect(class) {
        Effect::Put(item) | Effect::Take(item) | Effect::Peek(item) => Some(item),
        Effect::Empty | Effect::Remove => None,
    });
    let mut numbers: FxHashMap<&Value, u32> = FxHashMap::default();
    for item in initial.iter().chain(named) {
        intern(&mut numbers, item);
    }
    if kind.is_sorted {
        let mut items: Vec<&Value> = numbers.into_keys().collect();
        items.sort_unstable();
        numbers = items.into_iter().zip(0..).collect();
    }
    let step = |class| match effect(class) {
        Effect::Put(item) => CollectionStep::Put(numbers[item]),
        Effect::Take(item) => CollectionStep::Take(numbers[item]),
        Effect::Peek(item) => CollectionStep::Peek(numbers[item]),
        Effect::Empty => CollectionStep::Empty,
        Effect::Remove => CollectionStep::Remove,
    };
    Box::new(Collection {
        kind,
        steps: classes.iter().map(step).collect(),
        items: numbers.len(),
        initial: initial.iter().map(|item| numbers[item]).collect(),
    })
}

impl Monitor for Collection {
    fn judge(&self, entries: &[Entry]) -> MonitorResult {
        assert!(entries.is_sorted_by_key(|entry| entry.invoked));
        let operations: Vec<Operation> = entries
            .iter()
            .map(|entry| Operation {
                step: self.steps[entry.class as usize],
                invoked: entry.invoked,
                returned: entry.deadline,
            })
            .collect();
        match judge(self.kind, &operations, self.items, &self.initial) {
            MonitorResult::Fail(core) => {
                MonitorResult::Fail(shrink::shrink(self.kind, &operations, &self.initial, core))
            }
            finding => finding,
        }
    }
}

/// Judges operations in the order of their invocations, on items below `items`, of which `initial` were there from
/// the beginning, in this order.
fn judge(kind: &Kind, operations: &[Operation], items: usize, initial: &[u32]) -> MonitorResult {
    // For a small part of a long history, tables with a row for every item would be mostly empty.
    if operations.len() < items / 16 {
        let (operations, items, initial) = renumbered(operations, initial);
        return judge_all(kind, &operations, items, &initial);
    }
    judge_all(kind, operations, items, initial)
}

fn judge_all(kind: &Kind, operations: &[Operation], items: usize, initial: &[u32]) -> MonitorResult {
    let found =
        ItemTable::new(operations, items, initial).and_then(|table| crashed_removals::judge(kind, &table));
    let found = match found {
        Err(Failure::Repeated) => duplicate_items::judge(kind, operations, items, initial),
        found => found,
    };
    match found {
        Ok(order) => MonitorResult::Pass(order),
        Err(Failure::Conflict(conflict)) => {
            MonitorResult::Fail(close(operations, items, initial, conflict.operations))
        }
        Err(Failure::NotApplicable(why)) => MonitorResult::NotApplicable(why),
        Err(Failure::Repeated) => MonitorResult::NotApplicable("an item is put in more than once"),
    }
}

/// Numbers only the items that occur, in the same order.
fn renumbered(operations: &[Operation], initial: &[u32]) -> (Vec<Operation>, usize, Vec<u32>) {
    let named = operations.iter().filter_map(|operation| operation.step.item());
    let mut items: Vec<u32> = initial.iter().copied().chain(named).collect();
    items.sort_unstable();
    items.dedup();
    let name = |item| items.partition_point(|&other| other < item) as u32;
    let renamed = |operation: &Operation| Operation {
        step: operation.step.renamed(name),
        ..*operation
    };
    (
        operations.iter().map(renamed).collect(),
        items.len(),
        initial.iter().map(|&item| name(item)).collect(),
    )
}

/// Makes a core of the operations that contradict each other.
///
/// Their items must not seem to stay for ever, and nor must the initial items, which every part of the history has. So this adds
/// all operations that took one of these items, and as many removals of unknown outcome as there are such items, the earliest first.
/// They are added even if they can't help here, as they may once the minimiser has made another operation pending.
fn close(operations: &[Operation], items: usize, initial: &[u32], found: Vec<u32>) -> Vec<u32> {
    let mut is_in = vec![false; operations.len()];
    for i in found.into_iter().filter(|&i| i != NONE) {
        is_in[i as usize] = true;
    }
    let mut is_meant = vec![false; items];
    for &item in initial {
        is_meant[item as usize] = true;
    }
    for (operation, _) in operations.iter().zip(&is_in).filter(|(_, is_in)| **is_in) {
        if let Some(item) = operation.step.item() {
            is_meant[item as usize] = true;
        }
    }
    for (operation, is_in) in operations.iter().zip(&mut is_in) {
        *is_in |= matches!(operation.step, CollectionStep::Take(item) if is_meant[item as usize]);
    }
    let mut useful = is_meant.into_iter().filter(|&is_meant| is_meant).count();
    for (operation, is_in) in operations.iter().zip(&mut is_in) {
        if operation.step == CollectionStep::Remove && useful > 0 {
            useful -= 1;
            *is_in = true;
        }
    }
    (0..)
        .zip(is_in)
        .filter_map(|(i, is_in)| is_in.then_some(i))
        .collect()
}
