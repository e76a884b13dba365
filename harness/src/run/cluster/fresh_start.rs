//! Gives a node the data that it had at first, for each new life.
//!
//! That is a copy, because the definition's `setup` may take seconds: it often builds the program.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, ensure};
use partita_nemesis::{Cluster, fault};
use tokio::time::Instant;

use super::cluster_operator::Launcher;
use super::setup::RunContext;
use crate::run::directory::DATA_AT_START;

/// How long a node may take to end, and its disk to make a deletion durable.
const LIMIT: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(1);

fn copy_of(cluster: &Cluster) -> PathBuf {
    cluster.folder(0).join(DATA_AT_START)
}

/// Keeps the data that the node has now, while it does not run.
pub(crate) fn keep(cluster: &Cluster) -> anyhow::Result<()> {
    copy(&cluster.data(0), &copy_of(cluster)).context("can't copy the node's first data")
}

/// The same for a store that steps set up after its start. It is stopped for that, and started again.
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
    keep(cluster)?;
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
    copy(&copy_of(cluster), &launcher.data(0)).context("can't restore the node's first data")?;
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

/// Copies a folder with its modes, owners and links. Sockets and pipes belong to the process that made them.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    use std::os::unix::fs::{MetadataExt as _, lchown, symlink};
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (about, target) = (entry.metadata()?, to.join(entry.file_name()));
        if about.is_dir() {
            copy(&entry.path(), &target)?;
            fs::set_permissions(&target, about.permissions())?;
        } else if about.is_symlink() {
            symlink(fs::read_link(entry.path())?, &target)?;
        } else if about.is_file() {
            fs::copy(entry.path(), &target)?;
        } else {
            continue;
        }
        lchown(&target, Some(about.uid()), Some(about.gid()))?;
    }
    Ok(())
}
