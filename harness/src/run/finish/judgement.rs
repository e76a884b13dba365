//! Joins the results of all checks to the verdict.

use std::time::Duration;

use futures_util::future::OptionFuture;
use partita_history::History;
use partita_reports::resources;
use partita_reports::run::{LEAK, Summary};

use super::explanation::PendingExplanation;
use super::offline_checker::{CHECK, OfflineChecker};
use crate::check::cluster::ClusterChecks;
use crate::check::node_record::NodeRecord;
use crate::run::checks;
use crate::run::checks::online_checker::{OnlineChecker, Tap};
use crate::run::cluster::setup::RunContext;
use crate::run::observe::broken_clients;
use crate::run::observe::controller_observations::Observations;
use crate::run::observe::gossip_stats::Figures;
use crate::verdict::{self, CheckResults, EndReason};

/// How long the verdict waits for the online checker, which can be far behind when many outcomes are unknown.
pub(crate) const ONLINE_CHECKER_WAIT: Duration = Duration::from_secs(2);
/// The fact that says what it has found.
pub(crate) const ONLINE_CHECKER: &str = "online checker";

/// Waits for both checkers, and puts the verdict into the summary.
pub(crate) async fn judge(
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
    let record = NodeRecord::read(&run.directory)?;
    observed.cluster = ClusterChecks::of_run(&run.directory, &record, &offline.history, &offline.analyses)?;
    observed.liveness = checks::liveness::measure(
        run.plan,
        &run.directory,
        &offline.history,
        &record,
        observed,
        summary,
    )?;
    let mut samples: Vec<resources::Sample> =
        partita_reports::read_records(&run.directory.join(resources::FILE), &mut Vec::new())?;
    if run.plan.holds_in_functions() {
        // Under breakpoints, Go is told to let its garbage pile up.
        samples.iter_mut().for_each(|it| it.memory_bytes = 0);
    }
    summary
        .facts
        .extend(resources::leaks(&samples, &offline.history.faults).map(|it| (LEAK.into(), it)));
    let known = &mut observed.circumstances;
    known.replicas_differ_since = observed.cluster.replicas_differ_since;
    known
        .broken_invariants
        .clone_from(&observed.cluster.broken_invariants);
    if known.replicas_differ_since.is_some()
        || !known.broken_invariants.is_empty()
        || known.is_replica_behind
        || !known.crashes.is_empty()
        || !known.logged_errors.is_empty()
    {
        known.write(&run.directory)?;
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
pub(crate) fn not_begun() -> CheckResults {
    CheckResults {
        ended: EndReason::Interrupted,
        not_exercised: vec!["the run was interrupted while its nodes started".into()],
        ..CheckResults::default()
    }
}

/// The verdict of a run that was interrupted before its load, or stopped where the user asked.
pub(crate) fn untested(run: &RunContext<'_>, observed: &Observations, summary: &mut Summary) {
    let mut results = not_begun();
    if let Some(until) = run.plan.until {
        results.not_exercised = vec![format!("the run was stopped at {until}, as was asked")];
        summary.time_zero_us = observed.time_zero_us;
    }
    verdict::decide(summary, &History::default(), results);
}
