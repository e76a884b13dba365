//! The reduced graph of configurations that both searches walk.
//!
//! A configuration at a level says what has taken effect before the return of that level: the state, which of
//! the open operations (the mask), and how many crashed ones of each class. Its size does not depend on the
//! length of the history.
//!
//! An operation takes effect only when a return forces some operation to do so (Lowe's just-in-time
//! linearization). This loses nothing: in a valid order, each operation can be delayed until the first return
//! that needs it. Five more rules make the graph smaller, and none changes the result:
//!
//! - R1: An open observer that is possible takes effect at once, so the search never branches on observers.
//!   Moving it to the front of a valid continuation changes no state, and no open operation has to precede
//!   it. Crashed observers are dropped.
//! - R2: Of the open operations of one class, only the one that returns first is tried. If a valid order
//!   takes another one first, the two can be swapped. A crashed one is tried only if no completed one is
//!   open.
//! - R3: Crashed operations of one class are counted. A configuration is dropped if another with the same
//!   level, state and mask has used no more of any class. Crashed operations are optional, so the other one
//!   can do all that this one can.
//! - R4: A crashed operation that does not change the state is not tried.
//! - R5: A crashed operation is forgotten as soon as no later return can make use of it. For a register, that
//!   is when nothing reads its value or compares with it any more. If such a write is taken out of a valid
//!   order, no operation before the next change notices. This does not hold where a refusal observes that the
//!   value was a different one.

use super::bitset::Mask;
use super::configuration::Configuration;
use super::counter_pruning::Rising;
use super::crashed_operations_used::Usages;
use super::history_layout::Layout;
use super::register_pruning::Lookahead;
use super::transition_cache::Transitions;

/// What became of one choice.
pub(crate) enum Choice<M> {
    /// The operation took effect.
    Taken(Configuration<M>),
    /// The operation can't take effect, or need not be tried.
    Barred,
    /// There are no further choices.
    NoMore,
}

/// What a model knows of the choices that lead nowhere.
pub(crate) enum Pruning {
    Register(Lookahead),
    Counter(Rising),
}

/// The graph of one history, and the tables that fill as it is walked.
pub(crate) struct Graph<'a> {
    pub(crate) layout: &'a Layout,
    pub(crate) transitions: Transitions<'a>,
    pub(crate) usages: Usages,
    /// Bars choices that are sure to fail later. Only a search that need not find the exact level of a violation has it.
    pub(crate) pruning: Option<Pruning>,
    /// Where to note the entries that take effect; only when a path is walked again for its order.
    pub(crate) trace: Option<Vec<u32>>,
}

impl<'a> Graph<'a> {
    pub(crate) fn new(layout: &'a Layout, transitions: Transitions<'a>) -> Self {
        Graph {
            layout,
            transitions,
            usages: Usages::new(),
            pruning: None,
            trace: None,
        }
    }

    pub(crate) fn initial<M: Mask>(&self) -> Configuration<M> {
        Configuration {
            state: Transitions::INITIAL,
            usage: Usages::NONE,
            mask: M::empty(self.layout.slots),
        }
    }

    fn note(&mut self, entry: u32) {
        if let Some(trace) = &mut self.trace {
            trace.push(entry);
        }
    }

    /// Enters a level: the observers that were invoked since the last one take effect where they can.
    pub(crate) fn enter<M: Mask>(&mut self, level: usize, configuration: &mut Configuration<M>) {
        let layout = self.layout;
        for open in layout.arrivals(level) {
            if self.transitions.next(configuration.state, open.class).is_some() {
                configuration.mask.insert(open.slot);
                self.note(open.entry);
            }
        }
    }

    /// Leaves a level, if the operation that returns there has taken effect.
    pub(crate) fn leave<M: Mask>(&mut self, level: usize, configuration: &mut Configuration<M>) -> bool {
        let layout = self.layout;
        let due = layout.levels[level].due.slot;
        if !configuration.mask.contains(due) {
            return false;
        }
        configuration.mask.remove(due);
        // R5: configurations that differ only in crashed operations which no later return can use become one.
        configuration.usage = self
            .usages
            .retain(configuration.usage, |crashed| layout.matters(crashed, level + 1));
        true
    }

    /// Leaves and enters levels as long as nothing has to be chosen; returns the level reached, which is the
    /// number of levels when the history is at its end.
    pub(crate) fn settle<M: Mask>(
        &mut self,
        mut level: usize,
        configuration: &mut Configuration<M>,
    ) -> usize {
        while level < self.layout.levels.len() && self.leave(level, configuration) {
            level += 1;
            if level < self.layout.levels.len() {
                self.enter(level, configuration);
            }
        }
        level
    }

    /// Lets one operation take effect: the choices at a level are numbered, completed operations first.
    pub(crate) fn choose<M: Mask>(
        &mut self,
        level: usize,
        configuration: &Configuration<M>,
        choice: usize,
    ) -> Choice<M> {
        let layout = self.layout;
        let mutators = layout.mutators(level);
        let taken = |slot| configuration.mask.contains(slot);
        let mut next = configuration.clone();
        let chosen;
        if let Some(open) = mutators.get(choice) {
            // R2: an operation of the same class that returns earlier does the same, and is more urgent.
            let earlier = &mutators[..choice];
            if taken(open.slot) || earlier.iter().any(|e| e.class == open.class && !taken(e.slot)) {
                return Choice::Barred;
            }
            let Some(state) = self.transitions.next(configuration.state, open.class) else {
                return Choice::Barred;
            };
            next.state = state;
            next.mask.insert(open.slot);
            chosen = open.entry;
        } else {
            let Some(&crashed) = layout.live(level).get(choice - mutators.len()) else {
                return Choice::NoMore;
            };
            let class = layout.crashed[crashed as usize].class;
            let used = self.usages.count(configuration.usage, crashed);
            let Some(entry) = layout.member(crashed, used, level) else {
                return Choice::Barred;
            };
            // R2: a completed operation of the class must be used anyway, so the crashed one is saved.
            if mutators
                .iter()
                .any(|open| open.class == class && !taken(open.slot))
            {
                return Choice::Barred;
            }
            // R4: to use it up without changing the state gains nothing.
            match self.transitions.next(configuration.state, class) {
                Some(state) if state != configuration.state => next.state = state,
                _ => return Choice::Barred,
            }
            next.usage = self.usages.add(configuration.usage, crashed);
            chosen = entry;
        }
        let (transitions, usages) = (&self.transitions, &self.usages);
        let is_pruned = match &mut self.pruning {
            Some(Pruning::Register(it)) if next.state != configuration.state => {
                it.is_dead(layout, transitions, usages, level, configuration.state, &next)
            }
            Some(Pruning::Counter(it)) => {
                it.is_needless(layout, transitions, usages, level, [configuration, &next])
            }
            _ => false,
        };
        if is_pruned {
            return Choice::Barred;
        }
        self.note(chosen);
        // R1: observers that fit the new state take effect at once.
        for open in layout.observers(level) {
            if !next.mask.contains(open.slot) && self.transitions.next(next.state, open.class).is_some() {
                next.mask.insert(open.slot);
                self.note(open.entry);
            }
        }
        Choice::Taken(next)
    }

    /// The memory taken by the tables.
    pub(crate) fn bytes(&self) -> u64 {
        self.layout.bytes() + self.transitions.bytes() + self.usages.bytes()
    }
}
