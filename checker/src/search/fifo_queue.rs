//! A special search for FIFO queues, which also handles repeated items.
//!
//! The general search has the queue's contents as its state. After ten pairs of overlapping enqueues there are 1,024 possible contents,
//! and it learns only much later, from the dequeues, which is right. This search never looks at the contents. Items come out in the
//! order in which they went in, so it follows one item at a time: it chooses the enqueue of the next item, then the peeks that saw it,
//! then the dequeue that took it. It remembers which operations it has used at either end of the queue, and when the last of them
//! took effect. With c clients, that makes at most 2^c configurations for each item.
//!
//! - An operation takes effect when it is invoked, or when the one before it at its end of the queue does, if that is later. Earlier
//!   is never worse. An operation that finds the queue empty ties the two ends together: all later items go in after it.
//! - An enqueue of unknown outcome matters until the last operation that names its item ends. Several such enqueues of one item are
//!   only counted.
//! - Of two operations that do the same, the one that began first is used first, if it also ends first.
//! - A removal of unknown outcome takes whatever is at the front.
//!
//! After many timeouts, the search can spend the operations of unknown outcome in the wrong places, and then
//! runs out of its budget.

use std::collections::{BTreeMap, BTreeSet};

use partita_history::Value;
use rustc_hash::{FxHashMap, FxHashSet};

use super::crashed_operations_used::Usages;
use super::hash_table::GrowingMap;
use super::history_layout::Layout;
use super::{Budget, SearchResult};
use crate::models::queue_and_stack_common::{self, Effect};
use crate::monitor::frontier::Frontier;
use crate::subhistory::{Subhistory, intern};

/// No item.
const NONE: u32 = u32::MAX;
/// How many operations may be open at one end.
const SLOTS_MAX: u32 = 128;
/// The lists of open operations may have this many entries for each operation, and a fixed number more. That bounds their memory.
const LISTED_EACH: usize = 64;
const LISTED_BASE: usize = 1 << 20;
/// How many steps back it counts to use an operation of unknown outcome; see [`Frontier`].
const UNKNOWN_COST: i64 = 11;

/// What an operation does at its end of the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum QueueOp {
    Put(u32),
    Take(u32),
    Peek(u32),
    FindNothing,
}

#[derive(Clone, Copy, Debug)]
struct Operation {
    entry: u32,
    does: QueueOp,
    invoked: u32,
    /// When it must have taken effect, or is of no more use.
    deadline: u32,
    may_never_happen: bool,
    slot: u32,
}

impl Operation {
    /// Whether nothing is lost by using this operation before `other`: it does the same, began no later, and is at least as urgent.
    fn goes_before(&self, other: &Operation) -> bool {
        self.does == other.does
            && self.invoked <= other.invoked
            && (other.may_never_happen || !self.may_never_happen && self.deadline <= other.deadline)
    }
}

/// The operations at one end, by their deadlines; and for each, those that are open then.
#[derive(Debug, Default)]
struct End {
    operations: Vec<Operation>,
    /// For each operation, how many from it on must take effect.
    due: Vec<usize>,
    open: Vec<u32>,
    /// Where the list of each begins and ends.
    lists: Vec<(usize, usize)>,
}

impl End {
    /// None if too many are open at a time.
    fn new(mut operations: Vec<Operation>) -> Option<End> {
        operations.sort_by_key(|operation| operation.deadline);
        let mut by_invocation: Vec<u32> = (0..operations.len() as u32).collect();
        by_invocation.sort_by_key(|&i| operations[i as usize].invoked);
        let mut due = vec![0; operations.len() + 1];
        for (i, operation) in operations.iter().enumerate().rev() {
            due[i] = due[i + 1] + usize::from(!operation.may_never_happen);
        }
        let mut end = End {
            lists: Vec::with_capacity(operations.len()),
            operations,
            due,
            open: Vec::new(),
        };
        let listed_max = LISTED_EACH * end.operations.len() + LISTED_BASE;
        let (mut free, mut slots, mut begun) = (Vec::new(), 0, 0);
        let mut open: BTreeSet<u32> = BTreeSet::new();
        for i in 0..end.operations.len() as u32 {
            let deadline = end.operations[i as usize].deadline;
            while let Some(&next) = by_invocation.get(begun)
                && end.operations[next as usize].invoked <= deadline
            {
                let slot = free.pop().unwrap_or_else(|| {
                    slots += 1;
                    slots - 1
                });
                end.operations[next as usize].slot = slot;
                open.insert(next);
                begun += 1;
            }
            let from = end.open.len();
            end.open.extend(&open);
            end.lists.push((from, end.open.len()));
            open.remove(&i);
            free.push(end.operations[i as usize].slot);
            if slots > SLOTS_MAX || end.open.len() > listed_max {
                return None;
            }
        }
        Some(end)
    }

    /// The operations that are open at the deadline of the first unused one.
    fn open(&self, used: Used) -> impl Iterator<Item = &Operation> {
        let (from, to) = self.lists.get(used.first as usize).copied().unwrap_or((0, 0));
        self.open[from..to].iter().map(|&i| &self.operations[i as usize])
    }

    /// The unused operations that may be the next to take effect.
    fn next(&self, used: Used) -> impl Iterator<Item = &Operation> {
        self.open(used).filter(move |operation| !used.has(operation))
    }

    /// The candidates among these: one for each effect, unless several may be the right one.
    fn choices(&self, used: Used, is_meant: impl Fn(&Operation) -> bool) -> Vec<Operation> {
        let mut choices: Vec<Operation> = Vec::new();
        for operation in self.next(used).filter(|operation| is_meant(operation)) {
            if !choices.iter().any(|other| other.goes_before(operation)) {
                choices.retain(|other| !operation.goes_before(other));
                choices.push(*operation);
            }
        }
        choices
    }

    /// Moves `used.first` past the operations that are used, or whose deadline is before `now`. Returns `None` if one of the latter
    /// had to take effect and has not.
    fn settle(&self, mut used: Used, now: u32) -> Option<Used> {
        while let Some(operation) = self.operations.get(used.first as usize) {
            if used.has(operation) {
                used.slots &= !(1 << operation.slot);
            } else if now <= operation.deadline {
                break;
            } else if !operation.may_never_happen {
                return None;
            }
            used.first += 1;
        }
        Some(used)
    }

    /// Whether all have taken effect that must.
    fn is_over(&self, used: Used) -> bool {
        let happened = self.open(used).filter(|operation| used.has(operation));
        self.due[used.first as usize] == happened.filter(|operation| !operation.may_never_happen).count()
    }

    fn deadline(&self, used: Used) -> u32 {
        self.operations
            .get(used.first as usize)
            .map_or(u32::MAX, |operation| operation.deadline)
    }
}

/// Which operations of one end are used up: all before `first`, and those in `slots`, which are open at the deadline of `first`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Used {
    first: u32,
    slots: u128,
}

impl Used {
    /// Whether one of those that are open is used.
    fn has(self, operation: &Operation) -> bool {
        self.slots >> operation.slot & 1 != 0
    }

    fn with(self, operation: &Operation) -> Used {
        Used {
            slots: self.slots | 1 << operation.slot,
            ..self
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Configuration {
    puts: Used,
    outs: Used,
    /// When something last went in, or the queue was last found empty; and when something last happened at the front.
    put_at: u32,
    out_at: u32,
    /// The item at the front, if it was not taken yet.
    front: u32,
    /// How many of the initial items have come to the front.
    initial: u32,
    /// How many removals of unknown outcome are used.
    removals: u32,
    /// How many of each of [`Queue::spare_puts`] are used, as a number of [`Usages`].
    spare_puts: u32,
}

/// An operation takes effect.
#[derive(Clone, Copy, Debug)]
struct Event {
    entry: u32,
    at: u32,
    /// None if it removes whatever is there.
    does: Option<QueueOp>,
}

impl Operation {
    fn at(&self, at: u32) -> Event {
        Event {
            entry: self.entry,
            at,
            does: Some(self.does),
        }
    }
}

/// What led to a configuration that was visited.
struct SearchStep {
    /// The step before; none for the first.
    before: Option<u32>,
    events: Vec<Event>,
}

struct Queue {
    puts: End,
    outs: End,
    initial: Vec<u32>,
    /// The removals of unknown outcome, in the order of invocations.
    removals: Vec<(u32, u32)>,
    /// For each item that several operations of unknown outcome put in, these in the same order. They take no slots.
    spare_puts: Vec<Vec<Operation>>,
}

/// Searches, if not too many operations are open at a time; returns the number of configurations
/// visited as well. The level of a violation is one up to which there is none.
pub(crate) fn search(
    layout: &Layout,
    ops: Subhistory<'_>,
    budget: Budget<'_>,
) -> Option<(SearchResult, u64)> {
    let queue = Queue::new(ops)?;
    let start = Configuration {
        front: NONE,
        ..Configuration::default()
    };
    let mut seen: GrowingMap<Configuration, ()> = GrowingMap::new();
    let (mut visited, mut frontier) = (Vec::<SearchStep>::new(), Frontier::new(UNKNOWN_COST));
    let (mut steps, mut furthest, mut usages) = (0, 0, Usages::new());
    if let Some((start, events)) = queue.settle(start, Vec::new()) {
        frontier.push(0, false, (start, SearchStep { before: None, events }));
    }
    let level = |furthest: u32| {
        let level = layout.levels.partition_point(|level| level.position < furthest);
        level.min(layout.levels.len().saturating_sub(1))
    };
    while let Some((depth, (configuration, step))) = frontier.pop() {
        furthest = furthest.max(queue.reached(&configuration));
        if queue.outs.is_over(configuration.outs) {
            let before = |step: &&SearchStep| Some(&visited[step.before? as usize]);
            let path = Vec::from_iter(std::iter::successors(Some(&step), before));
            let order = queue.order(path.iter().rev().flat_map(|step| &step.events), &configuration);
            return Some((SearchResult::Linearizable(Some(order)), seen.len() as u64));
        }
        steps += 1;
        seen.get_or_default(configuration);
        // While a vector grows, it holds both its old buffer and one of twice the size.
        let bytes = || {
            let each = 3 * size_of::<SearchStep>() + 4 * size_of::<Event>();
            seen.bytes() + usages.bytes() + (visited.len() * each + 3 * frontier.bytes()) as u64
        };
        if budget.is_spent(steps, seen.len() as u64, bytes) {
            let level = level(furthest);
            return Some((SearchResult::Spent { level }, seen.len() as u64));
        }
        if seen.len() > visited.len() {
            let before = Some(visited.len() as u32);
            visited.push(step);
            for (next, events) in queue.next(&configuration, &mut usages).into_iter().rev() {
                let is_unknown = |event: &Event| ops.entries[event.entry as usize].deadline.is_none();
                let (depth, uses_unknown) = (depth + events.len() as i64, events.iter().any(is_unknown));
                frontier.push(depth, uses_unknown, (next, SearchStep { before, events }));
            }
        }
    }
    let level = level(furthest);
    Some((SearchResult::Violation { level }, seen.len() as u64))
}

impl Queue {
    fn new(ops: Subhistory<'_>) -> Option<Queue> {
        let entries = ops.entries;
        let initial = queue_and_stack_common::items(&ops.specification.initial());
        let mut numbers: FxHashMap<&Value, u32> = FxHashMap::default();
        let mut number = |item| intern(&mut numbers, item);
        let initial: Vec<u32> = initial.iter().map(&mut number).collect();
        let does: Vec<Option<QueueOp>> = (0..entries.len())
            .map(|at| match queue_and_stack_common::effect(ops.class(at)) {
                Effect::Put(item) => Some(QueueOp::Put(number(item))),
                Effect::Take(item) => Some(QueueOp::Take(number(item))),
                Effect::Peek(item) => Some(QueueOp::Peek(number(item))),
                Effect::Empty => Some(QueueOp::FindNothing),
                Effect::Remove => None,
            })
            .collect();
        // When the last operation ends that names each item, and when the last of all ends.
        let mut last: FxHashMap<u32, u32> = FxHashMap::default();
        let mut end = 0;
        for (does, entry) in does.iter().zip(entries) {
            let Some(deadline) = entry.deadline else { continue };
            if let Some(QueueOp::Take(item) | QueueOp::Peek(item)) = does {
                let last = last.entry(*item).or_default();
                *last = deadline.max(*last);
            }
            end = deadline.max(end);
        }
        let (mut puts, mut outs, mut removals) = (Vec::new(), Vec::new(), Vec::new());
        for ((i, entry), does) in (0..).zip(entries).zip(does) {
            let Some(does) = does else {
                removals.push((entry.invoked, i));
                continue;
            };
            let of_use = match does {
                QueueOp::Put(item) => last.get(&item).copied(),
                QueueOp::Take(_) => Some(end),
                QueueOp::Peek(_) | QueueOp::FindNothing => None,
            };
            let Some(deadline) = entry.deadline.or(of_use.filter(|&end| entry.invoked <= end)) else {
                continue;
            };
            let operation = Operation {
                entry: i,
                does,
                invoked: entry.invoked,
                deadline,
                may_never_happen: entry.deadline.is_none(),
                slot: 0,
            };
            match does {
                QueueOp::Put(_) => puts.push(operation),
                _ => outs.push(operation),
            }
        }
        let mut by_item: BTreeMap<QueueOp, Vec<Operation>> = BTreeMap::new();
        for put in puts.iter().filter(|put| put.may_never_happen) {
            by_item.entry(put.does).or_default().push(*put);
        }
        by_item.retain(|_, same| same.len() > 1);
        puts.retain(|put| !(put.may_never_happen && by_item.contains_key(&put.does)));
        if by_item.len() > SLOTS_MAX as usize {
            return None;
        }
        Some(Queue {
            spare_puts: by_item.into_values().collect(),
            puts: End::new(puts)?,
            outs: End::new(outs)?,
            initial,
            removals,
        })
    }

    /// The earliest deadline of an unused operation: the history is explained up to there.
    fn reached(&self, configuration: &Configuration) -> u32 {
        let (puts, outs) = (&self.puts, &self.outs);
        puts.deadline(configuration.puts)
            .min(outs.deadline(configuration.outs))
    }

    /// Lets the observers take effect that fit and have begun, which never does harm. Returns `None` if a deadline was missed.
    fn settle(
        &self,
        mut configuration: Configuration,
        mut events: Vec<Event>,
    ) -> Option<(Configuration, Vec<Event>)> {
        loop {
            let is_empty =
                configuration.front == NONE && configuration.initial as usize == self.initial.len();
            if is_empty {
                // Whatever happens next at the front comes after the next item, or finds nothing.
                configuration.out_at = configuration.out_at.max(configuration.put_at);
            }
            let Configuration { put_at, out_at, .. } = configuration;
            configuration.puts = self.puts.settle(configuration.puts, put_at)?;
            configuration.outs = self.outs.settle(configuration.outs, out_at)?;
            let seen = match configuration.front {
                NONE if is_empty && out_at == put_at => QueueOp::FindNothing,
                NONE => break,
                item => QueueOp::Peek(item),
            };
            let is_free = |operation: &&Operation| operation.does == seen && operation.invoked <= out_at;
            let Some(free) = self.outs.next(configuration.outs).find(is_free) else {
                break;
            };
            configuration.outs = configuration.outs.with(free);
            events.push(free.at(out_at));
        }
        Some((configuration, events))
    }

    /// What may come next, the likeliest first.
    fn next(&self, configuration: &Configuration, usages: &mut Usages) -> Vec<(Configuration, Vec<Event>)> {
        let mut next = Vec::new();
        let mut add = |configuration, events: Vec<Event>| next.extend(self.settle(configuration, events));
        let outs = |is_meant: &dyn Fn(QueueOp) -> bool| {
            self.outs
                .choices(configuration.outs, |operation| is_meant(operation.does))
        };
        let mut removal = None;
        if let Some(&(invoked, entry)) = self.removals.get(configuration.removals as usize) {
            removal = Some((invoked, entry)).filter(|_| invoked <= self.outs.deadline(configuration.outs));
        }
        if configuration.front != NONE {
            let item = configuration.front;
            for operation in outs(&|does| matches!(does, QueueOp::Take(of) | QueueOp::Peek(of) if of == item))
            {
                let at = configuration.out_at.max(operation.invoked);
                let front = match operation.does {
                    QueueOp::Take(_) => NONE,
                    _ => item,
                };
                let after = Configuration {
                    outs: configuration.outs.with(&operation),
                    out_at: at,
                    front,
                    ..*configuration
                };
                add(after, vec![operation.at(at)]);
            }
            if let Some((invoked, entry)) = removal {
                let at = configuration.out_at.max(invoked);
                let after = Configuration {
                    out_at: at,
                    front: NONE,
                    removals: configuration.removals + 1,
                    ..*configuration
                };
                let does = None;
                add(after, vec![Event { entry, at, does }]);
            }
        } else if let Some(&item) = self.initial.get(configuration.initial as usize) {
            let after = Configuration {
                front: item,
                initial: configuration.initial + 1,
                ..*configuration
            };
            add(after, Vec::new());
        } else {
            // The next item comes to the front at once, so some open operation must be able to see or take it.
            let is_wanted = |item: u32| {
                let mut outs = self.outs.next(configuration.outs);
                removal.is_some()
                    || outs.any(
                        |operation| matches!(operation.does, QueueOp::Take(of) | QueueOp::Peek(of) if of == item),
                    )
            };
            let is_wanted =
                |operation: &Operation| matches!(operation.does, QueueOp::Put(item) if is_wanted(item));
            let mut put = |operation: &Operation, puts, spare_puts| {
                let QueueOp::Put(item) = operation.does else {
                    return;
                };
                let at = configuration.put_at.max(operation.invoked);
                let after = Configuration {
                    puts,
                    spare_puts,
                    put_at: at,
                    out_at: configuration.out_at.max(at),
                    front: item,
                    ..*configuration
                };
                add(after, vec![operation.at(at)]);
            };
            let Configuration { puts, spare_puts, .. } = *configuration;
            for operation in self.puts.choices(puts, is_wanted) {
                put(&operation, puts.with(&operation), spare_puts);
            }
            for (kind, same) in (0..).zip(&self.spare_puts) {
                if let Some(operation) = same.get(usages.count(spare_puts, kind) as usize)
                    && operation.invoked <= self.reached(configuration)
                    && is_wanted(operation)
                {
                    put(operation, puts, usages.add(spare_puts, kind));
                }
            }
            for operation in outs(&|does| does == QueueOp::FindNothing) {
                let at = configuration
                    .out_at
                    .max(configuration.put_at)
                    .max(operation.invoked);
                let after = Configuration {
                    outs: configuration.outs.with(&operation),
                    put_at: at,
                    out_at: at,
                    ..*configuration
                };
                add(after, vec![operation.at(at)]);
            }
        }
        // If the next deadline at an end is that of an operation of unknown outcome, another choice is that it never happened.
        for (end, used, is_put) in [
            (&self.puts, configuration.puts, true),
            (&self.outs, configuration.outs, false),
        ] {
            if let Some(operation) = end.operations.get(used.first as usize)
                && operation.may_never_happen
            {
                let mut after = *configuration;
                *(if is_put { &mut after.puts } else { &mut after.outs }) = used.with(operation);
                add(after, Vec::new());
            }
        }
        next
    }

    /// All operations in order: by time, those that put something in first, unless the queue was found empty in between.
    fn order<'e>(&self, events: impl Iterator<Item = &'e Event>, end: &Configuration) -> Vec<u32> {
        let mut used = FxHashSet::default();
        let mut times_empty = 0;
        let mut order: Vec<(u32, u32, bool, usize, u32)> = Vec::new();
        for event in events {
            let is_put = matches!(event.does, Some(QueueOp::Put(_)));
            used.insert(event.entry);
            order.push((times_empty, event.at, !is_put, order.len(), event.entry));
            times_empty += u32::from(event.does == Some(QueueOp::FindNothing));
        }
        // What nobody took or saw went in last.
        let rest = self.puts.operations[end.puts.first as usize..].iter();
        let mut rest: Vec<&Operation> = rest
            .filter(|operation| !operation.may_never_happen && !used.contains(&operation.entry))
            .collect();
        rest.sort_by_key(|operation| operation.invoked);
        for operation in rest {
            let at = end.put_at.max(operation.invoked);
            order.push((times_empty, at, false, order.len(), operation.entry));
        }
        order.sort_unstable();
        order.into_iter().map(|(.., entry)| entry).collect()
    }
}
