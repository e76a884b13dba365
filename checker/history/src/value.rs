//! The arguments and results of operations.
//!
//! To most models a value is opaque: all that matters is whether two are equal. Numbers are equal if they are the same
//! number, so that 1 is 1.0; otherwise values of different kinds differ, as do 5 and "5".

mod exact_number;
mod json;

use std::cmp::Ordering;
use std::fmt;

use serde::de::{self, Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde::ser::{Serialize, SerializeMap, Serializer};

pub use exact_number::Number;

/// How deep values may be nested.
pub const DEPTH_MAX: usize = 100;

/// The only member of a [`Value::unreadable`].
const UNREADABLE: &str = "unreadable";
/// How many bytes of an unreadable answer are kept.
const UNREADABLE_BYTES_MAX: usize = 200;

/// An argument or a result of an operation. In JSON: any value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub enum Value {
    /// Nothing: a register that was never written, an argument that is not there.
    #[default]
    Null,
    /// A 64-bit integer.
    Int(i64),
    /// A string.
    Str(String),
    /// A list, as in compare-and-set's `[from, to]`.
    List(Vec<Value>),
    /// True or false.
    Bool(bool),
    /// Any other number. [`Value::number`] makes one.
    Number(Number),
    /// A map. [`Value::map`] makes one.
    Map(Map),
}

/// Keys and values, in the order of the keys, each key once.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Map(Box<[(Value, Value)]>);

impl Map {
    /// All keys and values, in the order of the keys.
    pub fn entries(&self) -> &[(Value, Value)] {
        &self.0
    }
}

impl Value {
    /// Whether this is [`Value::Null`].
    pub fn is_null(&self) -> bool {
        matches!(self, Value::Null)
    }

    /// The member of a map that has this name, if there is one.
    pub fn get(&self, name: &str) -> Option<&Value> {
        let Value::Map(map) = self else { return None };
        let is_named = |(key, _): &&(Value, Value)| matches!(key, Value::Str(key) if key == name);
        map.entries().iter().find(is_named).map(|(_, value)| value)
    }

    /// The member of a map that has this name, or null if there is none.
    pub fn member(&self, name: &str) -> &Value {
        self.get(name).unwrap_or(&Value::Null)
    }

    /// The items of a list; any other value has none.
    pub fn items(&self) -> &[Value] {
        match self {
            Value::List(items) => items,
            _ => &[],
        }
    }

    /// The two elements of a list of exactly two, as compare-and-set's `[from, to]`.
    pub fn as_pair(&self) -> Option<(&Value, &Value)> {
        match self {
            Value::List(items) => match items.as_slice() {
                [first, second] => Some((first, second)),
                _ => None,
            },
            _ => None,
        }
    }

    /// `[first, second]`.
    pub fn pair(first: Value, second: Value) -> Value {
        Value::List(vec![first, second])
    }

    /// Parses a decimal number; `None` if `text` is not one.
    pub fn number(text: &str) -> Option<Value> {
        Number::parse(text)
    }

    /// A map. Of several values of one key the last is kept.
    pub fn map(entries: impl IntoIterator<Item = (Value, Value)>) -> Value {
        let mut entries: Vec<(Value, Value)> = entries.into_iter().collect();
        entries.reverse();
        entries.sort_by(|(a, _), (b, _)| a.cmp(b));
        entries.dedup_by(|(a, _), (b, _)| a == b);
        Value::Map(Map(entries.into()))
    }

    /// The result of an operation that succeeded with an answer that no client could have written: `{"unreadable": TEXT}`,
    /// with the first bytes of the answer, escaped as in `\xff` unless they are printable ASCII. It stands for the whole
    /// value of the completion. The checker takes it for a violation if it understood other results of that function.
    pub fn unreadable(bytes: &[u8]) -> Value {
        let mut text = String::new();
        for &byte in bytes.iter().take(UNREADABLE_BYTES_MAX) {
            match byte {
                b'"' | b'\'' => text.push(char::from(byte)),
                _ => text.extend(std::ascii::escape_default(byte).map(char::from)),
            }
        }
        if bytes.len() > UNREADABLE_BYTES_MAX {
            text.push_str(&format!("... ({} bytes)", bytes.len()));
        }
        Value::map([(UNREADABLE.into(), Value::Str(text))])
    }

    /// The text of a [`Value::unreadable`]; `None` for any other value.
    pub fn as_unreadable(&self) -> Option<&str> {
        match self {
            Value::Map(map) => match map.entries() {
                [(Value::Str(name), Value::Str(text))] if name == UNREADABLE => Some(text.as_str()),
                _ => None,
            },
            _ => None,
        }
    }

    /// Parses JSON without losing digits.
    ///
    /// # Errors
    /// If it is not JSON.
    pub fn from_json(text: &str) -> serde_json::Result<Value> {
        json::read(text)
    }

    /// The kind of value, for error messages.
    pub fn kind(&self) -> &'static str {
        match self {
            Value::Null => "null",
            Value::Int(_) => "an integer",
            Value::Str(_) => "a string",
            Value::List(_) => "a list",
            Value::Bool(_) => "a boolean",
            Value::Number(_) => "a number that is not a 64-bit integer",
            Value::Map(_) => "a map",
        }
    }

    /// The place of its kind among the kinds; numbers are one kind.
    fn rank(&self) -> u8 {
        match self {
            Value::Null => 0,
            Value::Int(_) | Value::Number(_) => 1,
            Value::Str(_) => 2,
            Value::List(_) => 3,
            Value::Bool(_) => 4,
            Value::Map(_) => 5,
        }
    }
}

/// Numbers by their size, all else by kind and then as usual.
impl Ord for Value {
    fn cmp(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Value::Int(a), Value::Int(b)) => a.cmp(b),
            (Value::Str(a), Value::Str(b)) => a.cmp(b),
            (Value::List(a), Value::List(b)) => a.cmp(b),
            (Value::Bool(a), Value::Bool(b)) => a.cmp(b),
            (Value::Map(a), Value::Map(b)) => a.cmp(b),
            (Value::Number(a), Value::Number(b)) => a.cmp(b),
            (Value::Number(a), Value::Int(b)) => a.compare_to_int(*b),
            (Value::Int(a), Value::Number(b)) => b.compare_to_int(*a).reverse(),
            (a, b) => a.rank().cmp(&b.rank()),
        }
    }
}

impl PartialOrd for Value {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl From<i64> for Value {
    fn from(value: i64) -> Self {
        Value::Int(value)
    }
}

impl From<bool> for Value {
    fn from(value: bool) -> Self {
        Value::Bool(value)
    }
}

impl From<()> for Value {
    fn from((): ()) -> Self {
        Value::Null
    }
}

impl<T: Into<Value>, const N: usize> From<[T; N]> for Value {
    fn from(items: [T; N]) -> Self {
        Value::List(items.into_iter().map(Into::into).collect())
    }
}

impl From<&str> for Value {
    fn from(value: &str) -> Self {
        Value::Str(value.to_owned())
    }
}

/// Strings are shown without quotes: values appear in prose ("read x = 7").
impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Null => f.write_str("null"),
            Value::Int(int) => int.fmt(f),
            Value::Str(string) => f.write_str(string),
            Value::List(items) => {
                f.write_str("[")?;
                for (i, item) in items.iter().enumerate() {
                    if i > 0 {
                        f.write_str(", ")?;
                    }
                    item.fmt(f)?;
                }
                f.write_str("]")
            }
            Value::Bool(it) => it.fmt(f),
            Value::Number(number) => number.fmt(f),
            Value::Map(map) => {
                f.write_str("{")?;
                for (i, (key, value)) in map.entries().iter().enumerate() {
                    write!(f, "{}{key}: {value}", if i > 0 { ", " } else { "" })?;
                }
                f.write_str("}")
            }
        }
    }
}

impl Serialize for Value {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Value::Null => serializer.serialize_unit(),
            Value::Int(int) => serializer.serialize_i64(*int),
            Value::Str(string) => serializer.serialize_str(string),
            Value::List(items) => items.serialize(serializer),
            Value::Bool(it) => serializer.serialize_bool(*it),
            Value::Number(number) => json::write_number(number, serializer),
            Value::Map(map) => {
                let mut entries = serializer.serialize_map(Some(map.entries().len()))?;
                for (key, value) in map.entries() {
                    // JSON's keys are strings.
                    entries.serialize_entry(&key.to_string(), value)?;
                }
                entries.end()
            }
        }
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct ValueVisitor;

        impl<'de> Visitor<'de> for ValueVisitor {
            type Value = Value;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a value")
            }

            fn visit_unit<E: de::Error>(self) -> Result<Value, E> {
                Ok(Value::Null)
            }

            fn visit_i64<E: de::Error>(self, int: i64) -> Result<Value, E> {
                Ok(Value::Int(int))
            }

            fn visit_u64<E: de::Error>(self, int: u64) -> Result<Value, E> {
                Ok(i64::try_from(int).map_or_else(|_| number(&int.to_string()), Value::Int))
            }

            fn visit_f64<E: de::Error>(self, float: f64) -> Result<Value, E> {
                Ok(number(&format!("{float:e}")))
            }

            fn visit_bool<E: de::Error>(self, it: bool) -> Result<Value, E> {
                Ok(Value::Bool(it))
            }

            fn visit_str<E: de::Error>(self, string: &str) -> Result<Value, E> {
                Ok(Value::Str(string.to_owned()))
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Value, A::Error> {
                let mut items = Vec::new();
                while let Some(item) = seq.next_element()? {
                    items.push(item);
                }
                Ok(Value::List(items))
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Value, A::Error> {
                let mut entries = Vec::new();
                while let Some((key, value)) = map.next_entry::<String, Value>()? {
                    entries.push((Value::Str(key), value));
                }
                Ok(Value::map(entries))
            }
        }

        deserializer.deserialize_any(ValueVisitor)
    }
}

/// The number that a text says; the text itself if it says none, as `NaN` does.
fn number(text: &str) -> Value {
    Value::number(text).unwrap_or_else(|| text.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_numbers_keep_every_digit() {
        let check = |text: &str, expected: &str| {
            let value = Value::from_json(text).unwrap();
            assert_eq!(serde_json::to_string(&value).unwrap(), expected);
            assert_eq!(Value::from_json(expected).unwrap(), value);
        };
        check("123456789012345678901234567890", "123456789012345678901234567890");
        check("[1.0, 2.50,true , null]", "[1,2.5,true,null]");
        check(
            r#"{"b": {"x": [0.1]}, "a": "\u00e9\n"}"#,
            r#"{"a":"é\n","b":{"x":[0.1]}}"#,
        );
        assert!(Value::from_json("[1,]").is_err());
    }

    #[test]
    fn maps_are_equal_whatever_the_order_of_their_keys() {
        let map = |entries: &[(&str, i64)]| {
            Value::map(entries.iter().map(|&(key, value)| (key.into(), value.into())))
        };
        assert_eq!(map(&[("a", 1), ("b", 2)]), map(&[("b", 2), ("a", 1)]));
        assert_eq!(map(&[("a", 1), ("a", 2)]), map(&[("a", 2)]));
        assert_eq!(map(&[("a", 1), ("b", 2)]).to_string(), "{a: 1, b: 2}");
    }

    #[test]
    fn an_unreadable_answer_is_short_printable_text_and_survives_json() {
        let value = Value::unreadable(b"\"7\xff\n\x1b[2J");
        assert_eq!(value.as_unreadable(), Some(r#""7\xff\n\x1b[2J"#));
        let json = serde_json::to_string(&value).unwrap();
        assert_eq!(Value::from_json(&json).unwrap(), value);
        let long = Value::unreadable(&[b'a'; 5000]);
        let expected = format!("{}... (5000 bytes)", "a".repeat(200));
        assert_eq!(long.as_unreadable(), Some(expected.as_str()));
        let other = Value::from_json(r#"{"unreadable": "x", "more": 1}"#).unwrap();
        assert_eq!(other.as_unreadable(), None);
    }

    /// A history of a million operations may have as many values.
    #[test]
    fn a_value_is_small() {
        assert!(size_of::<Value>() <= 32);
    }
}
