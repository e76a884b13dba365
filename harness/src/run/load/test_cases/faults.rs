//! The faults of a test case: which are drawn, and how one runs beside the calls until it has struck.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::Context;
use partita_generator::faults::PlannedFault;
use partita_generator::possible_fault::FaultRole;
use partita_generator::settings::{Settings, Value};
use partita_generator::{Random, failpoints, random};
use partita_history::ordered_map::REOPEN;
use partita_history::{FaultOutcome, FaultPhase};
use partita_nemesis::ProcessState;
use partita_nemesis::fault::{self, Failpoint, Fault};
use partita_nemesis::schedule::{self, ScheduleError};
use partita_workloads::ordered_map::test_case as drawn;
use rand::RngExt;
use rand::seq::IndexedRandom;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::plan::{self, FaultStep, Plan, TestCaseStep};
use crate::run::cluster::startup::LiveCluster;
use crate::run::lock;

/// The fault that closes the store cleanly.
const STOP: &str = "stop";
/// The setting that says how a call fails.
pub(super) const HOW: &str = "how";
/// Where there are faults, one restart in so many is a clean reopen all the same.
const REOPEN_ONE_IN: u32 = 4;
/// One crash in so many comes between two calls, and the others at a crash point.
const BETWEEN_CALLS_ONE_IN: u32 = 3;
/// In a test case with many failed calls, each waits and is in force for about so many steps.
const CALLS_PER_FAILURE: std::ops::Range<usize> = 4..12;
/// Only the end of its test case ends a fault's wait, or the time for which it is in force.
const FOR_EVER: Duration = Duration::from_secs(100_000);

fn fails_a_call(fault: &dyn Fault) -> bool {
    fault::roles(fault).contains(&FaultRole::FailedCall)
}

pub(super) fn failed_call(plan: &Plan) -> Option<&'static dyn Fault> {
    plan.test_case_faults().into_iter().find(|it| fails_a_call(*it))
}

/// The crashes that can be added to a test case. On strict disks a plain power cut is none of them: its steps alone would get other disks.
pub(super) fn crashes(plan: &Plan) -> Vec<&'static dyn Fault> {
    let (mut faults, is_strict) = (plan.test_case_faults(), plan.has_strict_disks());
    faults.retain(|it| {
        plan::is_crash(*it) && (!it.facts().needs_disks || it.facts().needs_strict_disks == is_strict)
    });
    faults
}

/// The crash that loses most, if it loses anything.
fn power_cut(plan: &Plan) -> Option<&'static dyn Fault> {
    crashes(plan).into_iter().find(|it| it.facts().needs_disks)
}

/// A fault without settings.
pub(super) fn plain(fault: &str, rng: &mut Random) -> FaultStep {
    FaultStep {
        fault: fault.to_owned(),
        seed: rng.random::<u32>().into(),
        settings: Settings::default(),
    }
}

/// The values that a setting can have, if they are words.
pub(super) fn words(fault: &dyn Fault, name: &str) -> &'static [&'static str] {
    match fault
        .facts()
        .settings
        .iter()
        .find(|it| it.name == name)
        .map(|it| &it.allowed)
    {
        Some(fault::Allowed::Word(words)) => words,
        _ => &[],
    }
}

/// The settings of a failed call. Each is drawn here, so that the step tells all that happened.
pub(super) fn drawn_words(plan: &Plan, fault: &dyn Fault, rng: &mut Random) -> Settings {
    let cuts = |word: &str| fault::find(word).is_some_and(|it| it.facts().needs_disks);
    let cut = power_cut(plan).map(|it| it.name());
    let drawn = [HOW, failpoints::THEN].into_iter().filter_map(|name| {
        let mut words = words(fault, name).to_vec();
        words.retain(|&word| !cuts(word) || Some(word) == cut);
        let word = words
            .choose_weighted(rng, |word| 1 + u32::from(cuts(word)))
            .ok()?;
        Some((name, Value::Text((*word).to_owned())))
    });
    drawn.collect()
}

/// The steps of the test case with this number. The faults of one that is recorded come between calls, since its variants have the others.
pub(super) fn steps(plan: &Plan, number: u64, is_recorded: bool) -> Vec<TestCaseStep> {
    let (rng, all) = (
        &mut random(plan.seed, &format!("life {number}")),
        plan.test_case_faults(),
    );
    let mut faults = all.clone();
    faults.retain(|it| plan::is_crash(*it) || !is_recorded && fails_a_call(*it));
    let may_aim = !is_recorded && plan.has_failpoints_in_test_cases();
    let steps = drawn::draw(
        plan.offer(plan.padding()),
        &plan.maintenance(),
        |rng| draw(plan, &faults, may_aim, rng),
        rng,
    );
    let step = |step| match step {
        drawn::DrawnStep::Call(op) => TestCaseStep::of(&op),
        drawn::DrawnStep::Fault(fault) => TestCaseStep::Fault(fault),
    };
    let mut steps = Vec::from_iter(steps.into_iter().map(step));
    steps.retain(|step| plan.makes_call(REOPEN) || *step != TestCaseStep::reopen());
    // No call follows the last fault, so its failpoint can only come in a close or a recovery.
    if let Some(TestCaseStep::Fault(last)) = steps.last().filter(|it| it.is_aimed()) {
        steps.push(restart_after(last));
    }
    steps.extend(
        all.iter()
            .map(|it| TestCaseStep::Fault(plain(it.name(), rng)))
            .find(TestCaseStep::flips_a_bit),
    );
    steps
}

/// The calls of these steps, with a failed call at any crash point in every few. Each ends with a restart when the next is due.
pub(super) fn with_failed_calls(
    plan: &Plan,
    mut steps: Vec<TestCaseStep>,
    rng: &mut Random,
) -> Vec<TestCaseStep> {
    steps.retain(|it| matches!(it, TestCaseStep::Call(_)) && *it != TestCaseStep::reopen());
    let (faults, mut all) = (Vec::from_iter(failed_call(plan)), Vec::new());
    for calls in steps.chunks(rng.random_range(CALLS_PER_FAILURE)) {
        all.extend(draw(plan, &faults, true, rng).map(TestCaseStep::Fault));
        all.extend_from_slice(calls);
    }
    all
}

/// Draws one of these faults, or `None` for a clean reopen.
fn draw(plan: &Plan, faults: &[&'static dyn Fault], may_aim: bool, rng: &mut Random) -> Option<FaultStep> {
    let weight = |it: &&dyn Fault| if fails_a_call(*it) { 3 } else { 1 };
    let fault = *faults
        .choose_weighted(rng, weight)
        .ok()
        .filter(|_| !rng.random_ratio(1, REOPEN_ONE_IN))?;
    let mut settings = drawn_words(plan, fault, rng);
    if fails_a_call(fault) || may_aim && !rng.random_ratio(1, BETWEEN_CALLS_ONE_IN) {
        settings = plan::failpoints::with(&settings, Failpoint::any_crash_point().to_string());
    }
    Some(FaultStep {
        settings,
        ..plain(fault.name(), rng)
    })
}

/// A restart during which this fault may strike: the same crash between two calls, or a clean reopen.
fn restart_after(aimed: &FaultStep) -> TestCaseStep {
    match fault::find(&aimed.fault).is_some_and(plan::is_crash)
        && !aimed.seed.is_multiple_of(REOPEN_ONE_IN.into())
    {
        true => TestCaseStep::Fault(FaultStep {
            settings: Settings::default(),
            ..aimed.clone()
        }),
        false => TestCaseStep::reopen(),
    }
}

/// The power cut that may follow a kill that has waited for any crash point, once the store has been read. What the kill left unsynced is then lost,
/// unless the recovery has synced it.
pub(super) fn late_cut(plan: &Plan, struck: &FaultStep) -> Option<FaultStep> {
    let is_kill = fault::find(&struck.fault).is_some_and(|it| !it.facts().needs_disks);
    let cut = power_cut(plan).filter(|_| is_kill && plan.steps.is_none() && struck.seed.is_multiple_of(2))?;
    Some(FaultStep {
        fault: cut.name().to_owned(),
        seed: struck.seed,
        settings: Settings::default(),
    })
}

fn planned(live: &LiveCluster, id: u64, step: &FaultStep, for_ms: u64) -> PlannedFault {
    PlannedFault {
        id,
        at_ms: 0,
        for_ms,
        fault: step.fault.clone(),
        shape: live.faults.cluster.name(0).to_owned(),
        required: false,
        when: None,
        seed: step.seed,
        settings: step.settings.clone(),
    }
}

/// Asks the node to end, and starts it again. Returns whether it has closed its store: a program that the signal simply ends has not.
pub(super) async fn reopen(live: &LiveCluster) -> anyhow::Result<bool> {
    let (is_closed, stopped) = close(live).await?;
    stopped.heal(&live.faults).await;
    Ok(is_closed)
}

/// The first half of that.
pub(super) async fn close(live: &LiveCluster) -> anyhow::Result<(bool, fault::Injected)> {
    let step = FaultStep {
        fault: STOP.into(),
        seed: 0,
        settings: Settings::default(),
    };
    let (stop, context) = (
        fault::find(STOP).context("there is no fault `stop`")?,
        &live.faults,
    );
    let stopped = stop.inject(context, &planned(live, u64::MAX, &step, 0)).await;
    let is_closed = matches!(context.cluster.status(0), ProcessState::Killed(exit) if exit.code() == Some(0));
    Ok((is_closed, stopped))
}

/// A fault that has begun.
pub(crate) struct Running {
    pub(super) id: u64,
    /// Whether the node goes on after it has struck, until it is healed.
    pub(super) lasts: bool,
    stop: watch::Sender<bool>,
    task: JoinHandle<Result<(), ScheduleError>>,
}

impl Running {
    /// Returns once the fault counts the node's calls. One without a failpoint is over by then.
    pub(crate) async fn begin(live: &LiveCluster, id: u64, step: &FaultStep) -> Running {
        let lasts = fault::find(&step.fault).is_some_and(fails_a_call);
        let mut planned = planned(
            live,
            id,
            step,
            if lasts { FOR_EVER.as_millis() as u64 } else { 0 },
        );
        if let Some(failpoint) = plan::failpoints::of(&step.fault, &step.settings) {
            planned.settings = plan::failpoints::with(&step.settings, failpoint.within(FOR_EVER).to_string());
        }
        let (nemesis, (stop, stopped)) = (nemesis(live, step), watch::channel(false));
        let task = tokio::spawn(async move { schedule::run(&nemesis, &[planned], stopped).await });
        let cluster = &live.faults.cluster;
        while !task.is_finished() && !cluster.is_armed(id) && !cluster.has_struck(id) {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        Running {
            id,
            lasts,
            stop,
            task,
        }
    }

    pub(super) fn is_over(&self) -> bool {
        self.task.is_finished()
    }

    /// Heals it if it has struck, and otherwise calls it off.
    pub(crate) async fn end(self) -> anyhow::Result<()> {
        self.stop.send_replace(true);
        Ok(self.task.await.context("the nemesis panicked")??)
    }
}

/// Records a fault only if it strikes. Most of those that wait in vain would say nothing but that the test case was short.
fn nemesis(live: &LiveCluster, step: &FaultStep) -> schedule::Nemesis {
    let (recorder, clock) = (Arc::clone(&live.recorder), Arc::clone(&live.recorder));
    let (cluster, planned, what) = (
        Arc::clone(&live.faults.cluster),
        Mutex::new(None),
        step.settings.to_string(),
    );
    schedule::Nemesis {
        context: live.faults.clone(),
        sink: Arc::new(move |fault, value| match (value.phase, value.outcome) {
            (FaultPhase::Planned, _) => {
                *lock(&planned) = Some(partita_history::FaultValue {
                    what: what.clone(),
                    ..value
                })
            }
            (FaultPhase::Injected, Some(FaultOutcome::Skipped)) => {}
            _ => {
                if let Some(planned) = lock(&planned).take() {
                    recorder.fault(fault, planned, None);
                }
                recorder.fault(fault, value, Some(&cluster));
            }
        }),
        clock: Arc::new(move || clock.now()),
    }
}
