//! Changes that make a plan smaller.

use partita_nemesis::fault::Failpoint;

use crate::plan::failpoints::SUSPECTS;
use crate::plan::{OnViolation, Plan, RunRequest};

/// With fewer operations per second, a run hardly finds anything.
pub(super) const RATE_MIN: f64 = 20.0;
/// How long a run continues after the time of its violation, in milliseconds: the next time, the violation may come later.
const AFTERWARDS_MS: u64 = 2_000;

/// Ends the load soon after this time, and removes later faults.
pub(super) fn end_after(plan: &mut RunRequest, violated_ms: u64) {
    end_at(plan, violated_ms + AFTERWARDS_MS);
}

/// Ends the load at this millisecond, and removes later faults and requests.
pub(super) fn end_at(plan: &mut RunRequest, end: u64) {
    if plan.time_limit_ms.is_some_and(|limit| limit <= end) {
        return;
    }
    plan.time_limit_ms = Some(end);
    expect_few_operations(plan);
    plan.faults.retain(|fault| fault.at_ms < end);
    plan.requests
        .iter_mut()
        .for_each(|all| all.retain(|&(_, at_ms)| at_ms < end));
    for fault in &mut plan.faults {
        fault.for_ms = fault.for_ms.min(end - fault.at_ms);
    }
}

/// The positions of the last faults, the latest first, if all of several faults strike at failpoints.
pub(crate) fn suspects(plan: &Plan) -> Vec<usize> {
    let all = plan.faults.len();
    let are_aimed = all > 1 && plan.faults.iter().all(|it| Failpoint::of(&it.settings).is_some());
    (0..all)
        .rev()
        .take(if are_aimed { SUSPECTS } else { 0 })
        .collect()
}

/// Leaves only this fault, at the time of the first.
pub(super) fn alone(plan: &mut RunRequest, at: usize) {
    let mut fault = plan.faults.swap_remove(at);
    let first_ms = plan
        .faults
        .iter()
        .map(|it| it.at_ms)
        .min()
        .unwrap_or(0)
        .min(fault.at_ms);
    // Its call may come only with as much data as there was then.
    let limit_ms = plan
        .time_limit_ms
        .unwrap_or(0)
        .min(fault.at_ms + fault.for_ms + 3 * AFTERWARDS_MS);
    fault.at_ms = first_ms;
    if let Some(failpoint) = Failpoint::of(&fault.settings) {
        let within = std::time::Duration::from_millis(limit_ms);
        fault.settings = crate::plan::failpoints::with(&fault.settings, failpoint.within(within).to_string());
    }
    (plan.faults, plan.time_limit_ms, plan.on_violation) = (vec![fault], Some(limit_ms), OnViolation::Stop);
    expect_few_operations(plan);
}

/// Halves the rate of operations, down to [`RATE_MIN`].
pub(super) fn halve_rate(plan: &mut RunRequest) {
    plan.rate = plan.rate.map(|rate| (rate / 2.0).max(RATE_MIN));
    expect_few_operations(plan);
}

/// A small plan has too few operations for the usual minimum, so it could never pass once the bug is fixed.
fn expect_few_operations(plan: &mut RunRequest) {
    plan.min_ok = Some(plan.min_ok.map_or(1, |least| least.min(1)));
}

/// Reduces the number of nodes.
pub(super) fn with_nodes(plan: &mut RunRequest, nodes: usize) {
    if let Some(names) = &mut plan.nodes {
        names.truncate(nodes);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Plan;
    use crate::plan::tests::plan;

    #[test]
    fn a_plan_with_fewer_operations_can_still_pass() {
        let after = |change: fn(&mut RunRequest)| {
            let mut small = plan("kill").to_request();
            change(&mut small);
            small.min_ok
        };
        assert_eq!(after(|plan| end_after(plan, 2_000)), Some(1));
        assert_eq!(after(halve_rate), Some(1));
        assert_eq!(after(|plan| end_after(plan, plan.time_limit_ms.unwrap())), None);
    }

    #[test]
    fn a_smaller_plan_can_be_run() {
        let mut small = plan("kill").to_request();
        end_after(&mut small, 8_000);
        with_nodes(&mut small, 3);
        small.faults.truncate(1);
        small.name_faults();
        let mut small = Plan::of(small).unwrap();
        assert_eq!(
            (small.time_limit_ms, small.nodes.len(), small.nemesis.len()),
            (10_000, 3, 1)
        );
        assert!(
            small
                .faults
                .iter()
                .all(|fault| fault.at_ms + fault.for_ms <= 10_000)
        );
        small.faults.clear();
        small.name_faults();
        Plan::of(small.to_request()).unwrap();
    }
}
