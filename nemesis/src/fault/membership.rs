//! Removes nodes from the cluster, and adds them again with an empty disk, as when a machine is replaced.
//!
//! A node's data is deleted only once its removal is certain, because other nodes rely on the promises on a member's disk.
//! Healing retries until all nodes are members again.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use partita_generator::milestone::Milestone;
use partita_generator::possible_fault::{FaultRole, ONE_REQUEST, RUNS_ON};
use partita_generator::random;
use partita_target::{MemberFacts, Status};
use rand::RngExt as _;
use tokio::time::Instant;

use super::admin_interface::acknowledged_leader;
use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use super::kill::{self, Killed};
use super::member_changes::{
    Absence, HEALING, KNOWN, LEARNING, MemberChanges, POLL_INTERVAL, Rejoin, TIMEOUT,
};
use super::{Allowed, Capability, Context, Fault, Setting};
use crate::fault_evidence::FaultEvidence;
use crate::sandbox::NetworkKind;
use crate::shape::{Course, nodes};

pub(super) const MEMBERSHIP: Builtin = Builtin {
    name: "membership",
    summary: "Removes members, deletes their data and restarts them. Healing adds them again.",
    nodes_were: "removed from the cluster",
    shapes: nodes::MEMBERSHIP,
    shapes_on_request: nodes::MEMBERSHIP_ON_REQUEST,
    settings: &[JOIN, LEARNER, REMOVAL, WIPE],
    needs: Some(Capability::Members),
    roles: &[FaultRole::Outage, FaultRole::Rejoin],
    // The leader can't be killed during a change that the cluster refuses because it has not settled.
    wait: |context, shape| {
        let operator = context.operator.as_ref()?;
        (shape.course == Course::KillLeader).then(|| operator.settling())
    },
    // In the shape `leader-killed`.
    crashes: true,
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

const JOIN: Setting = Setting {
    name: "join",
    summary: "how a node is added; by default as a learner that is then promoted, if the target has learners",
    allowed: Allowed::Word(&["learner", "voter"]),
};

const LEARNER: Setting = Setting {
    name: "learner_ms",
    summary: "how long such a learner waits for its vote, in milliseconds; by default 500",
    allowed: Allowed::Whole {
        least: 0,
        most: 10_000,
    },
};

const WIPE: Setting = Setting {
    name: RUNS_ON.0,
    summary: "when a removed node is stopped and loses its data: by default at once, or else it runs on until the healing",
    allowed: Allowed::Word(&["at-once", RUNS_ON.1]),
};

const REMOVAL: Setting = Setting {
    name: ONE_REQUEST.0,
    summary: "whether a removal that gets no answer is retried, which is the default, or is asked for once and given up if it is lost",
    allowed: Allowed::Word(&["retried", ONE_REQUEST.1]),
};

/// The shapes on request of this fault that a hunt may draw, since the target is known to survive them.
pub fn further_shapes(fault: &dyn Fault, facts: MemberFacts) -> impl Iterator<Item = String> {
    let all = nodes::MEMBERSHIP_ON_REQUEST
        .defs
        .iter()
        .filter(move |_| fault.name() == MEMBERSHIP.name);
    let survived = all.filter(move |it| {
        if it.course == Course::Move {
            facts.can_move
        } else {
            facts.can_grow_from_one
        }
    });
    survived.map(|it| it.shape.name.to_owned())
}

/// Why a target could not add the nodes again that this shape of a fault removes from a cluster of this size; `None` if it could.
pub fn why_no_return(fault: &dyn Fault, shape: &str, nodes: usize, facts: MemberFacts) -> Option<String> {
    let leaves_one = fault.name() == MEMBERSHIP.name && (shape == "grow" || nodes == 2);
    (leaves_one && facts.needs_two_to_grow).then(|| {
        "it would leave a single member, and this target adds a node only if a majority of the new members already runs".into()
    })
}

/// How the victims are to come back. The error says why they can't.
fn rejoin(hit: &Hit<'_>) -> Result<Rejoin, String> {
    let (facts, moves) = (hit.operator()?.member_facts(), hit.course() == Course::Move);
    if let Some(why) = why_no_return(&MEMBERSHIP, hit.shape, hit.cluster.len(), facts) {
        return Err(why);
    }
    if moves && !facts.can_move {
        return Err(
            "its members can't change their addresses; a definition allows that with [change] new_address"
                .into(),
        );
    }
    if moves && hit.cluster.kind() == NetworkKind::Proxy {
        return Err("on the network proxy, a node has only one address".into());
    }
    let as_learner = match hit.settings.text(JOIN.name) {
        Some("voter") => facts.needs_learners,
        Some(_) if !facts.has_learners => return Err("the target has no call to add a learner".into()),
        _ => facts.has_learners,
    };
    Ok(Rejoin {
        fault: Some(hit.id),
        as_learner,
        learning: hit
            .settings
            .whole(LEARNER.name)
            .map_or(LEARNING, Duration::from_millis),
        moves,
        in_turn: 2 * hit.victims.len() > hit.cluster.len(),
    })
}

async fn inject(hit: Hit<'_>) -> Injection {
    let (cluster, mut changes) = (hit.cluster, MemberChanges::new(hit.context, hit.operator()?));
    changes.rejoin = rejoin(&hit)?;
    let mut victims = hit.victims.clone();
    if victims.len() == cluster.len() {
        return Err("no member would be left".into());
    }

    if hit.def.is_some_and(|def| !def.facts.needs_leader) {
        victims = cluster.corrupted.removable(victims, cluster.len());
    }
    kill::leave_out_kept_down(cluster, &mut victims, &mut changes.evidence);
    let retries = hit.settings.text(REMOVAL.name) != Some(ONE_REQUEST.1);
    let asked = match retries {
        true => None,
        false => acknowledged_leader(&hit.context.observer.look().await),
    };
    for node in victims {
        let is_over = AtomicBool::new(false);
        let removing = async {
            let absence = changes.remove(node, retries).await;
            is_over.store(true, Relaxed);
            absence
        };
        let killing = async {
            match hit.course() {
                Course::KillLeader => kill_leaders_soon(&hit, &is_over).await,
                _ => FaultEvidence::default(),
            }
        };
        let (absence, killed) = tokio::join!(removing, killing);
        changes.evidence.add(killed);
        let Some(absence) = absence else { continue };
        changes.absent.push((node, absence));
        if absence == Absence::Uncertain {
            // The next removal would only time out, too.
            break;
        }
        changes.expect_members(Instant::now() + KNOWN).await;
        if hit.settings.text(WIPE.name) != Some(RUNS_ON.1) {
            changes.wipe(node, Instant::now() + KNOWN).await;
        }
    }
    if changes.absent.is_empty() {
        return Err(changes.evidence.to_string());
    }
    if let (false, &[(node, Absence::Uncertain)]) = (retries, &changes.absent[..]) {
        let rejoin = changes.rejoin;
        // It may never have left, so it is not named as hit.
        let mut injected = hit.result(Vec::new(), changes.evidence, move |context, _| {
            give_up(context, node, asked, rejoin)
        });
        injected.what = format!("the removal of {} was asked for once", cluster.name(node));
        return Ok(injected);
    }
    let nodes: Vec<usize> = changes.absent.iter().map(|(node, _)| *node).collect();
    cluster.remember_hit(&nodes);
    if let Some(&(node, _)) = changes.absent.iter().rfind(|(_, it)| *it != Absence::Uncertain) {
        changes.reach(Milestone::MemberRemoved, node).await;
    }
    if hit.course() == Course::Replace {
        changes
            .add_all(Instant::now() + TIMEOUT + changes.operator.settling())
            .await;
    }
    let MemberChanges {
        absent,
        evidence,
        rejoin,
        ..
    } = changes;
    Ok(hit.result(nodes, evidence, move |context, _| heal(context, absent, rejoin)))
}

/// Leaves a removal that was lost as it is. In doubt it is completed, and the node is added again.
async fn give_up(
    context: Context,
    node: usize,
    asked: Option<(String, u64)>,
    rejoin: Rejoin,
) -> FaultEvidence {
    if let Some(operator) = context.operator.as_deref() {
        let mut changes = MemberChanges::new(&context, operator);
        if changes.see_removal_lost(node, asked).await {
            return changes.evidence;
        }
    }
    heal(context, vec![(node, Absence::Uncertain)], rejoin).await
}

async fn heal(context: Context, absent: Vec<(usize, Absence)>, rejoin: Rejoin) -> FaultEvidence {
    let Some(operator) = context.operator.as_deref() else {
        return FaultEvidence::default();
    };
    let mut changes = MemberChanges::new(&context, operator);
    (changes.absent, changes.rejoin) = (absent, rejoin);
    changes
        .add_all(Instant::now() + HEALING * changes.absent.len().max(1) as u32)
        .await;
    changes.evidence
}

/// Adds back every node that the others don't list as a member, in case an old removal took effect late. Returns a
/// description of what it did.
pub async fn restore_members(context: &Context) -> Vec<String> {
    let Some(operator) = context.operator.as_deref() else {
        return Vec::new();
    };
    let began = Instant::now();
    let mut deadline = began + HEALING;
    let (cluster, mut changes) = (&context.cluster, MemberChanges::new(context, operator));
    let all = cluster.names();
    while !cluster.lacks_member() {
        if let Some(missing) = missing(all, &context.observer.look().await) {
            // One that has lost its disk may still be listed.
            let absent =
                Vec::from_iter((0..all.len()).filter(|&it| missing.contains(&it) || cluster.is_parked(it)));
            if absent.is_empty() {
                break;
            }
            deadline = deadline.max(began + HEALING * absent.len() as u32);
            changes.replace_all(&absent, deadline).await;
        }
        if Instant::now() >= deadline || !cluster.unexpected_exits().is_empty() {
            break;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    changes.evidence.notes
}

/// The nodes that are no members, by the statuses with the highest term. Only the leader is believed that one is missing: a node
/// that has just joined has the term long before it has the list.
fn missing(all: &[String], statuses: &[Option<Status>]) -> Option<Vec<usize>> {
    let led = all.iter().zip(statuses).filter_map(|(name, status)| {
        status
            .as_ref()
            .and_then(|it| Some((it, it.leader.as_ref()? == name)))
    });
    let (latest, leads) = led.max_by_key(|(status, leads)| (status.term, *leads))?;
    let members = latest.members.as_ref().filter(|it| !it.is_empty())?;
    let missing = Vec::from_iter((0..all.len()).filter(|&node| !members.contains(&all[node])));
    (leads || missing.is_empty()).then_some(missing)
}

/// From when a request may have arrived to when it may have been committed, in microseconds.
const KILL_DELAY_US: std::ops::RangeInclusive<u64> = 100..=3_000;

/// Kills the leaders while they handle the request that was just sent, and restarts them.
async fn kill_leaders_soon(hit: &Hit<'_>, is_over: &AtomicBool) -> FaultEvidence {
    let soon = random(hit.seed, "soon").random_range(KILL_DELAY_US);
    tokio::time::sleep(Duration::from_micros(soon)).await;
    let mut evidence = FaultEvidence::default();
    if is_over.load(Relaxed) {
        evidence.doubt("the leader had answered before it was killed");
    }
    let killed = Killed::all(hit.cluster, &hit.leaders);
    let ours = killed.ours(hit.cluster);
    let gone = killed.wait(hit.cluster).await;
    evidence.check(gone.is_certain(), format!("{soon} us after the request: {gone}"));
    evidence.and(kill::restart(hit.context.clone(), ours).await)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_leader_is_believed_that_a_member_is_missing() {
        let all = ["n1", "n2", "n3"].map(String::from);
        let listing = |count: usize| {
            Some(Status {
                leader: Some("n1".into()),
                members: Some(all[..count].to_vec()),
                ..Status::default()
            })
        };
        assert_eq!(
            missing(&all, &[listing(3), listing(3), listing(0)]),
            Some(Vec::new())
        );
        assert_eq!(missing(&all, &[None, listing(3), listing(1)]), None);
        assert_eq!(
            missing(&all, &[listing(2), listing(3), listing(3)]),
            Some(vec![2])
        );
    }
}
