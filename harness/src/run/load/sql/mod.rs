//! The load of the workload `sql`. Each life is judged as soon as it ends, so there are no final reads.
//!
//! [`lanes`] play the lives on the database of the [`host`], and the [`ledger`] records them.

mod host;
mod lanes;
mod ledger;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use anyhow::{Context, bail};
use futures_util::future::LocalBoxFuture;

use self::lanes::Lanes;
use super::{Applied, RunLoad};
use crate::check::cluster::recovery_failure::RecoveryFailure;
use crate::plan::Plan;
use crate::run::checks::watchers::Watchers;
use crate::run::cluster::setup::RunContext;
use crate::run::cluster::startup::{LiveCluster, Needs};
use crate::run::lock;
use crate::run::observe::controller_observations::Observations;
use crate::run::progress::Counts;
use crate::verdict::{self, EndReason};

/// How often the history gets a tally.
const TICK: Duration = Duration::from_millis(500);

pub(super) struct Sql;

impl RunLoad for Sql {
    fn needs(&self, _: &Plan) -> Needs {
        Needs::default()
    }

    fn apply<'a>(
        &self,
        run: &'a RunContext<'_>,
        live: &'a LiveCluster,
        _: &'a Watchers,
        observed: &'a mut Observations,
    ) -> LocalBoxFuture<'a, anyhow::Result<Applied>> {
        Box::pin(async move {
            let lanes = Arc::new(Lanes::new(run.plan, &run.progress, live));
            play(run, live, &lanes, observed).await?;
            conclude(run, &lanes, observed).await.map(|()| Applied::default())
        })
    }
}

async fn play(
    run: &RunContext<'_>,
    live: &LiveCluster,
    lanes: &Arc<Lanes>,
    observed: &mut Observations,
) -> anyhow::Result<()> {
    let (_lap, recorder, cluster) = (run.times.lap("load"), &live.recorder, &live.faults.cluster);
    observed.fact("names of tables begin with", &lanes.prefix);
    let counts = || {
        let faults_took = recorder.counts().faults_took;
        Counts {
            faults_took,
            ..lock(&lanes.ledger).counts
        }
    };
    let watch = async {
        loop {
            tokio::time::sleep(TICK).await;
            lock(&lanes.ledger).write_tally();
            if lanes.database.has_exited() || recorder.broken().is_some() || cluster.lost_agent().is_some() {
                lanes.is_stopped.store(true, Relaxed);
            }
        }
    };
    let worked = tokio::select! {
        biased;
        () = run.progress.show(|| (recorder.now(), counts())) => unreachable!("progress is shown until the load ends"),
        // As a task, it shares a thread with its connections.
        worked = tokio::spawn(Arc::clone(lanes).work()) => worked.context("the lanes panicked")?,
        never = watch => never,
    };
    lock(&lanes.ledger).finish();
    cluster.final_heal()?;
    if let Some(error) = recorder.broken() {
        bail!("can't write the history: {error}");
    }
    match worked {
        Err(error) if !lanes.database.has_exited() => return Err(error),
        Ok(Some(why)) if run.plan.placement.is_attached() => {
            let text = format!(
                "some whose names begin with {} could not be dropped: {why}",
                lanes.prefix
            );
            run.progress.line(&format!("tables left: {text}"));
            observed.fact("tables left", text);
        }
        _ => {}
    }
    let (load, seconds) = (counts(), recorder.now() as f64 / 1e9);
    (observed.load, observed.load_seconds) = (load, seconds);
    observed.own_rate = Some(verdict::rate(0.0, load.invoked, load.ok, seconds).invoked);
    Ok(())
}

/// Notes how the load has ended, and puts the life of its first violation into the plan.
async fn conclude(run: &RunContext<'_>, lanes: &Lanes, observed: &mut Observations) -> anyhow::Result<()> {
    let failure = |what: &str, why| {
        vec![RecoveryFailure::new(format!(
            "{what}, no session could be opened: {why}"
        ))]
    };
    observed.ended = EndReason::TimeLimit;
    if lanes.is_stopped.load(Relaxed) || lanes.database.has_exited() {
        observed.ended = EndReason::Violation;
    } else if let Some(why) = lanes.database.down.get() {
        observed.not_recovered = failure("after the crash", why.clone());
    } else {
        tokio::select! {
            biased;
            () = run.progress.interrupted() => observed.ended = EndReason::Interrupted,
            served = lanes.database.serves() => if let Err(why) = served {
                observed.recovery_unproven = failure("after the last test case", why);
            },
        }
    }
    let ledger = lock(&lanes.ledger);
    observed.sql_control = ledger
        .control
        .as_ref()
        .map(|it| partita_history::printable(it).into());
    if let Some(why) = &ledger.last_error {
        observed.fact("last error before a life", why.to_string());
    }
    match &ledger.first {
        Some((_, life)) if run.plan.sql_life.is_none() => {
            run.clock
                .keep(run.surroundings(), run.plan.for_sql_life(life), observed)
        }
        _ => Ok(()),
    }
}
