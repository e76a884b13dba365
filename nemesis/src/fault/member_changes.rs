//! The steps by which a node leaves the cluster and joins it again. Each is retried until its outcome is certain, but for a removal
//! that is to be given up.

use std::time::Duration;

use partita_generator::milestone::Milestone;
use tokio::time::Instant;

use super::admin_interface::{ClusterOperator, acknowledged_leader, agreeing_majority};
use super::{BoxFuture, Change, Changed, Context};
use crate::fault_evidence::FaultEvidence;
use crate::node::ProcessState;

/// How long a change is retried during injection, in addition to the target's settling time. Without a quorum it never
/// succeeds.
pub(super) const TIMEOUT: Duration = Duration::from_secs(4);
/// How long the nodes may take to say that a change is made.
pub(super) const KNOWN: Duration = Duration::from_secs(2);
/// How long healing retries, for each absent node. Other faults may block it for some seconds.
pub(super) const HEALING: Duration = Duration::from_secs(30);
/// How long a learner that answers stays one by default, so that other faults can meet it.
pub(super) const LEARNING: Duration = Duration::from_millis(500);
/// How long a node that is to be added may take to give its first status.
const STARTING: Duration = Duration::from_secs(5);
/// How long a new leader must go on applying entries before it is taken to have applied all that it has inherited.
const SETTLING: Duration = Duration::from_millis(700);
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The state of a node that must become a member again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Absence {
    /// Its removal was requested, and the outcome is unknown.
    Uncertain,
    /// The node was certainly removed, and still has its data.
    Removed,
    /// The node has no data, and its program does not run.
    Parked,
    /// The node was restarted without data.
    Empty,
    /// The node was added, and has yet to start or to be promoted.
    Added,
}

/// How absent nodes come back.
#[derive(Clone, Copy)]
pub(super) struct Rejoin {
    /// The number of the fault that has removed them, if that is known.
    pub(super) fault: Option<u64>,
    pub(super) as_learner: bool,
    /// How long it stays one.
    pub(super) learning: Duration,
    /// At another address.
    pub(super) moves: bool,
    /// Each starts only when it is its turn. Together they might form a majority of their own.
    pub(super) in_turn: bool,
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

/// Changes of members, and what is known about them so far.
pub(super) struct MemberChanges<'a> {
    context: &'a Context,
    pub(super) operator: &'a dyn ClusterOperator,
    pub(super) rejoin: Rejoin,
    /// The nodes that have to become members again.
    pub(super) absent: Vec<(usize, Absence)>,
    pub(super) evidence: FaultEvidence,
}

impl<'a> MemberChanges<'a> {
    pub(super) fn new(context: &'a Context, operator: &'a dyn ClusterOperator) -> MemberChanges<'a> {
        MemberChanges {
            context,
            operator,
            rejoin: Rejoin {
                fault: None,
                as_learner: operator.member_facts().has_learners,
                learning: LEARNING,
                moves: false,
                in_turn: false,
            },
            absent: Vec::new(),
            evidence: FaultEvidence::default(),
        }
    }

    /// Removes a node, with a single request unless it `retries`. `None` if it certainly was not removed.
    pub(super) async fn remove(&mut self, node: usize, retries: bool) -> Option<Absence> {
        let operator = self.operator;
        self.take_out(node, "removed", retries, || operator.change(Change::Remove(node)))
            .await
    }

    /// Makes any change that ends a node's part in the majorities, as [`remove`](Self::remove) does. `done` follows "n1 was".
    pub(super) async fn take_out(
        &mut self,
        node: usize,
        done: &str,
        retries: bool,
        change: impl Fn() -> BoxFuture<'a, Changed>,
    ) -> Option<Absence> {
        let (cluster, evidence) = (&self.context.cluster, &mut self.evidence);
        let name = cluster.name(node);
        if let Err(why) = cluster.may_undo_data() {
            evidence.note(format!("{name} was not {done}: {why}"));
            return None;
        }
        if !cluster.corrupted.may_leave(node, cluster.len()) {
            evidence.note(format!(
                "{name} was not {done}: no majority of the other members would have good copies"
            ));
            return None;
        }
        let began = Instant::now();
        let deadline = match retries {
            true => began + TIMEOUT + self.operator.settling(),
            false => began,
        };
        match ask(deadline, change).await {
            Asked::Done => {
                let ms = began.elapsed().as_millis();
                evidence.note(format!("{name} was {done} within {ms} ms"));
                Some(Absence::Removed)
            }
            Asked::Never(why) => {
                cluster.corrupted.note_member(node);
                // Fewer than planned, but what happened is known.
                evidence.note(format!("{name} was not {done}: {why}"));
                None
            }
            Asked::Perhaps(why) if !retries => {
                evidence.note(format!(
                    "a request to remove {name} got no answer, and is not repeated: {why}"
                ));
                Some(Absence::Uncertain)
            }
            Asked::Perhaps(why) => {
                evidence.doubt(format!("whether {name} was {done} is unknown: {why}"));
                Some(Absence::Uncertain)
            }
        }
    }

    /// Waits until a request to remove this node can no longer take effect: the leader who was `asked` has a successor, which works and
    /// lists the node. False if that is not seen in time.
    pub(super) async fn see_removal_lost(&mut self, node: usize, asked: Option<(String, u64)>) -> bool {
        let (cluster, deadline) = (&self.context.cluster, Instant::now() + TIMEOUT);
        let (name, mut first) = (cluster.name(node), None);
        while asked.is_some() && Instant::now() < deadline {
            let statuses = self.context.observer.look().await;
            let leader = acknowledged_leader(&statuses).filter(|it| Some(it) != asked.as_ref());
            let status = leader
                .as_ref()
                .and_then(|it| statuses.get(cluster.find(&it.0)?)?.as_ref());
            if let Some((leader, status)) = leader.zip(status) {
                if status.members.iter().flatten().all(|it| it != name) {
                    return false;
                }
                first.take_if(|(old, _, _)| *old != leader);
                let (_, since, applied) =
                    first.get_or_insert((leader.clone(), Instant::now(), status.applied));
                if since.elapsed() < SETTLING {
                    *applied = status.applied;
                } else if status.applied > *applied {
                    self.evidence.note(format!(
                        "the request was lost: {} leads, and lists {name}",
                        leader.0
                    ));
                    cluster.corrupted.note_member(node);
                    cluster.excuse(node, None);
                    return true;
                }
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        false
    }

    /// Waits until a majority of the members reports that all nodes but the absent ones are members.
    pub(super) async fn expect_members(&mut self, deadline: Instant) {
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

    pub(super) async fn reach(&self, milestone: Milestone, node: usize) {
        if let Some(fault) = self.rejoin.fault {
            self.context.cluster.reach(fault, milestone, node).await;
        }
    }

    fn absence(&self, node: usize) -> Option<Absence> {
        self.absent.iter().find(|it| it.0 == node).map(|it| it.1)
    }

    fn set(&mut self, node: usize, absence: Absence) {
        self.absent
            .iter_mut()
            .filter(|it| it.0 == node)
            .for_each(|it| it.1 = absence);
    }

    fn may_wipe(&mut self, node: usize) -> Option<()> {
        let (cluster, evidence) = (&self.context.cluster, &mut self.evidence);
        let refuse = |why| evidence.doubt(format!("{} is not wiped and added: {why}", cluster.name(node)));
        cluster.may_wipe_member(node).map_err(refuse).ok()
    }

    /// Stops a removed node and deletes its data. Its program starts again at once, if it may wait to be added.
    pub(super) async fn wipe(&mut self, node: usize, deadline: Instant) -> Option<()> {
        self.may_wipe(node)?;
        if std::mem::take(&mut self.rejoin.moves) {
            let name = self.context.cluster.name(node);
            match self.operator.move_node(node) {
                Ok(()) => self.evidence.note(format!("{name} has a new address")),
                Err(why) => self.evidence.doubt(format!("{name} keeps its address: {why}")),
            }
        }
        let must_wait = self.rejoin.in_turn || self.operator.member_facts().starts_after_add;
        self.restart_as(
            if must_wait {
                Absence::Parked
            } else {
                Absence::Empty
            },
            node,
            deadline,
        )
        .await
    }

    /// Starts a node without data, or parks it. Retries until the deadline, because its disk may have a fault.
    async fn restart_as(&mut self, then: Absence, node: usize, deadline: Instant) -> Option<()> {
        let name = self.context.cluster.name(node);
        loop {
            let started = match then {
                Absence::Parked => self.operator.park(node),
                _ => self.operator.start_anew(node),
            };
            match started.await {
                Ok(pid) => {
                    self.set(node, then);
                    self.evidence.note(match then {
                        Absence::Parked => format!("{name} was stopped and wiped"),
                        Absence::Added => format!("{name} was started as pid {pid}"),
                        _ => format!("{name} was stopped and wiped, and waits as pid {pid} to be added"),
                    });
                    return Some(());
                }
                Err(why) if Instant::now() + POLL_INTERVAL >= deadline => {
                    self.evidence
                        .doubt(format!("{name} could not be started without data: {why}"));
                    return None;
                }
                Err(_) => tokio::time::sleep(POLL_INTERVAL).await,
            }
        }
    }

    /// Adds the absent nodes, one by one, and waits until the members report that.
    pub(super) async fn add_all(&mut self, deadline: Instant) {
        let cluster = &self.context.cluster;
        let adding = async {
            for (node, _) in self.absent.clone() {
                if self.add(node, deadline).await.is_none() && self.rejoin.in_turn {
                    break;
                }
            }
            if !cluster.lacks_member() {
                self.expect_members(deadline.max(Instant::now() + KNOWN)).await;
            }
        };
        // The run is invalid then, and the quorum may never come back.
        let crashed = async {
            while cluster.unexpected_exits().is_empty() {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            tokio::time::sleep(KNOWN).await;
        };
        tokio::select! {
            biased;
            () = adding => {}
            () = crashed => self.evidence.doubt("it was given up, since a node has ended by itself"),
        }
    }

    /// Makes new members of these nodes, whether or not they are still members.
    pub(super) async fn replace_all(&mut self, nodes: &[usize], deadline: Instant) {
        self.absent = nodes.iter().map(|&it| (it, Absence::Uncertain)).collect();
        self.rejoin.in_turn = 2 * nodes.len() > self.context.cluster.len();
        // One of them may be a learner that an earlier attempt has left, and etcd takes no second learner.
        for &node in nodes {
            self.make_sure_of_removal(node, deadline).await;
        }
        self.add_all(deadline).await;
    }

    /// A removed node must lose its data, and a member must keep it. So it must be certain which it is.
    async fn make_sure_of_removal(&mut self, node: usize, deadline: Instant) {
        let operator = self.operator;
        if self.absence(node) == Some(Absence::Uncertain)
            && self.may_wipe(node).is_some()
            && self
                .make(node, "removed", deadline, || {
                    operator.change(Change::Remove(node))
                })
                .await
                .is_some()
        {
            self.set(node, Absence::Removed);
        }
    }

    /// Takes the steps that a node still needs to become a voter. `None` if one of them fails.
    async fn add(&mut self, node: usize, deadline: Instant) -> Option<()> {
        let (cluster, operator) = (&self.context.cluster, self.operator);
        let (as_learner, starts_late) = (self.rejoin.as_learner, operator.member_facts().starts_after_add);
        self.make_sure_of_removal(node, deadline).await;
        self.absence(node).filter(|&it| it != Absence::Uncertain)?;
        if self.absence(node)? == Absence::Removed {
            self.wipe(node, deadline).await?;
        }
        if self.absence(node)? == Absence::Parked && !starts_late {
            self.restart_as(Absence::Empty, node, deadline).await?;
        }
        if self.absence(node)? != Absence::Added {
            if !starts_late && operator.awaits_joining_nodes() {
                self.wait_for_start(node, deadline).await;
            }
            self.reach(Milestone::MemberJoining, node).await;
            match as_learner {
                true => {
                    self.make(node, "added as a learner", deadline, || {
                        operator.change(Change::AddLearner(node))
                    })
                    .await?
                }
                false => {
                    self.make(node, "added", deadline, || operator.change(Change::Add(node)))
                        .await?
                }
            }
            match starts_late {
                true => self.restart_as(Absence::Added, node, deadline).await?,
                false => self.set(node, Absence::Added),
            }
        }
        if as_learner || starts_late || self.rejoin.in_turn {
            self.expect_answer(node, starts_late, deadline).await?;
        }
        if as_learner {
            self.reach(Milestone::LearnerAdded, node).await;
            tokio::time::sleep(self.rejoin.learning).await;
            self.make(node, "promoted", deadline, || {
                operator.change(Change::Promote(node))
            })
            .await?;
        }
        self.absent.retain(|(absent, _)| *absent != node);
        cluster.corrupted.note_member(node);
        self.reach(Milestone::MemberAdded, node).await;
        Some(())
    }

    /// Gives a node time to start before it is added: the others may need an id that it has yet to choose. Some nodes give no status
    /// until they are members, so silence is no error.
    async fn wait_for_start(&self, node: usize, deadline: Instant) {
        let (name, now) = (self.context.cluster.name(node), Instant::now());
        let until = now + STARTING.min(deadline.saturating_duration_since(now) / 2);
        while !self.context.observer.answers(name).await && Instant::now() < until {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Asks for a change until it is made. `done` follows "n1 was".
    pub(super) async fn make(
        &mut self,
        node: usize,
        done: &str,
        deadline: Instant,
        change: impl Fn() -> BoxFuture<'a, Changed>,
    ) -> Option<()> {
        let (name, began) = (self.context.cluster.name(node), Instant::now());
        match ask(deadline, change).await {
            Asked::Done => {
                self.evidence.note(format!(
                    "{name} was {done} within {} ms",
                    began.elapsed().as_millis()
                ));
                return Some(());
            }
            Asked::Never(why) => self.evidence.doubt(format!("{name} was not {done}: {why}")),
            Asked::Perhaps(why) => self
                .evidence
                .doubt(format!("whether {name} was {done} is unknown: {why}")),
        }
        None
    }

    /// Waits until a new member answers. One that can't wait to be added `may_exit` until then, as it may ask a node that lags.
    async fn expect_answer(&mut self, node: usize, may_exit: bool, deadline: Instant) -> Option<()> {
        let (cluster, name) = (&self.context.cluster, self.context.cluster.name(node));
        while !self.context.observer.answers(name).await {
            if Instant::now() >= deadline {
                self.evidence.doubt(format!(
                    "{name} does not answer: its process is {}",
                    cluster.status(node)
                ));
                return None;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
            if may_exit
                && matches!(cluster.status(node), ProcessState::Exited(_))
                && let Err(error) = cluster.restart_in_turn(node).await
            {
                self.evidence.doubt(error.to_string());
                return None;
            }
        }
        if may_exit {
            cluster.excuse(node, None);
        }
        Some(())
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
