//! All that a node can do to the world.

use std::borrow::Cow;
use std::fmt::Display;
use std::panic::RefUnwindSafe;
use std::str::FromStr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use crate::{Answer, RequestId, WriteId};

/// A node's settings, network, disk, clients and trace. Its clones all belong to the same start of the same node.
#[derive(Clone)]
pub struct Io(Arc<Shared>);

struct Shared {
    settings: Settings,
    world: Arc<dyn World>,
    draws: AtomicU64,
    writes: AtomicU64,
}

pub(crate) struct Settings {
    pub number: u64,
    pub id: u64,
    pub name: String,
    pub founders: Vec<u64>,
    pub election_ticks: u64,
    pub heartbeat_ticks: u64,
    pub seed: u64,
    pub logs: bool,
    pub traces: bool,
}

/// The simulated or the real surroundings of a node.
pub(crate) trait World: Send + Sync + RefUnwindSafe {
    fn variable(&self, name: &str) -> Option<String>;
    fn records(&self, file: &str) -> Vec<Vec<u8>>;
    fn carry_out(&self, effect: Effect);

    fn is_armed(&self, _point: &str) -> bool {
        false
    }
}

pub(crate) enum Effect {
    Send(Cow<'static, str>, Message),
    KeepOrder,
    Write(String, Write),
    Delay(WriteId),
    WaitFor(WriteId),
    Answer(RequestId, Answer),
    Trace(String),
    Log(String),
    Assertion(String),
    Reached(String),
    Exit,
}

#[derive(Clone)]
pub(crate) struct Message {
    pub from: u64,
    pub to: u64,
    pub bytes: Vec<u8>,
    pub may_repeat: bool,
}

pub(crate) struct Write {
    pub id: WriteId,
    pub change: Change,
}

#[derive(Clone)]
pub(crate) enum Change {
    Append(Vec<u8>),
    Replace(Vec<Vec<u8>>),
}

impl Io {
    pub(crate) fn new(settings: Settings, world: Arc<dyn World>) -> Self {
        Self(Arc::new(Shared {
            settings,
            world,
            draws: AtomicU64::new(0),
            writes: AtomicU64::new(0),
        }))
    }

    /// The node's number in the cluster, from 1.
    pub fn number(&self) -> u64 {
        self.0.settings.number
    }

    /// The name to give to your library, by which peers know this node. It is the node's number, except that a real
    /// server gets a new id whenever it joins with an empty disk, since it has forgotten what it promised under the
    /// old one. Node 2 then has the id 1002, and next 2002. It gets no messages for its earlier ids.
    pub fn id(&self) -> u64 {
        self.0.settings.id
    }

    /// Partita's name for the node, such as `n1`.
    pub fn name(&self) -> &str {
        &self.0.settings.name
    }

    /// The first voters, in order. It is empty for a node that waits to be added. Use it only with an empty disk.
    pub fn founders(&self) -> &[u64] {
        &self.0.settings.founders
    }

    /// The shortest election timeout. Faults are timed by it, so give it to your library.
    pub fn election_ticks(&self) -> u64 {
        self.0.settings.election_ticks
    }

    /// The time between heartbeats.
    pub fn heartbeat_ticks(&self) -> u64 {
        self.0.settings.heartbeat_ticks
    }

    /// The value of a variable of the definition. A real server reads it from its environment, by the name in
    /// capitals. The process ends if the variable is missing or is no `T`.
    pub fn variable<T: FromStr>(&self, name: &str) -> T {
        let Some(text) = self.0.world.variable(name) else {
            crate::fail(format_args!("the definition gives the node no variable `{name}`"));
        };
        text.parse()
            .unwrap_or_else(|_| crate::fail(format_args!("the variable `{name}` can't be `{text}`")))
    }

    /// Whether a variable is anything but `0` or `false`.
    pub fn is_on(&self, name: &str) -> bool {
        !matches!(self.variable::<String>(name).as_str(), "0" | "false")
    }

    /// A random number. In a host it follows from the seed, and differs between nodes and between their starts.
    pub fn random(&self) -> u64 {
        let draw = self.0.draws.fetch_add(1, Ordering::Relaxed);
        split_mix(self.0.settings.seed, draw)
    }

    /// Sends a message, which may arrive late, several times or never. `kind` names it in reports.
    pub fn send(&self, to: u64, kind: impl Into<Cow<'static, str>>, bytes: Vec<u8>) {
        self.send_message(to, kind.into(), bytes, true);
    }

    /// Sends a message that arrives at most once, such as a forwarded proposal.
    pub fn send_once(&self, to: u64, kind: impl Into<Cow<'static, str>>, bytes: Vec<u8>) {
        self.send_message(to, kind.into(), bytes, false);
    }

    fn send_message(&self, to: u64, kind: Cow<'static, str>, bytes: Vec<u8>, may_repeat: bool) {
        let message = Message {
            from: self.id(),
            to,
            bytes,
            may_repeat,
        };
        self.0.world.carry_out(Effect::Send(kind, message));
    }

    /// Lets this node get each peer's messages in order and at most once, as within a TCP connection. They can still
    /// be lost. Call it in `start` if your library's documents demand such links.
    pub fn keep_order(&self) {
        self.0.world.carry_out(Effect::KeepOrder);
    }

    /// The records of a file, which is empty at first. Call it before you write to that file, as in `start`.
    pub fn records(&self, file: &str) -> Vec<Vec<u8>> {
        self.0.world.records(file)
    }

    /// Begins to add a record to a file. A crash keeps all of a write or nothing. The writes to one file become
    /// durable in order, and those to different files in any order.
    pub fn append(&self, file: &str, record: Vec<u8>) -> WriteId {
        self.write(file, Change::Append(record))
    }

    /// Begins to replace all records of a file, as one write.
    pub fn replace(&self, file: &str, records: Vec<Vec<u8>>) -> WriteId {
        self.write(file, Change::Replace(records))
    }

    fn write(&self, file: &str, change: Change) -> WriteId {
        let id = self.next_write();
        self.0
            .world
            .carry_out(Effect::Write(file.to_owned(), Write { id, change }));
        id
    }

    /// Begins a write of nothing, whose [`Stored`](crate::Input::Stored) comes a moment later. With it, work can
    /// lag as it would on another thread.
    pub fn delay(&self) -> WriteId {
        let id = self.next_write();
        self.0.world.carry_out(Effect::Delay(id));
        id
    }

    fn next_write(&self) -> WriteId {
        WriteId(self.0.writes.fetch_add(1, Ordering::Relaxed) + 1)
    }

    /// Waits until a write is durable. A real server blocks. In a host the call returns at once, but all that the
    /// node does afterwards is held back until then, and so are its inputs.
    pub fn wait_for(&self, write: WriteId) {
        self.0.world.carry_out(Effect::WaitFor(write));
    }

    /// Answers a request, at most once.
    pub fn answer(&self, request: RequestId, answer: Answer) {
        self.0.world.carry_out(Effect::Answer(request, answer));
    }

    /// Whether the simulator has armed this one of the `failure_points` of the definition.
    pub fn fails(&self, point: &str) -> bool {
        let is_armed = self.0.world.is_armed(point);
        if is_armed {
            self.0.world.carry_out(Effect::Reached(point.to_owned()));
        }
        is_armed
    }

    /// An assertion. If it does not hold, a simulation has a finding and goes on, and a real server panics.
    pub fn always(&self, holds: bool, name: &str) {
        if !holds {
            self.0.world.carry_out(Effect::Assertion(name.replace('\n', " ")));
        }
    }

    /// Whether anybody reads the trace.
    pub fn traces(&self) -> bool {
        self.0.settings.traces
    }

    /// Writes an event of the trace, and adds `n`, `e` and for a `start` also `node`. There must be at least one
    /// further member, as in `io.trace("grant", format_args!(r#""term":{term},"to":{to}"#))`.
    pub fn trace(&self, kind: &str, members: impl Display) {
        if !self.traces() {
            return;
        }
        let (id, name) = (self.id(), self.name());
        self.trace_line(match kind {
            "start" => format!(r#"{{"n":{id},"node":"{name}","e":"start",{members}}}"#),
            _ => format!(r#"{{"n":{id},"e":"{kind}",{members}}}"#),
        });
    }

    /// Writes an event that is already a whole JSON object, without a line break.
    pub fn trace_line(&self, line: String) {
        self.0.world.carry_out(Effect::Trace(line));
    }

    /// Whether anybody reads the log. Most simulated runs have none.
    pub fn logs(&self) -> bool {
        self.0.settings.logs
    }

    /// Writes to the node's log. With `format_args!`, that costs nothing in a run without logs.
    pub fn log(&self, text: impl Display) {
        if self.logs() {
            self.0.world.carry_out(Effect::Log(text.to_string()));
        }
    }

    /// Ends the node as designed, as some libraries do once it is removed. Nothing that it does later has an effect.
    pub fn exit(&self) {
        self.0.world.carry_out(Effect::Exit);
    }
}

/// The number at this place in the sequence that the generator SplitMix64 makes from a seed.
pub(crate) fn split_mix(seed: u64, place: u64) -> u64 {
    let mut bits = seed.wrapping_add((place + 1).wrapping_mul(0x9e37_79b9_7f4a_7c15));
    bits = (bits ^ (bits >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    bits = (bits ^ (bits >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    bits ^ (bits >> 31)
}
