//! A local search for an order of operations on registers whose values repeat.
//!
//! Each operation has a point in time, at first the middle of its interval. It is *wrong* if it needs another value than its key
//! has there. Operations near a wrong one are moved, each between its client's neighbours, to where few are wrong. So a wrong
//! guess costs only its neighbourhood, where a depth-first search would try all orders of other keys before it.
//!
//! Changes stay within their intervals, and reads before their ends. Finding no such order proves nothing.

use std::collections::VecDeque;

use partita_history::OpId;
use rustc_hash::{FxHashMap, FxHashSet};

use super::{Objects, Op};
use crate::subhistory::intern;

/// No operation, or no value.
const NONE: u32 = u32::MAX;
/// The point of a crashed operation that did not happen.
const ABSENT: f64 = f64::INFINITY;
/// The point of the initial values; and how much room there is after the last operation on a key.
const MARGIN: f64 = 1e3;

/// How much less likely a place is for each further operation that it makes wrong.
const NOISE: f64 = 0.005;
/// The chance of one more step on the way from a wrong operation to the one that is moved.
const WANDER: f64 = 0.83;
/// The moves for one wrong operation before the next has its turn.
const TURN: u32 = 4;
/// How many places an operation may move at a time.
const REACH: usize = 32;
/// After each so many moves in vain, a crashed write may help. They are few, so at first only a recent one does: one that
/// began within [`EVENTS_A_TRY`] for each move.
const PATIENCE: u32 = 200;
const EVENTS_A_TRY: f64 = 10.0;
/// How much more likely a crashed operation is left out than given any one place that is as good.
const ABSENCE: f64 = 4.0;
/// The moves between two looks at the caller's stop.
const STOP_INTERVAL: u64 = 1 << 14;

/// An operation, or the initial value of a key.
struct Point {
    at: f64,
    /// Values are numbered.
    needs: u32,
    leaves: u32,
    /// Its neighbours on its key.
    previous: u32,
    next: u32,
    /// The last completed operation of its client before it, and those for which it is that.
    after: u32,
    followers: Vec<u32>,
    tries: u32,
    is_queued: bool,
}

pub(super) struct Timeline<'a> {
    ops: &'a [Op],
    /// A point for each operation, and then a point for each key.
    points: Vec<Point>,
    /// Has all that are wrong.
    queue: VecDeque<u32>,
    /// The crashed operations by the value that they leave.
    crashed: FxHashMap<u32, Vec<u32>>,
    random: u64,
}

impl<'a> Timeline<'a> {
    /// None unless all keys are registers, and some value is written twice. `ops` are sorted by invocation.
    pub(super) fn new(objects: &Objects<'_>, ops: &'a [Op]) -> Option<Timeline<'a>> {
        let point = |at, needs, leaves| Point {
            at,
            needs,
            leaves,
            previous: NONE,
            next: NONE,
            after: NONE,
            followers: Vec::new(),
            tries: 0,
            is_queued: false,
        };
        let mut initial = FxHashMap::default();
        for op in ops {
            let key = Some(&objects.keys[op.key]).filter(|key| key.is_register)?;
            initial
                .entry(op.key)
                .or_insert_with(|| key.specification.initial());
        }
        let mut this = Timeline {
            ops,
            points: Vec::with_capacity(ops.len() + initial.len()),
            queue: VecDeque::new(),
            crashed: FxHashMap::default(),
            random: 1,
        };
        let (mut values, mut latest) = (FxHashMap::default(), FxHashMap::default());
        for (number, op) in (0..).zip(ops) {
            let access = objects.keys[op.key].specification.access(objects.class(op))?;
            let [needs, leaves] = [access.requires(), access.produces()]
                .map(|value| value.map_or(NONE, |value| intern(&mut values, (op.key, value))));
            let middle = op.deadline.map(|end| f64::from(op.invoked).midpoint(end.into()));
            let after = latest.get(&op.process).copied().unwrap_or(NONE);
            this.points.push(Point {
                after,
                ..point(middle.unwrap_or(ABSENT), needs, leaves)
            });
            if after != NONE {
                this.points[after as usize].followers.push(number);
            }
            match op.deadline {
                Some(_) => drop(latest.insert(op.process, number)),
                None => this.crashed.entry(leaves).or_default().push(number),
            }
        }
        let mut last: FxHashMap<usize, u32> = FxHashMap::default();
        for op in ops {
            last.entry(op.key).or_insert_with(|| {
                let value = intern(&mut values, (op.key, &initial[&op.key]));
                this.points.push(point(-MARGIN, NONE, value));
                this.points.len() as u32 - 1
            });
        }
        let mut written = FxHashSet::default();
        if this
            .points
            .iter()
            .all(|it| it.leaves == NONE || written.insert(it.leaves))
        {
            return None;
        }
        for number in this.in_order() {
            let previous = last.insert(ops[number as usize].key, number)?;
            this.link(number, previous, this.get(number).at);
            this.queue_if_wrong(number);
        }
        Some(this)
    }

    /// Goes on for about so many moves.
    pub(super) fn repair(&mut self, moves: u64, stop: &dyn Fn() -> bool) -> Option<Vec<OpId>> {
        let (mut moved, mut next_look) = (0, 0);
        while moved < moves {
            let Some(wrong) = self.queue.pop_front() else {
                return Some(
                    self.in_order()
                        .into_iter()
                        .map(|it| self.ops[it as usize].id)
                        .collect(),
                );
            };
            for _ in 0..TURN {
                if !self.is_wrong(wrong) {
                    break;
                }
                self.points[wrong as usize].tries += 1;
                if !(self.get(wrong).tries.is_multiple_of(PATIENCE) && self.add_crashed_write(wrong)) {
                    let near = self.wander(wrong);
                    self.shift(near);
                }
                moved += 1;
            }
            self.points[wrong as usize].is_queued = false;
            self.queue_if_wrong(wrong);
            if moved >= next_look {
                if stop() {
                    break;
                }
                next_look = moved + STOP_INTERVAL;
            }
        }
        None
    }

    fn get(&self, number: u32) -> &Point {
        &self.points[number as usize]
    }

    /// Whether this is an operation that has a place.
    fn is_present(&self, number: u32) -> bool {
        (number as usize) < self.ops.len() && self.get(number).at < ABSENT
    }

    fn in_order(&self) -> Vec<u32> {
        let mut order: Vec<u32> = (0..self.ops.len() as u32)
            .filter(|&it| self.is_present(it))
            .collect();
        order.sort_by(|&a, &b| self.get(a).at.total_cmp(&self.get(b).at));
        order
    }

    /// Between 0 and 1, by a linear congruential generator: the same on every machine.
    fn draw(&mut self) -> f64 {
        self.random = self
            .random
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1);
        (f64::from((self.random >> 32) as u32) + 0.5) / 4_294_967_296.0
    }

    fn value_after(&self, mut number: u32) -> u32 {
        while self.get(number).leaves == NONE {
            number = self.get(number).previous;
        }
        self.get(number).leaves
    }

    fn is_wrong(&self, number: u32) -> bool {
        let it = self.get(number);
        it.needs != NONE && it.at < ABSENT && it.needs != self.value_after(it.previous)
    }

    fn queue_if_wrong(&mut self, number: u32) {
        if !self.get(number).is_queued && self.is_wrong(number) {
            self.points[number as usize].is_queued = true;
            self.queue.push_back(number);
        }
    }

    /// This operation, and those after it that meet the same value.
    fn run_from(&self, first: u32) -> impl Iterator<Item = u32> {
        let next = |&number: &u32| {
            Some(self.get(number))
                .filter(|it| it.leaves == NONE)
                .map(|it| it.next)
        };
        let exists = |number: &u32| *number != NONE;
        std::iter::successors(Some(first).filter(exists), move |it| next(it).filter(exists))
    }

    fn queue_run_from(&mut self, first: u32) {
        for number in self.run_from(first).collect::<Vec<_>>() {
            self.queue_if_wrong(number);
        }
    }

    fn link(&mut self, number: u32, previous: u32, at: f64) {
        let next = std::mem::replace(&mut self.points[previous as usize].next, number);
        let it = &mut self.points[number as usize];
        (it.previous, it.next, it.at) = (previous, next, at);
        if next != NONE {
            self.points[next as usize].previous = number;
        }
    }

    fn unlink(&mut self, number: u32) {
        let &Point { previous, next, .. } = self.get(number);
        self.points[previous as usize].next = next;
        if next != NONE {
            self.points[next as usize].previous = previous;
        }
    }

    /// The times between which it must be.
    fn window(&self, number: u32) -> (f64, f64) {
        let (it, op) = (self.get(number), &self.ops[number as usize]);
        let after = self.points.get(it.after as usize).map_or(-MARGIN, |it| it.at);
        let begun = if it.leaves == NONE {
            -MARGIN
        } else {
            op.invoked.into()
        };
        let followers = it.followers.iter().map(|&it| self.get(it).at);
        (
            after.max(begun),
            followers.fold(op.deadline.map_or(ABSENT, f64::from), f64::min),
        )
    }

    /// A random walk along keys and clients.
    fn wander(&mut self, mut number: u32) -> u32 {
        while self.draw() < WANDER {
            let way = (4.0 * self.draw()) as usize;
            let it = self.get(number);
            let follower = it.followers.last().copied().unwrap_or(NONE);
            let other = [it.previous, it.next, it.after, follower][way];
            if self.is_present(other) {
                number = other;
            }
        }
        number
    }

    /// How many more operations are wrong with `number` right after `previous`, which leaves `value`, than without it.
    fn harm(&self, number: u32, previous: u32, value: u32) -> i32 {
        let &Point { needs, leaves, .. } = self.get(number);
        let own = i32::from(needs != NONE && needs != value);
        if leaves == NONE || leaves == value {
            return own;
        }
        let others = self
            .run_from(self.get(previous).next)
            .map(|it| self.get(it).needs);
        own + others
            .map(|needs| i32::from(needs == value) - i32::from(needs == leaves))
            .sum::<i32>()
    }

    /// Gives an operation a new place at random, most likely one of the best.
    fn shift(&mut self, number: u32) {
        let (from, until) = self.window(number);
        let &Point {
            at,
            previous,
            next,
            leaves,
            ..
        } = self.get(number);
        self.unlink(number);
        let (mut place, mut places) = (previous, REACH);
        while self.get(place).at > from && places < 2 * REACH {
            (place, places) = (self.get(place).previous, places + 1);
        }
        let (mut chosen, mut total) = match self.ops[number as usize].deadline {
            Some(_) => (previous, 0.0),
            None => (NONE, ABSENCE),
        };
        let mut value = self.value_after(place);
        for _ in 0..places {
            let weight = NOISE.powi(self.harm(number, place, value).clamp(-16, 16));
            total += weight;
            if self.draw() * total < weight {
                chosen = place;
            }
            place = self.get(place).next;
            if place == NONE || self.get(place).at >= until {
                break;
            }
            if self.get(place).leaves != NONE {
                value = self.get(place).leaves;
            }
        }
        if chosen == NONE {
            self.points[number as usize].at = ABSENT;
        } else if !self.link_within(number, chosen, from, until) {
            return self.link(number, previous, at);
        }
        self.queue_if_wrong(number);
        if leaves != NONE && chosen != previous {
            self.queue_run_from(next);
            self.queue_run_from(self.get(number).next);
        }
    }

    /// False if there is no room. No point is ever equal to a neighbour's, so the points alone give the order.
    fn link_within(&mut self, number: u32, previous: u32, from: f64, until: f64) -> bool {
        let before = self.get(previous);
        let end = self
            .points
            .get(before.next as usize)
            .map_or(before.at.max(from) + MARGIN, |it| it.at);
        let (from, until) = (from.max(before.at), until.min(end));
        let at = from + (until - from) * self.draw();
        let has_room = from < at && at < until;
        if has_room {
            self.link(number, previous, at);
        }
        has_room
    }

    /// Puts an unused crashed write of the value that a wrong operation needs right before it.
    fn add_crashed_write(&mut self, wrong: u32) -> bool {
        let &Point {
            at,
            needs,
            previous,
            tries,
            ..
        } = self.get(wrong);
        let invoked = |number: u32| f64::from(self.ops[number as usize].invoked);
        let all = self.crashed.get(&needs).map_or(&[][..], Vec::as_slice);
        let begun = all[..all.partition_point(|&it| invoked(it) < at)]
            .iter()
            .rev()
            .copied();
        let mut recent = begun.take_while(|&it| at - invoked(it) < EVENTS_A_TRY * f64::from(tries));
        let Some(write) = recent.find(|&it| !self.is_present(it)) else {
            return false;
        };
        let is_added = self.link_within(write, previous, self.window(write).0, ABSENT);
        if is_added {
            self.queue_if_wrong(write);
            self.queue_run_from(wrong);
        }
        is_added
    }
}
