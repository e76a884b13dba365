//! After the load: all faults are healed, the cluster must serve again, and everything that was used is read once more.
//!
//! Work in flight gets time for [`settling`] before the reads, and a [`second_look`] after them.
//! A system that is eventually consistent gets [`eventual_final_reads`]. At the end, [`replica_catch_up`] records the replicas.

mod eventual_final_reads;
pub(crate) mod replica_catch_up;
mod second_look;
pub(crate) mod settling;

use std::pin::pin;
use std::time::Duration;

use anyhow::bail;
use partita_checker::ObjectLevel;
use partita_generator::pace::Pace;
use partita_history::object;
use partita_nemesis::{fault, schedule};
use partita_stored_run::EndReason;
use partita_stored_run::evidence::recovery_failure::RecoveryFailure;
use partita_stored_run::evidence::{FailedReads, Recovery, Settling};
use partita_workloads::cold_keys::ColdKeys;
use tokio::sync::watch;
use tokio::time::Instant;

use self::eventual_final_reads::Rounds;
use super::cluster::setup::RunContext;
use super::cluster::startup::LiveCluster;
use super::lock;
use super::observe::node_diagnostics;
use super::watchers::online_checker::OnlineChecker;
use crate::judge::violations::causes;
use crate::plan::OnViolation;
use crate::registry::name_lookup::built_in_workload;

/// How often to restart nodes that exited because of what a fault left behind.
const RESTART_EVERY: Duration = Duration::from_secs(1);
/// How often to look whether the cluster serves again.
const TICK: Duration = Duration::from_millis(20);
/// Operations per second after the load.
const FINAL_RATE: f64 = 200.0;
/// How long to wait for the cluster once the run is certainly invalid. A broken cluster would use up every time limit; a
/// working one is done by then, and its reads may explain the violation.
const GRACE: Duration = Duration::from_secs(3);
/// Final reads that are still being answered may take this many times the recovery limit.
const SLOW_FACTOR: u32 = 10;

/// Lets the cluster recover after a load that has `ended` so, and reads everything. `next` is the number of the next process.
pub(super) async fn recover(
    run: &RunContext<'_>,
    live: &LiveCluster,
    online: &OnlineChecker,
    next: u64,
    ended: EndReason,
) -> anyhow::Result<Recovery> {
    let (cluster, mut cut_short) = (&live.faults.cluster, None);
    let remarks = || node_diagnostics::of(cluster, &*live.clients.factory.target);
    if ended != EndReason::Violation && !node_diagnostics::ends_the_run(cluster, &remarks()) {
        tokio::select! {
        biased;
        () = run.clock.abandoned() => cut_short = Some(EndReason::Interrupted),
        recovery = heal_and_read(run, live, online, next) => return recovery,
        }
    }
    cluster.final_heal()?;
    reread_violated_key(run, live, online, next).await?;
    Ok(Recovery::unfinished(cut_short))
}

async fn heal_and_read(
    run: &RunContext<'_>,
    live: &LiveCluster,
    online: &OnlineChecker,
    next: u64,
) -> anyhow::Result<Recovery> {
    let mut violated = pin!(violated(run, live, online));
    let not_ready = tokio::select! {
    biased;
    not_ready = heal(run, live) => not_ready?,
    () = &mut violated => return Ok(Recovery::unfinished(Some(EndReason::Violation))),
    };
    if live.faults.cluster.lacks_member() {
        return Ok(Recovery::unfinished(Some(EndReason::Interrupted)));
    }
    let cold_keys = live.clients.operations.take_cold_keys();
    let (mut recovery, next) = resume_load(run, live, online, next, not_ready).await?;
    let is_hurried = || run.progress.is_interrupted() || is_invalid(run, live, online);
    recovery.settling = settling::settle(run, live, recovery.failures.is_empty(), is_hurried).await?;
    let mut has_settled = false;
    if let Some(Settling::InTime(took) | Settling::Late(took)) = recovery.settling {
        run.facts
            .note("work settled after", format!("{} ms", took.as_millis()));
        has_settled = true;
    }
    recovery.final_reads_began = live.recorder.now();
    let mut recovery = final_reads(run, live, online, next, cold_keys, violated, recovery).await?;
    if (has_settled || recovery.settling.is_none()) && !is_invalid(run, live, online) {
        // No run has so many processes.
        let (began_ns, process) = (recovery.final_reads_began, next + u64::from(u32::MAX));
        let again = second_look::read_again(run, live, began_ns, process, has_settled).await?;
        recovery.settling = again.or(recovery.settling);
    }
    let operations = &live.clients.operations;
    Ok(Recovery {
        served_nodes: lock(&operations.service).served_nodes(),
        has_read_all: operations.failed_reads(FailedReads::is_empty) == Some(true),
        ..recovery
    })
}

/// Whether the run is invalid, however the cluster recovers.
fn is_invalid(run: &RunContext<'_>, live: &LiveCluster, online: &OnlineChecker) -> bool {
    online.is_alarmed() && !causes::may_excuse_answers(&run.plan.known)
        || !live.faults.cluster.unexpected_exits().is_empty()
}

/// With `--on-violation stop`, completes soon after the run is certainly invalid. A shared cluster must recover regardless.
async fn violated(run: &RunContext<'_>, live: &LiveCluster, online: &OnlineChecker) {
    let stops = run.plan.on_violation == OnViolation::Stop && !run.plan.placement.is_attached();
    // In virtual time each look at the nodes is a part of the run, which must be the same whether or not it would stop.
    if !stops && !run.plan.virtual_time {
        return std::future::pending().await;
    }
    let ended = async {
        while live.faults.cluster.unexpected_exits().is_empty() {
            tokio::time::sleep(RESTART_EVERY).await;
        }
    };
    tokio::select! {
        biased;
        _ = online.alarm() => {}
        () = ended => {}
    }
    tokio::time::sleep(GRACE).await;
    if !stops {
        std::future::pending().await
    }
}

/// Heals everything that is not healed yet, and waits until the cluster is healthy. Says why if it is not.
async fn heal(run: &RunContext<'_>, live: &LiveCluster) -> anyhow::Result<Option<RecoveryFailure>> {
    run.progress.phase("recovering");
    let _lap = run.times.lap("recovery");
    let recovering = Instant::now();
    let cluster = &live.faults.cluster;
    cluster.final_heal()?;
    live.launcher.restarter.hurry();
    super::load::nemesis(run, live).repair_lost_majority().await;
    if run.plan.changes_members() {
        let done = fault::restore_members(&live.faults).await;
        run.facts.list("members restored", &done);
        if !done.is_empty() {
            lock(&live.clients.operations.service).disturb(live.recorder.now());
        }
    }
    if cluster.lacks_member() {
        return Ok(None);
    }
    // A node that ended by itself is not started again, so the cluster can't become whole.
    let limit = match cluster.unexpected_exits().is_empty() {
        true => run.target.facts().recovery_limit,
        false => GRACE,
    };
    let not_ready = tokio::select! {
        biased;
        ready = live.status.ready(limit, || None) => ready.err(),
        error = keep_restarting(live) => return Err(error),
    };
    let not_ready = not_ready.map(|why| live.status.not_ready(why));
    // A node that exited by itself is a finding, unless its role allows that. Any other leftover is a failure of the harness.
    let restarts = live.launcher.restarter.count(cluster);
    if let Err(leftovers) = schedule::verify_healed(cluster).await
        && cluster.unexpected_exits().is_empty()
        && restarts.is_some_and(|before| Some(before) == live.launcher.restarter.count(cluster))
    {
        bail!("not everything was healed: {}", leftovers.join("; "));
    }
    let took = recovering.elapsed().as_millis();
    run.facts.note("recovery time", format!("{took} ms"));
    Ok(not_ready)
}

/// Restarts the nodes that exit because of what a fault left behind. Ends only with an error.
async fn keep_restarting(live: &LiveCluster) -> anyhow::Error {
    loop {
        tokio::time::sleep(RESTART_EVERY).await;
        if let Err(error) = live.faults.cluster.restart_excused() {
            return error.into();
        }
    }
}

/// Lets the workload go on until the cluster has done again what it did before the faults, or its time is up. Also returns the
/// number of the next process.
async fn resume_load(
    run: &RunContext<'_>,
    live: &LiveCluster,
    online: &OnlineChecker,
    next: u64,
    not_ready: Option<RecoveryFailure>,
) -> anyhow::Result<(Recovery, u64)> {
    let mut recovery = Recovery {
        failures: Vec::from_iter(not_ready),
        ..Recovery::unfinished(None)
    };
    let operations = &live.clients.operations;
    let service = || lock(&operations.service);
    let overwrites =
        run.workload.object() == object::REGISTER.name && run.workload.functions().contains(&"read");
    // A write would mend a register on which replicas disagree, and a user's own workload may rely on the keys that it chose.
    let would_mend = overwrites && run.plan.models[0].level() == Some(ObjectLevel::Eventual);
    service().end_load(!would_mend && built_in_workload(run.workload.name()).is_some());
    if service().is_restored() || !recovery.failures.is_empty() {
        return Ok((recovery, next));
    }
    let _lap = run.times.lap("resumed load");
    operations.resume(overwrites, Pace::new(run.plan.seed, FINAL_RATE));
    let (began, limit) = (Instant::now(), run.target.facts().recovery_limit);
    // Past the limit, clients go on only until they have tried often enough to rule out chance.
    let has_failed = || began.elapsed() >= limit && !service().open_failures().is_empty();
    let patience = || match is_invalid(run, live, online) {
        true => GRACE,
        false => limit.saturating_add(live.clients.factory.options.timeout.saturating_mul(SLOW_FACTOR)),
    };
    let is_restored = || service().is_restored();
    let decided = async {
        while !is_restored() && !has_failed() && began.elapsed() < patience() {
            tokio::time::sleep(TICK).await;
        }
    };
    let (stop, stopped) = watch::channel(false);
    let mut work = pin!(live.clients.work(next, &stopped));
    tokio::select! {
        biased;
        // All is shown, or the workload has no more operations.
        done = &mut work => return Ok((recovery, done?)),
        error = keep_restarting(live) => return Err(error),
        () = decided => {}
    }
    stop.send_replace(true);
    let next = work.await?;
    let mut failures = service().open_failures();
    if has_failed() {
        recovery.failures = failures;
    } else if !is_restored() {
        if failures.is_empty() {
            failures.push(RecoveryFailure::new(
                "too few operations ended to tell whether it serves again".into(),
            ));
        }
        recovery.unproven = failures;
    }
    Ok((recovery, next))
}

/// If the load was stopped for a violation on a cold key, reads that key at each node. Only that tells a lost write from a stale read.
async fn reread_violated_key(
    run: &RunContext<'_>,
    live: &LiveCluster,
    online: &OnlineChecker,
    next: u64,
) -> anyhow::Result<()> {
    let operations = &live.clients.operations;
    // In virtual time, a run that stops must be the beginning of one that goes on.
    if !run.plan.virtual_time
        && online.is_alarmed()
        && let Some(key) = online.alarm().await.violation.key
        && let Some(cold_keys) = operations.take_cold_keys().and_then(|it| it.only(&key))
    {
        operations.finally(
            cold_keys.final_reads(operations.take_final()),
            Pace::new(run.plan.seed, FINAL_RATE),
        );
        work_for(live, next, GRACE).await?;
    }
    Ok(())
}

/// Lets the clients work until they are done, or for so long. Returns the number of the next process.
async fn work_for(live: &LiveCluster, next: u64, limit: Duration) -> anyhow::Result<u64> {
    let (stop, stopped) = watch::channel(false);
    let mut work = pin!(live.clients.work(next, &stopped));
    if let Ok(done) = tokio::time::timeout(limit, &mut work).await {
        return done;
    }
    stop.send_replace(true);
    work.await
}

/// Why final reads end before all are answered.
enum Unfinished {
    /// Their time is up.
    Late,
    /// They poll, and have waited long enough. Whether the nodes caught up is for the check of the history to say.
    Polled,
    /// The verdict is certain, and no read succeeds.
    Stalled,
    /// The run stops at its first violation.
    Violated,
}

/// Reads everything that was used, until each read is answered, time is up, or `violated` ends.
async fn final_reads(
    run: &RunContext<'_>,
    live: &LiveCluster,
    online: &OnlineChecker,
    mut next: u64,
    cold_keys: Option<ColdKeys>,
    violated: impl Future<Output = ()>,
    mut recovery: Recovery,
) -> anyhow::Result<Recovery> {
    run.progress.phase("final reads");
    let _lap = run.times.lap("final reads");
    let operations = &live.clients.operations;
    let (began, mut generator) = (Instant::now(), operations.take_final());
    let began_ms = live.recorder.now() / 1_000_000;
    run.facts
        .note(partita_stored_run::FINAL_READS_BEGAN, format!("{began_ms} ms"));
    if let Some(cold_keys) = cold_keys {
        operations.finally(
            cold_keys.final_reads(generator),
            Pace::new(run.plan.seed, FINAL_RATE.max(run.plan.rate)),
        );
        operations.test_each_node();
        let is_certain = !recovery.failures.is_empty() || is_invalid(run, live, online);
        let limit = if is_certain {
            GRACE
        } else {
            run.target.facts().recovery_limit
        };
        next = work_for(live, next, limit).await?;
        generator = operations.take_final();
    }
    let is_eventual = run.plan.models[0].level() == Some(ObjectLevel::Eventual);
    let rounds = (is_eventual && !generator.polls())
        .then(|| Rounds::new(&mut *generator, run.plan, live.recorder.counts().invoked));
    match &rounds {
        Some(rounds) => generator = Box::new(rounds.clone()),
        None => recovery.unsettled = None,
    }
    let polls = generator.polls();
    let rate = if polls {
        FINAL_RATE.max(run.plan.rate)
    } else {
        FINAL_RATE
    };
    operations.finally(generator, Pace::new(run.plan.seed, rate));
    let (stop, stopped) = watch::channel(false);
    let limit = run.target.facts().recovery_limit;
    let had_recovered = recovery.failures.is_empty();
    let is_certain = || !had_recovered || is_invalid(run, live, online);
    let succeeded = || operations.failed_reads(|unread| unread.succeeded);
    let period = GRACE.max(live.clients.factory.options.timeout);
    let is_stalled = async || {
        let before = succeeded();
        tokio::time::sleep(period).await;
        before == succeeded()
    };
    let stalled = async { while !(is_stalled().await && is_certain()) {} };
    let mut converged = None;
    let time_is_up = async {
        if let Some(rounds) = &rounds {
            let outcome = converged.insert(eventual_final_reads::wait(run, live, rounds).await);
            return if outcome.is_unread {
                Unfinished::Late
            } else {
                Unfinished::Polled
            };
        }
        // A system that is slow, or has very many keys, has recovered all the same.
        tokio::time::sleep(limit.saturating_sub(period)).await;
        let has_polled = || polls && succeeded() != Some(0);
        while (!is_stalled().await || has_polled()) && began.elapsed() < limit.saturating_mul(SLOW_FACTOR) {}
        if has_polled() {
            Unfinished::Polled
        } else {
            Unfinished::Late
        }
    };
    let mut work = pin!(live.clients.work(next, &stopped));
    let unfinished = tokio::select! {
        biased;
        done = &mut work => return done.map(|_| recovery),
        () = violated => Unfinished::Violated,
        unfinished = time_is_up => unfinished,
        () = stalled => Unfinished::Stalled,
    };
    stop.send_replace(true);
    work.await?;
    let unread = operations.failed_reads(FailedReads::clone).unwrap_or_default();
    if let Some(outcome) = converged {
        recovery.remark = outcome.note;
        run.facts.note("convergence", outcome.description);
        recovery.unsettled = outcome.unsettled;
    }
    let failures = lock(&operations.service).failures_after(began_ms * 1_000_000);
    match unfinished {
        // The rounds have given up a node.
        Unfinished::Polled if had_recovered && recovery.unsettled.is_some() => recovery.failures = failures,
        Unfinished::Polled => {}
        Unfinished::Late if had_recovered => {
            let seconds = began.elapsed().as_secs();
            recovery.failures = vec![RecoveryFailure {
                noticed: Some(began_ms * 1_000_000),
                error: Some(format!("after {seconds} s {}", unread.describe())),
                ..RecoveryFailure::new("reads have failed".into())
            }];
            recovery.failed_reads = Some(unread);
        }
        Unfinished::Late | Unfinished::Stalled => recovery.given_up = Some(unread.describe()),
        Unfinished::Violated => recovery.cut_short = Some(EndReason::Violation),
    }
    Ok(recovery)
}
