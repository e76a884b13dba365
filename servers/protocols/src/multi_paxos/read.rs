//! Linearizable reads without a slot of their own.
//!
//! A leader may have been preempted without knowing it. So before it answers a read from its own state, it sends a
//! round of heartbeats and waits until a majority has answered that round. If a later leader had chosen a slot before
//! the read arrived, a majority would have promised its ballot. One of those nodes is in this majority, and would not
//! have answered.
//!
//! With leases (`Config::lease_reads`; Chandra et al. 2007, 5.2; van Renesse & Altinbuken 2015, 4.5) the leader need
//! not ask each time. A node that has heard a heartbeat promises no other ballot within the minimum election timeout,
//! by its own clock. So the leader knows that there is no other leader for almost that long after it *sent* a heartbeat
//! that a majority answered. Almost, because clocks may drift by [`CLOCK_DRIFT_PERCENT_MAX`] and each node may count a
//! partial tick. A process that was paused must get its missed ticks before it serves a client.

use std::collections::BTreeMap;

use super::configuration::Configurations;
use super::defects;
use super::leader::{Leadership, Peer};
use super::node::{Effects, MultiPaxos, Role};
use crate::common::read_rounds::SentRounds;
use crate::common::refuse;
use crate::config::{CLOCK_DRIFT_PERCENT_MAX, NodeId};
use crate::protocol::{Effect, RequestId};

/// A leader's lease.
#[derive(Debug, Default)]
pub(super) struct LeaseClock {
    pub(super) sent: SentRounds,
    /// When the last round that a majority has answered was sent.
    leased_at: Option<u64>,
    /// The leader has allowed another node to begin a ballot.
    pub(super) given_up: bool,
}

impl MultiPaxos {
    pub(super) fn read(&mut self, requests: Vec<RequestId>, effects: &mut Effects) {
        let by_lease = self.has_lease() && self.is_settled();
        let Role::Leader(leadership) = &mut self.role else {
            return refuse(requests, self.leader, effects);
        };
        if self.config.has(&defects::READS_UNASKED) {
            effects.extend(requests.into_iter().map(Effect::ReadReady));
            return;
        }
        leadership.reads.waiting.extend(requests);
        if by_lease {
            effects.extend(leadership.reads.waiting.drain(..).map(Effect::ReadReady));
        } else {
            self.begin_read_round(effects);
        }
    }

    /// Whether the state has everything that earlier leaders may have acknowledged. That needs phase 1 for every
    /// configuration that may be in force, and all values that it reported to be chosen.
    pub(super) fn is_settled(&self) -> bool {
        let Role::Leader(leadership) = &self.role else {
            return false;
        };
        let promised = |member| leadership.phase_one.promised_by.contains(&member);
        let settled = self.chosen >= leadership.settled_at && self.configurations.have_quorum(promised);
        self.config.bug(&defects::READS_UNSETTLED, settled, || true)
    }

    /// Begins a round for the reads that wait, unless one is under way.
    pub(super) fn begin_read_round(&mut self, effects: &mut Effects) {
        let settled = self.is_settled();
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        if settled && leadership.reads.begin_batch() {
            self.send_heartbeats(effects);
            self.answer_reads(effects);
        }
    }

    /// Answers the reads whose round a majority has answered.
    pub(super) fn answer_reads(&mut self, effects: &mut Effects) {
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        let Leadership { peers, reads, .. } = &mut **leadership;
        let answered = |round| is_answered(round, self.config.me, peers, &self.configurations);
        if reads.awaited().is_some_and(answered) {
            effects.extend(reads.take_batch().map(Effect::ReadReady));
            self.begin_read_round(effects);
        }
    }

    /// Renews the lease by the last round that a majority has answered.
    pub(super) fn extend_lease(&mut self) {
        if let Role::Leader(leadership) = &mut self.role {
            let Leadership { peers, lease, .. } = &mut **leadership;
            let answered = |round| is_answered(round, self.config.me, peers, &self.configurations);
            lease.leased_at = lease.sent.take_answered(answered).or(lease.leased_at);
        }
    }

    /// Whether it is certain that no other node leads.
    fn has_lease(&self) -> bool {
        let Role::Leader(leadership) = &self.role else {
            return false;
        };
        let leases = self.config.lease_reads;
        let leases = self.config.bug(&defects::LEASE_NOT_HONOURED, leases, || true);
        if leadership.lease.given_up || !leases {
            return false;
        }
        // Both ends may have counted a tick that had hardly begun.
        let whole = u64::from(self.config.election_ticks).saturating_sub(1);
        let sure = whole * u64::from(100 - CLOCK_DRIFT_PERCENT_MAX) / 100;
        leadership
            .lease
            .leased_at
            .is_some_and(|sent_at| self.ticks + 1 < sent_at + sure)
    }
}

/// Whether a majority of each configuration has answered this round or a later one.
fn is_answered(round: u64, me: NodeId, peers: &BTreeMap<NodeId, Peer>, members: &Configurations) -> bool {
    members.have_quorum(|member| member == me || peers.get(&member).is_some_and(|peer| peer.round >= round))
}
