//! After the load: all faults are healed, the cluster recovers, and everything that was used is read once more.

use std::pin::pin;
use std::time::{Duration, Instant};

use anyhow::bail;
use partita_checker::ObjectLevel;
use partita_generator::pace::Pace;
use partita_nemesis::fault::{self, Capability};
use partita_nemesis::schedule;
use tokio::sync::watch;

use super::controller_observations::Observations;
use super::eventual_final_reads::{self, Rounds};
use super::failed_final_reads::FailedReads;
use super::online_checker::OnlineChecker;
use super::setup::RunContext;
use super::startup::LiveCluster;
use crate::plan::OnViolation;
use crate::verdict::EndReason;

/// How often to restart nodes that exited because of what a fault left behind.
const RESTART_EVERY: Duration = Duration::from_secs(1);
/// Final reads per second.
const FINAL_RATE: f64 = 200.0;
/// How long to wait for the cluster once the run is certainly invalid. A broken cluster would use up every time limit; a
/// working one is done by then, and its reads may explain the violation.
const GRACE: Duration = Duration::from_secs(3);
/// Final reads that are still being answered may take this many times the recovery limit.
const SLOW_FACTOR: u32 = 10;

/// Lets the cluster recover, and reads everything. `next` is the number of the next process.
pub(super) async fn heal_and_read(
    run: &RunContext<'_>,
    live: &LiveCluster,
    online: &OnlineChecker,
    next: u64,
    observed: &mut Observations,
) -> anyhow::Result<()> {
    let mut violated = pin!(violated(run, live, online));
    tokio::select! {
        recovered = recover(run, live, observed) => recovered?,
        () = &mut violated => {
            observed.ended = EndReason::Violation;
            return Ok(());
        }
    }
    final_reads(run, live, online, next, violated, observed).await
}

/// With `--on-violation stop`, completes soon after the run is certainly invalid. A shared cluster must recover regardless.
async fn violated(run: &RunContext<'_>, live: &LiveCluster, online: &OnlineChecker) {
    if run.plan.on_violation != OnViolation::Stop || run.deployment.is_shared() {
        return std::future::pending().await;
    }
    let ended = async {
        while live.faults.cluster.unexpected_exits().is_empty() {
            tokio::time::sleep(RESTART_EVERY).await;
        }
    };
    tokio::select! {
        _ = online.alarm() => {}
        () = ended => {}
    }
    tokio::time::sleep(GRACE).await;
}

/// Heals everything that is not healed yet, and waits until the cluster is healthy.
async fn recover(
    run: &RunContext<'_>,
    live: &LiveCluster,
    observed: &mut Observations,
) -> anyhow::Result<()> {
    run.progress.phase("recovering");
    let _lap = run.times.lap("recovery");
    let recovering = Instant::now();
    let cluster = &live.faults.cluster;
    cluster.final_heal()?;
    if run.plan.asked().iter().any(|(name, _)| changes_members(name)) {
        let done = fault::restore_members(&live.faults).await;
        observed.list("members restored", &done);
    }
    let restarting = async {
        loop {
            tokio::time::sleep(RESTART_EVERY).await;
            if let Err(error) = cluster.restart_excused() {
                return error;
            }
        }
    };
    // A node that ended by itself is not started again, so the cluster can't become whole.
    let limit = match cluster.unexpected_exits().is_empty() {
        true => run.target.recovery_limit(),
        false => GRACE,
    };
    observed.not_recovered = tokio::select! {
        ready = live.status.ready(limit, || None) => ready.err(),
        error = restarting => return Err(error.into()),
    };
    // A node that exited by itself is a finding. Any other leftover is a failure of the harness.
    if let Err(leftovers) = schedule::verify_healed(cluster).await
        && cluster.unexpected_exits().is_empty()
    {
        bail!("not everything was healed: {}", leftovers.join("; "));
    }
    let took = recovering.elapsed().as_millis();
    observed.fact("recovery time", format!("{took} ms"));
    Ok(())
}

fn changes_members(fault: &str) -> bool {
    fault::find(fault).is_some_and(|fault| fault.needs() == Some(Capability::Members))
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
    next: u64,
    violated: impl Future<Output = ()>,
    observed: &mut Observations,
) -> anyhow::Result<()> {
    run.progress.phase("final reads");
    let _lap = run.times.lap("final reads");
    let operations = &live.clients.operations;
    let (began, mut generator) = (Instant::now(), operations.take_final());
    let began_ms = live.recorder.now() / 1_000_000;
    observed.fact(partita_reports::FINAL_READS_BEGAN, format!("{began_ms} ms"));
    let is_eventual = run.plan.models[0].level() == Some(ObjectLevel::Eventual);
    let rounds = (is_eventual && !generator.polls())
        .then(|| Rounds::new(&mut *generator, run.plan, live.recorder.counts().invoked));
    match &rounds {
        Some(rounds) => generator = Box::new(rounds.clone()),
        None => observed.unsettled = None,
    }
    let polls = generator.polls();
    let rate = if polls {
        FINAL_RATE.max(run.plan.rate)
    } else {
        FINAL_RATE
    };
    operations.finally(generator, Pace::new(run.plan.seed, rate));
    let (stop, stopped) = watch::channel(false);
    let limit = run.target.recovery_limit();
    let is_certain = || {
        observed.not_recovered.is_some()
            || online.is_alarmed()
            || !live.faults.cluster.unexpected_exits().is_empty()
    };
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
        done = &mut work => return done.map(drop),
        () = violated => Unfinished::Violated,
        unfinished = time_is_up => unfinished,
        () = stalled => Unfinished::Stalled,
    };
    stop.send_replace(true);
    work.await?;
    let unread = operations.failed_reads(FailedReads::clone).unwrap_or_default();
    if let Some(outcome) = converged {
        observed.remarks.extend(outcome.note);
        observed.fact("convergence", outcome.description);
        observed.unsettled = outcome.unsettled;
    }
    match unfinished {
        Unfinished::Polled => {}
        Unfinished::Late if observed.not_recovered.is_none() => {
            let seconds = began.elapsed().as_secs();
            observed.not_recovered = Some(format!("after {seconds} s {}", unread.describe()));
            observed.failed_reads = Some(unread);
        }
        Unfinished::Late | Unfinished::Stalled => observed.given_up = Some(unread.describe()),
        Unfinished::Violated => observed.ended = EndReason::Violation,
    }
    Ok(())
}
