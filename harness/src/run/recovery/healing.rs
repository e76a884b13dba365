//! Heals what the faults have left, and waits until the statuses show a healthy cluster.

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::bail;
use futures_util::future::join_all;
use partita_nemesis::{fault, schedule};
use partita_stored_run::evidence::recovery_failure::{RecoveryCause, RecoveryFailure};
use tokio::time::{Instant, sleep};

use super::{GRACE, TICK, keep_restarting, patience};
use crate::run::cluster::nemesis::nemesis;
use crate::run::cluster::setup::RunContext;
use crate::run::cluster::startup::LiveCluster;
use crate::run::lock;

/// How often the nodes of a cluster that is not ready are asked whether their data exists.
const ASK_EVERY: Duration = Duration::from_millis(500);

pub(super) enum Healed {
    /// What keeps the cluster from being ready, if anything does.
    With(Vec<RecoveryFailure>),
    /// The run's hunt could not wait for it.
    Overdue,
}

pub(super) async fn heal(run: &RunContext<'_>, live: &LiveCluster) -> anyhow::Result<Healed> {
    run.progress.phase("recovering");
    let _lap = run.times.lap("recovery");
    let (began, cluster) = (Instant::now(), &live.faults.cluster);
    cluster.final_heal()?;
    live.launcher.restarter.hurry();
    nemesis(run, live).repair_lost_majority().await;
    let overdue = async {
        while !patience::is_overdue(run, began.elapsed()) {
            sleep(ASK_EVERY).await;
        }
    };
    // Neither of the last two needs a member that was being added.
    let failures = tokio::select! {
        biased;
        failures = become_ready(run, live) => failures?,
        gone = denied(run, live) => return Ok(Healed::With(vec![gone])),
        () = overdue, if run.plan.hunt_ends.is_some() => return Ok(Healed::Overdue),
    };
    if cluster.lacks_member() {
        return Ok(Healed::With(Vec::new()));
    }
    // A node that exited by itself is a finding, unless its role allows that. Any other leftover is a failure of the harness.
    let restarts = live.launcher.restarter.count(cluster);
    if let Err(leftovers) = schedule::verify_healed(cluster).await
        && cluster.unexpected_exits().is_empty()
        && restarts.is_some_and(|before| Some(before) == live.launcher.restarter.count(cluster))
    {
        bail!("not everything was healed: {}", leftovers.join("; "));
    }
    let took = began.elapsed().as_millis();
    run.facts.note("recovery time", format!("{took} ms"));
    Ok(Healed::With(failures))
}

/// Adds back the members that are missing, and waits for the rest.
async fn become_ready(run: &RunContext<'_>, live: &LiveCluster) -> anyhow::Result<Vec<RecoveryFailure>> {
    let (began, cluster) = (Instant::now(), &live.faults.cluster);
    let failures = || (live.status).not_ready(began.elapsed().as_secs(), |node| cluster.is_parked(node));
    // Since when each cause has held without a break.
    let mut since = BTreeMap::new();
    let follow = |since: &mut BTreeMap<_, _>, failures: &[RecoveryFailure]| {
        let causes = failures.iter().filter_map(|it| it.cause);
        *since =
            BTreeMap::from_iter(causes.map(|it| (it, since.get(&it).copied().unwrap_or_else(Instant::now))));
    };
    let mut has_restarted = false;
    if run.plan.changes_members() {
        let following = async {
            loop {
                follow(&mut since, &failures());
                sleep(ASK_EVERY).await;
            }
        };
        let done = tokio::select! {
            biased;
            done = fault::restore_members(&live.faults) => done,
            done = following => done,
        };
        run.facts.list("members restored", &done);
        has_restarted = !done.is_empty();
        if has_restarted {
            lock(&live.clients.operations.service).disturb(live.recorder.now());
        }
    }
    if cluster.lacks_member() {
        return Ok(Vec::new());
    }
    // A node that ended by itself is not started again, so the cluster can't become whole.
    let limit = match cluster.unexpected_exits().is_empty() {
        true => run.target.facts().recovery_limit,
        false => GRACE,
    };
    let restored = Instant::now();
    let waiting = async {
        loop {
            live.status.poll_all().await;
            let failures = failures();
            follow(&mut since, &failures);
            // The time for which members were awaited is not waited a second time. But a node that was started anew gets all of it.
            let has_lasted = |it: &RecoveryFailure| {
                let counts = !has_restarted
                    || matches!(
                        it.cause,
                        Some(RecoveryCause::NoLeader | RecoveryCause::MemberNotRestored)
                    );
                counts && it.cause.is_some_and(|it| since[&it].elapsed() >= limit)
            };
            if failures.is_empty() || restored.elapsed() >= limit {
                return failures;
            } else if failures.iter().any(has_lasted) && restored.elapsed() >= GRACE {
                return failures.into_iter().filter(has_lasted).collect();
            }
            sleep(TICK.max(restored.elapsed() / 50).min(ASK_EVERY / 2)).await;
        }
    };
    tokio::select! {
        biased;
        failures = waiting => Ok(failures),
        error = keep_restarting(live) => Err(error),
    }
}

/// Completes once every node has kept saying that the data does not exist.
async fn denied(run: &RunContext<'_>, live: &LiveCluster) -> RecoveryFailure {
    let (denials, nodes) = (run.target.facts().denials, &run.plan.nodes);
    if denials.is_empty() || !lock(&live.clients.operations.service).has_written() {
        return std::future::pending().await;
    }
    let mut since = None;
    loop {
        sleep(ASK_EVERY).await;
        let asked = live.recorder.now();
        let refusals = join_all((0..nodes.len()).map(|node| live.status.observer.data_error(node))).await;
        let denial = |it: Option<String>| it.filter(|error| denials.iter().any(|it| error.contains(it)));
        let Some(mut errors) = Option::<Vec<_>>::from_iter(refusals.into_iter().map(denial)) else {
            since = None;
            continue;
        };
        let since = *since.get_or_insert(live.recorder.now());
        if Duration::from_nanos(asked.saturating_sub(since)) >= patience::for_denial(run) {
            return data_gone(run, errors.swap_remove(0));
        }
    }
}

/// The failure of a cluster whose nodes have all given this error. It names no time, since the last fault before that need not be the
/// one that lost the data.
pub(super) fn data_gone(run: &RunContext<'_>, error: String) -> RecoveryFailure {
    let what = "writes were acknowledged, but every node denies the stream, table or queue that took them";
    RecoveryFailure {
        nodes: run.plan.nodes.clone(),
        error: Some(error.clone()),
        refusal: Some(error),
        ..RecoveryFailure::of(RecoveryCause::DataGone, what.into())
    }
}
