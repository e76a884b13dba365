//! Checks that no log has a sanitizer's report, or a line that the definition forbids.

use partita_history::counted;

use super::Evidence;
use crate::verdict::{CheckOutcome, Held};

pub(super) fn check(run: &Evidence<'_>) -> Option<CheckOutcome> {
    let Some((first, others)) = run.observed.circumstances.logged_errors.split_first() else {
        // Nothing tells whether a program has a sanitizer, so a pass speaks only of the patterns.
        run.plan.target.facts().forbidden_logs.first()?;
        let empty = run.observed.empty_logs.join(", ");
        let unseen = (!empty.is_empty()).then(|| {
            format!("`forbidden_logs` had nothing to read, since {empty} wrote nothing to standard output or error")
        });
        return Some(match run.observed.searched_logs {
            0 => {
                CheckOutcome::Skipped("`forbidden_logs` was not checked, since no log is within reach".into())
            }
            logs => Held::new("no line matches `forbidden_logs`", "in", logs, "log")
                .weakly(unseen)
                .into(),
        });
    };
    let more = match others.len() {
        0 => String::new(),
        count => format!(" (the logs have {} too)", counted(count as u64, "other error")),
    };
    Some(CheckOutcome::Invalid(format!(
        "{}{more}.\n{}",
        first.headline(),
        first.quote
    )))
}
