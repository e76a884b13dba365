//! Delta debugging: leaves out the items of a list that a failure does not need (after Zeller and Hildebrandt, TSE 2002).
//!
//! **This crate is internal to Partita.** It promises nothing, and may change in any release.
//!
//! The list may hold the operations of a history or the faults of a run. A *candidate* is the list without one group of
//! neighbouring items. If the candidate still fails, it becomes the list. A *round* tries this with each group from left to
//! right, and the next round has groups of half the size, rounded up. So if few items matter, most go in a few tries.
//!
//! Suppose that `1 2 3 4 5 6 7 8` fails as long as it has both 3 and 4:
//!
//! | size of the groups | candidate | still fails? |
//! |---|---|---|
//! | 4 | `5 6 7 8` | no |
//! | 4 | `1 2 3 4` | yes |
//! | 2 | `3 4` | yes |
//! | 2 | the empty list | no |
//! | 1 | `4` | no |
//! | 1 | `3` | no |
//!
//! The result is `3 4`. It is *1-minimal*: no single item can be left out. A shorter list that fails may exist all the same.
//!
//! `shrink` does all this with a function that says whether a candidate fails. A caller that tries several candidates at a
//! time, or whose tries can end in an error, drives a `Shrinker` itself.

/// Returns the `items` that are needed for `fails` to hold, in their order. The whole list is assumed to fail.
///
/// `is_spent` is asked before each try, and ends the search with the shortest failing list so far. If it never does, the
/// result is 1-minimal.
pub fn shrink<T: Clone>(
    items: Vec<T>,
    is_spent: impl Fn() -> bool,
    mut fails: impl FnMut(&[T]) -> bool,
) -> Vec<T> {
    let mut shrinker = Shrinker::new(items);
    loop {
        while let Some(candidate) = shrinker.candidate(0) {
            if is_spent() {
                return shrinker.kept;
            }
            if fails(&candidate) {
                shrinker.accept(0);
            } else {
                shrinker.reject(1);
            }
        }
        if !shrinker.has_round_helped {
            return shrinker.kept;
        }
        // An item may have been needed only because of another that was left out after it.
        shrinker = Shrinker::with_group_size(shrinker.kept, 1);
    }
}

/// Proposes candidates, from large groups down to one round of single items. The caller tries them, and says what came of it.
///
/// It does not repeat the last round, as `shrink` does: where a try is a whole run, the caller knows better whether that pays.
#[derive(Debug)]
pub struct Shrinker<T> {
    kept: Vec<T>,
    group_size: usize,
    /// Where in `kept` the next group of this round begins.
    next_group: usize,
    /// Whether this round has left out anything.
    has_round_helped: bool,
}

impl<T: Clone> Shrinker<T> {
    /// Begins with halves.
    pub fn new(items: Vec<T>) -> Shrinker<T> {
        let half = items.len().div_ceil(2);
        Shrinker::with_group_size(items, half)
    }

    /// Begins with groups of `size` items, or with all items as one group if there are fewer.
    pub fn with_group_size(items: Vec<T>, size: usize) -> Shrinker<T> {
        Shrinker {
            group_size: size.min(items.len()).max(1),
            kept: items,
            next_group: 0,
            has_round_helped: false,
        }
    }

    /// The shortest list that is known to fail.
    pub fn kept(&self) -> &[T] {
        &self.kept
    }

    /// Whether there are no more candidates.
    pub fn is_done(&self) -> bool {
        self.next_group >= self.kept.len()
    }

    /// The next candidate for `position` 0, the one after it for 1, and so on to the end of this round.
    pub fn candidate(&self, position: usize) -> Option<Vec<T>> {
        let group = self.group(position);
        (!group.is_empty()).then(|| [&self.kept[..group.start], &self.kept[group.end..]].concat())
    }

    /// The candidate at `position` still fails, and becomes the list. Those before it count as rejected.
    pub fn accept(&mut self, position: usize) {
        let group = self.group(position);
        self.next_group = group.start;
        self.kept.drain(group);
        self.has_round_helped = true;
        self.begin_next_round_if_due();
    }

    /// None of the next `count` candidates of this round fails.
    pub fn reject(&mut self, count: usize) {
        self.next_group = self.group(count).start;
        self.begin_next_round_if_due();
    }

    /// The items that the candidate at `position` lacks. The range is empty beyond the end of the round.
    fn group(&self, position: usize) -> std::ops::Range<usize> {
        let start = self.next_group + position * self.group_size;
        start.min(self.kept.len())..(start + self.group_size).min(self.kept.len())
    }

    fn begin_next_round_if_due(&mut self) {
        if self.next_group >= self.kept.len() && self.group_size > 1 {
            self.group_size = self.group_size.div_ceil(2);
            self.next_group = 0;
            self.has_round_helped = false;
        }
    }
}

#[cfg(test)]
mod tests;
