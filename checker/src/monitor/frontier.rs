//! The choices that a search has not tried yet: depth first, but sparing with operations of unknown outcome.
//!
//! Such an operation fits almost anywhere, but can be used only once. A plain depth-first search spends it on the first dead end, and
//! may find out only much later that it was needed elsewhere. Here a choice that uses one is ranked as if it were `cost` steps less
//! deep. With a cost of 7, such a choice at depth 100 waits until the other choices deeper than 93 have been tried, unless that takes
//! too long.

use std::cmp::Ordering;
use std::collections::BinaryHeap;

/// After so many choices that lead no further, an operation of unknown outcome is tried at no cost.
const TRIES_MAX: u32 = 1_000;

/// A priority queue of choices, the deepest first. Every choice comes out once.
pub(crate) struct Frontier<T> {
    /// The choices that use no operation of unknown outcome, and then the choices that do.
    choices: [BinaryHeap<Choice<T>>; 2],
    /// How many steps back the second kind counts for.
    cost: i64,
    added: u64,
    deepest: i64,
    /// How many choices have come out since the search last reached a new depth.
    in_vain: u32,
}

/// A choice with its rank: its depth, and then how many were added before it.
struct Choice<T>((i64, u64), T);

impl<T> Frontier<T> {
    pub(crate) fn new(cost: i64) -> Self {
        Frontier {
            choices: [BinaryHeap::new(), BinaryHeap::new()],
            cost,
            added: 0,
            deepest: 0,
            in_vain: 0,
        }
    }

    /// Adds a choice. Among the choices at one depth, the last comes out first.
    pub(crate) fn push(&mut self, depth: i64, uses_unknown: bool, choice: T) {
        self.added += 1;
        let depth = depth - self.cost * i64::from(uses_unknown);
        self.choices[usize::from(uses_unknown)].push(Choice((depth, self.added), choice));
    }

    /// The next choice, and the depth from which to go on: that of the best-ranked choice, even if another is taken out of turn.
    pub(crate) fn pop(&mut self) -> Option<(i64, T)> {
        self.in_vain = self.in_vain.saturating_add(1);
        let [free, costly] = self.choices.each_ref().map(|it| Some(it.peek()?.0));
        let is_impatient = costly.is_some() && self.in_vain.is_multiple_of(TRIES_MAX);
        let Choice(_, choice) = self.choices[usize::from(costly > free || is_impatient)].pop()?;
        let (depth, _) = free.max(costly)?;
        if depth > self.deepest {
            (self.deepest, self.in_vain) = (depth, 0);
        }
        Some((depth, choice))
    }

    /// How many choices came out since the search last got further.
    pub(crate) fn in_vain(&self) -> u32 {
        self.in_vain
    }

    /// The memory that it takes, apart from what the choices point to.
    pub(crate) fn bytes(&self) -> usize {
        self.choices
            .iter()
            .map(|it| it.capacity() * size_of::<Choice<T>>())
            .sum()
    }
}

impl<T> Ord for Choice<T> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.0.cmp(&other.0)
    }
}

impl<T> PartialOrd for Choice<T> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<T> PartialEq for Choice<T> {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl<T> Eq for Choice<T> {}
