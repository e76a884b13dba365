//! The acceptor: phases 1b and 2b.

use super::ballot::Ballot;
use super::defects;
use super::message::Message;
use super::node::{Effects, MultiPaxos, Role};
use super::value::Value;
use super::wal_record::Record;
use crate::config::NodeId;

/// The most chosen slots that a promise reports. A candidate that lacks more fetches them in batches.
const CHOSEN_IN_PROMISE_MAX: u64 = 1024;

impl MultiPaxos {
    /// Phase 1b (Lamport 2001, 2.2), for all slots at once (section 3).
    ///
    /// While it hears a live leader a node does not answer, unless that leader itself hands over: a node that was cut
    /// off, or was removed and does not know it, can't preempt a leader that works. Not to answer is always safe, since
    /// a message may be lost, too; and it lasts only as long as the leader lives. It is also what a leader's lease
    /// rests on (Chandra et al. 2007, 5.2).
    pub(super) fn answer_prepare(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        first: u64,
        after: Option<Ballot>,
        effects: &mut Effects,
    ) {
        if self.is_preempted(from, ballot, effects) {
            return;
        }
        let is_new = self.promised != Some(ballot);
        if is_new {
            let handed_over = after.is_some() && after == self.promised;
            let is_bound = self.has_live_leader() && !handed_over;
            let is_bound = self.config.bug(&defects::LEASE_NOT_HONOURED, is_bound, || false);
            if is_bound {
                return;
            }
            self.step_down(Some(ballot), effects);
            self.set_promised(ballot);
            // Give the candidate time to win before standing against it.
            self.election_elapsed = 0;
        }
        // A request may come after its leader's first heartbeat. The answer is still a promise.
        if is_new || self.is_only_followed {
            self.is_only_followed = false;
            if !self.config.has(&defects::PROMISES_FORGOTTEN) {
                let chosen = self.chosen;
                self.persist(&Record::Promised { ballot, chosen }, effects);
            }
        }
        let known = first.saturating_sub(1);
        let few = known >= self.log.base() && self.chosen <= known.saturating_add(CHOSEN_IN_PROMISE_MAX);
        let correct = if few {
            (first, 0)
        } else {
            (self.chosen + 1, self.chosen)
        };
        let (first_reported, omitted) = self
            .config
            .bug(&defects::CHOSEN_LEFT_OUT, correct, || (self.chosen + 1, 0));
        let votes = self.log.votes_from(first_reported);
        self.send_when_durable(
            from,
            Message::Promise {
                ballot,
                omitted,
                votes,
            },
            effects,
        );
    }

    /// Phase 2b (Lamport 2001, 2.2), for a run of slots. They may come in any order, and leave gaps.
    pub(super) fn answer_accept(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        first: u64,
        values: Vec<Value>,
        chosen: u64,
        effects: &mut Effects,
    ) {
        if first == 0 || values.is_empty() {
            return;
        }
        if !self.config.has(&defects::PROMISES_IGNORED) || self.promised <= Some(ballot) {
            if self.is_preempted(from, ballot, effects) {
                return;
            }
            self.follow(ballot, effects);
        }
        let last = first + values.len() as u64 - 1;
        self.accept(ballot, first, values, effects);
        self.send_when_durable(from, Message::Accepted { ballot, first, last }, effects);
        self.handle_chosen(chosen, effects);
    }

    /// Accepts, in one write, what was not accepted before.
    pub(super) fn accept(&mut self, ballot: Ballot, first: u64, values: Vec<Value>, effects: &mut Effects) {
        let mut news = false;
        for (slot, value) in (first..).zip(&values) {
            news |= self.log.accept(slot, ballot, value);
        }
        if news && !self.config.has(&defects::ACCEPTS_FORGOTTEN) {
            let chosen = self.chosen;
            let record = Record::Accepted {
                ballot,
                first,
                values,
                chosen,
            };
            self.persist(&record, effects);
        }
    }

    /// Confirms that no later ballot was promised when the heartbeat arrived. That needs no disk, because a promise
    /// that a crash could undo has not been sent. But the reply also implies which configuration is in force, and waits
    /// until that is durable: other nodes may be switched off because of it.
    pub(super) fn answer_heartbeat(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        round: u64,
        chosen: u64,
        effects: &mut Effects,
    ) {
        if self.is_preempted(from, ballot, effects) {
            return;
        }
        self.follow(ballot, effects);
        self.handle_chosen(chosen, effects);
        let chosen = self.chosen;
        let reply = Message::HeartbeatReply {
            ballot,
            round,
            chosen,
        };
        self.promise_in_force(from, reply, effects);
        if self.leader_chosen > self.chosen {
            self.ask(from, effects);
        }
    }

    /// Whether a later ballot was promised. If so, the sender is told; only its progress depends on that (Lamport 2001,
    /// 2.5: "it is probably a good idea").
    fn is_preempted(&mut self, from: NodeId, ballot: Ballot, effects: &mut Effects) -> bool {
        self.observe_ballot(ballot);
        let Some(promised) = self.promised.filter(|&promised| promised > ballot) else {
            return false;
        };
        Self::send(from, Message::Preempted { promised }, effects);
        true
    }

    /// Takes the node whose ballot this is for the leader, as only a leader sends such messages.
    ///
    /// That the ballot is the latest seen is not written down here: nothing was promised by that.
    fn follow(&mut self, ballot: Ballot, effects: &mut Effects) {
        if self.promised != Some(ballot) {
            self.step_down(Some(ballot), effects);
            self.set_promised(ballot);
            self.is_only_followed = true;
        }
        if !matches!(self.role, Role::Follower) {
            self.step_down(None, effects);
        }
        if self.leader != Some(ballot.node) {
            self.leader = Some(ballot.node);
            self.reset_election_timer();
        }
        self.election_elapsed = 0;
    }
}
