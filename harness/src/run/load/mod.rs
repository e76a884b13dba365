//! The load: clients work while faults are injected.
//!
//! [`pacing`] decides when each fault comes.

mod pacing;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use futures_util::future::OptionFuture;
use partita_nemesis::{Cluster, schedule};
use tokio::sync::watch;

use self::pacing::FaultDriver;
use super::checks::online_checker::{Alarm, OnlineChecker};
use super::checks::protocol_invariants::InvariantChecker;
use super::clients::maintenance;
use super::cluster::setup::RunContext;
use super::cluster::startup::LiveCluster;
use super::lock;
use super::observe::assertions::AssertionWatcher;
use super::observe::controller_observations::Observations;
use crate::os::files;
use crate::plan::OnViolation;
use crate::verdict::EndReason;

/// Runs the load until the time limit, an interruption, or a violation if the plan says so. When this returns, all faults
/// are healed. Returns the number of the next process.
pub(super) async fn apply(
    run: &RunContext<'_>,
    live: &LiveCluster,
    online: &OnlineChecker,
    invariants: Option<&InvariantChecker>,
    assertions: &AssertionWatcher,
    observed: &mut Observations,
) -> anyhow::Result<u64> {
    let _lap = run.times.lap("load");
    let cpu_before = cpu();
    let recorder = &live.recorder;
    let (stop, stopped) = watch::channel(false);
    let mut work = {
        let clients = Arc::clone(&live.clients);
        tokio::spawn(async move { clients.work(0, &stopped).await })
    };
    let maintenance = {
        let (plan, directory, stopped) = (run.plan.clone(), run.directory.clone(), stop.subscribe());
        let (clients, recorder) = (Arc::clone(&live.clients), Arc::clone(recorder));
        let has_calls = !plan.maintenance().is_empty();
        has_calls.then(|| {
            tokio::spawn(async move {
                maintenance::work(&plan, &clients.factory, &recorder, &directory, stopped).await
            })
        })
    };
    let mut driver = FaultDriver::start(run, live, nemesis(run, live));
    let stops = run.plan.on_violation == OnViolation::Stop;
    let broken = OptionFuture::from(invariants.map(InvariantChecker::broken));
    let (mut saved, mut early) = (Ok(()), None);
    observed.ended = tokio::select! {
        biased;
        () = run.progress.show(|| (recorder.now(), recorder.counts())) => unreachable!("progress is shown until the load ends"),
        () = driver.until_the_end(online) => EndReason::TimeLimit,
        lost = lost_agent(&live.faults.cluster) => {
            saved = Err(anyhow!(lost));
            EndReason::Unknown
        }
        () = run.progress.interrupted() => EndReason::Interrupted,
        Some(()) = broken, if stops => EndReason::Violation,
        // Its thread is outside the virtual time of Maelstrom's nodes, and would end each run at another moment.
        () = assertions.failed(), if stops && run.virtual_clock.is_none() => EndReason::Violation,
        () = all_exited(&live.faults.cluster), if stops => EndReason::Violation,
        alarm = online.alarm(), if stops => {
            // Clients begin nothing new, but faults stay in force until the nodes' state is saved.
            stop.send_replace(true);
            saved = save_violation(run, live, &alarm).await;
            EndReason::Violation
        }
        // Clients end by themselves only if something broke.
        ended = &mut work => {
            early = Some(ended);
            EndReason::Unknown
        }
    };
    observed.load_seconds = recorder.now() as f64 / 1e9;
    observed.load = recorder.counts();
    stop.send_replace(true);
    let driver = driver.finish(observed).await;
    let next = match early {
        Some(ended) => ended,
        None => work.await,
    };
    let next = next.context("the clients panicked")??;
    if let Some(maintenance) = maintenance {
        let counts = maintenance.await.context("a client panicked")??;
        let lines = counts
            .iter()
            .map(|(call, (all, ok))| format!("{call}: {ok} of {all} ok"));
        observed.list("calls that must change nothing", &Vec::from_iter(lines));
        let failed = counts.iter().filter(|(_, (_, ok))| *ok == 0);
        observed.failed_maintenance = failed.map(|(call, _)| (*call).to_owned()).collect();
        observed.failed_verifies = maintenance::failed_verifies(&run.directory);
    }
    driver?;
    saved?;
    if let Some(error) = recorder.broken() {
        bail!("can't write the history: {error}");
    }
    let spent = (cpu() - cpu_before).as_micros();
    if let Some(each) = spent
        .checked_div(u128::from(observed.load.invoked))
        .filter(|_| !run.is_supervised)
    {
        observed.fact("controller CPU per operation", format!("{each} us"));
    }
    Ok(next)
}

/// Waits until an agent is lost, and says which.
async fn lost_agent(cluster: &Cluster) -> String {
    loop {
        tokio::time::sleep(Duration::from_millis(250)).await;
        if let Some(lost) = cluster.lost_agent() {
            return lost;
        }
    }
}

/// Waits until every node has ended by itself. Clients have nothing more to see then.
async fn all_exited(cluster: &Cluster) {
    let is_down = |node| cluster.status(node).has_ended();
    while cluster.unexpected_exits().len() < cluster.len() || !(0..cluster.len()).all(is_down) {
        tokio::time::sleep(Duration::from_millis(250)).await;
    }
}

/// The nemesis of the cluster, which records and shows each fault.
fn nemesis(run: &RunContext<'_>, live: &LiveCluster) -> schedule::Nemesis {
    let (progress, recorder) = (run.progress.clone(), Arc::clone(&live.recorder));
    let clock = Arc::clone(&live.recorder);
    let service = Arc::clone(&live.clients.operations.service);
    let cluster = Arc::clone(&live.faults.cluster);
    schedule::Nemesis {
        context: live.faults.clone(),
        sink: Arc::new(move |fault, value| {
            progress.fault(recorder.now(), fault, &value);
            lock(&service).note_fault(&value, recorder.now());
            let losses = cluster.take_disk_losses(value.id);
            recorder.fault(fault, value, &losses);
        }),
        clock: Arc::new(move || clock.now()),
    }
}

/// Saves the state of the nodes while the faults that led to a violation are still in force.
async fn save_violation(run: &RunContext<'_>, live: &LiveCluster, alarm: &Alarm) -> anyhow::Result<()> {
    let cluster = &live.faults.cluster;
    let logs = (0..cluster.len()).map(|node| {
        let log = run.deployment.log(cluster, node);
        let bytes = log.and_then(|log| log.metadata().ok()).map_or(0, |log| log.len());
        (cluster.name(node).to_owned(), bytes)
    });
    let moment = serde_json::json!({
        "format": partita_reports::run::FORMAT,
        "time": alarm.time,
        "key": alarm.violation.key,
        "position": alarm.violation.position,
        "culprit": alarm.violation.culprit,
        "log_bytes": logs.collect::<BTreeMap<_, _>>(),
        "nodes": live.status.statuses(&live.recorder).await,
    });
    let text = serde_json::to_string_pretty(&moment)?;
    files::write(&run.directory, "violation.json", &text)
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
