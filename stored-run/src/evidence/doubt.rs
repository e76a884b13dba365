//! The reasons to think that a violation may not be the system's.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::CheckKind;

/// The reason of a check that [`Doubt::NeverRight`] has taken back.
pub const NEVER_RIGHT: &str = "even with one client and no fault, nothing that was written was read back, so the definition probably describes a call wrongly";

/// A run stores those that took another run to find, so variants and fields keep their names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Doubt {
    /// These checks fail in the control too.
    FailsAlone {
        checks: Vec<CheckKind>,
        suspects: String,
        shown: String,
    },
    /// These checks fail in the control too, and no read there was ever right.
    NeverRight(Vec<CheckKind>, String),
    /// Virtual time has refused or faked these calls, and no run in real time has had the violation.
    UnlikeLinux(String),
    /// The machine may have been busy, and no repeat has had the late recovery. The clause says what the repeats did.
    Late(String),
    /// The signal that interrupted the run has ended nodes, too.
    Cancelled,
    /// The machine stood still for so long while the cluster was to recover.
    Standstill(Duration),
    /// Something outside the test has kept nodes from working, in this way.
    Disturbed(String),
    /// Padded values may have filled the system, which gave this error.
    Full(String),
    /// A node was killed that need not survive that. The `earlier` checks had failed by then.
    UnpromisedKill {
        preface: String,
        earlier: Vec<CheckKind>,
    },
}
