//! Decides whether objects are linearizable, with the cheapest algorithm that applies: a monitor, then the rules for
//! contradictions, then the search.
//!
//! An *object* is one key of the history, and keys are judged independently: [`all_keys`] shares time and memory among them, and
//! [`one_key`] judges one. For that it asks, in this order:
//!
//! 1. the model's [monitor], which is fast, but applies only to some histories, such as those with unique values;
//! 2. the [rules for contradictions](crate::contradiction), which can only find violations;
//! 3. the [search], which always applies, but may spend its budget and leave the key unknown.

pub(crate) mod all_keys;
pub(crate) mod one_key;

use partita_history::{History, OpId, Value};

use crate::contradiction::{self, Contradiction, Rules};
use crate::input_error::InputError;
use crate::interruption::Interruption;
use crate::monitor::{self, Monitor, MonitorResult};
use crate::search::history_layout::Layout;
use crate::search::{self, Budget, SearchResult, SpecialSearch, Strategy};
use crate::specification::Specification;
use crate::subhistory::{self, Classes, Entry, Subhistory};

/// The algorithms that a model has besides the general search.
#[derive(Clone, Copy, Default)]
pub(crate) struct Algorithms {
    pub(crate) monitor: Option<monitor::MakeMonitor>,
    pub(crate) in_one_pass: Option<monitor::InOnePass>,
    pub(crate) contradiction: Option<Rules>,
    pub(crate) search: Option<SpecialSearch>,
    /// Whether to give up where no monitor applies.
    pub(crate) monitor_only: bool,
}

impl Algorithms {
    pub(crate) fn monitor(
        &self,
        classes: &Classes,
        specification: &dyn Specification,
    ) -> Option<Box<dyn Monitor>> {
        self.monitor?(classes, specification)
    }
}

/// The operations on one key, and the means to check them.
pub(crate) struct Object<'a> {
    pub(crate) history: &'a History,
    pub(crate) specification: &'a dyn Specification,
    pub(crate) key: Option<&'a Value>,
    pub(crate) classes: Classes,
    pub(crate) entries: Vec<Entry>,
    pub(crate) algorithms: Algorithms,
    pub(crate) monitor: Option<Box<dyn Monitor>>,
}

impl<'a> Object<'a> {
    /// # Errors
    /// When an operation makes no sense to the model, or `stop` interrupts a large history.
    pub(crate) fn new(
        history: &'a History,
        key: Option<&'a Value>,
        operations: &[OpId],
        specification: &'a dyn Specification,
        algorithms: Algorithms,
        stop: &(dyn Fn() -> bool + Sync),
    ) -> Result<Self, InputError> {
        let interruption = Interruption::new(stop);
        // Many small keys add up.
        interruption.before(history.len())?;
        let (entries, classes) =
            subhistory::classify_until(history, operations, specification, &interruption)?;
        Ok(Object {
            history,
            specification,
            key,
            monitor: algorithms.monitor(&classes, specification),
            classes,
            entries,
            algorithms,
        })
    }

    /// Makes some of the object's entries the input for an algorithm.
    pub(crate) fn subhistory<'s>(&'s self, entries: &'s [Entry]) -> Subhistory<'s> {
        Subhistory {
            entries,
            classes: &self.classes,
            specification: self.specification,
        }
    }

    pub(crate) fn monitored(&self, entries: &[Entry]) -> MonitorResult {
        match &self.monitor {
            Some(monitor) => monitor.judge(entries),
            None => MonitorResult::NotApplicable("the model has none"),
        }
    }

    pub(crate) fn contradiction(&self, entries: &[Entry]) -> Option<Contradiction> {
        contradiction::find(self.subhistory(entries), self.algorithms.contradiction)
    }

    /// Searches these entries. Also returns the number of configurations visited.
    pub(crate) fn search(
        &self,
        order: Strategy,
        entries: &[Entry],
        budget: Budget<'_>,
    ) -> (SearchResult, u64) {
        let ops = self.subhistory(entries);
        search::run(order, &Layout::new(ops), ops, self.algorithms.search, budget)
    }
}
