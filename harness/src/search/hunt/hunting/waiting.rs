//! How much time a hunt gives to a cluster that does not recover.

use std::time::{Duration, SystemTime};

use partita_stored_run::CheckKind;

use super::Hunting;
use crate::search::hunt::budget::Budget;
use crate::triage::known::Suppression;

/// It is settled when a run begins.
pub(super) struct Waiting {
    /// `None` until a run has finished: a hunt must have a result, however short its budget is.
    pub(super) hunt_ends: Option<SystemTime>,
    /// The violations that need no repeat: those that are suppressed, and the failed recoveries that the hunt has confirmed.
    pub(super) settled: Vec<Suppression>,
}

impl Waiting {
    /// The time for the repeats of a violation that has just come.
    pub(super) fn for_repeats(&self, budget: &Budget) -> Duration {
        let left = self.hunt_ends.and(budget.for_shrinking(Duration::ZERO));
        budget.for_each_violation().min(left.unwrap_or(Duration::MAX))
    }
}

impl Hunting<'_> {
    pub(super) fn waiting(&self) -> Waiting {
        let cases = self.hunt.dir.corpus.cases.iter();
        let confirmed =
            cases.filter(|it| it.fails() && it.repeats() && it.signature.kind() == CheckKind::Recovery);
        let has_result = self.hunt.session.tally.finished > 0;
        Waiting {
            hunt_ends: SystemTime::now()
                .checked_add(self.how.budget.left())
                .filter(|_| has_result),
            settled: Vec::from_iter(
                (self.hunt.suppressions.iter().cloned()).chain(confirmed.map(Suppression::of)),
            ),
        }
    }
}
