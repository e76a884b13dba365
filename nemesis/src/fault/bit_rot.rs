//! Damages files while servers are down, and restarts the servers.
//!
//! A correct server detects a flipped bit by its checksums. But a log whose end is truncated, damaged or zeroed looks like a
//! shorter log: the node loses what it promised, which most protocols don't survive even on one node. So no bit is flipped in
//! what was written last, and the other kinds of damage are used only on request.

use std::collections::BTreeSet;
use std::time::Duration;

use partita_generator::possible_fault::{FaultRole, Unit};
use partita_generator::random;
use rand::seq::IndexedRandom as _;

use super::builtin_definition::Builtin;
use super::disk_io_common::FILES;
use super::injection_context::{Hit, Injection};
use super::kill::{self, Killed};
use super::{Allowed, Category, Context, Setting};
use crate::disk::{Damage, DamageKind, FilePattern};
use crate::fault_evidence::FaultEvidence;
use crate::node::ProcessState;
use crate::shape::nodes::{ALL, LEADER, MAJORITY, MINORITY, ONE};
use crate::shape::{Shapes, shapes};

pub(super) const BIT_ROT: Builtin = Builtin {
    name: "bit-rot",
    summary: "Kills nodes, flips a bit in a file of each, and restarts them. A run always hits the same \
              minority, so that a majority keeps good copies. Healing flips the bits back.",
    nodes_were: "restarted with a damaged file",
    shapes: CORRUPTING_SHAPES,
    shapes_on_request: ON_REQUEST,
    least_nodes: CORRUPTING_NODES,
    is_harsh: true,
    settings: &[DAMAGE, FILES, COUNT],
    category: Category::Disk,
    roles: &[FaultRole::FileDamage],
    units: &[(COUNT.name, Unit::Places)],
    crashes: true,
    inject: |hit| Box::pin(inject(hit, &KINDS[..1])),
    ..Builtin::PLAIN
};

pub(super) const FILE_DAMAGE: Builtin = Builtin {
    name: "file-damage",
    summary: "Like `bit-rot`, but truncates a file anywhere, or zeroes, misdirects or rolls back a block. A node may lose what it \
              promised, which most protocols don't survive.",
    breaks_promises: true,
    inject: |hit| Box::pin(inject(hit, &KINDS[2..])),
    ..BIT_ROT
};

/// For faults that damage data: a majority must keep good copies.
pub(super) const CORRUPTING_SHAPES: Shapes = shapes![
    ONE,
    MINORITY,
    LEADER.summary("the leader, as long as no majority has been hit")
];

/// With these shapes, or with named nodes, no majority keeps good copies. The server is not to blame for what is lost then.
const ON_REQUEST: Shapes = shapes![
    MAJORITY.summary("a majority: committed data may be lost; only on request"),
    ALL.summary("all nodes: committed data may be lost; only on request"),
];

/// What is done to files.
const DAMAGE: Setting = Setting {
    name: "damage",
    summary: "damage to a file. With any but \"flip\" a node may lose what it promised, which most protocols don't survive",
    allowed: Allowed::Word(&[
        KINDS[0].0, KINDS[1].0, KINDS[2].0, KINDS[3].0, KINDS[4].0, KINDS[5].0,
    ]),
};
const COUNT: Setting = Setting {
    name: "count",
    summary: "how many places are damaged on each node, in different kinds of files as far as there are any",
    allowed: Allowed::Whole { least: 1, most: 100 },
};
/// Each kind of damage, as the setting and as the record names it.
type Kind = (&'static str, DamageKind, &'static str);
const KINDS: [Kind; 6] = [
    ("flip", DamageKind::Flip, "a bit flipped"),
    ("truncate", DamageKind::Truncate, "an end cut off"),
    ("deep-truncate", DamageKind::DeepTruncate, "a file cut short"),
    ("zeros", DamageKind::Zeros, "a block lost"),
    ("misdirect", DamageKind::Misdirect, "a block misdirected"),
    ("rollback", DamageKind::Rollback, "a block rolled back"),
];
/// How long ago a block had the content to which it is rolled back.
const ROLLED_BACK: Duration = Duration::from_millis(500);

/// With fewer nodes there is no minority whose disks may be corrupted.
pub(super) const CORRUPTING_NODES: usize = 3;

/// How long a server may take to react to the damage.
const REACTION_TIMEOUT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(25);

/// The seed draws one of `drawn`, unless a kind is set.
async fn inject(hit: Hit<'_>, drawn: &[Kind]) -> Injection {
    let (cluster, id) = (hit.cluster, hit.id);
    let is_on_request = hit.def.is_none_or(|def| ON_REQUEST.listed.contains(&def.shape));
    let victims = match is_on_request {
        true => not_kept_down(&hit, hit.running()?).inspect(|victims| cluster.corrupted.add(victims))?,
        false => corruptible(&hit)?,
    };
    let set = KINDS
        .iter()
        .find(|it| hit.settings.text(DAMAGE.name) == Some(it.0));
    let &(_, kind, done) = set
        .or(drawn.choose(&mut random(hit.seed, "damage")))
        .unwrap_or(&KINDS[0]);
    let files = hit.settings.text(FILES.name).map(FilePattern::new);
    if kind == DamageKind::Rollback {
        let files = files.clone();
        let remembered = cluster.on_each(&victims, move |_, node| node.remember_files(files));
        remembered
            .await
            .into_iter()
            .collect::<Result<(), _>>()
            .map_err(|error| std::io::Error::from(error).to_string())?;
        tokio::time::sleep(ROLLED_BACK).await;
    }
    let disks = cluster.take_disks(&victims).await;
    let victims = not_kept_down(&hit, victims)?;
    cluster.may_undo_data()?;
    let mut evidence = Killed::all(cluster, &victims).wait(cluster).await;
    let mut damaged = Vec::new();
    for &node in &victims {
        for nth in 0..hit.settings.whole(COUNT.name).unwrap_or(1_u64) {
            let seed = hit.seed.wrapping_add(node as u64 + (nth << 32));
            let (damage, seen) = cluster.node(node).corrupt_file(id, kind, files.clone(), seed);
            if damage.is_some() || nth == 0 {
                evidence.add(seen);
            }
            damaged.extend(damage.map(|damage| (node, damage)));
        }
    }
    note_damage(cluster, &damaged, &mut evidence);
    for error in victims.iter().filter_map(|&node| cluster.restart(node).err()) {
        evidence.doubt(error.to_string());
    }
    drop(disks);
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

fn note_damage(cluster: &crate::Cluster, damaged: &[(usize, Damage)], evidence: &mut FaultEvidence) {
    if let Err(error) = damaged.iter().try_for_each(|it| cluster.note_wipe(it.0)) {
        evidence.doubt(format!("can't write the trace: {error}"));
    }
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
async fn heal(
    context: Context,
    id: u64,
    mut victims: Vec<usize>,
    damaged: Vec<(usize, Damage)>,
) -> FaultEvidence {
    let (cluster, mut evidence) = (&context.cluster, FaultEvidence::default());
    let disks = cluster.take_disks(&victims).await;
    kill::leave_out_kept_down(cluster, &mut victims, &mut evidence);
    evidence.require(Killed::all(cluster, &victims).wait(cluster).await.is_certain());
    note_damage(cluster, &damaged, &mut evidence);
    // The latest first: it may be in the same file as an earlier one.
    let (mut lasting, mut undone) = (BTreeSet::new(), BTreeSet::new());
    for (node, damage) in damaged.into_iter().rev() {
        let (is_undone, seen) = cluster.node(node).restore_file(damage);
        if is_undone { &mut undone } else { &mut lasting }.insert(node);
        evidence.add(seen);
    }
    for &node in undone.difference(&lasting) {
        cluster.node(node).expect_exit(id, None);
    }
    drop(disks);
    evidence.and(kill::restart(context, victims).await)
}
