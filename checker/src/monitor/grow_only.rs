//! The monitor for grow-only sets and lists, which are only added to and read as a whole.
//!
//! Each read must hold all that a shorter one holds. So the reads, sorted by length, show when the items came: an item of a list at
//! its place, and an item of a set after the longest read that lacks it. An item that no read holds came after all reads.
//!
//! That gives each operation a [level](super::order_by_level): a read of n items has 2n + 1, and the item that came next 2n + 2.
//!
//! | operation | `read []` | `append a` | `read [a]` | `append b` | `read [a b]` |
//! |---|---|---|---|---|---|
//! | level | 1 | 2 | 3 | 4 | 5 |
//!
//! If `append b` ended before `read [a]` began, level 4 came before level 3, which is a violation.
//!
//! If equal items are appended to a list, the reads don't show which append came when, and [`list_with_duplicates`] decides.

use partita_history::Value;
use rustc_hash::{FxHashMap, FxHashSet};

use super::list_with_duplicates::{self, Sequence};
use super::order_by_level::{self, Inversion, Leveled};
use super::sweep::{self, Operation};
use super::{Monitor, MonitorResult, sweep_adapter};
use crate::models::{grow_only_set, list};
use crate::specification::{OpClass, Specification, items_of};
use crate::subhistory::{Classes, Entry, intern};

/// What an operation does; items are numbered.
#[derive(Clone, Debug)]
enum GrowOnlyStep {
    Put(u32),
    Read {
        /// For a set, sorted by number.
        items: Vec<u32>,
        /// Whether it lacks the initial items, or is a set that has an item twice.
        is_impossible: bool,
    },
}

/// The classes as steps.
struct GrowOnly {
    steps: Vec<GrowOnlyStep>,
    initial: Vec<u32>,
    /// Whether the items have an order.
    is_list: bool,
}

/// The monitor of a grow-only set.
pub(crate) fn grow_only_set(
    classes: &Classes,
    specification: &dyn Specification,
) -> Option<Box<dyn Monitor>> {
    Some(make(classes, specification, false))
}

/// The monitor of a list.
pub(crate) fn list(classes: &Classes, specification: &dyn Specification) -> Option<Box<dyn Monitor>> {
    Some(make(classes, specification, true))
}

fn make(classes: &Classes, specification: &dyn Specification, is_list: bool) -> Box<dyn Monitor> {
    let state = specification.initial();
    let mut names: FxHashMap<&Value, u32> = FxHashMap::default();
    let mut numbered = |values| -> Vec<u32> {
        let mut name = |item| intern(&mut names, item);
        let items: &[Value] = values;
        let mut numbered: Vec<u32> = items.iter().map(&mut name).collect();
        if !is_list {
            numbered.sort_unstable();
        }
        numbered
    };
    let initial = numbered(items_of(&state));
    let step = |class| {
        let class: &OpClass = class;
        if matches!(class.action, list::APPEND | grow_only_set::ADD) {
            return GrowOnlyStep::Put(numbered(std::slice::from_ref(&class.argument))[0]);
        }
        let items = numbered(items_of(&class.result));
        let is_impossible = match is_list {
            true => !items.starts_with(&initial),
            false => items.windows(2).any(|pair| pair[0] == pair[1]) || !contains(&items, &initial),
        };
        GrowOnlyStep::Read { items, is_impossible }
    };
    let steps = classes.iter().map(step).collect();
    Box::new(GrowOnly {
        steps,
        initial,
        is_list,
    })
}

/// Whether a sorted sequence has all items of another one.
fn contains(all: &[u32], some: &[u32]) -> bool {
    let mut all = all.iter();
    some.iter().all(|item| all.any(|other| other == item))
}

/// A result, which stands for all reads that found it.
#[derive(Clone, Copy)]
struct ReadResult<'a> {
    /// One of those reads that completed.
    index: u32,
    items: &'a [u32],
}

/// The operations that go together in a violation.
struct Violation<'a> {
    operations: Vec<u32>,
    /// Reads whose items have to have been put there.
    reads: Vec<ReadResult<'a>>,
}

impl Monitor for GrowOnly {
    fn judge(&self, entries: &[Entry]) -> MonitorResult {
        let step = |entry: &Entry| Ok(&self.steps[entry.class as usize]);
        let operations = match sweep_adapter::operations(entries, step) {
            Ok(operations) => operations,
            Err(why) => return MonitorResult::NotApplicable(why),
        };
        let found = match self.is_list && has_repeated_items(&operations) {
            true => self.sweep(&operations),
            false => self.order(&operations),
        };
        match found {
            Ok(order) => MonitorResult::Pass(order),
            Err(violation) => MonitorResult::Fail(with_evidence(&operations, violation)),
        }
    }
}

fn has_repeated_items(operations: &[Operation<&GrowOnlyStep>]) -> bool {
    let mut seen = FxHashSet::default();
    operations
        .iter()
        .any(|operation| matches!(operation.step, GrowOnlyStep::Put(item) if !seen.insert(*item)))
}

/// Makes a core of a violation by adding the operations that put in the items of its reads. Without these, the reads would be wrong
/// for another reason than in the whole history. Items that none of these reads holds can be left out, so the core has a
/// linearization if the whole history has one.
fn with_evidence(operations: &[Operation<&GrowOnlyStep>], violation: Violation<'_>) -> Vec<u32> {
    let needed: FxHashSet<u32> = violation
        .reads
        .iter()
        .flat_map(|read| read.items)
        .copied()
        .collect();
    let mut named: FxHashSet<u32> = violation.operations.into_iter().collect();
    named.extend(violation.reads.iter().map(|read| read.index));
    let is_in = |operation: &&Operation<&GrowOnlyStep>| match operation.step {
        GrowOnlyStep::Put(item) if needed.contains(item) => true,
        _ => named.contains(&operation.index),
    };
    operations
        .iter()
        .filter(is_in)
        .map(|operation| operation.index)
        .collect()
}

impl GrowOnly {
    /// The order of a list to which some item is appended more than once.
    fn sweep<'a>(&'a self, operations: &[Operation<&'a GrowOnlyStep>]) -> Result<Vec<u32>, Violation<'a>> {
        let reads = self.reads(operations)?;
        let longest = reads.last().map_or(&self.initial[..], |read| read.items);
        let step = |step: &GrowOnlyStep| match step {
            GrowOnlyStep::Put(item) => list_with_duplicates::ListStep::Append(*item),
            GrowOnlyStep::Read { items, .. } => list_with_duplicates::ListStep::Read(items.len()),
        };
        let is_shown = |operation: &&Operation<&GrowOnlyStep>| {
            !operation.is_pending() || matches!(operation.step, GrowOnlyStep::Put(_))
        };
        let shown = operations.iter().filter(is_shown);
        let steps: Vec<Operation<list_with_duplicates::ListStep>> = shown
            .map(|operation| operation.with(step(operation.step)))
            .collect();
        match sweep::judge(Sequence::new(longest, self.initial.len()), &steps) {
            MonitorResult::Pass(order) => Ok(order),
            MonitorResult::Fail(core) => Err(Violation {
                operations: core,
                reads: reads.last().copied().into_iter().collect(),
            }),
            MonitorResult::NotApplicable(_) => unreachable!("it has no doubts"),
        }
    }

    fn order<'a>(&'a self, operations: &[Operation<&'a GrowOnlyStep>]) -> Result<Vec<u32>, Violation<'a>> {
        let reads = self.reads(operations)?;
        let longest = reads.last().map_or(self.initial.len(), |read| read.items.len()) as u64;
        let places = self.places(&reads);
        let writers = self.writers(operations, &reads, &places)?;
        let mut leveled = Vec::with_capacity(operations.len());
        for operation in operations {
            let levels = match operation.step {
                _ if operation.is_pending() && !writers.contains(&operation.index) => continue,
                GrowOnlyStep::Read { items, .. } => {
                    let level = 2 * items.len() as u64 + 1;
                    (level, level)
                }
                GrowOnlyStep::Put(item) => {
                    let place = places.get(item).map_or(longest, |&(place, _)| place);
                    let level = 2 * place + 2;
                    // An addition that no read depends on may take effect at any later level.
                    match writers.contains(&operation.index) {
                        true => (level, level),
                        false => (level, u64::MAX),
                    }
                }
            };
            leveled.push(Leveled {
                index: operation.index,
                invoked: operation.invoked,
                deadline: operation.deadline,
                levels,
                observes: false,
                except: None,
            });
        }
        order_by_level::check(&leveled).map_err(|Inversion(first, second)| {
            let mut violation = Violation {
                operations: vec![first, second],
                reads: Vec::new(),
            };
            for index in [first, second] {
                if let GrowOnlyStep::Read { items, .. } = operations[index as usize].step {
                    violation.reads.push(ReadResult { index, items });
                }
            }
            // The second operation has its low level only because some read holds its item, so that read is a part of the proof.
            if let GrowOnlyStep::Put(item) = operations[second as usize].step
                && !violation.reads.iter().any(|read| read.items.contains(item))
                && let Some(&(_, read)) = places.get(item)
            {
                violation.reads.push(reads[read]);
            }
            violation
        })
    }

    /// The distinct results of reads, sorted by length. It is a violation unless each is a part of the next.
    fn reads<'a>(
        &self,
        operations: &[Operation<&'a GrowOnlyStep>],
    ) -> Result<Vec<ReadResult<'a>>, Violation<'a>> {
        let mut reads = Vec::new();
        let mut seen = FxHashSet::default();
        for operation in operations {
            if let GrowOnlyStep::Read { items, is_impossible } = operation.step
                && !operation.is_pending()
                // Operations of one class share one step.
                && seen.insert(std::ptr::from_ref(operation.step))
            {
                let read = ReadResult {
                    index: operation.index,
                    items,
                };
                if *is_impossible {
                    return Err(Violation {
                        operations: Vec::new(),
                        reads: vec![read],
                    });
                }
                reads.push(read);
            }
        }
        reads.sort_by_key(|read| read.items.len());
        for pair in reads.windows(2) {
            let is_part = match self.is_list {
                true => pair[1].items.starts_with(pair[0].items),
                false => contains(pair[1].items, pair[0].items),
            };
            if !is_part {
                return Err(Violation {
                    operations: Vec::new(),
                    reads: pair.to_vec(),
                });
            }
        }
        Ok(reads)
    }

    /// For each item that was read: how many were there before it came, and the first of the reads that has it (for
    /// what is there at first, that does not matter).
    fn places(&self, reads: &[ReadResult<'_>]) -> FxHashMap<u32, (u64, usize)> {
        let mut places = FxHashMap::default();
        if !self.is_list {
            places.extend(self.initial.iter().map(|&item| (item, (0, 0))));
        }
        let mut before = self.initial.len();
        for (at, read) in reads.iter().enumerate() {
            match self.is_list {
                true => {
                    let items = read.items.iter().enumerate().skip(before);
                    places.extend(items.map(|(place, &item)| (item, (place as u64, at))));
                }
                false => {
                    for &item in read.items {
                        places.entry(item).or_insert((before as u64, at));
                    }
                }
            }
            before = read.items.len();
        }
        places
    }

    /// The operations that put in the items that were read. Of several additions of one item to a set, it is the one that began first.
    fn writers<'a>(
        &self,
        operations: &[Operation<&GrowOnlyStep>],
        reads: &[ReadResult<'a>],
        places: &FxHashMap<u32, (u64, usize)>,
    ) -> Result<FxHashSet<u32>, Violation<'a>> {
        let mut first: FxHashMap<u32, u32> = FxHashMap::default();
        for operation in operations {
            if let GrowOnlyStep::Put(item) = operation.step {
                first.entry(*item).or_insert(operation.index);
            }
        }
        let Some(longest) = reads.last() else {
            return Ok(FxHashSet::default());
        };
        let came = match self.is_list {
            true => &longest.items[self.initial.len()..],
            false => longest.items,
        };
        let mut writers = FxHashSet::default();
        for &item in came {
            if !self.is_list && self.initial.binary_search(&item).is_ok() {
                continue;
            }
            // In a list, each item is appended once.
            let is_new = first.get(&item).is_some_and(|&writer| writers.insert(writer));
            if !is_new {
                let read = places.get(&item).map_or(longest, |&(_, read)| &reads[read]);
                return Err(Violation {
                    operations: Vec::new(),
                    reads: vec![*read],
                });
            }
        }
        Ok(writers)
    }
}
