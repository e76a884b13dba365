//! Processes end without warning, and later start again with what is on their disks.

use std::time::Duration;

use partita_generator::possible_fault::FaultRole;
use tokio::time::Instant;

use super::Context;
use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use crate::cluster::Cluster;
use crate::containers::Access;
use crate::fault_evidence::FaultEvidence;
use crate::node::ProcessState;

pub(super) const KILL: Builtin = Builtin {
    name: "kill",
    summary: "Kills node processes (SIGKILL). Healing restarts them with their data.",
    nodes_were: "killed",
    isolates: true,
    is_standard: true,
    roles: &[
        FaultRole::Outage,
        FaultRole::PlainAbsence,
        FaultRole::AtCrashPoints,
    ],
    crash_rank: 1,
    in_virtual_time: true,
    crashes: true,
    inject: |hit| Box::pin(inject(hit)),
    on_containers: Some(Access::Restart),
    ..Builtin::PLAIN
};

/// How long a killed process may take to be gone.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a restarted node may take to answer, unless its command allows more.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

async fn inject(hit: Hit<'_>) -> Injection {
    hit.cluster.catch_at_work(&hit.victims).await;
    let killed = Killed::all(hit.cluster, &hit.victims);
    let nodes = hit.or_none_ran(killed.that_ran())?;
    let mut evidence = killed.wait(hit.cluster).await;
    let mut down = hit.victims.clone();
    down.retain(|node| !nodes.contains(node));
    // These are not ours to restart: another fault keeps them down, or they exited by themselves.
    if !down.is_empty() {
        evidence.note(format!("{} did not run before", hit.names(&down)));
    }
    Ok(hit.injected(nodes, evidence, restart))
}

/// Nodes that were sent SIGKILL, each with its pid if it ran.
pub(super) struct Killed(pub(super) Vec<(usize, Option<i32>)>);

impl Killed {
    /// Kills all these nodes before it waits for any.
    pub(super) fn all(cluster: &Cluster, nodes: &[usize]) -> Killed {
        Killed(nodes.iter().map(|&node| (node, cluster.kill(node))).collect())
    }

    pub(super) fn that_ran(&self) -> Vec<usize> {
        self.0
            .iter()
            .filter_map(|&(node, pid)| pid.and(Some(node)))
            .collect()
    }

    /// The nodes that the killer has to restart: all except those that another fault keeps down.
    pub(super) fn ours(&self, cluster: &Cluster) -> Vec<usize> {
        let is_ours = |&&(node, pid): &&(usize, Option<i32>)| pid.is_some() || !is_kept_down(cluster, node);
        self.0.iter().filter(is_ours).map(|(node, _)| *node).collect()
    }

    /// Waits until they are gone, and checks that each ended by SIGKILL.
    pub(super) async fn wait(&self, cluster: &Cluster) -> FaultEvidence {
        let mut evidence = FaultEvidence::default();
        for &(node, pid) in &self.0 {
            let Some(pid) = pid else { continue };
            let who = format!("{} ({})", cluster.name(node), cluster.process_name(node, pid));
            match cluster.wait_for_exit(node, pid, EXIT_TIMEOUT).await {
                Some(ProcessState::Killed(exit)) if exit.signal() == Some(9) => {
                    evidence.note(format!("{who} ended by signal 9 and is gone"));
                }
                Some(state) => {
                    evidence.doubt(format!("{who} did not end by signal 9: its process is {state}"))
                }
                None => evidence.doubt(format!("{who} is not gone after {} s", EXIT_TIMEOUT.as_secs())),
            }
        }
        evidence
    }
}

/// Whether another fault keeps the node down. Only faults kill nodes, so this is valid for any fault that has not killed it.
pub(super) fn is_kept_down(cluster: &Cluster, node: usize) -> bool {
    matches!(cluster.status(node), ProcessState::Killed(_))
}

/// Removes the nodes that another fault keeps down, and notes that.
pub(super) fn leave_out_kept_down(cluster: &Cluster, nodes: &mut Vec<usize>, evidence: &mut FaultEvidence) {
    for node in nodes.extract_if(.., |node| is_kept_down(cluster, *node)) {
        evidence.note(left_out(cluster, node));
    }
}

pub(super) fn left_out(cluster: &Cluster, node: usize) -> String {
    format!("{} was left out: another fault keeps it down", cluster.name(node))
}

/// Starts those of these nodes that are down, all at once, and waits until each answers.
pub(super) async fn restart(context: Context, nodes: Vec<usize>) -> FaultEvidence {
    let cluster = &context.cluster;
    let mut evidence = FaultEvidence::default();
    let mut up = Vec::new();
    for node in nodes {
        match (cluster.restart_in_turn(node).await, cluster.status(node)) {
            (Ok(_), ProcessState::Running { pid } | ProcessState::Paused { pid }) => up.push((node, pid)),
            (Ok(_), state) => evidence.doubt(format!(
                "{} was started, and its process is {state}",
                cluster.name(node)
            )),
            (Err(error), _) => evidence.doubt(error.to_string()),
        }
    }
    let began = Instant::now();
    for (node, pid) in up {
        let (name, process) = (cluster.name(node), cluster.process_name(node, pid));
        if wait_for_answer(&context, node, pid, began).await {
            let ms = began.elapsed().as_millis();
            evidence.note(format!("{name} answers as {process} after {ms} ms"));
        } else {
            let state = cluster.status(node);
            evidence.doubt(format!(
                "{name} ({process}) does not answer: its process is {state}"
            ));
        }
    }
    evidence
}

/// Restarts those of these nodes that exited by themselves.
pub(super) async fn restart_exited(context: Context, mut nodes: Vec<usize>) -> FaultEvidence {
    let (cluster, mut evidence) = (&context.cluster, FaultEvidence::default());
    nodes.retain(|&node| {
        let ProcessState::Exited(exit) = cluster.status(node) else {
            return false;
        };
        evidence.note(format!("{} had ended by itself ({exit})", cluster.name(node)));
        true
    });
    evidence.and(restart(context, nodes).await)
}

async fn wait_for_answer(context: &Context, node: usize, pid: i32, began: Instant) -> bool {
    let cluster = &context.cluster;
    let own = cluster.command(node).and_then(|spec| spec.answer_limit);
    let limit = own.unwrap_or(ANSWER_TIMEOUT);
    // Keep asking: another fault may be pausing it.
    while cluster.status(node).pid() == Some(pid) && began.elapsed() < limit {
        let left = limit.saturating_sub(began.elapsed());
        if tokio::time::timeout(left, context.observer.answers(cluster.name(node))).await == Ok(true) {
            return cluster.status(node).pid() == Some(pid);
        }
        tokio::time::sleep(cluster.tempo().poll).await;
    }
    false
}
