//! Brute-force linearizability check: tries every order of a few operations (Wing and Gong, 1993, with memoisation).
//!
//! It shares no code with the engine. It judges what the engine says in tests, and confirms counterexamples in
//! reports.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use partita_history::Value;
use rustc_hash::{FxHashMap, FxHashSet};

use crate::specification::{ClassifiedOp, Specification};

/// At most 64 operations, and which must come before which.
#[derive(Clone)]
pub(crate) struct BruteForce<'a> {
    specification: &'a dyn Specification,
    candidates: Vec<ClassifiedOp<'a>>,
    /// For each operation, the set of those that must come before it.
    before: Vec<u64>,
    /// How many steps all questions together may take; none if each may take [`BruteForce::STEPS_MAX`].
    left: Option<Cell<usize>>,
    /// Whether an operation of unknown outcome is left out where no other could see its effect, and such states count as one.
    prunes: bool,
    states: Rc<RefCell<States>>,
}

/// The states that were met, and what each operation makes of each: the same comes up again and again, in one question
/// and in the next.
#[derive(Default)]
struct States {
    values: Vec<Rc<Value>>,
    ids: FxHashMap<Rc<Value>, u32>,
    /// By state and then by operation.
    next: Vec<u32>,
    /// The first state that no operation can see. It stands for all such states, such as the many orders of unread appends.
    unseen: Option<u32>,
}

/// No such step.
const IMPOSSIBLE: u32 = u32::MAX;
/// The mark for a step that was not asked for yet.
const UNKNOWN: u32 = u32::MAX - 1;

/// How many steps it counts for to make a state: it takes the time and the memory of several, and one with many parts
/// that of many small ones.
fn weight(state: &Value) -> usize {
    const SMALL: usize = 8;
    fn parts(state: &Value) -> usize {
        match state {
            Value::List(items) => items.iter().map(parts).sum(),
            Value::Str(text) => 1 + text.len() / size_of::<Value>(),
            Value::Map(map) => map
                .entries()
                .iter()
                .map(|(key, value)| parts(key) + parts(value))
                .sum(),
            Value::Null | Value::Int(_) | Value::Bool(_) | Value::Number(_) => 1,
        }
    }
    4 + 4 * parts(state) / SMALL
}

impl<'a> BruteForce<'a> {
    /// The most operations that it takes.
    pub(crate) const OPERATIONS_MAX: usize = 64;
    /// How many steps it makes for an answer before it gives up.
    const STEPS_MAX: usize = 16_000_000;

    /// With the order that real time demands.
    ///
    /// # Panics
    /// If there are more than [`BruteForce::OPERATIONS_MAX`].
    pub(crate) fn new(specification: &'a dyn Specification, candidates: Vec<ClassifiedOp<'a>>) -> Self {
        assert!(candidates.len() <= Self::OPERATIONS_MAX);
        let before = candidates
            .iter()
            .map(|b| {
                candidates
                    .iter()
                    .enumerate()
                    .filter(|(_, a)| a.deadline.is_some_and(|deadline| deadline < b.invoked))
                    .fold(0, |set, (i, _)| set | 1 << i)
            })
            .collect();
        BruteForce {
            specification,
            candidates,
            before,
            left: None,
            prunes: false,
            states: Rc::default(),
        }
    }

    /// Limits the search for use in explanations: it makes at most this many steps for all answers together, and trusts
    /// [`Specification::may_see`].
    pub(crate) fn limited_to(self, steps: usize) -> Self {
        BruteForce {
            left: Some(Cell::new(steps)),
            prunes: true,
            ..self
        }
    }

    /// How many steps the next answer may take.
    fn steps_max(&self) -> usize {
        let left = self.left.as_ref().map_or(Self::STEPS_MAX, Cell::get);
        left.min(Self::STEPS_MAX)
    }

    fn account(&self, steps: usize) {
        if let Some(left) = &self.left {
            left.set(left.get().saturating_sub(steps));
        }
    }

    /// Forgets, or demands, that `a` comes before `b`.
    pub(crate) fn set_before(&mut self, a: usize, b: usize, demanded: bool) {
        self.before[b] = self.before[b] & !(1 << a) | u64::from(demanded) << a;
    }

    fn completed(&self) -> u64 {
        self.candidates
            .iter()
            .enumerate()
            .filter(|(_, candidate)| candidate.deadline.is_some())
            .fold(0, |set, (i, _)| set | 1 << i)
    }

    /// The operations that may come next, real time alone considered.
    pub(crate) fn next(&self, done: u64) -> impl Iterator<Item = usize> {
        // An operation of unknown outcome that is before nothing may be left out; none is before anything.
        (0..self.candidates.len()).filter(move |&i| done >> i & 1 == 0 && self.before[i] & !done == 0)
    }

    /// The number of a state; new ones count as steps.
    fn intern(&self, state: Value, steps: &mut usize) -> u32 {
        let States {
            values, ids, next, ..
        } = &mut *self.states.borrow_mut();
        if let Some(&id) = ids.get(&state) {
            return id;
        }
        *steps += weight(&state);
        let (id, state) = (values.len() as u32, Rc::new(state));
        values.push(Rc::clone(&state));
        ids.insert(state, id);
        next.resize(next.len() + self.candidates.len(), UNKNOWN);
        id
    }

    /// The state after one more operation, if it is possible.
    fn step(&self, state: u32, operation: usize, steps: &mut usize) -> Option<u32> {
        *steps += 1;
        let at = state as usize * self.candidates.len() + operation;
        let known = self.states.borrow().next[at];
        let next = match known {
            UNKNOWN => {
                let before = Rc::clone(&self.states.borrow().values[state as usize]);
                let after = self.specification.step(&before, self.candidates[operation].class);
                let is_seen = |state: &Value| {
                    self.candidates
                        .iter()
                        .any(|it| self.specification.may_see(state, it.class))
                };
                let next = match after {
                    Some(after) if !self.prunes || is_seen(&after) => self.intern(after, steps),
                    Some(after) if self.candidates[operation].deadline.is_some() => {
                        let known = self.states.borrow().unseen;
                        let unseen = known.unwrap_or_else(|| self.intern(after, steps));
                        *self.states.borrow_mut().unseen.insert(unseen)
                    }
                    _ => IMPOSSIBLE,
                };
                self.states.borrow_mut().next[at] = next;
                next
            }
            next => next,
        };
        (next != IMPOSSIBLE).then_some(next)
    }

    /// Whether there is a linearization; none if it takes too long to tell.
    pub(crate) fn is_linearizable(&self) -> Option<bool> {
        let completed = self.completed();
        let steps_max = self.steps_max();
        let mut steps = 0;
        let mut seen: FxHashSet<(u64, u32)> = FxHashSet::default();
        let mut stack = vec![(0, self.intern(self.specification.initial(), &mut steps))];
        let mut answer = Some(false);
        while let Some((done, state)) = stack.pop() {
            if completed & !done == 0 {
                answer = Some(true);
                break;
            }
            if steps >= steps_max {
                answer = None;
                break;
            }
            if !seen.insert((done, state)) {
                continue;
            }
            for i in self.next(done) {
                if let Some(next) = self.step(state, i, &mut steps) {
                    stack.push((done | 1 << i, next));
                }
            }
        }
        self.account(steps);
        answer
    }

    /// Orders that no completed operation can continue, as indices of operations: those that put most completed
    /// operations in order first, and none whose operations are all in another one too.
    pub(crate) fn maximal(&self, at_most: usize) -> Vec<Vec<usize>> {
        let completed = self.completed();
        let steps_max = self.steps_max();
        let mut steps = 0;
        let mut seen: FxHashSet<(u64, u32)> = FxHashSet::default();
        let mut found: Vec<(u64, Vec<usize>)> = Vec::new();
        // For each place on some order: the one before, and the operation that leads there.
        let mut places: Vec<(usize, usize)> = vec![(0, 0)];
        let order = |places: &[(usize, usize)], mut at: usize| {
            let mut order = Vec::new();
            while at != 0 {
                let (before, operation) = places[at];
                order.push(operation);
                at = before;
            }
            order.reverse();
            order
        };
        let mut stack = vec![(0u64, self.intern(self.specification.initial(), &mut steps), 0)];
        while let Some((done, state, at)) = stack.pop() {
            if steps >= steps_max {
                break;
            }
            if !seen.insert((done, state)) {
                continue;
            }
            let mut is_maximal = true;
            for i in self.next(done) {
                if let Some(next) = self.step(state, i, &mut steps) {
                    is_maximal &= completed >> i & 1 == 0;
                    places.push((at, i));
                    stack.push((done | 1 << i, next, places.len() - 1));
                }
            }
            if is_maximal {
                found.push((done, order(&places, at)));
            }
        }
        self.account(steps);
        found.sort_by_key(|(done, order)| (std::cmp::Reverse((done & completed).count_ones()), order.len()));
        let mut kept: Vec<(u64, Vec<usize>)> = Vec::new();
        for (done, order) in found {
            // An operation of unknown outcome put in for nothing does not make it another order.
            let is_new = kept.iter().all(|(other, _)| done & completed & !other != 0);
            if is_new && kept.len() < at_most {
                kept.push((done, order));
            }
        }
        kept.into_iter().map(|(_, order)| order).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::specification::OpClass;
    use crate::specification::{Model, Options};

    fn class(action: &'static str, value: i64) -> OpClass {
        let value = Value::Int(value);
        match action {
            "read" => OpClass {
                action,
                argument: Value::Null,
                result: value,
            },
            _ => OpClass {
                action,
                argument: value,
                result: Value::Null,
            },
        }
    }

    #[test]
    fn by_hand() {
        let specification = (Model::by_name("register").unwrap().specification)(&Options::default());
        let (w1, w2, r1) = (class("write", 1), class("write", 2), class("read", 1));
        let at = |class, invoked, deadline| ClassifiedOp {
            class,
            invoked,
            deadline,
        };
        let judge = |candidates: Vec<ClassifiedOp<'_>>| {
            BruteForce::new(&*specification, candidates).is_linearizable()
        };
        // One after another, the old value read last; the second write open at the read; it crashed.
        let stale = vec![at(&w1, 0, Some(1)), at(&w2, 2, Some(3)), at(&r1, 4, Some(5))];
        assert_eq!(judge(stale.clone()), Some(false));
        assert_eq!(judge(vec![stale[0], at(&w2, 2, Some(6)), stale[2]]), Some(true));
        assert_eq!(judge(vec![stale[0], at(&w2, 2, None), stale[2]]), Some(true));
        assert_eq!(judge(vec![at(&w1, 3, None), stale[2]]), Some(true));
        assert_eq!(judge(vec![stale[2]]), Some(false));

        let mut oracle = BruteForce::new(&*specification, stale);
        assert_eq!(oracle.maximal(9), [vec![0, 1]]);
        let hurried = oracle.clone().limited_to(3);
        assert_eq!(hurried.is_linearizable(), Some(false));
        assert_eq!(hurried.is_linearizable(), None, "the steps are for all answers");
        assert!(hurried.maximal(9).is_empty());
        oracle.set_before(1, 2, false);
        assert_eq!(oracle.is_linearizable(), Some(true));
    }
}
