//! Drives raft-rs: stores, sends and applies what it asks for, and traces that.

use std::collections::BTreeMap;
use std::hash::{BuildHasher, RandomState};
use std::time::{Duration, Instant};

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

/// The library does not say when it drops a read, so each is given up after this time.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// It waits for the leader to confirm an index, and then for the state to reach it.
struct Read {
    request: Request,
    command: Vec<u8>,
    trace_id: u64,
    began: Instant,
    index: Option<u64>,
}

pub struct Node<'a> {
    pub raw: RawNode<Store>,
    pub state: State,
    /// Those of the state. The library takes those of a leader's snapshot sooner.
    pub members: ConfState,
    pub snapshots_installed: u64,
    settings: &'a Settings,
    /// Committed entries, which wait for the next round.
    unapplied: Vec<Entry>,
    /// By their contexts.
    reads: BTreeMap<Vec<u8>, Read>,
    peers: Peers,
    trace: Trace,
    /// The requests that wait for an entry, by its index and term.
    waiting: BTreeMap<(u64, u64), Request>,
    /// The request whose change is applied, until its joint consensus is over.
    changing: Option<Request>,
}

impl<'a> Node<'a> {
    pub fn start(settings: &'a Settings) -> Result<Self> {
        let id = ids::claim(settings)?;
        let mut founders = ConfState::default();
        if !settings.joins {
            founders.voters = settings.peers.keys().copied().chain([id]).collect();
        }
        let store = Store::open(settings.data.join("log"), founders)?;
        let state = State::restore(store.newest_snapshot())?;
        let members = store.initial_state()?.conf_state;
        let config = Config {
            id,
            applied: state.applied,
            ..settings.config.clone()
        };
        let raw = RawNode::new(&config, store, &logger::logger())?;
        Ok(Self {
            trace: Trace::start(&raw),
            raw,
            state,
            members,
            snapshots_installed: 0,
            settings,
            unapplied: Vec::new(),
            reads: BTreeMap::new(),
            peers: Peers::new(&settings.peers),
            waiting: BTreeMap::new(),
            changing: None,
        })
    }

    pub fn leads(&self) -> bool {
        self.raw.raft.state == StateRole::Leader
    }

    pub fn has_unapplied(&self) -> bool {
        !self.unapplied.is_empty()
    }

    pub fn step(&mut self, message: Message) {
        // The library does not check whether a message is meant for an earlier id at this address.
        // A removed node may not know of its removal, and would disturb the others with its elections.
        let is_shunned = self.settings.guards && self.state.retired.contains(&message.from);
        if message.to == self.raw.raft.id && !is_shunned {
            // The library refuses responses from nodes that it does not know, which does no harm.
            let _ = self.raw.step(message);
        }
    }

    pub fn propose(&mut self, request: Request, command: Vec<u8>) {
        let proposed = self.raw.propose(Vec::new(), command);
        self.wait(request, proposed);
    }

    pub fn read(&mut self, request: Request, command: Vec<u8>) {
        if self.raw.raft.leader_id == raft::INVALID_ID {
            return request.answer(421, "no leader is known");
        }
        // No other read of any node may have the same context.
        let context = RandomState::new().hash_one(()).to_le_bytes().to_vec();
        let read = Read {
            request,
            command,
            trace_id: self.trace.reading(),
            began: Instant::now(),
            index: None,
        };
        self.reads.insert(context.clone(), read);
        self.raw.read_index(context);
    }

    fn answer_reads(&mut self) -> Result<()> {
        let applied = self.state.applied;
        for (_, read) in self
            .reads
            .extract_if(.., |_, it| it.index.is_some_and(|it| it <= applied))
        {
            self.trace.serving(&self.raw, read.trace_id, applied);
            read.request.answer(200, self.state.execute(&read.command)?);
        }
        self.reads.retain(|_, it| it.began.elapsed() < READ_TIMEOUT);
        Ok(())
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
        self.apply_all()?;
        while self.raw.has_ready() {
            let mut ready = self.raw.ready();
            self.trace.ready(&self.raw, &ready);
            // A leader may send while it writes, but only in a term that it has stored. A sole voter wins
            // before that, and after a crash it could send its learners other entries in the same term.
            if !self.settings.term_first
                || self.raw.store().initial_state()?.hard_state.term == self.raw.raft.term
            {
                self.send(ready.take_messages());
            }
            let has_snapshot = !ready.snapshot().is_empty();
            self.store(&mut ready)?;
            self.trace.stored(ready.number());
            self.send(ready.take_messages());
            self.send(ready.take_persisted_messages());
            for confirmed in ready.take_read_states() {
                if let Some(read) = self.reads.get_mut(&confirmed.request_ctx) {
                    read.index.get_or_insert(confirmed.index);
                }
            }
            self.unapplied.extend(ready.take_committed_entries());
            let mut light = self.raw.advance_append(ready);
            self.trace.advanced(&self.raw);
            // A campaign reads the log from the applied index on, and panics if a snapshot has replaced that.
            if has_snapshot {
                self.raw.advance_apply_to(self.state.applied);
            }
            self.send(light.take_messages());
            self.unapplied.extend(light.take_committed_entries());
            if !self.settings.overlap {
                self.apply_all()?;
            }
        }
        self.answer_reads()?;
        if self.state.applied - self.raw.store().snapshot_index() >= self.settings.snapshot_interval {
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
            self.members = ready.snapshot().get_metadata().get_conf_state().clone();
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

    fn apply_all(&mut self) -> Result<()> {
        for entry in std::mem::take(&mut self.unapplied) {
            self.apply(&entry)?;
        }
        self.raw.advance_apply_to(self.state.applied);
        // The library lets a removed leader go on with its heartbeats, which prevent an election.
        if self.settings.guards && self.leads() && !self.raw.raft.promotable() {
            let term = self.raw.raft.term;
            self.raw.raft.become_follower(term, raft::INVALID_ID);
        }
        Ok(())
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
        if self.settings.store_commit {
            self.raw.mut_store().commit(entry.index)?;
        }
        let members = self
            .raw
            .apply_conf_change(&ConfChangeV2::parse_from_bytes(&entry.data)?)?;
        self.trace.members(entry, &members);
        let all = |it: &ConfState| [&it.voters[..], &it.voters_outgoing, &it.learners].concat();
        let (before, now) = (
            all(&std::mem::replace(&mut self.members, members)),
            all(&self.members),
        );
        self.state
            .retired
            .extend(before.iter().filter(|it| !now.contains(it)));
        // The log may be cut only as far as the library knows it to be applied.
        self.raw.advance_apply_to(entry.index);
        // A new node can learn the founders only from a snapshot, and takes only one that names it.
        if now.iter().any(|it| !before.contains(it)) {
            self.take_snapshot()?;
        }
        if let Some(request) = self.changing.take_if(|_| self.members.voters_outgoing.is_empty()) {
            request.answer(200, "");
        }
        Ok(())
    }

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
        metadata.set_conf_state(self.members.clone());
        self.raw.mut_store().compact(snapshot.clone())?;
        self.trace.compacted(snapshot.get_metadata(), index + 1);
        Ok(())
    }
}
