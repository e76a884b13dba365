//! Checks one key within a budget, and finds the shortest prefix that is not linearizable.

use partita_history::OpId;

use super::Object;
use crate::interruption::INTERVAL;
use crate::monitor::MonitorResult;
use crate::search::history_layout::Layout;
use crate::search::{self, Budget, SearchResult, Strategy};
use crate::subhistory::Entry;

/// A configuration that the depth-first search remembers may take this part of the memory; the breadth-first
/// search, which needs less, is then still left with the whole (the other's tables are gone).
const DEPTH_FIRST_SHARE: u64 = 2;

/// What a search takes for each operation at least, before it can first look at its memory.
const LAYOUT_BYTES: u64 = 100;

/// How many configurations may be visited, once a history is known to be a violation, to find out where it became one;
/// or as many again as that took.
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
    /// What more of would have helped, if it is unknown.
    pub(crate) wants: Shortage,
}

/// Why a search gave up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shortage {
    /// It did not give up, or the caller stopped it.
    Nothing,
    /// It had visited as many configurations as it might.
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

    /// What is known after a second attempt.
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
    /// How many configurations may be visited in all, as yet.
    limit: u64,
    configurations: u64,
}

impl Judge<'_> {
    /// Searches; the position that goes with a finding is that of the return at its level.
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

    /// Until when entries contradict each other without any order.
    fn contradicted(&self, entries: &[Entry]) -> Option<u32> {
        entries[self.object.contradiction(entries)?.culprit].deadline
    }

    fn ids(&self, order: &[u32]) -> Vec<OpId> {
        order
            .iter()
            .map(|&i| self.object.entries[i as usize].id)
            .collect()
    }

    /// Where a monitor's violation is searched for: mostly it is the first one, and the prefix just before passes.
    fn first_violation_until(&mut self, violated: u32) -> (KeyOutcome, u32) {
        let pace = match self.object.monitor {
            Some(_) => Pace::FromEnd(1),
            None => Pace::Halves,
        };
        self.first_violation(0, violated, pace)
    }

    /// The shortest violating prefix, by bisection: every prefix of a linearizable history is linearizable. The
    /// prefix that ends before `verified` is known to be, that which ends with `violated` is known not to be.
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
                Some(None) => {
                    low = middle + 1;
                    pace = pace.after_pass();
                }
                Some(Some(position)) => {
                    high = returns
                        .partition_point(|&(other, _)| other < position)
                        .clamp(low, middle);
                    pace = pace.after_violation();
                }
                // A longer prefix that certainly is a violation has to do.
                None => break,
            }
        }
        let (position, culprit) = returns[high];
        let verified = returns[low].0;
        (KeyOutcome::Violated(Violation { position, culprit }), verified)
    }

    /// Whether the prefix that ends at `position` is a violation, and if so, the end of a prefix, no longer than it,
    /// that is one. None if the budget is spent.
    fn probe(&mut self, position: u32) -> Option<Option<u32>> {
        let entries = prefix(self.object, position);
        if (self.budget.stop)() {
            return None;
        }
        match self.object.monitored(&entries) {
            MonitorResult::Pass(_) => return Some(None),
            MonitorResult::Fail(core) => return Some(Some(end_of(&core, &entries))),
            MonitorResult::NotApplicable(_) if self.object.algorithms.monitor_only => return None,
            MonitorResult::NotApplicable(_) => {}
        }
        if let Some(position) = self.contradicted(&entries) {
            return Some(Some(position));
        }
        let order = Strategy::DepthFirst { foresight: true };
        match self.run(order, &entries, self.budget).0 {
            SearchResult::Linearizable(_) => Some(None),
            SearchResult::Violation { .. } => Some(Some(position)),
            SearchResult::Spent { .. } => None,
        }
    }
}

/// Where a bisection looks next.
#[derive(Clone, Copy, Debug)]
enum Pace {
    /// So many before the end, and twice as many if that is a violation still.
    FromEnd(usize),
    /// So many after the start, and twice as many if that is none yet.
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
