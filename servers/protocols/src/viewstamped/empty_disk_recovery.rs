//! Recovery from an empty disk (section 4.3): is the cluster new, or has this node lost its state?
//!
//! A node with an intact disk resumes without help, because every promise was durable before it was given. (The paper's
//! replicas need no disk as long as at most f fail at once. Ours may all fail at once.) A node with an empty disk may
//! have lost promises: operations that it acknowledged, and views that it left. It must not act as a replica until that
//! is harmless.
//!
//! **Is the cluster new?** The node asks all others, with a nonce for this incarnation so that replies to an earlier
//! one don't count. If every one replies that it has not started either, the cluster is new. f + 1 replies are not
//! enough, because a member that was always slow has an empty disk in an old cluster. With all replies, the conclusion
//! is wrong only if more than f disks were lost, since any promise of this node mattered only together with at least f
//! others that had started. So the first start needs every member, once. It has two steps, so that a crash can't leave
//! some nodes started and others unable to tell that they are new: each node first records that the cluster is new
//! (*founded*), and all start when all have done so. A node that began a cluster alone has nobody to ask, so it must
//! not come back with an empty disk.
//!
//! **If it is not new**, the node counts as failed, and rejoins by a reconfiguration. It asks the primary (Recovery),
//! which has the group agree on an epoch in which this incarnation, identified by its nonce, has a vote (section 7).
//! Until then it follows as a learner. All promises and messages of its earlier incarnation belong to an earlier epoch
//! and are void. In the paper the node instead copies the latest primary's state and continues in the same view. Then
//! its old messages may still count, which Michael et al. (*Recovering Shared Objects Without Stable Storage*, DISC
//! 2017) show to break such protocols. An epoch costs more but is easier to get right, and disks are seldom lost.

use std::collections::BTreeMap;

use super::defects;
use super::disk_waits::Deferred;
use super::message::{Body, Condition};
use super::node::{Effects, ReplicaState, Viewstamped};
use super::wal_record::Record;
use crate::config::NodeId;

/// What a node with an empty disk knows.
#[derive(Debug)]
pub(super) struct Unstarted {
    /// Names this incarnation.
    nonce: u64,
    /// Whether the node has written down that the cluster is new.
    founded: bool,
    /// Whether that is at least being written.
    founding: bool,
    /// The last reported state of each other replica.
    heard: BTreeMap<NodeId, Condition>,
}

impl Unstarted {
    pub(super) fn new(nonce: u64, founded: bool) -> Unstarted {
        Unstarted {
            nonce,
            founded,
            founding: founded,
            heard: BTreeMap::new(),
        }
    }
}

impl Viewstamped {
    pub(super) fn begin_unstarted(&mut self, effects: &mut Effects) {
        if self.group.contains(self.config.me) {
            self.ask_all(effects);
            self.consider_starting(effects);
        } else {
            // It was started to join, and waits to be contacted.
            self.wait_for_vote(effects);
        }
    }

    pub(super) fn tick_unstarted(&mut self, effects: &mut Effects) {
        if self.is_heartbeat() {
            self.ask_all(effects);
        }
    }

    fn ask_all(&mut self, effects: &mut Effects) {
        let ReplicaState::Unstarted(unstarted) = &self.state else {
            return;
        };
        let nonce = unstarted.nonce;
        for peer in self.others() {
            self.send(peer, Body::Recovery { nonce, waits: false }, effects);
        }
    }

    /// Reports how far this node has started, once that is durable. If the sender waits for a vote, proposes to give it
    /// one.
    pub(super) fn answer_recovery(&mut self, from: NodeId, nonce: u64, waits: bool, effects: &mut Effects) {
        let condition = match &self.state {
            ReplicaState::Unstarted(unstarted) if unstarted.founded => Condition::Founded,
            ReplicaState::Unstarted(_) => Condition::Empty,
            _ => Condition::Started,
        };
        if waits {
            self.readmit(from, nonce, effects);
        } else {
            self.send_when_durable(from, Body::RecoveryResponse { nonce, condition }, effects);
        }
    }

    pub(super) fn handle_condition(
        &mut self,
        from: NodeId,
        nonce: u64,
        condition: Condition,
        effects: &mut Effects,
    ) {
        let ReplicaState::Unstarted(unstarted) = &mut self.state else {
            return;
        };
        if nonce == unstarted.nonce {
            unstarted.heard.insert(from, condition);
            self.consider_starting(effects);
        }
    }

    fn consider_starting(&mut self, effects: &mut Effects) {
        let others = self.others();
        let ReplicaState::Unstarted(unstarted) = &mut self.state else {
            return;
        };
        let least = |condition| {
            others
                .iter()
                .all(|other| unstarted.heard.get(other) >= Some(&condition))
        };
        let all_founded = least(Condition::Founded);
        let all_heard = least(Condition::Empty);
        let any_started = unstarted.heard.values().any(|&heard| heard == Condition::Started);
        if unstarted.founded {
            if any_started || all_founded {
                self.start(effects);
            }
        } else if any_started {
            self.wait_for_vote(effects);
        } else if all_heard && !unstarted.founding {
            unstarted.founding = true;
            self.disk.persist(&Record::Founded, effects);
            self.when_durable(Deferred::Founded, effects);
        }
    }

    pub(super) fn note_founded(&mut self, effects: &mut Effects) {
        if let ReplicaState::Unstarted(unstarted) = &mut self.state {
            unstarted.founded = true;
            self.ask_all(effects);
            self.consider_starting(effects);
        }
    }

    /// Notes that other nodes act as replicas, so the cluster has started. Returns whether this node has now started too.
    pub(super) fn learn_that_others_started(&mut self, effects: &mut Effects) -> bool {
        match &self.state {
            ReplicaState::Unstarted(unstarted) if unstarted.founded => self.start(effects),
            ReplicaState::Unstarted(unstarted) if unstarted.founding => return false,
            _ => self.wait_for_vote(effects),
        }
        true
    }

    /// The first view of the first epoch begins, with an empty log. From here on this node answers that it
    /// has started, and that is durable first.
    fn start(&mut self, effects: &mut Effects) {
        self.view_unsaved = true;
        self.reset_election_timer();
        self.take_part_in_view(effects);
    }

    /// Becomes a learner, until an epoch begins that gives this incarnation of it a vote.
    fn wait_for_vote(&mut self, effects: &mut Effects) {
        if self.config.has(&defects::RECOVERY_WITHOUT_NONCE) && self.group.contains(self.config.me) {
            return self.start(effects);
        }
        if let ReplicaState::Unstarted(unstarted) = &self.state {
            self.nonce = Some(unstarted.nonce);
            self.disk.persist(&Record::Waits(self.nonce), effects);
            self.state = ReplicaState::Backup;
        }
    }

    /// A member that waits for a vote asks for it.
    pub(super) fn tick_recovery(&mut self, effects: &mut Effects) {
        if let Some(nonce) = self.nonce
            && self.is_heartbeat()
            && self.group.contains(self.config.me)
        {
            for peer in self.others() {
                self.send(peer, Body::Recovery { nonce, waits: true }, effects);
            }
        }
    }
}
