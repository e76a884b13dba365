//! Where a run did less than was asked for, and went on. None of this prevents a pass, but the pass names it.

use std::collections::BTreeMap;

use partita_history::{Outcome, object};
use partita_workloads::ordered_map::is_on_map;

use super::Evidence;
use crate::verdict::CheckOutcome::{self, Skipped};

pub(super) fn faults(run: &Evidence<'_>) -> Option<CheckOutcome> {
    run.plan.faults_left_out().map(Skipped)
}

pub(super) fn rate(&Evidence { plan, observed, .. }: &Evidence<'_>) -> Option<CheckOutcome> {
    let (lowered, asked) = (observed.lowered_rate?, plan.rate);
    Some(Skipped(format!(
        "the system was too slow for {asked} operations a second, and got {lowered}"
    )))
}

/// `--min-ok 0` excuses these, and so do the rules for an ordered map.
pub(super) fn functions(
    &Evidence {
        plan,
        history,
        observed,
        ..
    }: &Evidence<'_>,
) -> Option<CheckOutcome> {
    // A store offers only some calls of an ordered map.
    let wanted = (!is_on_map(plan.workload)).then(|| plan.workload.functions());
    let mut has_succeeded = BTreeMap::from_iter(wanted.into_iter().flatten().map(|&f| (f, false)));
    for row in history.rows().filter(|row| row.f() != object::CRASH) {
        *has_succeeded.entry(row.f()).or_default() |= row.outcome() == Outcome::Ok;
    }
    has_succeeded.extend(
        observed
            .failed_maintenance
            .iter()
            .map(|call| (call.as_str(), false)),
    );
    let never = has_succeeded.into_iter().filter(|(_, has)| !has);
    let never = Vec::from_iter(never.map(|(f, _)| format!("`{f}`")));
    let never = (!never.is_empty()).then(|| format!("no call of {} succeeded", never.join(" or ")));
    // A fault or a snapshot may be the reason, which only a life rules out.
    let unverified = observed.failed_verifies.iter().map(|(node, error)| {
        let error = partita_history::printable(error);
        format!("the files of {node} may be damaged, since its last `verify` failed with: {error}")
    });
    let gaps = Vec::from_iter(never.into_iter().chain(unverified));
    (!gaps.is_empty()).then(|| Skipped(gaps.join("; ")))
}
