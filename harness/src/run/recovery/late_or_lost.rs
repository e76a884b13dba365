//! Under sequential consistency a node may lag, so a read that lacks a write is repeated at every node until the nodes have converged.
//! What they lack after that is lost.

use std::collections::BTreeSet;
use std::pin::pin;

use partita_checker::eventual::FinalLosses;
use partita_checker::{ObjectLevel, Options};
use partita_generator::pace::Pace;
use partita_generator::{Op, UntilOk};
use partita_history::Value;
use partita_stored_run::evidence::Recovery;
use tokio::sync::watch;

use super::eventual_final_reads::{self, Rounds};
use super::{FINAL_RATE, work_for};
use crate::run::cluster::setup::RunContext;
use crate::run::cluster::startup::LiveCluster;
use crate::run::observe::recorder::read_history;

pub(super) fn applies(run: &RunContext<'_>) -> bool {
    run.plan.models[0].level() == Some(ObjectLevel::Sequential)
}

/// Reads all registers before the load is resumed, since a new write would hide a lost one. Returns whether a loss shows. These reads
/// are then the final ones.
pub(super) async fn before_overwriting(
    run: &RunContext<'_>,
    live: &LiveCluster,
    next: &mut u64,
    recovery: &mut Recovery,
) -> anyhow::Result<bool> {
    let (operations, began) = (&live.clients.operations, live.recorder.now());
    let history = read_history(&run.directory)?;
    let keys = BTreeSet::from_iter(history.rows().map(|it| it.key().cloned()));
    let workload = operations.set_aside();
    operations.finally(Box::new(UntilOk::new(reads(keys), 1)), pace(run));
    *next = work_for(live, *next, run.target.facts().recovery_limit).await?;
    let mut read = Recovery {
        final_reads_began: began,
        unsettled: None,
        ..recovery.clone()
    };
    if read_again(run, live, next, &mut read).await? {
        *recovery = read;
        return Ok(true);
    }
    operations.put_back(workload);
    Ok(false)
}

/// Waits for what the final reads lack. Returns whether they still lack it.
pub(super) async fn read_again(
    run: &RunContext<'_>,
    live: &LiveCluster,
    next: &mut u64,
    recovery: &mut Recovery,
) -> anyhow::Result<bool> {
    let began = recovery.final_reads_began;
    let keys = lacking_keys(run, began).await;
    if keys.is_empty() {
        return Ok(false);
    }
    let rounds = Rounds::of(reads(keys), run.plan.homes().len(), 0);
    live.clients
        .operations
        .finally(Box::new(rounds.clone()), pace(run));
    let is_complete = move || async move { lacking_keys(run, began).await.is_empty() };
    let (stop, stopped) = watch::channel(false);
    let mut work = pin!(live.clients.work(*next, &stopped));
    let convergence = tokio::select! {
        biased;
        // Clients that poll end by themselves only if something broke.
        done = &mut work => return done.map(|_| true),
        it = eventual_final_reads::wait(run, live, &rounds, is_complete) => it,
    };
    stop.send_replace(true);
    *next = work.await?;
    run.facts.note("convergence", convergence.description);
    let lacks = !is_complete().await;
    recovery.unsettled = convergence.unsettled.filter(|_| lacks);
    Ok(lacks)
}

fn reads(keys: BTreeSet<Option<Value>>) -> Vec<Op> {
    let read = |key| Op {
        f: "read",
        key,
        value: Value::Null,
    };
    keys.into_iter().map(read).collect()
}

fn pace(run: &RunContext<'_>) -> Pace {
    Pace::new(run.plan.seed, FINAL_RATE.max(run.plan.rate))
}

/// The keys of which a read since that time lacks an acknowledged write.
async fn lacking_keys(run: &RunContext<'_>, since: u64) -> BTreeSet<Option<Value>> {
    let (model, directory) = (run.plan.models[0], run.directory.clone());
    let options = Options {
        explained_max: usize::MAX,
        ..run.plan.checking().options()
    };
    let find = move || {
        FinalLosses::of(
            &read_history(&directory).ok()?.with_final_reads(since),
            model,
            &options,
        )
    };
    let found = run.clock.compute(find).await.flatten();
    found
        .into_iter()
        .flat_map(|it| it.losses)
        .map(|it| it.key)
        .collect()
}
