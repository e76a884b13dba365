//! What is answered.

use partita_history::OpId;

use crate::{Anomaly, Level};

/// An answer that is certain, or none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Holds {
    /// It certainly holds.
    Yes,
    /// It certainly does not.
    No,
    /// It was not found out.
    Unknown,
}

/// Whether the history keeps to one level.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LevelResult {
    /// The level.
    pub level: Level,
    /// Whether the history keeps to it.
    pub holds: Holds,
    /// What shows that it doesn't: an index into [`Report::anomalies`].
    pub broken_by: Option<usize>,
}

/// What is known of the isolation of a history.
#[derive(Clone, Debug, PartialEq)]
pub struct Report {
    /// Whether the level that was asked for holds.
    pub verdict: Holds,
    /// All levels, in the order of [`Level::ALL`].
    pub ladder: Vec<LevelResult>,
    /// The strongest levels that certainly hold.
    pub strongest: Vec<Level>,
    /// The weakest levels that are certainly broken.
    pub weakest_broken: Vec<Level>,
    /// The violations found, the clearest first; of each kind a few.
    pub anomalies: Vec<Anomaly>,
    /// An order in which the transactions give these results one after the other, if there is one and it was asked for.
    /// It keeps to the level that was asked for.
    pub order: Option<Vec<OpId>>,
    /// What was assumed, and what is not known, in sentences for people.
    pub notes: Vec<String>,
    /// How many transactions were judged: all but the failed ones.
    pub transactions: usize,
}
