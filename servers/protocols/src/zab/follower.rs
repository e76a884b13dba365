//! The follower's side of all phases.

use super::defects;
use super::history::Transaction;
use super::leader::Phase;
use super::message::{Body, Message};
use super::node::{Effects, State, Zab};
use super::read::FollowerReads;
use super::zxid::Zxid;
use crate::config::NodeId;
use crate::protocol::{Effect, RequestId};
use crate::snapshot_transfer::Arriving;

/// The state of a follower.
#[derive(Debug)]
pub(super) struct Following {
    pub(super) leader: NodeId,
    pub(super) phase: Phase,
    /// Whether the leader has said that a quorum has adopted its history.
    pub(super) established: bool,
    pub(super) arriving: Arriving,
    pub(super) reads: FollowerReads,
    /// The operator who waits for the new leader that was handed over to.
    pub(super) handed_over: Option<RequestId>,
    /// The last transaction here when it last asked for what it lacks; nothing since a heartbeat.
    asked_after: Option<Zxid>,
    /// Ticks since the leader was last heard.
    silence_ticks: u32,
    to_heartbeat: u32,
}

impl Following {
    pub(super) fn abandon(self, effects: &mut Effects) {
        self.reads.abandon(effects);
        effects.extend(self.handed_over.map(Effect::Unknown));
    }
}

impl Zab {
    /// Asks this node to be its leader.
    pub(super) fn follow(&mut self, leader: NodeId, effects: &mut Effects) {
        self.leave(effects);
        self.vote.leader = leader;
        self.state = State::Following(Box::new(Following {
            leader,
            phase: Phase::Discovery,
            established: false,
            arriving: Arriving::default(),
            reads: FollowerReads::default(),
            handed_over: None,
            asked_after: None,
            silence_ticks: 0,
            to_heartbeat: self.config.heartbeat_ticks,
        }));
        self.send_current_epoch(leader, effects);
    }

    /// Sends the last epoch that it promised (CEPOCH; paper phase 1, step f.1.1).
    pub(super) fn send_current_epoch(&self, to: NodeId, effects: &mut Effects) {
        let message = Message::CurrentEpoch {
            accepted: self.accepted,
        };
        effects.push(Effect::Send { to, message });
    }

    pub(super) fn tick_following(&mut self, effects: &mut Effects) {
        let State::Following(following) = &mut self.state else {
            return;
        };
        following.silence_ticks += 1;
        if following.silence_ticks >= self.config.election_ticks {
            self.look(effects);
            return;
        }
        following.to_heartbeat = following.to_heartbeat.saturating_sub(1);
        if following.to_heartbeat > 0 {
            return;
        }
        following.to_heartbeat = self.config.heartbeat_ticks;
        following.asked_after = None;
        let leader = following.leader;
        if following.phase == Phase::Discovery {
            self.send_current_epoch(leader, effects);
        } else if let Some(number) = following.reads.unanswered() {
            self.send(leader, Body::Sync { number }, effects);
        }
    }

    /// The leader says something.
    pub(super) fn handle_leader_message(&mut self, epoch: u64, body: Body, effects: &mut Effects) {
        let State::Following(following) = &mut self.state else {
            return;
        };
        let leader = following.leader;
        if body == Body::NewEpoch {
            self.handle_new_epoch(leader, epoch, effects);
            return;
        }
        if self.accepted.epoch != epoch || self.accepted.leader != Some(leader) {
            return;
        }
        if following.phase == Phase::Discovery {
            // It has promised this epoch to this leader in an earlier incarnation, and waits for NEWEPOCH.
            return;
        }
        following.silence_ticks = 0;
        let synchronizing = following.phase == Phase::Synchronization;
        match body {
            Body::Truncate { to } => self.truncate(leader, to, effects),
            Body::Snapshot(chunk) => self.snapshot_arrives(leader, chunk, effects),
            Body::Propose {
                previous,
                transactions,
                commit,
            } => {
                self.accept_proposals(leader, previous, transactions, effects);
                self.handle_commit(commit, effects);
            }
            Body::NewLeader { last } => self.handle_new_leader(leader, last, effects),
            Body::UpToDate { commit } => {
                self.handle_established(effects);
                self.handle_commit(commit, effects);
            }
            Body::Commit { last } => self.handle_commit(last, effects),
            Body::Ping {
                round,
                commit,
                established,
            } => {
                if established {
                    self.handle_established(effects);
                }
                self.send(leader, Body::Pong { round }, effects);
                self.handle_commit(commit, effects);
            }
            Body::Synced { number, commit } => self.handle_synced(number, commit, effects),
            Body::HandOver { to, round } if !synchronizing => self.handle_hand_over(to, round, effects),
            _ => {}
        }
    }

    /// Promises the epoch if none so late was promised, and says how recent its history is (ACK-E; paper
    /// phase 1, step f.1.1). To the same leader it can be promised again: the promise names it, on disk too,
    /// and no leader proposes an epoch twice. (ZooKeeper, which does not keep to whom it promised, answers the
    /// second time in a way that does not count.)
    fn handle_new_epoch(&mut self, leader: NodeId, epoch: u64, effects: &mut Effects) {
        let again = self.accepted.epoch == epoch && self.accepted.leader == Some(leader);
        if epoch < self.accepted.epoch || (epoch == self.accepted.epoch && !again) {
            self.look(effects);
            return;
        }
        let State::Following(following) = &mut self.state else {
            return;
        };
        following.silence_ticks = 0;
        // The leader may have restarted, and been elected again, unnoticed. It may then lack what it proposed before.
        if following.phase == Phase::Discovery || !again {
            following.phase = Phase::Synchronization;
            following.established = false;
        }
        let recency = self.recency();
        if !again {
            self.accept_epoch(epoch, leader, effects);
        }
        self.send_when_durable(leader, Body::AckEpoch { recency }, effects);
    }

    /// Cuts what the leader does not have (TRUNC). What this leader does not have was never committed, or a quorum
    /// could not have promised it its epoch. Where the history is the leader's already, the message is a late one, or
    /// answers one: what would be cut may count as acknowledged. The leader is told how far the history goes, and
    /// continues from there.
    fn truncate(&mut self, leader: NodeId, to: Zxid, effects: &mut Effects) {
        let Some(index) = self.history.floor(to) else {
            return;
        };
        if self.has_leaders_history() {
            let last = self.history.last();
            self.send(leader, Body::Lacks { last }, effects);
            return;
        }
        let has_more = index < self.history.last_index();
        let has_more = self
            .config
            .bug(&defects::SYNC_WITHOUT_TRUNCATION, has_more, || false);
        if has_more {
            assert!(
                index >= self.commit || self.config.defect.is_some(),
                "{} would lose what is committed after {index}",
                self.config.me
            );
            self.commit = self.commit.min(index);
            self.applied = self.applied.min(index);
            self.history.truncate_after(index);
            self.ensembles.truncate_after(index);
            self.append(Vec::new(), effects);
        }
        // Where this node's history ends now, the leader's may have gone on in another way, too.
        let last = self.history.zxid_at(index).unwrap_or(Zxid::ZERO);
        self.send(leader, Body::Lacks { last }, effects);
    }

    /// Whether its whole history is a prefix of this epoch's leader's. That holds from NEWLEADER on, and earlier if it
    /// ends in a transaction of this epoch, which can only follow the leader's history.
    fn has_leaders_history(&self) -> bool {
        let epoch = self.accepted.epoch;
        self.current == epoch || self.history.last().epoch == epoch
    }

    /// Accepts proposals that follow what it has (paper step f.3.1), skips what it has already, and asks for
    /// what is missing between. Acknowledges when they are durable.
    fn accept_proposals(
        &mut self,
        leader: NodeId,
        previous: Zxid,
        mut transactions: Vec<Transaction>,
        effects: &mut Effects,
    ) {
        let last = self.history.last();
        let known = transactions.partition_point(|transaction| transaction.zxid <= last);
        let fresh = transactions.split_off(known);
        let joint = transactions
            .last()
            .map_or(previous, |transaction| transaction.zxid);
        let follows = if fresh.is_empty() {
            self.history.index_of(joint).is_some()
        } else {
            let follows = joint == last;
            let follows = self
                .config
                .bug(&defects::GAPS_IN_PROPOSALS, follows, || joint >= last);
            self.config
                .bug(&defects::SYNC_WITHOUT_TRUNCATION, follows, || joint <= last)
        };
        if !follows {
            self.ask_for_missing(leader, effects);
            return;
        }
        let acknowledged = fresh.last().map_or(joint, |transaction| transaction.zxid);
        if !fresh.is_empty() {
            self.append(fresh, effects);
        }
        self.acknowledge(leader, Body::Ack { last: acknowledged }, effects);
    }

    /// Reports its last zxid, so that the leader continues from there. It does so once until that zxid changes or a
    /// heartbeat has passed, because all proposals in flight after a loss have the same gap.
    fn ask_for_missing(&mut self, leader: NodeId, effects: &mut Effects) {
        let last = self.history.last();
        let State::Following(following) = &mut self.state else {
            return;
        };
        if following.asked_after != Some(last) {
            following.asked_after = Some(last);
            self.send(leader, Body::Lacks { last }, effects);
        }
    }

    /// Goes by the leader's history from here on, if that is what it has (NEWLEADER; paper phase 2, step
    /// f.2.1). The epoch becomes the current one *after* the history is written, and the acknowledgement
    /// leaves when both are durable: ZooKeeper has lost committed transactions by each of these the other way
    /// round (ZOOKEEPER-4643 and ZOOKEEPER-4646).
    fn handle_new_leader(&mut self, leader: NodeId, last: Zxid, effects: &mut Effects) {
        // A history that ends in this epoch is this leader's, up to its end; one that ends elsewhere may hold
        // what this leader never had.
        let end = self.history.last();
        let holds = self.history.index_of(last).is_some();
        let whole = holds && (end == last || end.epoch == self.accepted.epoch);
        if !whole {
            self.ask_for_missing(leader, effects);
            return;
        }
        let State::Following(following) = &mut self.state else {
            return;
        };
        following.phase = Phase::Broadcast;
        if self.current != self.accepted.epoch {
            self.current = self.accepted.epoch;
            self.save_epochs(effects);
        }
        self.acknowledge(leader, Body::AckNewLeader { last }, effects);
    }

    /// Acknowledges what was written, when it is durable.
    fn acknowledge(&mut self, leader: NodeId, ack: Body, effects: &mut Effects) {
        if self.config.has(&defects::ACKS_BEFORE_FSYNC) {
            self.send(leader, ack, effects);
        } else {
            self.send_when_durable(leader, ack, effects);
        }
    }

    /// A quorum has adopted the leader's history.
    fn handle_established(&mut self, effects: &mut Effects) {
        let State::Following(following) = &mut self.state else {
            return;
        };
        if following.phase == Phase::Broadcast {
            following.established = true;
            effects.extend(following.handed_over.take().map(Effect::Done));
        }
    }

    /// Applies what is committed, as far as it is here. Only a follower that has adopted this leader's history does,
    /// since another history may differ.
    pub(super) fn handle_commit(&mut self, commit: Zxid, effects: &mut Effects) {
        let State::Following(following) = &self.state else {
            return;
        };
        let is_synchronized = following.phase == Phase::Broadcast;
        let is_synchronized = self
            .config
            .bug(&defects::COMMIT_BEFORE_SYNC, is_synchronized, || true);
        if is_synchronized {
            let index = self.history.floor(commit).unwrap_or(0);
            self.learn_commit(index, effects);
            self.answer_synced(effects);
        }
    }
}
