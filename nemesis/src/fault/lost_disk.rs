//! Nodes lose their disks.
//!
//! Such a node has lost what it promised. A few systems take it back under its old identity, which needs a majority that still has its
//! data. In the others, the operator must remove the member and add a new one.

use partita_generator::possible_fault::FaultRole;
use partita_history::counted;
use tokio::time::Instant;

use super::bit_rot::{CORRUPTING_NODES, CORRUPTING_SHAPES, corruptible};
use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use super::kill::{self, Killed};
use super::member_changes::{HEALING, MemberChanges};
use super::{Capability, Category, Context};
use crate::CommandSpec;
use crate::fault_evidence::FaultEvidence;

pub(super) const LOST_DISK: Builtin = Builtin {
    name: "lost-disk",
    summary: "Kills nodes and deletes all of their data. A run always hits the same minority. Healing restarts them with \
              empty disks, as new members if the system needs that.",
    nodes_were: "killed and lost its data",
    isolates: true,
    stops: true,
    roles: &[FaultRole::DiskLoss],
    shapes: CORRUPTING_SHAPES,
    least_nodes: CORRUPTING_NODES,
    needs: Some(Capability::EmptyDisks),
    category: Category::Disk,
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

async fn inject(hit: Hit<'_>) -> Injection {
    let (cluster, operator, victims) = (hit.cluster, hit.operator()?, corruptible(&hit)?);
    let disks = cluster.take_disks(&victims).await;
    cluster.may_undo_data()?;
    let is_replaced = operator.replaces_lost_disks();
    for &node in victims.iter().filter(|_| is_replaced) {
        // No other fault may start it as a member without its data.
        cluster.set_command(node, CommandSpec::stand_in());
    }
    let mut evidence = Killed::all(cluster, &victims).wait(cluster).await;
    let mut lost = 0;
    for &node in &victims {
        let name = cluster.name(node);
        match operator.wipe(node).await {
            Ok(files) => {
                lost += files;
                evidence.note(format!("{name} has lost {}", counted(files as u64, "file")));
                // If another fault has restarted the node meanwhile, it may have read its data.
                evidence.require(kill::is_kept_down(cluster, node));
            }
            Err(why) => evidence.doubt(format!("the data of {name} could not be deleted: {why}")),
        }
    }
    drop(disks);
    // A system that keeps its data elsewhere has only been restarted.
    evidence.require(lost > 0);
    if !is_replaced {
        return Ok(hit.injected(victims, evidence, kill::restart));
    }
    for &node in &victims {
        if let Err(why) = operator.park(node).await {
            evidence.doubt(format!("{} could not be kept empty: {why}", cluster.name(node)));
        }
    }
    Ok(hit.injected(victims, evidence, replace))
}

async fn replace(context: Context, nodes: Vec<usize>) -> FaultEvidence {
    let Some(operator) = context.operator.as_deref() else {
        return FaultEvidence::default();
    };
    let mut changes = MemberChanges::new(&context, operator);
    changes
        .replace_all(&nodes, Instant::now() + HEALING * nodes.len() as u32)
        .await;
    changes.evidence
}
