//! Starts a node on its [`first_data`], for each new test case.

use std::time::Duration;

use anyhow::{Context, ensure};
use partita_nemesis::{Cluster, CommandSpec, fault};
use tokio::time::Instant;

use super::cluster_operator::{Launcher, start_in_turn};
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
    empty(launcher, &context.cluster).await?;
    start_first(run, context, &launcher.commands_in_turn(0)?).await
}

/// Kills the node if it runs, and waits until it is gone.
pub(crate) async fn end(cluster: &Cluster) -> anyhow::Result<()> {
    if let Some(pid) = cluster.kill(0) {
        ensure!(
            cluster.wait_for_exit(0, pid, LIMIT).await.is_some(),
            "pid {pid} was killed and is not gone"
        );
    }
    Ok(())
}

/// Ends the node, and gives it its first data.
pub(crate) async fn empty(launcher: &Launcher, cluster: &Cluster) -> anyhow::Result<()> {
    end(cluster).await?;
    cluster
        .wipe(0, LIMIT)
        .await
        .context("can't delete the node's data")?;
    // Through its disk, or the kernel would remember names that are not there.
    first_data::restore(cluster, &launcher.data(0))?;
    cluster.settle_disks();
    Ok(())
}

/// The first [`start`] on that data.
pub(crate) async fn start_first(
    run: &RunContext<'_>,
    context: &fault::Context,
    commands: &[CommandSpec],
) -> anyhow::Result<bool> {
    let answers = start(run, context, commands).await?;
    context.cluster.forget_crashes();
    // As at the start of any run, the store has promised nothing so far.
    context.cluster.settle_disks();
    Ok(answers)
}

/// Starts the node, with these commands in turn. Returns whether it answers.
pub(crate) async fn start(
    run: &RunContext<'_>,
    context: &fault::Context,
    commands: &[CommandSpec],
) -> anyhow::Result<bool> {
    let (cluster, began) = (&context.cluster, Instant::now());
    let pid = start_in_turn(cluster, 0, commands)?;
    while !context.observer.answers(cluster.name(0)).await {
        let waited = began.elapsed();
        if cluster.status(0).pid() != pid
            || waited >= run.target.facts().start_limit
            || run.progress.is_interrupted()
        {
            return Ok(false);
        }
        // Each question takes the processor from a store that starts slowly.
        tokio::time::sleep((waited / 4).clamp(POLL, 50 * POLL)).await;
    }
    Ok(true)
}
