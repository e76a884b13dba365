//! Tests whether a part of a counterexample is still a violation, within a budget.

use std::cell::Cell;

use partita_delta_debug::shrink;

use crate::engine::Object;
use crate::monitor::MonitorResult;
use crate::search::{Budget, SearchResult, Strategy};
use crate::specification::Access;
use crate::subhistory::Entry;

/// How many entries and configurations all probes of one violation may look at together: half a second, where states are
/// small. For thousands of entries it may be more, up to two seconds: a story of so many would be none.
const EFFORT: u64 = 300_000;
const EFFORT_MAX: u64 = 2_000_000;
/// The effort of the probes for each entry. The total stays between [`EFFORT`] and [`EFFORT_MAX`].
const EFFORT_EACH: u64 = 250;
/// How many times all entries may be looked at in any case: enough to halve again and again what is large.
const ROUNDS: u64 = 16;
/// The part of what is left that one search may take: what is that hard to decide is seldom worth it.
const SHARE: u64 = 8;

/// Answers whether a set of entries is still a violation.
pub(super) struct Probe<'a> {
    pub(super) object: &'a Object<'a>,
    budget: Budget<'a>,
    left: Cell<u64>,
    unanswered: Cell<bool>,
}

impl<'a> Probe<'a> {
    pub(super) fn new(object: &'a Object<'a>, entries: usize, budget: Budget<'a>) -> Self {
        let entries = entries as u64;
        let effort = (EFFORT_EACH * entries).clamp(EFFORT, EFFORT_MAX);
        let effort = effort.max(ROUNDS * entries);
        Probe {
            object,
            budget,
            left: Cell::new(effort.min(budget.configurations)),
            unanswered: Cell::new(false),
        }
    }

    /// False also when the budget is spent: what can't be shown to be a violation is not taken for one.
    pub(super) fn fails(&self, entries: &[Entry]) -> bool {
        let answer = self.ask(entries);
        if answer.is_none() {
            self.unanswered.set(true);
        }
        answer.unwrap_or(false)
    }

    /// Leaves out as many `units` as the violation allows. `with` makes the entries that go with the units that are kept.
    pub(super) fn reduce<U: Copy>(&self, units: Vec<U>, with: impl Fn(&[U]) -> Vec<Entry>) -> Vec<Entry> {
        with(&shrink(units, || self.is_spent(), |kept| self.fails(&with(kept))))
    }

    /// Whether some entries certainly have a linearization.
    pub(super) fn holds(&self, entries: &[Entry]) -> bool {
        self.ask(entries) == Some(false)
    }

    /// A linearization of some entries, if one is found.
    pub(super) fn order(&self, entries: &[Entry]) -> Option<Vec<u32>> {
        if let MonitorResult::Pass(order) = self.object.monitored(entries) {
            return Some(order);
        }
        let budget = Budget {
            configurations: self.left.get(),
            ..self.budget
        };
        let order = Strategy::DepthFirst { foresight: true };
        match self.object.search(order, entries, budget).0 {
            SearchResult::Linearizable(order) => order,
            SearchResult::Violation { .. } | SearchResult::Spent { .. } => None,
        }
    }

    /// Whether every question so far got an answer.
    pub(super) fn answered_all(&self) -> bool {
        !self.unanswered.get()
    }

    /// Whether no more questions are answered.
    pub(super) fn is_spent(&self) -> bool {
        let is_spent = self.left.get() == 0 || (self.budget.stop)();
        if is_spent {
            self.unanswered.set(true);
        }
        is_spent
    }

    fn ask(&self, entries: &[Entry]) -> Option<bool> {
        if self.is_spent() {
            return None;
        }
        self.spend(entries.len() as u64);
        match self.object.monitored(entries) {
            MonitorResult::Pass(_) => return Some(false),
            MonitorResult::Fail(_) => return Some(true),
            MonitorResult::NotApplicable(_) if self.object.algorithms.monitor_only => return None,
            MonitorResult::NotApplicable(_) => {}
        }
        if self.object.contradiction(entries).is_some() {
            return Some(true);
        }
        let budget = Budget {
            configurations: (self.left.get() / SHARE).max(entries.len() as u64),
            ..self.budget
        };
        let order = Strategy::DepthFirst { foresight: true };
        let (finding, visited) = self.object.search(order, entries, budget);
        self.spend(visited);
        match finding {
            SearchResult::Linearizable(_) => Some(false),
            SearchResult::Violation { .. } => Some(true),
            SearchResult::Spent { .. } => None,
        }
    }

    fn spend(&self, effort: u64) {
        self.left.set(self.left.get().saturating_sub(effort));
    }

    pub(super) fn access(&self, entry: &Entry) -> Option<Access<'_>> {
        self.object
            .specification
            .access(self.object.classes.get(entry.class))
    }

    pub(super) fn is_observer(&self, entry: &Entry) -> bool {
        self.object.classes.is_observer(entry.class)
    }
}
