//! The checks of a run beside those of its history. A new one is a file, a [`CheckKind`] and a line in [`CHECKS`].
//!
//! Each is a function of the [`Case`]. Those of the cluster and of liveness have their results among what was [`Measured`].

mod crash_states;
mod doubts;
mod failed_assertions;
mod fallbacks;
mod liveness;
mod logged_errors;
mod lost_writes;
mod out_of_room;
mod promised;
pub(super) mod ran_as_planned;
pub(super) mod recovery;
mod stored_results;
mod thresholds;
mod unconfirmed_healing;
pub(super) mod unfinished;
mod unfit_pointers;
mod unparsed_read_responses;
mod unreadable_keys;
mod unused_disks;
mod work_settled;

use std::path::Path;

use partita_checker::{Analysis, Verdict};
use partita_history::{History, clock, printable};
use partita_stored_run::evidence::{Doubt, Evidence, Extent, Settling};
use partita_stored_run::node_record::NodeRecord;
use partita_stored_run::{
    CheckKind, CheckOutcome, EndReason, Facts, NOT_CONVERGED, NOT_SETTLED, Promise, RunFile, Summary,
    resources,
};
use partita_target::Remark;

use super::gossip_stats::{Figures, StableLatency};
use super::work_in_flight::{at_final_reads, seconds};
use super::{actual_message_latency, expiring_keys, remarks};
use crate::cluster::ClusterChecks;
use crate::late_work::Work;
use crate::liveness::Liveness;
use crate::text::log_templates::readable;
use crate::trace_file::Trace;
use crate::verdict;

/// Returns `None` if the run claims nothing of this kind.
type Check = fn(&Case<'_>) -> Option<CheckOutcome>;

/// In the order in which their results are stored.
const CHECKS: &[(CheckKind, Check)] = &[
    (CheckKind::Answers, breach),
    (CheckKind::Answers, unparsed_read_responses::check),
    (CheckKind::Answers, |run| {
        run.evidence.load.sql_control.clone().map(CheckOutcome::Undecided)
    }),
    (CheckKind::Values, large_values),
    (CheckKind::Invariants, builtin_invariants),
    (CheckKind::Consensus, |run| run.measured.cluster.consensus.clone()),
    (CheckKind::Assertions, failed_assertions::check),
    // Before the exits, since a sanitizer says why it has ended a node.
    (CheckKind::Logs, logged_errors::check),
    (CheckKind::Processes, |run| run.measured.cluster.exits.clone()),
    (CheckKind::Recovery, recovery::check),
    (CheckKind::Durability, lost_writes::check),
    (CheckKind::Answers, unfit_pointers::check),
    (CheckKind::Settle, work_settled::check),
    (CheckKind::Replicas, replicas),
    (CheckKind::RestoredState, |run| {
        run.measured.cluster.restored_state.clone()
    }),
    (CheckKind::Members, |run| run.measured.cluster.members.clone()),
    (CheckKind::MemberChanges, |run| {
        run.measured.cluster.member_changes.clone()
    }),
    (CheckKind::Leaders, |run| run.measured.cluster.leaders.clone()),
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
    (CheckKind::Times, fallbacks::times),
    (CheckKind::Breakpoints, |run| {
        run.evidence
            .nodes
            .breakpoint_gap
            .clone()
            .map(CheckOutcome::Skipped)
    }),
    (CheckKind::Groups, |run| {
        run.measured.cluster.groups.gap().map(CheckOutcome::Skipped)
    }),
    (CheckKind::Rate, fallbacks::rate),
    (CheckKind::Functions, fallbacks::functions),
    (CheckKind::Functions, fallbacks::repeated_additions),
    (CheckKind::Objects, fallbacks::objects),
    (CheckKind::Faults, fallbacks::power_cuts),
];

/// The checks that rest only on what a run records while it goes on. A run with less than its whole evidence gets no others.
const OF_RECORDS: [CheckKind; 9] = [
    CheckKind::Consensus,
    CheckKind::Replicas,
    CheckKind::RestoredState,
    CheckKind::Members,
    CheckKind::Leaders,
    CheckKind::Outage,
    CheckKind::ReplicaProgress,
    CheckKind::StableLeader,
    CheckKind::Groups,
];

/// What an unfinished run gets beside those.
const UNFINISHED: &[(CheckKind, Check)] = &[
    (CheckKind::Answers, breach),
    (CheckKind::Processes, unfinished::exits),
    (CheckKind::Recovery, unfinished::unmade_checks),
    (CheckKind::Exercised, unfinished::missing_work),
];

/// The checks of a cluster that has only crashed.
const AT_START: &[(CheckKind, Check)] = &[
    (CheckKind::Logs, |run| {
        run.evidence.logs.errors.first().and(logged_errors::check(run))
    }),
    (CheckKind::Processes, |run| {
        let crash = run.evidence.exits.crashes.first()?;
        Some(CheckOutcome::Invalid(format!(
            "{} crashed at the start, although other runs have started: {}",
            crash.node,
            printable(&readable(&crash.last_words))
        )))
    }),
];

/// All that a check may look at.
#[derive(Clone, Copy)]
pub(super) struct Case<'a> {
    pub(super) evidence: &'a Evidence,
    pub(super) history: &'a History,
    /// The results of the history's checkers.
    pub(super) of_history: &'a [Analysis],
    pub(super) measured: &'a Measured,
}

/// What follows from the history and the records of the nodes.
#[derive(Default)]
pub(super) struct Measured {
    pub(super) cluster: ClusterChecks,
    pub(super) liveness: Option<Liveness>,
    pub(super) figures: Option<Figures>,
    leak: Option<String>,
}

impl Measured {
    /// All that needs no file.
    pub(super) fn of_record(
        evidence: &Evidence,
        history: &History,
        (record, trace): (&NodeRecord, Option<Trace>),
        of_history: &[Analysis],
    ) -> Measured {
        Measured {
            cluster: ClusterChecks::with_trace(record, history, trace, of_history),
            liveness: (evidence.liveness.clone()).map(|it| Liveness::measure(it, history, record)),
            ..Measured::default()
        }
    }

    pub(super) fn of(
        run: &Path,
        evidence: &Evidence,
        (history, record): (&History, &NodeRecord),
        of_history: &[Analysis],
        stable_latency: Option<StableLatency>,
    ) -> anyhow::Result<Measured> {
        let mut samples: Vec<resources::Sample> =
            partita_stored_run::read_records(&RunFile::Resources.of(run), &mut Vec::new())?;
        if evidence.expected.has_breakpoints {
            // Under breakpoints, Go is told to let its garbage pile up.
            samples.iter_mut().for_each(|it| it.memory_bytes = 0);
        }
        Ok(Measured {
            figures: Figures::of(evidence, history, stable_latency),
            leak: resources::leaks(&samples, &history.faults),
            ..Measured::of_record(evidence, history, (record, Trace::of_run(run)?), of_history)
        })
    }
}

/// What the checks beside those of the history return.
fn promises(run: &Case<'_>) -> Vec<Promise<'static>> {
    let (checks, is_partial) = match run.evidence.extent {
        Extent::Whole => (CHECKS, false),
        Extent::CrashAtStart => (AT_START, false),
        Extent::Unfinished => (UNFINISHED, true),
        Extent::Results => (&[][..], true),
    };
    let of_records = CHECKS
        .iter()
        .filter(|it| is_partial && OF_RECORDS.contains(&it.0));
    let undone = CheckOutcome::Missing(run.evidence.results.not_exercised.clone());
    (checks
        .iter()
        .filter_map(|(kind, check)| Some((*kind, check(run)?))))
    .chain(run.measured.cluster.further.clone())
    .chain(of_records.filter_map(|(kind, check)| Some((*kind, unfinished::or_gap(check(run)?)))))
    .chain([(CheckKind::Exercised, undone)])
    .flat_map(|(kind, outcome)| outcome.promises(kind))
    .collect()
}

/// Joins the promises of all checks to the verdict. Also returns the doubts that it allows for.
pub(super) fn decide(run: &Case<'_>) -> (Summary, Vec<Doubt>) {
    let Evidence { load, expected, .. } = run.evidence;
    let of_history = run.of_history.iter().cloned();
    let of_history = Vec::from_iter(of_history.map(|it| recovery::unless_data_is_gone(run.evidence, it)));
    let mut all = Vec::from_iter(of_history.iter().map(Promise::of));
    all.extend(promises(run));
    if run.evidence.extent == Extent::Whole {
        promised::add_untested(run, &mut all);
    }
    let asked = load.lowered_rate.unwrap_or(expected.rate);
    let mut rate = verdict::rate(asked, load.invoked, load.ok, load.seconds);
    if load.sets_own_rate {
        rate.asked = rate.invoked;
    }
    let stored = &run.evidence.results;
    let summary = Summary {
        ended: run.evidence.ended().name().to_owned(),
        rate,
        snapshots_installed: run.evidence.nodes.snapshots_installed,
        ..run.evidence.run.clone().into()
    };
    let doubts = doubts::all(run);
    let summary = verdict::weigh(verdict::decide(summary, run.history, &all), &doubts);
    let mut summary = verdict::weigh(stored_results::added(summary, &stored.checks), &[]);
    if let Some(tested) = summary.tested.as_mut().filter(|_| !stored.weaknesses.is_empty()) {
        (tested.weakly, tested.why) = (true, stored.weaknesses.clone());
    }
    // One seed is meant to be short, and to have outages. What a search has tested is said of all its seeds.
    summary.tested.take_if(|_| expected.is_simulated);
    let facts = facts(run, &summary);
    summary.facts = summary.facts.and(facts);
    (summary, doubts)
}

/// What the user should know beside the verdict.
fn facts(run: &Case<'_>, summary: &Summary) -> Facts {
    let Evidence {
        expected,
        recovery,
        nodes,
        ..
    } = run.evidence;
    let latency_ms = expected.thresholds.latency_ms;
    let carried = (nodes.messages).and_then(|it| actual_message_latency::describe(latency_ms, it));
    let (carried, lateness) = carried.unzip();
    let late_work = match recovery.settling {
        Some(Settling::Late(took)) => Some(Remark::Note(format!("The work was late by {}.", seconds(took)))),
        _ => None,
    };
    // No key expires by breaking an invariant, or by a crash.
    let is_alone = summary
        .checks
        .iter()
        .filter(|it| it.verdict == Verdict::Invalid)
        .count()
        == 1;
    let expiry = (summary.model_check().filter(|_| is_alone))
        .and_then(|it| expiring_keys::hint(expected, run.history, it));
    let remarks = (late_work.into_iter().chain(recovery.remark.clone()))
        .chain(nodes.remarks.clone())
        .chain(lateness.flatten())
        .chain(expiry);
    let standstill = nodes.standstills.iter().map(|it| it.end - it.start).max();
    let in_doubt = at_final_reads(recovery).and_then(|it| match it.work {
        Work::InDoubt(why) => Some(why),
        Work::Done(_) => None,
    });
    let differ_since = run.measured.cluster.replicas_differ_since();
    let notes = [
        (actual_message_latency::CARRIED, carried),
        (NOT_SETTLED, in_doubt),
        (NOT_CONVERGED, recovery.unsettled.clone()),
        ("replicas differ since", differ_since.map(|it| clock(it, 3))),
    ];
    let notes = notes.into_iter().filter_map(|(name, text)| Some((name, text?)));
    let own = Facts {
        machine_stood_still: standstill
            .map(|ns| format!("the machine stood still for {} s", ns / 1_000_000_000)),
        leak: run.measured.leak.clone(),
        ..notes.collect()
    };
    own.and(liveness::facts(run))
        .and(
            run.measured
                .figures
                .as_ref()
                .map(Figures::facts)
                .unwrap_or_default(),
        )
        .and(remarks::facts(&Vec::from_iter(remarks), summary.verdict))
}

fn breach(run: &Case<'_>) -> Option<CheckOutcome> {
    remarks::breach(&run.evidence.nodes.remarks).map(CheckOutcome::Undecided)
}

/// The trace has other invariants than a built-in server, so a pass here must not seem to deny a violation there.
fn builtin_invariants(run: &Case<'_>) -> Option<CheckOutcome> {
    const APART: &str = "That is only about the built-in server's own invariants; the check `consensus` has found a broken one";
    let is_broken = matches!(run.measured.cluster.consensus, Some(CheckOutcome::Invalid(_)));
    Some(match run.evidence.watched.invariants.clone()? {
        CheckOutcome::Held(held) if is_broken => held.with_note(Some(APART.into())).into(),
        other => other,
    })
}

fn large_values(&Case { evidence, .. }: &Case<'_>) -> Option<CheckOutcome> {
    match &evidence.expected.without_padding {
        Some(why) => Some(CheckOutcome::Skipped(format!("values stayed small, since {why}"))),
        None => evidence.nodes.large_values.clone(),
    }
}

fn replicas(run: &Case<'_>) -> Option<CheckOutcome> {
    run.measured.cluster.replicas.clone().or_else(|| {
        let why = run.evidence.expected.without_comparison.as_ref()?;
        let skipped = CheckOutcome::Skipped(format!("the nodes' data was not compared, since {why}"));
        (run.evidence.ended() != EndReason::Violation).then_some(skipped)
    })
}

#[cfg(test)]
mod tests;
