//! What a container engine does for an application: it starts a node again when that exits, and knows whether one without a port runs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use partita_history::counted;
use partita_nemesis::{Cluster, ProcessState};
use partita_target::Restart;
use partita_targets::{BoxFuture, Observer, Status, Target};
use tokio::time::{Instant, sleep};

use crate::run::lock;

/// How soon an exit is followed by a start. Docker's first delay is the same.
const RESTART_DELAY: Duration = Duration::from_millis(100);
/// How long a node may take to end when it is asked to, as with `docker restart`.
const STOP_LIMIT: Duration = Duration::from_secs(10);
/// A process without a port is ready when it has run for so long. Most that can't work end sooner.
const SETTLED_AFTER: Duration = Duration::from_millis(500);

/// Restarts nodes after their own exits, and counts how often it has, by node.
#[derive(Clone, Default)]
pub(crate) struct Restarter(Arc<Mutex<BTreeMap<usize, u64>>>);

impl Restarter {
    /// Does so for this node for as long as the cluster exists. Its exits are no violations then.
    pub(super) fn keep_running(&self, cluster: &Arc<Cluster>, node: usize, policy: Restart) {
        if policy == Restart::No {
            return;
        }
        cluster.excuse(node, Some("its role has `restart`"));
        if policy == Restart::OnFailure {
            cluster.let_finish(node);
        }
        lock(&self.0).insert(node, 0);
        let (cluster, counts) = (Arc::downgrade(cluster), Arc::clone(&self.0));
        tokio::spawn(async move {
            loop {
                sleep(RESTART_DELAY).await;
                let Some(cluster) = cluster.upgrade() else { return };
                let mut counts = lock(&counts);
                if is_due(&cluster, node) {
                    // If it stays down, the start or the recovery says so.
                    let _ = cluster.restart(node);
                    *counts.entry(node).or_default() += 1;
                }
            }
        });
    }

    /// How many restarts there were in all; `None` while one is due.
    pub(crate) fn count(&self, cluster: &Cluster) -> Option<u64> {
        let counts = lock(&self.0);
        (!counts.keys().any(|&node| is_due(cluster, node))).then(|| counts.values().sum())
    }

    /// A sentence for each node that was restarted at least so often.
    pub(crate) fn describe(&self, cluster: &Cluster, least: u64) -> Vec<String> {
        let counts = lock(&self.0)
            .clone()
            .into_iter()
            .filter(|(_, count)| *count >= least);
        let describe = |(node, count)| {
            let (name, times) = (cluster.name(node), counted(count, "time"));
            format!("{name} exited and was restarted {times}; nodes/{name}/node.log may say why.")
        };
        counts.map(describe).collect()
    }
}

fn is_due(cluster: &Cluster, node: usize) -> bool {
    matches!(cluster.status(node), ProcessState::Exited(_)) && !cluster.has_finished(node)
}

/// Asks these nodes to end, kills those that don't, and starts all again.
pub(crate) async fn restart_gracefully(cluster: &Cluster, nodes: &[usize]) -> anyhow::Result<()> {
    let asked = nodes
        .iter()
        .filter_map(|&node| Some((node, cluster.terminate(node)?)));
    let (asked, began) = (Vec::from_iter(asked), Instant::now());
    let runs = |&(node, pid): &(usize, i32)| cluster.status(node).pid() == Some(pid);
    while asked.iter().any(runs) && began.elapsed() < STOP_LIMIT {
        sleep(RESTART_DELAY).await;
    }
    for (node, pid) in asked {
        if runs(&(node, pid)) {
            cluster.kill(node);
        }
        cluster.wait_for_exit(node, pid, STOP_LIMIT).await;
    }
    for &node in nodes {
        cluster.restart(node)?;
    }
    Ok(())
}

/// The observer of a target, which also requires that each node without a port has been running for a while.
pub(super) fn with_processes(
    observer: Box<dyn Observer>,
    cluster: &Arc<Cluster>,
    target: &dyn Target,
) -> Box<dyn Observer> {
    let has_port = Vec::from_iter((0..cluster.len()).map(|node| target.facts().role(node).has_port));
    if !has_port.contains(&false) {
        return observer;
    }
    Box::new(WithProcesses {
        observer,
        cluster: Arc::downgrade(cluster),
        first_seen: Mutex::new(vec![None; has_port.len()]),
        were_ready: Mutex::default(),
        has_port,
    })
}

/// Such a target has no checksums and no positions, so there is nothing else to pass on.
struct WithProcesses {
    observer: Box<dyn Observer>,
    cluster: Weak<Cluster>,
    has_port: Vec<bool>,
    /// For each node, its latest pid and when that was first seen.
    first_seen: Mutex<Vec<Option<(i32, Instant)>>>,
    were_ready: Mutex<BTreeSet<usize>>,
}

impl WithProcesses {
    fn runs(&self, node: usize) -> Result<(), String> {
        let cluster = self.cluster.upgrade().ok_or("the cluster is gone")?;
        let pid = match cluster.status(node) {
            ProcessState::Running { pid } => pid,
            state => return Err(format!("its process is {state}")),
        };
        let seen = &mut lock(&self.first_seen)[node];
        seen.take_if(|(known, _)| *known != pid);
        match seen.get_or_insert((pid, Instant::now())).1.elapsed() >= SETTLED_AFTER {
            true => Ok(()),
            false => Err("its process has only just started".into()),
        }
    }
}

impl Observer for WithProcesses {
    fn status(&self, node: usize) -> BoxFuture<'_, Result<Status, String>> {
        Box::pin(async move {
            if !self.has_port[node] {
                // Whether its work is done is for `settle` and the final reads to say.
                let has_finished = self.cluster.upgrade().is_some_and(|it| it.has_finished(node));
                if has_finished && lock(&self.were_ready).contains(&node) {
                    return Ok(Status::default());
                }
                self.runs(node)?;
            }
            let status = self.observer.status(node).await?;
            lock(&self.were_ready).insert(node);
            Ok(status)
        })
    }
}
