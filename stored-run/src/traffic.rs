//! `traffic.jsonl`: each message between the servers of a run in virtual time. All views of those messages are made from it.

use serde::{Deserialize, Serialize};

use crate::diagram::{Arrow, LATE_US};

/// A healthy link takes less than so many microseconds.
pub const DUE_US: u64 = 5_000;

/// What a message is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Purpose {
    /// It makes a node the leader, or refuses to.
    Election,
    /// It stores, acknowledges or decides values.
    Replication,
    /// It is any other step of a consensus protocol, such as a heartbeat.
    Control,
    /// It only opens or probes a connection.
    Transport,
}

/// An entry of a log, which a message carries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    /// Its index or slot.
    pub index: u64,
    /// When it was made, as in `term 3`.
    pub era: String,
    /// Its command.
    pub text: String,
}

/// A line of the file. Older runs have only the members of an [`Arrow`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Message {
    /// The sender's position among the nodes.
    pub from: usize,
    /// The receiver's.
    pub to: usize,
    /// Microseconds since the load began.
    pub sent_us: u64,
    /// When all of it had reached the receiver's socket.
    pub arrived_us: Option<u64>,
    /// Its kind, and its term or ballot.
    pub word: String,
    /// All else but its entries.
    pub label: String,
    /// Whether it is known that it could no longer arrive.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lost: bool,
    /// `None` if its protocol is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub purpose: Option<Purpose>,
    /// What its requests and replies have too: a key, or the id of a read.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub topic: Option<String>,
    /// In the order of their indexes.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub entries: Vec<Entry>,
    /// The first and the last index that its sender says it has stored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub acknowledges: Option<(u64, u64)>,
}

/// What became of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fate {
    Prompt,
    Late,
    Lost,
    /// It had not arrived when the record ended.
    Undelivered,
}

impl Message {
    pub fn of(arrow: &Arrow) -> Message {
        let Arrow {
            from,
            to,
            sent_us,
            arrived_us,
            word,
            label,
        } = arrow.clone();
        Message {
            from,
            to,
            sent_us,
            arrived_us,
            word,
            label,
            ..Message::default()
        }
    }

    /// For a stored diagram.
    pub fn arrow(&self) -> Arrow {
        Arrow {
            from: self.from,
            to: self.to,
            sent_us: self.sent_us,
            arrived_us: self.arrived_us,
            word: self.word.clone(),
            label: self.contents(|_| true),
        }
    }

    pub fn took_us(&self) -> Option<u64> {
        Some(self.arrived_us?.saturating_sub(self.sent_us))
    }

    pub fn fate(&self) -> Fate {
        match self.took_us() {
            Some(LATE_US..) => Fate::Late,
            Some(_) => Fate::Prompt,
            None if self.lost => Fate::Lost,
            None => Fate::Undelivered,
        }
    }

    pub fn is_of_consensus(&self) -> bool {
        self.purpose.is_some_and(|it| it != Purpose::Transport)
    }

    /// Its name and contents, with the entries that are wanted and a count of the others.
    pub fn text(&self, is_wanted: impl Fn(&Entry) -> bool) -> String {
        match self.contents(is_wanted) {
            contents if contents.is_empty() => self.word.clone(),
            // The simulator's messages begin with their names.
            contents if self.purpose.is_none() && contents.starts_with(&self.word) => contents,
            contents => format!("{} · {contents}", self.word),
        }
    }

    fn contents(&self, is_wanted: impl Fn(&Entry) -> bool) -> String {
        let wanted = self.entries.iter().filter(|it| is_wanted(it));
        let mut parts = Vec::from_iter(wanted.map(|it| format!("[#{}, {}: {}]", it.index, it.era, it.text)));
        if let others @ 1.. = self.entries.len() - parts.len() {
            parts.push(format!("[{others} more]"));
        }
        format!("{} {}", self.label, parts.join(" ")).trim().to_owned()
    }
}
