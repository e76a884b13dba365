//! Phase 3: the leader makes transactions, and commits them (paper section 4.3).

use super::defects;
use super::follower_progress::SyncState;
use super::history::{Payload, Transaction};
use super::leader::Phase;
use super::message::Body;
use super::node::{Deferred, Effects, State, Zab};
use super::zxid::Zxid;
use crate::common::refuse;
use crate::protocol::Proposal;

impl Zab {
    /// Clients want something applied. Only an established leader that is not about to hand over takes it.
    pub(super) fn propose(&mut self, proposals: Vec<Proposal>, effects: &mut Effects) {
        let leader = self.leader();
        let first = self.history.last_index() + 1;
        let requests = proposals.iter().map(|proposal| proposal.request);
        match &mut self.state {
            State::Leading(leading) if leader == Some(self.config.me) => {
                leading.proposed.extend((first..).zip(requests))
            }
            _ => return refuse(requests, leader, effects),
        }
        let payloads = proposals
            .into_iter()
            .map(|proposal| Payload::Command(proposal.command));
        self.broadcast(payloads.collect(), effects);
    }

    /// Makes transactions, with the zxids that come next (paper step l.3.1). They go to the leader's own disk
    /// and to the followers at the same time: it is the quorum of durable copies that commits them.
    pub(super) fn broadcast(&mut self, payloads: Vec<Payload>, effects: &mut Effects) {
        let State::Leading(leading) = &mut self.state else {
            return;
        };
        if payloads.is_empty() {
            return;
        }
        let epoch = leading.epoch;
        let number = |payload| {
            leading.counter += 1;
            let zxid = Zxid {
                epoch,
                counter: leading.counter,
            };
            Transaction { zxid, payload }
        };
        let transactions = payloads.into_iter().map(number).collect();
        self.append(transactions, effects);
        if let Some((leading, source)) = self.leading() {
            for (&to, peer) in &mut leading.peers {
                peer.pump(to, &source, effects);
            }
        }
        let index = self.history.last_index();
        self.when_durable(Deferred::OwnAck { epoch, index }, effects);
    }

    pub(super) fn own_copy_is_durable(&mut self, epoch: u64, index: u64, effects: &mut Effects) {
        if let State::Leading(leading) = &mut self.state
            && leading.epoch == epoch
            && let Some(own) = &mut leading.own
        {
            *own = (*own).max(index);
            self.advance_commit(effects);
        }
    }

    /// Commits the transactions that are durable on a quorum, and announces that (paper step l.3.2). Acknowledgements are
    /// cumulative, so commits are in zxid order.
    pub(super) fn advance_commit(&mut self, effects: &mut Effects) {
        let State::Leading(leading) = &self.state else {
            return;
        };
        let Some(own) = leading.own.filter(|_| leading.phase == Phase::Broadcast) else {
            return;
        };
        let held = |node| {
            let peer = leading.peers.get(&node);
            if node == self.config.me {
                own
            } else {
                peer.map_or(0, |peer| peer.counted())
            }
        };
        let by_quorum = self.ensemble().held_by_quorum(held);
        let by_quorum = self
            .config
            .bug(&defects::COMMIT_WITHOUT_QUORUM, by_quorum, || own);
        if by_quorum <= self.commit {
            return;
        }
        self.learn_commit(by_quorum, effects);
        self.announce_commit(|last| Body::Commit { last }, effects);
        self.advance_change(effects);
    }

    /// Sends the last committed zxid to all synchronized followers.
    pub(super) fn announce_commit(&mut self, body: fn(Zxid) -> Body, effects: &mut Effects) {
        if let Some((leading, source)) = self.leading() {
            for (&to, peer) in &leading.peers {
                if peer.step == SyncState::Synchronized {
                    source.send(to, body(source.commit), effects);
                }
            }
        }
    }
}
