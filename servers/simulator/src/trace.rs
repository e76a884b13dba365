//! The readable trace of a run: its events in order, one line each.

use std::collections::BTreeMap;
use std::fmt;

use partita_protocols::{Effect, NodeId};
use serde::{Deserialize, Serialize};

use crate::event_queue::Time;
use crate::schedule::Fault;

/// The longest text of a message or a command in an event, in characters.
const TEXT_MAX: usize = 200;

/// An event of a trace.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TraceEvent {
    /// Simulated microseconds since the start.
    pub time_us: Time,
    /// The node at which it happened, if any.
    pub node: Option<String>,
    /// What happened.
    pub what: EventKind,
}

/// What happened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum EventKind {
    /// The node sent a message.
    Sent {
        /// The number of the message.
        message: u64,
        /// The receiver.
        to: String,
        /// The message as text.
        text: String,
    },
    /// A message reached the node.
    Delivered {
        /// The number of the message.
        message: u64,
        /// The sender.
        from: String,
    },
    /// A message to the node was lost.
    Lost {
        /// The number of the message.
        message: u64,
        /// The sender.
        from: String,
    },
    /// The node began to write a record.
    Wrote {
        /// The number of the write.
        write: u64,
        /// The size of the record.
        bytes: usize,
    },
    /// The node started to replace its log by a snapshot.
    Compacted {
        /// The number of the write.
        write: u64,
        /// The size of the snapshot.
        bytes: usize,
    },
    /// All the node's writes up to this one are durable.
    Synced {
        /// The number of the write.
        write: u64,
    },
    /// The node restored its state from a snapshot.
    Restored {
        /// Its last index.
        index: u64,
    },
    /// The node applied an entry.
    Applied {
        /// Its index.
        index: u64,
    },
    /// The node's role or term changed.
    Became {
        /// Its role.
        role: String,
        /// The term, ballot, view or epoch.
        term: u64,
    },
    /// The node started.
    Started,
    /// The node crashed.
    Crashed {
        /// How many writes were lost with it.
        writes_lost: usize,
    },
    /// A fault began.
    FaultBegan {
        /// The fault's index in the schedule.
        number: usize,
        /// The fault.
        fault: Fault,
    },
    /// The fault that just began had no effect.
    FaultSkipped {
        /// The fault's index in the schedule.
        number: usize,
        /// The reason.
        why: String,
    },
    /// A fault reached its scheduled end.
    FaultEnded {
        /// The fault's index in the schedule.
        number: usize,
        /// The fault.
        fault: Fault,
    },
    /// All faults were healed.
    Healed,
    /// A client or the operator sent the node a request.
    Asked {
        /// The number of the request.
        request: u64,
        /// The client, or `operator`.
        by: String,
        /// The request as text.
        text: String,
    },
    /// A request ended at the node.
    Ended {
        /// The number of the request.
        request: u64,
        /// The outcome as text.
        text: String,
    },
    /// A node of a host wrote a line to its log.
    Logged {
        /// The line.
        text: String,
    },
    /// A property was violated.
    Violated {
        /// The name of the property.
        property: String,
        /// How it showed.
        text: String,
    },
}

impl fmt::Display for TraceEvent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (seconds, micros) = (self.time_us / 1_000_000, self.time_us % 1_000_000);
        let node = self.node.as_deref().unwrap_or("-");
        write!(f, "{seconds:3}.{micros:06} {node:<4} {}", self.what)
    }
}

impl fmt::Display for EventKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            EventKind::Sent { message, to, text } => write!(f, "-> {to} #{message} {text}"),
            EventKind::Delivered { message, from } => write!(f, "<- {from} #{message}"),
            EventKind::Lost { message, from } => write!(f, "x- {from} #{message} lost"),
            EventKind::Wrote { write, bytes } => write!(f, "write {write}: {bytes} bytes"),
            EventKind::Compacted { write, bytes } => {
                write!(
                    f,
                    "write {write}: replaces the log by a snapshot of {bytes} bytes"
                )
            }
            EventKind::Synced { write } => write!(f, "synced up to write {write}"),
            EventKind::Restored { index } => write!(f, "restores the state at index {index}"),
            EventKind::Applied { index } => write!(f, "applies index {index}"),
            EventKind::Became { role, term } => write!(f, "is {role} in term {term}"),
            EventKind::Started => f.write_str("starts"),
            EventKind::Crashed { writes_lost } => write!(f, "crashes, and loses {writes_lost} writes"),
            EventKind::FaultBegan { fault, .. } => write!(f, "fault: {fault}"),
            EventKind::FaultSkipped { why, .. } => write!(f, "fault skipped: {why}"),
            EventKind::FaultEnded { fault, .. } => write!(f, "fault ends: {fault}"),
            EventKind::Healed => f.write_str("all faults are over"),
            EventKind::Asked { request, by, text } => write!(f, "{by} asks ?{request}: {text}"),
            EventKind::Ended { request, text } => write!(f, "?{request} ends: {text}"),
            EventKind::Logged { text } => f.write_str(text),
            EventKind::Violated { property, text } => write!(f, "VIOLATED: {property}: {text}"),
        }
    }
}

/// Truncates a long text.
pub(crate) fn shortened(mut text: String) -> String {
    if let Some((end, _)) = text.char_indices().nth(TEXT_MAX) {
        text.truncate(end);
        text.push_str("...");
    }
    text
}

/// The kinds of the messages in a trace, by their numbers.
pub(crate) type MessageKinds = BTreeMap<u64, &'static str>;

/// Collects the trace, if one is wanted.
#[derive(Debug, Default)]
pub(crate) struct Recorder {
    events: Option<Vec<TraceEvent>>,
    message_kinds: MessageKinds,
}

impl Recorder {
    pub(crate) fn on() -> Recorder {
        Recorder {
            events: Some(Vec::new()),
            ..Recorder::default()
        }
    }

    pub(crate) fn is_on(&self) -> bool {
        self.events.is_some()
    }

    pub(crate) fn note(&mut self, time_us: Time, node: Option<NodeId>, what: impl FnOnce() -> EventKind) {
        if let Some(events) = &mut self.events {
            events.push(TraceEvent {
                time_us,
                node: node.map(|node| node.to_string()),
                what: what(),
            });
        }
    }

    /// Records an effect on the disk or the store. Messages and answers are recorded where they are sent.
    pub(crate) fn effect<M>(&mut self, time_us: Time, node: NodeId, effect: &Effect<M>) {
        let what = match effect {
            Effect::Persist { write, record } => EventKind::Wrote {
                write: write.0,
                bytes: record.len(),
            },
            Effect::Compact { write, snapshot, .. } => EventKind::Compacted {
                write: write.0,
                bytes: snapshot.len(),
            },
            Effect::Restore { index, .. } => EventKind::Restored { index: *index },
            Effect::Apply { index, .. } => EventKind::Applied { index: *index },
            _ => return,
        };
        self.note(time_us, Some(node), || what);
    }

    pub(crate) fn note_kind(&mut self, message: u64, kind: impl FnOnce() -> Option<&'static str>) {
        if self.is_on()
            && let Some(kind) = kind()
        {
            self.message_kinds.insert(message, kind);
        }
    }

    pub(crate) fn finish(self) -> (Vec<TraceEvent>, MessageKinds) {
        (self.events.unwrap_or_default(), self.message_kinds)
    }
}
