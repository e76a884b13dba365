//! Jepsen's EDN histories: one map per line, or one vector or list of maps.
//!
//! ```text
//! {:type :invoke, :f :read, :value nil, :process 0, :time 123, :index 4}
//! #jepsen.history.Op{:index 5, :time 240, :type :ok, :process 0, :f :read, :value 3}
//! {:type :info, :process :nemesis, :f :start, :value {"n1" #{"n2" "n3"}}}
//! ```
//! An operation without a function is a transaction if its value is one, as in Elle: `[[:append 9 1] [:r 8 nil]]`.
//! Keywords and strings are text. Tags are ignored, except that of `jepsen.independent`'s tuples:
//! `#jepsen.independent/tuple [key value]`. Unknown fields are judged by their data.

mod parser;
mod write;

use std::io::BufRead;

pub(super) use parser::Reader;
pub use write::write;

use parser::{Form, to_text};

use super::byte_reader::{ByteReader, Location};
use super::fast_path_scanner::Syntax;
use super::history_builder::{Builder, TRANSACTION, event_type, is_nemesis, is_remark, is_transaction};
use super::json_splitter::is_comment;
use super::{Format, Options, ReadError, kafka_fields};
use crate::history::Record;
use crate::{Event, EventType, FaultEvent, FaultValue, History, OpEvent, Value};

pub(super) const FORMAT: Format = Format {
    name: "edn",
    summary: "Jepsen's EDN: one map a line, or one vector or list of maps",
    sniff,
    read: |input, options| read_renamed(input, options, |f| f),
};

/// After comments: a map that begins with a keyword, a tag, or a sequence of these.
fn sniff(first_bytes: &[u8]) -> bool {
    let mut rest = first_bytes;
    loop {
        let skip = rest
            .iter()
            .position(|byte| !byte.is_ascii_whitespace() && *byte != b',');
        rest = &rest[skip.unwrap_or(rest.len())..];
        match rest.first() {
            Some(b';') => match rest.iter().position(|&byte| byte == b'\n') {
                Some(end) => rest = &rest[end..],
                None => return true,
            },
            Some(b'[' | b'(') => match rest[1..].trim_ascii_start().first() {
                Some(b'{') | Some(b'"') => rest = &rest[1..],
                _ => return true,
            },
            Some(b'{') => return !rest[1..].trim_ascii_start().starts_with(b"\""),
            Some(b'#') => return !is_comment(rest),
            _ => return false,
        }
    }
}

/// Reads a history, and gives functions other names.
pub(super) fn read_renamed(
    input: &mut dyn BufRead,
    options: &Options,
    rename: fn(&str) -> &str,
) -> Result<History, ReadError> {
    let mut input = input;
    // The scanner knows fields only by their usual names.
    let syntax = (!options.columns.names_any()).then_some(Syntax::Edn);
    let mut reader = Reader::new(ByteReader::scanning(&mut input, syntax));
    let mut builder = Builder::new(options);
    match read_all(&mut reader, &mut builder, rename) {
        Err(_) if options.cut_short && reader.source.is_at_end() => {}
        result => result?,
    }
    builder.finish()
}

fn read_all(
    reader: &mut Reader<'_>,
    builder: &mut Builder,
    rename: fn(&str) -> &str,
) -> Result<(), ReadError> {
    // Where the vector or list around the operations began, and the byte that ends it.
    let mut around: Option<(Location, u8)> = None;
    let mut tagged = false;
    loop {
        let next = reader.skip_blank()?;
        let place = reader.source.place();
        reader.source.begin_item();
        if tagged && !matches!(next, Some(b'#' | b'{' | b'[' | b'(')) {
            return Err(place.error("expected an operation or a list of operations after the tag"));
        }
        tagged = false;
        match next {
            None => {
                return match around {
                    None => Ok(()),
                    Some((place, close)) => Err(reader.source.error(format!(
                        "the sequence that began on line {} has no end: `{}` is missing",
                        place.line,
                        char::from(close)
                    ))),
                };
            }
            Some(b'#') => {
                reader.source.bump()?;
                if reader.source.peek()? == Some(b'_') {
                    reader.source.bump()?;
                    reader.form()?;
                } else {
                    reader.tag(place)?;
                    tagged = true;
                }
            }
            Some(b'{') => {
                if let Some(mut plain) = reader.source.plain() {
                    plain.record.f = rename(plain.record.f);
                    let added = builder.add_op(plain.index, plain.record);
                    added.map_err(|message| place.error(message))?;
                    continue;
                }
                let (index, event) = read_event(reader, builder)?;
                let added = match event {
                    Event::Op(event) => {
                        let f = rename(&event.f);
                        builder.add_op(
                            index,
                            Record {
                                f,
                                ..Record::from(&event)
                            },
                        )
                    }
                    Event::Fault(fault) => builder.add_fault(index, fault),
                    Event::Other => builder.add_other(),
                };
                added.map_err(|message| place.error(message))?;
            }
            Some(open @ (b'[' | b'(')) if around.is_none() => {
                reader.source.bump()?;
                around = Some((place, if open == b'[' { b']' } else { b')' }));
            }
            Some(byte) if around.is_some_and(|(_, close)| close == byte) => {
                reader.source.bump()?;
                around = None;
            }
            Some(_) => return Err(place.error("expected an operation: a map, `{...}`")),
        }
    }
}

/// The fields of an operation, each with its place.
#[derive(Default)]
struct Fields {
    kind: Option<(Location, Form)>,
    process: Option<(Location, Form)>,
    f: Option<(Location, Form)>,
    value: Option<(Location, Form)>,
    key: Option<(Location, Form)>,
    observed: Option<(Location, Form)>,
    node: Option<(Location, Form)>,
    error: Option<(Location, Form)>,
    time: Option<(Location, Form)>,
    index: Option<(Location, Form)>,
}

/// Reads the event whose `{` comes next, and its index.
fn read_event(reader: &mut Reader<'_>, builder: &mut Builder) -> Result<(Option<u64>, Event), ReadError> {
    let begin = reader.source.place();
    reader.enter()?;
    reader.source.bump()?;
    let mut fields = Fields::default();
    let (mut others, mut of_kafka) = (Vec::new(), Vec::new());
    while reader.skip_blank()? != Some(b'}') {
        let place = reader.source.place();
        let name = reader.form()?;
        reader.skip_blank()?;
        let value = (reader.source.place(), reader.form()?);
        let Form::Name(name) = name else {
            others.push((to_text(&name), value.1.into_value()));
            continue;
        };
        let field = match builder.columns.ours(&name).unwrap_or(&name) {
            "type" => &mut fields.kind,
            "process" => &mut fields.process,
            "f" => &mut fields.f,
            "value" => &mut fields.value,
            "key" => &mut fields.key,
            "observed" => &mut fields.observed,
            "node" => &mut fields.node,
            "error" => &mut fields.error,
            "time" if builder.ignores_time => continue,
            "index" if builder.ignores_index => continue,
            "time" => &mut fields.time,
            "index" => &mut fields.index,
            _ if kafka_fields::is_one(&name) => {
                of_kafka.push((name, value.1.into_value()));
                continue;
            }
            _ => {
                others.push((name, value.1.into_value()));
                continue;
            }
        };
        if field.replace(value).is_some() {
            return Err(place.error(format!("`:{name}` for the second time in one operation")));
        }
    }
    reader.source.bump()?;
    reader.leave();
    let kind = fields
        .kind
        .as_ref()
        .and_then(|(_, kind)| event_type(&to_text(kind)));
    if [&fields.process, &fields.f, &fields.value, &fields.key]
        .iter()
        .all(|it| it.is_none())
        && matches!(kind, None | Some(EventType::Info))
        && is_remark(&others)
    {
        builder.remarks += 1;
        return Ok((None, Event::Other));
    }
    let (index, mut event) = event(fields, begin, builder)?;
    if let Event::Op(event) = &mut event {
        for (name, field) in of_kafka {
            event.value = kafka_fields::merge(&event.value, &name, &field);
        }
        builder.note_unknown_fields(&Record::from(&*event), &others);
    }
    Ok((index, event))
}

fn event(fields: Fields, begin: Location, builder: &mut Builder) -> Result<(Option<u64>, Event), ReadError> {
    let missing = |name: &str| begin.error(format!("this operation has no `:{name}`"));
    let (place, process) = fields.process.ok_or_else(|| missing("process"))?;
    let mut is_client = |name: &str| match (&fields.kind, &fields.f) {
        (Some((_, kind)), Some((_, f))) if is_nemesis(name) => {
            event_type(&to_text(kind)).is_some_and(|kind| builder.acts_as_client(name, kind, &to_text(f)))
        }
        (kind, _) => kind.is_some() && !is_nemesis(name),
    };
    let process = match process {
        Form::Int(process) if process >= 0 => process.unsigned_abs(),
        Form::Name(name) | Form::Text(name) if is_client(&name) => {
            name.parse().unwrap_or_else(|_| builder.process(&name))
        }
        Form::Name(name) | Form::Text(name) => {
            // What is odd about such a line does not affect the verdict.
            let index = fields.index.and_then(|index| natural(index).ok().flatten());
            let f = fields
                .f
                .as_ref()
                .filter(|_| is_nemesis(&name))
                .map(|(_, f)| to_text(f));
            let event = fault(fields.f, fields.value, fields.time, index);
            if let (Event::Other, Some(f)) = (&event, f) {
                builder.note_nemesis(&f);
            }
            return Ok((index, event));
        }
        _ => return Err(place.error("expected a number from 0 or a name such as :nemesis")),
    };
    let (place, kind) = fields.kind.ok_or_else(|| missing("type"))?;
    let name = to_text(&kind);
    let kind = event_type(&name).ok_or_else(|| {
        place.error(format!(
            "unknown type `{name}`, expected :invoke, :ok, :fail or :info"
        ))
    })?;
    let value = |(_, form): (Location, Form)| form.into_value();
    let mut key = fields.key.map(value);
    let mut argument = Value::Null;
    if let Some((_, form)) = fields.value {
        argument = match tuple(form) {
            Ok((in_key, in_value)) => {
                key = Some(in_key.into_value());
                in_value.into_value()
            }
            Err(form) => form.into_value(),
        };
    }
    let f = match fields.f {
        Some((_, Form::Name(f) | Form::Text(f))) => f,
        Some((place, _)) => return Err(place.error("expected the name of a function, such as :read")),
        None if is_transaction(&argument) => TRANSACTION.to_owned(),
        None => return Err(missing("f")),
    };
    let index = fields.index.map(natural).transpose()?.flatten();
    let event = OpEvent {
        index: index.unwrap_or(0),
        time: fields.time.map(natural).transpose()?.flatten().unwrap_or(0),
        process,
        kind,
        f,
        key: key.filter(|key| !key.is_null()),
        value: argument,
        observed: fields.observed.map(value),
        node: fields.node.and_then(|(_, form)| words(&form)),
        error: fields.error.and_then(|(_, form)| words(&form)),
    };
    Ok((index, Event::Op(event)))
}

/// The key and value of a tagged tuple, or the form itself if it is none.
fn tuple(form: Form) -> Result<(Form, Form), Form> {
    const TAGS: [&str; 3] = [
        "jepsen.independent/tuple",
        "jepsen.independent.Tuple",
        "clojure.lang.MapEntry",
    ];
    match form {
        Form::Tagged(tag, inner) if TAGS.contains(&tag.as_str()) => match *inner {
            Form::List(items) => match <[Form; 2]>::try_from(items) {
                Ok([key, value]) => Ok((key, value)),
                Err(items) => Err(Form::List(items)),
            },
            // A record prints its fields.
            Form::Map(entries) => match &entries[..] {
                [(_, key), (_, value)] => Ok((key.clone(), value.clone())),
                _ => Err(Form::Map(entries)),
            },
            other => Err(other),
        },
        other => Err(other),
    }
}

fn natural((place, form): (Location, Form)) -> Result<Option<u64>, ReadError> {
    match form {
        Form::Nil => Ok(None),
        Form::Int(number) if number >= 0 => Ok(Some(number.unsigned_abs())),
        _ => Err(place.error("expected a number from 0")),
    }
}

fn words(form: &Form) -> Option<String> {
    match form {
        Form::Nil => None,
        other => Some(to_text(other)),
    }
}

/// A line of a process that is not a client: a fault if it is one of ours, else nothing that matters.
fn fault(
    f: Option<(Location, Form)>,
    value: Option<(Location, Form)>,
    time: Option<(Location, Form)>,
    index: Option<u64>,
) -> Event {
    let details = value.and_then(|(_, form)| json(form));
    let details = details.and_then(|json| serde_json::from_value::<FaultValue>(json).ok());
    let (Some(value), Some((_, Form::Name(f) | Form::Text(f)))) = (details, f) else {
        return Event::Other;
    };
    Event::Fault(FaultEvent {
        index: index.unwrap_or(0),
        time: time.and_then(|time| natural(time).ok().flatten()).unwrap_or(0),
        f,
        value,
    })
}

fn json(form: Form) -> Option<serde_json::Value> {
    Some(match form {
        Form::Nil => serde_json::Value::Null,
        Form::Bool(it) => it.into(),
        Form::Int(int) => int.into(),
        Form::Text(text) | Form::Name(text) => text.into(),
        Form::List(items) | Form::Set(items) => {
            serde_json::Value::Array(items.into_iter().map(json).collect::<Option<_>>()?)
        }
        Form::Map(entries) => {
            let entries = entries.into_iter().map(|(key, value)| match key {
                Form::Text(key) | Form::Name(key) => Some((key, json(value)?)),
                _ => None,
            });
            serde_json::Value::Object(entries.collect::<Option<_>>()?)
        }
        Form::Tagged(_, form) => json(*form)?,
        // Beyond 63 bits, and no fault of ours.
        Form::OtherNumber(_) => return None,
    })
}

/// A value that stands alone, as in a line of text.
pub(super) struct Read {
    pub(super) value: Value,
    /// Whether it was a keyword or symbol, such as `:timed-out`.
    pub(super) is_name: bool,
}

/// Reads the next value.
pub(super) fn read_value(reader: &mut Reader<'_>) -> Result<Read, ReadError> {
    reader.skip_blank()?;
    let form = reader.form()?;
    Ok(Read {
        is_name: matches!(form, Form::Name(_)),
        value: form.into_value(),
    })
}

#[cfg(test)]
mod tests;
