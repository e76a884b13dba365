//! What the target and the plan of a run promise. A pass is earned: a promise whose check has no result is not tested.

use partita_stored_run::{CheckKind, CheckOutcome, Promise, Standing};

use super::Case;

/// The checks beside those of the history that must have a result.
fn promised(run: &Case<'_>) -> impl Iterator<Item = CheckKind> {
    let (expected, liveness) = (&run.evidence.expected, run.evidence.liveness.as_ref());
    let thresholds = &expected.thresholds;
    let own = [
        (
            CheckKind::Recovery,
            !expected.is_sql && expected.without_recovery.is_none(),
        ),
        (CheckKind::Logs, expected.has_forbidden_logs),
        (
            CheckKind::Outage,
            liveness.is_some_and(|it| it.max_outage.is_some()),
        ),
        (
            CheckKind::StableLeader,
            liveness.is_some_and(|it| it.stable_leader),
        ),
        (CheckKind::Availability, thresholds.availability.is_some()),
        (CheckKind::Messages, thresholds.max_msgs_per_op.is_some()),
        (
            CheckKind::MedianLatency,
            thresholds.max_median_latency_ms.is_some(),
        ),
        (
            CheckKind::StableLatency,
            thresholds.max_stable_latency_ms.is_some(),
        ),
    ];
    let own = own
        .into_iter()
        .filter_map(|(kind, is_promised)| is_promised.then_some(kind));
    own.chain(run.measured.cluster.promised.clone())
}

/// Gives each promise that lacks a result one, with the gap that its check has named as the reason.
pub(super) fn add_untested(run: &Case<'_>, promises: &mut Vec<Promise<'_>>) {
    for kind in promised(run) {
        let has_result = |it: &Promise<'_>| it.kind() == kind && it.standing != Standing::NotPromised;
        if !promises.iter().any(has_result) {
            let gaps = promises.extract_if(.., |it| it.kind() == kind);
            let why = String::from_iter(gaps.map(|it| format!(": {}", it.reason)));
            let untested = format!("the promise `{}` was not tested{why}", kind.name());
            promises.extend(CheckOutcome::Undecided(untested).promises(kind));
        }
    }
}
