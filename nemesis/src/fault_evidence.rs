//! What the probe of a fault saw, and whether that confirms the fault or its healing.

use std::fmt;

use partita_history::FaultOutcome;
use serde::{Deserialize, Serialize};

/// The observations of a probe. It is certain until one of them is not what was expected.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FaultEvidence {
    is_uncertain: bool,
    is_skipped: bool,
    pub(crate) notes: Vec<String>,
}

impl FaultEvidence {
    pub(crate) fn new(is_certain: bool, note: impl Into<String>) -> FaultEvidence {
        FaultEvidence {
            is_uncertain: !is_certain,
            is_skipped: false,
            notes: vec![note.into()],
        }
    }

    pub(crate) fn uncertain(note: impl Into<String>) -> FaultEvidence {
        FaultEvidence::new(false, note)
    }

    /// Nothing was done, for this reason.
    pub(crate) fn skipped(why: &str) -> FaultEvidence {
        FaultEvidence {
            is_skipped: true,
            ..FaultEvidence::uncertain(why)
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
        self.add(FaultEvidence::new(holds, note));
    }

    /// Records an unexpected observation.
    pub(crate) fn doubt(&mut self, note: impl Into<String>) {
        self.check(false, note);
    }

    /// Appends other evidence. The result is certain if both are.
    pub(crate) fn add(&mut self, other: FaultEvidence) {
        self.is_uncertain |= other.is_uncertain;
        self.notes.extend(other.notes);
    }

    /// Like [`add`](FaultEvidence::add), by value.
    pub(crate) fn and(mut self, other: FaultEvidence) -> FaultEvidence {
        self.add(other);
        self
    }

    /// Becomes uncertain if the action that was probed failed.
    pub(crate) fn unless(self, action: Result<(), impl fmt::Display>) -> FaultEvidence {
        match action {
            Ok(()) => self,
            Err(error) => FaultEvidence::uncertain(error.to_string()).and(self),
        }
    }
}

impl FromIterator<FaultEvidence> for FaultEvidence {
    fn from_iter<I: IntoIterator<Item = FaultEvidence>>(all: I) -> FaultEvidence {
        all.into_iter().fold(FaultEvidence::default(), FaultEvidence::and)
    }
}

impl fmt::Display for FaultEvidence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.notes.join("; "))
    }
}
