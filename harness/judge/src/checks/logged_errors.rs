//! Checks that no log has a sanitizer's report, a server's own alarm, or a line that the definition forbids.

use partita_history::counted;
use partita_stored_run::{CheckOutcome, Held};

use super::Case;

pub(super) fn check(run: &Case<'_>) -> Option<CheckOutcome> {
    let Some((first, others)) = run.evidence.logs.errors.split_first() else {
        // Nothing tells whether a program has a sanitizer, so a pass speaks only of the patterns.
        if !run.evidence.expected.has_forbidden_logs {
            return None;
        }
        let empty = run.evidence.logs.empty.join(", ");
        let unseen = (!empty.is_empty()).then(|| {
            format!("`forbidden_logs` had nothing to read, since {empty} wrote nothing to standard output or error")
        });
        return Some(match run.evidence.logs.searched {
            0 => CheckOutcome::Skipped("`forbidden_logs` had no log within reach".into()),
            logs => Held::new("no line matches `forbidden_logs`", "in", logs, "log").unless_untested(unseen),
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
