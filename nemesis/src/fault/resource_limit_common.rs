//! Shared by the faults that limit a resource of node processes.

use super::injection_context::{Hit, Injection};
use super::kill;
use crate::fault_evidence::FaultEvidence;
use crate::node::Resource;

/// Lets the victims use only a little more than they do now.
pub(super) async fn inject(hit: Hit<'_>, resource: Resource) -> Injection {
    let (id, nodes, guard) = (hit.id, hit.running()?, hit.release_on_drop());
    let lower = |&node: &usize| hit.cluster.node(node).lower_limit(id, resource);
    let evidence = nodes.iter().map(lower).collect();
    Ok(hit.injected(nodes, evidence, move |context, nodes| async move {
        let _guard = guard;
        let restore = |&node: &usize| context.cluster.node(node).restore_limit(id);
        let evidence: FaultEvidence = nodes.iter().map(restore).collect();
        evidence.and(kill::restart_exited(context, nodes).await)
    }))
}
