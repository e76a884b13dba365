//! The phases of a run, in order. They are numbered as in "How data flows" in `docs/architecture.md`; step 1, the plan, is done.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use futures_util::future::OptionFuture;
use partita_checker::Verdict;
use partita_history::History;
use partita_nemesis::Cluster;
use partita_reports::run::Summary;
use partita_targets::Relay;
use tokio::task::JoinSet;

use partita_targets::Remark;

use super::checks::online_checker::{self, OnlineChecker, Tap};
use super::checks::protocol_invariants::InvariantChecker;
use super::checks::{self};
use super::cluster::setup::RunContext;
use super::cluster::startup::{self, LiveCluster};
use super::finish::explanation::PendingExplanation;
use super::finish::offline_checker::{CHECK, OfflineChecker};
use super::finish::{after_verdict, crash_choice, evidence, teardown};
use super::observe::assertions::AssertionWatcher;
use super::observe::controller_observations::Observations;
use super::observe::gossip_stats::Figures;
use super::observe::{actual_message_latency, broken_clients, node_diagnostics};
use super::recovery::replica_catch_up;
use super::virtual_servers;
use super::virtual_time::virtual_clock::VirtualClock;
use super::{lives, load, recovery};
use crate::verdict::{self, CheckResults, EndReason};

/// How long the verdict waits for the online checker, which can be far behind when many outcomes are unknown.
const ONLINE_CHECKER_WAIT: Duration = Duration::from_secs(2);
/// The fact that says what it has found.
const ONLINE_CHECKER: &str = "online checker";

/// Runs the plan and fills in the summary, up to the verdict. Returns `None` if the run was interrupted before clients began.
///
/// # Errors
/// When the harness failed or the target did not start. No node outlives this call in either case.
pub(crate) async fn execute(
    run: &RunContext<'_>,
    summary: &mut Summary,
) -> anyhow::Result<Option<PendingExplanation>> {
    let mut observed = Observations::default();

    // 2. Hosts and network come up.
    let preparing = run.times.first("preparation");
    let cluster = startup::prepare_hosts(run, &mut observed).await?;
    let watching = (!run.is_supervisor()).then(|| Watchers::start(run)).transpose()?;
    let (tap, watchers) = watching.unzip();
    drop(preparing);

    // 2. to 5. The cluster is tested. Whatever its nodes do after that is no part of the test.
    let mut started = None;
    let tested = async {
        match tap.zip(watchers.as_ref()) {
            Some((tap, watchers)) => test(run, &cluster, tap, watchers, &mut started, &mut observed).await,
            None => Ok(virtual_servers::supervise(run, &cluster, &mut observed)?.then(Tested::default)),
        }
    };
    let tested = match &run.virtual_clock {
        Some(clock) => clock.during(&cluster, &run.progress, tested).await,
        None => tested.await,
    };
    if run.plan.until.is_some() {
        // The relay's logs are complete only then.
        let _ = cluster.relay().map(Relay::finish);
    }
    let exits = teardown::record_exits(run, &cluster, &mut observed);
    let online = OptionFuture::from(watchers.map(|it| it.finish(&mut observed))).await;
    let disturbance = cluster
        .disturbance()
        .or_else(|| run.plan.long_cut_of_containers());
    let has_agents = || cluster.lost_agent().map_or(Ok(()), |lost| Err(anyhow!(lost)));

    // 6. The checkers judge the history, and all results join to the worst.
    let mut judged = async {
        summary.facts.append(&mut observed.facts);
        has_agents()?;
        let tested = tested?;
        exits?;
        let online = online.transpose()?;
        let Some(Tested { tap, offline }) = tested else {
            let mut results = not_begun();
            if let Some(until) = run.plan.until {
                results.not_exercised = vec![format!("the run was stopped at {until}, as was asked")];
                summary.time_zero_us = observed.time_zero_us;
            }
            verdict::decide(summary, &History::default(), results);
            return Ok(None);
        };
        let offline = offline.map_or_else(|| OfflineChecker::begin(run, &observed), Ok)?;
        judge(run, offline, online, tap, &mut observed, summary)
            .await
            .map(Some)
    }
    .await;

    // Whatever came of that, the nodes are stopped. They were idle until now, because only the verdict tells whether anyone
    // will want to look into them.
    let (mut crashes, mut diagnostics) = (Vec::new(), Vec::new());
    if judged.is_err() || !after_verdict::is_plain_pass(summary) {
        let pending = judged.as_mut().ok().and_then(Option::as_mut);
        let kept = crash_choice::keep(&cluster, observed.began, summary, pending);
        crashes = tokio::time::timeout(evidence::LIMIT, kept)
            .await
            .unwrap_or_default();
        diagnostics = evidence::collect(run, &cluster, started).await;
    }
    let stopped = teardown::stop_nodes(run, &cluster).await;
    if let Err(error) = evidence::save(&cluster, &diagnostics, &crashes, summary) {
        run.progress.line(&format!("warning: {error:#}"));
    }
    has_agents()?;
    let pending = judged?;
    stopped?;
    let has_anomaly = summary.checks.iter().any(|check| !check.anomalies.is_empty());
    if summary.verdict == Verdict::Invalid
        && !has_anomaly
        && let Some(why) = disturbance
    {
        bail!("{}; but the system may not be to blame: {why}", summary.reason);
    }
    Ok(pending)
}

/// The part of [`execute`] that falls to the controller of [servers in virtual time](virtual_servers): steps 2 to 5. Returns false if the run
/// was interrupted before clients began.
pub(crate) async fn control(run: &RunContext<'_>, observed: &mut Observations) -> anyhow::Result<bool> {
    let cluster = startup::prepare_hosts(run, observed).await?;
    let (tap, watchers) = Watchers::start(run)?;
    let tested = test(run, &cluster, tap, &watchers, &mut None, observed).await?;
    let online = watchers.finish(observed).await?;
    let Some(Tested { tap, .. }) = tested else {
        return Ok(false);
    };
    observed.fact(
        ONLINE_CHECKER,
        online.finish(tap, ONLINE_CHECKER_WAIT).await?.describe(),
    );
    Ok(true)
}

/// The checkers that follow a test while it goes on.
struct Watchers {
    online: OnlineChecker,
    invariants: Option<InvariantChecker>,
    assertions: AssertionWatcher,
}

impl Watchers {
    fn start(run: &RunContext<'_>) -> anyhow::Result<(Tap, Watchers)> {
        let (plan, directory) = (run.plan, &run.directory);
        let (tap, online) = online_checker::start(plan.models[0], &plan.checker_options(), plan.virtual_time)
            .context("can't start the online checker's thread")?;
        let watchers = Watchers {
            online,
            invariants: InvariantChecker::start(plan, directory)?,
            assertions: AssertionWatcher::start(plan, directory)?,
        };
        Ok((tap, watchers))
    }

    /// Notes what two of them have found. The online checker may still be at work.
    async fn finish(self, observed: &mut Observations) -> anyhow::Result<OnlineChecker> {
        let invariants = OptionFuture::from(self.invariants.map(InvariantChecker::finish)).await;
        observed.invariants = invariants.transpose()?;
        let failed = self.assertions.failed_at().zip(observed.began);
        observed.assertion_failed_ns =
            failed.and_then(|(at, began)| at.saturating_duration_since(began).as_nanos().try_into().ok());
        observed.assertions = self.assertions.finish().await?;
        Ok(self.online)
    }
}

/// What a test leaves to its verdict, beside its history.
#[derive(Default)]
struct Tested {
    tap: Option<Tap>,
    /// It is already at work, unless another process has the verdict.
    offline: Option<OfflineChecker>,
}

/// From the start of the nodes to the last read. Returns `None` if the run was interrupted before clients began.
async fn test(
    run: &RunContext<'_>,
    cluster: &Arc<Cluster>,
    tap: Tap,
    watchers: &Watchers,
    started: &mut Option<evidence::Started>,
    observed: &mut Observations,
) -> anyhow::Result<Option<Tested>> {
    let (online, invariants, assertions) = (
        &watchers.online,
        watchers.invariants.as_ref(),
        &watchers.assertions,
    );
    // 2. The target starts.
    let steps = invariants.map(|invariants| invariants.file.clone());
    let Some(live) = LiveCluster::start(run, cluster, tap, steps, observed).await? else {
        return Ok(None);
    };
    let metrics = live.status.start_recording(&run.directory, &live.recorder);
    let (alarm, progress) = (online.alarm(), run.progress.clone());
    let mut announcing = JoinSet::new();
    let target = live.clients.factory.target.clone();
    *started = Some((target.clone(), Arc::clone(&live.clients.factory.nodes)));
    announcing.spawn(node_diagnostics::watch(
        Arc::clone(cluster),
        target,
        progress.clone(),
    ));
    announcing.spawn(async move { progress.line(&alarm.await.describe()) });

    // 3. and 4. Clients work while the nemesis injects faults. All events go to the history and to the online checker.
    let mut checksums = None;
    let remarks = || node_diagnostics::of(cluster, &*live.clients.factory.target);
    if run.plan.has_lives() {
        // 5. is a part of each life.
        lives::apply(run, &live, observed).await?;
    } else {
        let next_process = tokio::select! {
            biased;
            next = load::apply(run, &live, online, invariants, assertions, observed) => next?,
            never = async {
                replica_catch_up::follow_checksums(run, &live, &mut checksums).await;
                std::future::pending().await
            } => never,
        };
        run.plan.check_generator()?;

        // 5. All faults are healed, the cluster must serve again, and everything that was used is read once more.
        observed.unsettled = Some("the run ended before its final reads were done".into());
        if observed.ended == EndReason::Violation || node_diagnostics::ends_the_run(cluster, &remarks()) {
            cluster.final_heal()?;
        } else {
            let abandoned = OptionFuture::from(run.virtual_clock.as_ref().map(VirtualClock::abandoned));
            tokio::select! {
                biased;
                Some(()) = abandoned => {
                    observed.ended = EndReason::Interrupted;
                    cluster.final_heal()?;
                }
                read = recovery::heal_and_read(run, &live, online, next_process, observed) => read?,
            }
        }
    }
    run.plan.check_generator()?;
    observed.remarks.extend(remarks());
    let restarted = live.launcher.restarter.describe(cluster, 1);
    observed.remarks.extend(restarted.into_iter().map(Remark::Note));
    if let Some(relay) = cluster.relay() {
        observed.messages = Some(relay.finish().map_err(anyhow::Error::msg)?);
        actual_message_latency::record(run.plan.latency_ms, observed);
    }

    // 6. The history is complete, so it is checked while the nodes are compared.
    let tap = live.clients.operations.untap();
    let offline = (!run.is_supervised)
        .then(|| OfflineChecker::begin(run, observed))
        .transpose()?;
    if observed.ended != EndReason::Violation {
        let _lap = run.times.lap("comparison of the nodes");
        let is_invalid = recovery::is_invalid(&live, online);
        replica_catch_up::inspect(run, &live, checksums, is_invalid, observed).await;
    }
    metrics.stop().await?;
    announcing.shutdown().await;
    observed.snapshots_installed = live.status.snapshots_installed();
    observed.leaders = live
        .status
        .check_leaders(|node| run.deployment.log(cluster, node))?;
    Ok(Some(Tested { tap, offline }))
}

/// Waits for both checkers, and puts the verdict into the summary.
async fn judge(
    run: &RunContext<'_>,
    offline: OfflineChecker,
    online: Option<OnlineChecker>,
    tap: Option<Tap>,
    observed: &mut Observations,
    summary: &mut Summary,
) -> anyhow::Result<PendingExplanation> {
    run.progress.phase("checking");
    let offline = offline.judged().await?;
    let online = OptionFuture::from(online.map(|it| it.finish(tap, ONLINE_CHECKER_WAIT))).await;
    let online = online.transpose()?;
    if let Some(check) = run.times.phases().iter().find(|phase| phase.name == CHECK) {
        summary
            .facts
            .insert("checker time".into(), format!("{} ms", check.ms));
    }
    (summary.facts).extend(online.as_ref().map(|it| (ONLINE_CHECKER.into(), it.describe())));
    let online = online.unwrap_or_default();
    let agreed = online.agree(&offline.analyses[0]);
    observed.figures = Figures::of(
        run.plan,
        &offline.history,
        observed.load.invoked,
        observed.messages,
        offline.stable_latency,
    );
    if let Some(figures) = &observed.figures {
        figures.write(&run.directory)?;
        summary.facts.extend(figures.facts());
    }
    checks::judge(summary, run.plan, &offline.history, observed, offline.analyses);
    broken_clients::diagnose(summary, run.plan, &offline.history, observed, &run.directory);
    agreed?;
    drop(offline.waiting);
    Ok(PendingExplanation {
        history: offline.history,
        explained: offline.explained,
        online,
    })
}

/// The results of a run that was interrupted before its load began.
pub(super) fn not_begun() -> CheckResults {
    CheckResults {
        ended: EndReason::Interrupted,
        not_exercised: vec!["the run was interrupted while its nodes started".into()],
        ..CheckResults::default()
    }
}
