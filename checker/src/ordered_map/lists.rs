//! Vectors with indices of 32 bits, which halve the memory of a long history.

use std::ops::{Index, IndexMut, Range};

/// No index.
pub(super) const NONE: u32 = u32::MAX;

pub(super) struct List<T>(pub(super) Vec<T>);

impl<T> Default for List<T> {
    fn default() -> List<T> {
        List(Vec::new())
    }
}

impl<T> List<T> {
    /// The index that the next item gets.
    #[inline]
    pub(super) fn end(&self) -> u32 {
        self.0.len() as u32
    }

    #[inline]
    pub(super) fn add(&mut self, item: T) -> u32 {
        self.0.push(item);
        self.end() - 1
    }

    #[inline]
    pub(super) fn part(&self, range: Range<u32>) -> &[T] {
        &self.0[range.start as usize..range.end as usize]
    }

    pub(super) fn bytes(&self) -> usize {
        self.0.capacity() * size_of::<T>()
    }
}

impl<T> Index<u32> for List<T> {
    type Output = T;

    #[inline(always)]
    fn index(&self, at: u32) -> &T {
        &self.0.as_slice()[at as usize]
    }
}

impl<T> IndexMut<u32> for List<T> {
    #[inline(always)]
    fn index_mut(&mut self, at: u32) -> &mut T {
        &mut self.0.as_mut_slice()[at as usize]
    }
}

/// Many short lists in one allocation.
pub(super) struct Lists<T> {
    pub(super) items: List<T>,
    starts: List<u32>,
}

impl<T> Default for Lists<T> {
    fn default() -> Lists<T> {
        Lists {
            items: List::default(),
            starts: List(vec![0]),
        }
    }
}

impl<T> Lists<T> {
    /// Makes a list of the items since the last one.
    pub(super) fn close(&mut self) {
        self.starts.add(self.items.end());
    }

    #[inline]
    pub(super) fn of(&self, at: u32) -> &[T] {
        self.items.part(self.starts[at]..self.starts[at + 1])
    }

    pub(super) fn of_mut(&mut self, at: u32) -> &mut [T] {
        &mut self.items.0[self.starts[at] as usize..self.starts[at + 1] as usize]
    }
}

impl<T: Clone + Default> Lists<T> {
    /// Makes `count` lists from items that each come with the number of their list.
    pub(super) fn grouped(count: u32, all: impl Iterator<Item = (u32, T)> + Clone) -> Lists<T> {
        let mut starts = List(vec![0; count as usize + 2]);
        all.clone().for_each(|(list, _)| starts[list + 2] += 1);
        for at in 1..starts.end() {
            starts[at] += starts[at - 1];
        }
        let mut items = List(vec![T::default(); starts.0.pop().unwrap_or(0) as usize]);
        for (list, item) in all {
            items[starts[list + 1]] = item;
            starts[list + 1] += 1;
        }
        Lists { items, starts }
    }
}
