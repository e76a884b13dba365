//! For nodes without networking code, whose messages the controller carries between their standard inputs and outputs.

use std::collections::BTreeMap;
use std::process::{ChildStdin, ChildStdout};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime};

use serde::{Deserialize, Serialize};

/// Carries the messages of one cluster: see [`Target::relay`](crate::Target::relay).
pub trait Relay: Send + Sync {
    /// Takes the standard input and output of a node, given by its index, each time that it is started.
    fn started(&self, node: usize, input: ChildStdin, output: ChildStdout);

    /// How many messages each node has got from its peers. They are counted if the run [has twins](crate::Options::has_twins).
    fn messages_heard(&self) -> Vec<u64>;

    /// Takes the standard input and output of a second copy of a node, and gives it the node's past input while nobody hears
    /// it. There is one twin at a time. Returns its status, which the relay keeps up to date.
    fn add_twin(&self, node: usize, input: ChildStdin, output: ChildStdout) -> Arc<Mutex<TwinStatus>>;

    /// From now on these peers, and every second client of the node, talk with the twin instead of the first copy.
    fn split(&self, peers: &[usize]);

    /// Gives all peers and clients back to the first copy, and closes the twin's pipes.
    fn remove_twin(&self);

    /// How many messages servers have sent so far.
    fn sent_by_servers(&self) -> u64 {
        0
    }

    /// Whether asking a node for its state may bring it closer to the others, so that a repeated read would hide a stale one.
    fn reads_have_effects(&self) -> bool {
        false
    }

    /// In [virtual time](crate::Options::virtual_time) a relay has no thread. This reads what the `active` nodes have
    /// written, and carries the messages that are due. The relay calls `wake` when it needs another step before the next is.
    fn step(&self, _active: &[usize], _wake: &Wake) -> RelayStep {
        RelayStep::default()
    }

    /// Stops carrying messages, and completes their logs. The nodes' pipes stay open.
    ///
    /// # Errors
    /// When the relay itself has lost messages. The run then says nothing about the nodes.
    fn finish(&self) -> Result<MessageStats, String>;
}

/// Asks for another [step](Relay::step).
pub type Wake = Arc<dyn Fn() + Send + Sync>;

/// What a [step](Relay::step) of a relay has done.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct RelayStep {
    /// The nodes that may be able to go on: it has written to their standard input, or has made room in their output.
    pub served: Vec<usize>,
    /// The messages that it has taken from nodes.
    pub sent: Vec<Sent>,
    /// How many messages anybody has sent so far, which is the id of the next.
    pub messages: u64,
    /// When it needs the next step at the latest.
    pub next_due: Option<Instant>,
}

/// A message that a node has sent.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Sent {
    /// The sender.
    pub node: usize,
    /// The receiver, if that is a node.
    pub to: Option<usize>,
    /// The `type` of its body.
    pub kind: String,
    /// Whether it goes to a client of the workload.
    pub is_to_client: bool,
}

/// The links over which a [`Relay`] sends, and on which faults act. An end of a link is a node's index, or `None` for the
/// clients.
pub trait MessageNetwork: Send + Sync {
    /// Sends a message, and returns whether it arrives at once. If not, it is lost, or it comes from
    /// [`take_due`](MessageNetwork::take_due) later. `message` gives its text, if that is needed.
    fn passes(&self, from: Option<usize>, to: Option<usize>, message: &dyn Fn() -> Vec<u8>) -> bool;

    /// When the next delayed message is due. Healing a fault can make that earlier.
    fn next_due(&self) -> Option<Instant>;

    /// A delayed message that is due now, after its sender and receiver.
    fn take_due(&self) -> Option<(Option<usize>, Option<usize>, Vec<u8>)>;

    /// How many bytes of messages it keeps for later. A message that neither passes nor adds to them is lost.
    fn kept_bytes(&self) -> usize {
        0
    }

    /// Whether a node has a process that is not paused.
    fn is_running(&self, node: usize) -> bool;

    /// What a clock of a node shows that has no fault.
    fn time_of_day(&self) -> SystemTime {
        SystemTime::now()
    }
}

/// How far a [twin](Relay::add_twin) has got.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct TwinStatus {
    /// Whether it has answered `init`, and read the past input that it gets.
    pub is_ready: bool,
    /// How many messages of that input it was given.
    pub replayed: u64,
    /// How many it was not.
    pub missed: u64,
    /// For the first copy and for the twin: how many messages it has sent to which peer since the split.
    pub sent: [BTreeMap<usize, u64>; 2],
    /// How many requests clients have sent to any node since the split.
    pub requests: u64,
}

/// What became of the messages of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MessageStats {
    /// The messages whose `src` or `dest` is a client.
    pub clients: MessageCounts,
    /// All others: between nodes, and between nodes and services.
    pub servers: MessageCounts,
    /// How much longer than their latency the relay kept the servers' messages: the median and the 99th percentile.
    pub lateness: Option<(Duration, Duration)>,
}

/// How many messages were sent, and how many arrived.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MessageCounts {
    /// The messages that were sent, including those that were lost.
    pub sent: u64,
    /// The messages that arrived. A message that a fault duplicates counts twice.
    pub received: u64,
}

impl MessageStats {
    /// The messages of clients and servers together.
    pub fn all(&self) -> MessageCounts {
        MessageCounts {
            sent: self.clients.sent + self.servers.sent,
            received: self.clients.received + self.servers.received,
        }
    }
}
