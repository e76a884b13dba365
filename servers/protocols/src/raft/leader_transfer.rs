//! Leadership transfer (thesis 3.10).
//!
//! The leader stops taking proposals, brings the target's log up to date, and tells it to campaign at once. The other
//! nodes then vote although they hear a leader. If the target has not taken over within an election timeout, the leader
//! carries on.

use super::message::{Body, Message};
use super::node::{Effects, Raft, Role};
use crate::common::{refusal, refuse};
use crate::config::NodeId;
use crate::protocol::{Effect, RequestId};

/// A handover that an operator asked for.
#[derive(Debug)]
pub(super) struct Handover {
    to: NodeId,
    request: RequestId,
    ticks: u32,
    /// TimeoutNow was sent to the target.
    timeout_now_sent: bool,
}

impl Handover {
    pub(super) fn to(&self) -> NodeId {
        self.to
    }

    /// The answer to its request when the leader steps down for another reason than the target's election.
    pub(super) fn abandon(self) -> Effect<Message> {
        let request = self.request;
        if self.timeout_now_sent {
            Effect::Unknown(request)
        } else {
            refusal(request)
        }
    }
}

impl Raft {
    /// An operator wants another node to lead.
    pub(super) fn begin_handover(&mut self, to: Option<NodeId>, request: RequestId, effects: &mut Effects) {
        let best = self.best_successor();
        let me = self.config.me;
        let members = self.members.current().clone();
        let Role::Leader(leadership) = &mut self.role else {
            return refuse([request], self.leader, effects);
        };
        let why = if leadership.handover.is_some() {
            "another handover is under way"
        } else if to == Some(me) {
            "it leads already"
        } else {
            match to.or(best) {
                Some(to) if members.is_voter(to) => {
                    leadership.handover = Some(Handover {
                        to,
                        request,
                        ticks: 0,
                        timeout_now_sent: false,
                    });
                    return self.hand_over_if_ready(effects);
                }
                Some(_) => "it is no member",
                None => "there is nobody to hand over to",
            }
        };
        effects.push(Effect::Reject { request, why });
    }

    /// Sends TimeoutNow once the target's log matches this one (thesis 3.10, step 3).
    pub(super) fn hand_over_if_ready(&mut self, effects: &mut Effects) {
        let last_index = self.log.last().index;
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        let Some(handover) = &mut leadership.handover else {
            return;
        };
        let to = handover.to;
        if !handover.timeout_now_sent
            && leadership
                .peers
                .get(&to)
                .is_some_and(|peer| peer.matched == last_index)
        {
            handover.timeout_now_sent = true;
            self.send_timeout_now(to, effects);
        }
    }

    fn send_timeout_now(&mut self, to: NodeId, effects: &mut Effects) {
        if let Role::Leader(leadership) = &mut self.role {
            // The message may be delivered at any time, and what it leads to breaks the promise on which leases rely.
            leadership.lease.given_up = true;
        }
        self.send(to, Body::TimeoutNow, effects);
    }

    pub(super) fn tick_handover(&mut self, effects: &mut Effects) {
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        let Some(handover) = &mut leadership.handover else {
            return;
        };
        handover.ticks += 1;
        if handover.ticks < self.config.election_ticks {
            return;
        }
        let Handover {
            request,
            timeout_now_sent,
            ..
        } = *handover;
        leadership.handover = None;
        effects.push(if timeout_now_sent {
            // The message may yet arrive.
            Effect::Unknown(request)
        } else {
            let why = "the other node did not catch up in time";
            Effect::Reject { request, why }
        });
    }

    /// The target campaigns, so this node's part of the transfer is done.
    pub(super) fn conclude_handover(&mut self, candidate: NodeId, effects: &mut Effects) {
        if let Role::Leader(leadership) = &mut self.role
            && let Some(handover) = leadership.handover.take_if(|handover| handover.to == candidate)
        {
            effects.push(Effect::Done(handover.request));
        }
    }

    /// A leader that steps down for good names its successor, so that nobody has to wait for an election
    /// timeout.
    pub(super) fn transfer_to_best(&mut self, effects: &mut Effects) {
        if let Some(successor) = self.best_successor() {
            self.send_timeout_now(successor, effects);
        }
    }

    /// The voter whose log is known to have most of this leader's.
    fn best_successor(&self) -> Option<NodeId> {
        let Role::Leader(leadership) = &self.role else {
            return None;
        };
        let peers = leadership.peers.iter();
        let voters = peers.filter(|&(&peer, _)| self.members.current().remains(peer));
        voters
            .max_by_key(|(_, progress)| progress.matched)
            .map(|(&peer, _)| peer)
    }

    /// On TimeoutNow, campaigns at once, without a pre-vote.
    pub(super) fn campaign_now(&mut self, leader: NodeId, effects: &mut Effects) {
        if self.leader == Some(leader) && self.may_campaign() {
            self.begin_election(true, effects);
        }
    }
}
