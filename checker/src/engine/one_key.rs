//! Checks one key within a budget, and finds the shortest prefix that is not linearizable.
//!
//! A monitor or the search first says whether there is a violation at all. A report also needs the moment at which it became
//! certain. A *prefix* is the history as it looked at some moment, when operations that return later were still pending. Every prefix
//! of a linearizable history is linearizable, so that moment can be found by bisection over the returns.
//!
//! For example, `write 1` returns, then `write 2`, then a read finds 1, and a thousand operations follow. The prefix that ends with
//! the second write passes, and the one that ends with the read fails. So the read is the *culprit*, whatever came after it.

use partita_history::OpId;

use super::Object;
use crate::interruption::INTERVAL;
use crate::monitor::MonitorResult;
use crate::search::history_layout::Layout;
use crate::search::{self, Budget, SearchResult, Strategy};
use crate::subhistory::Entry;

/// The depth-first search may take the memory divided by this. The breadth-first search that follows it may take all, as the tables
/// of the first are freed by then.
const DEPTH_FIRST_SHARE: u64 = 2;

/// The bytes that a search needs for each operation before it first checks its memory.
const LAYOUT_BYTES: u64 = 100;

/// How many configurations may be visited to locate a violation. If finding it took more, locating it may take as many again.
const LOCATING_MAX: u64 = 300_000;

/// What is known of one key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum KeyOutcome {
    /// A linearization, if the search that found it keeps one.
    Linearizable(Option<Vec<OpId>>),
    /// There is none.
    Violated(Violation),
    /// The budget was spent.
    Unknown,
    /// No monitor applies, for this reason, and no search was allowed.
    NotApplicable(&'static str),
}

/// Where a history ceases to be linearizable.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Violation {
    /// The position of the return that ends the shortest violating prefix.
    pub(crate) position: u32,
    /// The operation that returns there.
    pub(crate) culprit: OpId,
}

/// What is known of one key, and what it took.
#[derive(Clone, Debug)]
pub(crate) struct Judgement {
    pub(crate) outcome: KeyOutcome,
    /// The number of events up to which the key is linearizable.
    pub(crate) verified_events: u32,
    pub(crate) configurations: u64,
    /// What the search ran out of, if the outcome is unknown.
    pub(crate) wants: Shortage,
}

/// Why a search gave up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shortage {
    /// The search did not give up, or the caller stopped it.
    Nothing,
    /// The search had visited as many configurations as it was allowed to.
    Configurations,
    Memory,
}

impl Judgement {
    /// Nothing is known.
    pub(crate) fn none() -> Judgement {
        Judgement {
            outcome: KeyOutcome::Unknown,
            verified_events: 0,
            configurations: 0,
            wants: Shortage::Nothing,
        }
    }

    pub(crate) fn is_violated(&self) -> bool {
        matches!(self.outcome, KeyOutcome::Violated(_))
    }

    /// Takes the outcome of a second attempt. It keeps the longer of the two verified prefixes, and adds up the configurations that
    /// both have visited.
    pub(crate) fn and_then(&mut self, second: Judgement) {
        *self = Judgement {
            verified_events: self.verified_events.max(second.verified_events),
            configurations: self.configurations + second.configurations,
            ..second
        };
    }
}

/// The entries as they look at `position`: what returns later is pending, what is invoked later is not there,
/// and pending observers say nothing.
pub(crate) fn prefix(object: &Object<'_>, position: u32) -> Vec<Entry> {
    object
        .entries
        .iter()
        .filter(|entry| entry.invoked <= position)
        .map(|entry| Entry {
            deadline: entry.deadline.filter(|&deadline| deadline <= position),
            ..*entry
        })
        .filter(|entry| entry.deadline.is_some() || !object.classes.is_observer(entry.class))
        .collect()
}

/// Whether a register's violation is among operations that began after its initial value was overwritten.
pub(crate) fn is_violated_from_any_start(object: &Object<'_>, judgement: &Judgement) -> bool {
    let KeyOutcome::Violated(violation) = &judgement.outcome else {
        return false;
    };
    if !object
        .classes
        .iter()
        .all(|it| object.specification.access(it).is_some())
    {
        return false;
    }
    let entries = prefix(object, violation.position);
    let changes = entries.iter().filter(|it| !object.classes.is_observer(it.class));
    let overwritten = changes.filter_map(|it| it.deadline).min().unwrap_or(u32::MAX);
    let is_late = |&at: &u32| entries[at as usize].invoked > overwritten;
    matches!(object.monitored(&entries), MonitorResult::Fail(core) if core.iter().all(is_late))
}

/// Judges one key.
pub(crate) fn judge(object: &Object<'_>, budget: Budget<'_>) -> Judgement {
    judge_within(object, budget, budget.configurations)
}

/// Judges one key, visiting no more than so many configurations to find out whether there is a violation.
pub(crate) fn judge_within(object: &Object<'_>, budget: Budget<'_>, configurations: u64) -> Judgement {
    let mut judge = Judge {
        object,
        budget,
        limit: configurations,
        configurations: 0,
    };
    let (outcome, verified_events) = judge.by_monitor().unwrap_or_else(|| judge.by_search());
    let wants = match outcome {
        KeyOutcome::Unknown if (budget.stop)() => Shortage::Nothing,
        KeyOutcome::Unknown if judge.configurations > configurations => Shortage::Configurations,
        KeyOutcome::Unknown => Shortage::Memory,
        _ => Shortage::Nothing,
    };
    Judgement {
        wants,
        outcome,
        verified_events,
        configurations: judge.configurations,
    }
}

struct Judge<'a> {
    object: &'a Object<'a>,
    budget: Budget<'a>,
    /// How many configurations may be visited in all. It is set anew when a violation is to be located.
    limit: u64,
    configurations: u64,
}

impl Judge<'_> {
    /// Searches, and also returns how far it got: the position of the return that it could not pass, or the end of the history.
    fn run(&mut self, order: Strategy, entries: &[Entry], budget: Budget<'_>) -> (SearchResult, u32) {
        let ops = self.object.subhistory(entries);
        let layout = Layout::new(ops);
        let budget = Budget {
            configurations: self.limit.saturating_sub(self.configurations),
            ..budget
        };
        let (finding, visited) = search::run(order, &layout, ops, self.object.algorithms.search, budget);
        self.configurations += visited;
        let position = match finding {
            SearchResult::Linearizable(_) => self.object.history.events(),
            SearchResult::Violation { level } | SearchResult::Spent { level } => {
                layout.levels[level].position
            }
        };
        (finding, position)
    }

    /// Depth first, and if that takes too much memory, breadth first.
    fn search(&mut self) -> (KeyOutcome, u32) {
        let entries = &self.object.entries;
        if entries.len() > INTERVAL && entries.len() as u64 * LAYOUT_BYTES > self.budget.bytes {
            return (KeyOutcome::Unknown, 0);
        }
        let part = Budget {
            bytes: self.budget.bytes / DEPTH_FIRST_SHARE,
            ..self.budget
        };
        let is_single_value = |entry: &Entry| {
            let class = self.object.classes.get(entry.class);
            self.object.specification.access(class).is_some()
        };
        let is_special = self.object.algorithms.search.is_some();
        let foresight = is_special || entries.iter().all(is_single_value);
        let (mut finding, mut position) = self.run(Strategy::DepthFirst { foresight }, entries, part);
        // Foresight gives up doomed paths early, so the return that it could not pass may come before the violation.
        let mut is_exact = !foresight;
        if matches!(finding, SearchResult::Spent { .. }) && !(self.budget.stop)() {
            let (second, reached) = self.run(Strategy::BreadthFirst, entries, self.budget);
            (finding, position) = (second, position.max(reached));
            is_exact = true;
        }
        match finding {
            SearchResult::Linearizable(order) => {
                let order = order.map(|order| self.ids(&order));
                (KeyOutcome::Linearizable(order), position)
            }
            SearchResult::Violation { .. } if is_exact => {
                self.first_violation(position, position, Pace::Halves)
            }
            SearchResult::Violation { .. } => {
                let last = entries.iter().filter_map(|entry| entry.deadline).max();
                // The violation is seldom far beyond the level that the search reached.
                self.first_violation(position, last.unwrap_or(position), Pace::FromStart(1))
            }
            SearchResult::Spent { .. } => (KeyOutcome::Unknown, position),
        }
    }

    /// None if the search has to decide.
    fn by_monitor(&mut self) -> Option<(KeyOutcome, u32)> {
        if (self.budget.stop)() {
            return Some((KeyOutcome::Unknown, 0));
        }
        match self.object.monitored(&self.object.entries) {
            MonitorResult::Pass(order) => Some((
                KeyOutcome::Linearizable(Some(self.ids(&order))),
                self.object.history.events(),
            )),
            MonitorResult::Fail(core) => {
                Some(self.first_violation_until(end_of(&core, &self.object.entries)))
            }
            MonitorResult::NotApplicable(_) if !self.object.algorithms.monitor_only => None,
            MonitorResult::NotApplicable(why) => Some((KeyOutcome::NotApplicable(why), 0)),
        }
    }

    fn by_search(&mut self) -> (KeyOutcome, u32) {
        if (self.budget.stop)() {
            return (KeyOutcome::Unknown, 0);
        }
        match self.contradicted(&self.object.entries) {
            // That is a violation already; there may be an earlier one.
            Some(position) => self.first_violation_until(position),
            None => self.search(),
        }
    }

    /// If a rule finds that some entries contradict each other, returns the position at which the culprit returned.
    fn contradicted(&self, entries: &[Entry]) -> Option<u32> {
        entries[self.object.contradiction(entries)?.culprit].deadline
    }

    fn ids(&self, order: &[u32]) -> Vec<OpId> {
        order
            .iter()
            .map(|&i| self.object.entries[i as usize].id)
            .collect()
    }

    /// Locates the first violation, given one that is certain at `violated`. A monitor mostly reports the first, so the prefix just
    /// before is tried first.
    fn first_violation_until(&mut self, violated: u32) -> (KeyOutcome, u32) {
        let pace = match self.object.monitor {
            Some(_) => Pace::FromEnd(1),
            None => Pace::Halves,
        };
        self.first_violation(0, violated, pace)
    }

    /// Finds the shortest violating prefix by bisection. The prefix that ends before `verified` is known to be linearizable, and the
    /// one that ends with `violated` is known not to be.
    fn first_violation(&mut self, verified: u32, violated: u32, pace: Pace) -> (KeyOutcome, u32) {
        let more = LOCATING_MAX.max(self.configurations);
        self.limit = self
            .configurations
            .saturating_add(more)
            .min(self.budget.configurations);
        let in_question = |(position, _): &(u32, OpId)| (verified..=violated).contains(position);
        let mut returns: Vec<(u32, OpId)> = self
            .object
            .entries
            .iter()
            .filter_map(|entry| Some((entry.deadline?, entry.id)))
            .filter(in_question)
            .collect();
        returns.sort_unstable();
        let (mut low, mut high) = (0, returns.len() - 1);
        let mut pace = pace;
        while low < high {
            let middle = match pace {
                Pace::FromEnd(step) => high.saturating_sub(step).max(low),
                Pace::FromStart(step) => (low + step - 1).min(high - 1),
                Pace::Halves => low.midpoint(high),
            };
            match self.probe(returns[middle].0) {
                Probed::Passes => {
                    low = middle + 1;
                    pace = pace.after_pass();
                }
                Probed::FailsAt(position) => {
                    high = returns
                        .partition_point(|&(other, _)| other < position)
                        .clamp(low, middle);
                    pace = pace.after_violation();
                }
                // The prefix that ends at `high` is a violation, though perhaps not the shortest.
                Probed::Unknown => break,
            }
        }
        let (position, culprit) = returns[high];
        let verified = returns[low].0;
        (KeyOutcome::Violated(Violation { position, culprit }), verified)
    }

    /// Judges the prefix that ends at `position`.
    fn probe(&mut self, position: u32) -> Probed {
        let entries = prefix(self.object, position);
        if (self.budget.stop)() {
            return Probed::Unknown;
        }
        match self.object.monitored(&entries) {
            MonitorResult::Pass(_) => return Probed::Passes,
            MonitorResult::Fail(core) => return Probed::FailsAt(end_of(&core, &entries)),
            MonitorResult::NotApplicable(_) if self.object.algorithms.monitor_only => return Probed::Unknown,
            MonitorResult::NotApplicable(_) => {}
        }
        if let Some(position) = self.contradicted(&entries) {
            return Probed::FailsAt(position);
        }
        let order = Strategy::DepthFirst { foresight: true };
        match self.run(order, &entries, self.budget).0 {
            SearchResult::Linearizable(_) => Probed::Passes,
            SearchResult::Violation { .. } => Probed::FailsAt(position),
            SearchResult::Spent { .. } => Probed::Unknown,
        }
    }
}

/// What is known of one prefix.
enum Probed {
    Passes,
    /// The prefix that ends at this position is a violation. It may be shorter than the one that was asked about.
    FailsAt(u32),
    /// The budget is spent, or no monitor applies and no search is allowed.
    Unknown,
}

/// Where a bisection looks next.
#[derive(Clone, Copy, Debug)]
enum Pace {
    /// This many returns before the end. The distance doubles as long as prefixes fail.
    FromEnd(usize),
    /// This many returns after the start. The distance doubles as long as prefixes pass.
    FromStart(usize),
    /// In the middle.
    Halves,
}

impl Pace {
    fn after_pass(self) -> Pace {
        match self {
            Pace::FromStart(step) => Pace::FromStart(2 * step),
            Pace::FromEnd(_) | Pace::Halves => Pace::Halves,
        }
    }

    fn after_violation(self) -> Pace {
        match self {
            Pace::FromEnd(step) => Pace::FromEnd(2 * step),
            Pace::FromStart(_) | Pace::Halves => Pace::Halves,
        }
    }
}

/// When the last of some completed entries returned.
fn end_of(some: &[u32], entries: &[Entry]) -> u32 {
    some.iter()
        .filter_map(|&i| entries[i as usize].deadline)
        .max()
        .unwrap_or(u32::MAX)
}
