//! After the load: all faults are healed, the cluster recovers, and everything that was used is read once more.

use std::pin::pin;
use std::time::{Duration, Instant};

use anyhow::bail;
use partita_generator::pace::Pace;
use partita_nemesis::fault::{self, Capability};
use partita_nemesis::schedule;
use tokio::sync::watch;

use super::judge::VIOLATION;
use super::online::Follower;
use super::phases::{Notes, Setting, Stage};
use crate::plan::OnViolation;

/// How often nodes are restarted that ended because of what a fault left behind.
const RESTART_EVERY: Duration = Duration::from_secs(1);
/// Final reads per second.
const FINAL_RATE: f64 = 200.0;
/// How long a run that is to stop at a violation still goes on here. A broken cluster would use up every time limit, but one that
/// works is done by then, and what is read may explain the violation.
const GRACE: Duration = Duration::from_secs(3);

/// Lets the cluster recover, and reads everything. `next` is the number of the next process.
pub(super) async fn run(
    setting: &Setting<'_>,
    stage: &Stage,
    follower: &Follower,
    next: u64,
    notes: &mut Notes,
) -> anyhow::Result<()> {
    let mut violated = pin!(violated(setting, stage, follower));
    tokio::select! {
        recovered = recover(setting, stage, notes) => recovered?,
        () = &mut violated => {
            notes.observed.ended = VIOLATION.into();
            return Ok(());
        }
    }
    final_reads(setting, stage, next, violated, notes).await
}

/// Ends soon after the run is certainly invalid, if it is to stop then. A cluster that others use must recover all the same.
async fn violated(setting: &Setting<'_>, stage: &Stage, follower: &Follower) {
    if setting.plan.on_violation != OnViolation::Stop || !setting.plan.attach.is_empty() {
        return std::future::pending().await;
    }
    let ended = async {
        while stage.ground.cluster.unexpected_exits().is_empty() {
            tokio::time::sleep(RESTART_EVERY).await;
        }
    };
    tokio::select! {
        _ = follower.alarm() => {}
        () = ended => {}
    }
    tokio::time::sleep(GRACE).await;
}

/// Heals everything that is not healed yet, and waits until the cluster is healthy.
async fn recover(setting: &Setting<'_>, stage: &Stage, notes: &mut Notes) -> anyhow::Result<()> {
    setting.progress.phase("recovering");
    let _lap = setting.times.lap("recovery");
    let recovering = Instant::now();
    let cluster = &stage.ground.cluster;
    cluster.final_heal()?;
    if setting.plan.asked().iter().any(|(name, _)| changes_members(name)) {
        let done = fault::restore_members(&stage.ground).await;
        if !done.is_empty() {
            notes.fact("members restored", done.join("; "));
        }
    }
    let restarting = async {
        loop {
            tokio::time::sleep(RESTART_EVERY).await;
            if let Err(error) = cluster.restart_excused() {
                return error;
            }
        }
    };
    notes.observed.not_recovered = tokio::select! {
        ready = stage.watch.ready(setting.target.recovery_limit(), || None) => ready.err(),
        error = restarting => return Err(error.into()),
    };
    // A node that ended by itself is a finding. Anything else that isn't as before is our own failure.
    if let Err(amiss) = schedule::clean_bill(cluster).await
        && cluster.unexpected_exits().is_empty()
    {
        bail!("not everything was healed: {}", amiss.join("; "));
    }
    let took = recovering.elapsed().as_millis();
    notes.fact("recovery time", format!("{took} ms"));
    Ok(())
}

fn changes_members(fault: &str) -> bool {
    fault::find(fault).is_some_and(|fault| fault.needs() == Some(Capability::Members))
}

/// Reads everything that was used, until each read is answered, time is up, or `violated` ends.
async fn final_reads(
    setting: &Setting<'_>,
    stage: &Stage,
    next: u64,
    violated: impl Future<Output = ()>,
    notes: &mut Notes,
) -> anyhow::Result<()> {
    setting.progress.phase("final reads");
    let _lap = setting.times.lap("final reads");
    let pace = Pace::new(setting.plan.seed, FINAL_RATE);
    stage.clients.operations.finally(pace);
    let (stop, stopped) = watch::channel(false);
    let limit = setting.target.recovery_limit();
    let mut work = pin!(stage.clients.work(next, &stopped));
    let is_late = tokio::select! {
        done = &mut work => return done.map(drop),
        () = tokio::time::sleep(limit) => true,
        () = violated => false,
    };
    stop.send_replace(true);
    work.await?;
    if is_late {
        let why = format!(
            "after {} s not everything that was used could be read",
            limit.as_secs()
        );
        notes.observed.unread = notes.observed.not_recovered.is_none();
        notes.observed.not_recovered.get_or_insert(why);
    } else {
        notes.observed.ended = VIOLATION.into();
    }
    Ok(())
}
