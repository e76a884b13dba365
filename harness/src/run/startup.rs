//! The start of a cluster.

use std::net::IpAddr;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use anyhow::bail;
use partita_nemesis::Cluster;
use partita_nemesis::lab::NetworkKind;
use partita_targets::{Node, Remark, Target};

use super::checks::processes;
use super::node_status::StatusPoller;
use super::operator::Launcher;
use super::phases::RunContext;
use super::remarks;

/// How long one attempt to create what clients need may take, and how long to wait before the next.
const FOUND_TIMEOUT: Duration = Duration::from_secs(2);
const FOUND_PAUSE: Duration = Duration::from_millis(50);
/// How many lines of a node's log are shown when it does not start.
const TAIL_LINES: usize = 15;

/// How the start of a cluster went.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Start {
    /// The nodes are a healthy cluster.
    Ready,
    /// The run was interrupted before that.
    Interrupted,
}

/// Starts all nodes and waits until they form a healthy cluster, or the run is interrupted.
///
/// # Errors
/// When they don't: the reason, and the last lines of the logs.
pub(super) async fn start(
    run: &RunContext<'_>,
    cluster: &Cluster,
    launcher: &Launcher,
    watch: &StatusPoller,
) -> anyhow::Result<Start> {
    let is_attached = cluster.kind() == NetworkKind::Attached;
    for node in 0..cluster.len() {
        if is_attached {
            launcher.attach(node);
        } else {
            launcher.prepare(node)?;
            cluster.start(node, launcher.command(node, partita_targets::Start::Member)?)?;
        }
    }
    let has_warned = AtomicBool::new(false);
    let given_up = || {
        for remark in launcher.target.remarks() {
            match remark {
                Remark::NoStart(why) => return Some(why),
                Remark::Note(text) if !has_warned.swap(true, Relaxed) => run.progress.line(&text),
                _ => {}
            }
        }
        processes::told(cluster).into_iter().next()
    };
    let founded = async {
        found(
            &*launcher.target,
            &launcher.nodes,
            cluster.control_source(),
            given_up,
        )
        .await?;
        watch.ready(launcher.target.start_limit(), given_up).await
    };
    let ready = tokio::select! {
        ready = founded => ready,
        () = run.progress.interrupted() => return Ok(Start::Interrupted),
    };
    if let Err(why) = ready {
        if is_attached {
            bail!("the cluster that already runs is not ready: {why}");
        }
        let tails: Vec<_> = (0..cluster.len())
            .map(|node| {
                format!(
                    "--- the end of {}'s log\n{}",
                    cluster.name(node),
                    cluster.log_tail(node, TAIL_LINES)
                )
            })
            .collect();
        bail!(
            "{} did not start: {why}\n{}{}",
            run.target.name(),
            remarks::of_failed_start(cluster, &launcher.target.remarks()),
            tails.join("\n")
        );
    }
    Ok(Start::Ready)
}

/// Creates what clients need.
async fn found(
    target: &dyn Target,
    nodes: &[Node],
    source: Option<IpAddr>,
    given_up: impl Fn() -> Option<String>,
) -> Result<(), String> {
    let limit = target.start_limit();
    let deadline = Instant::now() + limit;
    while let Err(why) = target.found(nodes, source, FOUND_TIMEOUT).await {
        if let Some(why) = given_up() {
            return Err(why);
        }
        if Instant::now() >= deadline {
            return Err(format!("after {} s: {why}", limit.as_secs()));
        }
        tokio::time::sleep(FOUND_PAUSE).await;
    }
    Ok(())
}
