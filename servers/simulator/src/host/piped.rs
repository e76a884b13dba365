//! A user's program as the host, at the other end of a pipe.
//!
//! A round trip costs more than most steps. So commands are collected for up to a millisecond of simulated time, and ticks until the
//! next. Their effects then come that much later, as those of a slower node would.

mod batch;
mod effects;
mod sent;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt::Write as _;

use partita_protocols::store::{self, Operation, Value};
use partita_protocols::{Administration, Decode as _, NodeId, Proposal, Query, WriteId};
use rand::RngExt;

use self::sent::Sent;
use super::node_log::{NodeLog, Seen};
use super::transcript::Transcript;
use crate::cluster::{Cluster, Host, Members, Purpose, Step, Unanswered, Unsynced, number};
use crate::event::{Event, Request};
use crate::event_queue::{MILLISECOND, TICK, Time};
use crate::run_result::Violation;
use crate::schedule::Fault;

/// How long a node that has ended as designed stays down.
const RESTART_DELAY: Time = 2 * TICK;

/// How many messages come again in an echo: enough for several heartbeats.
const ECHOED: usize = 40;

/// An append that comes again is one of so many last ones.
const REPEATABLE: usize = 4;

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

/// An assertion that a host has reported as failed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailedAssertion {
    /// Its name.
    pub name: String,
    /// The node at which it first failed.
    pub node: NodeId,
    /// When, in simulated microseconds.
    pub time_us: u64,
}

/// The faults that a host's definition adds.
#[derive(Default)]
pub(crate) struct Declared<'a> {
    pub(crate) actions: &'a [String],
    pub(crate) failure_points: &'a [String],
    pub(crate) applies_once: bool,
}

pub(crate) struct Piped<'a> {
    declared: Declared<'a>,
    /// For the batches that can't wait for those of other runs.
    pipe: Box<dyn Pipe + 'a>,
    optional_commands: &'a [String],
    has_ticks: bool,
    /// It begins with the line that begins the run, and this much of it has been sent or received.
    pub(crate) transcript: Transcript,
    exchanged: usize,
    commands: String,
    due: Time,
    /// The nodes that have sent or written in the last batch.
    active: Vec<NodeId>,
    /// What has gone wrong in a flush that a crash has forced.
    failure: Option<Violation>,
    /// By request: the position of its call, or `None` if it is the operator's.
    open: BTreeMap<u64, Option<usize>>,
    pub(crate) calls: Vec<Call>,
    pub(crate) node_log: NodeLog,
    /// The positions of the calls that have come twice. No refusal shows that such a call has failed.
    repeated: Vec<usize>,
    sent: Sent,
    pub(crate) deliveries: u64,
    /// The times of the last two batches, the earlier first.
    flushed_at: [Time; 2],
    /// The first node that has stopped cleanly without answering a request.
    pub(crate) unanswered_at_stop: Option<Violation>,
    pub(crate) failed_assertions: Vec<FailedAssertion>,
    pub(crate) reached_points: BTreeSet<String>,
    pub(crate) trace: String,
    traced_at: Option<Time>,
    pub(crate) panicked: Option<NodeId>,
    pub(crate) caught_panic: Option<String>,
}

#[derive(Default)]
pub(crate) struct PipedNode {
    members: Members,
    /// The writes of which the node has not been told, and whether each is durable.
    writes: BTreeMap<u64, bool>,
    /// The last messages that it has got.
    received: VecDeque<u64>,
    /// By request.
    unanswered: BTreeMap<u64, Unanswered>,
    /// Its failure points that are armed.
    armed: Vec<String>,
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
        pipe: Box<dyn Pipe + 'a>,
        optional_commands: &'a [String],
        settings: &serde_json::Value,
    ) -> Piped<'a> {
        Piped {
            pipe,
            optional_commands,
            has_ticks: optional_commands.iter().any(|it| it == "tick"),
            transcript: Transcript(format!("begin {settings}\n")),
            exchanged: 0,
            commands: String::new(),
            due: 0,
            active: Vec::new(),
            failure: None,
            open: BTreeMap::new(),
            calls: Vec::new(),
            node_log: NodeLog::default(),
            declared: Declared::default(),
            repeated: Vec::new(),
            sent: Sent::default(),
            deliveries: 0,
            flushed_at: [0; 2],
            unanswered_at_stop: None,
            failed_assertions: Vec::new(),
            reached_points: BTreeSet::new(),
            trace: String::new(),
            traced_at: None,
            panicked: None,
            caught_panic: None,
        }
    }

    /// Adds a command to the batch, which is then due at the next full millisecond.
    fn command(&mut self, now: Time, line: std::fmt::Arguments<'_>) {
        let _ = writeln!(self.commands, "{line}");
        self.hurry(now);
    }

    /// Likewise for the frequent commands, which take no time for formatting.
    fn command_about(&mut self, now: Time, name: &str, id: u64) {
        self.commands
            .extend([name, " ", itoa::Buffer::new().format(id), "\n"]);
        self.hurry(now);
    }

    fn hurry(&mut self, now: Time) {
        self.due = self.due.min((now + 1).next_multiple_of(MILLISECOND));
    }

    pub(crate) fn declaring(self, declared: Declared<'a>) -> Piped<'a> {
        Piped { declared, ..self }
    }

    fn understands(&self, command: &str) -> bool {
        self.optional_commands.iter().any(|it| it == command)
    }

    /// Sends a request, and returns its number and its command.
    fn request(&mut self, now: Time, id: NodeId, request: Request) -> Option<(u64, &'static str)> {
        let mut call = None;
        let (request, command, arguments) = match request {
            Request::Apply(Proposal { request, command }) | Request::Read(Query { request, command }) => {
                let (command, arguments, key, value) =
                    match store::Command::from_bytes(&command).ok()?.operation {
                        Operation::Append {
                            key,
                            value: Value::Int(value),
                        } => ("append", format!("{key} {value}"), key, Some(value)),
                        Operation::Read { key } => ("read", key.clone(), key, None),
                        _ => return None,
                    };
                call = Some(self.calls.len());
                self.calls.push(Call {
                    node: id,
                    key,
                    value,
                    began_us: now,
                    ended: None,
                });
                (request, command, arguments)
            }
            Request::Administer { request, what } => {
                let (command, other) = match &what {
                    Administration::AddMember(other) => ("voter", Some(other)),
                    Administration::RemoveMember(other) => ("remove", Some(other)),
                    Administration::Transfer { to } => ("transfer", to.as_ref()),
                    Administration::Snapshot => ("snapshot", None),
                };
                (request, command, other.map_or("", number).to_owned())
            }
            Request::OfHost {
                request,
                command,
                arguments,
            } => (request, command, arguments),
        };
        let space = if arguments.is_empty() { "" } else { " " };
        self.command(
            now,
            format_args!("{command} {} {}{space}{arguments}", number(&id), request.0),
        );
        self.open.insert(request.0, call);
        Some((request.0, command))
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
            Fault::Action { name, .. } => return self.declared.actions.contains(name),
            Fault::FailurePoint { name, .. } => return self.declared.failure_points.contains(name),
            Fault::RepeatRequest(_) => return self.declared.applies_once,
            Fault::ChangeMembers { .. } => {
                return self.understands("change") && fault.parts().iter().all(|it| self.allows(it));
            }
            Fault::Pause(_) | Fault::Clock { .. } | Fault::ClockJump { .. } => Some("tick"),
            Fault::AddMember(_) => Some("voter"),
            Fault::AddLearner(_) => Some("learner"),
            Fault::RemoveMember(_) => Some("remove"),
            Fault::Demote(_) | Fault::Transfer(_) | Fault::Snapshot(_) | Fault::Stop(_) => Some(fault.name()),
            _ => None,
        };
        command.is_none_or(|command| self.understands(command))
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
            Step::Tick => host.commands.extend(["tick ", number(&id), "\n"]),
            Step::Receive { message, .. } => {
                if let Some(received) = cluster.nodes.get_mut(&id).map(|it| &mut it.hosted.received) {
                    received.drain(..received.len().saturating_sub(ECHOED - 1));
                    received.push_back(message);
                }
                host.deliveries += 1;
                host.command_about(now, "deliver", message);
            }
            Step::Stored(WriteId(write)) => {
                if let Some(node) = cluster.nodes.get_mut(&id) {
                    node.hosted.writes.remove(&write);
                }
                host.command_about(now, "stored", write);
            }
            Step::Request(request) => {
                let node = cluster.nodes.get_mut(&id).filter(|it| !it.hosted.has_exited);
                if let Some(((request, command), node)) = host.request(now, id, request).zip(node) {
                    node.hosted
                        .unanswered
                        .insert(request, Unanswered { command, since: now });
                }
            }
            Step::Own(Exited) => {
                let stopped = cluster.nodes.get(&id).filter(|it| it.hosted.is_stopping);
                if let Some(request) = stopped.and_then(|it| Self::unanswered(&it.hosted)) {
                    let what = format!(
                        "{id} stopped cleanly at {:.3} s, and never answered {request}",
                        now as f64 / 1e6
                    );
                    (host.unanswered_at_stop).get_or_insert(Violation::new(
                        Violation::CALLS_RETURN_AT_STOP,
                        Some(id),
                        what,
                    ));
                }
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
        cluster.host.failure = cluster.flush().err();
        // Such a host keeps the pending writes in its page cache, from which a later power cut may take them.
        let has_cache = unsynced == Unsynced::Kept && cluster.host.understands("kill");
        if unsynced == Unsynced::Kept && !has_cache {
            cluster.finish_writes(id);
        }
        let random = cluster.local_random(Purpose::Crash, id, id);
        let (Some(node), Some(mut random)) = (cluster.nodes.get_mut(&id), random) else {
            return 0;
        };
        let writes = std::mem::take(&mut node.hosted).writes;
        cluster.host.node_log.end(cluster.now, id);
        let kept = (writes.iter())
            .filter(|it| *it.1 || !has_cache && (unsynced == Unsynced::Kept || random.random()));
        let command = if has_cache { "kill" } else { "crash" };
        let kept = Vec::from_iter(kept.map(|it| format!(" {}", it.0)));
        (cluster.host).command(
            cluster.now,
            format_args!("{command} {}{}", number(&id), kept.concat()),
        );
        // In a later batch, its timers would fire before the command.
        cluster.host.failure = cluster.flush().err();
        if has_cache { 0 } else { writes.len() - kept.len() }
    }

    fn stop(cluster: &mut Cluster<Self>, id: NodeId) {
        if let Some(node) = cluster.nodes.get_mut(&id).filter(|it| !it.hosted.is_stopping) {
            node.hosted.is_stopping = true;
            (cluster.host).command(cluster.now, format_args!("stop {}", number(&id)));
        }
    }

    fn echo(cluster: &mut Cluster<Self>, id: NodeId) {
        for &message in cluster.nodes.get(&id).iter().flat_map(|it| &it.hosted.received) {
            (cluster.host).command_about(cluster.now, "deliver", message);
        }
    }

    fn is_stopping(node: &PipedNode) -> bool {
        node.is_stopping && !node.has_exited
    }

    fn arm(cluster: &mut Cluster<Self>, id: NodeId, point: &str, is_armed: bool) {
        let armed = cluster.nodes.get_mut(&id).map(|it| &mut it.hosted.armed);
        if let Some(armed) = armed.filter(|all| all.iter().any(|it| it == point) != is_armed) {
            armed.retain(|it| it != point);
            armed.extend(is_armed.then(|| point.to_owned()));
            let command = if is_armed { "arm" } else { "disarm" };
            (cluster.host).command(cluster.now, format_args!("{command} {} {point}", number(&id)));
        }
    }

    fn armed(node: &PipedNode) -> &[String] {
        &node.armed
    }

    fn append_to_repeat(cluster: &mut Cluster<Self>) -> Option<String> {
        let host = &mut cluster.host;
        let appends = (0..host.calls.len())
            .rev()
            .filter(|&it| host.calls[it].value.is_some());
        let at = appends
            .take(1 + (cluster.now / MILLISECOND) as usize % REPEATABLE)
            .last()?;
        host.repeated.push(at);
        let call = &mut host.calls[at];
        if let Some((_, outcome)) = &mut call.ended
            && let CallOutcome::Fail(why) = outcome
        {
            *outcome = CallOutcome::Info(std::mem::take(why));
        }
        Some(format!("{} {}", call.key, call.value?))
    }

    fn deliver_stale(cluster: &mut Cluster<Self>) {
        for (to, message) in cluster.host.sent.stale() {
            if cluster.nodes.get(&to).is_some_and(|it| it.runs()) {
                (cluster.host).command_about(cluster.now, "deliver", message);
            }
        }
    }

    fn unanswered(node: &PipedNode) -> Option<Unanswered> {
        node.unanswered.values().next().copied()
    }

    fn due(&self) -> Option<Time> {
        Some(self.due)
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
            self.host.command_about(self.now, "stored", write);
        }
        self.host.failure = self.flush().err();
    }
}
