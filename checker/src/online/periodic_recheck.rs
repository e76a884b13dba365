//! Online check by a whole-history checker: runs it again whenever the history has grown by a quarter.

use partita_history::{Event, History, OpEvent, Value};

use super::{OnlineError, Standing, Violation};
use crate::checking::check;
use crate::specification::{Model, Options};
use crate::verdict::Verdict;

/// How many events are waited for before anything is judged.
const FIRST: u32 = 256;
/// A history is judged again when it has grown by one part in so many: all that together costs as much as judging it so
/// many times when it has ended.
const GROWTH: u32 = 4;
/// How much a search may do each time.
const CONFIGURATIONS_MAX: u64 = 100_000;

/// A history that grows.
pub(super) struct PrefixChecker {
    model: Model,
    options: Options,
    history: History,
    /// The positions of its events among all events.
    positions: Vec<u32>,
    /// How many events were judged, and how many there have to be before it is done again.
    judged: u32,
    next: u32,
    violation: Option<Violation>,
}

impl PrefixChecker {
    pub(super) fn new(model: &Model, options: &Options) -> PrefixChecker {
        PrefixChecker {
            model: *model,
            options: Options {
                configurations_max: options.configurations_max.min(CONFIGURATIONS_MAX),
                explained_max: options.explained_max.max(1),
                ..options.clone()
            },
            history: History::default(),
            positions: Vec::new(),
            judged: 0,
            next: FIRST,
            violation: None,
        }
    }

    /// The next event. Returns the first violation when it is found.
    pub(super) fn push(&mut self, position: u32, event: &OpEvent) -> Result<Option<Violation>, OnlineError> {
        // Events after a violation are left to the offline check.
        if self.violation.is_some() {
            return Ok(None);
        }
        self.history.push(Event::Op(event.clone()))?;
        self.positions.push(position);
        if self.history.events() < self.next {
            return Ok(None);
        }
        match self.judge() {
            // A later answer may be understood.
            Err(OnlineError::Input(error)) if error.is_not_understood() => Ok(None),
            judged => judged.map(|()| self.violation.clone()),
        }
    }

    fn judge(&mut self) -> Result<(), OnlineError> {
        let events = self.history.events();
        self.next = events.saturating_add((events / GROWTH).max(FIRST));
        let found = check(&self.history, &self.model, &self.options, &|| false)?;
        if found.verdict == Verdict::Invalid {
            let first = found.anomalies.iter().min_by_key(|anomaly| anomaly.prefix_events);
            let prefix = first.map_or(events, |anomaly| anomaly.prefix_events);
            let last = prefix
                .checked_sub(1)
                .and_then(|last| self.positions.get(last as usize));
            self.violation = Some(Violation {
                key: first.and_then(|anomaly| anomaly.key.clone()),
                position: last.copied().unwrap_or_default(),
                culprit: first.map_or(0, |anomaly| anomaly.culprit),
            });
        } else if found.verdict != Verdict::Unknown {
            self.judged = events;
        }
        Ok(())
    }

    /// What is known when there are no more events.
    pub(super) fn finish(mut self) -> Vec<(Option<Value>, Standing)> {
        let is_done = self.violation.is_some() || self.judged == self.history.events();
        let why = match is_done || self.judge().is_ok() {
            true => "the budget was spent",
            false => "an operation makes no sense to the model",
        };
        let standing = match (self.violation, self.positions.get(self.judged as usize)) {
            (Some(violation), _) => Standing::Violated(violation),
            (None, None) => Standing::Linearizable,
            (None, Some(&from)) => Standing::Unknown { from, why },
        };
        vec![(None, standing)]
    }

    /// How many events are remembered.
    pub(super) fn size(&self) -> usize {
        self.positions.len()
    }
}
