//! Reads and writes values as JSON with all their digits, which serde's data model can't hold.

use serde::de::Error as _;
use serde::ser::{Serialize, Serializer};
use serde_json::value::RawValue;

use super::{DEPTH_MAX, Number, Value, number};

pub(super) fn read(text: &str) -> serde_json::Result<Value> {
    // Most are integers and plain strings, which need no second pass.
    match text.as_bytes() {
        [b'1'..=b'9', ..] | [b'0'] => {
            if let Ok(int) = text.parse() {
                return Ok(Value::Int(int));
            }
        }
        [b'"', ..] => return serde_json::from_str(text).map(Value::Str),
        _ => {}
    }
    // All that is wrong with it is found here, but for how deep it is.
    let text: &RawValue = serde_json::from_str(text)?;
    Rest(text.get()).value(DEPTH_MAX)
}

/// What is not yet read of a text that is known to be JSON.
struct Rest<'a>(&'a str);

impl<'a> Rest<'a> {
    /// The next byte that is no white space.
    fn peek(&mut self) -> Option<u8> {
        self.0 = self.0.trim_ascii_start();
        self.0.as_bytes().first().copied()
    }

    fn take(&mut self, length: usize) -> &'a str {
        let (taken, rest) = self.0.split_at(length);
        self.0 = rest;
        taken
    }

    fn value(&mut self, depth: usize) -> serde_json::Result<Value> {
        let inner = || {
            depth
                .checked_sub(1)
                .ok_or_else(|| serde_json::Error::custom(format!("nested deeper than {DEPTH_MAX}")))
        };
        Ok(match self.peek() {
            Some(b'[') => {
                let depth = inner()?;
                let mut items = Vec::new();
                while self.enter(b']') {
                    items.push(self.value(depth)?);
                }
                Value::List(items)
            }
            Some(b'{') => {
                let depth = inner()?;
                let mut entries = Vec::new();
                while self.enter(b'}') {
                    let key = Value::Str(self.string()?);
                    self.peek();
                    self.take(":".len());
                    entries.push((key, self.value(depth)?));
                }
                Value::map(entries)
            }
            Some(b'"') => Value::Str(self.string()?),
            _ => {
                let end = self
                    .0
                    .find(|c: char| ",]}".contains(c) || c.is_ascii_whitespace());
                match self.take(end.unwrap_or(self.0.len())) {
                    "null" => Value::Null,
                    "true" => Value::Bool(true),
                    "false" => Value::Bool(false),
                    digits => digits.parse().map_or_else(|_| number(digits), Value::Int),
                }
            }
        })
    }

    /// Skips a bracket or comma; whether there is an item after it.
    fn enter(&mut self, close: u8) -> bool {
        let opened = self.peek();
        self.take(1);
        if opened == Some(close) {
            return false;
        }
        let is_empty = self.peek() == Some(close);
        if is_empty {
            self.take(1);
        }
        !is_empty
    }

    fn string(&mut self) -> serde_json::Result<String> {
        self.peek();
        let mut escaped = true;
        let end = self.0.bytes().position(|byte| {
            let is_end = byte == b'"' && !escaped;
            escaped = byte == b'\\' && !escaped;
            is_end
        });
        serde_json::from_str(self.take(end.map_or(self.0.len(), |end| end + 1)))
    }
}

/// Writes every digit.
pub(super) fn write_number<S: Serializer>(number: &Number, serializer: S) -> Result<S::Ok, S::Error> {
    let digits = RawValue::from_string(number.as_str().to_owned()).map_err(serde::ser::Error::custom)?;
    digits.serialize(serializer)
}
