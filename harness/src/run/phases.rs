//! The six steps of a run, numbered as in "How data flows" in `docs/internals/architecture.md`. Step 1, the plan, is done.
//!
//! They are the same for every [load] and every [clock](super::clock). Steps 2 to 5 only record, and each returns what it has seen.

use std::sync::Arc;

use futures_util::future::OptionFuture;
use partita_checker::Verdict;
use partita_nemesis::Cluster;
use partita_stored_run::EndReason;
use partita_stored_run::evidence::{Nodes, Watched};
use partita_targets::Remark;
use tokio::task::JoinSet;

use super::cluster::recording;
use super::cluster::setup::RunContext;
use super::cluster::startup::{self, LiveCluster};
use super::finish::conclusion::Ran;
use super::finish::judging::{self, Judging};
use super::finish::{diagnostics, last_look, store_evidence, teardown, used_files};
use super::observe::empty_disk;
use super::observe::exits::EarlyRecord;
use super::observe::phase_timings::PhaseTimer;
use super::observe::resources::{HostStalls, Sampling};
use super::observe::seen::{Seen, TimeZero};
use super::observe::{hits, node_diagnostics, traffic};
use super::recovery::replica_catch_up;
use super::virtual_time::departures::Departures;
use super::watchers::Watchers;
use super::watchers::online_checker::{OnlineChecker, Tap};
use super::{load, recovery};
use crate::judge;
use crate::judge::violations::causes;
use crate::plan::Load;

/// Runs the plan, up to the verdict. No node outlives this call.
pub(crate) async fn execute(run: &RunContext<'_>) -> Ran {
    // 2. Hosts and network come up.
    let preparing = run.times.first("preparation");
    let connected = async {
        store_evidence::begin(run)?;
        startup::connect(run).await
    };
    let cluster = match connected.await {
        Ok(cluster) => cluster,
        Err(error) => {
            return Ran {
                summary: run.identity(None).into(),
                judging: Err(error),
                departures: Departures::default(),
            };
        }
    };

    // 2. to 5. The cluster is tested. Whatever its nodes do after that is no part of the test.
    let mut test = Test::default();
    let steps = test.conduct(run, &cluster, preparing);
    let (seen, clocks_zero) = run.clock.during(run.clock_context(), &cluster, steps).await;
    let zero = clocks_zero.or(test.zero);
    // In virtual time, another process has saved the values.
    partita_stored_run::secrets::recall(&run.directory);
    let departures = Departures::of(&cluster);
    let writes = cluster.take_traffic().zip(zero);
    let stalls = seen.iter().flatten().flat_map(|it| it.stalls.clone()).collect();
    let recorded = used_files::record_environment(run, &cluster).and(hits::write(
        &run.directory,
        &cluster,
        stalls,
        zero,
    ));
    let ends = teardown::record_ends(run, &cluster, zero, seen.as_ref().ok().and_then(Option::as_ref));
    let watched = test.stop_watching().await;

    // 6. The evidence is stored, and the judge reads it. Whatever comes of that, the nodes are stopped.
    let judging = async {
        last_look::check_agents(&cluster)?;
        let (seen, (), (), watched) = (seen?, ends?, recorded?, watched?);
        let Some(mut seen) = seen else { return Ok(None) };
        let (online, watched) = watched.unzip();
        seen.watched = watched.unwrap_or(seen.watched);
        run.progress.phase("checking");
        let _lap = run.times.lap("verdict");
        let history = store_evidence::store(run, &cluster, zero, seen)?;
        judging::begin(run, history, online, test.tap).await.map(Some)
    };
    let judging = judging.await;
    let summary = match (&judging, run.plan.until) {
        (Ok(Some(judging)), _) => judging.verdict.summary.clone(),
        (Ok(None), Some(until)) => judge::untested(
            run.identity(zero),
            format!("the run was stopped at {until}, as was asked"),
        ),
        (Ok(None), None) => judge::untested(
            run.identity(zero),
            "the run was interrupted while its nodes started".into(),
        ),
        (Err(_), _) => run.identity(zero).into(),
    };
    // Naming them takes time, and nobody reads those of a pass.
    if let Some(((writes, origin), zero)) =
        writes.filter(|_| summary.verdict == Verdict::Invalid && cluster.len() > 1)
    {
        let offset = (zero.instant - origin).as_nanos() as i64;
        if let Err(error) = traffic::write(&run.directory, &cluster, writes, offset) {
            run.progress.line(&format!("warning: {error:#}"));
        }
    }
    let judging = judging.and_then(|it| it.map(Judging::agreed).transpose());
    let judging = last_look::stop(run, &cluster, test.started, zero, judging, &summary).await;
    Ran {
        summary,
        judging,
        departures,
    }
}

/// What steps 2 to 5 leave behind, even if they are cut short.
#[derive(Default)]
pub(super) struct Test {
    watchers: Option<Watchers>,
    started: Option<diagnostics::Started>,
    pub(super) zero: Option<TimeZero>,
    pub(super) tap: Option<Tap>,
}

impl Test {
    /// From the start of the nodes to the last read. Returns `None` if the run was interrupted before clients began.
    pub(super) async fn conduct(
        &mut self,
        run: &RunContext<'_>,
        cluster: &Arc<Cluster>,
        preparing: PhaseTimer,
    ) -> anyhow::Result<Option<Seen>> {
        let load = load::of(run.plan);
        // 2. The target starts.
        startup::prepare_hosts(run, cluster)?;
        let (tap, online) = run.clock.online_checker(run.plan)?;
        let watchers = &*self
            .watchers
            .insert(Watchers::start(run.plan, &run.directory, online)?);
        drop(preparing);
        let steps = watchers.invariants.as_ref().map(|it| it.file.clone());
        let Some(live) = LiveCluster::start(run, cluster, tap, steps, load.needs(run.plan)).await? else {
            return Ok(None);
        };
        let factory = &live.clients.factory;
        self.zero = Some(live.zero);
        self.started = Some((factory.target.clone(), Arc::clone(&factory.nodes)));
        recording::begin(run, &live)?;
        let metrics = live.status.start_recording(&run.directory, &live.recorder);
        // Virtual time waits for a slow machine, and must not depend on it.
        let is_sampled = !run.plan.virtual_time && run.plan.load() == Load::Clients;
        let sampling = is_sampled
            .then(|| Sampling::start(run.plan, &run.directory, cluster, &live.recorder))
            .transpose()?;
        let mut announcing = announce(run, &live, &watchers.online);

        let watches_data = is_sampled && run.plan.placement.is_local() && !run.plan.disk_faults().is_empty();
        let data = || empty_disk::small_files((0..cluster.len()).map(|it| cluster.data(it)).collect());
        let data_before = watches_data.then(data).flatten();

        // 3. and 4. Operations are performed while faults are injected. All events go to the history.
        let applied = load.apply(run, &live, watchers).await?;
        run.plan.check_generator()?;

        // 5. All faults are healed, the cluster must serve again, and what the load has left unread is read.
        let mut recovery = applied.recovery;
        if let Some(process) = applied.final_reader {
            recovery = recovery::recover(run, &live, &watchers.online, process, applied.load.ended).await?;
            run.plan.check_generator()?;
        }
        if let Some(text) = super::cluster::stray_files::find(run, &live.launcher, cluster) {
            run.facts.set(|it| it.stray_files = Some(text));
        }
        let mut remarks = node_diagnostics::of(cluster, &*factory.target);
        remarks.extend(
            live.launcher
                .restarter
                .describe(cluster)
                .into_iter()
                .map(Remark::Note),
        );
        let messages = cluster.relay().map(|relay| relay.finish());
        let nodes = Nodes {
            large_values: live.large_values.clone(),
            remarks,
            messages: messages.transpose().map_err(anyhow::Error::msg)?,
            has_unchanged_data: data_before.is_some() && data_before == data(),
            breakpoint_gap: cluster.breakpoint_gap(),
            ..Nodes::default()
        };
        if let Some(calls) = &live.clients.calls {
            let text = serde_json::to_string(calls)?;
            crate::os::files::write(&run.directory, super::clients::CALLS, &text)?;
        }
        teardown::record_unpromised_kill(run, cluster, live.zero)?;
        let stalls = hits::stalls(cluster, live.zero.instant);

        self.tap = live.clients.operations.untap();
        let ended = recovery.cut_short.unwrap_or(applied.load.ended);
        if ended != EndReason::Violation && run.plan.load() == Load::Clients {
            let _lap = run.times.lap("comparison of the nodes");
            let is_alarmed = watchers.online.is_alarmed() && !causes::may_excuse_answers(&run.plan.known);
            recovery = replica_catch_up::inspect(run, &live, applied.checksums, is_alarmed, recovery).await;
        }
        metrics.stop().await?;
        let host_stalls = match sampling {
            Some(sampling) => sampling.stop().await?,
            None => HostStalls::default(),
        };
        announcing.shutdown().await;
        let nodes = Nodes {
            snapshots_installed: live.status.snapshots_installed(),
            drawn_groups: live.status.drawn_groups(),
            standstills: host_stalls.standstills.clone(),
            ..nodes
        };
        recording::finish(run, &live)?;
        Ok(Some(Seen {
            load: applied.load,
            recovery,
            nodes,
            watched: Watched::default(),
            host_stalls,
            stalls,
        }))
    }

    /// If this process has watchers: the online checker, which may still be at work, and what the others have found.
    pub(super) async fn stop_watching(&mut self) -> anyhow::Result<Option<(OnlineChecker, Watched)>> {
        let finished = self.watchers.take().map(|it| it.finish(self.zero));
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
    let record = EarlyRecord {
        run: run.directory.clone(),
        zero: live.zero,
        must_not_kill: (0..cluster.len()).map(|it| run.plan.must_not_kill(it)).collect(),
    };
    tasks.spawn(node_diagnostics::watch(cluster, target, progress.clone(), record));
    tasks.spawn(async move { progress.line(&alarm.await.describe()) });
    tasks
}
