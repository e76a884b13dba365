//! The checks of a run that goes on, was killed or broke. What it has seen counts, and the rest is named as a gap.

use partita_history::printable;
use partita_stored_run::CheckOutcome;

use super::Case;
use crate::text::log_templates::readable;

/// Why such a run can't pass.
pub const DID_NOT_END: &str = "the run did not end, so its history is incomplete";

pub(super) fn missing_work(_: &Case<'_>) -> Option<CheckOutcome> {
    Some(CheckOutcome::Missing(vec![DID_NOT_END.into()]))
}

pub(super) fn unmade_checks(_: &Case<'_>) -> Option<CheckOutcome> {
    let what = "the recovery, the liveness, the logs, the assertions and the thresholds, which are checked only at the end of a run";
    Some(CheckOutcome::Skipped(what.into()))
}

/// The record of the nodes gets its exits only in the end, but a run stores each crash as soon as it sees it.
pub(super) fn exits(run: &Case<'_>) -> Option<CheckOutcome> {
    // A crash without a time came before the load, and may only mean that the target can't start.
    let crashes = run.evidence.exits.crashes.iter().filter(|it| it.time.is_some());
    Some(match crashes.min_by_key(|it| it.time) {
        Some(crash) => {
            let did = if crash.is_only_logged {
                "logged a panic"
            } else {
                "ended by itself"
            };
            let said = readable(&crash.last_words);
            CheckOutcome::Invalid(format!("a node {did}: {}: {}", crash.node, printable(&said)))
        }
        None => CheckOutcome::Skipped(
            "whether nodes exited, since the run has not recorded how it found them in the end".into(),
        ),
    })
}

/// A check that saw nothing in a part of a run says nothing about the whole.
pub(super) fn or_gap(outcome: CheckOutcome) -> CheckOutcome {
    match (&outcome, outcome.judged()) {
        (CheckOutcome::Held(held), Some((_, reason))) if !held.has_observed() => {
            CheckOutcome::Skipped(reason)
        }
        _ => outcome,
    }
}
