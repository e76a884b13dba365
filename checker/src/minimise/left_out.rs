//! Asks whether the operations that a counterexample leaves out could explain it.
//!
//! A reader sees only the counterexample, so for them each other change may or may not have taken effect, at some moment while
//! it ran. An *excuse* is a linearization that makes use of that freedom. Excuses with few such changes are sought first: one is
//! mostly enough, and is found even where there are too many states to rule all out.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;

use partita_history::Value;
use rustc_hash::FxHashMap;

use crate::engine::Object;
use crate::search::heap_bytes;
use crate::subhistory::Entry;

/// What it counts for to ask the model for a step; and one more for so many bytes of the state.
const NEW_STEP: u64 = 4;
const BYTES_EACH: usize = 64;
/// How many pairs of a completed operation and a class count for one unit of effort, where the model says which classes matter.
const PAIRS_EACH: usize = 64;
/// How much effort is spent between two looks at the caller's stop.
const STOP_INTERVAL: u64 = 1 << 12;

/// The number of the initial state.
pub(super) const INITIAL: u32 = 0;

/// The effort is spent, or the model did not answer.
pub(super) struct Unanswered;

/// The changes of a violating prefix, and the steps of the model that were asked for so far.
pub(super) struct LeftOut<'a> {
    object: &'a Object<'a>,
    changes: Vec<Entry>,
    stop: &'a (dyn Fn() -> bool + Sync),
    left: Cell<u64>,
    /// What the present question must not spend.
    reserve: Cell<u64>,
    states: RefCell<States>,
}

#[derive(Default)]
struct States {
    values: Vec<Value>,
    numbers: FxHashMap<Value, u32>,
    /// By state and class.
    next: FxHashMap<(u32, u32), Option<u32>>,
}

impl States {
    fn number(&mut self, state: Value) -> u32 {
        *self.numbers.entry(state).or_insert_with_key(|state| {
            self.values.push(state.clone());
            self.values.len() as u32 - 1
        })
    }
}

fn end(entry: &Entry) -> u32 {
    entry.deadline.unwrap_or(u32::MAX)
}

impl<'a> LeftOut<'a> {
    /// All questions together may look at `effort` operations.
    pub(super) fn new(
        object: &'a Object<'a>,
        prefix: &[Entry],
        effort: u64,
        stop: &'a (dyn Fn() -> bool + Sync),
    ) -> Self {
        let is_change = |entry: &&Entry| !object.specification.only_reads(object.classes.get(entry.class));
        let mut states = States::default();
        states.number(object.specification.initial());
        LeftOut {
            object,
            changes: prefix.iter().filter(is_change).copied().collect(),
            stop,
            left: Cell::new(effort),
            reserve: Cell::new(0),
            states: RefCell::new(states),
        }
    }

    fn spend(&self, effort: u64) -> Result<(), Unanswered> {
        let before = self.left.get();
        let left = before.saturating_sub(effort);
        let is_stopped = before / STOP_INTERVAL != left / STOP_INTERVAL && (self.stop)();
        self.left.set(if is_stopped { 0 } else { left });
        match self.left.get() > self.reserve.get() {
            true => Ok(()),
            false => Err(Unanswered),
        }
    }

    pub(super) fn is_spent(&self) -> bool {
        self.left.get() == 0
    }

    /// The number of the state after an operation; none if it is impossible.
    pub(super) fn step(&self, state: u32, entry: &Entry) -> Result<Option<u32>, Unanswered> {
        self.spend(1)?;
        let states = &mut *self.states.borrow_mut();
        if let Some(&next) = states.next.get(&(state, entry.class)) {
            return Ok(next);
        }
        let before = &states.values[state as usize];
        self.spend(NEW_STEP + (heap_bytes(before) / BYTES_EACH) as u64)?;
        let class = self.object.classes.get(entry.class);
        let after = self.object.specification.try_step(before, class);
        let next = after.ok_or(Unanswered)?.map(|after| states.number(after));
        states.next.insert((state, entry.class), next);
        Ok(next)
    }

    /// The changes that are not among the completed ones of `kept`, and that one of those could make use of. `kept` and the
    /// result are in the order of invocations.
    pub(super) fn useful(&self, kept: &[Entry]) -> Result<Vec<Entry>, Unanswered> {
        let classes = &self.object.classes;
        let required = by_their_ends(kept);
        let is_other = |entry: &&Entry| {
            let at = kept.binary_search_by_key(&entry.id, |it| it.id);
            !at.is_ok_and(|at| kept[at].deadline.is_some())
        };
        let mut others = Vec::from_iter(self.changes.iter().filter(is_other).copied());
        let mut distinct = Vec::from_iter(others.iter().map(|entry| entry.class));
        distinct.sort_unstable();
        distinct.dedup();
        self.spend((self.changes.len() + required.len() * distinct.len() / PAIRS_EACH) as u64)?;
        let uses = self.object.specification.last_use(
            &Vec::from_iter(required.iter().map(|entry| classes.get(entry.class))),
            &Vec::from_iter(distinct.iter().map(|&class| classes.get(class))),
        );
        others.retain(|entry| {
            let last = uses[distinct.partition_point(|&class| class < entry.class)];
            last.is_some_and(|last| entry.invoked <= end(&required[last]))
        });
        Ok(others)
    }

    /// Whether these operations have an excuse. It takes at most half of the effort that is left.
    pub(super) fn excuses(&self, kept: &[Entry]) -> Result<bool, Unanswered> {
        self.reserve.set(self.left.get() / 2);
        let answer = self
            .useful(kept)
            .and_then(|optional| Search::new(self, by_their_ends(kept), optional).run());
        self.reserve.set(0);
        answer
    }
}

/// The completed ones.
fn by_their_ends(entries: &[Entry]) -> Vec<Entry> {
    let mut completed = Vec::from_iter(entries.iter().filter(|it| it.deadline.is_some()).copied());
    completed.sort_by_key(end);
    completed
}

/// How far an order has come with the required operations.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Progress {
    state: u32,
    /// The first required operation that is not in the order.
    due: usize,
    /// The later ones that are, ascending.
    early: Vec<usize>,
}

/// What an order has given up for that.
#[derive(Clone, Default)]
struct Cost {
    /// The last invocation in it: what ended before can't take effect any more.
    now: u32,
    /// The optional operations in it that have not ended by then.
    used: Vec<usize>,
}

struct Search<'s, 'a> {
    left_out: &'s LeftOut<'a>,
    /// By their ends.
    required: Vec<Entry>,
    /// For each required operation, the first invocation among it and the later ones.
    first_invoked: Vec<u32>,
    /// The pending ones and then the completed ones, each by their invocations.
    optional: Vec<Entry>,
    /// For each pending one, the one of its class before it, which can do all that it can.
    twins: Vec<Option<usize>>,
    /// For each completed one, the last end among it and the earlier ones.
    last_end: Vec<u32>,
    seen: FxHashMap<Progress, Vec<Cost>>,
    /// The orders that have not yet been tried with one more optional operation.
    reached: Vec<(Progress, Cost)>,
}

impl<'s, 'a> Search<'s, 'a> {
    fn new(left_out: &'s LeftOut<'a>, required: Vec<Entry>, mut optional: Vec<Entry>) -> Self {
        optional.sort_by_key(|entry| entry.deadline.is_some());
        let (pending, completed) = optional.split_at(optional.partition_point(|it| it.deadline.is_none()));
        let mut last_of_class = BTreeMap::new();
        let twins = pending.iter().enumerate();
        let twins = twins.map(|(at, entry)| last_of_class.insert(entry.class, at));
        let last_end = completed.iter().scan(0, |last, entry| {
            *last = end(entry).max(*last);
            Some(*last)
        });
        let mut first_invoked = Vec::from_iter(required.iter().rev().scan(u32::MAX, |first, entry| {
            *first = entry.invoked.min(*first);
            Some(*first)
        }));
        first_invoked.reverse();
        Search {
            left_out,
            twins: twins.collect(),
            last_end: last_end.collect(),
            first_invoked,
            required,
            optional,
            seen: FxHashMap::default(),
            reached: Vec::new(),
        }
    }

    fn run(mut self) -> Result<bool, Unanswered> {
        let start = Progress {
            state: INITIAL,
            due: 0,
            early: Vec::new(),
        };
        if self.completes(start, Cost::default())? {
            return Ok(true);
        }
        while !self.reached.is_empty() {
            for (progress, cost) in std::mem::take(&mut self.reached) {
                if self.completes_after_one_more(&progress, &cost)? {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    fn completes_after_one_more(&mut self, progress: &Progress, cost: &Cost) -> Result<bool, Unanswered> {
        let (horizon, pending) = (end(&self.required[progress.due]), self.twins.len());
        let open = pending + self.last_end.partition_point(|&last| last < cost.now);
        for range in [0..pending, open..self.optional.len()] {
            for at in range {
                let entry = self.optional[at];
                if entry.invoked > horizon {
                    break;
                }
                let twin = self.twins.get(at).copied().flatten();
                if end(&entry) < cost.now
                    || cost.used.contains(&at)
                    || twin.is_some_and(|twin| !cost.used.contains(&twin))
                {
                    self.left_out.spend(1)?;
                    continue;
                }
                let next = self.left_out.step(progress.state, &entry)?;
                let Some(state) = next.filter(|&next| next != progress.state) else {
                    continue;
                };
                let (mut progress, mut cost) = (progress.clone(), self.after(cost, &entry));
                progress.state = state;
                cost.used.push(at);
                if self.completes(progress, cost)? {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    /// Whether required operations alone bring this order to an end.
    fn completes(&mut self, progress: Progress, cost: Cost) -> Result<bool, Unanswered> {
        let mut open = vec![(progress, cost)];
        while let Some((progress, cost)) = open.pop() {
            let Some(horizon) = self.required.get(progress.due).map(end) else {
                return Ok(true);
            };
            if !self.is_new(&progress, &cost)? {
                continue;
            }
            let begun =
                (progress.due..self.required.len()).take_while(|&at| self.first_invoked[at] <= horizon);
            for at in begun {
                let entry = &self.required[at];
                let (Err(place), true) = (progress.early.binary_search(&at), entry.invoked <= horizon) else {
                    self.left_out.spend(1)?;
                    continue;
                };
                let Some(state) = self.left_out.step(progress.state, entry)? else {
                    continue;
                };
                let (mut due, mut early) = (progress.due, progress.early.clone());
                early.insert(place, at);
                while early.first() == Some(&due) {
                    early.remove(0);
                    due += 1;
                }
                open.push((Progress { state, due, early }, self.after(&cost, entry)));
            }
            self.reached.push((progress, cost));
        }
        Ok(false)
    }

    fn after(&self, cost: &Cost, entry: &Entry) -> Cost {
        let now = cost.now.max(entry.invoked);
        let is_open = |&at: &usize| end(&self.optional[at]) >= now;
        Cost {
            now,
            used: cost.used.iter().copied().filter(is_open).collect(),
        }
    }

    /// False if another order has come as far, and has given up nothing that this one still has.
    fn is_new(&mut self, progress: &Progress, cost: &Cost) -> Result<bool, Unanswered> {
        let is_gone = |at: &usize| end(&self.optional[*at]) < cost.now || cost.used.contains(at);
        let others = self.seen.get(progress).map_or(&[][..], Vec::as_slice);
        let better = others
            .iter()
            .position(|other| other.now <= cost.now && other.used.iter().all(is_gone));
        self.left_out
            .spend((better.unwrap_or(others.len()) + cost.used.len()) as u64)?;
        if better.is_none() {
            self.seen.entry(progress.clone()).or_default().push(cost.clone());
        }
        Ok(better.is_none())
    }
}
