//! Routes all messages between nodes, clients and services, on the thread of the [relay](super::router_thread), or in
//! virtual time step by step.
//!
//! ```text
//! a node's standard output --\                                     /--> a node's standard input
//!                 a client ----> latency --> faults of the link --+---> a client
//!                a service --/                                     \--> a service
//! ```
//! It runs in the controller, so faults of the nodes' processes and clocks don't reach it. Only a fault loses a message.

use std::collections::{BTreeMap, HashMap};
use std::io::{self, Read as _};
use std::os::fd::AsFd as _;
use std::os::unix::net::UnixStream;
use std::process::{ChildStdin, ChildStdout};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::sync::mpsc::{Receiver, TryRecvError};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use partita_target::{RelayStep, Sent};
use serde_json::Value as Json;
use tokio::sync::mpsc::UnboundedSender;
use tokio::time::Instant;

use super::client_names::init_client;
use super::diagnostics::{DiagnosticKind, Diagnostics, quoted};
use super::latency::Latency;
use super::message::{BodyHeader, Envelope, Message, Party, is_client};
use super::message_log::MessageLog;
use super::node_process::NodeProcess;
use super::read_effects::ReadEffects;
use super::services::{self, Services};
use super::storms::Storms;
use super::twins::Twins;
use crate::{MessageCounts, MessageNetwork, MessageStats, Node, Options, TwinStatus};

/// How often logs are written, and nodes that are starting are looked at.
const TICK: Duration = Duration::from_millis(100);
/// The most that may wait for its latency or its receiver, in bytes.
const WAITING_MAX: usize = 256 << 20;

/// How much of a node's output is read at once.
pub(super) const BUFFER_BYTES: usize = 1 << 16;

/// What other threads ask of the relay.
pub(super) enum Command {
    Started {
        node: usize,
        input: ChildStdin,
        output: ChildStdout,
        /// Whether the node has run before, and has left no file.
        has_forgotten: bool,
    },
    /// A client of this node, by its name, and where its messages go.
    Connect(usize, String, UnboundedSender<Message>),
    /// A message from a client to this node.
    Send(usize, Message),
    AddTwin(usize, ChildStdin, ChildStdout, Arc<Mutex<TwinStatus>>),
    /// The peers of the twin.
    Split(Vec<usize>),
    RemoveTwin,
    Finish,
}

/// The state of the relay's thread.
pub(super) struct Router {
    names: Vec<String>,
    by_name: HashMap<String, usize>,
    /// The processes of the nodes, and then the twin's, while there is a twin.
    processes: Vec<NodeProcess>,
    pub(super) twins: Twins,
    logs: Vec<MessageLog>,
    /// Whether each node is ready for clients, for other threads to see.
    pub(super) are_up: Arc<[AtomicBool]>,
    /// By name: the node that each has connected to, and where its messages go.
    clients: BTreeMap<String, (usize, UnboundedSender<Message>)>,
    services: Services,
    network: Arc<dyn MessageNetwork>,
    latency: Latency,
    /// The messages that wait for their latency, by due time and id; each with how long it may have been unread.
    queue: BTreeMap<(Instant, u64), (Envelope, Duration)>,
    queued_bytes: usize,
    stats: MessageStats,
    /// One figure of those, for other threads to see.
    pub(super) sent_by_servers: Arc<AtomicU64>,
    pub(super) read_effects: ReadEffects,
    next_tick: Instant,
    /// In virtual time: what nodes have sent in this step.
    sent: Option<Vec<Sent>>,
    storms: Storms,
    /// The description of a storm, which ends a run in virtual time.
    storm: Option<String>,
}

impl Router {
    /// `setup` is the body of a request that each node gets after `init`.
    pub(super) fn new(
        cluster: &[Node],
        options: &Options,
        setup: Option<&Json>,
        network: Arc<dyn MessageNetwork>,
        remarks: &Arc<Diagnostics>,
    ) -> io::Result<Router> {
        let names: Vec<String> = cluster.iter().map(|node| node.name.clone()).collect();
        let folder = |name: &String| options.directory.join("nodes").join(name);
        let process = |(node, name): (usize, &String)| {
            NodeProcess::new(name, init_client(node), &folder(name), setup.cloned(), remarks)
        };
        let logs = names.iter().map(|name| MessageLog::create(&folder(name)));
        Ok(Router {
            by_name: names.iter().cloned().zip(0..).collect(),
            processes: names.iter().enumerate().map(process).collect(),
            logs: logs.collect::<io::Result<_>>()?,
            are_up: names.iter().map(|_| AtomicBool::new(false)).collect(),
            twins: Twins::new(names.len(), options.has_twins),
            read_effects: ReadEffects::new(names.len(), remarks),
            sent_by_servers: Arc::default(),
            storms: Storms::new(&names),
            storm: None,
            names,
            clients: BTreeMap::new(),
            services: Services::default(),
            network,
            latency: Latency::new(options),
            queue: BTreeMap::new(),
            queued_bytes: 0,
            stats: MessageStats::default(),
            next_tick: Instant::now() + TICK,
            sent: options.virtual_time.then(Vec::new),
        })
    }

    /// Carries messages until it is told to finish. A byte from `waker` says that there are commands.
    ///
    /// # Errors
    /// When it can't carry them all.
    pub(super) fn run(
        &mut self,
        commands: &Receiver<Command>,
        waker: &UnixStream,
    ) -> Result<MessageStats, String> {
        let carried = self.carry(commands, waker);
        self.finish(carried)
    }

    /// Ends the router, which has `carried` all messages or not.
    pub(super) fn finish(&mut self, carried: io::Result<()>) -> Result<MessageStats, String> {
        self.logs.iter_mut().for_each(MessageLog::flush);
        self.are_up.iter().for_each(|is_up| is_up.store(false, Relaxed));
        self.clients.clear();
        self.queue.clear();
        self.stats.lateness = self.latency.lateness();
        let failed = |error| format!("Partita stopped carrying messages, so the run has no verdict: {error}");
        carried.map(|()| self.stats).map_err(failed)
    }

    fn carry(&mut self, commands: &Receiver<Command>, mut waker: &UnixStream) -> io::Result<()> {
        let mut buffer = vec![0; BUFFER_BYTES];
        loop {
            let (has_commands, have_written) = self.wait(waker)?;
            self.latency.woke();
            if has_commands {
                let _ = waker.read(&mut buffer);
            }
            if self.step(&have_written, commands, &mut buffer)?.is_none() {
                return Ok(());
            }
        }
    }

    /// Reads what these nodes have written, follows the commands, and passes on the messages that are due. `None` if it was told to
    /// finish.
    ///
    /// # Errors
    /// When it can't carry all messages.
    pub(super) fn step(
        &mut self,
        have_written: &[usize],
        commands: &Receiver<Command>,
        buffer: &mut [u8],
    ) -> io::Result<Option<RelayStep>> {
        let mut step = RelayStep::default();
        for &node in have_written {
            // A node in virtual time does not write meanwhile, and may have ended.
            while self.read(node, buffer) && self.sent.is_some() {
                step.served.push(node);
            }
        }
        if let Some(storm) = self.storm.take() {
            return Err(io::Error::other(storm));
        }
        loop {
            match commands.try_recv() {
                Ok(Command::Finish) | Err(TryRecvError::Disconnected) => return Ok(None),
                Ok(command) => self.handle_command(command, buffer),
                Err(TryRecvError::Empty) => break,
            }
        }
        if Instant::now() >= self.next_tick {
            self.tick()?;
            self.next_tick = Instant::now() + TICK;
        }
        self.release_due();
        if let Some(twin) = self.processes.get_mut(self.names.len()) {
            self.twins.replay(twin);
        }
        (step.served).extend((0..self.processes.len()).filter(|&node| self.processes[node].write()));
        step.sent = self.sent.as_mut().map(std::mem::take).unwrap_or_default();
        (step.messages, step.next_due) = (self.stats.all().sent, Some(self.next_due().into_std()));
        Ok(Some(step))
    }

    fn next_due(&self) -> Instant {
        let queued = self.queue.first_key_value().map(|(&(due, _), _)| due);
        let due = [queued, self.network.next_due().map(Instant::from_std)];
        due.into_iter().flatten().fold(self.next_tick, Instant::min)
    }

    /// Waits until there is something to do. Returns whether there are commands, and which nodes have written.
    fn wait(&self, waker: &UnixStream) -> io::Result<(bool, Vec<usize>)> {
        let time = self.next_due().saturating_duration_since(Instant::now());
        // Rounded up, so that no message is early, and those of one millisecond share a wake-up.
        let timeout = PollTimeout::try_from(time.as_nanos().div_ceil(1_000_000)).unwrap_or(PollTimeout::MAX);
        let mut files = vec![PollFd::new(waker.as_fd(), PollFlags::POLLIN)];
        let mut nodes = Vec::with_capacity(self.processes.len());
        for (node, process) in self.processes.iter().enumerate() {
            if let Some(output) = process.output() {
                files.push(PollFd::new(output, PollFlags::POLLIN));
                nodes.push(node);
            }
        }
        let full = self.processes.iter().filter_map(NodeProcess::full_input);
        files.extend(full.map(|input| PollFd::new(input, PollFlags::POLLOUT)));
        match poll(&mut files, timeout) {
            Ok(_) | Err(Errno::EINTR) => {}
            Err(error) => return Err(error.into()),
        }
        let mut are_ready = files.iter().map(|file| file.any() != Some(false));
        let has_commands = are_ready.next() == Some(true);
        nodes.retain(|_| are_ready.next() == Some(true));
        Ok((has_commands, nodes))
    }

    fn handle_command(&mut self, command: Command, buffer: &mut [u8]) {
        match command {
            Command::Started {
                node,
                input,
                output,
                has_forgotten,
            } => {
                // What its last process wrote before it ended was sent.
                while self.read(node, buffer) {}
                let init = self.processes[node].start(input, output, &self.names, has_forgotten);
                self.node_changed(node, init);
            }
            Command::Connect(node, name, inbox) if self.processes[node].is_up() => {
                self.clients.insert(name, (node, inbox));
            }
            Command::Send(node, message) => self.send(Party::Client, Party::Node(node), message),
            Command::AddTwin(node, input, output, status) => {
                self.remove_twin();
                let mut twin = self.processes[node].twin();
                if let Some(init) = twin.start(input, output, &self.names, false) {
                    twin.give(&init);
                }
                self.processes.push(twin);
                self.twins.add(node, status);
            }
            Command::Split(peers) => {
                if let Some(twin) = self.processes.get_mut(self.names.len()) {
                    self.twins.split(peers, twin);
                }
            }
            Command::RemoveTwin => self.remove_twin(),
            Command::Connect(..) | Command::Finish => {}
        }
    }

    fn remove_twin(&mut self) {
        self.processes.truncate(self.names.len());
        self.twins.remove();
    }

    /// Handles a step in the start of a node, or its end. `request` is for the next step.
    fn node_changed(&mut self, node: usize, request: Option<Message>) {
        let is_up = self.processes[node].is_up();
        self.are_up[node].store(is_up, Relaxed);
        if !is_up {
            self.clients.retain(|_, (of, _)| *of != node);
        }
        if let Some(request) = request {
            // At once: nothing may come before `init`.
            let envelope = self.number(Party::Starter, Party::Node(node), request);
            self.deliver(envelope);
        }
        for envelope in self.processes[node].release_held() {
            self.deliver(envelope);
        }
    }

    fn tick(&mut self) -> io::Result<()> {
        self.logs.iter_mut().for_each(MessageLog::flush);
        self.clients.retain(|_, (_, inbox)| !inbox.is_closed());
        if let Some(twin) = self.processes.get_mut(self.names.len()) {
            self.twins.tick(twin);
        }
        for node in 0..self.names.len() {
            if !self.processes[node].is_up() && self.network.is_running(node) {
                self.processes[node].watch_start(TICK);
                self.node_changed(node, None);
            }
        }
        if self.queued_bytes
            + self
                .processes
                .iter()
                .map(NodeProcess::waiting_bytes)
                .sum::<usize>()
            > WAITING_MAX
        {
            return Err(io::Error::other(format!(
                "more than {} MiB of them were waiting. Nodes must read as fast as they send; does each pass on every \
                 message, also one that it has seen before?",
                WAITING_MAX >> 20
            )));
        }
        Ok(())
    }

    /// Sends what a node has written. Returns whether there was anything.
    fn read(&mut self, node: usize, buffer: &mut [u8]) -> bool {
        let Some(messages) = self.processes[node].read(buffer) else {
            if node < self.names.len() {
                self.node_changed(node, None);
            }
            return false;
        };
        for message in messages {
            self.route(node, message);
        }
        true
    }

    /// Sends the message of a process to its `dest`.
    fn route(&mut self, process: usize, message: Message) {
        let twin = self.twins.node().filter(|_| process == self.names.len());
        let from = twin.map_or(Party::Node(process), Party::Twin);
        let dest = message.dest.as_str();
        let to = match self.by_name.get(dest) {
            Some(&peer) if Some(peer) == from.node() => from,
            Some(&peer) => Party::Node(peer),
            None if dest == self.processes[process].init_client => Party::Starter,
            // Of any node: a leader may answer what a follower passed on.
            None if is_client(dest) => Party::Client,
            None if services::NAMES.contains(&dest) => Party::Service,
            None => return self.unknown_receiver(process, &message),
        };
        let (home, process) = (
            self.clients.get(dest).map(|(home, _)| *home),
            &mut self.processes[process],
        );
        if twin.is_some() && to == Party::Starter {
            if let Some(next) = process.answered(&message, &BodyHeader::of(&message).kind) {
                process.give(&next);
            }
        // Some nodes need a service to answer `init`, and so do their twins.
        } else if to == Party::Service && !process.is_up() || self.twins.may_send(from, to, dest, home) {
            self.send(from, to, message);
        }
    }

    fn unknown_receiver(&mut self, node: usize, message: &Message) {
        let advice = match message.dest.as_str() {
            "n0" => "With --node-count, Maelstrom's nodes begin at n0, but here at n1: take",
            _ => "Take",
        };
        let text = format!(
            "sent {} to the unknown name {}; the nodes are {}. {advice} their names from `node_ids` of `init`, and a \
             client's from `src`.",
            quoted(&BodyHeader::of(message).kind),
            quoted(&message.dest),
            self.names.join(", "),
        );
        self.processes[node].report_mistake(DiagnosticKind::UnknownReceiver, text);
    }

    fn send(&mut self, from: Party, to: Party, message: Message) {
        let envelope = self.number(from, to, message);
        let now = Instant::now();
        if let (Some(all), Party::Node(node)) = (&mut self.sent, from) {
            let mut sent = Sent::default();
            (sent.node, sent.kind, sent.is_to_client) = (node, envelope.kind.clone(), to == Party::Client);
            sent.to = to.node();
            all.push(sent);
            self.storm = self.storm.take().or_else(|| self.storms.count(&envelope, now));
        }
        self.read_effects.sent(&envelope, now.into_std());
        let mut due = self.latency.hop((from, to), now);
        if !envelope.is_of_clients() {
            due += self.latency.draw((from, to));
        }
        self.queued_bytes += envelope.size();
        self.queue
            .insert((due, self.stats.all().sent), (envelope, self.latency.unread));
    }

    /// Gives a message its id, and counts and logs it as sent.
    fn number(&mut self, from: Party, to: Party, mut message: Message) -> Envelope {
        message.id = Some(self.stats.all().sent);
        let kind = BodyHeader::of(&message).kind;
        let envelope = Envelope {
            from,
            to,
            message,
            kind,
        };
        self.counts(&envelope).sent += 1;
        self.sent_by_servers.store(self.stats.servers.sent, Relaxed);
        let now = self.network.time_of_day();
        self.log(from, to).sent(&envelope, now);
        envelope
    }

    fn counts(&mut self, envelope: &Envelope) -> &mut MessageCounts {
        match envelope.is_of_clients() {
            true => &mut self.stats.clients,
            false => &mut self.stats.servers,
        }
    }

    /// Passes on the messages whose latency is over, and those that a fault has delayed until now.
    fn release_due(&mut self) {
        while let Some(first) = self.queue.first_entry()
            && let Some(late) = Instant::now().checked_duration_since(first.key().0)
        {
            let (envelope, unread) = first.remove();
            self.queued_bytes -= envelope.size();
            if !envelope.is_of_clients() {
                self.latency.record(unread + late);
            }
            let (from, to) = (envelope.from, envelope.to);
            let has_link = |party| matches!(party, Party::Node(_) | Party::Twin(_) | Party::Client);
            let kept = self.sent.is_some().then(|| self.network.kept_bytes());
            // Faults are judged on arrival, as in Maelstrom.
            if from == to
                || !(has_link(from) && has_link(to))
                || self
                    .network
                    .passes(from.node(), to.node(), &|| envelope.message.line().into_bytes())
            {
                self.deliver(envelope);
            } else if kept.is_some_and(|kept| kept == self.network.kept_bytes()) {
                self.lost(&envelope);
            }
        }
        while let Some((from, to, line)) = self.network.take_due() {
            if let Ok(message) = serde_json::from_slice::<Message>(&line) {
                let [from, to] = [from, to].map(|end| end.map_or(Party::Client, Party::Node));
                let kind = BodyHeader::of(&message).kind;
                self.deliver(Envelope {
                    from,
                    to,
                    message,
                    kind,
                });
            }
        }
    }

    /// Hands a message to its receiver. It is lost if that is a node that is down, or a client that has given up.
    fn deliver(&mut self, mut envelope: Envelope) {
        envelope.to = self.twins.receiver(&envelope);
        match envelope.to {
            Party::Node(node) if self.processes[node].holds(envelope.from) => {
                self.processes[node].hold(envelope)
            }
            Party::Node(node) => {
                if self.processes[node].give(&envelope.message) {
                    self.twins.record(node, &envelope);
                    self.arrived(&envelope);
                } else {
                    self.lost(&envelope);
                }
            }
            Party::Twin(_) => {
                let twin = self.processes.get_mut(self.names.len());
                if twin.is_some_and(|twin| twin.give(&envelope.message)) {
                    self.arrived(&envelope);
                }
            }
            Party::Client => {
                let client = self.clients.get(&envelope.message.dest);
                if let Some(inbox) = client
                    .map(|(_, inbox)| inbox.clone())
                    .filter(|inbox| !inbox.is_closed())
                {
                    self.arrived(&envelope);
                    let _ = inbox.send(envelope.message);
                } else {
                    self.lost(&envelope);
                }
            }
            Party::Starter => {
                self.arrived(&envelope);
                if let Party::Node(node) = envelope.from {
                    let next = self.processes[node].answered(&envelope.message, &envelope.kind);
                    self.node_changed(node, next);
                }
            }
            Party::Service => {
                self.arrived(&envelope);
                // The answer goes to the `src`, which is a client if the node has passed on its request.
                // A twin is another caller, whose answers must find their way back to it.
                let caller = envelope.from.label(&envelope.message.src);
                let src = std::mem::replace(&mut envelope.message.src, caller);
                if let Some((mut answer, is_stale)) =
                    self.services.answer(&envelope.message, Instant::now().into_std())
                {
                    if is_stale && let Party::Node(node) = envelope.from {
                        self.read_effects.got_stale_value(node);
                    }
                    let to = match self.by_name.get(&answer.dest) {
                        Some(&node) => Party::Node(node),
                        None if is_client(&answer.dest) => Party::Client,
                        None => envelope.from,
                    };
                    answer.dest = src;
                    self.send(Party::Service, to, answer);
                }
            }
        }
    }

    fn arrived(&mut self, envelope: &Envelope) {
        self.counts(envelope).received += 1;
        let now = self.network.time_of_day();
        self.log(envelope.to, envelope.from).arrived(envelope, now);
    }

    /// Only a replay in virtual time needs to tell a lost message from one that is still on its way.
    fn lost(&mut self, envelope: &Envelope) {
        if self.sent.is_some() {
            let now = self.network.time_of_day();
            self.log(envelope.from, envelope.to).lost(envelope, now);
        }
    }

    /// The log for what happens at one end of a message. Only nodes have logs, and a service may answer a client.
    fn log(&mut self, here: Party, there: Party) -> &mut MessageLog {
        &mut self.logs[here.node().or(there.node()).unwrap_or(0)]
    }
}
