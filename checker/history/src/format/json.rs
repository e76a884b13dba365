//! Parses one event from a JSON object, into buffers that are reused.

mod field_visitors;
mod value_buffer;

use std::fmt;

use serde::Deserialize;
use serde::de::{self, DeserializeSeed, Deserializer, MapAccess, Visitor};
use serde_json::value::RawValue;

use field_visitors::{KindSeed, OptionalText, ProcessSeed, Text, Whole, Words};
use value_buffer::Slot;

use super::byte_reader::RelativeError;
use super::history_builder::{Builder, TRANSACTION, is_nemesis, is_remark, is_the_nemesis, is_transaction};
use super::kafka_fields;
use crate::history::Record;
use crate::{EventType, FaultEvent, FaultValue, Value};

/// What a JSON object says.
pub(super) enum Parsed<'a> {
    Op {
        index: Option<u64>,
        /// The name of the process, if that is what it has.
        name: Option<&'a str>,
        record: Record<'a>,
        /// The members that are unknown.
        others: &'a [(String, Value)],
    },
    /// An event of unknown type from a named process.
    Remark {
        name: &'a str,
        kind: &'a str,
    },
    Fault {
        index: Option<u64>,
        fault: FaultEvent,
    },
    /// An event of a process that is not a client, with its function.
    Other(Option<&'a str>),
    /// A record without a process, a function or a value.
    Note,
}

impl Parsed<'_> {
    /// Adds it to a history.
    ///
    /// # Errors
    /// A description, if the event is invalid at this point.
    pub(super) fn add_to(self, builder: &mut Builder) -> Result<(), String> {
        match self {
            Parsed::Op {
                name: Some(name),
                ref record,
                ..
            } if is_nemesis(name) && !builder.acts_as_client(name, record.kind, record.f) => {
                Parsed::Other(Some(record.f)).add_to(builder)
            }
            Parsed::Op {
                index,
                name,
                record,
                others,
            } => {
                let process = name.map_or(record.process, |name| builder.process(name));
                let of_kafka = others.iter().filter(|(name, _)| kafka_fields::is_one(name));
                let merged = of_kafka.fold(None, |merged: Option<Value>, (name, field)| {
                    Some(kafka_fields::merge(
                        merged.as_ref().unwrap_or(record.value),
                        name,
                        field,
                    ))
                });
                let value = merged.as_ref().unwrap_or(record.value);
                let record = Record {
                    process,
                    value,
                    ..record
                };
                builder.note_unknown_fields(&record, others);
                builder.add_op(index, record)
            }
            Parsed::Remark { name, kind } => builder.add_remark(name, kind),
            Parsed::Fault { index, fault } => builder.add_fault(index, fault),
            Parsed::Note => {
                builder.remarks += 1;
                builder.add_other()
            }
            Parsed::Other(f) => {
                f.into_iter().for_each(|f| builder.note_nemesis(f));
                builder.add_other()
            }
        }
    }
}

/// Reads events, one after the other.
#[derive(Default)]
pub(super) struct Reader {
    fields: Fields,
}

/// The fields of an event. The buffers keep what they held; whether it is meant is said beside them.
#[derive(Default)]
struct Fields {
    /// What the user ignores may hold anything.
    ignores_index: bool,
    ignores_time: bool,
    seen: Seen,
    index: Option<u64>,
    time: Option<u64>,
    process: Process,
    name: String,
    kind: Kind,
    odd_kind: String,
    f: String,
    key: Slot,
    value: Slot,
    observed: Slot,
    node: String,
    error: String,
    others: Vec<(String, Value)>,
    /// Whether all values are complete in their slots. Maps and most non-integers need a second pass.
    are_whole: bool,
}

/// Which fields were there; those that may be null: and were not.
#[derive(Clone, Copy, Default)]
struct Seen {
    index: bool,
    time: bool,
    process: bool,
    kind: bool,
    f: bool,
    key: bool,
    value: bool,
    observed: bool,
    node: bool,
    error: bool,
}

#[derive(Clone, Copy, Default)]
enum Process {
    Client(u64),
    /// The process has a name, which is in [`Fields::name`].
    Named,
    /// No client.
    #[default]
    Nemesis,
}

#[derive(Clone, Copy, Default)]
enum Kind {
    Of(EventType),
    Fault,
    /// The kind is unknown, and is in [`Fields::odd_kind`]. For processes that are not clients, any kind will do.
    #[default]
    Odd,
}

impl Reader {
    pub(super) fn of(builder: &Builder) -> Reader {
        let mut reader = Reader::default();
        (reader.fields.ignores_index, reader.fields.ignores_time) =
            (builder.ignores_index, builder.ignores_time);
        reader
    }

    /// Reads one event from one JSON object.
    pub(super) fn parse(&mut self, text: &[u8]) -> Result<Parsed<'_>, RelativeError> {
        self.fields.others.clear();
        self.fields.read(text).map_err(mistake)?;
        let Fields { seen, index, .. } = self.fields;
        if !seen.process {
            return Ok(Parsed::Note);
        }
        let index = index.filter(|_| seen.index);
        let time = self.fields.time.filter(|_| seen.time).unwrap_or(0);
        let process = match (self.fields.process, self.fields.kind) {
            (Process::Nemesis, Kind::Of(_)) if !is_the_nemesis(&self.fields.name) => Process::Named,
            (process, _) => process,
        };
        match (process, self.fields.kind) {
            (process @ (Process::Client(_) | Process::Named), Kind::Of(kind)) => {
                if !self.fields.are_whole {
                    self.fields.read_values(text).map_err(mistake)?;
                }
                let (process, name) = match process {
                    Process::Client(process) => (process, None),
                    _ => (0, Some(self.fields.name.as_str())),
                };
                Ok(Parsed::Op {
                    index,
                    name,
                    record: self.fields.record(process, time, kind),
                    others: &self.fields.others,
                })
            }
            (Process::Client(_), Kind::Fault) => Err(somewhere(
                "a fault of a client: `process` is expected to be a name such as \"nemesis\"".to_owned(),
            )),
            (Process::Client(_), Kind::Odd) => Err(somewhere(format!(
                "unknown type `{}`, expected invoke, ok, fail, info or fault",
                self.fields.odd_kind
            ))),
            (Process::Named, Kind::Odd) => Ok(Parsed::Remark {
                name: &self.fields.name,
                kind: &self.fields.odd_kind,
            }),
            (Process::Nemesis, Kind::Of(_) | Kind::Odd) => {
                Ok(Parsed::Other(seen.f.then_some(self.fields.f.as_str())))
            }
            (Process::Named | Process::Nemesis, Kind::Fault) => {
                let line: FaultLine = serde_json::from_slice(text).map_err(mistake)?;
                Ok(Parsed::Fault {
                    index,
                    fault: FaultEvent {
                        index: index.unwrap_or(0),
                        time,
                        f: line.f,
                        value: line.value,
                    },
                })
            }
        }
    }
}

impl Fields {
    fn read(&mut self, text: &[u8]) -> serde_json::Result<()> {
        let mut json = serde_json::Deserializer::from_slice(text);
        FieldsSeed(self).deserialize(&mut json)?;
        json.end()
    }

    /// Reads the values in a second pass that keeps everything of them.
    fn read_values(&mut self, text: &[u8]) -> serde_json::Result<()> {
        #[derive(Deserialize)]
        struct Values<'a> {
            #[serde(borrow, default)]
            key: Option<&'a RawValue>,
            #[serde(borrow, default)]
            value: Option<&'a RawValue>,
            #[serde(borrow, default)]
            observed: Option<&'a RawValue>,
        }
        let values: Values<'_> = serde_json::from_slice(text)?;
        for (slot, raw) in [
            (&mut self.key, values.key),
            (&mut self.value, values.value),
            (&mut self.observed, values.observed),
        ] {
            slot.value = raw.map_or(Ok(Value::Null), |raw| Value::from_json(raw.get()))?;
        }
        Ok(())
    }

    fn record(&self, process: u64, time: u64, kind: EventType) -> Record<'_> {
        static NULL: Value = Value::Null;
        let seen = self.seen;
        let value = if seen.value { &self.value.value } else { &NULL };
        Record {
            time,
            process,
            kind,
            f: &self.f,
            key: Some(&self.key.value).filter(|key| seen.key && !key.is_null()),
            value,
            observed: Some(&self.observed.value).filter(|_| seen.observed),
            node: Some(self.node.as_str()).filter(|_| seen.node),
            error: Some(self.error.as_str()).filter(|_| seen.error),
        }
    }
}

/// The details of a fault, which are read in a second pass: faults are rare.
#[derive(Deserialize)]
struct FaultLine {
    f: String,
    value: FaultValue,
}

fn somewhere(message: String) -> RelativeError {
    RelativeError {
        line: 1,
        column: None,
        message,
    }
}

pub(super) fn mistake(error: serde_json::Error) -> RelativeError {
    let full = error.to_string();
    RelativeError {
        line: error.line().max(1) as u64,
        column: Some(error.column() as u64).filter(|&column| column > 0),
        message: full.split(" at line ").next().unwrap_or_default().to_owned(),
    }
}

#[derive(Deserialize)]
#[serde(field_identifier, rename_all = "lowercase")]
enum Field {
    Index,
    Time,
    Process,
    Type,
    F,
    Key,
    Value,
    Observed,
    Node,
    Error,
    Unknown(String),
}

struct FieldsSeed<'s>(&'s mut Fields);

impl<'de> DeserializeSeed<'de> for FieldsSeed<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_map(self)
    }
}

/// Notes that a field was there.
fn once<E: de::Error>(seen: &mut bool, name: &'static str) -> Result<(), E> {
    if std::mem::replace(seen, true) {
        return Err(E::duplicate_field(name));
    }
    Ok(())
}

impl<'de> Visitor<'de> for FieldsSeed<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an operation: an object, `{...}`")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        let fields = self.0;
        fields.seen = Seen::default();
        fields.are_whole = true;
        let mut seen = Seen::default();
        while let Some(field) = map.next_key()? {
            match field {
                Field::Index if fields.ignores_index => drop(map.next_value::<de::IgnoredAny>()?),
                Field::Time if fields.ignores_time => drop(map.next_value::<de::IgnoredAny>()?),
                Field::Index => {
                    once(&mut seen.index, "index")?;
                    fields.index = map.next_value::<Option<Whole>>()?.map(|index| index.0);
                }
                Field::Time => {
                    once(&mut seen.time, "time")?;
                    fields.time = map.next_value::<Option<Whole>>()?.map(|time| time.0);
                }
                Field::Process => {
                    once(&mut seen.process, "process")?;
                    let name = &mut fields.name;
                    fields.process = map.next_value_seed(ProcessSeed { name })?;
                }
                Field::Type => {
                    once(&mut seen.kind, "type")?;
                    fields.kind = map.next_value_seed(KindSeed {
                        odd: &mut fields.odd_kind,
                    })?;
                }
                Field::F => {
                    once(&mut seen.f, "f")?;
                    map.next_value_seed(Text {
                        buffer: &mut fields.f,
                    })?;
                }
                Field::Key => {
                    once(&mut seen.key, "key")?;
                    fields.are_whole &= map.next_value_seed(&mut fields.key)?;
                }
                Field::Value => {
                    once(&mut seen.value, "value")?;
                    fields.are_whole &= map.next_value_seed(&mut fields.value)?;
                }
                Field::Observed => {
                    once(&mut seen.observed, "observed")?;
                    fields.are_whole &= map.next_value_seed(&mut fields.observed)?;
                }
                Field::Node => {
                    once(&mut seen.node, "node")?;
                    let buffer = &mut fields.node;
                    fields.seen.node = map.next_value_seed(OptionalText { buffer })?;
                }
                Field::Error => {
                    once(&mut seen.error, "error")?;
                    let buffer = &mut fields.error;
                    fields.seen.error = map.next_value_seed(Words { buffer })?;
                }
                Field::Unknown(name) => {
                    let text = map.next_value::<&RawValue>()?.get();
                    fields
                        .others
                        .push((name, Value::from_json(text).unwrap_or_else(|_| text.into())));
                }
            }
        }
        if !seen.f && seen.value && is_transaction(&fields.value.value) {
            TRANSACTION.clone_into(&mut fields.f);
            seen.f = true;
        }
        let has_our_type = seen.kind
            && matches!(
                fields.kind,
                Kind::Fault | Kind::Of(EventType::Invoke | EventType::Ok | EventType::Fail)
            );
        let is_remark =
            !(seen.process || seen.f || seen.value || seen.key || has_our_type) && is_remark(&fields.others);
        for (there, name) in [(seen.process, "process"), (seen.kind, "type"), (seen.f, "f")] {
            if !there && !is_remark {
                return Err(de::Error::missing_field(name));
            }
        }
        fields.seen = Seen {
            node: fields.seen.node,
            error: fields.seen.error,
            ..seen
        };
        Ok(())
    }
}
