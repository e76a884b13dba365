//! A user's program as the host, at the other end of a pipe.
//!
//! A round trip costs more than most steps. So commands are collected for up to a millisecond of simulated time, and ticks until the
//! next. Their effects then come that much later, as those of a slower node would.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::Write as _;

use partita_protocols::store::{self, Operation, Value};
use partita_protocols::{Administration, Decode as _, NodeId, RequestId, Role, Status, WriteId};
use rand::RngExt;

use super::effect::{Answer, Effect, number};
use super::node_log::{NodeLog, Seen};
use crate::cluster::{Cluster, Host, Members, Purpose, Step, Unsynced};
use crate::event::{Event, NodeEvent, Outcome, Request};
use crate::event_queue::{MILLISECOND, TICK, Time};
use crate::run_result::Violation;
use crate::schedule::Fault;
use crate::trace::{EventKind, shortened};

/// How long a node that has ended as designed stays down.
const RESTART_DELAY: Time = 2 * TICK;

/// How many messages come again in an echo: enough for several heartbeats.
const ECHOED: usize = 40;

/// The connection to a host.
pub trait Pipe {
    /// Sends a batch of commands, and appends the host's lines up to its `done`. Returns false if that has not come, and then appends
    /// the whole lines that have.
    fn exchange(&mut self, commands: &str, effects: &mut String) -> bool;
}

/// An append or a read that has reached a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// The node that was asked.
    pub node: NodeId,
    /// The list.
    pub key: String,
    /// What is appended; `None` for a read.
    pub value: Option<i64>,
    /// In simulated microseconds. An answer of the same time has come before it.
    pub began_us: u64,
    /// When and how the node has answered, even if the client no longer waited.
    pub ended: Option<(u64, CallOutcome)>,
}

/// A node's answer to a [`Call`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CallOutcome {
    /// The call has succeeded. A read has its list.
    Ok(Vec<i64>),
    /// The call certainly had no effect, for this reason.
    Fail(String),
    /// The call may have an effect.
    Info(String),
}

pub(crate) struct Piped<'a> {
    pipe: &'a mut dyn Pipe,
    optional_commands: &'a [String],
    has_ticks: bool,
    /// The line that begins the run, until it is sent.
    begin: String,
    commands: String,
    due: Time,
    /// Buffers that are reused.
    batch: String,
    effects: String,
    /// What has gone wrong in a flush that a crash has forced.
    failure: Option<Violation>,
    /// By request: the position of its call, or `None` if it is the operator's.
    open: BTreeMap<u64, Option<usize>>,
    pub(crate) calls: Vec<Call>,
    pub(crate) node_log: NodeLog,
    /// How many writes the nodes have begun.
    pub(crate) writes: u64,
    pub(crate) trace: String,
    traced_at: Option<Time>,
    pub(crate) panicked: Option<NodeId>,
}

#[derive(Default)]
pub(crate) struct PipedNode {
    members: Members,
    /// The writes of which the node has not been told, and whether each is durable.
    writes: BTreeMap<u64, bool>,
    /// The last messages that it has got.
    received: VecDeque<u64>,
    /// Whether it was sent `stop`.
    is_stopping: bool,
    has_exited: bool,
    /// Whether it has sent or answered since it last began a write. It may then have vouched for data that waits for the next.
    has_spoken: bool,
}

/// A node has ended as designed.
pub(crate) struct Exited;

impl<'a> Piped<'a> {
    pub(crate) fn new(
        pipe: &'a mut dyn Pipe,
        optional_commands: &'a [String],
        settings: &serde_json::Value,
    ) -> Piped<'a> {
        Piped {
            pipe,
            optional_commands,
            has_ticks: optional_commands.iter().any(|it| it == "tick"),
            begin: format!("begin {settings}\n"),
            commands: String::new(),
            due: 0,
            batch: String::new(),
            effects: String::new(),
            failure: None,
            open: BTreeMap::new(),
            calls: Vec::new(),
            node_log: NodeLog::default(),
            writes: 0,
            trace: String::new(),
            traced_at: None,
            panicked: None,
        }
    }

    /// Adds a command to the batch, which is then due at the next full millisecond.
    fn command(&mut self, now: Time, line: std::fmt::Arguments<'_>) {
        let _ = writeln!(self.commands, "{line}");
        self.due = self.due.min((now + 1).next_multiple_of(MILLISECOND));
    }

    fn request(&mut self, now: Time, id: NodeId, request: Request) {
        let node = number(&id);
        let (request, command) = match request {
            Request::Apply(it) => (it.request.0, it.command),
            Request::Read(it) => (it.request.0, it.command),
            Request::Administer { request, what } => {
                let (name, other) = match &what {
                    Administration::AddMember(other) => ("voter", Some(other)),
                    Administration::RemoveMember(other) => ("remove", Some(other)),
                    Administration::Transfer { to } => ("transfer", to.as_ref()),
                    Administration::Snapshot => ("snapshot", None),
                };
                return self.administer(now, name, id, request, other);
            }
            Request::MakeLearner {
                request,
                node,
                is_voter,
            } => {
                let name = if is_voter { "demote" } else { "learner" };
                return self.administer(now, name, id, request, Some(&node));
            }
        };
        let (key, value) = match store::Command::from_bytes(&command).map(|it| it.operation) {
            Ok(Operation::Append {
                key,
                value: Value::Int(value),
            }) => {
                self.command(now, format_args!("append {node} {request} {key} {value}"));
                (key, Some(value))
            }
            Ok(Operation::Read { key }) => {
                self.command(now, format_args!("read {node} {request} {key}"));
                (key, None)
            }
            _ => return,
        };
        self.open.insert(request, Some(self.calls.len()));
        self.calls.push(Call {
            node: id,
            key,
            value,
            began_us: now,
            ended: None,
        });
    }

    fn administer(&mut self, now: Time, name: &str, id: NodeId, request: RequestId, other: Option<&NodeId>) {
        let other = other.map_or(String::new(), |it| format!(" {}", number(it)));
        self.command(now, format_args!("{name} {} {}{other}", number(&id), request.0));
        self.open.insert(request.0, None);
    }
}

impl<'a> Host for Piped<'a> {
    type Node = PipedNode;
    /// The id that the host has given it.
    type Message = u64;
    type Event = Exited;

    fn node(&self, _: NodeId, _: bool) -> Option<PipedNode> {
        Some(PipedNode::default())
    }

    fn members(node: &PipedNode) -> Members {
        node.members.clone()
    }

    fn allows(&self, fault: &Fault) -> bool {
        let command = match fault {
            Fault::Rot(_) | Fault::TornWrite(_) | Fault::Transfer(None) => return false,
            Fault::Pause(_) | Fault::Clock { .. } | Fault::ClockJump { .. } => Some("tick"),
            Fault::AddMember(_) => Some("voter"),
            Fault::AddLearner(_) => Some("learner"),
            Fault::RemoveMember(_) => Some("remove"),
            Fault::Demote(_) | Fault::Transfer(_) | Fault::Snapshot(_) | Fault::Stop(_) => Some(fault.name()),
            _ => None,
        };
        command.is_none_or(|command| self.optional_commands.iter().any(|it| it == command))
    }

    fn start(cluster: &mut Cluster<Self>, id: NodeId) -> Result<(), Violation> {
        (cluster.host).command(cluster.now, format_args!("start {}", number(&id)));
        cluster.host.node_log.note(cluster.now, id, Seen::Start);
        Ok(())
    }

    fn step(cluster: &mut Cluster<Self>, id: NodeId, step: Step<Self>) -> Result<(), Violation> {
        let (host, now) = (&mut cluster.host, cluster.now);
        match step {
            Step::Tick if !host.has_ticks => return Ok(()),
            Step::Tick => drop(writeln!(host.commands, "tick {}", number(&id))),
            Step::Receive { message, .. } => {
                if let Some(received) = cluster.nodes.get_mut(&id).map(|it| &mut it.hosted.received) {
                    received.drain(..received.len().saturating_sub(ECHOED - 1));
                    received.push_back(message);
                }
                host.command(now, format_args!("deliver {message}"));
            }
            Step::Stored(WriteId(write)) => {
                if let Some(node) = cluster.nodes.get_mut(&id) {
                    node.hosted.writes.remove(&write);
                }
                host.command(now, format_args!("stored {write}"));
            }
            Step::Request(request) => host.request(now, id, request),
            Step::Own(Exited) => {
                cluster.end(id, cluster.at_exit);
                cluster.events.after(RESTART_DELAY, Event::Restart(id));
            }
        }
        cluster.counts.steps += 1;
        Ok(())
    }

    fn end_write(cluster: &mut Cluster<Self>, id: NodeId, write: WriteId) {
        if let Some(node) = cluster.nodes.get_mut(&id) {
            node.hosted.writes.insert(write.0, true);
        }
        cluster.claim(id, write);
    }

    fn crash(cluster: &mut Cluster<Self>, id: NodeId, unsynced: Unsynced) -> usize {
        // Only then are all of its writes known.
        cluster.host.failure = Self::flush(cluster).err();
        if unsynced == Unsynced::Kept {
            cluster.finish_writes(id);
        }
        let random = cluster.local_random(Purpose::Crash, id, id);
        let (Some(node), Some(mut random)) = (cluster.nodes.get_mut(&id), random) else {
            return 0;
        };
        let writes = std::mem::take(&mut node.hosted).writes;
        cluster.host.node_log.end(cluster.now, id);
        let kept = (writes.iter()).filter(|it| *it.1 || unsynced == Unsynced::Kept || random.random());
        let kept = Vec::from_iter(kept.map(|it| format!(" {}", it.0)));
        (cluster.host).command(
            cluster.now,
            format_args!("crash {}{}", number(&id), kept.concat()),
        );
        // In a later batch, its timers would fire before the command.
        cluster.host.failure = Self::flush(cluster).err();
        writes.len() - kept.len()
    }

    fn stop(cluster: &mut Cluster<Self>, id: NodeId) {
        if let Some(node) = cluster.nodes.get_mut(&id).filter(|it| !it.hosted.is_stopping) {
            node.hosted.is_stopping = true;
            (cluster.host).command(cluster.now, format_args!("stop {}", number(&id)));
        }
    }

    fn echo(cluster: &mut Cluster<Self>, id: NodeId) {
        for message in cluster.nodes.get(&id).iter().flat_map(|it| &it.hosted.received) {
            (cluster.host).command(cluster.now, format_args!("deliver {message}"));
        }
    }

    fn due(&self) -> Option<Time> {
        Some(self.due)
    }

    fn flush(cluster: &mut Cluster<Self>) -> Result<(), Violation> {
        let (host, now) = (&mut cluster.host, cluster.now);
        if let Some(failure) = host.failure.take() {
            return Err(failure);
        }
        host.batch.clear();
        let begin = std::mem::take(&mut host.begin);
        let _ = write!(host.batch, "{begin}time {now}\n{}flush\n", host.commands);
        host.commands.clear();
        host.due = (now + 1).next_multiple_of(TICK);
        let mut effects = std::mem::take(&mut host.effects);
        let is_done = host.pipe.exchange(&host.batch, &mut effects);
        let mut active = Vec::new();
        for line in effects.lines() {
            let nonsense = |form| {
                let what = format!("`{}`, where Partita expects {form}", shortened(line.to_owned()));
                Violation::new(Violation::NONSENSE, None, what)
            };
            let effect = Effect::parse(line).map_err(nonsense)?;
            // How much a host still writes before it ends depends on its buffers.
            if is_done && !matches!(effect, Effect::Log(..)) {
                cluster.fingerprint.text(line);
            }
            active.extend(
                cluster
                    .apply(effect, line)
                    .map_err(nonsense)?
                    .filter(|it| !active.contains(it)),
            );
        }
        // Guided faults count steps, also those that change no status.
        for id in active {
            let Some(node) = cluster.nodes.get_mut(&id) else {
                continue;
            };
            node.has_shown_life = true;
            if let Some(status) = node.status {
                cluster.observe(id, status);
            }
        }
        let running = cluster.nodes.iter().filter(|it| it.1.runs());
        let has_written = running.map(|(&id, node)| (id, node.hosted.writes.is_empty()));
        cluster.host.node_log.poll(now, has_written);
        effects.clear();
        cluster.host.effects = effects;
        match is_done {
            true => Ok(()),
            false => Err(Violation::new(Violation::PIPE, None, "the host has ended".into())),
        }
    }
}

impl Cluster<Piped<'_>> {
    /// Lets a node that is about to be killed end its syncs, so that it begins the writes that wait behind them. A process would have written
    /// those long ago. A node that has kept silent during its sync loses nothing that others rely on, and so is killed between two writes.
    fn finish_writes(&mut self, id: NodeId) {
        let node = self.nodes.get_mut(&id).map(|it| &mut it.hosted);
        let Some(node) = node.filter(|it| it.has_spoken && !it.has_exited && !it.writes.is_empty()) else {
            return;
        };
        for write in std::mem::take(&mut node.writes).into_keys() {
            self.host.command(self.now, format_args!("stored {write}"));
        }
        self.host.failure = Piped::flush(self).err();
    }

    fn change(&mut self, id: NodeId, change: impl FnOnce(&mut PipedNode)) {
        if let Some(node) = self.nodes.get_mut(&id) {
            change(&mut node.hosted);
        }
    }

    /// Carries out an effect. Returns its node if that has sent or written. The error is what the line should have been.
    fn apply(&mut self, effect: Effect<'_>, line: &str) -> Result<Option<NodeId>, &'static str> {
        if let Effect::Send { from: node, .. }
        | Effect::Store { node, .. }
        | Effect::Status { node, .. }
        | Effect::Exit(node) = effect
            && !self.nodes.get(&node).is_some_and(|it| it.is_up)
        {
            return Err("no effect of a node that is down");
        }
        match effect {
            Effect::Send { from, to, id, text } => {
                self.change(from, |it| it.has_spoken = true);
                self.moments.see_message(from, to, self.now);
                self.send(from, to, id, |_| shortened(text.to_owned()));
                return Ok(Some(from));
            }
            Effect::Store { node, id } => {
                let writes = self.nodes.get_mut(&node).map(|it| &mut it.hosted.writes);
                if writes.and_then(|it| it.insert(id, false)).is_some() {
                    return Err("a new ID for each write");
                }
                self.change(node, |it| it.has_spoken = false);
                self.host.writes += 1;
                self.store(node, WriteId(id), None);
                return Ok(Some(node));
            }
            Effect::Answer { request, answer } => self.answer(request, answer)?,
            Effect::Status {
                node,
                role,
                term,
                position,
                members,
            } => {
                let status = Status {
                    role,
                    term,
                    leader: None,
                    commit: position,
                    applied: position,
                    last_index: position,
                    snapshot_index: 0,
                };
                self.take_status(node, status, members);
            }
            Effect::Exit(node) => {
                // Libraries also end a leader that has lost its vote, and a newcomer that reads members without itself.
                if !self.nodes[&node].hosted.is_stopping && !self.changed_members.contains(&node) {
                    self.host.node_log.note(self.now, node, Seen::Exit);
                }
                self.change(node, |it| it.has_exited = true);
                let (incarnation, event) = (self.nodes[&node].incarnation, Exited);
                self.events.at(0, node, NodeEvent::Own { incarnation, event });
            }
            Effect::Log(node, text) => {
                let text = || EventKind::Logged { text: text.into() };
                self.recorder.note(self.now, Some(node), text);
            }
            Effect::Panic(node) => self.host.panicked = Some(node),
            Effect::Event => {
                let host = &mut self.host;
                if host.traced_at.replace(self.now) != Some(self.now) {
                    // A step comes before the answers of its batch, which it may have caused.
                    let time_ns = (self.now * 1_000).saturating_sub(1);
                    let _ = writeln!(host.trace, r#"{{"e":"clock","time":{time_ns}}}"#);
                }
                host.trace.extend([line, "\n"]);
            }
            Effect::Done => {}
        }
        Ok(None)
    }

    fn take_status(&mut self, id: NodeId, status: Status, members: Members) {
        let Some(node) = self.nodes.get_mut(&id) else {
            return;
        };
        // A node that catches up passes through the members of the past.
        if status.role == Role::Leader && !members.voters.is_empty() {
            (self.host.node_log.voters.entry(members.voters.len())).or_insert(self.now);
        }
        let earlier = std::mem::replace(&mut node.hosted.members, members);
        let is_reconfigured = !earlier.voters.is_empty() && earlier != node.hosted.members;
        let before = node.status;
        node.has_shown_life = true;
        self.contenders
            .extend((status.role != Role::Follower).then_some(id));
        self.host.node_log.see(self.now, id, status);
        self.moments.see_status(id, before, status, is_reconfigured);
        self.observe(id, status);
        if before.is_none_or(|it| it.applied != status.applied) {
            let index = status.applied;
            self.recorder
                .note(self.now, Some(id), || EventKind::Applied { index });
        }
    }

    fn answer(&mut self, request: u64, answer: Answer<'_>) -> Result<(), &'static str> {
        let open = self.host.open.remove(&request);
        let Some(call) = open.ok_or("at most one answer to each request")? else {
            let outcome = match answer {
                Answer::Ok(_) => Outcome::Done,
                Answer::Fail(_) => Outcome::Rejected,
                Answer::Info(_) => Outcome::Unknown,
            };
            self.outcomes.push((RequestId(request), outcome));
            return Ok(());
        };
        self.change(self.host.calls[call].node, |it| it.has_spoken = true);
        let call = &mut self.host.calls[call];
        let (ended, outcome) = match answer {
            Answer::Ok(result) => {
                let is_healed = self.healed_at.is_some_and(|it| it <= call.began_us);
                let is_calm = u64::from(is_healed && !self.away.contains(&call.node));
                let list = if call.value.is_some() {
                    self.counts.calm_writes += is_calm;
                    self.moments.see_success(call.node);
                    Vec::new()
                } else {
                    self.counts.calm_reads += is_calm;
                    self.read_at = self.read_at.max(call.began_us);
                    serde_json::from_str(result).map_err(|_| "the list of a read, such as [1,2] or []")?
                };
                (CallOutcome::Ok(list), Outcome::Answer(store::Answer::Done))
            }
            Answer::Fail(why) => (CallOutcome::Fail(why.into()), Outcome::Refused(None)),
            Answer::Info(why) => (CallOutcome::Info(why.into()), Outcome::Unknown),
        };
        call.ended = Some((self.now, ended));
        self.outcomes.push((RequestId(request), outcome));
        Ok(())
    }
}
