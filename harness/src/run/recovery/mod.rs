//! After the load: all faults are healed, the cluster must serve again, and everything that was used is read once more.
//!
//! The cluster must first become ready, in [`healing`]. Work in flight gets time for [`settling`] before the reads, and a [`second_look`] after them.
//! A system that is eventually consistent gets [`eventual_final_reads`], and [`late_or_lost`] waits for one that is sequentially consistent.
//! At the end, [`replica_catch_up`] records the replicas.

mod eventual_final_reads;
mod healing;
mod late_or_lost;
mod patience;
pub(crate) mod replica_catch_up;
mod second_look;
pub(crate) mod settling;

use std::pin::pin;
use std::time::Duration;

use partita_checker::ObjectLevel;
use partita_generator::pace::Pace;
use partita_history::object;
use partita_stored_run::EndReason;
use partita_stored_run::evidence::recovery_failure::{RecoveryCause, RecoveryFailure};
use partita_stored_run::evidence::{FailedReads, Recovery, Settling};
use partita_workloads::cold_keys::ColdKeys;
use tokio::sync::watch;
use tokio::time::Instant;

use self::eventual_final_reads::Rounds;
use self::healing::Healed;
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
    let healed = tokio::select! {
    biased;
    healed = healing::heal(run, live) => healed?,
    () = &mut violated => return Ok(Recovery::unfinished(Some(EndReason::Violation))),
    };
    let Healed::With(not_ready) = healed else {
        return Ok(overdue());
    };
    if live.faults.cluster.lacks_member() {
        return Ok(Recovery::unfinished(Some(EndReason::Interrupted)));
    }
    let cold_keys = live.clients.operations.take_cold_keys();
    let (mut recovery, mut next) = resume_load(run, live, online, next, not_ready).await?;
    // Nothing can be read of data that is gone.
    if recovery.is_data_gone() || recovery.is_overdue {
        return Ok(recovery);
    }
    let operations = &live.clients.operations;
    // The reads before the resumed load have shown a loss.
    if recovery.final_reads_began > 0 {
        recovery.served_nodes = lock(&operations.service).served_nodes();
        return Ok(recovery);
    }
    let is_hurried = || run.progress.is_interrupted() || is_invalid(run, live, online);
    recovery.settling = settling::settle(run, live, recovery.failures.is_empty(), is_hurried).await?;
    let mut has_settled = false;
    if let Some(Settling::InTime(took) | Settling::Late(took)) = recovery.settling {
        run.facts
            .note("work settled after", format!("{} ms", took.as_millis()));
        has_settled = true;
    }
    recovery.final_reads_began = live.recorder.now();
    let mut recovery = final_reads(run, live, online, &mut next, cold_keys, violated, recovery).await?;
    recovery.has_read_all = operations.failed_reads(FailedReads::is_empty) == Some(true);
    let has_recovered = recovery.failures.is_empty() && recovery.cut_short.is_none();
    if late_or_lost::applies(run) && has_recovered {
        late_or_lost::read_again(run, live, &mut next, &mut recovery).await?;
    }
    if (has_settled || recovery.settling.is_none()) && !is_invalid(run, live, online) {
        // No run has so many processes.
        let (began_ns, process) = (recovery.final_reads_began, next + u64::from(u32::MAX));
        let again = second_look::read_again(run, live, began_ns, process, has_settled).await?;
        recovery.settling = again.or(recovery.settling);
    }
    recovery.failures.iter_mut().for_each(|it| explain(run, live, it));
    recovery.served_nodes = lock(&operations.service).served_nodes();
    Ok(recovery)
}

/// Neither a pass nor a violation.
fn overdue() -> Recovery {
    Recovery {
        is_overdue: true,
        ..Recovery::unfinished(Some(EndReason::Interrupted))
    }
}

/// Gives a failure to serve its cause, and any failure the words with which clients were refused.
fn explain(run: &RunContext<'_>, live: &LiveCluster, failure: &mut RecoveryFailure) {
    let (service, facts) = (lock(&live.clients.operations.service), run.target.facts());
    let (leader, is_of_all) = (
        live.status.sole_leader(),
        failure.nodes.is_empty() || service.concerns_all(failure),
    );
    let cause = *failure.cause.get_or_insert(match &leader {
        Some(leader) if is_of_all || failure.nodes.contains(leader) => RecoveryCause::LeaderDoesNotServe,
        _ if !is_of_all => RecoveryCause::NodeDoesNotServe,
        None if facts.has_leader && !facts.has_groups => RecoveryCause::NoLeader,
        _ => RecoveryCause::NoNodeServes,
    });
    let refusal = match cause {
        // Followers only point to their leader.
        RecoveryCause::LeaderDoesNotServe => service
            .refusal(leader.as_slice())
            .or_else(|| service.refusal(&[])),
        RecoveryCause::NoLeader | RecoveryCause::NoNodeServes => service.refusal(&[]),
        _ => service.refusal(&failure.nodes),
    };
    failure.refusal = failure.refusal.take().or(refusal);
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
    mut next: u64,
    not_ready: Vec<RecoveryFailure>,
) -> anyhow::Result<(Recovery, u64)> {
    let mut recovery = Recovery {
        failures: not_ready,
        ..Recovery::unfinished(None)
    };
    let operations = &live.clients.operations;
    let service = || lock(&operations.service);
    let overwrites =
        run.workload.object() == object::REGISTER.name && run.workload.functions().contains(&"read");
    // A write would mend a register on which replicas disagree, and a user's own workload may rely on the keys that it chose.
    let would_mend = overwrites && run.plan.models[0].level() == Some(ObjectLevel::Eventual);
    service().end_load(!would_mend && built_in_workload(run.workload.name()).is_some());
    let is_ready = recovery.failures.is_empty();
    // The trouble of one node may be suppressed, and must then not hide that the leader serves nothing.
    let may_serve = is_ready
        || !recovery.is_data_gone()
            && live.status.sole_leader().is_some()
            && live.faults.cluster.unexpected_exits().is_empty()
            && 2 * live.status.latest().iter().flatten().count() > run.plan.nodes.len();
    let is_restored = || match is_ready {
        true => service().is_restored(),
        false => service().serves_somewhere(),
    };
    if !may_serve || is_restored() {
        return Ok((recovery, next));
    }
    // A node that is not ready may deny what it has yet to load.
    if is_ready && service().has_written() {
        service().watch_for(run.target.facts().denials);
    }
    let _lap = run.times.lap("resumed load");
    let may_hide_loss = overwrites && is_ready && late_or_lost::applies(run);
    if may_hide_loss && late_or_lost::before_overwriting(run, live, &mut next, &mut recovery).await? {
        return Ok((recovery, next));
    }
    operations.resume(overwrites, Pace::new(run.plan.seed, FINAL_RATE));
    let (began, timeout) = (Instant::now(), live.clients.factory.final_timeout);
    // A cluster that is not ready has had its time.
    let limit = if is_ready {
        run.target.facts().recovery_limit
    } else {
        GRACE.max(timeout)
    };
    let denial = || service().denial(u64::try_from(patience::for_denial(run).as_nanos()).unwrap_or(u64::MAX));
    let is_overdue = || is_ready && patience::is_overdue(run, began.elapsed());
    // Past the limit, clients go on only until they have tried often enough to rule out chance.
    let has_failed = || began.elapsed() >= limit && !service().open_failures().is_empty();
    let patience = || match is_invalid(run, live, online) {
        true => GRACE,
        false => limit.saturating_add(timeout.saturating_mul(if is_ready { SLOW_FACTOR } else { 2 })),
    };
    let decided = async {
        while !is_restored() && !has_failed() && denial().is_none() && began.elapsed() < patience() {
            if is_overdue() {
                return false;
            }
            tokio::time::sleep(TICK).await;
        }
        true
    };
    let (stop, stopped) = watch::channel(false);
    let mut work = pin!(live.clients.work(next, &stopped));
    let is_decided = tokio::select! {
        biased;
        // All is shown, or the workload has no more operations.
        done = &mut work => return Ok((recovery, done?)),
        error = keep_restarting(live) => return Err(error),
        is_decided = decided => is_decided,
    };
    stop.send_replace(true);
    let next = work.await?;
    let mut failures = service().open_failures();
    if let Some(error) = denial() {
        recovery.failures = vec![healing::data_gone(run, error)];
    } else if !is_ready {
        failures.retain(|it| began.elapsed() >= limit && service().concerns_all(it) && !is_restored());
        recovery.failures.extend(failures);
    } else if !is_decided && !is_restored() {
        recovery = overdue();
    } else if has_failed() {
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
    /// The time for the final reads is up.
    Late,
    /// The final reads poll, and have waited long enough. Whether the nodes caught up is for the check of the history to say.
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
    next: &mut u64,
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
        *next = work_for(live, *next, limit).await?;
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
    let period = GRACE.max(live.clients.factory.final_timeout);
    let is_stalled = async || {
        let before = succeeded();
        tokio::time::sleep(period).await;
        before == succeeded()
    };
    let stalled = async { while !(is_stalled().await && is_certain()) {} };
    let mut converged = None;
    let time_is_up = async {
        if let Some(rounds) = &rounds {
            let is_complete = || eventual_final_reads::is_complete(run);
            let outcome = converged.insert(eventual_final_reads::wait(run, live, rounds, is_complete).await);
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
    let mut work = pin!(live.clients.work(*next, &stopped));
    let unfinished = tokio::select! {
        biased;
        done = &mut work => {
            *next = done?;
            return Ok(recovery);
        }
        () = violated => Unfinished::Violated,
        unfinished = time_is_up => unfinished,
        () = stalled => Unfinished::Stalled,
    };
    stop.send_replace(true);
    *next = work.await?;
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
