//! How the leader changes the membership (paper section 6; thesis 4.2 and 4.3).
//!
//! A new node first receives the log as a *learner*, without a vote, because a node that lags can't help to commit
//! (thesis 4.2.1). Then the leader appends the joint membership. Once that is committed, it appends the new membership.
//! Once that is committed, the change is done, and a leader that is no longer a member steps down (paper section 6).
//!
//! The leader that commits the joint membership continues the change, even if another leader began it.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::leader::Leadership;
use super::log::Payload;
use super::membership::Membership;
use super::message::{Body, Message};
use super::node::{Effects, Raft, Role};
use super::peer_progress::Progress;
use crate::common::{refusal, refuse};
use crate::config::NodeId;
use crate::protocol::{Effect, RequestId};

/// A learner must catch up within this many rounds, each of which copies what was appended during the previous one
/// (thesis 4.2.1).
const CATCH_UP_ROUNDS_MAX: u32 = 10;
/// How many election timeouts a learner may go without progress.
const CATCH_UP_SILENCE_MAX: u32 = 4;

/// A change of members that an operator asked this leader for.
#[derive(Debug)]
pub(super) enum MembershipChange {
    /// The node is sent the log, and has no vote yet.
    CatchingUp(CatchingUp),
    /// The joint membership is in the log.
    InLog {
        /// The operator's request.
        request: RequestId,
    },
}

#[derive(Debug)]
pub(super) struct CatchingUp {
    node: NodeId,
    request: RequestId,
    round: u32,
    /// The end of the log when the round began.
    target: u64,
    round_ticks: u32,
    /// How far it had come when it was last seen to make progress, and the ticks since.
    matched: u64,
    silent_ticks: u32,
}

impl MembershipChange {
    /// The answer to its request when the leader steps down.
    pub(super) fn abandon(self) -> Effect<Message> {
        match self {
            // Nothing was put into the log.
            MembershipChange::CatchingUp(CatchingUp { request, .. }) => refusal(request),
            MembershipChange::InLog { request } => Effect::Unknown(request),
        }
    }
}

impl Raft {
    /// An operator wants a node to be a member.
    pub(super) fn add_member(&mut self, node: NodeId, request: RequestId, effects: &mut Effects) {
        let target = self.log.last().index;
        let is_voter = self.members.current().is_voter(node);
        let Some(leadership) = self.may_begin_change(request, effects) else {
            return;
        };
        if is_voter {
            let why = "it is a member already";
            return effects.push(Effect::Reject { request, why });
        }
        leadership.change = Some(MembershipChange::CatchingUp(CatchingUp {
            node,
            request,
            round: 1,
            target,
            round_ticks: 0,
            matched: 0,
            silent_ticks: 0,
        }));
        // It is probed with the last entry at once, and not only when the next is made.
        leadership
            .peers
            .insert(node, Progress::new(target.saturating_sub(1)));
        self.replicate(effects);
    }

    /// An operator wants a node to be a member no more.
    pub(super) fn remove_member(&mut self, node: NodeId, request: RequestId, effects: &mut Effects) {
        let current = self.members.current().clone();
        let Some(leadership) = self.may_begin_change(request, effects) else {
            return;
        };
        let mut voters = current.voters();
        let why = if !voters.remove(&node) {
            "it is no member"
        } else if voters.is_empty() {
            "it is the last member"
        } else {
            leadership.change = Some(MembershipChange::InLog { request });
            return self.begin_joint(&current, voters, effects);
        };
        effects.push(Effect::Reject { request, why });
    }

    /// Returns the leader's state if a change may begin now, and otherwise answers the request. The next change begins
    /// only when the last is committed.
    fn may_begin_change(&mut self, request: RequestId, effects: &mut Effects) -> Option<&mut Leadership> {
        let in_flight = self.members.current().is_joint() || self.members.current_index() > self.commit;
        // A leader without a vote steps down with its first commit.
        let is_leaving = !self.members.current().is_voter(self.config.me);
        let Role::Leader(leadership) = &mut self.role else {
            refuse([request], self.leader, effects);
            return None;
        };
        let why = if in_flight || leadership.change.is_some() {
            "another change of members is under way"
        } else if is_leaving || leadership.handover.is_some() {
            "the leader is handing over"
        } else {
            return Some(leadership);
        };
        effects.push(Effect::Reject { request, why });
        None
    }

    /// Moves to the joint membership (`C_old,new`), which holds from this moment on.
    fn begin_joint(&mut self, current: &Membership, voters: BTreeSet<NodeId>, effects: &mut Effects) {
        let joint = Arc::new(current.joint(voters));
        self.append_own(vec![Payload::Members(joint)], effects);
    }

    /// A peer's match index has advanced, which a change may be waiting for.
    pub(super) fn peer_caught_up(&mut self, from: NodeId, effects: &mut Effects) {
        let last_index = self.log.last().index;
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        let matched = leadership.matched(from);
        let Some(MembershipChange::CatchingUp(learner)) = &mut leadership.change else {
            return;
        };
        if learner.node != from {
            return;
        }
        if matched > learner.matched {
            learner.matched = matched;
            learner.silent_ticks = 0;
        }
        if matched < learner.target {
            return;
        }
        let request = learner.request;
        if learner.round_ticks < self.config.election_ticks {
            // The rest takes less than an election timeout, so it can be waited for.
            leadership.change = Some(MembershipChange::InLog { request });
            let current = self.members.current().clone();
            let mut voters = current.voters();
            voters.insert(from);
            self.begin_joint(&current, voters, effects);
        } else if learner.round < CATCH_UP_ROUNDS_MAX {
            learner.round += 1;
            learner.target = last_index;
            learner.round_ticks = 0;
        } else {
            self.give_up_learner(effects);
        }
    }

    pub(super) fn tick_change(&mut self, effects: &mut Effects) {
        let silence_max = self.config.election_ticks.saturating_mul(CATCH_UP_SILENCE_MAX);
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        let Some(MembershipChange::CatchingUp(learner)) = &mut leadership.change else {
            return;
        };
        learner.round_ticks = learner.round_ticks.saturating_add(1);
        learner.silent_ticks = learner.silent_ticks.saturating_add(1);
        if learner.silent_ticks > silence_max {
            self.give_up_learner(effects);
        }
    }

    fn give_up_learner(&mut self, effects: &mut Effects) {
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        if let Some(MembershipChange::CatchingUp(learner)) = leadership.change.take() {
            leadership.peers.remove(&learner.node);
            effects.push(Effect::Reject {
                request: learner.request,
                why: "the new node does not catch up",
            });
        }
    }

    /// Continues a membership change after the commit index has advanced.
    pub(super) fn advance_change(&mut self, effects: &mut Effects) {
        let current = self.members.current().clone();
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        if self.members.current_index() > self.commit {
            return;
        }
        if current.is_joint() {
            let settled = Arc::new(current.settled());
            return self.append_own(vec![Payload::Members(settled)], effects);
        }
        if let Some(MembershipChange::InLog { request }) = leadership.change {
            leadership.change = None;
            effects.push(Effect::Done(request));
        }
        self.untrack_removed(&current, effects);
        if !current.is_voter(self.config.me) {
            // It has led only for the change to be committed, without counting itself (paper section 6).
            // Those who stay need not wait for an election timeout.
            self.transfer_to_best(effects);
            self.become_follower(effects);
        }
    }

    /// Stops replicating to nodes without a vote, after telling them the commit index that removes them. One that
    /// misses this asks for pre-votes in vain (thesis 4.2.3).
    fn untrack_removed(&mut self, current: &Membership, effects: &mut Effects) {
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        let learner = match &leadership.change {
            Some(MembershipChange::CatchingUp(learner)) => Some(learner.node),
            _ => None,
        };
        let goes = |peer: NodeId| !current.is_voter(peer) && Some(peer) != learner;
        let removed = leadership.peers.extract_if(.., |&peer, _| goes(peer));
        for (to, progress) in removed {
            let message = Message {
                term: self.term,
                body: Body::Heartbeat {
                    round: 0,
                    commit: self.commit.min(progress.matched),
                },
            };
            effects.push(Effect::Send { to, message });
        }
    }

    /// Starts replicating to all new voters.
    pub(super) fn track_new_voters(&mut self) {
        let last_index = self.log.last().index;
        let me = self.config.me;
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        for voter in self.members.current().voters() {
            if voter != me {
                leadership
                    .peers
                    .entry(voter)
                    .or_insert_with(|| Progress::new(last_index));
            }
        }
    }
}
