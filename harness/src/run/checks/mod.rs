//! The checks of a run beside those of its history. A new one is a file, a [`CheckKind`] and a line in [`CHECKS`].
//!
//! Most are functions of the history and the [`Observations`]. Four need the running nodes, so their phase leaves their
//! result among the observations. The [`online_checker`] follows the history while it grows.

pub(super) mod election_safety;
pub(super) mod online_checker;
mod out_of_room;
pub(super) mod protocol_invariants;
mod ran_as_planned;
mod recovery;
pub(super) mod replica_agreement;
mod thresholds;
mod unexpected_exits;
mod unparsed_read_responses;

use partita_checker::Analysis;
use partita_history::History;
use partita_reports::run::Summary;

use super::observe::controller_observations::Observations;
use super::observe::node_diagnostics;
use crate::plan::Plan;
use crate::verdict::{self, CheckKind, CheckOutcome, CheckResults};

/// Returns `None` if it does not apply to the run.
type Check = fn(&Evidence<'_>) -> Option<CheckOutcome>;

/// In the order in which their results are stored.
const CHECKS: [(CheckKind, Check); 12] = [
    (CheckKind::Answers, unparsed_read_responses::check),
    (CheckKind::Invariants, |run| run.observed.invariants.clone()),
    (CheckKind::Assertions, |run| run.observed.assertions.clone()),
    (CheckKind::Processes, unexpected_exits::check),
    (CheckKind::Recovery, |run| {
        Some(out_of_room::excuse(run, recovery::check(run)?))
    }),
    (CheckKind::Replicas, |run| run.observed.replicas.clone()),
    (CheckKind::Leaders, |run| run.observed.leaders.clone()),
    (CheckKind::Availability, thresholds::availability),
    (CheckKind::Messages, thresholds::messages),
    (CheckKind::MedianLatency, thresholds::median_latency),
    (CheckKind::StableLatency, thresholds::stable_latency),
    (CheckKind::Exercised, ran_as_planned::check),
];

/// All that a check may look at.
struct Evidence<'a> {
    plan: &'a Plan,
    history: &'a History,
    observed: &'a Observations,
    /// The results so far, beginning with those of the history's checkers.
    earlier: &'a [Analysis],
}

/// Adds the checks of the run to those of its history, and puts the verdict into the summary.
pub(super) fn judge(
    summary: &mut Summary,
    plan: &Plan,
    history: &History,
    observed: &Observations,
    history_checks: Vec<Analysis>,
) {
    let load = observed.load;
    let requested = match plan.has_lives() {
        // Lives go at the store's own pace.
        true => verdict::rate(0.0, load.invoked, load.ok, observed.load_seconds).invoked,
        false => observed.lowered_rate.unwrap_or(plan.rate),
    };
    let mut results = CheckResults {
        checks: history_checks,
        not_exercised: Vec::new(),
        ended: observed.ended,
        rate: verdict::rate(requested, load.invoked, load.ok, observed.load_seconds),
    };
    for (kind, check) in CHECKS {
        let evidence = Evidence {
            plan,
            history,
            observed,
            earlier: &results.checks,
        };
        if let Some(result) = check(&evidence) {
            results.add(kind, result);
        }
    }
    summary.time_zero_us = observed.time_zero_us;
    summary.snapshots_installed = observed.snapshots_installed;
    let breach = node_diagnostics::breach(&observed.remarks);
    summary
        .facts
        .extend(breach.map(|text| (verdict::BREACH.to_owned(), text)));
    verdict::decide(summary, history, results);
    node_diagnostics::record(summary, &observed.remarks);
}

#[cfg(test)]
mod tests;
