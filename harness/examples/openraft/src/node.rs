//! One node: it starts the library, turns each input into work for its tasks, and runs them.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

use openraft::ServerState;
use partita_host::{Answer, Call, Input, Io, Node, RequestId, Role, Status};

use crate::disk::PendingWrites;
use crate::log::Log;
use crate::machine::Machine;
use crate::network::{self, Message, Network};
use crate::requests::Server;
use crate::runtime::Tasks;
use crate::snapshots::Snapshots;
use crate::types::{Raft, decode};
use crate::{settings, trace};

pub struct OpenRaftNode {
    io: Io,
    tasks: Tasks,
    writes: PendingWrites,
    network: Network,
    /// The server is missing until the library has started, which may take a write.
    server: Arc<OnceLock<Server>>,
    resets_calls: bool,
}

impl Node for OpenRaftNode {
    const COMMANDS: &[&str] = &[
        "voter", "learner", "demote", "remove", "change", "transfer", "snapshot", "kill",
    ];

    fn start(io: Io) -> Self {
        let writes = PendingWrites::default();
        let snapshots = Snapshots::open(io.clone(), writes.clone());
        let log = Log::open(io.clone(), writes.clone(), snapshots.clone());
        let machine = Machine::open(io.clone(), writes.clone(), snapshots);
        let network = Network::new(io.clone(), log.clone());
        let server = Arc::new(OnceLock::new());
        let mut tasks = Tasks::new(io.random());
        tasks.spawn(run(io.clone(), network.clone(), log, machine, server.clone()));
        tasks.settle();
        Self {
            resets_calls: io.is_on("reset_calls"),
            io,
            tasks,
            writes,
            network,
            server,
        }
    }

    fn step(&mut self, inputs: Vec<Input>) {
        for input in inputs {
            match input {
                Input::Tick => self.tasks.tick(),
                Input::Stored(write) => self.writes.stored(write),
                Input::Message { from, bytes } => self.receive(from, decode(&bytes)),
                Input::Reconnected(peer) if self.resets_calls => self.network.disconnect(peer),
                Input::Reconnected(_) => {}
                Input::Request(request, call) => match self.server.get() {
                    Some(server) => self.tasks.spawn(server.clone().serve(request, call)),
                    None => self.io.answer(request, Answer::fail("starting")),
                },
            }
        }
        self.tasks.settle();
    }

    fn act(&mut self, action: &str, _: u64) -> Answer {
        let Some(server) = self.server.get() else {
            return Answer::fail("starting");
        };
        self.tasks.spawn(server.clone().act(action.to_owned()));
        Answer::Unknown
    }

    fn change(&mut self, request: RequestId, changes: Vec<Call>) {
        match self.server.get() {
            Some(server) => self.tasks.spawn(server.clone().change_several(request, changes)),
            None => self.io.answer(request, Answer::fail("starting")),
        }
    }

    fn status(&self) -> Status {
        let Some(server) = self.server.get() else {
            return Status::default();
        };
        let metrics = server.raft.metrics();
        let (metrics, state) = (metrics.borrow(), server.machine.state());
        let members = metrics.membership_config.membership();
        Status {
            role: match metrics.state {
                ServerState::Leader => Role::Leader,
                ServerState::Candidate => Role::Candidate,
                _ => Role::Follower,
            },
            leader: metrics.current_leader,
            term: trace::term(metrics.vote.leader_id),
            applied: trace::index(state.applied),
            checksum: state.lists.checksum(),
            voters: members.voter_ids().collect(),
            learners: members.learner_ids().collect(),
            snapshot: trace::index(metrics.snapshot),
            installed: state.installed,
        }
    }
}

impl OpenRaftNode {
    fn receive(&self, from: u64, message: Message) {
        let Some(server) = self.server.get() else {
            return;
        };
        let raft = server.raft.clone();
        match message {
            Message::Request(call, request) => {
                self.tasks
                    .spawn(network::respond(self.io.clone(), raft, from, call, request));
            }
            Message::Response(call, response) => self.network.complete(call, response),
            Message::Elect(vote) if raft.metrics().borrow().vote > vote => {}
            Message::Elect(_) => self.tasks.spawn(async move { _ = raft.trigger().elect().await }),
        }
    }
}

/// Starts the library from the disk, and panics if it stops, which it would otherwise do in silence.
async fn run(io: Io, network: Network, log: Log, machine: Machine, server: Arc<OnceLock<Server>>) {
    let config = Arc::new(settings::config(&io));
    let raft = Raft::new(io.id(), config, network, log, machine.clone()).await;
    let raft = raft.unwrap_or_else(|error| panic!("the library does not start: {error}"));
    server.get_or_init(|| Server::new(io.clone(), raft.clone(), machine));

    if io
        .founders()
        .first()
        .is_some_and(|first| *first == io.id() || io.is_on("all_initialize"))
    {
        // The library refuses this if the node has a vote or an entry.
        _ = raft
            .initialize(BTreeSet::from_iter(io.founders().iter().copied()))
            .await;
    }

    let mut changes = raft.server_metrics();
    while changes.changed().await.is_ok() {
        let now = changes.borrow_and_update();
        let members = now.membership_config.membership().get_joint_config();
        io.log(format_args!(
            "{:?} with the vote {} and the voters {members:?}",
            now.state, now.vote
        ));
    }
    if let Err(error) = raft.metrics().borrow().running_state.clone() {
        panic!("the library has stopped: {error}");
    }
}
