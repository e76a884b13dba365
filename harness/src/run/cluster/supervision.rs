//! What a container engine does for an application: it runs jobs, starts a node again when that exits, and knows whether one without a
//! port runs.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use anyhow::bail;
use partita_history::{counted, printable};
use partita_nemesis::{Cluster, ProcessState};
use partita_target::Restart;
use partita_target::{ByGroup, of_only_group};
use partita_targets::{BoxFuture, Node, Observer, Status, Target};
use tokio::time::{Instant, sleep};

use crate::run::lock;

/// Docker's first and longest delay before a restart, and how long a process must have run to get the first again.
const RESTART_DELAY: Duration = Duration::from_millis(100);
const RESTART_DELAY_MAX: Duration = Duration::from_secs(60);
const STABLE_AFTER: Duration = Duration::from_secs(10);
/// How many lines of its log are shown when a job fails.
const TAIL_LINES: usize = 15;
/// How long a node may take to end when it is asked to, as with `docker restart`.
const STOP_LIMIT: Duration = Duration::from_secs(10);
/// A process without a port is ready when it has run for so long. Most that can't work end sooner.
const SETTLED_AFTER: Duration = Duration::from_millis(500);

/// The delay before a process that `ran` for so long is restarted. At its first exit, the `last` delay is zero.
fn next_delay(last: Duration, ran: Duration) -> Duration {
    match ran < STABLE_AFTER {
        true => (2 * last).clamp(RESTART_DELAY, RESTART_DELAY_MAX),
        false => RESTART_DELAY,
    }
}

fn may_restart(policy: Restart, restarts: u64) -> bool {
    match policy {
        Restart::No => false,
        Restart::OnFailure(most) => most.is_none_or(|most| restarts < most),
        Restart::Always => true,
    }
}

/// Runs the job with this index until it succeeds, as far as its `restart` and the limit of the start allow.
pub(super) async fn run_job(
    target: &dyn Target,
    nodes: &[Node],
    role: usize,
    run: &Path,
) -> anyhow::Result<()> {
    let facts = target.facts();
    let Some(stages) = facts.stages else { return Ok(()) };
    let (name, policy) = (facts.roles[role].name, facts.roles[role].restart);
    let folder = run.join(partita_stored_run::NODES).join(name);
    let tries = async {
        let (mut delay, mut restarts) = (Duration::ZERO, 0);
        loop {
            let began = Instant::now();
            let ended = stages.run_job(nodes, role, &folder).await;
            if ended.is_ok() || !may_restart(policy, restarts) {
                return ended;
            }
            (delay, restarts) = (next_delay(delay, began.elapsed()), restarts + 1);
            sleep(delay).await;
        }
    };
    let why = match tokio::time::timeout(facts.start_limit, tries).await {
        Ok(Ok(())) => return Ok(()),
        Ok(Err(why)) => why,
        Err(_) => format!(
            "had not succeeded after {} s, which is [cluster] start_limit",
            facts.start_limit.as_secs()
        ),
    };
    let log = std::fs::read(folder.join(partita_stored_run::NODE_LOG)).unwrap_or_default();
    let log = String::from_utf8_lossy(&log);
    let mut tail = Vec::from_iter(log.lines().rev().take(TAIL_LINES).map(printable));
    tail.reverse();
    bail!(
        "{} did not start: the job {name} {why}\n--- the end of {name}'s log\n{}",
        target.name(),
        tail.join("\n")
    )
}

/// Restarts nodes after their own exits.
#[derive(Clone, Default)]
pub(crate) struct Restarter {
    /// How often it has, by node.
    counts: Arc<Mutex<BTreeMap<usize, u64>>>,
    is_hurried: Arc<AtomicBool>,
}

impl Restarter {
    /// Does so for this node for as long as the cluster exists. An exit that the policy answers with a restart is no violation.
    pub(super) fn keep_running(&self, cluster: &Arc<Cluster>, node: usize, policy: Restart) {
        if policy == Restart::No {
            return;
        }
        cluster.excuse(node, Some("its role has `restart`"));
        if policy != Restart::Always {
            cluster.let_finish(node);
        }
        lock(&self.counts).insert(node, 0);
        tokio::spawn(self.clone().watch(Arc::downgrade(cluster), node, policy));
    }

    async fn watch(self, cluster: Weak<Cluster>, node: usize, policy: Restart) {
        let (mut delay, mut started, mut due) = (Duration::ZERO, Instant::now(), None);
        loop {
            let looked = Instant::now();
            sleep(RESTART_DELAY).await;
            let Some(cluster) = cluster.upgrade() else { return };
            let _disk = cluster.take_disks(&[node]).await;
            let mut counts = lock(&self.counts);
            if !is_due(&cluster, node) {
                due = None;
                continue;
            }
            let at = *due.get_or_insert_with(|| {
                delay = next_delay(delay, started.elapsed());
                looked + delay
            });
            // Hurry would use up a limited number of restarts sooner than Docker does.
            if Instant::now() < at && !(self.is_hurried.load(Relaxed) && may_restart(policy, u64::MAX)) {
                continue;
            }
            let count = counts.entry(node).or_default();
            *count += 1;
            let is_last = !may_restart(policy, *count);
            if is_last {
                cluster.excuse(node, None);
            }
            // If it stays down, the start or the recovery says so.
            let _ = cluster.restart(node);
            if is_last {
                return;
            }
            (started, due) = (Instant::now(), None);
        }
    }

    /// Ends the back-off. After the load, a delay of ours would count against the application as a late recovery or as stuck work.
    pub(crate) fn hurry(&self) {
        self.is_hurried.store(true, Relaxed);
    }

    /// How many restarts there were in all; `None` while one is due.
    pub(crate) fn count(&self, cluster: &Cluster) -> Option<u64> {
        let counts = lock(&self.counts);
        (!counts.keys().any(|&node| is_due(cluster, node))).then(|| counts.values().sum())
    }

    /// A sentence for each node that was restarted.
    pub(crate) fn describe(&self, cluster: &Cluster) -> Vec<String> {
        let counts = lock(&self.counts)
            .clone()
            .into_iter()
            .filter(|(_, count)| *count > 0);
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
            cluster.kill_overdue(node);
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

/// The observer that [`with_processes`] makes. Its target has no checksums and no positions, so there is nothing else to pass on.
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
            Ok(self
                .statuses(node)
                .await?
                .into_values()
                .next()
                .unwrap_or_default())
        })
    }

    fn statuses(&self, node: usize) -> BoxFuture<'_, Result<ByGroup<Status>, String>> {
        Box::pin(async move {
            if !self.has_port[node] {
                // Whether its work is done is for `settle` and the final reads to say.
                let has_finished = self.cluster.upgrade().is_some_and(|it| it.has_finished(node));
                if has_finished && lock(&self.were_ready).contains(&node) {
                    return Ok(of_only_group(Status::default()));
                }
                self.runs(node)?;
            }
            let statuses = self.observer.statuses(node).await?;
            lock(&self.were_ready).insert(node);
            Ok(statuses)
        })
    }

    fn aim_at(&self, group: &str) {
        self.observer.aim_at(group);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn delays_double_up_to_a_minute_and_begin_anew_after_ten_good_seconds() {
        let mut delay = Duration::ZERO;
        let delays = [0, 9, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 10, 0].map(|ran| {
            delay = next_delay(delay, Duration::from_secs(ran));
            delay.as_millis() / 100
        });
        assert_eq!(delays, [1, 2, 4, 8, 16, 32, 64, 128, 256, 512, 600, 600, 1, 2]);
    }
}
