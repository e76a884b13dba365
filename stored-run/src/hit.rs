//! The single events of faults, as `hits.jsonl` has them. All times are microseconds since the load began.

use serde::{Deserialize, Serialize};

/// One thing that a fault has done.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hit {
    /// The id of the fault.
    pub fault: u64,
    /// When it did that.
    pub at_us: i64,
    /// What it did.
    #[serde(flatten)]
    pub what: What,
    /// The setting `event` with which a fault waits for the like.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub event: Option<String>,
}

/// What was hit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum What {
    /// A thread.
    Stall(Stall),
    /// A request and its reply. Only virtual time sees them.
    Exchange(Exchange),
}

/// One thread stood still at a system call or in a function, while the others ran.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stall {
    /// Whose thread it was.
    pub node: String,
    /// For how long.
    pub us: u64,
    /// The name of the call. It is empty in a function.
    pub call: String,
    /// If that wrote to the log: the words of the line, without those that have digits.
    pub logged: Option<String>,
    /// The function in which it met a breakpoint.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub function: Option<String>,
}

/// What one end of a TCP connection had sent last, and what the other end sent after that.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exchange {
    /// The node that had connected, or `clients`.
    pub client: String,
    /// The node that had accepted.
    pub server: String,
    /// What the client sent.
    pub request: Message,
    /// `None` if the server sent nothing.
    pub reply: Option<Message>,
    /// When the client next sent this server the same bytes, on any connection.
    pub again_us: Option<i64>,
}

/// A request or a reply.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// Its beginning, for people, with secrets masked.
    pub text: String,
    /// Its whole length.
    pub bytes: u64,
    /// When it was sent.
    pub sent_us: i64,
    /// When all of it had reached the receiver's socket; `None` if it never did.
    pub arrived_us: Option<i64>,
}
