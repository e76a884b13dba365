//! Tests what a user's host has promised of a cluster that has recovered, and has neither faults nor clients. Its members must answer their
//! open requests. Its leader must stay, also when old messages come, and must hand over when it is asked to.

use partita_protocols::NodeId;

use super::Simulation;
use crate::cluster::{Cluster, Host, number};
use crate::event_queue::{MILLISECOND, Time};
use crate::run_result::Violation;
use crate::schedule::Fault;

/// A cluster is calm once it has had one leader for longer than the slowest write, and for so many election timeouts. A message may have
/// been under way for four.
const SLOWEST_WRITE: Time = 400 * MILLISECOND;
const ELECTIONS_UNTIL_CALM: Time = 6;
/// How many election timeouts an old message or a request to hand over gets for its effect.
const ELECTIONS_FOR_EFFECT: Time = 4;
/// A handover may lose a race with a timeout, so it is asked for so often.
const HANDOVER_TRIES: u32 = 3;

/// What only some libraries promise.
#[derive(Clone, Copy, Debug, Default)]
pub struct HostPromises {
    /// See [`Violation::CALLS_RETURN`].
    pub calls_return: bool,
    /// See [`Violation::CALLS_RETURN_AT_STOP`].
    pub calls_return_at_stop: bool,
    /// See [`Violation::CALM_LEADER`].
    pub calm_leader: bool,
    /// See [`Violation::HANDOVER`].
    pub handover: bool,
    /// An append that comes twice is applied once.
    pub applies_once: bool,
}

/// A node and its term.
type Leader = (NodeId, u64);

#[derive(Clone, Copy, Debug, Default)]
enum Stage {
    #[default]
    Recovery,
    Answers,
    /// The leader that there has been since this time.
    Settling(Option<Leader>, Time),
    OldMessages(Leader),
    /// The leader was asked to hand over to this learner, which can't win.
    Learner(Leader, NodeId),
    Handover {
        to: NodeId,
        tries: u32,
    },
    Over,
}

#[derive(Debug, Default)]
pub(super) struct Calm {
    promises: HostPromises,
    /// Whether the nodes must survive messages that come late and twice.
    may_be_stale: bool,
    limit: Time,
    election: Time,
    stage: Stage,
    since: Time,
    pub(super) tested: Vec<&'static str>,
}

impl Calm {
    /// The leader is watched only if the run `ends_calmly`, since that takes about as long as all its faults.
    pub(super) fn new(
        mut promises: HostPromises,
        ends_calmly: bool,
        may_be_stale: bool,
        limit: Time,
        election: Time,
    ) -> Calm {
        promises.calm_leader &= ends_calmly;
        promises.handover &= ends_calmly;
        Calm {
            promises,
            may_be_stale,
            limit,
            election,
            ..Calm::default()
        }
    }

    fn limit_in_words(&self) -> String {
        format!("{} s", (self.limit / MILLISECOND) as f64 / 1e3)
    }

    /// Whether each member has answered all its requests. A removed node may wait for good.
    fn has_answers<H: Host>(&self, cluster: &Cluster<H>) -> Result<bool, Violation> {
        let members = cluster.members();
        let is_member = |id| {
            members.voters.contains(id)
                || members.learners.contains(id)
                || !cluster.changed_members.contains(id)
        };
        let mut nodes = cluster
            .nodes
            .iter()
            .filter(|it| self.promises.calls_return && is_member(it.0));
        match nodes.find_map(|(&id, node)| Some((id, H::unanswered(&node.hosted)?))) {
            Some((id, request)) if cluster.now - self.since >= self.limit => {
                let what = format!(
                    "{id} had not answered {request}, {} after the cluster had recovered",
                    self.limit_in_words()
                );
                Err(Violation::new(Violation::CALLS_RETURN, Some(id), what))
            }
            waiting => Ok(waiting.is_none()),
        }
    }
}

impl<H: Host> Simulation<H> {
    /// Takes the next step after the recovery. Returns whether the run is over.
    pub(super) fn has_kept_calm(&mut self) -> Result<bool, Violation> {
        let (calm, cluster) = (&mut self.calm, &mut self.cluster);
        let (now, leader) = (cluster.now, cluster.leaders().max_by_key(|it| it.1));
        let has_had_effect = now - calm.since >= ELECTIONS_FOR_EFFECT * calm.election;
        let next = match calm.stage {
            Stage::Recovery => Stage::Answers,
            Stage::Answers if !calm.has_answers(cluster)? => return Ok(false),
            Stage::Answers
                if (calm.promises.calm_leader || calm.promises.handover) && has_only_members(cluster) =>
            {
                Stage::Settling(leader, now)
            }
            Stage::Settling(Some(first), from) if leader == Some(first) => {
                if now - from < SLOWEST_WRITE + ELECTIONS_UNTIL_CALM * calm.election {
                    return Ok(false);
                }
                if calm.promises.calm_leader && calm.may_be_stale {
                    H::deliver_stale(cluster);
                }
                Stage::OldMessages(first)
            }
            Stage::Settling(..) if now - calm.since < calm.limit => {
                calm.stage = Stage::Settling(leader, now);
                return Ok(false);
            }
            Stage::Settling(..) if calm.promises.calm_leader => {
                let what = format!(
                    "the cluster had no lasting leader in the {} after its recovery, without any fault",
                    calm.limit_in_words()
                );
                return Err(Violation::new(Violation::CALM_LEADER, None, what));
            }
            Stage::OldMessages(first @ (node, term))
                if calm.promises.calm_leader && leader != Some(first) =>
            {
                let why = match calm.may_be_stale {
                    true => "when messages came that were sent before it led",
                    false => "without any fault",
                };
                let what =
                    format!("{node} had led a calm cluster in term {term}, and lost that leadership {why}");
                return Err(Violation::new(Violation::CALM_LEADER, Some(node), what));
            }
            Stage::OldMessages(_) if calm.promises.calm_leader && !has_had_effect => return Ok(false),
            Stage::OldMessages(first) => {
                calm.tested
                    .extend(calm.promises.calm_leader.then_some(Violation::CALM_LEADER));
                let learner = cluster.members().learners.first().copied();
                match learner.filter(|it| self.calm.promises.calm_leader && self.may_hand_over(*it)) {
                    Some(learner) => {
                        self.ask_to_hand_over(first.0, learner);
                        Stage::Learner(first, learner)
                    }
                    None => self.begin_handover(first.0),
                }
            }
            Stage::Learner(first @ (node, term), learner) if leader != Some(first) => {
                let what = format!(
                    "{node} had led a calm cluster in term {term}, and lost that leadership when it was asked to hand over to the learner {learner}"
                );
                return Err(Violation::new(Violation::LEARNER_HANDOVER, Some(node), what));
            }
            Stage::Learner(..) if !has_had_effect => return Ok(false),
            Stage::Learner(first, _) => self.begin_handover(first.0),
            Stage::Handover { to, .. } if leader.is_some_and(|it| it.0 == to) => {
                calm.tested.push(Violation::HANDOVER);
                Stage::Over
            }
            Stage::Handover { .. }
                if !has_had_effect || leader.is_none() && now - calm.since < calm.limit =>
            {
                return Ok(false);
            }
            Stage::Handover { to, tries }
                if let Some((node, _)) = leader.filter(|_| tries < HANDOVER_TRIES) =>
            {
                self.ask_to_hand_over(node, to);
                Stage::Handover { to, tries: tries + 1 }
            }
            Stage::Handover { to, tries } => {
                let times = if tries == 1 {
                    "once".into()
                } else {
                    format!("{tries} times")
                };
                let what = format!(
                    "the leader of a calm cluster was asked {times} to hand over to {to}, which did not come to lead"
                );
                return Err(Violation::new(Violation::HANDOVER, Some(to), what));
            }
            Stage::Answers | Stage::Settling(..) | Stage::Over => return Ok(true),
        };
        (self.calm.stage, self.calm.since) = (next, now);
        self.has_kept_calm()
    }

    fn begin_handover(&mut self, leader: NodeId) -> Stage {
        let mut voters = self.cluster.members().voters;
        voters.retain(|it| *it != leader);
        let to = voters.get(self.seed as usize % voters.len().max(1)).copied();
        match to.filter(|it| self.calm.promises.handover && self.may_hand_over(*it)) {
            Some(to) => {
                self.ask_to_hand_over(leader, to);
                Stage::Handover { to, tries: 1 }
            }
            None => Stage::Over,
        }
    }

    fn may_hand_over(&self, to: NodeId) -> bool {
        let transfer = Fault::Transfer(Some(to));
        self.cluster.host.allows(&transfer) && !self.promises.rule_out(&transfer, &self.cluster)
    }

    fn ask_to_hand_over(&mut self, leader: NodeId, to: NodeId) {
        // A refusal must not be taken for that of the last fault.
        self.last_fault = usize::MAX;
        self.ask_host(leader, "transfer", number(&to).to_owned());
    }
}

/// Whether each node is a member, and the leader has a vote. A removed node may disturb the others for good.
fn has_only_members<H: Host>(cluster: &Cluster<H>) -> bool {
    let members = cluster.members();
    let is_member = |id| members.voters.contains(id) || members.learners.contains(id);
    let has_vote = cluster.leader().is_some_and(|it| members.voters.contains(&it));
    cluster.changed_members.is_empty() || has_vote && cluster.nodes.keys().all(is_member)
}
