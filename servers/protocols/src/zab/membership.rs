//! Membership changes (Shraer et al., *Dynamic Reconfiguration of Primary/Backup Clusters*, USENIX ATC 2012).
//!
//! A reconfiguration is a transaction. It and everything after it are committed by quorums of both the old and the new
//! members (their section 3.2). Elections need both quorums too while it is pending, because a new leader can't know
//! whether it was committed. Once it is, the leader appends a second transaction, the activation, from which on the new
//! members decide alone. A node that has the activation knows that the reconfiguration is committed. There is one
//! change at a time. A new member is first synchronized as an observer, so that it is useful as soon as it votes.

use std::collections::btree_map::Entry;

use super::defects;
use super::follower_progress::{Peer, SyncState};
use super::history::Payload;
use super::leader::Phase;
use super::node::{Effects, State, Zab};
use crate::config::NodeId;
use crate::protocol::{Administration, Effect, RequestId};

/// How many of the shortest election timeouts a new member may take to catch up.
const CATCH_UP_ELECTIONS: u32 = 20;

/// A change of members under way.
#[derive(Debug)]
pub(super) enum MembershipChange {
    /// The new member is being synchronized.
    CatchingUp {
        request: RequestId,
        node: NodeId,
        ticks_left: u32,
    },
    /// The reconfiguration is proposed.
    Proposed { request: RequestId },
}

impl MembershipChange {
    pub(super) fn abandon(self, effects: &mut Effects) {
        effects.push(match self {
            MembershipChange::CatchingUp { request, .. } => Effect::Reject {
                request,
                why: "the node that was asked leads no more",
            },
            MembershipChange::Proposed { request } => Effect::Unknown(request),
        });
    }
}

impl Zab {
    pub(super) fn administer(&mut self, request: RequestId, what: Administration, effects: &mut Effects) {
        if what == Administration::Snapshot {
            return self.snapshots.request(request, self.applied, (), effects);
        }
        let leader = self.leader();
        if leader != Some(self.config.me) {
            effects.push(Effect::Refuse { request, leader });
            return;
        }
        if let Some(why) = self.objection(what) {
            effects.push(Effect::Reject { request, why });
            return;
        }
        match what {
            Administration::AddMember(node) => self.begin_adding(request, node, effects),
            Administration::RemoveMember(node) => {
                let mut members = self.ensemble().members.clone();
                members.retain(|&member| member != node);
                self.reconfigure(request, members, effects);
            }
            Administration::Transfer { to } => self.begin_hand_over(request, to, effects),
            Administration::Snapshot => {}
        }
    }

    /// Why it can't be done, if it can't.
    fn objection(&self, what: Administration) -> Option<&'static str> {
        let members = &self.ensemble().members;
        let changing = self.ensemble().pending.is_some()
            || matches!(&self.state, State::Leading(leading) if leading.change.is_some());
        match what {
            _ if changing => Some("another change of members is under way"),
            Administration::AddMember(node) if members.contains(&node) => Some("it is a member already"),
            Administration::RemoveMember(node) if !members.contains(&node) => Some("it is no member"),
            Administration::RemoveMember(_) if members.len() == 1 => Some("it is the last member"),
            _ => None,
        }
    }

    fn begin_adding(&mut self, request: RequestId, node: NodeId, effects: &mut Effects) {
        let ticks_left = self.config.election_ticks.saturating_mul(CATCH_UP_ELECTIONS);
        let Some((leading, source)) = self.leading() else {
            return;
        };
        match leading.peers.entry(node) {
            Entry::Vacant(vacant) => {
                vacant.insert(Peer::new());
            }
            // It was a member a moment ago, and may have lost its disk since: what is known of it counts for nothing.
            Entry::Occupied(mut known) => {
                let peer = known.get_mut();
                peer.inform(source.epoch);
                peer.propose_epoch(node, &source, effects);
            }
        }
        leading.change = Some(MembershipChange::CatchingUp {
            request,
            node,
            ticks_left,
        });
    }

    fn reconfigure(&mut self, request: RequestId, members: Vec<NodeId>, effects: &mut Effects) {
        if self.config.has(&defects::CONFIGURATION_AT_ONCE) {
            if let State::Leading(leading) = &mut self.state {
                leading.change = None;
            }
            self.broadcast(vec![Payload::Reconfigure(members), Payload::Activate], effects);
            effects.push(Effect::Done(request));
            return;
        }
        if let State::Leading(leading) = &mut self.state {
            leading.change = Some(MembershipChange::Proposed { request });
        }
        self.broadcast(vec![Payload::Reconfigure(members)], effects);
    }

    /// Continues with the change of members or the handing over that is under way, as far as the followers have come.
    pub(super) fn advance_change(&mut self, effects: &mut Effects) {
        let State::Leading(leading) = &mut self.state else {
            return;
        };
        if leading.phase != Phase::Broadcast {
            return;
        }
        if let Some(MembershipChange::CatchingUp { request, node, .. }) = leading.change {
            let peer = leading.peers.get(&node);
            // It gets new proposals like any follower, so little will be in flight.
            if peer.is_some_and(|peer| peer.step == SyncState::Synchronized && peer.held >= self.commit) {
                let mut members = self.ensemble().members.clone();
                members.push(node);
                members.sort_unstable();
                self.reconfigure(request, members, effects);
            }
        } else if let Some(pending) = &self.ensembles.current().pending {
            if self.commit >= pending.since {
                self.broadcast(vec![Payload::Activate], effects);
            }
        } else if self.commit >= self.ensembles.changed_at() {
            if let Some(MembershipChange::Proposed { request }) =
                leading.change.take_if(|change| change.is_proposed())
            {
                effects.push(Effect::Done(request));
            }
            if !self.ensemble().contains(self.config.me) {
                self.retire(effects);
                return;
            }
        }
        self.advance_hand_over(effects);
    }

    /// Advances the timers of changes in progress. Returns whether this node still leads.
    pub(super) fn tick_change(&mut self, effects: &mut Effects) -> bool {
        let State::Leading(leading) = &mut self.state else {
            return false;
        };
        if let Some(MembershipChange::CatchingUp {
            request, ticks_left, ..
        }) = &mut leading.change
        {
            *ticks_left = ticks_left.saturating_sub(1);
            if *ticks_left == 0 {
                let request = *request;
                leading.change = None;
                effects.push(Effect::Reject {
                    request,
                    why: "the new member did not catch up in time",
                });
            }
        }
        self.tick_hand_over(effects);
        matches!(&self.state, State::Leading(_))
    }

    /// Stops replicating to nodes that are neither members nor joining. They have had time to learn of their removal.
    pub(super) fn untrack_removed(&mut self) {
        let ensemble = self.ensembles.current();
        if let State::Leading(leading) = &mut self.state {
            let joining = match leading.change {
                Some(MembershipChange::CatchingUp { node, .. }) => Some(node),
                _ => None,
            };
            leading
                .peers
                .retain(|&node, _| ensemble.contains(node) || joining == Some(node));
            for voter in ensemble.voters() {
                if voter != self.config.me {
                    leading.peers.entry(voter).or_insert_with(Peer::new);
                }
            }
        }
    }
}

impl MembershipChange {
    fn is_proposed(&self) -> bool {
        matches!(self, MembershipChange::Proposed { .. })
    }
}
