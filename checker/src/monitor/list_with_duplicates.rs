//! Lists to which equal items are appended.
//!
//! The longest read shows what the list became, say `[a b a]`, but not which of two appends of `a` made which item. A
//! [sweep](super::sweep) settles that. It lets the list grow only when an operation that ends demands it, and takes for each item the
//! append that ends first. So the list stays as short as it can, and the appends that are left are those that can wait longest. An
//! append that no read shows comes after all that a read does show.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use rustc_hash::{FxHashMap, FxHashSet};

use super::sweep::{Operation, Order, Sweep, Violation};

/// What an operation does.
#[derive(Clone, Copy, Debug)]
pub(super) enum ListStep {
    Append(u32),
    /// The operation found this many items.
    Read(usize),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Sequence<'a> {
    /// What the list became, as far as it was read.
    items: &'a [u32],
    length: usize,
    /// Whether the list has grown beyond what any read found.
    is_longer: bool,
    /// Appends that have not taken effect, by deadline.
    open: FxHashMap<u32, BinaryHeap<Reverse<(u32, u32)>>>,
    /// Open reads of a longer list than the present one, by their lengths.
    waiting: FxHashMap<usize, Vec<u32>>,
    /// Open reads of a list that was already outgrown when they began. Each is a violation once it ends.
    late: FxHashSet<u32>,
    /// For each item, where it is in the list.
    places: FxHashMap<u32, Vec<usize>>,
}

impl<'a> Sequence<'a> {
    /// A list that has the first `length` of these items.
    pub(super) fn new(items: &'a [u32], length: usize) -> Sequence<'a> {
        let mut places: FxHashMap<u32, Vec<usize>> = FxHashMap::default();
        for (place, &item) in items.iter().enumerate() {
            places.entry(item).or_default().push(place);
        }
        Sequence {
            items,
            length,
            places,
            ..Sequence::default()
        }
    }

    fn append(&mut self, item: u32, order: &mut Order) -> Result<(), Violation> {
        let next = self.open.get_mut(&item).and_then(BinaryHeap::pop);
        let Reverse((_, index)) = next.ok_or(Violation)?;
        order.push(index);
        Ok(())
    }

    /// Lets the list grow to this length.
    fn grow(&mut self, length: usize, order: &mut Order) -> Result<(), Violation> {
        while self.length < length {
            self.append(self.items[self.length], order)?;
            self.length += 1;
            for index in self.waiting.remove(&self.length).into_iter().flatten() {
                order.push(index);
            }
        }
        Ok(())
    }
}

impl Sweep for Sequence<'_> {
    type Step = ListStep;

    fn is_observer(step: ListStep) -> bool {
        matches!(step, ListStep::Read(_))
    }

    fn begin(&mut self, operation: &Operation<ListStep>, order: &mut Order) {
        let index = operation.index;
        match operation.step {
            ListStep::Append(item) => {
                let open = self.open.entry(item).or_default();
                open.push(Reverse((operation.deadline, index)));
            }
            ListStep::Read(length) if length > self.length => {
                self.waiting.entry(length).or_default().push(index)
            }
            ListStep::Read(length) if length == self.length && !self.is_longer => order.push(index),
            ListStep::Read(_) => {
                self.late.insert(index);
            }
        }
    }

    fn end(&mut self, operation: &Operation<ListStep>, order: &mut Order) -> Result<(), Violation> {
        match operation.step {
            ListStep::Append(item) => {
                let first = self.open.get(&item).and_then(BinaryHeap::peek);
                if first != Some(&Reverse((operation.deadline, operation.index))) {
                    return Ok(());
                }
                let places = self.places.get(&item).map_or(&[][..], Vec::as_slice);
                match places.get(places.partition_point(|&place| place < self.length)) {
                    Some(place) => self.grow(place + 1, order),
                    None => {
                        self.grow(self.items.len(), order)?;
                        self.is_longer = true;
                        self.append(item, order)
                    }
                }
            }
            ListStep::Read(_) if self.late.remove(&operation.index) => Err(Violation),
            ListStep::Read(length) => self.grow(length, order),
        }
    }
}
