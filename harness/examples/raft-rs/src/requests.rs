//! Decides what each request of a client means.

use partita_host::{Answer, Call, Lists, RequestId};
use raft::prelude::{ConfChangeSingle, ConfChangeTransition, ConfChangeType, ConfChangeV2};

use crate::node::Replica;

impl Replica {
    pub fn handle(&mut self, request: RequestId, call: Call) {
        let members = &self.state.members;
        let is_voter = |id| members.voters.contains(&id);
        let is_member = |id| is_voter(id) || members.learners.contains(&id);
        match call {
            Call::Snapshot => {
                self.take_snapshot();
                self.io.answer(request, Answer::Ok);
            }
            Call::Read { key } if self.settings.reads_by_index => self.read(request, key),
            _ if !self.leads() => self.refuse(request, "this node does not lead"),
            Call::Read { key } => self.propose(request, Lists::read_command(&key)),
            Call::Append { key, value } => self.propose(request, Lists::append_command(&key, &value)),
            Call::Transfer(id) if is_voter(id) => {
                self.raw.transfer_leader(id);
                self.io.answer(request, Answer::Ok);
            }
            Call::Transfer(_) => self.refuse(request, "that node is no voter"),
            Call::Remove(id) | Call::Demote(id) if members.voters == [id] => {
                self.refuse(request, "the last voter must stay");
            }
            Call::Voter(id) | Call::Learner(id) if self.state.retired.contains(&id) => {
                self.refuse(request, "that node was removed, and has no new id yet");
            }
            _ if self.raw.raft.has_pending_conf() || !members.voters_outgoing.is_empty() => {
                self.refuse(request, "another change is under way");
            }
            Call::Voter(id) if !is_voter(id) => self.change(request, ConfChangeType::AddNode, id),
            Call::Learner(id) if !is_member(id) => self.change(request, ConfChangeType::AddLearnerNode, id),
            Call::Demote(id) if is_voter(id) => self.change(request, ConfChangeType::AddLearnerNode, id),
            Call::Remove(id) if is_member(id) => self.change(request, ConfChangeType::RemoveNode, id),
            // Nothing needs to change. A deposed leader may know outdated members, but it can't commit this empty entry.
            Call::Voter(_) | Call::Learner(_) | Call::Demote(_) | Call::Remove(_) => {
                self.propose(request, Vec::new())
            }
        }
    }

    pub fn refuse(&self, request: RequestId, reason: impl ToString) {
        self.io.answer(request, Answer::fail(reason));
    }

    fn propose(&mut self, request: RequestId, command: Vec<u8>) {
        let proposed = self.raw.propose(Vec::new(), command);
        self.wait(request, proposed);
    }

    fn change(&mut self, request: RequestId, change_type: ConfChangeType, node_id: u64) {
        let mut change = ConfChangeV2::default();
        change.changes.push(ConfChangeSingle {
            change_type,
            node_id,
            ..Default::default()
        });
        if self.settings.joint {
            change.transition = ConfChangeTransition::Implicit;
        }
        let proposed = self.raw.propose_conf_change(Vec::new(), change);
        self.wait(request, proposed);
    }

    fn wait(&mut self, request: RequestId, proposed: raft::Result<()>) {
        if let Err(error) = proposed {
            return self.refuse(request, error);
        }
        let raft = &self.raw.raft;
        self.waiting
            .insert((raft.raft_log.last_index(), raft.term), request);
    }

    /// Answers the waiting requests as unknown, since another leader may still commit their entries.
    pub fn abandon_requests(&mut self) {
        let waiting = std::mem::take(&mut self.waiting).into_values();
        for request in waiting.chain(self.changing.take()) {
            self.io.answer(request, Answer::Unknown);
        }
    }
}
