//! What shrinking tells while it goes on.

use std::time::Duration;

use crate::plan::Plan;

pub(crate) enum Progress<'a> {
    /// All runs that follow take at most this long.
    Begins(Duration),
    /// This many faults had not struck when the violation was certain, and are left out without a search.
    Trimmed { faults: usize, of: usize },
    /// More runs begin: for what, after how many, and the smallest plan so far.
    Status {
        what: &'static str,
        runs: u64,
        best: &'a Plan,
    },
    /// The search ends early: its time is over, or it was interrupted.
    CutShort,
    /// Runs have no verdict, the last for this reason, so no more are made.
    Broke(&'a str),
}
