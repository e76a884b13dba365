//! One line of a trace, as `docs/reference/traces.md` describes it.

mod voters;

use std::fmt;
use std::hash::{DefaultHasher, Hasher as _};

use serde::de::{self, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;

pub(crate) use self::voters::Voters;

const VERSION: u32 = 1;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Kind {
    Start,
    Stored,
    Ask,
    Grant,
    Propose,
    Ack,
    Commit,
    Apply,
    Capture,
    Members,
    Read,
    Follow,
    Serve,
    /// Partita is about to start a process.
    Launch,
    /// Partita has deleted or damaged a node's data.
    Wipe,
    /// Partita takes the cluster back to an earlier state.
    Rewind,
    #[default]
    #[serde(other)]
    Other,
}

impl Kind {
    /// The kinds of events that nodes write, with their names.
    pub(crate) const OF_NODES: [(Kind, &str); 13] = [
        (Kind::Start, "start"),
        (Kind::Stored, "stored"),
        (Kind::Ask, "ask"),
        (Kind::Grant, "grant"),
        (Kind::Propose, "propose"),
        (Kind::Ack, "ack"),
        (Kind::Commit, "commit"),
        (Kind::Apply, "apply"),
        (Kind::Capture, "capture"),
        (Kind::Members, "members"),
        (Kind::Read, "read"),
        (Kind::Follow, "follow"),
        (Kind::Serve, "serve"),
    ];
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Protocol {
    #[default]
    Raft,
    MultiPaxos,
    SequencePaxos,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(expecting = "an object")]
pub(crate) struct Event {
    #[serde(skip)]
    pub(crate) line: u64,
    #[serde(rename = "e")]
    pub(crate) kind: Kind,
    #[serde(default, rename = "n")]
    pub(crate) by: Name,
    pub(crate) node: Option<String>,
    version: Option<u32>,
    pub(crate) protocol: Option<Protocol>,
    #[serde(default)]
    pub(crate) wiped: bool,
    /// The invariants whose doubtful step the design allows for.
    pub(crate) allows: Option<Vec<String>>,
    pub(crate) term: Option<u64>,
    pub(crate) vote: Option<(u64, Name)>,
    /// In Sequence Paxos, the ballot in which the whole log is accepted.
    pub(crate) accepted: Option<u64>,
    pub(crate) to: Option<Name>,
    pub(crate) first: Option<u64>,
    pub(crate) last: Option<Last>,
    pub(crate) prev: Option<Position>,
    pub(crate) entries: Option<Vec<Entry>>,
    pub(crate) entry: Option<Entry>,
    pub(crate) delete: Option<(u64, u64)>,
    pub(crate) snapshot: Option<Position>,
    pub(crate) voters: Option<Voters>,
    pub(crate) commit: Option<u64>,
    pub(crate) after: Option<u64>,
    pub(crate) index: Option<u64>,
    pub(crate) state: Option<Name>,
    pub(crate) id: Option<Name>,
    pub(crate) group: Option<Name>,
    pub(crate) lease: Option<bool>,
    pub(crate) reports: Option<Vec<Kind>>,
}

/// The line without a byte order mark, and without what a logger has put before its event.
pub(crate) fn bare(line: &[u8]) -> &[u8] {
    let prefix = line.iter().position(|&it| it == b'{').unwrap_or(0);
    let text = line[prefix..].trim_ascii();
    text.strip_prefix("\u{feff}".as_bytes()).unwrap_or(text)
}

#[derive(Deserialize)]
struct OnlyKind {
    e: Kind,
}

/// The name of a member that does not have its type.
fn wrong_member(line: &str) -> Option<String> {
    let members: serde_json::Map<String, Value> = serde_json::from_str(line).ok()?;
    let is_wrong = |(name, value): &(String, Value)| {
        Event::deserialize(serde_json::json!({ "e": "start", name: value })).is_err()
    };
    members.into_iter().find(is_wrong).map(|it| it.0)
}

impl Event {
    /// `None` for a line that is blank, torn, or of another kind. The error says what is wrong with the line, and what to do.
    pub(crate) fn of_line(number: u64, line: &[u8]) -> Result<Option<Event>, String> {
        let text = bare(line);
        match Event::parse(text) {
            Ok(event) => Ok(Some(Event {
                line: number,
                ..event
            })
            .filter(|it| it.kind != Kind::Other)),
            Err(_) if text.is_empty() || !line.ends_with(b"\n") && !text.ends_with(b"}") => Ok(None),
            Err(why) => Err(why),
        }
    }

    /// Whether these members make an event of this kind.
    pub(crate) fn would_be(kind: Kind, members: &Value) -> bool {
        Event::deserialize(members).is_ok_and(|mut it| {
            it.kind = kind;
            it.drop_foreign_members();
            it.lacks().is_none()
        })
    }

    fn parse(bytes: &[u8]) -> Result<Event, String> {
        let text = str::from_utf8(bytes).map_err(|_| "it is not UTF-8; save the trace in that encoding")?;
        let mut event: Event = match serde_json::from_str(text) {
            Ok(event) => event,
            // The user's own kinds may give other meanings to our members.
            Err(_) if serde_json::from_str(text).is_ok_and(|it: OnlyKind| it.e == Kind::Other) => {
                return Ok(Event::default());
            }
            Err(error) => {
                let member = error.is_data().then(|| wrong_member(text)).flatten();
                let member = member.map_or(String::new(), |it| format!("`{it}`: "));
                let cure = match error.is_data() {
                    true => "see docs/reference/traces.md for the members of each event",
                    false => {
                        "write each line as one JSON object, with one call, to a file that is open for appending"
                    }
                };
                return Err(format!(
                    "{member}{}; {cure}",
                    error.to_string().replace("line 1 column", "column")
                ));
            }
        };
        if event.kind == Kind::Start && event.version > Some(VERSION) {
            return Err(format!(
                "this Partita knows only version {VERSION} of the format; install a newer one"
            ));
        }
        event.drop_foreign_members();
        match event.lacks() {
            Some(_) if event.kind == Kind::Other => Ok(Event::default()),
            Some(member) => Err(format!(
                "an event of this kind needs {member}; see docs/reference/keys/traces.md"
            )),
            None => Ok(event),
        }
    }

    /// A member means something only in its own kinds. The `state` of a `start`, for example, may be a role.
    fn drop_foreign_members(&mut self) {
        use Kind::*;
        let kind = self.kind;
        if kind != Apply {
            (self.entry, self.after) = (None, None);
        }
        if matches!(kind, Start | Stored | Propose) {
            self.last = None;
        } else {
            (self.entries, self.snapshot) = (None, None);
        }
        self.accepted.take_if(|_| !matches!(kind, Start | Stored));
        self.state.take_if(|_| !matches!(kind, Apply | Capture));
        self.prev.take_if(|_| kind != Propose);
        self.voters
            .take_if(|_| !matches!(kind, Start | Members) && self.snapshot.is_none());
    }

    fn lacks(&self) -> Option<&'static str> {
        use Kind::*;
        let is_ascending = self.entries().is_sorted_by(|a, b| a.index < b.index);
        let stores =
            self.term.is_some() || self.vote.is_some() || self.accepted.is_some() || self.changes_log();
        Some(match self.kind {
            Other | Rewind => return None,
            Launch | Wipe => return self.node.is_none().then_some("`node`"),
            _ if self.by.is_nobody() => "`n`",
            _ if !is_ascending => "`entries` with rising indexes",
            Start | Ask | Grant | Propose | Ack | Follow if self.term.is_none() => "`term`",
            Stored if !stores => "one of `term`, `vote`, `accepted`, `snapshot`, `delete` and `entries`",
            Grant if self.to.is_none() => "`to`",
            Ack | Commit | Members if self.last.is_none() => "`last`",
            Members if self.voters.is_none() => "`voters`",
            Apply if self.entry.is_none() => "`entry`",
            // `[0, 0]` is where an empty log ends. Many logs keep a blank entry there, which nobody applies.
            Start | Stored | Apply
                if (self.entries().first())
                    .is_some_and(|it| it.index == 0 && (it.term > 0 || self.kind == Apply)) =>
            {
                "an index above 0, so a log that begins at 0 needs 1 more in every index"
            }
            Read | Serve if self.id.is_none() => "`id`",
            Capture | Serve if self.index.is_none() => "`index`",
            _ => return None,
        })
    }

    pub(crate) fn entries(&self) -> &[Entry] {
        self.entries.as_deref().unwrap_or(self.entry.as_slice())
    }

    pub(crate) fn changes_log(&self) -> bool {
        self.entries.is_some() || self.delete.is_some() || self.snapshot.is_some()
    }

    /// The term of an event of this kind.
    pub(crate) fn term_of(&self, kind: Kind) -> Option<u64> {
        self.term.filter(|_| self.kind == kind)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(expecting = "[index, term]")]
pub(crate) struct Position {
    pub(crate) index: u64,
    pub(crate) term: u64,
}

impl Position {
    /// The greater one ends the log that is more up to date.
    pub(crate) fn recency(self) -> (u64, u64) {
        (self.term, self.index)
    }

    pub(crate) fn is_just_before(self, index: u64) -> bool {
        index.checked_sub(1) == Some(self.index)
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "entry {} of term {}", self.index, self.term)
    }
}

/// A position whose term may be left out.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Last {
    pub(crate) index: u64,
    pub(crate) term: Option<u64>,
}

impl Last {
    pub(crate) fn position(self) -> Option<Position> {
        Some(Position {
            index: self.index,
            term: self.term?,
        })
    }
}

impl From<Position> for Last {
    fn from(it: Position) -> Last {
        Last {
            index: it.index,
            term: Some(it.term),
        }
    }
}

#[derive(Clone, Debug, Deserialize)]
#[serde(expecting = "[index, term, content]")]
pub(crate) struct Entry {
    pub(crate) index: u64,
    pub(crate) term: u64,
    pub(crate) content: Content,
}

impl Entry {
    pub(crate) fn position(&self) -> Position {
        Position {
            index: self.index,
            term: self.term,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Content {
    Nothing,
    Command(u64),
    /// Empty if they are known only when the entry is applied.
    Voters(Voters),
}

impl Content {
    /// Whether this is what a witness of Raft gets in place of the other: the entry without its command.
    pub(crate) fn is_stripped_of(&self, whole: &Content) -> bool {
        matches!((self, whole), (Content::Nothing, Content::Command(_)))
    }
}

/// A number and its text are the same name.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Name(pub(crate) String);

impl Name {
    pub(crate) fn is_nobody(&self) -> bool {
        self.0.is_empty()
    }
}

/// Reads a type that JSON has in several forms. An untagged enum would buffer each value first.
macro_rules! in_forms {
    ($type:ty, $expected:literal, $($visit:ident($($value:ident: $form:ty)?) => $result:expr,)+ $([$list:ident] => $of_list:expr,)?) => {
        impl<'de> Deserialize<'de> for $type {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                struct Forms;
                impl<'de> Visitor<'de> for Forms {
                    type Value = $type;

                    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                        f.write_str($expected)
                    }

                    $(fn $visit<E: de::Error>(self $(, $value: $form)?) -> Result<$type, E> {
                        Ok($result)
                    })+

                    $(fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<$type, A::Error> {
                        let $list = de::value::SeqAccessDeserializer::new(list);
                        $of_list
                    })?
                }
                deserializer.deserialize_any(Forms)
            }
        }
    };
}

in_forms!(Name, "a text or a whole number",
    visit_str(text: &str) => Name(text.into()),
    visit_u64(number: u64) => Name(number.to_string()),
    visit_i64(number: i64) => Name(number.to_string()),
    visit_unit() => Name::default(),
);
in_forms!(Last, "[index, term], or an index",
    visit_u64(index: u64) => Last { index, term: None },
    [list] => Position::deserialize(list).map(Last::from),
);
in_forms!(Content, "a hash of at most 64 bits or as a text, a list of voters, or null",
    visit_u64(hash: u64) => Content::Command(hash),
    visit_i64(hash: i64) => Content::Command(hash.cast_unsigned()),
    visit_str(text: &str) => Content::Command(hash(text)),
    visit_unit() => Content::Nothing,
    [list] => Voters::deserialize(list).map(Content::Voters),
);

/// A number and its text are the same hash.
fn hash(text: &str) -> u64 {
    let number = text.parse().or_else(|_| text.parse().map(i64::cast_unsigned));
    number.unwrap_or_else(|_| {
        let mut hasher = DefaultHasher::new();
        hasher.write(text.as_bytes());
        hasher.finish()
    })
}
