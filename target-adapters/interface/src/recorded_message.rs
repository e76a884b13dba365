//! The record of messages between nodes, for targets whose messages Partita relays.

use serde::{Deserialize, Serialize};

/// The file beside a node's data directory that has one [`RecordedMessage`] per line.
pub const MESSAGES: &str = "messages.jsonl";

/// In virtual time, the file beside it with the node's messages that were dropped, each with that moment and without its body.
pub const LOST_MESSAGES: &str = "lost-messages.jsonl";

/// The file beside it that says when the node's log had which length: `at_us` and `bytes` on each line.
pub const LOG_TIMES: &str = "log-times.jsonl";

/// The file beside it that says how long the node's log was before its latest start, in bytes. Without it, the log was empty.
pub const LOG_START_FILE: &str = ".log-start";

/// The variable that names the file beside it to which the SDKs of Antithesis write assertions.
pub const ASSERTIONS_VARIABLE: &str = "ANTITHESIS_SDK_LOCAL_OUTPUT";

/// The file in a run directory that gives each process of the history its name in messages, as one JSON object.
pub const CLIENT_NAMES: &str = "clients.json";

/// A message that was sent, or that arrived. Both have the same `src`, `dest` and `id`, except that a twin
/// has a `'` after its name, which as a receiver only the arrival shows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedMessage {
    /// The time, in microseconds since 1970. It comes first, so that readers can skip a line without parsing it.
    pub at_us: u64,
    /// Whether it arrived; otherwise it was sent.
    pub arrived: bool,
    /// The sender.
    pub src: String,
    /// The receiver.
    pub dest: String,
    /// Its sequence number at the sender.
    pub id: u64,
    /// Its message type.
    pub word: String,
    /// Its contents, cut short if they are long; empty if it arrived.
    pub body: String,
}
