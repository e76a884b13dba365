//! The checks of a run beside those of its history. A new one is a file, a [`CheckKind`] and a line in [`CHECKS`].
//!
//! Most are functions of the history and the [`Observations`]. Those in [`crate::check`], and three that need the running
//! nodes, have their results among the observations. The [`online_checker`] follows the history while it grows.

mod crash_states;
mod expiring_keys;
mod failed_assertions;
mod fallbacks;
pub(super) mod liveness;
mod logged_errors;
pub(super) mod online_checker;
mod out_of_room;
pub(super) mod protocol_invariants;
mod ran_as_planned;
mod recovery;
mod thresholds;
pub(super) mod trace;
mod unconfirmed_healing;
mod unfit_pointers;
mod unparsed_read_responses;
pub(super) mod unpromised_kill;
mod unreadable_keys;
pub(super) mod unused_disks;
pub(super) mod watchers;
mod work_settled;

use std::time::Duration;

use partita_checker::Analysis;
use partita_history::{History, clock};
use partita_reports::run::{MACHINE, Summary};

use super::observe::controller_observations::Observations;
use super::observe::node_diagnostics;
use crate::check::NOT_CONVERGED;
use crate::plan::Plan;
use crate::verdict::{self, CheckKind, CheckOutcome, CheckResults, Doubt, EndReason};

/// Returns `None` if the run claims nothing of this kind.
type Check = fn(&Evidence<'_>) -> Option<CheckOutcome>;

/// In the order in which their results are stored.
const CHECKS: [(CheckKind, Check); 31] = [
    (CheckKind::Answers, unparsed_read_responses::check),
    (CheckKind::Answers, |run| {
        run.observed.sql_control.clone().map(CheckOutcome::Undecided)
    }),
    (CheckKind::Values, large_values),
    (CheckKind::Invariants, |run| run.observed.invariants.clone()),
    (CheckKind::Consensus, |run| run.observed.cluster.consensus.clone()),
    (CheckKind::Assertions, failed_assertions::check),
    // Before the exits, since a sanitizer says why it has ended a node.
    (CheckKind::Logs, logged_errors::check),
    (CheckKind::Processes, |run| run.observed.cluster.exits.clone()),
    (CheckKind::Recovery, recovery::check),
    // After the recovery, which answers that were not understood excuse, and a pointer of `[status]` does not.
    (CheckKind::Answers, unfit_pointers::check),
    (CheckKind::Settle, work_settled::check),
    (CheckKind::Replicas, replicas),
    (CheckKind::RestoredState, |run| {
        run.observed.cluster.restored_state.clone()
    }),
    (CheckKind::Members, |run| run.observed.cluster.members.clone()),
    (CheckKind::Leaders, |run| run.observed.cluster.leaders.clone()),
    (CheckKind::Outage, |run| liveness::check(run, CheckKind::Outage)),
    (CheckKind::ReplicaProgress, |run| {
        liveness::check(run, CheckKind::ReplicaProgress)
    }),
    (CheckKind::StableLeader, |run| {
        liveness::check(run, CheckKind::StableLeader)
    }),
    (CheckKind::Availability, thresholds::availability),
    (CheckKind::Messages, thresholds::messages),
    (CheckKind::MedianLatency, thresholds::median_latency),
    (CheckKind::StableLatency, thresholds::stable_latency),
    (CheckKind::CrashStates, crash_states::check),
    (CheckKind::Disks, unused_disks::check),
    (CheckKind::Exercised, ran_as_planned::check),
    (CheckKind::Faults, fallbacks::faults),
    (CheckKind::Faults, unconfirmed_healing::check),
    (CheckKind::Snapshots, fallbacks::snapshots),
    (CheckKind::Breakpoints, |run| {
        run.observed.breakpoint_gap.clone().map(CheckOutcome::Skipped)
    }),
    (CheckKind::Rate, fallbacks::rate),
    (CheckKind::Functions, fallbacks::functions),
];

/// All that a check may look at.
struct Evidence<'a> {
    plan: &'a Plan,
    history: &'a History,
    observed: &'a Observations,
    /// The results so far, beginning with those of the history's checkers.
    earlier: &'a [Analysis],
}

fn large_values(&Evidence { plan, observed, .. }: &Evidence<'_>) -> Option<CheckOutcome> {
    match plan.value_size.and(plan.values_together().err()) {
        Some(why) => Some(CheckOutcome::Skipped(format!("values stayed small, since {why}"))),
        None => observed.large_values.clone(),
    }
}

fn replicas(&Evidence { plan, observed, .. }: &Evidence<'_>) -> Option<CheckOutcome> {
    let why = match plan.placement.is_attached() {
        true => "Partita did not start them",
        false if plan.is_sql() => "each test case is read on one node, and its tables are dropped",
        false => "the target gives no checksums",
    };
    // Only messages reach Maelstrom's nodes.
    let facts = plan.target.facts();
    let has_replicas = plan.nodes.len() > 1 && facts.has_replicas && !facts.relays_messages;
    let skipped = CheckOutcome::Skipped(format!("the nodes' data was not compared, since {why}"));
    let is_skipped = has_replicas && observed.ended != EndReason::Violation;
    observed
        .cluster
        .replicas
        .clone()
        .or(is_skipped.then_some(skipped))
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
    let requested = observed.own_rate.or(observed.lowered_rate).unwrap_or(plan.rate);
    let mut results = CheckResults {
        checks: history_checks,
        ended: observed.ended,
        rate: verdict::rate(requested, load.invoked, load.ok, observed.load_seconds),
        ..CheckResults::default()
    };
    results
        .doubts
        .extend(observed.were_nodes_cancelled.then_some(Doubt::Cancelled));
    results
        .doubts
        .extend(observed.disturbance.clone().map(Doubt::Disturbed));
    results.doubts.extend(out_of_room::doubt(plan, history));
    results.doubts.extend(unpromised_kill::doubt(observed));
    let standstills = &observed.hindrances.standstills;
    let lengths = |since: u64| {
        standstills
            .iter()
            .filter(move |it| it.end >= since)
            .map(|it| Duration::from_nanos(it.end - it.start))
    };
    // With most of its time left, a correct cluster recovers all the same.
    let lost: Duration = lengths((observed.load_seconds * 1e9) as u64).sum();
    results
        .doubts
        .extend((4 * lost > plan.target.facts().recovery_limit).then_some(Doubt::Standstill(lost)));
    summary.facts.extend(lengths(0).max().map(|it| {
        (
            MACHINE.into(),
            format!("the machine stood still for {} s", it.as_secs()),
        )
    }));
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
    let unconverged = observed.unsettled.clone();
    summary
        .facts
        .extend(unconverged.map(|why| (NOT_CONVERGED.to_owned(), why)));
    if let Some(since) = observed.cluster.replicas_differ_since {
        summary
            .facts
            .insert("replicas differ since".to_owned(), clock(since, 3));
    }
    verdict::decide(summary, history, results);
    let mut remarks = observed.remarks.clone();
    remarks.extend(
        summary
            .checks
            .first()
            .and_then(|it| expiring_keys::hint(plan, history, it)),
    );
    node_diagnostics::record(summary, &remarks);
}

#[cfg(test)]
mod tests;
