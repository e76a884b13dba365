//! Which violation of a run came first, and what came after it.

use partita_checker::{Analysis, Verdict};
use partita_history::ordered_map::RESTART;
use partita_stored_run::Listed;

use crate::report::Report;
use crate::run_words::RunWords;

/// The checks that see a node take a wrong step. The others see what has come of one.
const STEPS: [&str; 6] = [
    "consensus",
    "invariants",
    "processes",
    "logs",
    "assertions",
    "leaders",
];

impl Report<'_> {
    /// The check that has found a listed violation.
    pub(crate) fn check_of(&self, listed: &Listed) -> Option<&Analysis> {
        let mut checks = self.summary.checks.iter();
        checks.find(|it| it.checker == listed.check && it.verdict == Verdict::Invalid)
    }

    /// The first wrong step of a node, unless the harm that the report tells of came before it.
    pub(crate) fn first_step(&self) -> Option<(&Listed, &Analysis)> {
        let mut all = self
            .summary
            .violations
            .iter()
            .filter_map(|it| Some((it, self.check_of(it)?)));
        let is_step = |it: &Analysis| STEPS.contains(&&*it.checker) && it.checker != it.model;
        let is_harm = |it: &Analysis| {
            !it.anomalies.is_empty() || self.main_check().is_some_and(|main| std::ptr::eq(main, it))
        };
        let first = all.find(|(_, it)| is_step(it) || is_harm(it))?;
        is_step(first.1).then_some(first)
    }

    /// The stack trace of the first crash, with a sentence to stand above it if the headline ends with another violation.
    pub(crate) fn stack(&self) -> Option<(Option<String>, &str)> {
        let facts = &self.summary.facts;
        let stack = facts
            .stack
            .as_ref()
            .filter(|_| self.verdict() == Verdict::Invalid)?;
        let is_of_other = self.main_check().is_some_and(|it| it.checker != "processes");
        let crash = facts
            .crash
            .as_deref()
            .unwrap_or("A node failed with this stack trace");
        Some((is_of_other.then(|| self.sentence(crash)), stack))
    }

    /// The first violation, if the run had faults and it came before them all.
    pub(crate) fn before_all_faults(&self) -> Option<&Listed> {
        let (first, history) = (self.summary.violations.first()?, &self.history);
        // A step of a trace has the time of the clock's line before it. Each fault writes such a line when it is due.
        let begins = history.applied_faults().flat_map(|it| {
            let own = history
                .faults
                .iter()
                .filter(move |other| other.value.id == it.event.value.id);
            own.map(|it| it.time).chain([it.possible().start])
        });
        // A test case may record a crash only as a restart.
        let has_restarts = || history.operations().any(|it| it.f == RESTART);
        (first.time? < begins.min()? && !has_restarts()).then_some(first)
    }

    /// For a run with several kinds of violations: a line for the first of each, indented if it can have followed from the one above.
    pub(crate) fn violation_lines(&self) -> Vec<(bool, String)> {
        let all = &self.summary.violations;
        let is_first = |at: &usize| {
            all[..*at]
                .iter()
                .all(|it| (&it.check, &it.name) != (&all[*at].check, &all[*at].name))
        };
        let mut shown = Vec::from_iter((0..all.len()).filter(is_first));
        if shown
            .iter()
            .all(|&at| self.check_of(&all[at]).is_none_or(|it| !it.anomalies.is_empty()))
            || shown.len() < 2
        {
            return Vec::new();
        }
        shown.sort_by_key(|&at| (all[at].follows.unwrap_or(at), all[at].follows.is_some()));
        Vec::from_iter(
            shown
                .into_iter()
                .map(|at| (all[at].follows.is_some(), all[at].line())),
        )
    }
}
