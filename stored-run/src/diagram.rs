//! `messages.json`: the last messages of a run, as a sequence diagram.

use serde::{Deserialize, Serialize};

/// A message that takes so long is called late.
pub const LATE_US: u64 = 100_000;

/// A message sequence diagram.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Diagram {
    /// The version of its JSON form ([`crate::FORMAT`]).
    pub format: u32,
    /// Its title.
    pub title: String,
    /// The nodes, from left to right.
    pub lanes: Vec<String>,
    /// Messages.
    pub arrows: Vec<Arrow>,
    /// Events other than messages.
    pub marks: Vec<Mark>,
    /// The changes of each node's role, in order of time, including those before the window.
    pub states: Vec<State>,
    /// The start of the time window, in microseconds.
    pub from_us: u64,
    /// The end of the time window, in microseconds.
    pub to_us: u64,
}

/// A message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Arrow {
    /// The sender's lane.
    pub from: usize,
    /// The receiver's lane.
    pub to: usize,
    /// When it was sent.
    pub sent_us: u64,
    /// When it arrived; none if it was lost.
    pub arrived_us: Option<u64>,
    /// Its kind, in one word.
    pub word: String,
    /// Its full text. If that begins with an id and a space, as in `m456 `, the arrow is called by the id.
    pub label: String,
}

/// An event other than a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// The lane of its node, if it has one.
    pub lane: Option<usize>,
    /// When it happened, in microseconds.
    pub time_us: u64,
    /// Its kind.
    pub kind: MarkKind,
    /// A short label.
    pub text: String,
}

/// The kind of a [`Mark`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum MarkKind {
    /// A node changed its role.
    State,
    /// A disk operation, or a line in a log.
    Disk,
    /// A node applied an entry.
    Applied,
    /// A fault began or ended.
    Fault,
    /// A property was violated.
    Violation,
}

/// The role of a node from some time on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    /// The node's lane.
    pub lane: usize,
    /// When it took that role, in microseconds.
    pub from_us: u64,
    /// The role.
    pub kind: StateKind,
}

/// The role of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StateKind {
    /// Follower.
    Follows,
    /// Candidate.
    Stands,
    /// Leader.
    Leads,
    /// Not running.
    Down,
}
