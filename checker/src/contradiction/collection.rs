//! Rules for queues, stacks, priority queues and bags: an item can't come out more often than it went in, and a collection
//! that certainly holds an item is not empty.

use partita_history::Value;
use rustc_hash::FxHashMap;

use super::Contradiction;
use crate::models::bag;
use crate::models::queue_and_stack_common::{self, Effect};
use crate::subhistory::Subhistory;

/// A moment that may lie before all events.
type Time = i64;
const NEVER: Time = Time::MAX;

/// What was done to the copies of one item.
#[derive(Default)]
struct Item {
    initially: usize,
    /// In the order of invocations.
    puts: Vec<usize>,
    takes: Vec<usize>,
    peeks: Vec<usize>,
}

struct Items<'a> {
    ops: Subhistory<'a>,
    items: FxHashMap<&'a Value, Item>,
    empties: Vec<usize>,
    removals: Vec<usize>,
}

/// The rules for queues, stacks and priority queues.
pub(crate) fn find_in_order(ops: Subhistory<'_>) -> Option<Contradiction> {
    let initial = queue_and_stack_common::items(&ops.specification.initial());
    find(ops, &initial)
}

/// The rules for bags.
pub(crate) fn find_in_bag(ops: Subhistory<'_>) -> Option<Contradiction> {
    let initial = bag::items(&ops.specification.initial());
    find(ops, &initial)
}

fn find<'a>(ops: Subhistory<'a>, initial: &'a [Value]) -> Option<Contradiction> {
    let mut this = Items {
        ops,
        items: FxHashMap::default(),
        empties: Vec::new(),
        removals: Vec::new(),
    };
    for item in initial {
        this.items.entry(item).or_default().initially += 1;
    }
    for at in 0..ops.entries.len() {
        match queue_and_stack_common::effect(ops.class(at)) {
            Effect::Put(item) => this.items.entry(item).or_default().puts.push(at),
            Effect::Take(item) => this.items.entry(item).or_default().takes.push(at),
            Effect::Peek(item) => this.items.entry(item).or_default().peeks.push(at),
            Effect::Empty => this.empties.push(at),
            Effect::Remove => this.removals.push(at),
        }
    }
    let of_items = this.items.values().filter_map(|item| this.taken_too_often(item));
    let first = of_items.min_by_key(|found| ops.entries[found.culprit].deadline);
    first.or_else(|| this.found_empty())
}

impl Items<'_> {
    fn invoked(&self, at: usize) -> Time {
        self.ops.entries[at].invoked.into()
    }

    /// When an operation ends; the latest of times if it may never do.
    fn ended(&self, at: usize) -> Time {
        self.ops.entries[at].deadline.map_or(NEVER, Time::from)
    }

    /// By the end of its k-th take, an item must have been put in k times, and what was seen must have been left over.
    fn taken_too_often(&self, item: &Item) -> Option<Contradiction> {
        let mut done: Vec<(Time, usize, bool)> = Vec::new();
        for (list, takes) in [(&item.takes, true), (&item.peeks, false)] {
            let ended = list.iter().map(|&at| (self.ended(at), at, takes));
            done.extend(ended.filter(|&(ended, ..)| ended != NEVER));
        }
        done.sort_unstable();
        let mut taken: Vec<(Time, usize)> = Vec::new();
        for (deadline, at, takes) in done {
            let begun = item.puts.partition_point(|&put| self.invoked(put) <= deadline);
            // For a peek, only what had been taken before it began was gone.
            let gone = match takes {
                true => taken.len(),
                false => taken.partition_point(|&(ended, _)| ended < self.invoked(at)),
            };
            if item.initially + begun <= gone {
                let takes = taken[..gone].iter().map(|&(_, take)| take);
                return Some(Contradiction::new(
                    at,
                    item.puts[..begun].iter().copied().chain(takes),
                ));
            }
            if takes {
                taken.push((deadline, at));
            }
        }
        None
    }

    /// For each item, the k-th copy that went in was certainly there until the k-th take began, or something is there in
    /// its place. Each removal of unknown outcome may have taken one.
    fn found_empty(&self) -> Option<Contradiction> {
        // From when, until when, and of what.
        let mut copies: Vec<(Time, Time, &Item)> = Vec::new();
        for item in self.items.values() {
            let mut ends: Vec<Time> = item.puts.iter().map(|&put| self.ended(put)).collect();
            ends.extend(std::iter::repeat_n(-1, item.initially));
            ends.sort_unstable();
            let takes = item.takes.iter().map(|&take| self.invoked(take));
            let copy = ends.into_iter().zip(takes.chain(std::iter::repeat(NEVER)));
            copies.extend(
                copy.filter(|(from, until)| from < until)
                    .map(|(from, until)| (from, until, item)),
            );
        }
        copies.sort_unstable_by_key(|&(from, ..)| from);
        // Those that are there the longest: one more than removals may have taken.
        let mut kept = std::collections::BTreeSet::new();
        let mut next = 0;
        for &empty in self.empties.iter().filter(|&&empty| self.ended(empty) != NEVER) {
            let (invoked, ended) = (self.invoked(empty), self.ended(empty));
            while let Some(&(from, until, _)) = copies.get(next)
                && from < invoked
            {
                kept.insert((until, next));
                next += 1;
                if kept.len() > self.removals.len() + 1 {
                    kept.pop_first();
                }
            }
            let removals = self
                .removals
                .partition_point(|&removal| self.invoked(removal) <= ended);
            let there = kept.range((ended + 1, 0)..).take(removals + 1);
            let there: Vec<&Item> = there.map(|&(_, copy)| copies[copy].2).collect();
            if there.len() > removals {
                let begun = |list: &[usize]| list.partition_point(|&at| self.invoked(at) <= ended);
                let of_item = |item: &&Item| {
                    let (puts, takes) = (begun(&item.puts), begun(&item.takes));
                    [&item.puts[..puts], &item.takes[..takes]].concat()
                };
                let named = there.iter().flat_map(of_item);
                return Some(Contradiction::new(
                    empty,
                    named.chain(self.removals[..removals].iter().copied()),
                ));
            }
        }
        None
    }
}
