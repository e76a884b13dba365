//! The history format: one event per line, as JSON.
//!
//! ```text
//! {"index":0,"time":1203944,"process":3,"type":"invoke","f":"cas","key":"x","value":[1,2]}
//! {"index":1,"time":2110001,"process":3,"type":"ok","f":"cas","key":"x","value":[1,2]}
//! {"index":2,"time":2200000,"process":"nemesis","type":"fault","f":"partition","value":{"phase":"injected",...}}
//! ```
//! Unknown fields are passed over, as Jepsen does. `time`, `index` and `key` may be absent or null; indexes
//! must increase. An operation without `f` is a transaction (`txn`) if its value is one, as in Elle:
//! `[["append",9,1],["r",8,null]]`. Blank lines, and lines that begin with `//` or `#`, are ignored.

use std::io::{self, BufRead, Write};

use serde::Serialize;

use super::byte_reader::{Location, read_line};
use super::fast_path_scanner::Syntax;
use super::history_builder::Builder;
use super::json::Reader;
use super::json_splitter::{is_comment, without_comments};
use super::parallel_read_ahead::Blocks;
use super::{Format, Options, jepsen_json, records};
use crate::{Event, FaultValue, History};

pub use super::{LINE_BYTES_MAX, ReadError};

pub(super) const FORMAT: Format = Format {
    name: "jsonl",
    summary: "ours, and Jepsen's JSON lines: one JSON object a line",
    sniff: |first_bytes| match without_comments(first_bytes) {
        [] => true,
        [b'{', rest @ ..] => {
            let rest = rest.trim_ascii_start();
            (rest.is_empty() || rest.starts_with(b"\"")) && !records::json::sniff(first_bytes)
        }
        _ => false,
    },
    read: |input, options| {
        let first_bytes = input.fill_buf().unwrap_or_default();
        match is_indented(first_bytes) {
            true => jepsen_json::read_objects(input, options),
            false => read_with(input, options),
        }
    },
};

/// Whether the first object spans several lines, as tools such as `jq` write it.
fn is_indented(first_bytes: &[u8]) -> bool {
    let rest = without_comments(first_bytes);
    let line = rest.split(|&byte| byte == b'\n').next().unwrap_or_default();
    line.len() < rest.len() && matches!(line.trim_ascii(), [b'{'] | [b'{', .., b',' | b'{' | b'['])
}

/// Reads a whole history.
///
/// # Errors
/// On input that does not parse or does not pair. If `cut_short` is set, a last line that does not parse and
/// has no newline is dropped rather than refused: it is what a killed recorder leaves.
pub fn read(mut input: impl BufRead, cut_short: bool) -> Result<History, ReadError> {
    let options = Options {
        cut_short,
        ..Options::default()
    };
    read_with(&mut input, &options)
}

fn read_with(mut input: &mut dyn BufRead, options: &Options) -> Result<History, ReadError> {
    let mut input = Blocks::new(&mut input, Some(Syntax::JsonLine));
    let mut builder = Builder::new(options);
    let mut reader = Reader::of(&builder);
    let mut line = Vec::new();
    let mut number = 0;
    loop {
        number += 1;
        let fail = |message| ReadError::at(number, message);
        if let Some(plain) = input.plain() {
            builder.add_op(plain.index, plain.record).map_err(fail)?;
            continue;
        }
        read_line(&mut input, &mut line).map_err(fail)?;
        if line.is_empty() {
            return builder.finish();
        }
        let torn = line.last() != Some(&b'\n');
        let indent = line.len() - line.trim_ascii_start().len();
        let text = line.trim_ascii();
        if text.is_empty() || is_comment(text) {
            continue;
        }
        // Lines that were taken out of an array keep its commas.
        let text = match text {
            [.., b'}', b','] => &text[..text.len() - 1],
            text => text,
        };
        let parsed = match reader.parse(text) {
            Err(_) if options.cut_short && torn => return builder.finish(),
            parsed => parsed.map_err(|mistake| {
                let place = Location {
                    line: number,
                    column: indent as u64 + 1,
                };
                place.plus(mistake)
            })?,
        };
        parsed.add_to(&mut builder).map_err(fail)?;
    }
}

/// Writes one event as one line.
///
/// # Errors
/// When `output` fails.
pub fn write(mut output: impl Write, event: &Event) -> io::Result<()> {
    match event {
        Event::Op(event) => serde_json::to_writer(&mut output, event)?,
        Event::Fault(event) => {
            let line = FaultLine {
                index: event.index,
                time: event.time,
                process: "nemesis",
                kind: "fault",
                f: &event.f,
                value: &event.value,
            };
            serde_json::to_writer(&mut output, &line)?
        }
        Event::Other => return Ok(()),
    }
    output.write_all(b"\n")
}

#[derive(Serialize)]
struct FaultLine<'a> {
    index: u64,
    time: u64,
    process: &'a str,
    #[serde(rename = "type")]
    kind: &'a str,
    f: &'a str,
    value: &'a FaultValue,
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    use super::*;
    use crate::{EventType, FaultEvent, FaultOutcome, FaultPhase, OpEvent, Value};

    fn value() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![
            Just(Value::Null),
            any::<i64>().prop_map(Value::Int),
            any::<bool>().prop_map(Value::Bool),
            "-?[1-9][0-9]{0,30}(\\.[0-9]{1,9})?(e-?[1-9][0-9]?)?"
                .prop_map(|text| Value::number(&text).unwrap()),
            ".{0,12}".prop_map(Value::Str)
        ];
        leaf.prop_recursive(3, 12, 4, |inner| {
            let map = prop::collection::vec((".{0,3}".prop_map(Value::Str), inner.clone()), 0..4);
            prop_oneof![
                prop::collection::vec(inner, 0..4).prop_map(Value::List),
                map.prop_map(Value::map)
            ]
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn json_lines_round_trip(value in value(), key in value(), observed in prop::option::of(value())) {
            let event = OpEvent {
                index: 0, time: 5, process: 3, kind: EventType::Invoke, f: "write".into(),
                key: Some(key).filter(|key| !key.is_null()),
                value, observed, node: Some("n1".into()), error: None,
            };
            let mut line = Vec::new();
            write(&mut line, &Event::Op(event.clone())).unwrap();
            let mut history = History::default();
            history.push(Event::Op(event)).unwrap();
            prop_assert_eq!(read(&line[..], false).unwrap(), history);
        }

        #[test]
        fn no_input_makes_it_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            let _ = read(&bytes[..], false);
            let _ = read(&bytes[..], true);
        }
    }

    #[test]
    fn faults_are_read_back() {
        let fault = Event::Fault(FaultEvent {
            index: 2,
            time: 9,
            f: "partition".into(),
            value: FaultValue {
                id: 1,
                phase: FaultPhase::Injected,
                outcome: Some(FaultOutcome::Confirmed),
                what: "isolate the leader".into(),
                started: 8,
                nodes: vec!["n1".into()],
                roles: [("n1".to_owned(), "leader".to_owned())].into(),
                links: vec!["n1>n2".into()],
                effect: Some(crate::FaultEffect {
                    cut: vec![crate::DirectedLink {
                        from: "n1".into(),
                        to: "n2".into(),
                    }],
                    intermittent: true,
                    ..Default::default()
                }),
                evidence: "2 of 2 probes were lost".into(),
                disk_losses: Vec::new(),
                spans: Vec::new(),
            },
        });
        let mut line = Vec::new();
        write(&mut line, &fault).unwrap();
        let history = read(&line[..], false).unwrap();
        assert_eq!(
            history.faults.into_iter().map(Event::Fault).collect::<Vec<_>>(),
            [fault]
        );
    }

    #[test]
    fn mistakes_are_reported_by_line_and_column() {
        let good = r#"{"process":0,"type":"invoke","f":"read","value":null}"#;
        let check = |second: &str, expected: &str| {
            let error = read(format!("{good}\n{second}\n").as_bytes(), false)
                .unwrap_err()
                .to_string();
            assert_eq!(error, expected);
        };
        check(
            r#"{"process":0,"type":"ok""#,
            "line 2, column 24: EOF while parsing an object",
        );
        check(
            r#"{"process":0,"type":"done","f":"read"}"#,
            "line 2: unknown type `done`, expected invoke, ok, fail, info or fault",
        );
        check(
            r#"{"process":1,"type":"ok","f":"read"}"#,
            "line 2: process 1 completes `read`, which it had not invoked; if the history is an excerpt, add that call at its beginning",
        );
        check(
            r#"{"type":"ok","f":"read"}"#,
            "line 2, column 24: missing field `process`",
        );
    }

    #[test]
    fn clients_have_numbers_or_names() {
        let lines = [
            r#"{"process":"alice","type":"invoke","f":"read"}"#,
            r#"{"process":4,"type":"invoke","f":"read"}"#,
            r#"{"process":"7","type":"invoke","f":"read"}"#,
            r#"{"process":"Nemesis-1","type":"invoke","f":"kill"}"#,
            r#"{"process":"monitor","type":"info","f":"load","value":{"cpu":0.5}}"#,
            r#"{"process":"alice","type":"ok","f":"read"}"#,
        ];
        let history = read(lines.join("\n").as_bytes(), false).unwrap();
        let processes: Vec<u64> = history.operations().map(|it| it.process).collect();
        assert_eq!((processes, history.events()), (vec![8, 4, 7], 6));
        assert_eq!(
            history.process_names().collect::<Vec<_>>(),
            [(8, "alice"), (9, "monitor")]
        );
        let twice = [lines[0], lines[0]].join("\n");
        assert_eq!(
            read(twice.as_bytes(), false).unwrap_err().to_string(),
            "line 2: process `alice` invokes `read` while its `read` is still open (a process does one thing at a time)"
        );
    }

    #[test]
    fn errors_of_any_form_are_kept_as_text() {
        let history = read(
            concat!(
                r#"{"process":0,"type":"invoke","f":"read"}"#,
                "\n",
                r#"{"process":0,"type":"info","f":"read","error":["timeout",1.5]}"#,
                "\n",
                r#"{"process":1,"type":"invoke","f":"read"}"#,
                "\n",
                r#"{"process":1,"type":"info","f":"read","error":null}"#,
            )
            .as_bytes(),
            false,
        )
        .unwrap();
        assert_eq!(history.operation(0).error, Some(r#"["timeout",1.5]"#));
        assert_eq!(history.operation(1).error, None);
    }

    #[test]
    fn a_torn_last_line_is_dropped_only_when_asked() {
        let torn = concat!(
            r#"{"process":0,"type":"invoke","f":"read"}"#,
            "\n",
            r#"{"process":0,"ty"#
        );
        assert_eq!(read(torn.as_bytes(), true).unwrap().len(), 1);
        assert!(read(torn.as_bytes(), false).is_err());
        let whole = r#"{"process":0,"type":"invoke","f":"read"}"#;
        assert_eq!(read(whole.as_bytes(), true).unwrap().len(), 1);
    }
}
