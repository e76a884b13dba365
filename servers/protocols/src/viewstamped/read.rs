//! Reads at the primary, without a place in the log (section 6.3).
//!
//! A primary may have been replaced without knowing it. So, before it answers a read from its own state, it
//! makes sure that it was still the primary after the read came: it sends Commit messages, and waits until a
//! quorum has answered that very round from this view. For a later view to begin, one of them would have had
//! to leave this one before.
//!
//! With leases (section 6.3) a quorum's answers also hold for a while to come, as a backup helps to begin another view
//! only when it has not heard its primary for the minimum election timeout, or when the primary itself gives way, and
//! has then no lease. The lease runs from when the round was *sent*, and is shorter by what clocks may differ. A node
//! that was stopped and goes on must feel the time that has passed: where leases are on, a driver gives all ticks that
//! are due before anything else.

use super::defects;
use super::node::{Effects, ReplicaState, Viewstamped};
use crate::common::{quorum, refuse};
use crate::config::CLOCK_DRIFT_PERCENT_MAX;
use crate::protocol::{Effect, RequestId};

impl Viewstamped {
    pub(super) fn read(&mut self, requests: Vec<RequestId>, effects: &mut Effects) {
        let ReplicaState::Primary(primary) = &mut self.state else {
            return refuse(requests, self.leader, effects);
        };
        let leased = self.config.lease_reads && self.now < primary.lease_until;
        let complete = self.commit >= primary.start;
        let at_once = self
            .config
            .bug(&defects::DEPOSED_READS, leased && complete, || true);
        if at_once {
            effects.extend(requests.into_iter().map(Effect::ReadReady));
            return;
        }
        primary.reads.waiting.extend(requests);
        self.begin_read_round(effects);
    }

    /// Begins a round for the reads that wait, unless one is under way. Not before all that the view began
    /// with is committed: until then this node's state may lack what the primary before it has acknowledged.
    pub(super) fn begin_read_round(&mut self, effects: &mut Effects) {
        let ReplicaState::Primary(primary) = &mut self.state else {
            return;
        };
        if self.commit >= primary.start && primary.reads.begin_batch() {
            primary.sent.note(primary.reads.next_round(), self.now);
            self.send_commit(effects);
            self.answer_reads(effects);
        }
    }

    /// Renews the lease, and answers the reads whose round a quorum has answered.
    pub(super) fn answer_reads(&mut self, effects: &mut Effects) {
        let ReplicaState::Primary(primary) = &mut self.state else {
            return;
        };
        let rounds = primary.peers.values().map(|peer| peer.round);
        let rounds = rounds.chain([primary.reads.round()]);
        let Some(answered) = quorum::reached_by_majority(rounds, self.group.members.len()) else {
            return;
        };
        if let Some(sent_at) = primary.sent.take_answered(|round| round <= answered) {
            // A backup's first tick may come at once.
            let ticks = u64::from(self.config.election_ticks - 1);
            primary.lease_until = sent_at + ticks * u64::from(100 - CLOCK_DRIFT_PERCENT_MAX) / 100;
        }
        if primary.reads.awaited().is_some_and(|round| round <= answered) {
            effects.extend(primary.reads.take_batch().map(Effect::ReadReady));
            self.begin_read_round(effects);
        }
    }
}
