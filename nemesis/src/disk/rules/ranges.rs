//! A set of bytes or of pages.

use std::collections::VecDeque;
use std::ops::Range;

/// The ranges are in order, and neither empty nor adjacent. A log grows at its end, and a cut walks it backwards, so both ends
/// must be cheap.
#[derive(Clone, Debug, Default)]
pub(in crate::disk) struct Ranges(VecDeque<Range<u64>>);

impl Ranges {
    pub(super) fn of(range: Range<u64>) -> Ranges {
        Ranges(VecDeque::from_iter((!range.is_empty()).then_some(range)))
    }

    pub(super) fn insert(&mut self, range: Range<u64>) {
        if !range.is_empty() {
            let first = self.0.partition_point(|it| it.end < range.start);
            let end = self.0.partition_point(|it| it.start <= range.end);
            let join = |all: Range<u64>, it: Range<u64>| all.start.min(it.start)..all.end.max(it.end);
            let joined = self.0.drain(first..end).fold(range, join);
            self.0.insert(first, joined);
        }
    }

    pub(super) fn remove(&mut self, range: &Range<u64>) {
        let met = self.overlapping(range);
        if !met.is_empty() {
            let rests = [
                self.0[met.start].start..range.start,
                range.end..self.0[met.end - 1].end,
            ];
            self.0.drain(met.clone());
            for rest in rests.into_iter().rev().filter(|rest| !rest.is_empty()) {
                self.0.insert(met.start, rest);
            }
        }
    }

    /// Moves what it has of this range to another set.
    pub(super) fn move_to(&mut self, other: &mut Ranges, range: &Range<u64>) {
        self.within(range).for_each(|part| other.insert(part));
        self.remove(range);
    }

    fn overlapping(&self, range: &Range<u64>) -> Range<usize> {
        if range.is_empty() {
            return 0..0;
        }
        self.0.partition_point(|it| it.end <= range.start)..self.0.partition_point(|it| it.start < range.end)
    }

    pub(in crate::disk) fn within(
        &self,
        range: &Range<u64>,
    ) -> impl DoubleEndedIterator<Item = Range<u64>> + use<'_> {
        let (start, end) = (range.start, range.end);
        let met = self.0.range(self.overlapping(range));
        met.map(move |it| it.start.max(start)..it.end.min(end))
    }

    pub(super) fn meets(&self, range: &Range<u64>) -> bool {
        !self.overlapping(range).is_empty()
    }

    pub(super) fn contains(&self, number: u64) -> bool {
        self.meets(&(number..number + 1))
    }

    pub(in crate::disk) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn count(&self) -> u64 {
        self.0.iter().map(|it| it.end - it.start).sum()
    }
}
