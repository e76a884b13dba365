//! Applies committed entries to the state, and takes snapshots of it.

use partita_host::Answer;
use protobuf::Message as _;
use raft::prelude::{ConfChangeV2, ConfState, Entry, EntryType, Storage};

use crate::node::Replica;

impl Replica {
    pub fn apply_all(&mut self) {
        for entry in std::mem::take(&mut self.unapplied) {
            self.apply(&entry);
        }
        self.raw.advance_apply_to(self.state.applied);
        // The library lets a removed leader go on with its heartbeats, which prevent an election.
        if self.settings.guards && self.leads() && !self.raw.raft.promotable() {
            let term = self.raw.raft.term;
            self.raw.raft.become_follower(term, raft::INVALID_ID);
        }
    }

    fn apply(&mut self, entry: &Entry) {
        let is_change = entry.entry_type == EntryType::EntryConfChangeV2;
        let mut answer = Answer::Ok;
        if !is_change && !entry.data.is_empty() {
            answer = self.state.lists.apply(&entry.data);
        }
        self.trace
            .applied(entry, self.state.applied, Some(self.state.lists.checksum()));
        self.state.applied = entry.index;
        let request = self.waiting.remove(&(entry.index, entry.term));
        if is_change {
            self.changing = request.or(self.changing);
            self.change_members(entry);
        } else if let Some(request) = request {
            self.io.answer(request, answer);
        }
    }

    fn change_members(&mut self, entry: &Entry) {
        // A restart must not take the node back to members that it has left behind.
        if self.settings.store_commit
            && let Some(write) = self.raw.mut_store().commit(entry.index)
        {
            self.wait_for(write);
        }
        let change = ConfChangeV2::parse_from_bytes(&entry.data).expect("the entry has a change");
        let members = self
            .raw
            .apply_conf_change(&change)
            .expect("a committed change fits the members");
        self.trace.members(entry, &members);
        let (before, now) = (ids(&self.state.members), ids(&members));
        self.state.members = members;
        self.state
            .retired
            .extend(before.iter().filter(|it| !now.contains(it)));
        // The log may be cut only as far as the library knows it to be applied.
        self.raw.advance_apply_to(entry.index);
        // A new node can learn the founders only from a snapshot, and takes only one that names it.
        if now.iter().any(|it| !before.contains(it)) {
            self.take_snapshot();
        }
        if let Some(request) = self
            .changing
            .take_if(|_| self.state.members.voters_outgoing.is_empty())
        {
            self.io.answer(request, Answer::Ok);
        }
    }

    pub fn take_snapshot(&mut self) {
        let index = self.state.applied;
        if index == self.raw.store().snapshot_index() {
            return;
        }
        let term = self.raw.store().term(index).expect("an applied entry is stored");
        let snapshot = self.state.capture(term);
        self.trace.captured(index, Some(self.state.lists.checksum()));
        let write = self.raw.mut_store().compact(snapshot);
        self.wait_for(write);
        self.trace
            .compacted(self.raw.store().newest_snapshot().get_metadata(), index + 1);
    }
}

fn ids(members: &ConfState) -> Vec<u64> {
    [&members.voters[..], &members.voters_outgoing, &members.learners].concat()
}
