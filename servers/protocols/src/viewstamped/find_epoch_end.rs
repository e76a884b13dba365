//! Finding the last operation of an epoch when no replica knows that it was committed.
//!
//! A replica that hears of a later epoch leaves its own, and asks others what was committed in it. But the old primary
//! may be the only one that knew the reconfiguration to be committed, and may crash before that is on its disk, or for
//! good. Then the replicas ask each other forever, and no view change helps, because they have no vote in either epoch.
//!
//! They do know that *some* reconfiguration was committed, so f + 1 of the old group hold it. As in a view change, the
//! best log of any f + 1 has it too, as its last entry. So replicas that get no answer exchange the ranks of their
//! logs, and the one with the best of f + 1 commits its whole log.

use super::message::Body;
use super::node::{Effects, Viewstamped};
use super::view::View;
use crate::config::NodeId;

impl Viewstamped {
    /// Whether it voted in an epoch that is over, and has not learned that epoch's last operation.
    fn is_left_behind(&self) -> bool {
        self.nonce.is_none()
            && self.group.epoch < self.view.epoch
            && self.group.epoch == self.normal_view.epoch
            && self.group.contains(self.config.me)
    }

    /// Tells the old group how good its log is, if state transfer has not helped for long.
    pub(super) fn send_old_log(&mut self, effects: &mut Effects) {
        if !self.is_left_behind() || self.election_elapsed < self.election_timeout {
            return;
        }
        let (normal_view, op) = (self.normal_view, self.log.last().op);
        for peer in self.others() {
            self.send_when_durable(peer, Body::OldLog { normal_view, op }, effects);
        }
    }

    pub(super) fn compare_old_log(&mut self, from: NodeId, rank: (View, u64), effects: &mut Effects) {
        if !self.is_left_behind() || rank.0.epoch != self.group.epoch || !self.group.contains(from) {
            return;
        }
        self.old_logs.insert(from, rank);
        let own = (self.normal_view, self.log.last().op);
        let no_better = self.old_logs.values().filter(|&&other| other <= own).count();
        if no_better + 1 >= self.group.quorum() && self.last_is_reconfiguration().is_some() {
            self.learn_commit(self.log.last().op, effects);
        }
    }
}
