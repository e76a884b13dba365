//! A message between nodes as people read it, with the facts by which a report finds related messages.

use std::fmt::{self, Display, Formatter};
use std::ops::RangeInclusive;

/// What a message is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// The message makes a node the leader, or refuses to.
    Election,
    /// The message stores, acknowledges or decides values.
    Replication,
    /// The message is any other step of a consensus protocol, such as a heartbeat.
    Control,
    /// The message only opens or probes a connection.
    Transport,
}

/// An entry of a log, which a message carries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Its index or slot.
    pub index: u64,
    /// When it was made, as in `term 3`.
    pub era: String,
    /// Its command.
    pub text: String,
}

/// One message.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Described {
    /// Its kind, as in `RequestVote`.
    pub kind: String,
    /// Its term, ballot, view or epoch, as in `term 3`.
    pub era: Option<String>,
    /// All else but its entries.
    pub fields: String,
    /// `None` if its protocol is not known.
    pub purpose: Option<Purpose>,
    /// What its requests and replies have too: a key, or the id of a read.
    pub topic: Option<String>,
    /// In the order of their indexes.
    pub entries: Vec<Entry>,
    /// The indexes that its sender says it has stored.
    pub acknowledges: Option<RangeInclusive<u64>>,
}

impl Described {
    pub(crate) fn new(purpose: Purpose, fields: &[(&str, &dyn Display)]) -> Described {
        let fields = fields.iter().map(|(name, value)| format!("{name}: {value}"));
        Described {
            fields: Vec::from_iter(fields).join(", "),
            purpose: Some(purpose),
            ..Described::default()
        }
    }

    pub(crate) fn called(mut self, kind: Option<&str>) -> Described {
        self.kind = kind.unwrap_or("Message").to_owned();
        self
    }

    pub(crate) fn during(mut self, era: String) -> Described {
        self.era = Some(era);
        self
    }

    pub(crate) fn about(mut self, topic: impl Display) -> Described {
        self.topic = Some(topic.to_string());
        self
    }

    /// Each has its index, its era and its command.
    pub(crate) fn carrying(mut self, entries: impl Iterator<Item = (u64, String, String)>) -> Described {
        self.entries = entries
            .map(|(index, era, text)| Entry { index, era, text })
            .collect();
        self
    }

    pub(crate) fn acknowledging(mut self, indexes: RangeInclusive<u64>) -> Described {
        self.acknowledges = Some(indexes);
        self
    }

    /// `RequestVote, term 3`.
    pub fn name(&self) -> String {
        match &self.era {
            Some(era) => format!("{}, {era}", self.kind),
            None => self.kind.clone(),
        }
    }
}

impl Display for Described {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&self.name())?;
        if !self.fields.is_empty() {
            write!(f, " · {}", self.fields)?;
        }
        self.entries
            .iter()
            .try_for_each(|it| write!(f, " [#{}, {}: {}]", it.index, it.era, it.text))
    }
}

pub(crate) fn or_none(value: Option<impl Display>) -> String {
    value.map_or("none".to_owned(), |it| it.to_string())
}

/// A message with this purpose and these fields. Each is `name = value`, or the name of a variable.
macro_rules! fields {
    (@value $name:ident) => { $name };
    (@value $name:ident $value:expr) => { $value };
    ($purpose:ident $(, $name:ident $(= $value:expr)?)*) => {
        $crate::described::Described::new(
            $crate::described::Purpose::$purpose,
            &[$((stringify!($name), &fields!(@value $name $($value)?))),*],
        )
    };
}
pub(crate) use fields;
