//! Says on how many crash states the store was right. One on which it is wrong becomes a test case, which the other checks judge.

use partita_stored_run::{CheckOutcome, EndReason, Held};

use super::Case;

pub(super) fn check(run: &Case<'_>) -> Option<CheckOutcome> {
    let tried = &run.evidence.load.test_cases;
    if run.evidence.ended() == EndReason::Violation || !run.evidence.recovery.failures.is_empty() {
        return None;
    }
    if let Some(what) = &tried.wrong_once {
        return Some(CheckOutcome::Unknown(what.clone()));
    }
    let cut_short = tried
        .is_cut_short
        .then(|| "some test cases had too much data for crash states".to_owned());
    let mut skipped = cut_short.into_iter().chain(tried.failed_once.clone());
    if tried.crash_states + tried.flipped_bits == 0 {
        return skipped.next().map(CheckOutcome::Skipped);
    }
    let held = Held::new(
        "the store kept its promises",
        "in a sample of",
        tried.crash_states,
        "crash state",
    );
    Some(
        held.and("with each of", tried.flipped_bits, "flipped bit")
            .skipping(skipped)
            .into(),
    )
}
