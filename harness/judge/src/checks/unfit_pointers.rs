//! Checks that each pointer of a definition has fitted some response. One that never did must not turn its check off in silence.

use partita_stored_run::CheckOutcome;
use partita_target::Remark;

use super::Case;

pub(super) fn check(run: &Case<'_>) -> Option<CheckOutcome> {
    let unfit = run
        .evidence
        .nodes
        .remarks
        .iter()
        .filter_map(|remark| match remark {
            Remark::UnfitPointer { text, is_for_a_check } => Some((text.as_str(), *is_for_a_check)),
            _ => None,
        });
    let (texts, are_for_checks): (Vec<_>, Vec<_>) = unfit.unzip();
    match are_for_checks.contains(&true) {
        true => Some(CheckOutcome::Undecided(format!(
            "the definition's {}",
            texts.join(". Its ")
        ))),
        false => (!texts.is_empty()).then(|| CheckOutcome::Skipped(texts.join("; "))),
    }
}
