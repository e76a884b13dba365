//! The events of the simulation loop.

use std::fmt;

use partita_protocols::store::{self, Answer};
use partita_protocols::{Administration, Decode, NodeId, Proposal, Query, RequestId, WriteId};

use crate::event_queue::{Queue, Time};
use crate::trace::shortened;

/// An event of the simulation loop. `M` is a message of the host, and `O` an event of its own.
#[derive(Debug)]
pub(crate) enum Event<M, O> {
    Node {
        node: NodeId,
        event: NodeEvent<M, O>,
    },
    /// A client is ready for its next request.
    ClientNext(usize),
    /// An answer reaches a client.
    Answer {
        client: usize,
        request: RequestId,
        outcome: Outcome,
    },
    /// A client's request may have timed out.
    ClientTimeout(usize),
    /// It is time to draw the next fault.
    NextFault,
    /// A node that was removed is stopped.
    Retire(NodeId),
    /// A node that has ended as designed is started again.
    Restart(NodeId),
    /// All faults are healed.
    Healed,
    /// The run is over.
    End,
}

/// An event at one node.
#[derive(Clone, Debug)]
pub(crate) enum NodeEvent<M, O> {
    Tick {
        incarnation: u64,
    },
    Deliver {
        from: NodeId,
        /// Identifies the message in a trace.
        number: u64,
        message: M,
    },
    /// A sync is done.
    Synced {
        incarnation: u64,
        last: WriteId,
    },
    /// The node is told that its writes are durable. A lying disk says so too early.
    Claimed {
        incarnation: u64,
        last: WriteId,
    },
    /// The node crashes during a sync.
    SyncCrash {
        incarnation: u64,
    },
    Request(Request),
    /// An event that the host has scheduled for itself.
    Own {
        incarnation: u64,
        event: O,
    },
}

/// A request to a node, from a client or the operator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Request {
    Apply(Proposal),
    Read(Query),
    Administer {
        request: RequestId,
        what: Administration,
    },
    /// A request of the operator that only a user's host has: its command, and the words after the node and the request.
    OfHost {
        request: RequestId,
        command: &'static str,
        arguments: String,
    },
}

impl Request {
    /// The request as text, for a trace.
    pub(crate) fn text(&self) -> String {
        match self {
            Request::Apply(Proposal { command, .. }) | Request::Read(Query { command, .. }) => {
                match store::Command::from_bytes(command) {
                    // The trace already names the client.
                    Ok(command) => shortened(command.operation.to_string()),
                    Err(_) => store::text(command),
                }
            }
            Request::Administer { what, .. } => what.to_string(),
            Request::OfHost {
                command, arguments, ..
            } => format!("{command} {arguments}"),
        }
    }
}

/// How a request ended, as far as its node knows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    Answer(Answer),
    Refused(Option<NodeId>),
    Unknown,
    /// An operator's request was carried out, or rejected.
    Done,
    Rejected,
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Answer(answer) => write!(f, "{answer}"),
            Outcome::Refused(Some(leader)) => write!(f, "refused: {leader} leads"),
            Outcome::Refused(None) => f.write_str("refused: no leader is known"),
            Outcome::Unknown => f.write_str("unknown"),
            Outcome::Done => f.write_str("done"),
            Outcome::Rejected => f.write_str("rejected"),
        }
    }
}

impl<M, O> Queue<Event<M, O>> {
    /// Schedules an event at a node.
    pub(crate) fn at(&mut self, delay: Time, node: NodeId, event: NodeEvent<M, O>) {
        self.after(delay, Event::Node { node, event });
    }
}
