//! Phase 0: fast leader election (Medeiros, section 4.2).
//!
//! A node that looks for a leader first votes for itself, and adopts any vote for a more recent history. The election
//! is decided when a quorum has the same vote and no better one arrives for a moment. A node that already has a leader
//! replies with its state, so a latecomer finds the quorum that follows a leader, and joins it.
//!
//! **Only progress depends on the outcome.** Two nodes may both believe that they won, or the winner may have an old
//! history: discovery detects that.
//!
//! **Members may know different ensembles.** The node with the more recent history knows the members better. A node
//! that is behind may wait for a quorum of nodes that are gone, while a quorum that it doesn't know of needs it. In
//! ZooKeeper, notifications carry the configuration and the later one wins. Here a node trusts any node that is ahead
//! of it: it votes when asked, whether or not it believes that it is a member, and joins such a node if that says that
//! it leads.

use std::collections::{BTreeMap, BTreeSet};

use super::defects;
use super::message::{Body, Message, Standing};
use super::node::{Effects, State, Zab};
use super::zxid::Vote;
use crate::config::NodeId;
use crate::protocol::Effect;

/// For how many ticks a better vote is waited for once a quorum agrees ("finalizeWait" in ZooKeeper).
const FINALIZE_TICKS: u32 = 3;
/// A node that can send but not receive wins every election, and never learns of it. After so many wins in a row that began no epoch, votes
/// for it are ignored for so many election timeouts.
const VAIN_WINS_MAX: u32 = 3;
const SHUNNED_TIMEOUTS: u32 = 4;

/// The other node that has won the latest elections.
#[derive(Clone, Copy, Debug)]
pub(super) struct Winner {
    node: NodeId,
    /// The accepted epoch at each of these wins.
    epoch: u64,
    wins: u32,
    /// For how many more ticks of elections it is ignored.
    shunned_ticks: u32,
}

/// An election under way, as one node sees it.
#[derive(Debug)]
pub(super) struct Election {
    /// The votes of this round.
    votes: BTreeMap<NodeId, Vote>,
    /// The notifications of nodes that are following or leading.
    elsewhere: BTreeMap<NodeId, SettledVote>,
    /// The nodes that are not members, as far as is known here, and were answered since the last tick.
    answered: BTreeSet<NodeId>,
    /// Ticks until it is decided, if a quorum agrees.
    decide_in: Option<u32>,
    to_heartbeat: u32,
    /// Ticks until it restarts, if it has no result.
    ticks_left: u32,
}

#[derive(Clone, Copy, Debug)]
struct SettledVote {
    round: u64,
    leader: NodeId,
    leads: bool,
}

impl Zab {
    /// Looks for a leader, in a new round; unless it is not a member, and waits for one to come.
    pub(super) fn look(&mut self, effects: &mut Effects) {
        self.leave(effects);
        self.waited_ticks = 0;
        if self.ensemble().contains(self.config.me) {
            self.stand(effects);
        }
    }

    fn stand(&mut self, effects: &mut Effects) {
        self.round += 1;
        self.vote = self.own_vote();
        self.state = State::Looking(Election {
            votes: [(self.config.me, self.vote)].into(),
            elsewhere: BTreeMap::new(),
            answered: BTreeSet::new(),
            decide_in: None,
            to_heartbeat: self.config.heartbeat_ticks,
            ticks_left: self.config.election_ticks,
        });
        self.notify_all(effects);
        self.consider_votes(effects);
    }

    /// A node that was removed, but does not know that to be committed, lets the others elect one of them
    /// first: they would not agree on it, unless they need it.
    pub(super) fn tick_waiting(&mut self, effects: &mut Effects) {
        self.waited_ticks = self.waited_ticks.saturating_add(1);
        if self.takes_part() && self.waited_ticks >= self.config.election_ticks.saturating_mul(2) {
            self.waited_ticks = 0;
            self.stand(effects);
        }
    }

    /// Whether it takes part in elections. A node whose removal is not known to be committed does: it may be the only
    /// one with the activation, and so the only one that the others may follow.
    fn takes_part(&self) -> bool {
        // After a restart, not even its own addition may be known to be committed.
        let mut possible = self.ensembles.since(self.commit);
        possible.any(|ensemble| ensemble.contains(self.config.me))
    }

    pub(super) fn own_vote(&self) -> Vote {
        Vote {
            recency: self.recency(),
            leader: self.config.me,
        }
    }

    pub(super) fn tick_looking(&mut self, effects: &mut Effects) {
        let State::Looking(election) = &mut self.state else {
            return;
        };
        election.answered.clear();
        if let Some(winner) = &mut self.winner {
            winner.shunned_ticks = winner.shunned_ticks.saturating_sub(1);
        }
        election.to_heartbeat = election.to_heartbeat.saturating_sub(1);
        let notify = election.to_heartbeat == 0;
        if notify {
            election.to_heartbeat = self.config.heartbeat_ticks;
        }
        let decided = match &mut election.decide_in {
            Some(ticks) => {
                *ticks = ticks.saturating_sub(1);
                *ticks == 0
            }
            None => false,
        };
        election.ticks_left = election.ticks_left.saturating_sub(1);
        // Not while a quorum agrees: with short timeouts, one node or another would always restart before the decision.
        let stuck = election.ticks_left == 0 && election.decide_in.is_none();
        if decided {
            self.conclude(effects);
        } else if stuck {
            self.look(effects);
        } else if notify {
            self.notify_all(effects);
        }
    }

    /// The state that its notifications report.
    pub(super) fn standing(&self) -> Standing {
        match &self.state {
            State::Looking(_) | State::Waiting => Standing::Looking,
            State::Following(_) => Standing::Following,
            State::Leading(_) => Standing::Leading,
        }
    }

    fn notification(&self) -> Message {
        Message::Notification {
            round: self.round,
            vote: self.vote,
            standing: self.standing(),
        }
    }

    fn notify(&self, to: NodeId, effects: &mut Effects) {
        let message = self.notification();
        effects.push(Effect::Send { to, message });
    }

    fn notify_all(&self, effects: &mut Effects) {
        let mut voters = self.ensemble().voters();
        if !voters.contains(&self.vote.leader) {
            // It became a member in transactions that this node lacks, and needs this vote.
            voters.push(self.vote.leader);
        }
        for to in voters {
            if to != self.config.me {
                self.notify(to, effects);
            }
        }
    }

    /// Handles a notification.
    pub(super) fn notified(
        &mut self,
        from: NodeId,
        round: u64,
        vote: Vote,
        standing: Standing,
        effects: &mut Effects,
    ) {
        match (&self.state, standing) {
            (State::Looking(_), Standing::Looking) => self.count_vote(from, round, vote, effects),
            (State::Looking(_), _) => self.note_elsewhere(from, round, vote, standing, effects),
            (State::Following(following), Standing::Looking)
                if following.leader == from && round > self.round =>
            {
                // It no longer leads.
                self.look(effects);
                self.count_vote(from, round, vote, effects);
            }
            (State::Following(_) | State::Leading(_), Standing::Looking) => self.notify(from, effects),
            (State::Waiting, Standing::Looking) if vote.recency > self.recency() => {
                // Only voters are asked: there is a reconfiguration, not known here, that makes this node one.
                self.stand(effects);
                self.count_vote(from, round, vote, effects);
            }
            _ => {}
        }
    }

    /// Whether this vote may count. A vote for an unknown node counts only if that node's history is more recent, since
    /// this node may have missed its addition. A node that missed its own removal has an older history than those that
    /// didn't.
    fn may_lead(&self, vote: &Vote) -> bool {
        self.ensemble().contains(vote.leader) || vote.recency > self.recency()
    }

    fn is_better(&self, one: &Vote, other: &Vote) -> bool {
        self.config.bug(&defects::BLIND_ELECTIONS, one > other, || {
            one.leader > other.leader
        })
    }

    fn count_vote(&mut self, from: NodeId, round: u64, vote: Vote, effects: &mut Effects) {
        if self.winner.is_some_and(|it| {
            (it.node, it.epoch) == (vote.leader, self.accepted.epoch) && it.shunned_ticks > 0
        }) {
            return;
        }
        if round < self.round {
            self.notify(from, effects);
            return;
        }
        let may_lead = self.may_lead(&vote);
        let own = self.own_vote();
        let newer = round > self.round;
        let against = if newer { own } else { self.vote };
        let adopt = may_lead && self.is_better(&vote, &against);
        let State::Looking(election) = &mut self.state else {
            return;
        };
        if newer {
            // Its own round is over: the others are further.
            self.round = round;
            election.votes.clear();
        }
        if newer || adopt {
            self.vote = if adopt { vote } else { own };
            election.decide_in = None;
            election.votes.insert(self.config.me, self.vote);
        }
        election.votes.insert(from, vote);
        // Once a tick: two nodes outside each other's ensembles would answer each other's answers forever.
        let is_stranger = !self.ensembles.current().contains(from);
        let answers = is_stranger && election.answered.insert(from);
        if newer || adopt {
            self.notify_all(effects);
        }
        if answers {
            self.notify(from, effects);
        }
        self.consider_votes(effects);
    }

    /// Decides the election if a quorum has this node's vote.
    fn consider_votes(&mut self, effects: &mut Effects) {
        let State::Looking(election) = &mut self.state else {
            return;
        };
        let ensemble = self.ensembles.current();
        let agrees = |node: NodeId| election.votes.get(&node) == Some(&self.vote);
        if !ensemble.is_quorum(agrees) {
            election.decide_in = None;
        } else if ensemble.voters().into_iter().all(agrees) {
            // Nobody is left who could have a better vote.
            self.conclude(effects);
        } else if election.decide_in.is_none() {
            election.decide_in = Some(FINALIZE_TICKS);
        }
    }

    fn conclude(&mut self, effects: &mut Effects) {
        if self.vote.leader == self.config.me {
            self.lead(effects);
        } else {
            let (node, epoch) = (self.vote.leader, self.accepted.epoch);
            let earlier = self.winner.filter(|it| (it.node, it.epoch) == (node, epoch));
            let wins = earlier.map_or(0, |it| it.wins % VAIN_WINS_MAX) + 1;
            let timeouts = if wins == VAIN_WINS_MAX {
                SHUNNED_TIMEOUTS
            } else {
                0
            };
            self.winner = Some(Winner {
                node,
                epoch,
                wins,
                shunned_ticks: self.config.election_ticks.saturating_mul(timeouts),
            });
            self.follow(self.vote.leader, effects);
        }
    }

    /// Somebody has a leader. If a quorum has that one, and it says itself that it leads, it is joined. What a
    /// quorum is, a leader knows better whose history is the more recent: its own word is enough.
    fn note_elsewhere(
        &mut self,
        from: NodeId,
        round: u64,
        vote: Vote,
        standing: Standing,
        effects: &mut Effects,
    ) {
        let ahead = vote.recency > self.recency();
        let State::Looking(election) = &mut self.state else {
            return;
        };
        let leader = vote.leader;
        let said = SettledVote {
            round,
            leader,
            leads: standing == Standing::Leading,
        };
        election.elsewhere.insert(from, said);
        let follows = |node: NodeId| {
            let said = election.elsewhere.get(&node);
            said.is_some_and(|said| said.leader == leader && said.round == round)
        };
        let leads = election.elsewhere.get(&leader).is_some_and(|said| said.leads);
        let knows_better = leader == from && ahead;
        if leader != self.config.me && leads && (knows_better || self.ensembles.current().is_quorum(follows))
        {
            self.round = round;
            self.follow(leader, effects);
        } else if round == self.round && standing == Standing::Following {
            // It was decided for it in this round: its vote counts, and may have been lost (Medeiros, section
            // 4.2). So does a node learn that it was elected itself.
            election.votes.insert(from, vote);
            self.consider_votes(effects);
        }
    }

    /// A leader that a quorum follows is heard of by a node that has none: it is joined, as the quorum that
    /// follows it makes it the outcome of every election. So also does a node learn of its leader that was not
    /// a member when it last heard of the ensemble.
    pub(super) fn invited(&mut self, from: NodeId, epoch: u64, body: &Body, effects: &mut Effects) {
        let Body::Ping {
            established: true, ..
        } = body
        else {
            return;
        };
        if matches!(&self.state, State::Leading(leading) if leading.epoch >= epoch) {
            return;
        }
        let promised_another = epoch == self.accepted.epoch && self.accepted.leader != Some(from);
        if epoch < self.accepted.epoch || promised_another {
            // It can't be joined, in that epoch; and it should know.
            self.send_current_epoch(from, effects);
        } else {
            self.follow(from, effects);
        }
    }
}
