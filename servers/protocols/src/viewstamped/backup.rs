//! A backup in normal operation (section 4.1).

use super::defects;
use super::log::Entry;
use super::message::Body;
use super::node::{Effects, ReplicaState, Viewstamped};
use crate::config::NodeId;

impl Viewstamped {
    /// Takes operations that the primary has given op-numbers to, if all before them are here (section 4.1,
    /// step 4); or else asks for what is missing.
    pub(super) fn accept_prepare(
        &mut self,
        primary: NodeId,
        first: u64,
        entries: Vec<Entry>,
        commit: u64,
        effects: &mut Effects,
    ) {
        self.follow(primary, effects);
        if self.normal_view != self.view {
            self.request_state(primary, effects);
            return;
        }
        if first > self.log.last().op + 1 {
            if self.config.has(&defects::PREPARE_OK_WITH_GAPS) && self.has_vote() {
                let op = first + entries.len() as u64 - 1;
                self.send_when_durable(primary, Body::PrepareOk { op }, effects);
            }
            self.request_state(primary, effects);
            return;
        }
        self.append_in_view(first, entries, effects);
        self.acknowledge(primary, effects);
        let commit = self.config.bug(&defects::COMMIT_ON_PREPARE, commit, || {
            commit.max(self.log.last().op)
        });
        self.learn_commit(commit, effects);
    }

    /// Appends the entries that extend the log. Within a view the log only grows, so overlapping entries are equal.
    pub(super) fn append_in_view(&mut self, first: u64, mut entries: Vec<Entry>, effects: &mut Effects) {
        let known = (self.log.last().op + 1).saturating_sub(first) as usize;
        if known >= entries.len() {
            return;
        }
        entries.drain(..known);
        let first = self.log.last().op + 1;
        self.log.append(entries.iter().cloned());
        self.save_view(effects);
        self.save_entries(first, entries, effects);
    }

    /// Acknowledges all that is in the log, when it is durable.
    pub(super) fn acknowledge(&mut self, primary: NodeId, effects: &mut Effects) {
        if !self.has_vote() {
            return;
        }
        let body = Body::PrepareOk {
            op: self.log.last().op,
        };
        self.send_when_durable(primary, body, effects);
    }

    /// Learns the commit-number, and confirms that no later view is known. The reply is only about the view, so it does
    /// not wait for operations that are being written, and reads don't wait behind writes. Nor does it wait for the
    /// view to be durable: this node has promised nothing in a view that it could forget.
    pub(super) fn accept_commit(
        &mut self,
        primary: NodeId,
        round: u64,
        op: u64,
        commit: u64,
        effects: &mut Effects,
    ) {
        self.follow(primary, effects);
        let view = self.view;
        let normal = self.normal_view == view;
        if normal {
            self.learn_commit(commit, effects);
        }
        if self.view != view {
            // What is committed has begun an epoch, in whose rounds this answer would say too much.
            return;
        }
        if !normal || op > self.log.last().op {
            self.request_state(primary, effects);
        }
        if self.view_unsaved {
            return;
        }
        let body = Body::CommitOk {
            round,
            op: if normal { self.disk.durable_op() } else { 0 },
            nonce: self.nonce,
        };
        // A newcomer is admitted under its nonce, so that must survive a crash. It does once any operation is
        // durable, but while none is committed, the primary waits for none.
        if self.nonce.is_some() && commit == 0 {
            self.send_when_durable(primary, body, effects);
        } else {
            self.send(primary, body, effects);
        }
    }

    /// The sender is the primary of this view, and it has begun.
    pub(super) fn follow(&mut self, primary: NodeId, effects: &mut Effects) {
        assert!(
            !matches!(self.state, ReplicaState::Primary(_)) || self.config.defect.is_some(),
            "{primary} and {} are both the primary of {:?}",
            self.config.me,
            self.view
        );
        if matches!(self.state, ReplicaState::Primary(_)) {
            return;
        }
        if self.leader != Some(primary) {
            self.leader = Some(primary);
            self.reset_election_timer();
        }
        self.election_elapsed = 0;
        self.wanted = None;
        self.note_handed_over(primary, effects);
    }
}
