//! One node: it drives OmniPaxos, applies what that decides, and answers the clients.

use std::collections::BTreeMap;

use omnipaxos::messages::Message;
use omnipaxos::messages::sequence_paxos::PaxosMessage;
use omnipaxos::storage::Snapshot;
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};
use partita_host::{Answer, Call, Input, Io, Lists, Node, RequestId, Role, Status};

use crate::command::{self, Command, EncodedLists};
use crate::packet::Packet;
use crate::storage::FileStorage;
use crate::{trace, workarounds};

/// The variables that the server itself acts on. `cluster.toml` explains them.
struct Options {
    forward: bool,
    uses_snapshots: bool,
    shares_snapshots: bool,
    snapshot_interval: usize,
    merge_deltas: bool,
    check_syncs: bool,
    keep_promises: bool,
    rejoin: bool,
}

pub struct Server {
    io: Io,
    options: Options,
    paxos: OmniPaxos<Command, FileStorage>,
    outgoing: Vec<Message<Command>>,
    lists: Lists,
    decided: usize,
    applied: usize,
    installed: u64,
    ticks_without_leader: u64,
    /// By the ids of their commands.
    waiting: BTreeMap<u64, RequestId>,
}

impl Node for Server {
    const COMMANDS: &[&str] = &["transfer", "snapshot", "run"];

    fn start(io: Io) -> Self {
        // OmniPaxos assumes sessions: a link may break and lose messages, but neither reorders nor repeats them.
        io.keep_order();
        let snapshots: String = io.variable("snapshots");
        command::use_snapshots(snapshots != "none");
        let mut server = Self {
            options: Options {
                forward: io.is_on("forward"),
                uses_snapshots: snapshots != "none",
                shares_snapshots: snapshots == "shared",
                snapshot_interval: io.variable("snapshot_interval"),
                merge_deltas: io.is_on("merge_deltas"),
                check_syncs: io.is_on("check_syncs"),
                keep_promises: io.is_on("keep_promises"),
                rejoin: io.is_on("rejoin"),
            },
            paxos: open(&io),
            io,
            outgoing: Vec::new(),
            lists: Lists::default(),
            decided: 0,
            applied: 0,
            installed: 0,
            ticks_without_leader: 0,
            waiting: BTreeMap::new(),
        };
        server.apply_decided();
        // Its own snapshot does not count.
        server.installed = 0;
        server
    }

    fn step(&mut self, inputs: Vec<Input>) {
        command::use_snapshots(self.options.uses_snapshots);
        for input in inputs {
            match input {
                Input::Tick => self.tick(),
                Input::Message { bytes, .. } => self.receive(Packet::decode(&bytes)),
                Input::Reconnected(peer) => self.paxos.reconnected(peer),
                Input::Request(request, call) => self.serve(request, call),
                Input::Stored(_) => {}
            }
            self.apply_decided();
        }
        if self.applied >= self.paxos.get_compacted_idx() + self.options.snapshot_interval {
            self.take_snapshot();
        }
        self.send();
    }

    fn status(&self) -> Status {
        let leader = self.paxos.get_current_leader();
        let role = match leader {
            Some((id, true)) if id == self.io.id() => Role::Leader,
            Some((id, false)) if id == self.io.id() => Role::Candidate,
            _ => Role::Follower,
        };
        Status {
            role,
            leader: leader.and_then(|(id, is_accepted)| is_accepted.then_some(id)),
            term: trace::term(self.paxos.get_promise()),
            applied: self.applied as u64,
            checksum: self.lists.checksum(),
            voters: self.io.founders().to_vec(),
            learners: Vec::new(),
            snapshot: self.paxos.get_compacted_idx() as u64,
            installed: self.installed,
        }
    }
}

fn open(io: &Io) -> OmniPaxos<Command, FileStorage> {
    let cluster = ClusterConfig {
        configuration_id: 1,
        nodes: io.founders().to_vec(),
        flexible_quorum: None,
    };
    let server = ServerConfig {
        pid: io.id(),
        election_tick_timeout: io.election_ticks(),
        resend_message_tick_timeout: io.variable("resend_ticks"),
        flush_batch_tick_timeout: io.heartbeat_ticks(),
        batch_size: io.variable("batch_size"),
        leader_priority: (io.is_on("priority") && io.id() == 1).into(),
        // This is only a first capacity, and the default allocates room for 100,000 messages at each start.
        buffer_size: 16,
    };
    let paxos = cluster.build_for_server(server, FileStorage::open(io.clone()));
    paxos.expect("the configuration is valid")
}

impl Server {
    fn tick(&mut self) {
        self.paxos.tick();
        self.ticks_without_leader = match self.paxos.get_current_leader() {
            Some((_, true)) => 0,
            _ => self.ticks_without_leader + 1,
        };
        if self.options.rejoin
            && self.ticks_without_leader > workarounds::REJOIN_TIMEOUTS * self.io.election_ticks()
        {
            self.ticks_without_leader = 0;
            self.paxos.try_become_leader();
        }
    }

    fn receive(&mut self, packet: Packet) {
        match packet {
            Packet::TakeOver => self.paxos.try_become_leader(),
            Packet::Library(Message::SequencePaxos(message)) => self.receive_paxos(message),
            Packet::Library(message) => self.paxos.handle_incoming(message),
        }
    }

    /// Without the workarounds, the library gets each message as it is.
    fn receive_paxos(&mut self, mut message: PaxosMessage<Command>) {
        let leader = self.paxos.get_current_leader();
        if self.options.check_syncs {
            let is_newer =
                workarounds::is_newer_sync(&message.msg, self.paxos.get_accepted_idx(), self.decided);
            if is_newer && leader == Some((message.from, true)) {
                return self.paxos.reconnected(message.from);
            }
            if workarounds::is_stale_sync(&message.msg, self.decided) {
                return;
            }
        }
        let is_preparing = leader == Some((self.io.id(), false));
        if self.options.keep_promises && is_preparing && workarounds::withdraws_promise(&message.msg) {
            return;
        }
        if self.options.merge_deltas {
            workarounds::merge_delta(&mut message.msg, &self.lists, self.applied);
        }
        self.paxos.handle_incoming(Message::SequencePaxos(message));
    }

    fn serve(&mut self, request: RequestId, call: Call) {
        let answer = match call {
            Call::Append { key, value } => return self.propose(request, Lists::append_command(&key, &value)),
            Call::Read { key } => return self.propose(request, Lists::read_command(&key)),
            Call::Snapshot => self.take_snapshot(),
            Call::Transfer(successor) => self.transfer(successor),
            _ => Answer::fail("the members are fixed"),
        };
        self.io.answer(request, answer);
    }

    fn propose(&mut self, request: RequestId, bytes: Vec<u8>) {
        if !self.options.forward && self.paxos.get_promise().pid != self.io.id() {
            return self.io.answer(request, Answer::fail("this node does not lead"));
        }
        // A report reads the ids as JavaScript's numbers, which have 53 bits.
        let id = self.io.random() >> 11;
        self.waiting.insert(id, request);
        let result = self.paxos.append(Command { id, bytes });
        result.expect("only a change of members stops the log");
    }

    fn transfer(&mut self, successor: u64) -> Answer {
        if !self.io.founders().contains(&successor) {
            return Answer::fail("that node is no member");
        }
        if successor == self.io.id() {
            self.paxos.try_become_leader();
        } else {
            Packet::TakeOver.send(&self.io, successor);
        }
        Answer::Ok
    }

    fn take_snapshot(&mut self) -> Answer {
        if !EncodedLists::use_snapshots() {
            return Answer::fail("snapshots are off");
        }
        let result = self
            .paxos
            .snapshot(Some(self.applied), !self.options.shares_snapshots);
        result.map_or_else(Answer::fail, |()| Answer::Ok)
    }

    fn apply_decided(&mut self) {
        let decided = self.paxos.get_decided_idx();
        if decided != self.decided {
            self.decided = decided;
            self.io.trace("commit", format_args!(r#""last":{decided}"#));
        }
        for entry in self.paxos.read_decided_suffix(self.applied).unwrap_or_default() {
            match entry {
                LogEntry::Decided(command) => self.apply(&command),
                LogEntry::Snapshotted(entry) => {
                    self.lists = entry.snapshot.decode();
                    self.applied = entry.trimmed_idx;
                    self.installed += 1;
                    self.io
                        .log(format_args!("restored a snapshot up to slot {}", self.applied));
                }
                other => panic!("the decided log has {other:?}"),
            }
        }
    }

    fn apply(&mut self, command: &Command) {
        let (answer, after) = (self.lists.apply(&command.bytes), self.applied);
        self.applied += 1;
        let (slot, id, state) = (self.applied, command.id, self.lists.checksum());
        self.io.trace(
            "apply",
            format_args!(r#""entry":[{slot},0,{id}],"after":{after},"state":{state}"#),
        );
        if let Some(request) = self.waiting.remove(&id) {
            self.io.answer(request, answer);
        }
    }

    fn send(&mut self) {
        self.paxos.take_outgoing_messages(&mut self.outgoing);
        for message in self.outgoing.drain(..) {
            if let Message::SequencePaxos(message) = &message {
                trace::message(&self.io, message);
            }
            let to = message.get_receiver();
            Packet::Library(message).send(&self.io, to);
        }
    }
}
