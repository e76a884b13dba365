//! Keeps a *draft*, which is a time for each node and a value for each flag, and changes it until it meets all rules.
//!
//! A rule is a formula over flags and over which of two nodes comes first. The solver decides something only for a rule that the
//! draft breaks, and takes the smallest change. From each dead end it learns a clause (Marques-Silva and Sakallah, *GRASP*, 1999).
//! The draft outlasts the decisions, so a dead end in one part of a history costs nothing in the others.

use std::ops::{Not, Range};

use rustc_hash::FxHashMap;

use super::lists::{List, NONE};
use super::timeline::{Node, Timeline};
use crate::input_error::InputError;
use crate::interruption::Interruption;

/// A variable, or with the lowest bit its negation.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Literal(u32);

pub(super) const TRUE: Literal = Literal(0);
pub(super) const FALSE: Literal = Literal(1);

/// What it costs to clear a flag. To move a node by one slot costs 1.
const CLEARING_PRICE: u32 = 8;

impl Literal {
    #[inline]
    fn variable(self) -> u32 {
        self.0 >> 1
    }

    #[inline]
    fn is_positive(self) -> bool {
        self.0 & 1 == 0
    }
}

impl Not for Literal {
    type Output = Literal;

    #[inline]
    fn not(self) -> Literal {
        Literal(self.0 ^ 1)
    }
}

#[derive(Clone, Copy)]
enum Meaning {
    Before(Node, Node),
    Flag {
        owner: Node,
        price: u32,
        is_set: bool,
    },
    /// The start and the end of its parts among the literals.
    All(u32, u32),
}

struct Variable {
    meaning: Meaning,
    /// What was decided, or follows from that. Only for [`Meaning::All`] may the draft lag behind.
    value: Option<bool>,
    level: u32,
    /// The clause that has implied the value.
    reason: u32,
    is_marked: bool,
}

/// A clause, which watches its first two literals.
struct Clause {
    literals: Range<u32>,
    /// The next clause that watches each of them.
    next: [u32; 2],
}

struct Rule {
    literals: Range<u32>,
    about: Node,
    is_due: bool,
}

/// Why there is no draft.
pub(super) enum Halt {
    /// The rules contradict each other, which showed at a rule about this node.
    Contradiction(Node),
    OverLimit,
    Interrupted(InputError),
}

impl From<InputError> for Halt {
    fn from(error: InputError) -> Halt {
        Halt::Interrupted(error)
    }
}

#[derive(Clone, Copy)]
pub(super) struct Limits {
    /// For the rules and what was learnt from them.
    pub(super) bytes: u64,
    pub(super) dead_ends: u64,
}

#[derive(Default)]
pub(super) struct Solver {
    pub(super) timeline: Timeline<Literal>,
    /// The nodes that have moved, and the owners of the flags that have changed. The caller empties it.
    pub(super) changed: Vec<Node>,
    is_changed: List<bool>,
    variables: List<Variable>,
    pairs: FxHashMap<(Node, Node), Literal>,
    literals: List<Literal>,
    clauses: List<Clause>,
    /// For each literal, the first clause that watches it.
    watchers: List<u32>,
    rules: List<Rule>,
    /// The rules that the draft may break.
    due: Vec<u32>,
    /// For each node, the rules that may break when it changes.
    dependants: List<Vec<u32>>,
    trail: Vec<Literal>,
    /// How much of the trail the clauses and the draft have followed.
    propagated: usize,
    drafted: usize,
    /// The length of the trail and the number of edges before each decision.
    levels: List<(usize, usize)>,
}

impl Solver {
    pub(super) fn new(timeline: Timeline<Literal>) -> Solver {
        let mut solver = Solver {
            timeline,
            ..Solver::default()
        };
        let truth = solver.variable(Meaning::All(0, 0));
        solver.assign(truth, NONE);
        (solver.propagated, solver.drafted) = (1, 1);
        solver
    }

    fn variable(&mut self, meaning: Meaning) -> Literal {
        self.watchers.0.extend([NONE; 2]);
        let id = self.variables.add(Variable {
            meaning,
            value: None,
            level: 0,
            reason: NONE,
            is_marked: false,
        });
        Literal(id << 1)
    }

    /// Adds a flag. It is clear at first, and setting it costs the price.
    pub(super) fn flag(&mut self, owner: Node, price: u32) -> Literal {
        let is_set = false;
        self.variable(Meaning::Flag { owner, price, is_set })
    }

    pub(super) fn before(&mut self, first: Node, second: Node) -> Literal {
        if !self.timeline.may_precede(first, second) {
            return FALSE;
        }
        if !self.timeline.may_precede(second, first) {
            return TRUE;
        }
        let (pair, new) = (
            (first.min(second), first.max(second)),
            Literal(self.watchers.end()),
        );
        let literal = *self.pairs.entry(pair).or_insert(new);
        if literal == new {
            self.variable(Meaning::Before(pair.0, pair.1));
        }
        if first < second { literal } else { !literal }
    }

    /// The result is for one rule only.
    pub(super) fn all(&mut self, parts: &[Literal]) -> Literal {
        let Some(open) = self.store_open(parts, false) else {
            return FALSE;
        };
        match open.len() {
            0 => return TRUE,
            1 => return self.literals.0.pop().unwrap_or(TRUE),
            _ => {}
        }
        let all = self.variable(Meaning::All(open.start, open.end));
        let start = self.literals.add(all);
        for at in open.clone() {
            self.literals.add(!self.literals[at]);
        }
        self.clause(start);
        for at in open {
            let start = self.literals.add(!all);
            self.literals.add(self.literals[at]);
            self.clause(start);
        }
        all
    }

    /// Stores the literals that have no value, each once; or nothing if one has the `decisive` value.
    fn store_open(&mut self, literals: &[Literal], decisive: bool) -> Option<Range<u32>> {
        if literals.iter().any(|&it| self.value(it) == Some(decisive)) {
            return None;
        }
        let start = self.literals.end();
        for &literal in literals {
            if self.value(literal).is_none() && !self.literals.0[start as usize..].contains(&literal) {
                self.literals.add(literal);
            }
        }
        Some(start..self.literals.end())
    }

    /// Makes a clause of the last literals, which are at least two.
    fn clause(&mut self, start: u32) -> u32 {
        let id = self.clauses.end();
        let next =
            [start, start + 1].map(|at| std::mem::replace(&mut self.watchers[self.literals[at].0], id));
        let literals = start..self.literals.end();
        self.clauses.add(Clause { literals, next })
    }

    /// Adds the rule that one of these holds.
    pub(super) fn require(&mut self, any: &[Literal], about: Node) -> Result<(), Halt> {
        let Some(literals) = self.store_open(any, true) else {
            return Ok(());
        };
        match *self.literals.part(literals.clone()) {
            [] => return Err(Halt::Contradiction(about)),
            [only] => {
                self.assign(only, NONE);
                self.propagate().map_err(|_| Halt::Contradiction(about))?;
                if !matches!(self.meaning(only), Meaning::All(..)) {
                    return Ok(());
                }
            }
            _ => _ = self.clause(literals.start),
        }
        let is_due = true;
        self.due.push(self.rules.add(Rule {
            literals,
            about,
            is_due,
        }));
        Ok(())
    }

    #[inline]
    fn meaning(&self, literal: Literal) -> Meaning {
        self.variables[literal.variable()].meaning
    }

    /// Outside [`Solver::solve`], what all drafts have in common as far as that is known.
    #[inline]
    pub(super) fn value(&self, literal: Literal) -> Option<bool> {
        let value = self.variables[literal.variable()].value;
        value.map(|it| it == literal.is_positive())
    }

    /// Whether it is true of the draft.
    pub(super) fn holds(&self, literal: Literal) -> bool {
        let is_true = match self.meaning(literal) {
            Meaning::Before(first, second) => self.timeline.time(first) < self.timeline.time(second),
            Meaning::Flag { is_set, .. } => is_set,
            Meaning::All(start, end) => (start..end).all(|at| self.holds(self.literals[at])),
        };
        is_true == literal.is_positive()
    }

    /// Changes the draft until it meets all rules. It uses up the dead ends of the limits.
    pub(super) fn solve(&mut self, limits: &mut Limits, interruption: &Interruption<'_>) -> Result<(), Halt> {
        self.dependants.0.resize_with(self.timeline.nodes(), Vec::new);
        self.is_changed.0.resize(self.timeline.nodes(), false);
        self.due.reverse();
        self.note_changes();
        while let Some(&id) = self.due.last() {
            let Rule {
                ref literals, about, ..
            } = self.rules[id];
            let any = self.literals.part(literals.clone());
            if let Some(&met) = any.iter().find(|&&it| self.holds(it)) {
                self.due.pop();
                self.rules[id].is_due = false;
                self.depend(id, met);
                continue;
            }
            interruption.before(1)?;
            let decision = self.choose(any, false);
            self.levels.add((self.trail.len(), self.timeline.edges()));
            self.assign(decision, NONE);
            while let Err(conflict) = self.propagate() {
                if self.levels.0.is_empty() {
                    return Err(Halt::Contradiction(about));
                }
                interruption.before(conflict.len())?;
                limits.dead_ends = limits.dead_ends.checked_sub(1).ok_or(Halt::OverLimit)?;
                self.learn(conflict);
            }
            if self.bytes() > limits.bytes {
                return Err(Halt::OverLimit);
            }
            self.note_changes();
        }
        self.go_back(0);
        for &node in &self.changed {
            self.is_changed[node] = false;
        }
        Ok(())
    }

    /// A variable takes about as much again in the other tables, and a rule among the dependants.
    fn bytes(&self) -> u64 {
        (3 * self.variables.bytes() + 3 * self.rules.bytes() + self.literals.bytes() + self.clauses.bytes())
            as u64
    }

    fn note_changes(&mut self) {
        while let Some(node) = self.timeline.moved.pop() {
            if !std::mem::replace(&mut self.is_changed[node], true) {
                self.changed.push(node);
            }
            while let Some(id) = self.dependants[node].pop() {
                if !std::mem::replace(&mut self.rules[id].is_due, true) {
                    self.due.push(id);
                }
            }
        }
    }

    /// Notes the nodes to which a rule owes that this literal holds.
    fn depend(&mut self, rule: u32, literal: Literal) {
        let variable = &self.variables[literal.variable()];
        let nodes = match variable.meaning {
            Meaning::All(start, end) if literal.is_positive() => {
                return (start..end).for_each(|at| self.depend(rule, self.literals[at]));
            }
            Meaning::All(start, end) => {
                let broken = (start..end)
                    .map(|at| self.literals[at])
                    .find(|&it| !self.holds(it));
                return self.depend(rule, !broken.expect("the literal holds"));
            }
            _ if variable.value.is_some() && variable.level == 0 => return,
            Meaning::Before(first, second) => [first, second],
            Meaning::Flag { owner, .. } => [owner; 2],
        };
        for node in nodes {
            let rules = &mut self.dependants[node];
            // A node that never moves would collect the same rules again and again.
            if rules.len() == rules.capacity() && rules.len() >= 64 {
                rules.sort_unstable();
                rules.dedup();
                rules.reserve(rules.len());
            }
            rules.push(rule);
        }
    }

    /// What to decide if one of these, or of their negations, must hold and none does.
    fn choose(&self, any: &[Literal], are_negated: bool) -> Literal {
        let any = any.iter().map(|&it| if are_negated { !it } else { it });
        let Some(mut chosen) = any.clone().find(|&it| self.value(it) == Some(true)) else {
            let open = any.filter(|&it| self.value(it).is_none());
            return open.min_by_key(|&it| self.price(it)).expect("no clause is false");
        };
        loop {
            let Meaning::All(start, end) = self.meaning(chosen) else {
                unreachable!("the draft follows all other values");
            };
            let parts = self.literals.part(start..end);
            if !chosen.is_positive() {
                return self.choose(parts, true);
            }
            chosen = *parts
                .iter()
                .find(|&&it| !self.holds(it))
                .expect("the whole does not hold");
        }
    }

    /// How much the draft must change for it to hold.
    fn price(&self, literal: Literal) -> u64 {
        match self.meaning(literal) {
            _ if self.value(literal) == Some(false) => u32::MAX.into(),
            Meaning::All(start, end) => {
                let parts = self.literals.part(start..end).iter();
                match literal.is_positive() {
                    true => parts.map(|&it| self.price(it)).sum(),
                    false => parts.map(|&it| self.price(!it)).min().unwrap_or(0),
                }
            }
            _ if self.holds(literal) => 0,
            Meaning::Before(first, second) => {
                1 + u64::from(
                    self.timeline
                        .time(first)
                        .slot()
                        .abs_diff(self.timeline.time(second).slot()),
                )
            }
            Meaning::Flag { is_set: true, .. } => CLEARING_PRICE.into(),
            Meaning::Flag { price, .. } => price.into(),
        }
    }

    fn assign(&mut self, literal: Literal, reason: u32) {
        let it = &mut self.variables[literal.variable()];
        (it.value, it.level, it.reason) = (Some(literal.is_positive()), self.levels.end(), reason);
        self.trail.push(literal);
    }

    /// Draws the conclusions from the trail, and lets the draft follow.
    ///
    /// # Errors
    /// Literals that are all false, though one must hold.
    fn propagate(&mut self) -> Result<(), Vec<Literal>> {
        while let Some(&literal) = self.trail.get(self.propagated) {
            self.propagated += 1;
            self.visit_watchers(!literal)?;
        }
        while let Some(&literal) = self.trail.get(self.drafted) {
            self.drafted += 1;
            match self.variables[literal.variable()].meaning {
                Meaning::Before(first, second) => {
                    let ends = if literal.is_positive() {
                        [first, second]
                    } else {
                        [second, first]
                    };
                    if let Err(mut conflict) = self.timeline.order(ends, !literal) {
                        conflict.push(!literal);
                        return Err(conflict);
                    }
                    if self.levels.0.is_empty() {
                        self.timeline.narrow(ends);
                    }
                }
                Meaning::Flag {
                    owner,
                    ref mut is_set,
                    ..
                } if *is_set != literal.is_positive() => {
                    *is_set = literal.is_positive();
                    self.timeline.moved.push(owner);
                }
                Meaning::Flag { .. } | Meaning::All(..) => {}
            }
        }
        Ok(())
    }

    /// Lets each clause that watches a literal which has turned false watch another, or implies its last one.
    fn visit_watchers(&mut self, lost: Literal) -> Result<(), Vec<Literal>> {
        let (mut id, mut result) = (std::mem::replace(&mut self.watchers[lost.0], NONE), Ok(()));
        while id != NONE {
            let Range { start, end } = self.clauses[id].literals;
            let side = u32::from(self.literals[start] != lost);
            let other = self.literals[start + 1 - side];
            if result.is_ok() && self.value(other) != Some(true) {
                match (start + 2..end).find(|&at| self.value(self.literals[at]) != Some(false)) {
                    Some(at) => self.literals.0.swap((start + side) as usize, at as usize),
                    None if self.value(other).is_none() => self.assign(other, id),
                    None => result = Err(self.literals.part(start..end).to_vec()),
                }
            }
            let first = std::mem::replace(&mut self.watchers[self.literals[start + side].0], id);
            id = std::mem::replace(&mut self.clauses[id].next[side as usize], first);
        }
        result
    }

    /// Traces a conflict back to one literal of the last level, and goes back to where the clause of that implies its negation.
    fn learn(&mut self, mut causes: Vec<Literal>) {
        let start = self.literals.add(FALSE);
        let (mut open, mut trail) = (0, self.trail.iter().rev());
        let culprit = loop {
            while let Some(cause) = causes.pop() {
                let it = &mut self.variables[cause.variable()];
                if it.level > 0 && !std::mem::replace(&mut it.is_marked, true) {
                    match it.level == self.levels.end() {
                        true => open += 1,
                        false => self.literals.0.push(cause),
                    }
                }
            }
            let latest = trail.find(|it| self.variables[it.variable()].is_marked);
            let latest = *latest.expect("the last decision has led to the conflict");
            let it = &mut self.variables[latest.variable()];
            (it.is_marked, open) = (false, open - 1);
            if open == 0 {
                break latest;
            }
            let reason = self.literals.part(self.clauses[it.reason].literals.clone());
            causes.extend(reason.iter().filter(|&&it| it != latest));
        };
        self.literals[start] = !culprit;
        let mut level = 0;
        for at in start + 1..self.literals.end() {
            let it = &mut self.variables[self.literals[at].variable()];
            it.is_marked = false;
            if it.level > level {
                level = it.level;
                self.literals.0.swap(start as usize + 1, at as usize);
            }
        }
        self.go_back(level);
        let reason = if level == 0 { NONE } else { self.clause(start) };
        self.assign(!culprit, reason);
    }

    fn go_back(&mut self, level: u32) {
        let Some((length, edges)) = self.levels.0.drain(level as usize..).next() else {
            return;
        };
        for literal in self.trail.drain(length..) {
            self.variables[literal.variable()].value = None;
        }
        self.timeline.truncate(edges);
        (self.propagated, self.drafted) = (length, length);
    }
}
