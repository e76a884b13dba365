//! The plans with which a violation of real time is looked for in virtual time. There it repeats exactly, and shows its requests.

use super::guesses::FailedPlan;
use super::plan_reductions::{changed, with_rate, with_seed};
use super::{as_test_case, pins};
use crate::plan::{Plan, failpoints};
use crate::triage::signature::Signature;

/// A run there costs in proportion to its requests.
const RATE: f64 = 100.0;

/// The cheapest first. There are none if virtual time can't run the plan, or would not help.
pub(super) fn plans(evidence: FailedPlan<'_>, signature: &Signature) -> Vec<Plan> {
    let plan = evidence.plan;
    let is_aimed = !plan.faults.is_empty()
        && plan
            .faults
            .iter()
            .all(|it| failpoints::of(&it.fault, &it.settings).is_some());
    // Steps, failpoints and stalls in functions repeat well enough, and what is late in real time may be late for another reason there.
    if plan.virtual_time
        || is_aimed
        || plan.holds_in_functions()
        || plan.has_test_cases()
        || plan.is_sql()
        || as_test_case::is_possible(plan)
        || signature.is_incidental()
    {
        return Vec::new();
    }
    let moved = |plan: &Plan, rate: f64| {
        let moved = changed(plan, |request| {
            request.virtual_time = true;
            with_rate(request, plan.rate.min(rate));
        });
        moved.filter(|it| it.check_disks_fit_clock().is_ok())
    };
    // Each of many events is another chance, so those all stay.
    let guesses = if plan.planned().any(|it| pins::has_events(plan, it)) {
        0
    } else {
        2
    };
    let (likely, trimmed) = (evidence.likely(), evidence.trimmed());
    let mut plans = Vec::from_iter(
        likely
            .iter()
            .take(guesses)
            .chain(&trimmed)
            .filter_map(|it| moved(it, RATE)),
    );
    plans.extend(trimmed.and_then(|it| with_seed(&moved(&it, 4.0 * RATE)?, 1)));
    plans.extend(moved(plan, RATE));
    plans.dedup();
    plans
}
