//! Linearizable reads without a log write (thesis 6.4).
//!
//! A leader may have been replaced without knowing it. So, before it answers a read from its own state, it
//! makes sure that it still led after the read came: it sends a round of heartbeats, and waits until a
//! majority has answered that very round. All reads that have come by then share the round; those that come
//! during one share the next.
//!
//! # Leases
//!
//! With [`Config::lease_reads`] a leader answers at once while it holds a *lease* (thesis 6.4.1): a majority
//! has answered a round of heartbeats, and none of these nodes helps to elect another leader within an
//! election timeout of having heard this one. What that rests on:
//!
//! - **When the lease begins.** The others count from when the heartbeat *came*, which the leader does not
//!   know. It was sent before that: the leader counts from then, and never from when the answer came.
//! - **Clocks.** The others count by their own clocks. A lease is therefore shorter than the election timeout
//!   by as much as a clock may outrun another ([`CLOCK_DRIFT_PERCENT_MAX`]), and by the ticks that were partly
//!   over at its begin and at its end.
//! - **The driver's ticks.** A leader's clock is its ticks. Ticks that come late make a node more patient,
//!   which is safe everywhere but here: a process that was stopped, and then answers reads before it is given
//!   the ticks that it missed, takes an old lease for a new one. Where leases are on, a driver gives all ticks
//!   that are due before any other input.
//! - **All ways into another term.** A node that has heard the leader may come into a later term by a late
//!   answer to a question that it asked before. It is bound nevertheless: `lockout_ticks` runs on over terms,
//!   where the stickiness of thesis 4.2.3 ends with the term.
//! - **Restarts.** A node that restarts does not know what it has heard. It is bound from its start.
//! - **Leadership transfer.** A node that campaigns after TimeoutNow gets the votes of bound nodes too. So once
//!   TimeoutNow is sent there are no more leases in that term, even if the transfer times out: the message may still
//!   arrive.
//! - **Members.** While a change is under way, a majority of the old and one of the new must be bound, as a
//!   candidate may need only one of the two.

use std::collections::VecDeque;

use super::defects;
use super::leader::Leadership;
use super::node::{Effects, Raft, Role};
use crate::common::refuse;
use crate::config::{CLOCK_DRIFT_PERCENT_MAX, Config};
use crate::protocol::{Effect, RequestId};

/// What a leader needs to tell whether it holds a lease.
#[derive(Debug)]
pub(super) struct LeaseClock {
    /// The ticks of this leadership, from 1.
    pub(super) ticks: u64,
    /// The first round of each tick in which one began, for the last election timeout.
    sent: VecDeque<(u64, u64)>,
    /// No more leases in this term.
    pub(super) given_up: bool,
}

impl LeaseClock {
    pub(super) fn new() -> LeaseClock {
        LeaseClock {
            ticks: 1,
            sent: VecDeque::new(),
            given_up: false,
        }
    }

    /// A round of heartbeats is sent now.
    pub(super) fn note_round(&mut self, round: u64) {
        if self.sent.back().is_none_or(|&(_, tick)| tick < self.ticks) {
            self.sent.push_back((round, self.ticks));
        }
    }

    /// When a round was sent; 0 if that is longer ago than a lease can be.
    pub(super) fn sent_at(&mut self, round: u64, config: &Config) -> u64 {
        let oldest = self.ticks.saturating_sub(u64::from(config.election_ticks));
        while self.sent.front().is_some_and(|&(_, tick)| tick < oldest) {
            self.sent.pop_front();
        }
        let begun = self.sent.partition_point(|&(first, _)| first <= round);
        let index = begun.checked_sub(1);
        index
            .and_then(|index| self.sent.get(index))
            .map_or(0, |&(_, tick)| tick)
    }
}

/// For how many ticks after a round was sent a lease holds.
///
/// The others are bound for an election timeout, but their first tick may come at once and their clocks may be fast.
/// The leader's last tick may be almost over, and its clock may be slow.
fn lease_ticks(config: &Config) -> u64 {
    let bound = u64::from(config.election_ticks.saturating_sub(1));
    let shortened = bound * 100 / (100 + u64::from(CLOCK_DRIFT_PERCENT_MAX));
    shortened.saturating_sub(1)
}

impl Raft {
    pub(super) fn read(&mut self, requests: Vec<RequestId>, effects: &mut Effects) {
        let by_lease = self.holds_lease();
        let Role::Leader(leadership) = &mut self.role else {
            return refuse(requests, self.leader, effects);
        };
        let at_once = self.config.bug(&defects::STALE_READS, by_lease, || true);
        if at_once {
            effects.extend(requests.into_iter().map(Effect::ReadReady));
            return;
        }
        leadership.reads.waiting.extend(requests);
        self.begin_read_round(effects);
    }

    /// Whether an entry of this term is committed. Until then a leader does not know its commit index, and its state
    /// may lack what the previous leader acknowledged (thesis 6.4, step 1).
    fn knows_what_is_committed(&self) -> bool {
        let knows = self.log.term_at(self.commit) == Some(self.term);
        self.config.bug(&defects::HASTY_READS, knows, || true)
    }

    /// Whether this node is sure that no other leader has been elected. Always false without [`Config::lease_reads`].
    pub fn holds_lease(&self) -> bool {
        let Role::Leader(leadership) = &self.role else {
            return false;
        };
        if !self.config.lease_reads || leadership.lease.given_up || !self.knows_what_is_committed() {
            return false;
        }
        let now = leadership.lease.ticks;
        let acked_at = |node| {
            let at = if node == self.config.me {
                now
            } else {
                leadership.peers.get(&node).map_or(0, |peer| peer.acked_at)
            };
            self.config.bug(&defects::UNANSWERED_LEASES, at, || now)
        };
        let since = self.members.deciding(&self.config).reached_by_majority(acked_at);
        let ticks = lease_ticks(&self.config);
        let ticks = self.config.bug(&defects::LEASE_BY_OWN_PATIENCE, ticks, || {
            u64::from(self.election_timeout)
        });
        since > 0 && now - since <= ticks
    }

    /// Begins a round for the reads that wait, unless one is under way.
    ///
    /// The read index of a round is the commit index when it begins, which is at least what it was when its
    /// reads came; and what is committed is applied in the same step, so the state is there already (thesis
    /// 6.4, steps 2 and 4).
    pub(super) fn begin_read_round(&mut self, effects: &mut Effects) {
        let ready = self.knows_what_is_committed();
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        if ready && leadership.reads.begin_batch() {
            self.send_heartbeats(effects);
            self.answer_reads(effects);
        }
    }

    /// Answers the reads whose round a majority has answered (thesis 6.4, step 3).
    pub(super) fn answer_reads(&mut self, effects: &mut Effects) {
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        let Leadership { peers, reads, .. } = &mut **leadership;
        let Some(round) = reads.awaited() else { return };
        let me = self.config.me;
        let answered = |node| node == me || peers.get(&node).is_some_and(|peer| peer.round >= round);
        if self.members.deciding(&self.config).is_majority(answered) {
            effects.extend(reads.take_batch().map(Effect::ReadReady));
            self.begin_read_round(effects);
        }
    }
}
