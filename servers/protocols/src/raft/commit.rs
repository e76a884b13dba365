//! When an entry is committed, and how it is applied.

use super::defects;
use super::message::Message;
use super::node::{Raft, Role};
use crate::protocol::{Effect, RequestId};

impl Raft {
    /// The leader's rule: an entry is committed once a majority holds it durably and it is of the leader's
    /// own term. Counting copies of an earlier term's entry proves nothing, as a leader with other entries
    /// may still be elected (paper 5.4.2 and figure 8); such entries are committed by the first of this term
    /// that follows them.
    pub(super) fn advance_commit(&mut self, effects: &mut Vec<Effect<Message>>) {
        let Role::Leader(leadership) = &self.role else {
            return;
        };
        let own = self.disk.durable_index();
        let me = self.config.me;
        let held_by = |node| if node == me { own } else { leadership.matched(node) };
        let members = self.members.deciding(&self.config);
        let held = members.reached_by_majority(held_by);
        let held = self.config.bug(&defects::EARLY_ACKS, held, || own);
        let held = self.config.bug(&defects::VOTING_LEARNERS, held, || {
            defects::reached_with_learners(leadership, own, members.voters().len())
        });
        let of_this_term = self.log.term_at(held) == Some(self.term);
        let of_this_term = self.config.bug(&defects::OLD_TERM_COMMITS, of_this_term, || true);
        if held > self.commit && of_this_term {
            self.learn_commit(held, effects);
            self.advance_change(effects);
            // The first commit of a term lets waiting reads begin.
            self.begin_read_round(effects);
        }
    }

    /// Entries up to here are committed: they are applied, in order, once.
    pub(super) fn learn_commit(&mut self, commit: u64, effects: &mut Vec<Effect<Message>>) {
        self.commit = self.commit.max(commit);
        while self.applied < self.commit {
            let index = self.applied + 1;
            let Some(entry) = self.log.entry(index) else {
                return;
            };
            self.applied = index;
            let command = entry.command().cloned();
            effects.push(Effect::Apply {
                index,
                command,
                request: self.take_request(index),
            });
        }
        self.consider_snapshot(effects);
    }

    /// The request of the client that proposed the entry here, in this term.
    fn take_request(&mut self, index: u64) -> Option<RequestId> {
        let Role::Leader(leadership) = &mut self.role else {
            return None;
        };
        let (_, request) = leadership
            .proposed
            .pop_front_if(|(proposed, _)| *proposed == index)?;
        Some(request)
    }
}
