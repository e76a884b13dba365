//! The load of the workload `sql`. Each test case is judged as soon as it ends, so there are no final reads.
//!
//! [`lanes`] play the test cases on the database of the [`host`], and the [`ledger`] records them.

mod host;
mod lanes;
mod ledger;

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use anyhow::{Context, bail};
use futures_util::future::LocalBoxFuture;
use partita_stored_run::EndReason;
use partita_stored_run::evidence::recovery_failure::{RecoveryCause, RecoveryFailure};
use partita_stored_run::evidence::{Load, Recovery};

use self::lanes::Lanes;
use super::{Applied, RunLoad};
use crate::plan::Plan;
use crate::run::cluster::setup::RunContext;
use crate::run::cluster::startup::{LiveCluster, Needs};
use crate::run::lock;
use crate::run::progress::Counts;
use crate::run::watchers::Watchers;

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
    ) -> LocalBoxFuture<'a, anyhow::Result<Applied>> {
        Box::pin(async move {
            let lanes = Arc::new(Lanes::new(run.plan, &run.progress, live));
            let load = play(run, live, &lanes).await?;
            conclude(run, &lanes, load).await
        })
    }
}

async fn play(run: &RunContext<'_>, live: &LiveCluster, lanes: &Arc<Lanes>) -> anyhow::Result<Load> {
    let (_lap, recorder, cluster) = (run.times.lap("load"), &live.recorder, &live.faults.cluster);
    run.facts.note("names of tables begin with", &lanes.prefix);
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
            run.facts.note("tables left", text);
        }
        _ => {}
    }
    let Counts { invoked, ok, .. } = counts();
    Ok(Load {
        seconds: recorder.now() as f64 / 1e9,
        invoked,
        ok,
        sets_own_rate: true,
        ..Load::default()
    })
}

/// Notes how the load has ended, and puts the test case of its first violation into the plan.
async fn conclude(run: &RunContext<'_>, lanes: &Lanes, mut load: Load) -> anyhow::Result<Applied> {
    let mut recovery = Recovery::default();
    let failure = |what: &str, why: String| {
        let what = format!("{what}, no session could be opened: {why}");
        vec![RecoveryFailure {
            refusal: Some(why),
            ..RecoveryFailure::of(RecoveryCause::NoNodeServes, what)
        }]
    };
    load.ended = EndReason::TimeLimit;
    if lanes.is_stopped.load(Relaxed) || lanes.database.has_exited() {
        load.ended = EndReason::Violation;
    } else if let Some(why) = lanes.database.down.get() {
        recovery.failures = failure("after the crash", why.to_string());
    } else {
        tokio::select! {
            biased;
            () = run.progress.interrupted() => load.ended = EndReason::Interrupted,
            served = lanes.database.serves() => if let Err(why) = served {
                recovery.unproven = failure("after the last test case", why.to_string());
            },
        }
    }
    let ledger = lock(&lanes.ledger);
    load.sql_control = ledger
        .control
        .as_ref()
        .map(|it| partita_history::printable(it).into());
    if let Some(why) = &ledger.last_error {
        run.facts.note("last error before a life", why.to_string());
    }
    if let Some((_, test_case)) = ledger.first.as_ref().filter(|_| run.plan.sql_test_case.is_none()) {
        run.clock
            .keep(run.clock_context(), run.plan.for_sql_test_case(test_case))?;
    }
    Ok(Applied {
        load,
        recovery,
        ..Applied::default()
    })
}
