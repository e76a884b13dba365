//! Cuts the power in the middle of a write. The disk keeps only its first sectors.

use std::time::Duration;

use super::Category;
use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use super::power_cut::cut_power;
use crate::disk::{DiskSupport, Extent};

pub(super) const TORN_WRITES: Builtin = Builtin {
    name: "torn-writes",
    summary: "Kills nodes in the middle of a write; the disk keeps only its first sectors. Healing restarts them.",
    nodes_were: "hit by a power failure during a write",
    isolates: true,
    needs_disk: Some(DiskSupport::Everything),
    category: Category::Disk,
    crashes: true,
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

/// How long to wait for a write that is long enough to be torn.
const TIMEOUT: Duration = Duration::from_secs(1);

async fn inject(hit: Hit<'_>) -> Injection {
    let (cluster, nodes, seed) = (hit.cluster, hit.running()?, hit.seed);
    nodes.iter().for_each(|&node| cluster.node(node).arm_torn_write());
    // A node that writes nothing long enough loses its power between two writes.
    cluster
        .on_each(&nodes, |_, node| node.wait_for_torn_write(TIMEOUT))
        .await;
    let extent = move |node| Extent::Tail(seed.wrapping_add(node as u64));
    Ok(cut_power(&hit, nodes, extent).await)
}
