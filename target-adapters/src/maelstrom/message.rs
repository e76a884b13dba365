//! The message format of Maelstrom, and what the router knows about a message on its way.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// A message. Its body is passed on unparsed.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Message {
    /// Its number, which the router gives it. Maelstrom numbers messages, too.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) id: Option<u64>,
    pub(super) src: String,
    pub(super) dest: String,
    pub(super) body: Box<RawValue>,
}

impl Message {
    /// A message with this body.
    pub(super) fn new(src: &str, dest: &str, body: &impl Serialize) -> serde_json::Result<Message> {
        Ok(Message {
            id: None,
            src: src.to_owned(),
            dest: dest.to_owned(),
            body: serde_json::value::to_raw_value(body)?,
        })
    }

    /// The message as a line.
    pub(super) fn line(&self) -> String {
        let mut line = serde_json::to_string(self).unwrap_or_default();
        line.push('\n');
        line
    }
}

/// Whether a name is that of a client, as `c12` is.
pub(super) fn is_client(name: &str) -> bool {
    name.strip_prefix('c')
        .is_some_and(|number| number.parse::<u64>().is_ok())
}

/// The part that every body has.
#[derive(Debug, Default, Deserialize)]
pub(super) struct BodyHeader {
    #[serde(rename = "type", default)]
    pub(super) kind: String,
}

impl BodyHeader {
    pub(super) fn of(message: &Message) -> BodyHeader {
        serde_json::from_str(message.body.get()).unwrap_or_default()
    }
}

/// Who really sent a message, whatever its `src` says; or who is to get it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Party {
    Node(usize),
    /// The second copy of a node: see [`twins`](super::twins).
    Twin(usize),
    Client,
    /// The client that sends `init`. No fault hits its messages.
    Starter,
    Service,
}

impl Party {
    pub(super) fn node(self) -> Option<usize> {
        match self {
            Party::Node(node) | Party::Twin(node) => Some(node),
            _ => None,
        }
    }

    /// What logs and services call it, if its messages say `name`. The twin of `n1` is `n1'`.
    pub(super) fn label(self, name: &str) -> String {
        match self {
            Party::Twin(_) if !is_client(name) => format!("{name}'"),
            _ => name.to_owned(),
        }
    }
}

/// A message on its way.
pub(super) struct Envelope {
    pub(super) from: Party,
    pub(super) to: Party,
    pub(super) message: Message,
    /// The `type` of its body.
    pub(super) kind: String,
}

impl Envelope {
    /// About how much memory it takes, in bytes.
    pub(super) fn size(&self) -> usize {
        self.message.body.get().len() + 300
    }

    pub(super) fn is_of_clients(&self) -> bool {
        is_client(&self.message.src) || is_client(&self.message.dest)
    }
}
