//! The load: clients work while faults are injected.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, bail};
use partita_nemesis::schedule::Conductor;
use tokio::sync::watch;

use super::checks::VIOLATION;
use super::checks::invariants::Invariants;
use super::directory;
use super::online_checker::{Alarm, OnlineChecker};
use super::pacing::FaultDriver;
use super::phases::{LiveCluster, Notes, RunContext};
use crate::child::INTERRUPTED;
use crate::plan::OnViolation;

/// Runs the load until the time limit, an interruption, or a violation if the plan says so. When this returns, all faults
/// are healed. Returns the number of the next process.
pub(super) async fn run(
    run: &RunContext<'_>,
    live: &LiveCluster,
    online: &OnlineChecker,
    invariants: Option<&Invariants>,
    notes: &mut Notes,
) -> anyhow::Result<u64> {
    let _lap = run.times.lap("load");
    let cpu_before = cpu();
    let next = under_faults(run, live, online, invariants, notes).await?;
    let spent = (cpu() - cpu_before).as_micros();
    if let Some(each) = spent.checked_div(u128::from(notes.observed.load.invoked)) {
        notes.fact("controller CPU per operation", format!("{each} us"));
    }
    Ok(next)
}

async fn under_faults(
    run: &RunContext<'_>,
    live: &LiveCluster,
    online: &OnlineChecker,
    invariants: Option<&Invariants>,
    notes: &mut Notes,
) -> anyhow::Result<u64> {
    let (recorder, observed) = (&live.recorder, &mut notes.observed);
    let (stop, stopped) = watch::channel(false);
    let mut work = {
        let clients = live.clients.clone();
        tokio::spawn(async move { clients.work(0, &stopped).await })
    };
    let mut nemesis = FaultDriver::start(run, live, conductor(run, live));
    let violated = async {
        let alarm = online.alarm().await;
        match run.plan.on_violation {
            OnViolation::Stop => alarm,
            OnViolation::Continue => std::future::pending().await,
        }
    };
    let broken = async {
        match (invariants, run.plan.on_violation) {
            (Some(invariants), OnViolation::Stop) => invariants.broken().await,
            _ => std::future::pending().await,
        }
    };
    let mut frozen = Ok(());
    let early = tokio::select! {
        () = run.progress.show(recorder) => unreachable!("progress is shown until the load ends"),
        () = nemesis.until_the_end(online) => { observed.ended = "time limit".into(); None }
        () = run.progress.interrupted() => { observed.ended = INTERRUPTED.into(); None }
        () = broken => { observed.ended = VIOLATION.into(); None }
        alarm = violated => {
            // Clients begin nothing new, but faults stay in force until the nodes' state is saved.
            stop.send_replace(true);
            observed.ended = VIOLATION.into();
            frozen = freeze(run, live, &alarm).await;
            None
        }
        // Clients end before they are told to only if something broke.
        ended = &mut work => Some(ended),
    };
    observed.load_seconds = recorder.now() as f64 / 1e9;
    observed.load = recorder.counts();
    stop.send_replace(true);
    let nemesis = nemesis.finish(notes).await;
    let next = match early {
        Some(ended) => ended,
        None => work.await,
    };
    let next = next.context("the clients panicked")??;
    nemesis?;
    frozen?;
    match recorder.broken() {
        Some(error) => bail!("can't write the history: {error}"),
        None => Ok(next),
    }
}

/// Injects faults into the cluster, and records and shows them.
fn conductor(run: &RunContext<'_>, live: &LiveCluster) -> Conductor {
    let (progress, recorder) = (run.progress.clone(), Arc::clone(&live.recorder));
    let clock = Arc::clone(&live.recorder);
    Conductor {
        context: live.faults.clone(),
        sink: Arc::new(move |fault, value| {
            progress.fault(recorder.now(), fault, &value);
            recorder.fault(fault, value);
        }),
        clock: Arc::new(move || clock.now()),
    }
}

/// Saves the state of the nodes while the faults that led to a violation are still in force.
async fn freeze(run: &RunContext<'_>, live: &LiveCluster, alarm: &Alarm) -> anyhow::Result<()> {
    let cluster = &live.faults.cluster;
    let logs = (0..cluster.len()).map(|node| {
        let log = cluster.folder(node).join("node.log");
        let bytes = std::fs::metadata(log).map_or(0, |log| log.len());
        (cluster.name(node).to_owned(), bytes)
    });
    let moment = serde_json::json!({
        "format": partita_reports::run::FORMAT,
        "time": alarm.time,
        "key": alarm.violation.key,
        "position": alarm.violation.position,
        "culprit": alarm.violation.culprit,
        "log_bytes": logs.collect::<BTreeMap<_, _>>(),
        "nodes": live.watch.statuses(&live.recorder).await,
    });
    let text = serde_json::to_string_pretty(&moment)?;
    directory::write(run.directory, "violation.json", &text)
}

/// The processor time that the controller has used so far.
fn cpu() -> Duration {
    use nix::sys::resource::{UsageWho, getrusage};
    let Ok(usage) = getrusage(UsageWho::RUSAGE_SELF) else {
        return Duration::ZERO;
    };
    let time = usage.user_time() + usage.system_time();
    Duration::from_micros(u64::try_from(nix::sys::time::TimeValLike::num_microseconds(&time)).unwrap_or(0))
}
