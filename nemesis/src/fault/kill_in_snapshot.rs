//! Processes end while they write a snapshot.

use std::time::Duration;

use futures_util::future::join_all;

use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use super::kill::{self, Killed};
use super::{Capability, Change, Changed, ClusterOperator};
use crate::fault_evidence::FaultEvidence;

pub(super) const KILL_IN_SNAPSHOT: Builtin = Builtin {
    name: "kill-in-snapshot",
    summary: "Tells nodes to take a snapshot and kills each (SIGKILL) when it begins to write. Healing restarts them.",
    nodes_were: "killed during a snapshot",
    needs: Some(Capability::Snapshots),
    needs_real_time: true,
    crashes: true,
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

/// How long a node may take to begin. It is killed all the same.
const TIMEOUT: Duration = Duration::from_secs(2);

async fn inject(hit: Hit<'_>) -> Injection {
    let (operator, nodes) = (hit.operator()?, hit.running()?);
    let _guard = hit.release_on_drop();
    let kills = nodes.iter().map(|&node| kill_one(&hit, operator, node));
    let (killed, evidence): (Vec<_>, Vec<_>) = join_all(kills).await.into_iter().unzip();
    let evidence = FaultEvidence::from_iter(evidence).and(Killed(killed).wait(hit.cluster).await);
    Ok(hit.injected(nodes, evidence, kill::restart))
}

/// Asks a node for a snapshot, and kills it when it creates a file. Returns the node with its pid, if it still ran.
async fn kill_one(
    hit: &Hit<'_>,
    operator: &dyn ClusterOperator,
    index: usize,
) -> ((usize, Option<i32>), FaultEvidence) {
    let (node, name) = (hit.cluster.node(index), hit.cluster.name(index));
    if let Err(why) = node.kill_on_new_file(hit.id, TIMEOUT) {
        return ((index, None), FaultEvidence::uncertain(format!("{name}: {why}")));
    }
    let answer = operator.change(Change::Snapshot(index)).await;
    let (file, pid) = node.finish_kill_on_new_file(hit.id);
    let note = match (&file, answer) {
        (Some(file), _) => format!("was killed when it had begun {}", file.display()),
        (None, Changed::Rejected(why)) => format!("refused: {why}"),
        (None, Changed::Done) => "had answered before it was seen to write anything".into(),
        (None, Changed::Unknown(_)) => format!("was not seen to write anything in {} s", TIMEOUT.as_secs()),
    };
    (
        (index, pid),
        FaultEvidence::new(file.is_some(), format!("{name} {note}")),
    )
}
