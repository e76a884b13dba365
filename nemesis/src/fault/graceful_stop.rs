//! Processes end because they are asked to, as at every deployment, and later start again.

use partita_generator::possible_fault::FaultRole;

use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use super::kill;
use crate::cluster::Cluster;
use crate::containers::Access;
use crate::fault_evidence::FaultEvidence;
use crate::node::ProcessState;

pub(super) const STOP: Builtin = Builtin {
    name: "stop",
    summary: "Stops node processes gracefully (SIGTERM), as a deployment does. Healing starts them again.",
    nodes_were: "stopped",
    isolates: true,
    stops: true,
    roles: &[FaultRole::CleanRestart],
    inject: |hit| Box::pin(inject(hit)),
    on_containers: Some(Access::Restart),
    ..Builtin::PLAIN
};

async fn inject(hit: Hit<'_>) -> Injection {
    let nodes = hit.running()?;
    let evidence = stop(hit.cluster, &nodes).await;
    Ok(hit.injected(nodes, evidence, kill::restart))
}

/// Asks nodes to exit, all at once, and waits until they are gone.
pub(super) async fn stop(cluster: &Cluster, nodes: &[usize]) -> FaultEvidence {
    let ask = |&node: &usize| Some((node, cluster.terminate(node)?));
    let asked: Vec<(usize, i32)> = nodes.iter().filter_map(ask).collect();
    let (began, grace) = (tokio::time::Instant::now(), cluster.grace());
    let mut evidence = FaultEvidence::default();
    for (node, pid) in asked {
        let who = format!("{} ({})", cluster.name(node), cluster.process_name(node, pid));
        match cluster.wait_for_exit(node, pid, grace).await {
            Some(ProcessState::Killed(exit)) if exit.signal() != Some(9) => {
                let ms = began.elapsed().as_millis();
                evidence.note(format!("{who} ended within {ms} ms ({exit})"));
            }
            Some(state) => {
                let signal = cluster.command(node).unwrap_or_default().signal_to_end() as i32;
                evidence.doubt(format!(
                    "{who} did not end by signal {signal}: its process is {state}"
                ));
            }
            None => {
                cluster.kill_overdue(node);
                let state = cluster.wait_for_exit(node, pid, grace).await;
                let state = state.map_or("still there".to_owned(), |state| state.to_string());
                let grace = grace.as_secs();
                let signal = cluster.command(node).unwrap_or_default().signal_to_end();
                let hung = format!(
                    "{who} hangs, or is slow to stop: it did not end within {grace} s after {signal}, and was killed; its process is {state}"
                );
                // It comes first, since a long list is cut.
                evidence = FaultEvidence::uncertain(hung).and(evidence);
            }
        }
    }
    evidence
}
