//! The result of checking transactions: which isolation levels hold.

use partita_transactions::Level;
use serde::{Deserialize, Serialize};

use super::{Anomaly, Verdict};

/// Which isolation levels hold.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Isolation {
    /// The level that decides the verdict.
    pub consistency: Level,
    /// The strongest levels that certainly hold. Of two such levels neither contains the other.
    pub strongest: Vec<Level>,
    /// The weakest levels that are certainly broken.
    pub weakest_broken: Vec<Level>,
    /// All levels, the weakest first.
    pub levels: Vec<LevelResult>,
    /// How many transactions were judged.
    pub transactions: usize,
    /// Anomalies that [`Isolation::consistency`] allows and stronger levels forbid. Those that it forbids are in the
    /// [`Analysis`](crate::Analysis).
    #[serde(default)]
    pub allowed: Vec<Anomaly>,
}

/// Whether one level holds.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LevelResult {
    /// The level.
    pub level: Level,
    /// `valid` if it holds, `invalid` if it is broken, `unknown` if that was not decided.
    pub verdict: Verdict,
    /// The name of an anomaly that breaks it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub broken_by: Option<String>,
}
