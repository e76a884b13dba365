//! Machines lose their power: processes end, and with them whatever they had written and not synced.

use partita_generator::possible_fault::FaultRole;
use partita_history::counted;
use partita_history::disk_loss::{DiskLoss, LostChange};

use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use super::kill::{self, Killed};
use super::{Allowed, Category, Injected, Setting};
use crate::disk::{self, DiskSupport, Extent, Loss};

pub(super) const POWER_CUT: Builtin = Builtin {
    name: "power-cut",
    summary: "Kills nodes and discards what they had not synced to disk. Healing restarts them.",
    nodes_were: "hit by a power failure",
    isolates: true,
    needs_disk: Some(DiskSupport::Everything),
    category: Category::Disk,
    roles: &[FaultRole::Outage, FaultRole::AtCrashPoints],
    crash_rank: 2,
    crashes: true,
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

pub(super) const STRICT_POWER_CUT: Builtin = Builtin {
    name: "strict-power-cut",
    summary: "Kills nodes on disks that promise only what POSIX does: names need an fsync of their directory, and any part of \
              what was not synced may survive. Healing restarts them.",
    nodes_were: "hit by a power failure on a strict disk",
    needs_strict_disks: true,
    roles: &[
        FaultRole::Outage,
        FaultRole::AtCrashPoints,
        FaultRole::StrictCrash,
    ],
    settings: &[RULES],
    impossible: disk::why_not_strict,
    inject: |hit| {
        let seed = hit.seed;
        let extent = move |node| Extent::Scattered(seed.wrapping_add(node as u64));
        Box::pin(async move { Ok(cut_power(&hit, hit.running()?, extent).await) })
    },
    ..POWER_CUT
};

/// The plan reads it, since a disk has its rules from the start.
const RULES: Setting = Setting {
    name: "rules",
    summary: "whose rules limit what survives; those of POSIX, unless all strict power cuts of the run name ext4",
    allowed: Allowed::Word(&["posix", "ext4"]),
};

async fn inject(hit: Hit<'_>) -> Injection {
    let seed = hit.seed;
    let extent = move |node| Extent::Unwritten(seed.wrapping_add(node as u64));
    Ok(cut_power(&hit, hit.running()?, extent).await)
}

/// What the fault of this name takes from the disk of a single node, if it is a power cut.
pub fn loss(fault: &str, seed: u64, follows_failed_call: bool) -> Option<Extent> {
    match fault {
        _ if fault == STRICT_POWER_CUT.name => Some(Extent::Scattered(seed)),
        _ if fault != POWER_CUT.name => None,
        _ if follows_failed_call => Some(Extent::All),
        _ => Some(Extent::Unwritten(seed)),
    }
}

/// Cuts the power of the nodes' disks, kills the nodes, and undoes this much of what each had not synced.
pub(super) async fn cut_power(
    hit: &Hit<'_>,
    nodes: Vec<usize>,
    extent: impl Fn(usize) -> Extent + Copy + Send + 'static,
) -> Injected {
    let cluster = hit.cluster;
    let _disks = cluster.take_disks(&nodes).await;
    cluster.catch_at_work(&nodes).await;
    nodes.iter().for_each(|&node| cluster.node(node).cut_power());
    let killed = Killed::all(cluster, &nodes);
    let ours = killed.ours(cluster);
    let mut evidence = killed.wait(cluster).await;
    let spared = cluster.may_undo_data().err();
    if let Some(why) = spared {
        nodes.iter().for_each(|&node| cluster.settle_disk(node));
        evidence.doubt(format!("the disks kept what was not synced: {why}"));
    }
    let losses = cluster
        .on_each(&nodes, move |index, node| node.roll_back(extent(index)))
        .await;
    for (name, loss) in nodes.iter().map(|&node| cluster.name(node)).zip(&losses) {
        match loss {
            Some(_) if spared.is_some() => {}
            Some(loss) => {
                let named = DiskLoss::new(name, loss.changes.clone());
                evidence.check(loss.failed.is_empty(), describe(&named, loss));
                cluster.disk_losses.lock().entry(hit.id).or_default().push(named);
            }
            None => evidence.doubt(format!(
                "{name} was restarted before its losses could be examined"
            )),
        }
    }
    if nodes.iter().any(|&node| matches!(extent(node), Extent::Tail(_))) {
        let mut changes = losses.iter().flatten().flat_map(|loss| &loss.changes);
        evidence.require(changes.any(|change| matches!(change, LostChange::Torn { .. })));
    }
    hit.injected(nodes, evidence, |context, _| kill::restart(context, ours))
}

fn describe(named: &DiskLoss, loss: &Loss) -> String {
    let name = &named.node;
    if named.is_empty() && loss.writes + loss.names == 0 && loss.kept_bytes == 0 && loss.failed.is_empty() {
        return format!("{name} had synced all that it had written");
    }
    let mut text = format!("on {name}, {named}");
    if loss.kept_bytes > 0 {
        text.push_str(&format!(
            "; {name} kept {} that it had not synced",
            counted(loss.kept_bytes, "byte")
        ));
    }
    if loss.spilled > 0 {
        text.push_str(&format!(
            "; {} so far became durable early, because the undo log was full",
            counted(loss.spilled, "change")
        ));
    }
    for failed in &loss.failed {
        text.push_str(&format!("; not undone: {failed}"));
    }
    text
}
