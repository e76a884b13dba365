//! Processes are suspended at any point and later resume, as in a long garbage collection or a suspended virtual machine.

use std::collections::BTreeMap;

use partita_generator::possible_fault::FaultRole;

use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use super::{Context, PAUSES_MS};
use crate::cluster::Cluster;
use crate::containers::Access;
use crate::fault_evidence::FaultEvidence;

pub(super) const PAUSE: Builtin = Builtin {
    name: "pause",
    summary: "Pauses node processes (SIGSTOP). Healing resumes them (SIGCONT).",
    nodes_were: "paused",
    isolates: true,
    lengths_ms: PAUSES_MS,
    is_standard: true,
    roles: &[
        FaultRole::Outage,
        FaultRole::PlainAbsence,
        FaultRole::AtCrashPoints,
    ],
    in_virtual_time: true,
    inject: |hit| Box::pin(inject(hit)),
    on_containers: Some(Access::Pause),
    ..Builtin::PLAIN
};

async fn inject(hit: Hit<'_>) -> Injection {
    hit.cluster.catch_at_work(&hit.victims).await;
    let pause = |&node: &usize| Some((node, hit.cluster.pause(node)?));
    let pids: BTreeMap<usize, i32> = hit.victims.iter().filter_map(pause).collect();
    let nodes = hit.or_none_ran(pids.keys().copied().collect())?;
    let evidence = probe(hit.cluster, pids.clone(), true).await;
    Ok(hit.injected(nodes, evidence, |context, _| heal(context, pids)))
}

async fn heal(context: Context, pids: BTreeMap<usize, i32>) -> FaultEvidence {
    let cluster = &context.cluster;
    // A node that was killed meanwhile needs no resuming; if it was restarted, it runs.
    let is_same = |&(node, pid): &(usize, i32)| cluster.status(node).pid() == Some(pid);
    let (kept, lost): (BTreeMap<_, _>, BTreeMap<_, _>) = pids.into_iter().partition(is_same);
    for &node in kept.keys() {
        cluster.resume(node);
    }
    let mut evidence = probe(cluster, kept, false).await;
    for (node, pid) in lost {
        evidence.note(format!(
            "{} ({}) was killed meanwhile",
            cluster.name(node),
            cluster.process_name(node, pid)
        ));
    }
    evidence
}

async fn probe(cluster: &Cluster, pids: BTreeMap<usize, i32>, stopped: bool) -> FaultEvidence {
    let nodes: Vec<usize> = pids.keys().copied().collect();
    let probes = cluster.on_each(&nodes, move |index, node| node.probe_pause(pids[&index], stopped));
    FaultEvidence::from_iter(probes.await)
}
