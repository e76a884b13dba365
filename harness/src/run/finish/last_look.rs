//! Stops the nodes after the verdict. They were idle until then, because only the verdict tells whether anyone will want to look into
//! them.

use std::sync::Arc;

use anyhow::anyhow;
use partita_nemesis::Cluster;
use partita_stored_run::Summary;

use super::judging::Judging;
use super::{after_verdict, crash_choice, diagnostics, teardown};
use crate::run::cluster::setup::RunContext;
use crate::run::observe::seen::TimeZero;

/// Saves diagnostics unless the run has plainly passed, and stops the nodes. Returns `judged`, unless more has gone wrong.
pub(crate) async fn stop(
    run: &RunContext<'_>,
    cluster: &Arc<Cluster>,
    started: Option<diagnostics::Started>,
    zero: Option<TimeZero>,
    mut judged: anyhow::Result<Option<Judging>>,
    summary: &Summary,
) -> anyhow::Result<Option<Judging>> {
    let (mut crashes, mut seen) = (Vec::new(), Vec::new());
    if judged.is_err() || !after_verdict::is_plain_pass(summary) {
        let pending = judged.as_mut().ok().and_then(Option::as_mut);
        let kept = crash_choice::keep(run, cluster, pending.zip(zero));
        crashes = tokio::time::timeout(diagnostics::LIMIT, kept)
            .await
            .unwrap_or_default();
        seen = diagnostics::collect(run, cluster, started).await;
    }
    let stopped = teardown::stop_nodes(run, cluster).await;
    if let Err(error) = diagnostics::save(cluster, &seen, &crashes, &run.facts) {
        run.progress.line(&format!("warning: {error:#}"));
    }
    check_agents(cluster)?;
    let pending = judged?;
    stopped?;
    Ok(pending)
}

/// Fails if an agent was lost.
pub(crate) fn check_agents(cluster: &Cluster) -> anyhow::Result<()> {
    cluster.lost_agent().map_or(Ok(()), |lost| Err(anyhow!(lost)))
}
