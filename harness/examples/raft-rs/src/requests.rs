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
            Call::Voter(id) if !is_voter(id) => self.propose_change(request, &[call]),
            Call::Learner(id) if !is_member(id) => self.propose_change(request, &[call]),
            Call::Demote(id) if is_voter(id) => self.propose_change(request, &[call]),
            Call::Remove(id) if is_member(id) => self.propose_change(request, &[call]),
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

    /// The library makes several changes through joint consensus.
    pub fn change_several(&mut self, request: RequestId, changes: &[Call]) {
        let members = &self.state.members;
        let mut voters = members.voters.clone();
        for (kind, id) in changes.iter().filter_map(single) {
            voters.retain(|it| *it != id);
            voters.extend((kind == ConfChangeType::AddNode).then_some(id));
        }
        let has_retired = changes
            .iter()
            .filter_map(single)
            .any(|it| self.state.retired.contains(&it.1));
        if !self.leads() || self.raw.raft.has_pending_conf() || !members.voters_outgoing.is_empty() {
            self.refuse(request, "this node does not lead, or another change is under way");
        } else if voters.is_empty() || has_retired {
            self.refuse(request, "a voter must stay, and no removed node may return");
        } else {
            self.propose_change(request, changes);
        }
    }

    fn propose_change(&mut self, request: RequestId, changes: &[Call]) {
        let mut change = ConfChangeV2::default();
        for (change_type, node_id) in changes.iter().filter_map(single) {
            change.changes.push(ConfChangeSingle {
                change_type,
                node_id,
                ..Default::default()
            });
        }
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

fn single(call: &Call) -> Option<(ConfChangeType, u64)> {
    match *call {
        Call::Voter(id) => Some((ConfChangeType::AddNode, id)),
        Call::Learner(id) | Call::Demote(id) => Some((ConfChangeType::AddLearnerNode, id)),
        Call::Remove(id) => Some((ConfChangeType::RemoveNode, id)),
        _ => None,
    }
}
