//! What the server does for each request of a client.

use std::collections::{BTreeMap, BTreeSet};

use openraft::{ChangeMembers, EmptyNode, ServerState};
use partita_host::{Answer, Call, Io, Lists, RequestId};

use crate::machine::Machine;
use crate::network::Message;
use crate::trace;
use crate::types::{Raft, encode};

#[derive(Clone)]
pub struct Server {
    io: Io,
    pub raft: Raft,
    pub machine: Machine,
    reads_through_log: bool,
    keeps_leader: bool,
}

impl Server {
    pub fn new(io: Io, raft: Raft, machine: Machine) -> Self {
        Self {
            reads_through_log: io.variable::<String>("reads") == "log",
            keeps_leader: io.is_on("keep_leader"),
            io,
            raft,
            machine,
        }
    }

    pub async fn serve(self, request: RequestId, call: Call) {
        let answer = match call {
            Call::Snapshot => outcome(self.raft.trigger().snapshot().await),
            Call::Read { key } if !self.reads_through_log => self.read(request, &key).await,
            // The library's own refusal, `ForwardToLeader`, also comes for an entry that it has appended and sent.
            _ if self.raft.metrics().borrow().state != ServerState::Leader => Answer::fail("not the leader"),
            Call::Read { key } => self.write(Lists::read_command(&key)).await,
            Call::Append { key, value } => self.write(Lists::append_command(&key, &value)).await,
            _ if self.keeps_leader && self.costs_own_vote(&call) => {
                Answer::fail("the leader must stay a voter")
            }
            Call::Learner(node) => outcome(self.raft.add_learner(node, EmptyNode {}, false).await),
            Call::Voter(node) => self.add_voter(node).await,
            Call::Demote(node) => {
                self.change(ChangeMembers::RemoveVoters([node].into()), true)
                    .await
            }
            Call::Remove(node) => self.remove(node).await,
            Call::Transfer(node) => self.ask_to_stand(node),
        };
        self.io.answer(request, answer);
    }

    pub async fn act(self, action: String) {
        let (trigger, last) = (self.raft.trigger(), self.raft.metrics().borrow().last_log_index);
        // Each fails only if the library has stopped, which the node notices anyway.
        _ = match action.as_str() {
            "campaign" => trigger.elect().await,
            "heartbeat" => trigger.heartbeat().await,
            _ => trigger.purge_log(last.unwrap_or(0)).await,
        };
    }

    /// The library replaces all voters at once, but only with nodes that are members.
    pub async fn change_several(self, request: RequestId, changes: Vec<Call>) {
        let metrics = self.raft.metrics().borrow().clone();
        if metrics.state != ServerState::Leader
            || self.keeps_leader && changes.iter().any(|it| self.costs_own_vote(it))
        {
            return self
                .io
                .answer(request, Answer::fail("not the leader, or not afterwards"));
        }
        let groups = metrics.membership_config.membership().get_joint_config();
        let mut voters = groups.last().cloned().unwrap_or_default();
        for change in &changes {
            match *change {
                Call::Voter(node) => {
                    _ = self.raft.add_learner(node, EmptyNode {}, false).await;
                    voters.insert(node);
                }
                Call::Demote(node) | Call::Remove(node) => drop(voters.remove(&node)),
                _ => {}
            }
        }
        let demotes = changes.iter().any(|it| matches!(it, Call::Demote(_)));
        let answer = self
            .change(ChangeMembers::ReplaceAllVoters(voters), demotes)
            .await;
        self.io.answer(request, answer);
    }

    async fn write(&self, command: Vec<u8>) -> Answer {
        match self.raft.client_write(command).await {
            Ok(response) => response.data.answer.expect("a command has an answer"),
            Err(_) => Answer::Unknown,
        }
    }

    async fn read(&self, request: RequestId, key: &str) -> Answer {
        trace::read(&self.io, request);
        if let Err(error) = self.raft.ensure_linearizable().await {
            return Answer::fail(error);
        }
        let state = self.machine.state();
        trace::serve(&self.io, request, state.applied);
        state.lists.read(key)
    }

    /// Any change also ends a joint consensus that an earlier leader has left, and so drops its old voters.
    fn costs_own_vote(&self, call: &Call) -> bool {
        let id = self.io.id();
        let members = self.raft.metrics().borrow().membership_config.clone();
        let new_voters = members.membership().get_joint_config().last();
        let is_leaving = !new_voters.is_some_and(|voters| voters.contains(&id));
        match *call {
            Call::Demote(node) | Call::Remove(node) => is_leaving || node == id,
            Call::Voter(_) | Call::Learner(_) => is_leaving,
            _ => false,
        }
    }

    async fn add_voter(&self, node: u64) -> Answer {
        let nodes = BTreeMap::from([(node, EmptyNode {})]);
        self.change(ChangeMembers::AddVoters(nodes), true).await
    }

    async fn remove(&self, node: u64) -> Answer {
        let members = self.raft.metrics().borrow().membership_config.clone();
        let nodes = BTreeSet::from([node]);
        if members.voter_ids().any(|voter| voter == node) {
            self.change(ChangeMembers::RemoveVoters(nodes), false).await
        } else {
            self.change(ChangeMembers::RemoveNodes(nodes), false).await
        }
    }

    async fn change(&self, change: ChangeMembers<u64, EmptyNode>, keeps_learners: bool) -> Answer {
        outcome(self.raft.change_membership(change, keeps_learners).await)
    }

    /// OpenRaft 0.9 has no transfer. The nearest thing is to start an election on the other node, which may lose.
    fn ask_to_stand(&self, node: u64) -> Answer {
        if node == self.io.id() {
            return Answer::Ok;
        }
        self.io.send(
            node,
            "Elect",
            encode(&Message::Elect(self.raft.metrics().borrow().vote)),
        );
        Answer::Unknown
    }
}

/// No error is a certain failure, since a change of members has two steps and the first may have been taken.
fn outcome<T, E>(result: Result<T, E>) -> Answer {
    result.map_or(Answer::Unknown, |_| Answer::Ok)
}
