//! Leader election, and when a leader steps down.

use std::collections::BTreeSet;

use rand::RngExt;

use super::defects;
use super::disk_waits::Deferred;
use super::leader::Leadership;
use super::leader_transfer::Handover;
use super::log::{Payload, Position};
use super::membership_change::MembershipChange;
use super::message::Body;
use super::node::{Effects, Raft, Role};
use crate::common::refusal;
use crate::config::NodeId;
use crate::protocol::Effect;

impl Raft {
    /// Restarts the election timer with a random timeout, so that two nodes rarely time out together (paper 5.2).
    pub(super) fn reset_election_timer(&mut self) {
        self.election_elapsed = 0;
        let shortest = self.config.election_ticks;
        self.election_timeout = self.random.random_range(shortest..shortest.saturating_mul(2));
    }

    /// Whether this node leads, or has heard a leader within the minimum election timeout. If so, it won't help to
    /// replace that leader, so a partitioned or removed node can't disrupt a working cluster (thesis 4.2.3 and 9.6).
    pub(super) fn has_live_leader(&self) -> bool {
        match self.role {
            Role::Leader(_) => true,
            _ => {
                let heard = self.leader.is_some() && self.election_elapsed < self.config.election_ticks;
                heard || self.lockout_ticks > 0
            }
        }
    }

    /// With lease reads, keeps this node from voting for one election timeout, even across terms and restarts
    /// (`read.rs` says why).
    pub(super) fn begin_vote_lockout(&mut self) {
        if self.config.lease_reads {
            self.lockout_ticks = self.config.election_ticks;
        }
    }

    /// Whether this node may campaign on its own: if it has a vote, or had one before a membership that is not known to
    /// be committed. It may hold the only copy of that membership, without which nobody else can win (thesis 4.2.2).
    pub(super) fn may_campaign(&self) -> bool {
        let me = self.config.me;
        let uncommitted = self.members.current_index() > self.commit;
        let had_vote = self
            .members
            .previous()
            .is_some_and(|previous| previous.is_voter(me));
        self.members.current().is_voter(me) || uncommitted && had_vote
    }

    /// All other voters.
    pub(super) fn other_voters(&self) -> Vec<NodeId> {
        let mut voters = self.members.current().voters();
        voters.remove(&self.config.me);
        voters.into_iter().collect()
    }

    /// Asks whether it could win an election, before it moves anyone to a later term (thesis 9.6).
    pub(super) fn begin_pre_vote(&mut self, effects: &mut Effects) {
        self.become_follower(effects);
        self.reset_election_timer();
        self.role = Role::PreCandidate {
            supporters: BTreeSet::new(),
        };
        let last = self.log.last();
        for peer in self.other_voters() {
            self.send(peer, Body::PreVote { last }, effects);
        }
        self.count_pre_vote(self.config.me, true, effects);
    }

    pub(super) fn answer_pre_vote(&mut self, from: NodeId, last: Position, effects: &mut Effects) {
        let granted = self.is_up_to_date(last);
        self.send_when_durable(from, Body::PreVoteReply { granted }, effects);
        // A node that refuses because its log is better must campaign itself, or there may never be a leader. A voter
        // does so anyway. A learner is asked by a node whose uncommitted membership gives it a vote, so it campaigns
        // this once. That is safe: it needs the majority that its own log names, in which it does not count. Until its
        // log names one, that is a majority of `Config::members`, so a joining node must be given the right members.
        let is_in_the_way = last < self.log.last() && !self.may_campaign();
        if is_in_the_way && self.election_elapsed >= self.election_timeout {
            self.begin_pre_vote(effects);
        }
    }

    pub(super) fn count_pre_vote(&mut self, from: NodeId, granted: bool, effects: &mut Effects) {
        let Role::PreCandidate { supporters } = &mut self.role else {
            return;
        };
        if granted {
            supporters.insert(from);
        }
        let members = self.members.deciding(&self.config);
        if members.is_majority(|node| supporters.contains(&node)) {
            self.begin_election(false, effects);
        }
    }

    /// Campaigns in the next term (paper 5.2). The requests and its own vote wait for the disk. Otherwise a candidate
    /// that crashed and forgot this term, or the end of its log, could collect votes for a state that it no longer has.
    pub(super) fn begin_election(&mut self, handover: bool, effects: &mut Effects) {
        self.enter_term(self.term + 1, effects);
        self.reset_election_timer();
        self.voted_for = Some(self.config.me);
        self.role = Role::Candidate {
            voters: BTreeSet::new(),
        };
        let last = self.log.last();
        for peer in self.other_voters() {
            self.send_when_durable(peer, Body::RequestVote { last, handover }, effects);
        }
        self.when_durable(Deferred::OwnVote, effects);
    }

    /// One vote per term, for the first candidate with an up-to-date log (paper 5.2 and 5.4.1).
    pub(super) fn answer_vote(&mut self, from: NodeId, last: Position, effects: &mut Effects) {
        let free = self.voted_for.is_none_or(|candidate| candidate == from);
        let granted = free && self.is_up_to_date(last);
        if granted && self.voted_for.is_none() {
            self.voted_for = Some(from);
            self.state_unsaved = true;
        }
        if granted {
            // Give the candidate time to win before standing against it.
            self.election_elapsed = 0;
        }
        self.send_when_durable(from, Body::Vote { granted }, effects);
    }

    pub(super) fn count_vote(&mut self, from: NodeId, granted: bool, effects: &mut Effects) {
        let Role::Candidate { voters } = &mut self.role else {
            return;
        };
        if granted {
            voters.insert(from);
        }
        let members = self.members.deciding(&self.config);
        if members.is_majority(|node| voters.contains(&node)) {
            self.become_leader(effects);
        }
    }

    /// Whether a log that ends at `last` is at least as up to date as this one. A majority votes only for such a log,
    /// and every majority has each committed entry in some log, so a leader has them all (paper 5.4.1 and 5.4.3).
    fn is_up_to_date(&self, last: Position) -> bool {
        // A node that was never a member, nor sent anything, knows of no election that it could decide: it is
        // a voter of no membership before it has caught up with a log.
        let blank = self.log.last().index == 0 && !self.members.current().is_voter(self.config.me);
        let up_to_date = last >= self.log.last() && !blank;
        self.config.bug(&defects::BLIND_VOTES, up_to_date, || true)
    }

    /// Refuses the vote, in its own term.
    pub(super) fn decline(&mut self, from: NodeId, asked: &Body, effects: &mut Effects) {
        let answer = match asked {
            Body::PreVote { .. } => Body::PreVoteReply { granted: false },
            _ => Body::Vote { granted: false },
        };
        self.send_when_durable(from, answer, effects);
    }

    fn become_leader(&mut self, effects: &mut Effects) {
        self.leader = Some(self.config.me);
        self.election_elapsed = 0;
        let leadership = Leadership::new(self.other_voters(), self.log.last().index);
        self.role = Role::Leader(Box::new(leadership));
        // An entry of its own term, since only by committing one does it learn what else is committed (paper
        // 5.4.2 and section 8; thesis 6.4).
        self.append_own(vec![Payload::Noop], effects);
    }

    /// Takes the sender for the leader of this term, as only the leader sends such messages.
    pub(super) fn follow(&mut self, leader: NodeId, effects: &mut Effects) {
        assert!(
            !matches!(self.role, Role::Leader(_)) || self.config.defect.is_some(),
            "{leader} and {} both lead term {}",
            self.config.me,
            self.term
        );
        if !matches!(self.role, Role::Follower) {
            self.become_follower(effects);
        }
        if self.leader != Some(leader) {
            self.leader = Some(leader);
            self.reset_election_timer();
        }
        self.election_elapsed = 0;
        self.begin_vote_lockout();
    }

    /// Steps down. A leader answers its clients at once: proposals are in the log and the next leader may commit them,
    /// so their outcome is unknown; reads had no effect.
    pub(super) fn become_follower(&mut self, effects: &mut Effects) {
        self.leader = None;
        if let Role::Leader(leadership) = std::mem::replace(&mut self.role, Role::Follower) {
            self.reset_election_timer();
            let Leadership {
                proposed,
                reads,
                change,
                handover,
                ..
            } = *leadership;
            effects.extend(change.map(MembershipChange::abandon));
            effects.extend(handover.map(Handover::abandon));
            effects.extend(proposed.into_iter().map(|(_, request)| Effect::Unknown(request)));
            effects.extend(reads.into_requests().map(refusal));
        }
    }

    /// Once each election timeout, a leader that has not heard from a majority since the last time steps down
    /// (thesis 6.2): it can commit nothing, and its clients had better ask elsewhere. A leader that was cut
    /// off therefore still leads for between one and two election timeouts.
    pub(super) fn check_quorum(&mut self, effects: &mut Effects) {
        let Role::Leader(leadership) = &mut self.role else {
            return;
        };
        if self.election_elapsed < self.config.election_ticks {
            return;
        }
        self.election_elapsed = 0;
        let me = self.config.me;
        let heard: BTreeSet<_> = leadership
            .peers
            .iter_mut()
            .filter_map(|(&peer, progress)| std::mem::take(&mut progress.heard).then_some(peer))
            .collect();
        let members = self.members.deciding(&self.config);
        if !members.is_majority(|node| node == me || heard.contains(&node)) {
            self.become_follower(effects);
        }
    }
}
