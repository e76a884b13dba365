//! Serde visitors for the fields of an event other than its values.

use std::fmt;

use serde::Deserialize;
use serde::de::{self, DeserializeSeed, Deserializer, Visitor};

use super::{Kind, Process};
use crate::format::history_builder::{event_type, is_nemesis};

pub(super) struct ProcessSeed<'s> {
    pub(super) name: &'s mut String,
}

impl<'de> DeserializeSeed<'de> for ProcessSeed<'_> {
    type Value = Process;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Process, D::Error> {
        deserializer.deserialize_any(self)
    }
}

impl Visitor<'_> for ProcessSeed<'_> {
    type Value = Process;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the number of a process, from 0, or a name such as \"nemesis\"")
    }

    fn visit_u64<E: de::Error>(self, process: u64) -> Result<Process, E> {
        Ok(Process::Client(process))
    }

    fn visit_f64<E: de::Error>(self, process: f64) -> Result<Process, E> {
        let whole = whole(process).map(Process::Client);
        whole.ok_or_else(|| E::invalid_type(de::Unexpected::Float(process), &self))
    }

    fn visit_str<E: de::Error>(self, name: &str) -> Result<Process, E> {
        // Some write all numbers as text.
        Ok(name.parse().map_or_else(
            |_| {
                name.clone_into(self.name);
                match is_nemesis(name) {
                    true => Process::Nemesis,
                    false => Process::Named,
                }
            },
            Process::Client,
        ))
    }
}

/// The whole number from 0 that this is: tables with gaps are saved with a point in every number.
fn whole(number: f64) -> Option<u64> {
    const EXACT_MAX: f64 = 9_007_199_254_740_992.0;
    ((0.0..=EXACT_MAX).contains(&number) && number.fract() == 0.0).then_some(number as u64)
}

/// A whole number from 0, with a point or without.
pub(super) struct Whole(pub(super) u64);

impl<'de> Deserialize<'de> for Whole {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Whole, D::Error> {
        deserializer.deserialize_u64(WholeVisitor)
    }
}

struct WholeVisitor;

impl Visitor<'_> for WholeVisitor {
    type Value = Whole;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a whole number from 0")
    }

    fn visit_u64<E: de::Error>(self, number: u64) -> Result<Whole, E> {
        Ok(Whole(number))
    }

    fn visit_f64<E: de::Error>(self, number: f64) -> Result<Whole, E> {
        whole(number)
            .map(Whole)
            .ok_or_else(|| E::invalid_type(de::Unexpected::Float(number), &self))
    }
}

pub(super) struct KindSeed<'s> {
    pub(super) odd: &'s mut String,
}

impl<'de> DeserializeSeed<'de> for KindSeed<'_> {
    type Value = Kind;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Kind, D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for KindSeed<'_> {
    type Value = Kind;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string: invoke, ok, fail, info or fault")
    }

    fn visit_str<E: de::Error>(self, kind: &str) -> Result<Kind, E> {
        Ok(match event_type(kind) {
            Some(kind) => Kind::Of(kind),
            None if kind == "fault" => Kind::Fault,
            None => {
                kind.clone_into(self.odd);
                Kind::Odd
            }
        })
    }
}

/// A string.
pub(super) struct Text<'s> {
    pub(super) buffer: &'s mut String,
}

impl<'de> DeserializeSeed<'de> for Text<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for Text<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<(), E> {
        text.clone_into(self.buffer);
        Ok(())
    }
}

/// A string, or null; whether it was one.
pub(super) struct OptionalText<'s> {
    pub(super) buffer: &'s mut String,
}

impl<'de> DeserializeSeed<'de> for OptionalText<'_> {
    type Value = bool;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<bool, D::Error> {
        deserializer.deserialize_option(self)
    }
}

impl<'de> Visitor<'de> for OptionalText<'_> {
    type Value = bool;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string or null")
    }

    fn visit_none<E: de::Error>(self) -> Result<bool, E> {
        Ok(false)
    }

    fn visit_some<D: Deserializer<'de>>(self, deserializer: D) -> Result<bool, D::Error> {
        let OptionalText { buffer } = self;
        Text { buffer }.deserialize(deserializer).map(|()| true)
    }
}

/// Anything, in words; whether it was not null. Jepsen's clients give errors as lists and maps too; they are only
/// shown.
pub(super) struct Words<'s> {
    pub(super) buffer: &'s mut String,
}

impl<'de> DeserializeSeed<'de> for Words<'_> {
    type Value = bool;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<bool, D::Error> {
        match serde_json::Value::deserialize(deserializer)? {
            serde_json::Value::Null => return Ok(false),
            serde_json::Value::String(message) => *self.buffer = message,
            other => *self.buffer = other.to_string(),
        }
        Ok(true)
    }
}
