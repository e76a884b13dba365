//! Damages files while servers are down, and restarts the servers.
//!
//! A correct server detects a flipped bit by its checksums. But a log whose end is truncated, damaged or zeroed looks like a
//! shorter log: the node loses what it promised, which most protocols don't survive even on one node. So no bit is flipped in
//! what was written last, and the other kinds of damage are used only on request.

use std::time::Duration;

use super::builtin_definition::Builtin;
use super::disk_io_common::FILES;
use super::injection_context::{Hit, Injection};
use super::kill::{self, Killed};
use super::{Allowed, Category, Context, Setting};
use crate::disk::{Damage, DamageKind, FilePattern};
use crate::fault_evidence::Evidence;
use crate::node::ProcessState;
use crate::shape::nodes::{ALL, LEADER, MAJORITY, MINORITY, ONE};
use crate::shape::{Shapes, shapes};

pub(super) const BIT_ROT: Builtin = Builtin {
    name: "bit-rot",
    summary: "Kills nodes, flips a bit in a log or snapshot of each, and restarts them. A run always hits the same \
              minority, so that a majority keeps good copies. Healing flips the bits back.",
    nodes_were: "restarted with a damaged file",
    shapes: CORRUPTING_SHAPES,
    shapes_on_request: ON_REQUEST,
    least_nodes: CORRUPTING_NODES,
    is_harsh: true,
    settings: &[DAMAGE, FILES],
    category: Category::Disk,
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

/// For faults that damage data: a majority must keep good copies.
pub(super) const CORRUPTING_SHAPES: Shapes = shapes![
    ONE,
    MINORITY,
    LEADER.summary("the leader, as long as no majority has been hit")
];

/// With these, or with named nodes, no majority keeps good copies. The server is not to blame for what is lost then.
const ON_REQUEST: Shapes = shapes![
    MAJORITY.summary("a majority: committed data may be lost; only on request"),
    ALL.summary("all nodes: committed data may be lost; only on request"),
];

/// What is done to files.
const DAMAGE: Setting = Setting {
    name: "damage",
    summary: "damage to a file: flip a bit, truncate up to 4 KiB of its end, or replace a block of 4 KiB by zeros. \
              Default: \"flip\"; with the others a node may lose what it promised, which most protocols don't survive",
    allowed: Allowed::Word(&[FLIP, TRUNCATE, ZEROS]),
};
const FLIP: &str = "flip";
const TRUNCATE: &str = "truncate";
const ZEROS: &str = "zeros";

/// With fewer nodes there is no minority whose disks may be corrupted.
pub(super) const CORRUPTING_NODES: usize = 3;

/// How long a server may take to react to the damage.
const REACTION_TIMEOUT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(25);

async fn inject(hit: Hit<'_>) -> Injection {
    let (cluster, id) = (hit.cluster, hit.id);
    let is_on_request = hit.def.is_none_or(|def| ON_REQUEST.listed.contains(&def.shape));
    let victims = match is_on_request {
        true => not_kept_down(&hit, hit.running()?).inspect(|victims| cluster.corrupted.add(victims))?,
        false => corruptible(&hit)?,
    };
    let mut evidence = Killed::all(cluster, &victims).wait(cluster).await;
    let (kind, done) = match hit.settings.text(DAMAGE.name) {
        Some(TRUNCATE) => (DamageKind::Truncate, "an end cut off"),
        Some(ZEROS) => (DamageKind::Zeros, "a block lost"),
        _ => (DamageKind::Flip, "a bit flipped"),
    };
    let files = hit.settings.text(FILES.name).map(FilePattern::new);
    let mut damaged = Vec::new();
    for &node in &victims {
        let seed = hit.seed.wrapping_add(node as u64);
        let (damage, seen) = cluster.node(node).corrupt_file(id, kind, files.clone(), seed);
        damaged.extend(damage.map(|damage| (node, damage)));
        evidence.add(seen);
    }
    for error in victims.iter().filter_map(|&node| cluster.restart(node).err()) {
        evidence.doubt(error.to_string());
    }
    evidence.notes.extend(reactions(hit.context, &victims).await);
    if kind != DamageKind::Flip && !damaged.is_empty() {
        evidence.note("what had been promised may be lost with it, as requested");
    }
    if let Some(count) = cluster.corrupted.too_many(cluster.len()) {
        evidence.note(format!(
            "files of {count} of {} nodes have been damaged by now, as requested: no quorum need have good copies, so lost data \
             need not be the server's fault",
            cluster.len()
        ));
    }
    let injected = hit.injected(victims, evidence, move |context, nodes| {
        heal(context, id, nodes, damaged)
    });
    Ok(injected.detailed(&format!("{done}{}", FilePattern::suffix(files.as_ref()))))
}

fn not_kept_down(hit: &Hit<'_>, mut victims: Vec<usize>) -> Result<Vec<usize>, String> {
    victims.retain(|&node| !kill::is_kept_down(hit.cluster, node));
    match victims.is_empty() {
        true => Err("another fault keeps down the nodes that could be hit".into()),
        false => Ok(victims),
    }
}

/// The victims, or as many other nodes, whose data may be damaged while a majority keeps good copies.
pub(super) fn corruptible(hit: &Hit<'_>) -> Result<Vec<usize>, String> {
    let running = hit.running()?;
    let victims = hit
        .cluster
        .corrupted
        .corruptible(running.clone(), hit.cluster.len());
    // No other node can stand in for the leader.
    let misses_leader = hit.def.is_some_and(|def| def.facts.hits_leader) && victims != running;
    if victims.is_empty() || misses_leader {
        return Err("so many other nodes were hit or removed that no majority would keep good copies".into());
    }
    not_kept_down(hit, victims)
}

/// What each server makes of it.
async fn reactions(context: &Context, nodes: &[usize]) -> Vec<String> {
    let cluster = &context.cluster;
    let deadline = tokio::time::Instant::now() + REACTION_TIMEOUT;
    let mut notes = Vec::new();
    for &node in nodes {
        let name = cluster.name(node);
        notes.push(loop {
            if let ProcessState::Exited(exit) = cluster.status(node) {
                break format!("{name} will not run with it ({exit})");
            }
            let answer = tokio::time::timeout_at(deadline, context.observer.answers(name)).await;
            if answer == Ok(true) {
                break format!("{name} runs with it");
            }
            if tokio::time::Instant::now() >= deadline {
                break format!("{name} runs with it, but does not answer");
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        });
    }
    notes
}

/// Stops the servers, undoes what they have not written over, and starts them.
async fn heal(context: Context, id: u64, mut victims: Vec<usize>, damaged: Vec<(usize, Damage)>) -> Evidence {
    let (cluster, mut evidence) = (&context.cluster, Evidence::default());
    kill::leave_out_kept_down(cluster, &mut victims, &mut evidence);
    evidence.require(Killed::all(cluster, &victims).wait(cluster).await.is_certain());
    for (node, damage) in damaged {
        evidence.add(cluster.node(node).restore_file(id, damage));
    }
    evidence.and(kill::restart(context, victims).await)
}
