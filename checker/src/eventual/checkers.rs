//! Pairs each eventual model with its check.

use partita_history::History;

use super::findings::Findings;
use super::models::{self, Eventual};
use super::{counter, queue, register, set};
use crate::history_checker::{CheckContext, CheckResult, HistoryChecker};
use crate::input_error::InputError;
use crate::specification::Options;

type Find = for<'h> fn(&'h History, &Options) -> Result<Findings<'h>, InputError>;

pub(crate) struct EventualChecker {
    pub(crate) eventual: &'static Eventual,
    pub(super) find: Find,
}

pub(crate) const SET: EventualChecker = checker(&models::SET, set::find_in_sets);
pub(crate) const LIST: EventualChecker = checker(&models::LIST, set::find_in_lists);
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
        (self.find)(history, context.options).map(Findings::conclude)
    }
}
