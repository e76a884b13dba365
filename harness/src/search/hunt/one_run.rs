//! Makes one run of a hunt, and reads what it has done.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, SystemTime};

use anyhow::anyhow;
use partita_checker::{Analysis, Verdict};
use partita_history::{FaultOutcome, FaultPhase};
use partita_stored_run::Standing;
use partita_stored_run::node_record::NodeRecord;
use partita_stored_run::{CheckKind, Run};
use partita_targets::RecordedMessage;

use super::capacity::Capacity;
use super::coverage::observe;
use super::offered;
use super::reached::Reached;
use super::saved_state::{Corpus, RunResult, WEAK};
use super::warnings::{Warnings, WorstOutages};
use crate::os::files;
use crate::plan::{Load, Plan};
use crate::run::directory;
use crate::run::finish::message_diagram;
use crate::run::job::Job;
use crate::run::subprocess::{self, FinishedRun};

/// A run's outcome, the name of its directory, and its result.
pub(super) type Finished = (FinishedRun, String, RunResult);

/// A run without a verdict.
pub(super) struct Broken {
    pub(super) error: anyhow::Error,
    /// None if its process has crashed, hung or refused the plan.
    pub(super) outcome: Option<Box<FinishedRun>>,
}

impl<E: Into<anyhow::Error>> From<E> for Broken {
    fn from(error: E) -> Broken {
        let error = error.into();
        Broken { error, outcome: None }
    }
}

/// Whether a check could not be made that leaves a run without a result. A fault that misses is common in a hunt, and without
/// files, one that only delays fsync has merely missed. A crash that had no files to harm would be counted as survived.
pub(super) fn is_open(check: &Analysis, plan: &Plan) -> bool {
    let only_delays = || {
        plan.disk_faults()
            .iter()
            .all(|it| ["slow-fsync", "stuck-fsync"].contains(it))
    };
    check.verdict == Verdict::NotExercised && !(CheckKind::of(check) == CheckKind::Disks && only_delays())
}

/// The plan with the calls at which its run has crashed nodes, or with the steps of the test case that went wrong.
pub(super) fn as_carried_out(plan: &Plan, run: &Path) -> anyhow::Result<Plan> {
    let mut faults = plan.faults.iter();
    match plan.draws_steps()
        || faults.any(|it| crate::plan::failpoints::of(&it.fault, &it.settings).is_some())
    {
        true => Plan::of_run(run, plan.target_as_named()),
        false => Ok(plan.clone()),
    }
}

/// Makes a run. If it `is_guided`, the faults of its plan only say which may be drawn.
pub(super) fn run(
    plan: &Plan,
    is_guided: bool,
    hunt_ends: Option<SystemTime>,
    runs: &Path,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<Finished, Broken> {
    let corpus: Corpus = files::read_json(&runs.with_file_name(files::HUNT))?;
    let job = Job {
        tag: Some(super::TAG.into()),
        keep_data: true,
        is_guided,
        hunt_ends,
        election_ms: corpus.effort.election_ms(),
        crash_points: Some(corpus.crash_points),
        ..Job::default()
    };
    run_job(plan, job, runs, is_cancelled)
}

/// Makes a run that needs no hunt around it.
pub(super) fn run_job(
    plan: &Plan,
    job: Job,
    runs: &Path,
    is_cancelled: &dyn Fn() -> bool,
) -> Result<Finished, Broken> {
    let is_guided = job.is_guided;
    let outcome = subprocess::run(plan, runs, job, Duration::MAX, is_cancelled)?;
    if outcome.verdict == Verdict::HarnessFailure {
        return Err(Broken {
            error: anyhow!("{}", outcome.reason),
            outcome: Some(Box::new(outcome)),
        });
    }
    let run = partita_stored_run::load(&outcome.run_dir)?;
    let messages = message_diagram::of_nodes(&outcome.run_dir, &run.summary.nodes)?;
    let details = run.summary.details.clone();
    let mut result = RunResult {
        test_cases: run.evidence.load.test_cases.clone(),
        overdue: (run.summary.checks.iter())
            .find(|it| run.evidence.recovery.is_overdue && CheckKind::of(it) == CheckKind::Recovery)
            .map(|it| format!("a run was {}", it.reason)),
        called: offered::called(plan, &run.history, &outcome.run_dir),
        reached: Reached::of(
            plan,
            &run,
            &NodeRecord::read(&run.directory)?,
            details.traced.unwrap_or_default(),
            details.groups,
        ),
        is_mixed: super::mixed_versions::met_a_fault(&run.history, plan.nodes.len()),
        warnings: Warnings::of(&run, &plan.variables),
        outages: WorstOutages::of(&details.outages.unwrap_or_default()),
        held_up: run
            .evidence
            .liveness
            .as_ref()
            .map_or(0.0, |it| it.starved_share()),
        ..result(plan, &run, &messages)
    };
    if is_guided || plan.waits_for_catch_ups() {
        // Its faults are meant to drag elections out, or leave no majority for them.
        result.spent.elections_ms.clear();
    }
    if plan.is_sql() {
        super::sql::count(&run.history, &mut result)?;
    }
    // The nodes' data is large, and only needed to investigate a failure.
    if outcome.verdict < Verdict::Unknown {
        let _ = directory::remove_data(&outcome.run_dir);
    }
    Ok((outcome, run.summary.run, result))
}

/// Extracts what a hunt counts from a run.
fn result(plan: &Plan, run: &Run, messages: &[Vec<RecordedMessage>]) -> RunResult {
    let injected = run.history.faults.iter().map(|event| &event.value);
    let took = injected.filter(|value| {
        value.phase == FaultPhase::Injected && value.outcome == Some(FaultOutcome::Confirmed)
    });
    let in_test_cases = run.history.faults.iter();
    let in_test_cases = in_test_cases
        .filter(|event| plan.load() != Load::Clients && event.value.outcome == Some(FaultOutcome::Confirmed));
    let seen = run.metrics.iter().filter_map(|metric| metric.role.clone());
    let mut roles: BTreeMap<String, u64> = seen.map(|role| (role, 0)).collect();
    for role in took.clone().flat_map(|value| value.roles.values()) {
        *roles.entry(role.clone()).or_default() += 1;
    }
    let is_starved = !crate::judge::shortfalls(&plan.least_work(), &run.history).is_empty();
    let unmade = (run.summary.promises_with(Standing::NotTested))
        .filter(|it| it.analysis.is_some() && !is_starved && run.summary.verdict != Verdict::Invalid);
    // The hunt as a whole says which values, functions and objects it has not tried.
    let is_own = |subject: &str| {
        ![CheckKind::Values, CheckKind::Functions, CheckKind::Objects].contains(&subject.to_owned().into())
    };
    let gaps = run
        .summary
        .promises_with(Standing::NotPromised)
        .filter(|it| is_own(it.check));
    let gaps = gaps.chain(unmade).map(|it| (it.check, it.reason));
    let weak = run.summary.tested.as_ref().filter(|it| it.weakly && !is_starved);
    let weak = weak.map(|it| {
        (
            WEAK.to_owned(),
            format!("in the latest of them, {}", it.why.join(", ")),
        )
    });
    RunResult {
        // A database logs each statement that fails, and hardly two are alike.
        observations: if plan.is_sql() {
            Default::default()
        } else {
            observe(run, messages)
        },
        operations: run.summary.operations.values().map(|outcomes| outcomes.ok).sum(),
        is_starved,
        is_padded: plan.padding().is_some(),
        gaps: gaps
            .map(|(subject, what)| (subject.into(), what.into()))
            .chain(weak)
            .collect(),
        took: took
            .filter(|_| plan.load() == Load::Clients)
            .map(|value| value.id)
            .collect(),
        roles,
        spent: super::spent::of(plan, run),
        capacity: Capacity::of(plan, &run.history),
        took_in_test_cases: in_test_cases.map(|event| event.f.clone()).collect(),
        ..RunResult::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::tests::plan;

    fn check(checker: CheckKind, verdict: Verdict) -> Analysis {
        Analysis {
            checker: checker.name().into(),
            verdict,
            ..Analysis::default()
        }
    }

    #[test]
    fn without_files_a_power_cut_voids_a_run_and_a_slow_fsync_does_not() {
        let no_files = check(CheckKind::Disks, Verdict::NotExercised);
        assert!(is_open(&no_files, &plan("power-cut")));
        assert!(!is_open(&no_files, &plan("slow-fsync,stuck-fsync")));
    }
}
