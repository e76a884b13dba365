//! The faults of a life: which are drawn, and how one runs beside the calls until it has struck.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::Context;
use partita_generator::faults::PlannedFault;
use partita_generator::possible_fault::FaultRole;
use partita_generator::settings::{Settings, Value};
use partita_generator::{Random, failpoints};
use partita_history::{FaultOutcome, FaultPhase};
use partita_nemesis::ProcessState;
use partita_nemesis::fault::{self, Failpoint, Fault};
use partita_nemesis::schedule::{self, ScheduleError};
use rand::RngExt;
use rand::seq::IndexedRandom;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use crate::plan::{self, FaultStep, Plan, Step};
use crate::run::cluster::startup::LiveCluster;
use crate::run::lock;

/// The fault that closes the store cleanly.
const STOP: &str = "stop";
/// Where there are faults, one restart in so many is a clean reopen all the same.
const REOPEN_ONE_IN: u32 = 4;
/// One crash in so many comes between two calls, and the others at a crash point.
const BETWEEN_CALLS_ONE_IN: u32 = 3;
/// Only the end of its life ends a fault's wait, or the time for which it is in force.
const FOR_EVER: Duration = Duration::from_secs(100_000);

fn fails_a_call(fault: &dyn Fault) -> bool {
    fault::roles(fault).contains(&FaultRole::FailedCall)
}

/// The crash that loses most, if it loses anything.
fn power_cut(plan: &Plan) -> Option<&'static dyn Fault> {
    let crashes = plan
        .life_faults()
        .into_iter()
        .filter(|it| it.facts().crash_rank > 0);
    crashes
        .filter(|it| it.facts().needs_disks)
        .min_by_key(|it| it.facts().needs_strict_disks)
}

/// A fault, or none for a clean reopen.
pub(super) fn draw(plan: &Plan, rng: &mut Random) -> Option<FaultStep> {
    let faults = plan.life_faults();
    let weight = |it: &&dyn Fault| if fails_a_call(*it) { 3 } else { 1 };
    let fault = *faults
        .choose_weighted(rng, weight)
        .ok()
        .filter(|_| !rng.random_ratio(1, REOPEN_ONE_IN))?;
    let mut settings = Vec::new();
    if fails_a_call(fault) || plan.has_failpoints_in_lives() && !rng.random_ratio(1, BETWEEN_CALLS_ONE_IN) {
        settings.push((Failpoint::SETTING, Failpoint::any_crash_point().to_string()));
    }
    if fails_a_call(fault) {
        // Each setting is drawn here, so that the step tells all that happened.
        for setting in fault.facts().settings {
            let fault::Allowed::Word(words) = setting.allowed else {
                continue;
            };
            let cuts = |word: &&str| fault::find(word).is_some_and(|it| it.facts().needs_disks);
            let words =
                Vec::from_iter(words.iter().copied().filter(|word| {
                    setting.name != failpoints::THEN || !cuts(word) || power_cut(plan).is_some()
                }));
            let word = words
                .choose_weighted(rng, |word| 1 + u32::from(cuts(word)))
                .ok()?;
            settings.push((setting.name, (*word).to_owned()));
        }
    }
    Some(FaultStep {
        fault: fault.name().to_owned(),
        seed: rng.random::<u32>().into(),
        settings: settings
            .into_iter()
            .map(|(name, text)| (name, Value::Text(text)))
            .collect(),
    })
}

/// A restart during which this fault may strike: the same crash between two calls, or a clean reopen.
pub(super) fn restart_after(aimed: &FaultStep) -> Step {
    match fault::find(&aimed.fault).is_some_and(plan::is_crash)
        && !aimed.seed.is_multiple_of(REOPEN_ONE_IN.into())
    {
        true => Step::Fault(FaultStep {
            settings: Settings::default(),
            ..aimed.clone()
        }),
        false => Step::reopen(),
    }
}

/// The power cut that may follow a kill at a crash point, once the store has been read. What the kill left unsynced is then lost,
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
    stopped.heal(context).await;
    Ok(is_closed)
}

/// A fault that has begun.
pub(super) struct Running {
    pub(super) id: u64,
    /// Whether the node goes on after it has struck, until it is healed.
    pub(super) lasts: bool,
    stop: watch::Sender<bool>,
    task: JoinHandle<Result<(), ScheduleError>>,
}

impl Running {
    /// Returns once the fault counts the node's calls. One without a failpoint is over by then.
    pub(super) async fn begin(live: &LiveCluster, id: u64, step: &FaultStep) -> Running {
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
    pub(super) async fn end(self) -> anyhow::Result<()> {
        self.stop.send_replace(true);
        Ok(self.task.await.context("the nemesis panicked")??)
    }
}

/// Records a fault only if it strikes. Most of those that wait in vain would say nothing but that the life was short.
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
                    recorder.fault(fault, planned, &[]);
                }
                let losses = cluster.take_disk_losses(value.id);
                recorder.fault(fault, value, &losses);
            }
        }),
        clock: Arc::new(move || clock.now()),
    }
}
