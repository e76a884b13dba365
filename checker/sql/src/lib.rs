//! Judges a *test case*: a few SQL transactions whose statements were interleaved.
//!
//! **This crate is internal to Partita.** It promises nothing, and may change in any release.
//!
//! It evaluates no SQL. A `record` holds what the statements returned, and *replays*: what a transaction did on the same server
//! when it ran alone on given rows. The `search` chains replays into orders. If none explains the test case, `anomaly` names what
//! happened, and `story` tells it.

mod anomaly;
mod record;
mod search;
mod story;
#[cfg(test)]
mod tests;

pub use anomaly::Anomaly;
pub use record::{
    Answer, Exception, Kind, Level, Reason, Record, Replay, ReplayOutcome, Row, SESSIONS, SqlStep, State,
    TestCase, When, with_tables,
};
pub use search::{Progress, progress};
pub use story::{Line, Violation};

/// What a record proves.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Some order explains the test case.
    Valid,
    /// None does.
    Invalid(Box<Violation>),
    /// The record proves neither.
    NotJudged(Reason),
}

/// Judges a test case at the level that its record names.
pub fn judge(record: &Record) -> Verdict {
    match progress(record) {
        Progress::Explained(_) => Verdict::Valid,
        Progress::Needs(..) => Verdict::NotJudged(Reason::MissingReplay),
        Progress::NotJudged(reason) => Verdict::NotJudged(reason),
        Progress::Unexplained => Verdict::Invalid(Box::new(story::tell(record))),
    }
}
