//! What the probe of a fault saw, and whether that confirms the fault or its healing.

use std::fmt;

use partita_history::FaultOutcome;
use serde::{Deserialize, Serialize};

/// The observations of a probe. It is certain until one of them is not what was expected.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Evidence {
    is_uncertain: bool,
    is_skipped: bool,
    pub(crate) notes: Vec<String>,
}

impl Evidence {
    pub(crate) fn new(is_certain: bool, note: impl Into<String>) -> Evidence {
        Evidence {
            is_uncertain: !is_certain,
            is_skipped: false,
            notes: vec![note.into()],
        }
    }

    pub(crate) fn uncertain(note: impl Into<String>) -> Evidence {
        Evidence::new(false, note)
    }

    /// Nothing was done, for this reason.
    pub(crate) fn skipped(why: &str) -> Evidence {
        Evidence {
            is_skipped: true,
            ..Evidence::uncertain(why)
        }
    }

    pub(crate) fn is_certain(&self) -> bool {
        !self.is_uncertain
    }

    pub(crate) fn outcome(&self) -> FaultOutcome {
        match self.is_uncertain {
            _ if self.is_skipped => FaultOutcome::Skipped,
            false => FaultOutcome::Confirmed,
            true => FaultOutcome::Uncertain,
        }
    }

    /// Records an observation that does not affect the outcome.
    pub(crate) fn note(&mut self, note: impl Into<String>) {
        self.notes.push(note.into());
    }

    /// Becomes uncertain unless the condition holds.
    pub(crate) fn require(&mut self, holds: bool) {
        self.is_uncertain |= !holds;
    }

    /// Records an observation, and whether it is the expected one.
    pub(crate) fn check(&mut self, holds: bool, note: impl Into<String>) {
        self.add(Evidence::new(holds, note));
    }

    /// Records an unexpected observation.
    pub(crate) fn doubt(&mut self, note: impl Into<String>) {
        self.check(false, note);
    }

    /// Appends other evidence. The result is certain if both are.
    pub(crate) fn add(&mut self, other: Evidence) {
        self.is_uncertain |= other.is_uncertain;
        self.notes.extend(other.notes);
    }

    /// Like [`add`](Evidence::add), by value.
    pub(crate) fn and(mut self, other: Evidence) -> Evidence {
        self.add(other);
        self
    }

    /// Becomes uncertain if the action that was probed failed.
    pub(crate) fn unless(self, action: Result<(), impl fmt::Display>) -> Evidence {
        match action {
            Ok(()) => self,
            Err(error) => Evidence::uncertain(error.to_string()).and(self),
        }
    }
}

impl FromIterator<Evidence> for Evidence {
    fn from_iter<I: IntoIterator<Item = Evidence>>(all: I) -> Evidence {
        all.into_iter().fold(Evidence::default(), Evidence::and)
    }
}

impl fmt::Display for Evidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.notes.join("; "))
    }
}
