//! The six steps of a run, numbered as in "How data flows" in `docs/internals/architecture.md`. Step 1, the plan, is done.
//!
//! They are the same for every [load] and every [clock](super::clock).

use std::sync::Arc;

use futures_util::future::OptionFuture;
use partita_checker::Verdict;
use partita_nemesis::Cluster;
use partita_reports::run::Summary;
use partita_targets::Remark;
use tokio::task::JoinSet;

use super::checks::online_checker::{OnlineChecker, Tap};
use super::checks::unpromised_kill;
use super::checks::watchers::Watchers;
use super::cluster::recording;
use super::cluster::setup::RunContext;
use super::cluster::startup::{self, LiveCluster};
use super::finish::explanation::PendingExplanation;
use super::finish::offline_checker::OfflineChecker;
use super::finish::{after_verdict, evidence, judgement, last_look, teardown, used_files};
use super::observe::controller_observations::Observations;
use super::observe::phase_timings::PhaseTimer;
use super::observe::resources::Sampling;
use super::observe::{actual_message_latency, hits, node_diagnostics, traffic};
use super::recovery::replica_catch_up;
use super::virtual_time::departures::Departures;
use super::{load, recovery};
use crate::plan::Load;
use crate::verdict::EndReason;
use crate::verdict::secrets::Secrets;

/// Runs the plan and fills in the summary, up to the verdict, and the departures of virtual time.
/// Returns `None` if the run was interrupted before clients began.
///
/// # Errors
/// When the harness failed or the target did not start. No node outlives this call in either case.
pub(crate) async fn execute(
    run: &RunContext<'_>,
    summary: &mut Summary,
    departures: &mut Departures,
) -> anyhow::Result<Option<PendingExplanation>> {
    let mut observed = Observations::default();

    // 2. Hosts and network come up.
    let preparing = run.times.first("preparation");
    let cluster = startup::connect(run, &mut observed).await?;

    // 2. to 5. The cluster is tested. Whatever its nodes do after that is no part of the test.
    let (mut test, mut offline) = (Test::default(), None);
    let steps = async |observed: &mut Observations| {
        let check = |observed: &Observations| offline = Some(OfflineChecker::begin(run, observed));
        test.conduct(run, &cluster, preparing, observed, check).await
    };
    let tested = run
        .clock
        .during(run.surroundings(), &cluster, &mut observed, steps)
        .await;
    *departures = Departures::of(&cluster);
    let writes = cluster.take_traffic().zip(observed.began);
    let recorded = used_files::record_environment(run, &cluster).and(hits::write(
        &run.directory,
        &cluster,
        &mut observed,
    ));
    let exits = teardown::record_exits(run, &cluster, &mut observed)
        .and_then(|()| teardown::record_logged_errors(run, &cluster, &mut observed));
    let online = test.stop_watching(&mut observed).await;
    observed.disturbance = cluster
        .disturbance()
        .or_else(|| run.plan.long_cut_of_containers());

    // 6. The checkers judge the history, and all results join to the worst. Whatever comes of that, the nodes are stopped.
    let judged = async {
        summary.facts.append(&mut observed.facts);
        last_look::check_agents(&cluster)?;
        let (is_tested, (), online) = (tested?, exits.and(recorded)?, online?);
        if !is_tested {
            judgement::untested(run, &observed, summary);
            return Ok(None);
        }
        let offline = offline.unwrap_or_else(|| OfflineChecker::begin(run, &observed))?;
        judgement::judge(run, offline, online, test.tap, &mut observed, summary)
            .await
            .map(Some)
    }
    .await;
    // Naming them takes time, and nobody reads those of a pass.
    if let Some(((writes, origin), began)) =
        writes.filter(|_| summary.verdict == Verdict::Invalid && cluster.len() > 1)
    {
        let secrets = Secrets::of(&after_verdict::verdict_only(&run.directory, summary));
        if let Err(error) = traffic::write(
            &run.directory,
            &cluster,
            writes,
            (began - origin).as_nanos() as i64,
            &secrets,
        ) {
            run.progress.line(&format!("warning: {error:#}"));
        }
    }
    last_look::stop(run, &cluster, test.started, &observed, judged, summary).await
}

/// What steps 2 to 5 leave behind, even if they are cut short.
#[derive(Default)]
pub(super) struct Test {
    watchers: Option<Watchers>,
    started: Option<evidence::Started>,
    pub(super) tap: Option<Tap>,
}

impl Test {
    /// From the start of the nodes to the last read. Returns false if the run was interrupted before clients began.
    pub(super) async fn conduct(
        &mut self,
        run: &RunContext<'_>,
        cluster: &Arc<Cluster>,
        preparing: PhaseTimer,
        observed: &mut Observations,
        on_complete_history: impl FnOnce(&Observations),
    ) -> anyhow::Result<bool> {
        let load = load::of(run.plan);

        // 2. The target starts.
        startup::prepare_hosts(run, cluster, observed)?;
        let (tap, online) = run.clock.online_checker(run.plan)?;
        let watchers = &*self
            .watchers
            .insert(Watchers::start(run.plan, &run.directory, online)?);
        drop(preparing);
        let steps = watchers.invariants.as_ref().map(|it| it.file.clone());
        let Some(live) = LiveCluster::start(run, cluster, tap, steps, load.needs(run.plan), observed).await?
        else {
            return Ok(false);
        };
        let factory = &live.clients.factory;
        self.started = Some((factory.target.clone(), Arc::clone(&factory.nodes)));
        recording::begin(run, &live)?;
        let metrics = live.status.start_recording(&run.directory, &live.recorder);
        // Virtual time waits for a slow machine, and must not depend on it.
        let is_sampled = !run.plan.virtual_time && run.plan.load() == Load::Clients;
        let sampling = is_sampled
            .then(|| Sampling::start(run.plan, &run.directory, cluster, &live.recorder))
            .transpose()?;
        let mut announcing = announce(run, &live, &watchers.online);

        // 3. and 4. Operations are performed while faults are injected. All events go to the history.
        let applied = load.apply(run, &live, watchers, observed).await?;
        run.plan.check_generator()?;

        // 5. All faults are healed, the cluster must serve again, and what the load has left unread is read.
        if let Some(process) = applied.final_reader {
            recover(run, &live, &watchers.online, process, observed).await?;
            run.plan.check_generator()?;
        }
        note_remarks(run, &live, observed)?;
        if let Some(calls) = &live.clients.calls {
            crate::os::files::write(
                &run.directory,
                super::clients::CALLS,
                &serde_json::to_string(calls)?,
            )?;
        }
        unpromised_kill::note(run.plan, &run.directory, cluster, observed)?;
        observed.breakpoint_gap = cluster.breakpoint_gap();
        observed.stalls = hits::stalls(cluster, live.recorder.moment(0).into_std());

        // 6. The history is complete, so it can be checked while the nodes are compared.
        self.tap = live.clients.operations.untap();
        on_complete_history(observed);
        if observed.ended != EndReason::Violation && run.plan.load() == Load::Clients {
            let _lap = run.times.lap("comparison of the nodes");
            let is_alarmed = watchers.online.is_alarmed();
            replica_catch_up::inspect(run, &live, applied.checksums, is_alarmed, observed).await;
        }
        metrics.stop().await?;
        if let Some(sampling) = sampling {
            observed.hindrances = sampling.stop().await?;
        }
        announcing.shutdown().await;
        observed.snapshots_installed = live.status.snapshots_installed();
        recording::finish(run, &live)?;
        Ok(true)
    }

    /// Returns the online checker, which may still be at work, if this process has one.
    pub(super) async fn stop_watching(
        &mut self,
        observed: &mut Observations,
    ) -> anyhow::Result<Option<OnlineChecker>> {
        let finished = self.watchers.take().map(|it| it.finish(observed));
        OptionFuture::from(finished).await.transpose()
    }
}

/// Tells the user at once of trouble with a node, and of a violation.
fn announce(run: &RunContext<'_>, live: &LiveCluster, online: &OnlineChecker) -> JoinSet<()> {
    let (cluster, target) = (
        Arc::clone(&live.faults.cluster),
        live.clients.factory.target.clone(),
    );
    let (alarm, progress, mut tasks) = (online.alarm(), run.progress.clone(), JoinSet::new());
    tasks.spawn(node_diagnostics::watch(
        cluster,
        target,
        progress.clone(),
        run.directory.clone(),
    ));
    tasks.spawn(async move { progress.line(&alarm.await.describe()) });
    tasks
}

async fn recover(
    run: &RunContext<'_>,
    live: &LiveCluster,
    online: &OnlineChecker,
    process: u64,
    observed: &mut Observations,
) -> anyhow::Result<()> {
    let cluster = &live.faults.cluster;
    let remarks = || node_diagnostics::of(cluster, &*live.clients.factory.target);
    observed.unsettled = Some("the run ended before its final reads were done".into());
    if observed.ended != EndReason::Violation && !node_diagnostics::ends_the_run(cluster, &remarks()) {
        tokio::select! {
            biased;
            () = run.clock.abandoned() => observed.ended = EndReason::Interrupted,
            read = recovery::heal_and_read(run, live, online, process, observed) => return read,
        }
    }
    cluster.final_heal()?;
    recovery::reread_violated_key(run, live, online, process).await
}

/// Notes what the target, the restarter and the relay have seen.
fn note_remarks(run: &RunContext<'_>, live: &LiveCluster, observed: &mut Observations) -> anyhow::Result<()> {
    let (cluster, target) = (&live.faults.cluster, &*live.clients.factory.target);
    observed.remarks.extend(node_diagnostics::of(cluster, target));
    let restarted = live.launcher.restarter.describe(cluster);
    observed.remarks.extend(restarted.into_iter().map(Remark::Note));
    if let Some(relay) = cluster.relay() {
        observed.messages = Some(relay.finish().map_err(anyhow::Error::msg)?);
        actual_message_latency::record(run.plan.latency_ms, observed);
    }
    Ok(())
}
