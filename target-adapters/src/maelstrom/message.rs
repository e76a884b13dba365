//! The message format of Maelstrom, and the handshake with a bridge.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// A message. Its body is passed on unparsed.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Message {
    /// Its number, which the bridge of its sender gives it. Maelstrom numbers messages, too.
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

/// The first line that a client, or the controller, writes to a bridge.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Hello {
    /// A client with this name: messages to and from it follow.
    Client(String),
    /// The controller provides the services: messages to and from them follow, and the bridge's reports.
    Services,
    /// The controller asks whether the node is up.
    Status,
}
