//! Changes that make a plan smaller.

use partita_nemesis::fault::Failpoint;

use crate::plan::failpoints::SUSPECTS;
use crate::plan::{OnViolation, Plan, RunRequest};

/// With fewer operations per second, a run hardly finds anything.
pub(super) const RATE_MIN: f64 = 20.0;
/// How long a run continues after the time of its violation, in milliseconds: the next time, the violation may come later.
pub(super) const AFTERWARDS_MS: u64 = 1_500;
/// How much longer than it did a crash may wait for its failpoint, in milliseconds.
const LATER_CALL_MS: u64 = 6_000;

/// The plan with a change, which stops at its first violation. Some changes are not possible, such as fewer nodes than the shape
/// of a fault needs.
pub(super) fn changed(plan: &Plan, change: impl FnOnce(&mut RunRequest)) -> Option<Plan> {
    let mut request = plan.to_request();
    change(&mut request);
    request.on_violation = OnViolation::Stop;
    request.name_faults();
    Plan::of(request).ok()
}

/// The plan with the same faults and another seed. If `more` is 0, the seed stays as it is.
pub(super) fn with_seed(plan: &Plan, more: u64) -> Option<Plan> {
    changed(plan, |it| it.seed = Some(plan.seed ^ more))
}

/// Ends the load at this millisecond, and removes later faults and requests.
pub(super) fn end_at(plan: &mut RunRequest, end: u64) {
    let end = plan.time_limit_ms.map_or(end, |limit| limit.min(end));
    if plan.time_limit_ms.replace(end) != Some(end) {
        expect_few_operations(plan);
    }
    plan.faults.retain(|fault| fault.at_ms < end);
    plan.requests
        .iter_mut()
        .for_each(|all| all.retain(|&(_, at_ms)| at_ms < end));
    for fault in &mut plan.faults {
        fault.for_ms = fault.for_ms.min(end - fault.at_ms);
    }
}

/// The positions of the last faults, the latest first, if all of several faults strike at failpoints.
pub(super) fn suspects(plan: &Plan) -> Vec<usize> {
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
        .min(fault.at_ms + fault.for_ms + LATER_CALL_MS);
    fault.at_ms = first_ms;
    if let Some(failpoint) = Failpoint::of(&fault.settings) {
        let within = std::time::Duration::from_millis(limit_ms);
        fault.settings = crate::plan::failpoints::with(&fault.settings, failpoint.within(within).to_string());
    }
    (plan.faults, plan.time_limit_ms) = (vec![fault], Some(limit_ms));
    expect_few_operations(plan);
}

/// Lowers the rate of operations.
pub(super) fn with_rate(plan: &mut RunRequest, rate: f64) {
    plan.rate = Some(rate);
    expect_few_operations(plan);
}

/// Leaves the first clients, and their requests.
pub(super) fn with_clients(plan: &mut RunRequest, clients: u32) {
    plan.concurrency = Some(clients);
    if let Some(requests) = &mut plan.requests {
        requests.retain(|&(client, _)| client < clients);
    }
    expect_few_operations(plan);
}

/// Leaves only these requests.
pub(super) fn with_requests(plan: &mut RunRequest, requests: Vec<(u32, u64)>) {
    plan.requests = Some(requests);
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
        assert_eq!(after(|plan| end_at(plan, 2_000)), Some(1));
        assert_eq!(after(|plan| with_rate(plan, RATE_MIN)), Some(1));
        assert_eq!(after(|plan| end_at(plan, plan.time_limit_ms.unwrap())), None);
    }

    #[test]
    fn a_smaller_plan_can_be_run() {
        let mut small = plan("kill").to_request();
        end_at(&mut small, 10_000);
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
