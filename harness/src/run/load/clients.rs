//! The usual load: clients work while the faults of a schedule are injected.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use futures_util::future::{LocalBoxFuture, OptionFuture};
use partita_nemesis::Cluster;
use partita_stored_run::evidence::Load;
use partita_stored_run::{EndReason, RunFile};
use tokio::sync::watch;

use super::node_events::NodeEvents;
use super::pacing::FaultDriver;
use super::{Applied, RunLoad};
use crate::plan::{OnViolation, Plan};
use crate::run::clients::{maintenance, probes};
use crate::run::cluster::nemesis::nemesis;
use crate::run::cluster::setup::RunContext;
use crate::run::cluster::startup::{LiveCluster, Needs};
use crate::run::lock;
use crate::run::recovery::replica_catch_up;
use crate::run::watchers::Watchers;
use crate::run::watchers::online_checker::Alarm;
use crate::run::watchers::protocol_invariants::InvariantChecker;

pub(super) struct Clients;

impl RunLoad for Clients {
    fn needs(&self, plan: &Plan) -> Needs {
        Needs {
            clients: plan.concurrency,
            first_data: false,
        }
    }

    fn apply<'a>(
        &self,
        run: &'a RunContext<'_>,
        live: &'a LiveCluster,
        watchers: &'a Watchers,
    ) -> LocalBoxFuture<'a, anyhow::Result<Applied>> {
        Box::pin(async move {
            let mut checksums = None;
            let (load, next_process) = tokio::select! {
                biased;
                next = work_under_faults(run, live, watchers) => next?,
                never = async {
                    tokio::join!(replica_catch_up::follow_checksums(run, live, &mut checksums), follow_leaders_and_snapshots(run, live));
                    std::future::pending().await
                } => never,
            };
            Ok(Applied {
                load,
                final_reader: Some(next_process),
                checksums,
                ..Applied::default()
            })
        })
    }
}

/// Runs the clients under the faults. Returns the load, and the number of the next process.
async fn work_under_faults(
    run: &RunContext<'_>,
    live: &LiveCluster,
    watchers: &Watchers,
) -> anyhow::Result<(Load, u64)> {
    let _lap = run.times.lap("load");
    let cpu_before = cpu();
    let do_clients_begin_at_home = lock(&live.clients.ready)
        .values()
        .all(|it| it.asks_its_own_node());
    let (recorder, online) = (&live.recorder, &watchers.online);
    let mut events = NodeEvents::of(run, live).context("can't follow the nodes' events")?;
    let (stop, stopped) = watch::channel(false);
    let mut work = {
        let (clients, awaits_late_answers) = (Arc::clone(&live.clients), run.plan.awaits_late_answers());
        tokio::spawn(async move { clients.make_load(awaits_late_answers, &stopped).await })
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
    let broken = OptionFuture::from(watchers.invariants.as_ref().map(InvariantChecker::broken));
    let traced = OptionFuture::from(events.as_mut().map(|it| it.follow(stops)));
    // In virtual time each look at the nodes is a part of the run, which must be the same whether or not it would stop.
    let exited = async {
        all_exited(&live.faults.cluster).await;
        if !stops {
            std::future::pending().await
        }
    };
    let (mut saved, mut early, mut stopped_at) = (Ok(()), None, None);
    let ended = tokio::select! {
        biased;
        () = run.progress.show(|| (recorder.now(), recorder.counts())) => unreachable!("progress is shown until the load ends"),
        () = driver.until_the_end(online) => EndReason::TimeLimit,
        lost = lost_agent(&live.faults.cluster) => {
            saved = Err(anyhow!(lost));
            EndReason::Unknown
        }
        Err(error) = probes::run(run.plan, &live.clients, recorder, live.status.groups().len()) => {
            saved = Err(error);
            EndReason::Unknown
        }
        () = run.progress.interrupted() => EndReason::Interrupted,
        Some(()) = broken, if stops => EndReason::Violation,
        Some(followed) = traced => {
            saved = followed.context("can't follow the nodes' events");
            if saved.is_ok() { EndReason::Violation } else { EndReason::Unknown }
        }
        () = run.clock.hear(watchers.assertions.failed()), if stops => EndReason::Violation,
        () = exited, if stops || run.plan.virtual_time => EndReason::Violation,
        alarm = online.alarm(), if stops => {
            // Clients begin nothing new, but faults stay in force until the nodes' state is saved.
            stop.send_replace(true);
            stopped_at = Some(recorder.now());
            saved = save_violation(run, live, &alarm).await;
            EndReason::Violation
        }
        // Clients end by themselves only if something broke.
        ended = &mut work => {
            early = Some(ended);
            EndReason::Unknown
        }
    };
    if ended != EndReason::TimeLimit {
        live.faults.cluster.cut_short();
    }
    let now = recorder.now();
    let stopped_at = stopped_at.unwrap_or(now);
    run.facts.note(
        partita_stored_run::LOAD_ENDED,
        format!("{} ms", stopped_at.div_ceil(1_000_000)),
    );
    let counts = recorder.counts();
    let mut load = Load {
        ended,
        stopped_at: Some(stopped_at),
        seconds: now as f64 / 1e9,
        invoked: counts.invoked,
        ok: counts.ok,
        do_clients_begin_at_home,
        ..Load::default()
    };
    events.into_iter().for_each(NodeEvents::finish);
    stop.send_replace(true);
    let driver = driver.finish().await;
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
        run.facts
            .list("calls that must change nothing", &Vec::from_iter(lines));
        let failed = counts.iter().filter(|(_, (_, ok))| *ok == 0);
        load.failed_maintenance = failed.map(|(call, _)| (*call).to_owned()).collect();
        load.failed_verifies = maintenance::failed_verifies(&run.directory);
    }
    load.lowered_rate = driver?;
    saved?;
    if let Some(why) = &lock(&live.launcher.rewinds).failure {
        bail!("a step of a procedure has failed, and no cluster is left: {why}");
    }
    if let Some(error) = recorder.broken() {
        bail!("can't write the history: {error}");
    }
    let spent = (cpu() - cpu_before).as_micros();
    if let Some(each) = spent.checked_div(u128::from(load.invoked)) {
        run.clock
            .note_cost(&run.facts, "controller CPU per operation", format!("{each} us"));
    }
    Ok((load, next))
}

/// Has the cold keys read at each node that becomes the leader, or installs a snapshot. The reactions learn of leaders, too.
async fn follow_leaders_and_snapshots(run: &RunContext<'_>, live: &LiveCluster) {
    let mut before = vec![(false, None); run.plan.nodes.len()];
    let reactions = || lock(&live.clients.operations.reactions);
    while run.plan.most_cold_keys().is_some() || !reactions().is_empty() {
        tokio::time::sleep(Duration::from_millis(100)).await;
        for ((status, before), name) in live
            .status
            .latest()
            .into_iter()
            .zip(&mut before)
            .zip(&run.plan.nodes)
        {
            let Some(status) = status else { continue };
            let now = (status.role == "leader", status.snapshots_installed);
            if now.0 {
                reactions().note_leader(name);
            }
            if now.0 && !before.0 || now.1 > before.1 {
                live.clients.operations.read_cold_keys_at(name);
            }
            *before = now;
        }
    }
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

/// Saves the state of the nodes while the faults that led to a violation are still in force.
async fn save_violation(run: &RunContext<'_>, live: &LiveCluster, alarm: &Alarm) -> anyhow::Result<()> {
    let cluster = &live.faults.cluster;
    let logs = (0..cluster.len()).map(|node| {
        let log = run.deployment.log(cluster, node);
        let bytes = log.and_then(|log| log.metadata().ok()).map_or(0, |log| log.len());
        (cluster.name(node).to_owned(), bytes)
    });
    let moment = serde_json::json!({
        "format": partita_stored_run::FORMAT,
        "time": alarm.time,
        "key": alarm.violation.key,
        "position": alarm.violation.position,
        "culprit": alarm.violation.culprit,
        "log_bytes": logs.collect::<BTreeMap<_, _>>(),
        "nodes": live.status.statuses(&live.recorder).await,
    });
    let text = serde_json::to_string_pretty(&moment)?;
    Ok(RunFile::Violation.write(&run.directory, text)?)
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
