//! Drives raft-rs: gives it each input, and describes its state.

use std::collections::{BTreeMap, VecDeque};

use partita_host::{Answer, Call, Input, Io, Node, RequestId, Role, Status, WriteId};
use partita_raft_rs::Trace;
use protobuf::Message as _;
use raft::StateRole;
use raft::prelude::{Entry, Message, MessageType, RawNode};

use crate::logger::logger;
use crate::reads::Reads;
use crate::ready::Unpersisted;
use crate::settings::{self, Settings};
use crate::state::State;
use crate::store::Store;
use crate::timer::Timer;

pub struct Replica {
    pub io: Io,
    pub settings: Settings,
    pub raw: RawNode<Store>,
    pub trace: Trace,
    pub state: State,
    pub ticks: u64,
    pub reads: Reads,
    /// The requests that wait for an entry, by its index and term.
    pub waiting: BTreeMap<(u64, u64), RequestId>,
    /// The request whose change is applied, until its joint consensus is over.
    pub changing: Option<RequestId>,
    /// With `writes=async`, the oldest comes first.
    pub unpersisted: VecDeque<Unpersisted>,
    pub stored_term: u64,
    /// The committed entries that the library has handed out.
    pub unapplied: Vec<Entry>,
    /// With `overlap`, they wait for this delay.
    pub apply_delay: Option<WriteId>,
    pub snapshots_installed: u64,
    timer: Timer,
}

impl Node for Replica {
    const COMMANDS: &[&str] = &[
        "voter", "learner", "demote", "remove", "change", "transfer", "snapshot", "run",
    ];

    fn start(io: Io) -> Self {
        let store = Store::open(io.clone()).expect("the records are this server's");
        let state = State::restore(store.newest_snapshot());
        let config = settings::config(&io, state.applied);
        let raw = RawNode::new(&config, store, &logger(&io)).expect("the options and members are valid");
        let sink = io.clone();
        Self {
            settings: Settings::new(&io),
            trace: Trace::start_with(io.name(), move |line| sink.trace_line(line), &raw),
            stored_term: raw.raft.term,
            io,
            raw,
            state,
            ticks: 0,
            reads: Reads::new(),
            waiting: BTreeMap::new(),
            changing: None,
            unpersisted: VecDeque::new(),
            unapplied: Vec::new(),
            apply_delay: None,
            timer: Timer::default(),
            snapshots_installed: 0,
        }
    }

    fn step(&mut self, inputs: Vec<Input>) {
        for input in inputs {
            match input {
                Input::Tick => {
                    self.ticks += 1;
                    self.timer.tick(&mut self.raw, &self.io);
                }
                Input::Message { bytes, .. } => self.receive(&bytes),
                Input::Request(request, call) => self.handle(request, call),
                Input::Stored(write) if self.apply_delay == Some(write) => {
                    self.apply_delay = None;
                    self.apply_all();
                }
                Input::Stored(write) => self.persisted(Some(write)),
                Input::Reconnected(_) => {}
            }
        }
        while self.raw.has_ready() {
            self.handle_ready();
        }
        self.answer_reads();
        let store = self.raw.store();
        let is_wanted =
            (store.snapshot_index() + 1..=self.state.applied).contains(&store.wanted_snapshot.get());
        if is_wanted || self.state.applied - store.snapshot_index() >= self.settings.snapshot_interval {
            self.take_snapshot();
        }
        if !self.leads() {
            self.abandon_requests();
        }
    }

    fn act(&mut self, action: &str, other: u64) -> Answer {
        match action {
            "request-snapshot" => {
                return self
                    .raw
                    .request_snapshot()
                    .map_or_else(Answer::fail, |()| Answer::Ok);
            }
            "campaign" if self.raw.raft.promotable() => self.raw.campaign().expect("any voter may campaign"),
            "ping" => self.raw.ping(),
            "report-unreachable" => self.raw.report_unreachable(other),
            // A follower forwards it, and `other` may be a learner or no member.
            "hand-over" => self.raw.transfer_leader(other),
            _ => return Answer::fail("this node can't do that"),
        }
        Answer::Ok
    }

    fn change(&mut self, request: RequestId, changes: Vec<Call>) {
        self.change_several(request, &changes);
    }

    fn status(&self) -> Status {
        let (raft, members) = (&self.raw.raft, &self.state.members);
        let mut voters = [&members.voters[..], &members.voters_outgoing].concat();
        voters.sort_unstable();
        voters.dedup();
        Status {
            role: match raft.state {
                StateRole::Leader => Role::Leader,
                StateRole::Candidate | StateRole::PreCandidate => Role::Candidate,
                StateRole::Follower => Role::Follower,
            },
            leader: Some(raft.leader_id).filter(|id| *id != raft::INVALID_ID),
            term: raft.term,
            applied: self.state.applied,
            checksum: self.state.lists.checksum(),
            voters,
            learners: members.learners.clone(),
            snapshot: self.raw.store().snapshot_index(),
            installed: self.snapshots_installed,
        }
    }
}

impl Replica {
    pub fn leads(&self) -> bool {
        self.raw.raft.state == StateRole::Leader
    }

    fn receive(&mut self, bytes: &[u8]) {
        let message = Message::parse_from_bytes(bytes).expect("a peer sends only messages");
        // The library takes a snapshot's members at once, and would then apply an older change to those.
        if self.settings.apply_first && message.msg_type == MessageType::MsgSnapshot {
            self.apply_all();
        }
        // A removed node may not know of its removal, and would disturb the others with its elections.
        if !(self.settings.guards && self.state.retired.contains(&message.from)) {
            // The library refuses responses from nodes that it does not know, which does no harm.
            let _ = self.raw.step(message);
        }
    }
}
