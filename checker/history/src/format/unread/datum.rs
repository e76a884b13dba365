//! What is kept of a value that was not read: enough to compare it, in 16 bytes.

use std::hash::{BuildHasher, Hash, Hasher};

use rustc_hash::{FxBuildHasher, FxHashMap};

use crate::format::key_not_found::{is_empty_collection, is_no_such_key};
use crate::format::outcome_words;
use crate::{Outcome, Value};

/// How many texts are remembered with their kind. Words repeat, and it is slow to find out what one says.
const REMEMBERED_MAX: usize = 4096;
/// From this length on, letters alone are taken for an id.
const ID_BYTES_MIN: usize = 16;

/// A value without parts. `5` and `"5"` are the same here, as are `true` and `"yes"`.
#[derive(Clone, Copy, Debug)]
pub(super) enum Datum {
    /// An empty list or map.
    Empty,
    Flag(bool),
    Int(i64),
    /// Any other number, by its hash.
    Decimal(u64),
    /// By its hash.
    Text(u64, Text),
}

/// What a text looks like, or says.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Text {
    Word,
    /// `n3`, `7f3a-91`, `10.0.0.1:80`, or a date.
    Id,
    /// Several words, a command or a query.
    Phrase,
    Success,
    /// A failure after which the operation may have happened.
    Failure,
    Refusal,
    /// No such key, or no item.
    Nothing,
}

impl Datum {
    /// None for null and the empty string. The kind of a text is left open.
    pub(super) fn of(value: &Value) -> Option<Datum> {
        Some(match value {
            Value::Null => return None,
            Value::Bool(flag) => Datum::Flag(*flag),
            Value::Int(int) => Datum::Int(*int),
            Value::Number(number) => Datum::Decimal(FxBuildHasher.hash_one(number.as_str())),
            Value::List(_) | Value::Map(_) => Datum::Empty,
            Value::Str(text) => return Datum::of_text(text),
        })
    }

    pub(super) fn of_text(text: &str) -> Option<Datum> {
        let is = |word: &str| text.eq_ignore_ascii_case(word);
        Some(match text.parse() {
            Ok(int) => Datum::Int(int),
            _ if text.is_empty() => return None,
            _ if is("true") || is("yes") => Datum::Flag(true),
            _ if is("false") || is("no") => Datum::Flag(false),
            // HTTP's conditions have their values in quotes.
            _ => Datum::Text(FxBuildHasher.hash_one(text.trim_matches('"')), Text::Word),
        })
    }

    /// Whether programs leave it where they have nothing to say.
    pub(super) fn is_zero(self) -> bool {
        matches!(self, Datum::Empty | Datum::Flag(false) | Datum::Int(0))
    }

    pub(super) fn is_flag(self) -> bool {
        matches!(self, Datum::Flag(_))
    }

    pub(super) fn int(self) -> Option<i64> {
        match self {
            Datum::Int(int) => Some(int),
            _ => None,
        }
    }

    pub(super) fn text(self) -> Option<Text> {
        match self {
            Datum::Text(_, kind) => Some(kind),
            _ => None,
        }
    }

    fn identity(self) -> (u8, u64) {
        match self {
            Datum::Empty => (0, 0),
            Datum::Flag(flag) => (1, flag.into()),
            Datum::Int(int) => (2, int as u64),
            Datum::Decimal(hash) => (3, hash),
            Datum::Text(hash, _) => (4, hash),
        }
    }
}

impl PartialEq for Datum {
    fn eq(&self, other: &Datum) -> bool {
        self.identity() == other.identity()
    }
}

impl Eq for Datum {}

impl Hash for Datum {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(self.identity().1);
    }
}

/// Finds the kinds of texts.
#[derive(Default)]
pub(super) struct Texts(FxHashMap<u64, Text>);

impl Texts {
    pub(super) fn datum(&mut self, value: &Value, is_failed: bool) -> Option<Datum> {
        let datum = Datum::of(value)?;
        let (Datum::Text(hash, _), Value::Str(text)) = (datum, value) else {
            return Some(datum);
        };
        let looks = looks(text);
        if looks == Text::Id && !is_failed {
            return Some(Datum::Text(hash, looks));
        }
        if self.0.len() == REMEMBERED_MAX {
            self.0.clear();
        }
        Some(Datum::Text(
            hash,
            *self.0.entry(hash).or_insert_with(|| says(text).unwrap_or(looks)),
        ))
    }
}

fn looks(text: &str) -> Text {
    let is_date = text.starts_with(|it: char| it.is_ascii_digit()) && text.contains(':');
    if !is_date
        && text
            .trim_end_matches('=')
            .bytes()
            .any(|it| matches!(it, b' ' | b'=' | b'?'))
    {
        Text::Phrase
    } else if text.len() >= ID_BYTES_MIN || text.bytes().any(|it| it.is_ascii_digit() || it == b'.') {
        Text::Id
    } else {
        Text::Word
    }
}

/// What it would say as a status or an error.
pub(super) fn says(text: &str) -> Option<Text> {
    if is_no_such_key(text, "") || is_empty_collection(text) {
        return Some(Text::Nothing);
    }
    if outcome_words::is_mismatch(text) {
        return Some(Text::Refusal);
    }
    outcome_words::named(text).map(|outcome| match outcome {
        Outcome::Ok => Text::Success,
        Outcome::Fail => Text::Refusal,
        Outcome::Info => Text::Failure,
    })
}
