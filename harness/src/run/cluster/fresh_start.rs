//! Starts a node on its [`first_data`], for each new life.

use std::time::Duration;

use anyhow::{Context, ensure};
use partita_nemesis::fault;
use tokio::time::Instant;

use super::cluster_operator::Launcher;
use super::first_data;
use super::setup::RunContext;

/// How long a node may take to end, and its disk to make a deletion durable.
const LIMIT: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(1);

/// Keeps the first data of a store that steps set up after its start. It is stopped for that, and started again.
pub(crate) async fn keep_after_setup(
    run: &RunContext<'_>,
    launcher: &Launcher,
    context: &fault::Context,
) -> anyhow::Result<()> {
    let cluster = &context.cluster;
    if let Some(pid) = cluster.terminate(0) {
        let ended = cluster.wait_for_exit(0, pid, LIMIT).await;
        ensure!(
            ended.is_some(),
            "after its setup, the node did not end within {} s of being asked",
            LIMIT.as_secs()
        );
    }
    first_data::keep(cluster)?;
    ensure!(
        start_anew(run, launcher, context).await?,
        "after its setup, the node did not start again"
    );
    Ok(())
}

/// Ends the node, and starts it on that data. Returns whether it answers.
pub(crate) async fn start_anew(
    run: &RunContext<'_>,
    launcher: &Launcher,
    context: &fault::Context,
) -> anyhow::Result<bool> {
    let cluster = &context.cluster;
    if let Some(pid) = cluster.kill(0) {
        ensure!(
            cluster.wait_for_exit(0, pid, LIMIT).await.is_some(),
            "pid {pid} was killed and is not gone"
        );
    }
    cluster
        .wipe(0, LIMIT)
        .await
        .context("can't delete the node's data")?;
    // Through its disk, or the kernel would remember names that are not there.
    first_data::restore(cluster, &launcher.data(0))?;
    cluster.settle_disks();
    let pid = launcher.start(cluster, 0)?;
    cluster.forget_crashes();
    let deadline = Instant::now() + run.target.facts().start_limit;
    while !context.observer.answers(cluster.name(0)).await {
        if cluster.status(0).pid() != pid || Instant::now() >= deadline || run.progress.is_interrupted() {
            return Ok(false);
        }
        tokio::time::sleep(POLL).await;
    }
    // As at the start of any run, the store has promised nothing so far.
    cluster.settle_disks();
    Ok(true)
}
