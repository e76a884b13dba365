//! How nodes have ended, and the errors that they have logged. Times are on the run's clock.

use partita_history::{clock, printable};
use serde::{Deserialize, Serialize};

/// How the message of a race begins. Its functions are those of the two accesses, and not one stack.
pub const RACE: &str = "data race";

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Crash {
    /// Empty in the runs of earlier versions.
    #[serde(default)]
    pub node: String,
    pub time: Option<u64>,
    /// The line that says best why. Suppressions of earlier versions go by it.
    pub last_words: String,
    /// Whether a sanitizer has ended it, whose report is among the logged errors.
    #[serde(default)]
    pub is_reported: bool,
    /// Whether it is a panic by which the process was not seen to end.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_only_logged: bool,
    pub message: String,
    pub functions: Vec<String>,
    /// If earlier versions missed its stack trace: the message that they gave it.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub former_message: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub stack: String,
}

/// A sanitizer's report, a forbidden line, or a server's own alarm.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct LoggedError {
    pub node: String,
    pub time: Option<u64>,
    /// Its name; `None` for a line.
    pub sanitizer: Option<String>,
    /// Whether it is a line by which the server says that its own state is wrong.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_alarm: bool,
    /// The kind of the report, or the pattern that the line matches.
    pub message: String,
    pub functions: Vec<String>,
    /// Its most telling lines.
    pub quote: String,
}

impl LoggedError {
    /// What it is and where, the same on every node.
    pub fn name(&self) -> String {
        match (&self.sanitizer, &self.functions[..]) {
            (None, _) => format!("a line that matches `{}`", self.message),
            (_, []) => self.message.clone(),
            (_, functions) => {
                let between = if self.message.starts_with(RACE) {
                    "` and `"
                } else {
                    "`, called from `"
                };
                format!("{} in `{}`", self.message, functions.join(between))
            }
        }
    }

    pub fn headline(&self) -> String {
        let (node, name) = (printable(&self.node), self.name());
        match &self.sanitizer {
            Some(sanitizer) => format!("{sanitizer} on {node} reports: {name}"),
            None if self.is_alarm => {
                format!("{node} logged {name}, by which it says that its state or a peer's is wrong")
            }
            None => format!("{node} logged {name}, which the definition forbids"),
        }
    }
}

/// The first kill of a node that did not stop in time, and that does not promise to survive a kill.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UnpromisedKill {
    pub node: String,
    /// On the run's clock.
    pub time: u64,
}

impl UnpromisedKill {
    /// The reason for *unknown*, from that for a violation.
    pub fn may_explain(&self, violation: &str) -> String {
        format!(
            "{} did not stop in time, so Partita killed it at {}. It does not promise to survive a kill, which may explain this: {violation}",
            printable(&self.node),
            clock(self.time, 3)
        )
    }
}
