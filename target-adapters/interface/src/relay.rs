//! For nodes without networking code, whose messages the controller carries between their standard inputs and outputs.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// What became of the messages of a run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MessageStats {
    /// The messages whose `src` or `dest` is a client.
    pub clients: MessageCounts,
    /// All others: between nodes, and between nodes and services.
    pub servers: MessageCounts,
    /// How much longer than its latency the relay kept a message: the median and the 99th percentile. `None` if no message
    /// had a latency.
    pub lateness: Option<(Duration, Duration)>,
}

/// How many messages were sent, and how many arrived.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MessageCounts {
    /// Those that were lost count too.
    pub sent: u64,
    /// One that a fault duplicates counts twice.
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
