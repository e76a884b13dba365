//! Removes nodes from the cluster, and adds them again with an empty disk, as when a machine is replaced.
//!
//! A node's data is deleted only once its removal is certain, because other nodes rely on the promises on a member's disk.
//! Healing retries until all nodes are members again.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use partita_generator::possible_fault::FaultRole;
use partita_generator::random;
use rand::RngExt as _;
use tokio::time::Instant;

use super::admin_interface::{Administrator, agreeing_majority};
use super::builtin_definition::Builtin;
use super::injection_context::{ExplicitVictims, Hit, Injection};
use super::kill::{self, Killed};
use super::{BoxFuture, Capability, Changed, Context};
use crate::fault_evidence::Evidence;
use crate::shape::{Course, nodes};

pub(super) const MEMBERSHIP: Builtin = Builtin {
    name: "membership",
    summary: "Removes members, deletes their data and restarts them. Healing adds them again.",
    nodes_were: "removed from the cluster",
    shapes: nodes::MEMBERSHIP,
    explicit_victims: ExplicitVictims::Nothing,
    needs: Some(Capability::Members),
    roles: &[FaultRole::Outage, FaultRole::Rejoin],
    // The leader can't be killed during a change that the cluster refuses because it has not settled.
    wait: |context, shape| {
        let administrator = context.administrator.as_ref()?;
        (shape.course == Course::KillLeader).then(|| administrator.settling())
    },
    // In the shape `leader-killed`.
    crashes: true,
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

/// How long a change is retried during injection, in addition to the target's settling time. Without a quorum it never
/// succeeds.
const TIMEOUT: Duration = Duration::from_secs(4);
/// How long the nodes may take to say that a change is made.
const KNOWN: Duration = Duration::from_secs(2);
/// How long healing retries. Other faults may block it for some seconds.
const HEALING: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The state of a node that must become a member again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Absence {
    /// Its removal was requested, and the outcome is unknown.
    Uncertain,
    /// It is certain that it was removed; it still has its data.
    Removed,
    /// It was restarted without data.
    Empty,
}

async fn inject(hit: Hit<'_>) -> Injection {
    let (cluster, mut changes) = (hit.cluster, MemberChanges::new(hit.context, hit.administrator()?));
    let mut victims = hit.victims.clone();
    if !hit.def.is_some_and(|def| def.facts.needs_leader) {
        victims = cluster.corrupted.removable(victims, cluster.len());
    }
    kill::leave_out_kept_down(cluster, &mut victims, &mut changes.evidence);
    for node in victims {
        let is_over = AtomicBool::new(false);
        let removing = async {
            let absence = changes.remove(node).await;
            is_over.store(true, Relaxed);
            absence
        };
        let killing = async {
            match hit.course() {
                Course::KillLeader => kill_leaders_soon(&hit, &is_over).await,
                _ => Evidence::default(),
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
        changes.start_empty(node, Instant::now() + KNOWN).await;
    }
    if changes.absent.is_empty() {
        return Err(changes.evidence.to_string());
    }
    let nodes: Vec<usize> = changes.absent.iter().map(|(node, _)| *node).collect();
    cluster.remember_hit(&nodes);
    if hit.course() == Course::Replace {
        changes
            .add_all(Instant::now() + TIMEOUT + changes.administrator.settling())
            .await;
    }
    let MemberChanges { absent, evidence, .. } = changes;
    Ok(hit.result(nodes, evidence, |context, _| heal(context, absent)))
}

async fn heal(context: Context, absent: Vec<(usize, Absence)>) -> Evidence {
    let Some(administrator) = context.administrator.as_deref() else {
        return Evidence::default();
    };
    let mut changes = MemberChanges::new(&context, administrator);
    changes.absent = absent;
    changes.add_all(Instant::now() + HEALING).await;
    changes.evidence
}

/// Adds back every node that the others don't list as a member, in case an old removal took effect late. Returns a
/// description of what it did.
pub async fn restore_members(context: &Context) -> Vec<String> {
    let Some(administrator) = context.administrator.as_deref() else {
        return Vec::new();
    };
    let deadline = Instant::now() + HEALING;
    let (all, mut changes) = (
        context.cluster.names(),
        MemberChanges::new(context, administrator),
    );
    loop {
        let statuses = context.observer.look().await;
        // The status with the highest term is the most recent.
        let latest = statuses.iter().flatten().filter(|status| status.leader.is_some());
        let latest = latest.max_by_key(|status| status.term);
        if let Some(members) = latest.and_then(|status| status.members.as_ref()) {
            let missing = (0..all.len()).filter(|&node| !members.contains(&all[node]));
            changes.absent = missing.map(|node| (node, Absence::Uncertain)).collect();
            if changes.absent.is_empty() {
                return changes.evidence.notes;
            }
            changes.add_all(deadline).await;
        }
        if Instant::now() >= deadline {
            return changes.evidence.notes;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The outcome of a change, after all retries.
enum Asked {
    Done,
    /// Every response was definite.
    Never(String),
    Perhaps(String),
}

/// Asks until it is done, or the time is over.
async fn ask<'a>(deadline: Instant, change: impl Fn() -> BoxFuture<'a, Changed>) -> Asked {
    let mut perhaps = false;
    loop {
        let why = match change().await {
            Changed::Done => return Asked::Done,
            Changed::Rejected(why) => why,
            Changed::Unknown(why) => {
                perhaps = true;
                why
            }
        };
        if Instant::now() + POLL_INTERVAL >= deadline {
            return if perhaps {
                Asked::Perhaps(why)
            } else {
                Asked::Never(why)
            };
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// From when a request may have arrived to when it may have been committed, in microseconds.
const KILL_DELAY_US: std::ops::RangeInclusive<u64> = 100..=3_000;

/// Kills the leaders while they handle the request that was just sent, and restarts them.
async fn kill_leaders_soon(hit: &Hit<'_>, is_over: &AtomicBool) -> Evidence {
    let soon = random(hit.seed, "soon").random_range(KILL_DELAY_US);
    tokio::time::sleep(Duration::from_micros(soon)).await;
    let mut evidence = Evidence::default();
    if is_over.load(Relaxed) {
        evidence.doubt("the leader had answered before it was killed");
    }
    let killed = Killed::all(hit.cluster, &hit.leaders);
    let ours = killed.ours(hit.cluster);
    let gone = killed.wait(hit.cluster).await;
    evidence.check(gone.is_certain(), format!("{soon} us after the request: {gone}"));
    evidence.and(kill::restart(hit.context.clone(), ours).await)
}

/// Changes of members, and what is known about them so far.
struct MemberChanges<'a> {
    context: &'a Context,
    administrator: &'a dyn Administrator,
    /// The nodes that have to become members again.
    absent: Vec<(usize, Absence)>,
    evidence: Evidence,
}

impl<'a> MemberChanges<'a> {
    fn new(context: &'a Context, administrator: &'a dyn Administrator) -> MemberChanges<'a> {
        MemberChanges {
            context,
            administrator,
            absent: Vec::new(),
            evidence: Evidence::default(),
        }
    }

    /// Removes a node. `None` if it certainly was not removed.
    async fn remove(&mut self, node: usize) -> Option<Absence> {
        let (cluster, evidence) = (&self.context.cluster, &mut self.evidence);
        let name = cluster.name(node);
        if !cluster.corrupted.may_leave(node, cluster.len()) {
            evidence.note(format!(
                "{name} was not removed: no majority of the other members would have good copies"
            ));
            return None;
        }
        let began = Instant::now();
        let deadline = began + TIMEOUT + self.administrator.settling();
        match ask(deadline, || self.administrator.remove(node)).await {
            Asked::Done => {
                let ms = began.elapsed().as_millis();
                evidence.note(format!("{name} was removed within {ms} ms"));
                Some(Absence::Removed)
            }
            Asked::Never(why) => {
                cluster.corrupted.note_member(node);
                // Fewer than planned, but what happened is known.
                evidence.note(format!("{name} was not removed: {why}"));
                None
            }
            Asked::Perhaps(why) => {
                evidence.doubt(format!("whether {name} was removed is unknown: {why}"));
                Some(Absence::Uncertain)
            }
        }
    }

    /// Waits until a majority of the members reports that all nodes but the absent ones are members.
    async fn expect_members(&mut self, deadline: Instant) {
        let nodes: Vec<&str> = self.context.cluster.names().iter().map(String::as_str).collect();
        let present = (0..nodes.len()).filter(|node| self.absent.iter().all(|(absent, _)| absent != node));
        let mut members: Vec<String> = present.map(|node| nodes[node].to_owned()).collect();
        members.sort_unstable();
        let claim = format!("that the members are {}", members.join(", "));
        loop {
            let statuses = self.context.observer.look().await;
            if let Some(agreeing) = agreeing_majority(&nodes, &statuses, &members) {
                return self.evidence.note(format!("{} say {claim}", agreeing.join(", ")));
            }
            if Instant::now() >= deadline {
                return self.evidence.doubt(format!("no majority says {claim}"));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Stops a removed node and starts it without data. Retries until the deadline, because its disk may have a fault.
    async fn start_empty(&mut self, node: usize, deadline: Instant) -> bool {
        let (name, evidence) = (self.context.cluster.name(node), &mut self.evidence);
        loop {
            match self.administrator.start_anew(node).await {
                Ok(pid) => {
                    for (_, absence) in self.absent.iter_mut().filter(|(absent, _)| *absent == node) {
                        *absence = Absence::Empty;
                    }
                    evidence.note(format!(
                        "{name} was stopped and wiped, and waits as pid {pid} to be added"
                    ));
                    return true;
                }
                Err(why) if Instant::now() + POLL_INTERVAL >= deadline => {
                    evidence.doubt(format!("{name} could not be started without data: {why}"));
                    return false;
                }
                Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }

    /// Adds the absent nodes, one by one, and waits until the members report that.
    async fn add_all(&mut self, deadline: Instant) {
        let (cluster, administrator) = (&self.context.cluster, self.administrator);
        for (node, absence) in self.absent.clone() {
            let name = cluster.name(node);
            // A removed node must lose its data, and a member must keep it. So first make sure which it is.
            if absence == Absence::Uncertain {
                match ask(deadline, || administrator.remove(node)).await {
                    Asked::Done => self.evidence.note(format!("{name} is no member now")),
                    Asked::Never(why) | Asked::Perhaps(why) => {
                        self.evidence
                            .doubt(format!("{name} could not be removed for certain: {why}"));
                        continue;
                    }
                }
            }
            if absence != Absence::Empty && !self.start_empty(node, deadline).await {
                continue;
            }
            let began = Instant::now();
            match ask(deadline, || administrator.add(node)).await {
                Asked::Done => {
                    self.absent.retain(|(absent, _)| *absent != node);
                    cluster.corrupted.note_member(node);
                    let ms = began.elapsed().as_millis();
                    self.evidence.note(format!("{name} was added within {ms} ms"));
                }
                Asked::Never(why) | Asked::Perhaps(why) => {
                    self.evidence.doubt(format!("{name} was not added: {why}"))
                }
            }
        }
        self.expect_members(deadline.max(Instant::now() + KNOWN)).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use super::*;

    /// Gives these answers in turn, and the last forever.
    async fn asked(answers: &[Changed], timeout: Duration) -> Asked {
        let answers = Mutex::new(answers.to_vec());
        ask(Instant::now() + timeout, || {
            let mut answers = answers.lock().unwrap();
            let answer = if answers.len() > 1 {
                answers.remove(0)
            } else {
                answers[0].clone()
            };
            Box::pin(async { answer })
        })
        .await
    }

    #[tokio::test]
    async fn an_unknown_outcome_stays_unknown_after_a_refusal() {
        let [unknown, rejected] = [
            Changed::Unknown("timed out".into()),
            Changed::Rejected("another change is under way".into()),
        ];
        let soon = 3 * POLL_INTERVAL;
        let later = partita_skip::wait_limit();
        let perhaps = asked(&[unknown.clone(), rejected.clone()], soon).await;
        assert!(matches!(perhaps, Asked::Perhaps(why) if why.contains("another change")));
        let never = asked(std::slice::from_ref(&rejected), soon).await;
        assert!(matches!(never, Asked::Never(why) if why.contains("another change")));
        let done = asked(&[unknown, rejected, Changed::Done], later).await;
        assert!(matches!(done, Asked::Done));
    }
}
