//! Stops the nodes, and finds out whether the machine is to blame for any that exited earlier.

use std::time::Duration;

use anyhow::bail;
use partita_nemesis::{Cluster, UnexpectedExit};

use crate::run::cluster::setup::RunContext;
use crate::run::observe::controller_observations::Observations;
use crate::run::observe::node_diagnostics;

/// How long killed nodes may take to exit. They need a processor for that, which a busy machine may not have for a while.
pub(crate) const STOP_LIMIT: Duration = Duration::from_secs(30);
/// The number of SIGKILL.
const KILLED: i32 = 9;
/// With less free disk space than this, in bytes, nodes can't be expected to work.
const FREE_BYTES_MIN: u64 = 1 << 20;
/// How programs spell EOPNOTSUPP and ENOTTY, in lower case.
const UNSUPPORTED: &[&str] = &["not supported", "notsup", "unsupported", "inappropriate ioctl"];

/// In so many last lines of the log of a node that did not recover, a panic is looked for.
const PANIC_LINES: usize = 500;

/// Records which nodes have exited or panicked. Later exits are no part of the test.
///
/// # Errors
/// When nodes exited because the machine failed them.
pub(crate) fn record_exits(
    run: &RunContext<'_>,
    cluster: &Cluster,
    observed: &mut Observations,
) -> anyhow::Result<()> {
    observed.unexpected_exits = run
        .deployment
        .sees_processes()
        .then(|| node_diagnostics::unexpected_exits(cluster));
    let first = cluster.unexpected_exits().into_iter().min_by_key(|exit| exit.at);
    observed.first_exit = first.zip(observed.began).and_then(|(exit, began)| {
        let time = exit.at.saturating_duration_since(began);
        Some((exit.node, time.as_nanos().try_into().ok()?))
    });
    for failure in &mut observed.not_recovered {
        if let Some(node) = failure.nodes.first().and_then(|name| cluster.find(name)) {
            failure.add_panic(&cluster.log_tail(node, PANIC_LINES));
        }
    }
    observed.facts.extend(cluster.facts().clone());
    let excused = cluster.excused_exits();
    observed.excused_exits = excused.len() as u64;
    observed.list("ended because of a fault", &excused);
    match machine_failed(cluster) {
        Some(why) => bail!("{why}"),
        None => Ok(()),
    }
}

/// Stops all nodes.
///
/// # Errors
/// When one can't be stopped.
pub(crate) async fn stop_nodes(run: &RunContext<'_>, cluster: &Cluster) -> anyhow::Result<()> {
    let _lap = run.times.lap("end of the nodes");
    let left = cluster.stop_all(STOP_LIMIT).await;
    if !left.is_empty() {
        bail!("could not kill {}", left.join(", "));
    }
    Ok(())
}

/// Why the machine, and not the target, is to blame for nodes that ended; `None` if it isn't.
fn machine_failed(cluster: &Cluster) -> Option<String> {
    let exits = cluster.unexpected_exits();
    let first = exits.first()?;
    if let Some(killed) = exits.iter().find(|exit| exit.exit.signal() == Some(KILLED)) {
        return Some(format!(
            "{} was killed, but not by Partita; the machine may have run out of memory",
            killed.node
        ));
    }
    // Most programs manage without what our file system refuses. One that does not names the error as it ends.
    let was_refused = |exit: &UnexpectedExit| {
        let words = exit.last_words.to_lowercase();
        UNSUPPORTED.iter().any(|name| words.contains(name))
    };
    if exits.iter().all(was_refused)
        && let Some(refusals) = crate::run::observe::node_diagnostics::refusals(cluster)
    {
        return Some(format!(
            "{} ended, saying that something is not supported. {refusals}",
            first.node
        ));
    }
    let free = cluster.free_bytes(cluster.find(&first.node)?)?;
    (free < FREE_BYTES_MIN).then(|| format!("{} ended, and the disk is full", first.node))
}
