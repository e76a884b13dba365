//! Freezes whole control groups, as when a container is paused or a virtual machine is moved. The process gets no signal.

use super::PAUSES_MS;
use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use crate::cgroup_freezer;
use crate::fault_evidence::FaultEvidence;

pub(super) const FREEZE: Builtin = Builtin {
    name: "freeze",
    summary: "Freezes the control group of a node (cgroup.freeze, or the freezer of cgroup v1). Healing thaws it.",
    nodes_were: "frozen",
    isolates: true,
    lengths_ms: PAUSES_MS,
    impossible,
    mechanism: || cgroup_freezer::detect()?.ok().map(str::to_owned),
    needs_real_time: true,
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

fn impossible() -> Option<String> {
    let error = cgroup_freezer::detect()?.err()?;
    Some(format!(
        "no control group of our own can be made ({error}): run as root (sudo), or in a group that is yours (systemd-run --user --scope -p Delegate=yes)"
    ))
}

async fn inject(hit: Hit<'_>) -> Injection {
    let (id, guard) = (hit.id, hit.release_on_drop());
    let (mut frozen, mut evidence) = (Vec::new(), FaultEvidence::default());
    for node in hit.running()? {
        match hit.cluster.node(node).freeze(id) {
            Ok(()) => frozen.push(node),
            Err(why) => evidence.doubt(why),
        }
    }
    if frozen.is_empty() {
        return Err(evidence.to_string());
    }
    let probes = hit.cluster.on_each(&frozen, move |_, node| node.probe_freeze(id));
    evidence.add(FaultEvidence::from_iter(probes.await));
    Ok(hit.injected(frozen, evidence, move |context, nodes| async move {
        let _guard = guard;
        FaultEvidence::from_iter(
            context
                .cluster
                .on_each(&nodes, move |_, node| node.thaw(id))
                .await,
        )
    }))
}
