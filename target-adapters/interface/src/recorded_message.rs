//! Messages between nodes that were carried for them, as they are recorded.

use serde::{Deserialize, Serialize};

/// The file beside a node's data that holds them, a [`RecordedMessage`] a line.
pub const MESSAGES: &str = "messages.jsonl";

/// A message that was sent, or that arrived. Both have the same `src`, `dest` and `id`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordedMessage {
    /// When, in microseconds since 1970. It comes first in a line, so that readers can skip others without parsing them.
    pub at_us: u64,
    /// Whether it arrived; otherwise it was sent.
    pub arrived: bool,
    /// The sender.
    pub src: String,
    /// The receiver.
    pub dest: String,
    /// Its number among those that the sender sent.
    pub id: u64,
    /// Its type, in a word.
    pub word: String,
    /// Its contents, cut short if they are long; empty if it arrived.
    pub body: String,
}
