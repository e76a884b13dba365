//! Pairs each eventual model with its check.

use partita_history::History;

use super::evidence::ConvergenceEvidence;
use super::models::{self, Eventual};
use super::{counter, queue, register, set_findings};
use crate::history_checker::{CheckContext, CheckResult, HistoryChecker};
use crate::input_error::InputError;
use crate::verdict::Verdict;

type Find = for<'h> fn(&'h History, &CheckContext<'_>) -> Result<ConvergenceEvidence<'h>, InputError>;

pub(crate) struct EventualChecker {
    pub(crate) eventual: &'static Eventual,
    pub(super) find: Find,
}

pub(crate) const SET: EventualChecker = checker(&models::SET, set_findings::find_in_sets);
pub(crate) const LIST: EventualChecker = checker(&models::LIST, set_findings::find_in_lists);
pub(crate) const COUNTER: EventualChecker = checker(&models::COUNTER, counter::find);
pub(crate) const QUEUE: EventualChecker = checker(&models::QUEUE, queue::find);
pub(crate) const REGISTER: EventualChecker = checker(&models::REGISTER, register::find);

const ALL: &[EventualChecker] = &[SET, COUNTER, QUEUE, REGISTER, LIST];

const fn checker(eventual: &'static Eventual, find: Find) -> EventualChecker {
    EventualChecker { eventual, find }
}

/// The checker of the eventual model of this name.
pub(crate) fn named(name: &str) -> Option<&'static EventualChecker> {
    ALL.iter().find(|it| it.eventual.model.name == name)
}

/// The checker of the eventual model that weakens the model of this name.
pub(crate) fn weakening(name: &str) -> Option<&'static EventualChecker> {
    ALL.iter()
        .find(|it| it.eventual.weakens.iter().any(|model| model.name == name))
}

impl HistoryChecker for EventualChecker {
    fn name(&self) -> &str {
        "eventual consistency"
    }

    fn summary(&self) -> &str {
        self.eventual.model.summary
    }

    fn check(&self, history: &History, context: &CheckContext<'_>) -> Result<CheckResult, InputError> {
        let evidence = (self.find)(history, context)?;
        let doubt = context.unsettled.and_then(|why| evidence.late_or_lost(why));
        // The keys that were left out may hold what no waiting could mend.
        if doubt.is_some() && !evidence.is_whole {
            return Err(InputError::interrupted());
        }
        let mut result = evidence.conclude();
        if let Some(reason) = doubt {
            (result.verdict, result.reason) = (Verdict::NotExercised, reason);
            result.anomalies.clear();
            result.findings.withdraw_violations();
        }
        Ok(result)
    }
}
