//! Drives raft-rs: stores, sends and applies what it asks for, and traces that.

use std::collections::BTreeMap;

use partita_raft_rs::Trace;
use protobuf::Message as _;
use raft::StateRole;
use raft::prelude::*;

use crate::http::Request;
use crate::network::Peers;
use crate::settings::Settings;
use crate::state::State;
use crate::store::Store;
use crate::{Result, ids, logger};

pub struct Node {
    pub raw: RawNode<Store>,
    pub state: State,
    pub snapshots_installed: u64,
    snapshot_interval: u64,
    peers: Peers,
    trace: Trace,
    /// The requests that wait for an entry, by its index and term.
    waiting: BTreeMap<(u64, u64), Request>,
    /// The request whose change is applied, until its joint consensus is over.
    changing: Option<Request>,
}

impl Node {
    pub fn start(settings: &Settings) -> Result<Self> {
        let id = ids::claim(settings)?;
        let mut founders = ConfState::default();
        if !settings.joins {
            founders.voters = settings.peers.keys().copied().chain([id]).collect();
        }
        let store = Store::open(settings.data.join("log"), founders)?;
        let state = State::restore(store.newest_snapshot())?;
        let config = Config {
            // Elections begin after 250 to 500 ms.
            election_tick: 10,
            heartbeat_tick: 2,
            check_quorum: true,
            pre_vote: settings.pre_vote,
            max_size_per_msg: settings.batch_bytes,
            applied: state.applied,
            ..Config::new(id)
        };
        let raw = RawNode::new(&config, store, &logger::logger())?;
        Ok(Self {
            trace: Trace::start(&raw),
            raw,
            state,
            snapshots_installed: 0,
            snapshot_interval: settings.snapshot_interval,
            peers: Peers::new(&settings.peers),
            waiting: BTreeMap::new(),
            changing: None,
        })
    }

    pub fn leads(&self) -> bool {
        self.raw.raft.state == StateRole::Leader
    }

    pub fn members(&self) -> ConfState {
        self.raw.raft.prs().conf().to_conf_state()
    }

    pub fn step(&mut self, message: Message) {
        // The library does not check whether a message is meant for an earlier id at this address.
        // A removed node may not know of its removal, and would disturb the others with its elections.
        if message.to == self.raw.raft.id && !self.state.retired.contains(&message.from) {
            // The library refuses responses from nodes that it does not know, which does no harm.
            let _ = self.raw.step(message);
        }
    }

    pub fn propose(&mut self, request: Request, command: Vec<u8>) {
        let proposed = self.raw.propose(Vec::new(), command);
        self.wait(request, proposed);
    }

    pub fn propose_change(&mut self, request: Request, change: ConfChangeV2) {
        let proposed = self.raw.propose_conf_change(Vec::new(), change);
        self.wait(request, proposed);
    }

    fn wait(&mut self, request: Request, proposed: raft::Result<()>) {
        if let Err(error) = proposed {
            return request.answer(409, error);
        }
        let raft = &self.raw.raft;
        self.waiting
            .insert((raft.raft_log.last_index(), raft.term), request);
    }

    pub fn handle_ready(&mut self) -> Result<()> {
        while self.raw.has_ready() {
            let mut ready = self.raw.ready();
            self.trace.ready(&self.raw, &ready);
            // A leader may send while it writes, but only in a term that it has stored. A sole voter wins
            // before that, and after a crash it could send its learners other entries in the same term.
            if self.raw.store().initial_state()?.hard_state.term == self.raw.raft.term {
                self.send(ready.take_messages());
            }
            self.store(&mut ready)?;
            self.trace.stored(ready.number());
            self.send(ready.take_messages());
            self.send(ready.take_persisted_messages());
            let committed = ready.take_committed_entries();
            let mut light = self.raw.advance_append(ready);
            self.trace.advanced(&self.raw);
            self.send(light.take_messages());
            for entry in committed.iter().chain(light.committed_entries()) {
                self.apply(entry)?;
            }
            self.raw.advance_apply();
            // The library lets a removed leader go on with its heartbeats, which prevent an election.
            if self.leads() && !self.raw.raft.promotable() {
                let term = self.raw.raft.term;
                self.raw.raft.become_follower(term, raft::INVALID_ID);
            }
        }
        if self.state.applied - self.raw.store().snapshot_index() >= self.snapshot_interval {
            self.take_snapshot()?;
        }
        if !self.leads() {
            self.waiting.clear();
            self.changing = None;
        }
        Ok(())
    }

    fn store(&mut self, ready: &mut Ready) -> Result<()> {
        let (hard_state, entries) = (self.raw.raft.hard_state(), ready.take_entries());
        let store = self.raw.mut_store();
        if !ready.snapshot().is_empty() {
            store.replace(ready.snapshot().clone(), hard_state, entries)?;
            self.state = State::restore(ready.snapshot())?;
            self.snapshots_installed += 1;
        } else if ready.must_sync() {
            store.append(hard_state, entries)?;
        }
        Ok(())
    }

    fn send(&mut self, messages: Vec<Message>) {
        for message in messages {
            self.trace.send(&message);
            if message.msg_type == MessageType::MsgSnapshot {
                // The leader then probes the follower, and so finds out if the snapshot was lost.
                self.raw.report_snapshot(message.to, SnapshotStatus::Finish);
            }
            self.peers.send(message);
        }
    }

    fn apply(&mut self, entry: &Entry) -> Result<()> {
        let is_change = entry.entry_type == EntryType::EntryConfChangeV2;
        let mut answer = String::new();
        if !is_change && !entry.data.is_empty() {
            answer = self.state.execute(&entry.data)?;
        }
        self.trace
            .applied(entry, self.state.applied, Some(self.state.checksum));
        self.state.applied = entry.index;
        let request = self.waiting.remove(&(entry.index, entry.term));
        if is_change {
            self.changing = request.or(self.changing.take());
            self.change_members(entry)?;
        } else if let Some(request) = request {
            request.answer(200, answer);
        }
        Ok(())
    }

    fn change_members(&mut self, entry: &Entry) -> Result<()> {
        // A restart must not take the node back to members that it has left behind.
        self.raw.mut_store().commit(entry.index)?;
        let before = self.members();
        let members = self
            .raw
            .apply_conf_change(&ConfChangeV2::parse_from_bytes(&entry.data)?)?;
        self.trace.members(entry, &members);
        for id in [before.voters, before.voters_outgoing, before.learners].concat() {
            if self.raw.raft.prs().get(id).is_none() {
                self.state.retired.insert(id);
            }
        }
        // The log may be cut only as far as the library knows it to be applied.
        self.raw.advance_apply_to(entry.index);
        // A new node can learn the founders only from a snapshot, and takes only one that names it.
        self.take_snapshot()?;
        if let Some(request) = self.changing.take_if(|_| members.voters_outgoing.is_empty()) {
            request.answer(200, "");
        }
        Ok(())
    }

    /// A snapshot from a leader must be stored first, since it changes the members as soon as it arrives.
    pub fn take_snapshot(&mut self) -> Result<()> {
        let index = self.state.applied;
        if index == self.raw.store().snapshot_index() {
            return Ok(());
        }
        let mut snapshot = Snapshot::default();
        snapshot.set_data(self.state.capture()?.into());
        self.trace.captured(index, Some(self.state.checksum));
        let metadata = snapshot.mut_metadata();
        metadata.index = index;
        metadata.term = self.raw.store().term(index)?;
        metadata.set_conf_state(self.members());
        self.raw.mut_store().compact(snapshot.clone())?;
        self.trace.compacted(snapshot.get_metadata(), index + 1);
        Ok(())
    }
}
