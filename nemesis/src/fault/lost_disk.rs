//! Nodes restart with an empty disk under their old identity, and the others are not told.
//!
//! The node loses what it promised. Most protocols don't survive that; those that do have a recovery procedure, which needs a
//! majority that still has its data.

use partita_history::counted;

use super::bit_rot::{CORRUPTING_NODES, CORRUPTING_SHAPES, corruptible};
use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use super::kill::{self, Killed};
use super::{Capability, Category};

pub(super) const LOST_DISK: Builtin = Builtin {
    name: "lost-disk",
    summary: "Kills nodes and deletes all of their data. A run always hits the same minority. Healing restarts them with \
              empty disks.",
    nodes_were: "killed and lost its data",
    isolates: true,
    shapes: CORRUPTING_SHAPES,
    least_nodes: CORRUPTING_NODES,
    needs: Some(Capability::EmptyDisks),
    category: Category::Disk,
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

async fn inject(hit: Hit<'_>) -> Injection {
    let (cluster, administrator, victims) = (hit.cluster, hit.administrator()?, corruptible(&hit)?);
    let mut evidence = Killed::all(cluster, &victims).wait(cluster).await;
    for &node in &victims {
        let name = cluster.name(node);
        match administrator.wipe(node).await {
            // If another fault has restarted the node meanwhile, it may have read its data.
            Ok(files) => evidence.check(
                kill::is_kept_down(cluster, node),
                format!("{name} has lost {}", counted(files as u64, "file")),
            ),
            Err(why) => evidence.doubt(format!("the data of {name} could not be deleted: {why}")),
        }
    }
    Ok(hit.injected(victims, evidence, kill::restart))
}
