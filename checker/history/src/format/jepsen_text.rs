//! Jepsen's lines of text: process, type, function, value, and perhaps an error.
//!
//! ```text
//! 4 :invoke :read nil
//! 4 :ok :read 3
//! 1 :info :cas :timed-out
//! ```
//! Jepsen's log has them after the logger's prefix ([`jepsen_log_prefix`]), as does the test data of
//! <https://github.com/anishathalye/porcupine>; `history.txt` has no prefix. Lines of other loggers and of the nemesis
//! are ignored. If the value of a `:fail` or `:info` is a keyword such as `:timed-out`, it is the error, and the value
//! is that of the invocation.

use std::io::BufRead;

use super::byte_reader::{ByteReader, Location, read_line};
use super::edn::{self, Read, Reader};
use super::fast_path_scanner::Syntax;
use super::history_builder::{Builder, event_type, is_the_nemesis};
use super::jepsen_log_prefix::{self, word};
use super::missing_lines::cut_line;
use super::parallel_read_ahead::Blocks;
use super::{Format, Options, ReadError};
use crate::history::Record;
use crate::{EventType, History, OpEvent, Value};

pub(super) const PORCUPINE_ETCD: Format = Format {
    name: "porcupine-etcd",
    summary: "lines of Jepsen's log, old or new: `INFO  jepsen.util - 4 :invoke :read nil`",
    // The first operation may come late: a log begins with all that is known of the test.
    sniff: |first_bytes| {
        let of_jepsen = |line: &[u8]| line.windows(7).any(|window| window == b"jepsen.");
        lines(first_bytes).any(|line| jepsen_log_prefix::entry(line).is_some() && of_jepsen(line))
    },
    read: |input, options| read(input, options, true),
};

pub(super) const JEPSEN_TXT: Format = Format {
    name: "jepsen-txt",
    summary: "Jepsen's history.txt: `4 :invoke :read nil`",
    sniff: |first_bytes| {
        lines(first_bytes).next().is_some_and(|line| {
            let (process, rest) = word(line);
            let is_process = process.starts_with(b":") || number(process).is_some();
            is_process && rest.starts_with(b":")
        })
    },
    read: |input, options| read(input, options, false),
};

fn lines(text: &[u8]) -> impl Iterator<Item = &[u8]> {
    let lines = text.split(|&byte| byte == b'\n').map(<[u8]>::trim_ascii);
    lines.filter(|line| !line.is_empty())
}

fn is_event_type(name: &[u8]) -> bool {
    std::str::from_utf8(name).is_ok_and(|name| event_type(name).is_some())
}

fn number(word: &[u8]) -> Option<u64> {
    std::str::from_utf8(word).ok()?.parse().ok()
}

/// Whether a process other than the nemesis, a type and a function follow each other anywhere in a line.
fn has_event(line: &[u8]) -> bool {
    let words: Vec<&[u8]> = line
        .split(u8::is_ascii_whitespace)
        .filter(|it| !it.is_empty())
        .collect();
    words.windows(3).enumerate().any(|(at, it)| {
        let name = it[0].strip_prefix(b":").filter(|_| at == 0 && it[1] != b":info");
        // Printed maps, as in Jepsen's analysis, have `:type :ok :f :read`.
        let is_client = name.map_or(!it[0].contains(&b':'), |name| {
            name != b"type" && !is_the_nemesis(&String::from_utf8_lossy(name))
        });
        is_client && it[1].strip_prefix(b":").is_some_and(is_event_type) && it[2].starts_with(b":")
    })
}

/// Whether a line begins with a process and a keyword, and so is no part of an error.
fn begins_as_event(line: &[u8]) -> bool {
    let (process, rest) = word(line.trim_ascii_start());
    (number(process).is_some() || process.starts_with(b":")) && rest.starts_with(b":")
}

/// Whether the result in a last line without a line end is the beginning of another value.
fn may_be_cut(history: &History, line: &[u8]) -> bool {
    let last = line.rsplit(u8::is_ascii_whitespace).next().unwrap_or_default();
    let last = String::from_utf8_lossy(last.strip_prefix(b":").unwrap_or(last));
    let mut values = history
        .value_parts()
        .filter(|it| !matches!(it, Value::List(_) | Value::Map(_)))
        .map(Value::to_string);
    !last.is_empty() && values.any(|it| it.len() > last.len() && it.starts_with(&*last))
}

/// What was read of a log so far.
#[derive(Default)]
struct Log {
    /// Whether there was any line yet.
    has_begun: bool,
    has_operation: bool,
    /// The time of the first entry, and the last since then: threads may swap two lines of the same millisecond.
    first_time: Option<u64>,
    time: u64,
}

impl Log {
    /// Notes a line with an operation, and returns its time since the first one.
    fn operation_at(&mut self, time: Option<u64>) -> u64 {
        (self.has_begun, self.has_operation) = (true, true);
        if let Some(now) = time {
            let first = *self.first_time.get_or_insert(now);
            self.time = self.time.max(now.saturating_sub(first));
        }
        self.time
    }
}

/// What a line says, if it is an event at all.
enum Line {
    Op(Box<OpEvent>),
    /// An event of the nemesis, with its function.
    Nemesis(String),
    Other,
    /// The line belongs to the entry before.
    Continued,
}

fn read(mut input: &mut dyn BufRead, options: &Options, logged: bool) -> Result<History, ReadError> {
    let syntax = if logged { Syntax::LogLine } else { Syntax::TextLine };
    let mut input = Blocks::new(&mut input, Some(syntax));
    let mut builder = Builder::new(options);
    let mut line = Vec::new();
    let mut place = Location { line: 0, column: 1 };
    let mut log = logged.then(Log::default);
    // Jepsen writes errors, and what the nemesis returns, with their line breaks.
    let mut may_continue = false;
    loop {
        place.line += 1;
        if let Some(mut plain) = input.plain() {
            plain.record.time = log.as_mut().map_or(0, |log| log.operation_at(plain.time));
            may_continue = plain.record.error.is_some();
            let added = builder.add_op(None, plain.record);
            added.map_err(|message| place.error(message))?;
            continue;
        }
        read_line(&mut input, &mut line).map_err(|message| place.error(message))?;
        if line.is_empty() {
            if log.is_some_and(|log| log.has_begun && !log.has_operation) {
                let all = Location { line: 1, column: 1 };
                return Err(all.error(
                    "this log has no line with an operation, such as `jepsen.util: 4 :invoke :read nil`",
                ));
            }
            return builder.finish();
        }
        let torn = line.last() != Some(&b'\n');
        if line.trim_ascii().is_empty() {
            continue;
        }
        let event = match parse(&line, place.line, log.as_mut(), &builder) {
            Err(_) if options.cut_short && torn => return builder.finish(),
            Err(_) if may_continue && !logged && !begins_as_event(&line) => Line::Continued,
            parsed => parsed?,
        };
        let is_op = matches!(event, Line::Op(_));
        may_continue = !matches!(&event, Line::Op(event) if event.error.is_none());
        // Other loggers may repeat an event.
        let is_of_no_logger = !logged || matches!(event, Line::Continued);
        if !is_op
            && (torn && (logged || number(line.trim_ascii()).is_some())
                || is_of_no_logger && has_event(&line))
        {
            builder.missing.skip(|| format!("line {}", place.line));
        }
        let added = match &event {
            Line::Op(event) => builder.add_op(None, Record::from(&**event)),
            Line::Nemesis(f) => {
                builder.note_nemesis(f);
                builder.add_other()
            }
            Line::Other => builder.add_other(),
            Line::Continued => Ok(()),
        };
        added.map_err(|message| place.error(message))?;
        if torn && is_op {
            let mut history = builder.finish()?;
            if may_be_cut(&history, &line) {
                history.notes.push(cut_line(place.line));
            }
            return Ok(history);
        }
    }
}

/// A line such as `:nemesis :info :start nil`.
fn of_no_client(line: &[u8]) -> Line {
    let (process, rest) = word(line);
    match word(word(rest).1).0 {
        [b':', f @ ..] if process.starts_with(b":nemesis") => {
            Line::Nemesis(String::from_utf8_lossy(f).into_owned())
        }
        _ => Line::Other,
    }
}

/// What of a line is not yet read.
struct Rest<'a> {
    line: &'a [u8],
    number: u64,
    bytes: &'a [u8],
}

impl<'a> Rest<'a> {
    fn place(&self) -> Location {
        Location {
            line: self.number,
            column: (self.line.len() - self.bytes.len()) as u64 + 1,
        }
    }

    /// Reads the next word into what `parse` makes of it.
    fn word<T>(&mut self, expected: &str, parse: impl Fn(&'a [u8]) -> Option<T>) -> Result<T, ReadError> {
        let (word, rest) = word(self.bytes);
        let parsed = parse(word).ok_or_else(|| self.place().error(format!("expected {expected}")))?;
        self.bytes = rest;
        Ok(parsed)
    }
}

/// Reads one line, which is not empty.
fn parse(
    line: &[u8],
    number_of_line: u64,
    log: Option<&mut Log>,
    builder: &Builder,
) -> Result<Line, ReadError> {
    let line = line.trim_ascii_end();
    let mut rest = Rest {
        line,
        number: number_of_line,
        bytes: line.trim_ascii_start(),
    };
    let mut time = 0;
    if let Some(log) = log {
        let Some(entry) = jepsen_log_prefix::entry(rest.bytes) else {
            let (process, after) = word(rest.bytes);
            let is_operation =
                number(process).is_some() && word(after).0.strip_prefix(b":").is_some_and(is_event_type);
            // A saved console begins with what the build tool said.
            if !is_operation {
                log.has_begun = true;
                return Ok(Line::Continued);
            }
            return Err(rest.place().error(
                "expected a line of Jepsen's log, such as `INFO  jepsen.util - 4 :invoke :read nil`",
            ));
        };
        log.has_begun = true;
        let Some(message) = entry
            .operation
            .filter(|message| number(word(message).0).is_some())
        else {
            return Ok(entry.operation.map_or(Line::Other, of_no_client));
        };
        rest.bytes = message;
        time = log.operation_at(entry.time);
    } else if rest.bytes.starts_with(b":") {
        return Ok(of_no_client(rest.bytes));
    }
    let process = rest.word("the number of a process, or a name such as :nemesis", number)?;
    let kind = rest.word(":invoke, :ok, :fail or :info", |word| {
        event_type(std::str::from_utf8(word.strip_prefix(b":")?).ok()?)
    })?;
    let f = rest.word("the name of a function, such as :read", |word| {
        let name = word.strip_prefix(b":").filter(|name| !name.is_empty())?;
        std::str::from_utf8(name).ok()
    })?;
    let (read, mut error) = value_and_error(&rest)?;
    let (mut key, mut value) = (None, read.value);
    if read.is_name && matches!(kind, EventType::Fail | EventType::Info) {
        error = Some(match error {
            Some(more) => format!("{value} {more}"),
            None => value.to_string(),
        });
        let open = builder.open_operation(process);
        (key, value) = open.map_or((None, Value::Null), |open| {
            (open.key().cloned(), open.input().clone())
        });
    }
    Ok(Line::Op(Box::new(OpEvent {
        time,
        key,
        error,
        ..OpEvent::new(process, kind, f, value)
    })))
}

/// The value, and what follows it: an error.
fn value_and_error(rest: &Rest<'_>) -> Result<(Read, Option<String>), ReadError> {
    let mut input = rest.bytes;
    let begin = rest.place();
    let mut reader = Reader::new(ByteReader::new(&mut input).starting_at(begin));
    let value = edn::read_value(&mut reader)?;
    reader.skip_blank()?;
    // A line has no line ends within, so that columns count bytes.
    let read = (reader.source.place().column - begin.column) as usize;
    let words = rest.bytes.get(read..).map(String::from_utf8_lossy);
    let words = words.filter(|words| !words.is_empty());
    Ok((value, words.map(|words| words.trim_start_matches(':').to_owned())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Outcome;

    fn read_text(text: &str, logged: bool) -> Result<History, String> {
        read(&mut text.as_bytes(), &Options::default(), logged).map_err(|error| error.to_string())
    }

    #[test]
    fn a_timed_out_operation_keeps_its_invoked_value() {
        let history = read_text(
            concat!(
                "INFO  jepsen.core - Worker 4 starting\n",
                "INFO  jepsen.util - :nemesis\t:info\t:start\tnil\n",
                "INFO  jepsen.util - 4\t:invoke\t:cas\t[1 2]\n",
                "INFO  jepsen.util - 17  :invoke :read   nil\r\n",
                "INFO  jepsen.util - 4\t:info\t:cas\t:timed-out\n",
                "INFO  jepsen.util - 17  :fail   :read   :timed-out\n",
            ),
            true,
        )
        .unwrap();
        let [cas, read] = history.operations().collect::<Vec<_>>()[..] else {
            panic!("two operations")
        };
        assert_eq!((cas.outcome, cas.output), (Outcome::Info, cas.input));
        assert_eq!(cas.error, Some("timed-out"));
        assert_eq!((read.outcome, read.output), (Outcome::Fail, &Value::Null));
    }

    #[test]
    fn history_txt_has_errors_after_the_values() {
        let history = read_text(
            "0\t:invoke\t:write\t\"a\tb\"\n:nemesis\t:info\t:start\t{\"n1\" #{\"n2\"}}\n0\t:info\t:write\t\"a\tb\"\t:timeout\n",
            false,
        )
        .unwrap();
        assert_eq!(history.operation(0).output, &"a\tb".into());
        assert_eq!(history.operation(0).error, Some("timeout"));
        assert_eq!(history.events(), 3);
    }

    #[test]
    fn keywords_are_values_in_ok_operations() {
        let text = "0 :invoke :write :a\n0 :ok :write :a\n1 :invoke :read nil\n1 :ok :read :a\n";
        let history = read_text(text, false).unwrap();
        let values: Vec<_> = history.operations().map(|it| (it.input, it.output)).collect();
        assert_eq!(values, [(&"a".into(), &"a".into()), (&Value::Null, &"a".into())]);
        assert!(history.operations().all(|it| it.error.is_none()));
    }

    #[test]
    fn a_timed_out_operation_keeps_key_and_value_of_a_tuple() {
        let options = Options {
            independent: true,
            ..Options::default()
        };
        let text = "0 :invoke :cas [5 [1 2]]\n0 :info :cas :timed-out\n";
        let history = read(&mut text.as_bytes(), &options, false).unwrap();
        let operation = history.operation(0);
        assert_eq!(operation.key, Some(&5.into()));
        assert_eq!(operation.output, operation.input);
    }

    #[test]
    fn mistakes_are_reported_by_line_and_column() {
        let check = |text: &str, logged, expected: &str| {
            assert_eq!(read_text(text, logged).unwrap_err(), expected);
        };
        let good = "INFO  jepsen.util - 4\t:invoke\t:read\tnil\n";
        check(
            &format!("{good}INFO  jepsen.util - 4\t:done\t:read\tnil\n"),
            true,
            "line 2, column 23: expected :invoke, :ok, :fail or :info",
        );
        check(
            &format!("{good}INFO  jepsen.util - 4\t:ok\t:read\t[1 \n"),
            true,
            "line 2, column 35: the input ends where a value was expected",
        );
        check(
            &format!("{good}{good}"),
            true,
            "line 2, column 1: process 4 invokes `read` while its `read` is still open (a process does one thing at a time)",
        );
        check(
            "hello\n",
            true,
            "line 1, column 1: this log has no line with an operation, such as `jepsen.util: 4 :invoke :read nil`",
        );
        check(
            "4 :invoke :read nil\n",
            true,
            "line 1, column 1: expected a line of Jepsen's log, such as `INFO  jepsen.util - 4 :invoke :read nil`",
        );
        check(
            "\n  4 :ok read nil\n",
            false,
            "line 2, column 9: expected the name of a function, such as :read",
        );
    }
}
