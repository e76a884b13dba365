//! What became of an application's work in flight.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// What became of the work that was in flight after the recovery.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Settling {
    /// It was done within the recovery limit.
    InTime(Duration),
    /// It was done without help, but took longer.
    Late(Duration),
    /// It was gone after a restart: promptly, or so much later that a timer may have done it.
    Restarted {
        restart: Restart,
        took: Duration,
        is_prompt: bool,
    },
    /// It was still there when the waiting ended.
    Pending {
        waited: Duration,
        /// What `settle` said last.
        last: String,
        restart: Option<Restart>,
    },
    /// The nodes had not recovered.
    NotAwaited,
    /// When the final reads were repeated so much later, they showed work that they had missed.
    ReadTooEarly(Duration),
    /// There is no `settle`. The final reads were repeated for so long, and missed no less.
    StillMissing(Duration),
    /// All that is known is this clause, which says why some may have been left.
    InDoubt(String),
}

/// A restart of the application's own programs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restart {
    pub nodes: Vec<String>,
    /// For how long nothing had moved, and what `settle` said meanwhile.
    pub standstill: Duration,
    pub last: String,
}
