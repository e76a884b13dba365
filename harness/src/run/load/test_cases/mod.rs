//! The load of the workload `short-lives`: one test case of a single node after another, each from an empty data directory.
//!
//! A test case is a list of steps: calls, clean reopens, and faults. One client makes them as fast as the store allows, and reads the
//! whole store after each restart. The run ends with the first test case that goes wrong. Its steps go into `plan.toml`, where `replay` and
//! `shrink` find them. So there is no schedule and no recovery after the load.
//!
//! - [`test_case`](mod@test_case): carries out the steps of one test case. [`caller`]: makes and records its calls. [`faults`]: draws and injects its faults.
//! - [`standing`]: decides what follows a call. [`pace`]: passes over long test cases on a slow store.
//! - [`search`]: decides which test case is next. From the recording of a test case come its [`moments`], which [`ranking`] puts in order. Some
//!   become [`crash_states`], and a few become [`variants`] of the test case.
//! - [`given_state`]: lets a test case go on from data that was made for it.

mod caller;
mod crash_states;
mod faults;
mod given_state;
mod moments;
mod pace;
mod ranking;
mod search;
mod standing;
mod test_case;
mod variants;

use std::time::Duration;

use futures_util::future::LocalBoxFuture;
use partita_checker::{Analysis, Verdict};
use partita_history::{Event, EventType, History, Value, counted};
use partita_stored_run::RunFile;

pub(super) use self::faults::Running;
use partita_stored_run::EndReason;
use partita_stored_run::evidence::recovery_failure::{RecoveryCause, RecoveryFailure};
use partita_stored_run::evidence::{Load, Recovery};

use self::search::Search;
use self::test_case::{TestCase, Trouble};
use super::{Applied, RunLoad};
use crate::judge::checker_budget;
use crate::os::files;
use crate::plan::{Plan, RunRequest};
use crate::run::cluster::setup::RunContext;
use crate::run::cluster::startup::{LiveCluster, Needs};
use crate::run::observe::empty_disk;
use crate::run::watchers::Watchers;

/// The fact that says how many test cases there were.
const TEST_CASES: &str = "lives";

pub(super) struct TestCases;

impl RunLoad for TestCases {
    fn needs(&self, _: &Plan) -> Needs {
        // Each restart closes the connections, so a test case makes its own clients.
        Needs {
            clients: 0,
            first_data: true,
        }
    }

    fn apply<'a>(
        &self,
        run: &'a RunContext<'_>,
        live: &'a LiveCluster,
        _: &'a Watchers,
    ) -> LocalBoxFuture<'a, anyhow::Result<Applied>> {
        Box::pin(one_after_another(run, live))
    }
}

/// Runs test cases until the time limit, an interruption, or one that goes wrong. A plan with steps has that one test case.
async fn one_after_another(run: &RunContext<'_>, live: &LiveCluster) -> anyhow::Result<Applied> {
    let _lap = run.times.lap("load");
    let (plan, cluster, recorder) = (run.plan, &live.faults.cluster, &live.recorder);
    cluster.begin_test_cases();
    cluster.crash_points().all = plan.crash_points.clone();
    let mut test_case = TestCase::new(run, live)?;
    let mut search = Search::new(&test_case);
    let mut data_since = 0;
    let lived = async {
        loop {
            data_since = recorder.now();
            let trouble = search.live(&mut test_case).await?;
            search.tried.test_cases = test_case.number;
            let culprit =
                first_wrong_call(plan, test_case.caller.events())?.or(test_case.caller.first_garbled());
            if trouble.is_some() || culprit.is_some() || plan.steps.is_some() || run.progress.is_interrupted()
            {
                return anyhow::Ok((trouble, culprit));
            }
            // The next test case would find this one's data, and blame the store.
            let is_write = |event: &Event| matches!(event, Event::Op(it) if it.kind == EventType::Ok && standing::stores(&it.f));
            let is_elsewhere = plan.placement.is_local()
                && empty_disk::has_no_file(&cluster.data(0))
                && test_case.caller.events().iter().any(is_write);
            anyhow::ensure!(
                !is_elsewhere,
                "the store has no file in its data directory, so a test case can't begin with an empty store: let it keep its files in `{{data}}`"
            );
            let took = Duration::from_nanos(recorder.now() - data_since);
            search.follow(&mut test_case, took).await?;
            if test_case.time_left().is_zero() && !search.owes_a_test_case() || run.progress.is_interrupted()
            {
                return Ok((None, None));
            }
        }
    };
    let (trouble, culprit) = tokio::select! {
        biased;
        () = run.progress.show(|| (recorder.now(), recorder.counts())) => unreachable!("progress is shown until the load ends"),
        lived = lived => lived?,
    };
    let (seconds, counts) = (recorder.now() as f64 / 1e9, recorder.counts());
    let (test_cases, tried) = (test_case.number, search.finish());
    if plan.draws_steps() {
        RunFile::TestCases.write_json(&run.directory, &tried)?;
    }
    let rate = test_cases as f64 / seconds;
    run.facts
        .note(TEST_CASES, format!("{test_cases}, {rate:.1} a second"));
    if plan.steps.is_none() && plan.has_failpoints_in_test_cases() {
        let text = serde_json::to_string(&cluster.crash_points().own)?;
        files::write(&run.directory, files::CRASH_POINTS, &text)?;
    }
    let has_exited = !cluster.unexpected_exits().is_empty();
    let failure = |what: &str, error: Option<String>| RecoveryFailure {
        refusal: error.clone(),
        error,
        ..RecoveryFailure::of(
            RecoveryCause::NoNodeServes,
            format!("in {}, {what}", name(test_cases)),
        )
    };
    let ended = match trouble {
        _ if culprit.is_some() || has_exited => EndReason::Violation,
        _ if run.progress.is_interrupted() => EndReason::Interrupted,
        _ => EndReason::TimeLimit,
    };
    // Each test case recovers by itself, and the last one may end with a fault.
    let mut recovery = Recovery {
        since: Some(0),
        ..Recovery::default()
    };
    match trouble {
        _ if ended == EndReason::Violation => {}
        Some(Trouble::Down) => {
            recovery.unproven = vec![failure("the empty store did not start in time", None)]
        }
        Some(Trouble::Interrupted) => recovery.unproven = vec![failure("the run was interrupted", None)],
        Some(Trouble::NeverWorked(f, error)) => {
            let what = format!(
                "`{f}` failed, and the definition may be at fault: `partita check-target` shows what is sent and answered"
            );
            recovery.unproven = vec![failure(&what, error)];
        }
        Some(Trouble::Stuck(f, limit, error)) => {
            let seconds = limit.as_secs_f64();
            recovery.failures = vec![failure(
                &format!("`{f}` failed again and again for {seconds} s"),
                error,
            )];
        }
        None => (recovery.served_nodes, recovery.has_read_all) = (plan.nodes.clone(), true),
    }
    let (listed, taken) = (
        plan.steps.as_ref().map_or(0, Vec::len),
        test_case.steps_until(None).len(),
    );
    if taken < listed && ended == EndReason::TimeLimit {
        run.progress.line(&format!(
            "only {taken} of {listed} steps were taken: a space or a snapshot was missing, a failpoint never came, or many calls failed"
        ));
    }
    let has_failed = ended == EndReason::Violation || !recovery.failures.is_empty();
    let load = Load {
        ended,
        seconds,
        invoked: counts.invoked,
        ok: counts.ok,
        sets_own_rate: true,
        test_cases: tried,
        data_since,
        ..Load::default()
    };
    let applied = Applied {
        load,
        recovery,
        ..Applied::default()
    };
    if plan.steps.is_some() || !has_failed {
        return Ok(applied);
    }
    let steps = test_case.steps_until(culprit);
    let count = counted(steps.len() as u64, "step");
    run.progress.line(&format!(
        "{} went wrong within {count}, which plan.toml now has",
        name(test_cases)
    ));
    let carried_out = RunRequest {
        steps: Some(steps),
        time_limit_ms: Some((recorder.now() - data_since).div_ceil(1_000_000).max(1)),
        min_ok: Some(0),
        drawn_by_test_cases: Default::default(),
        ..search.own.to_request()
    };
    run.clock.keep(run.clock_context(), carried_out)?;
    Ok(applied)
}

/// The key of its operations.
fn name(test_case: u64) -> Value {
    Value::Str(format!("life-{test_case}"))
}

/// `None` if the model can't read these events.
fn check(plan: &Plan, events: impl IntoIterator<Item = Event>) -> anyhow::Result<Option<Analysis>> {
    let history = History::from_events(events)?;
    let in_time = checker_budget::until(Duration::from_millis(plan.checker_time_ms));
    Ok(
        partita_checker::check(&history, plan.models[0], &plan.checking().options(), &|| {
            !in_time()
        })
        .ok(),
    )
}

/// The number of events after which a test case is certainly wrong, if it is. The check of the whole history has the last word.
fn first_wrong_call(plan: &Plan, events: Vec<Event>) -> anyhow::Result<Option<usize>> {
    let invalid = check(plan, events)?.filter(|it| it.verdict == Verdict::Invalid);
    Ok(invalid.map(|it| {
        it.anomalies
            .first()
            .map_or(usize::MAX, |it| it.prefix_events as usize)
    }))
}
