//! Jepsen's JSON: one array of operations. (One map per line is what [`super::jsonl`] reads.)

use std::io::BufRead;

use super::byte_reader::ByteReader;
use super::fast_path_scanner::Syntax;
use super::history_builder::Builder;
use super::json::Reader;
use super::json_splitter::{JsonObjects, without_comments};
use super::{Format, Options, ReadError, records};
use crate::History;

pub(super) const FORMAT: Format = Format {
    name: "jepsen-json",
    summary: "one JSON array of operations, as Jepsen and elle-cli write it",
    sniff,
    read,
};

fn sniff(first_bytes: &[u8]) -> bool {
    let rest = without_comments(first_bytes);
    rest.strip_prefix(b"[")
        .and_then(|rest| rest.trim_ascii_start().strip_prefix(b"{"))
        .is_some_and(|rest| rest.trim_ascii_start().starts_with(b"\""))
        && !records::json::sniff(first_bytes)
}

fn read(input: &mut dyn BufRead, options: &Options) -> Result<History, ReadError> {
    let mut input = input;
    read_elements(
        JsonObjects::of_array(ByteReader::scanning(&mut input, Some(Syntax::Json)))?,
        options,
    )
}

/// Reads events that are JSON objects one after the other, indented or not.
pub(super) fn read_objects(input: &mut dyn BufRead, options: &Options) -> Result<History, ReadError> {
    let mut input = input;
    read_elements(
        JsonObjects::new(ByteReader::scanning(&mut input, Some(Syntax::Json))),
        options,
    )
}

fn read_elements(mut elements: JsonObjects<'_>, options: &Options) -> Result<History, ReadError> {
    let mut builder = Builder::new(options);
    let mut reader = Reader::of(&builder);
    let mut element = Vec::new();
    loop {
        let read = elements.seek().and_then(|place| {
            let Some(place) = place else { return Ok(false) };
            let added = if let Some(plain) = elements.plain() {
                builder.add_op(plain.index, plain.record)
            } else {
                elements.read_object(&mut element)?;
                let parsed = reader.parse(&element).map_err(|mistake| place.plus(mistake))?;
                parsed.add_to(&mut builder)
            };
            added.map_err(|message| place.error(message))?;
            Ok(true)
        });
        match read {
            Ok(true) => {}
            Ok(false) => return builder.finish(),
            Err(_) if options.cut_short && elements.is_at_end() => return builder.finish(),
            Err(error) => return Err(error),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jsonl;

    fn read_text(text: &str) -> Result<History, String> {
        read(&mut text.as_bytes(), &Options::default()).map_err(|error| error.to_string())
    }

    #[test]
    fn an_array_is_read_as_lines_are() {
        let lines = [
            r#"{"process":0,"type":"invoke","f":"write","value":"]}\""}"#,
            r#"{"process":"nemesis","type":"info","f":"kill","value":{"a":[1.5]}}"#,
            r#"{"process":0,"type":"ok","f":"write","value":"]}\""}"#,
        ];
        let array = format!("\n[{}]\n", lines.join(" ,\n "));
        assert!(sniff(array.as_bytes()));
        let expected = jsonl::read(lines.join("\n").as_bytes(), false).unwrap();
        assert_eq!(read_text(&array).unwrap(), expected);
        assert_eq!(read_text("[]").unwrap(), History::default());
    }

    #[test]
    fn mistakes_are_reported_by_line_and_column() {
        let check = |text: &str, expected: &str| assert_eq!(read_text(text).unwrap_err(), expected);
        check(
            "{}",
            "line 1, column 1: expected `[`, the beginning of a list of operations",
        );
        check(
            "[{\"process\":0,\n \"type\":\"ok\",\n \"f\" 3}]",
            "line 3, column 6: expected `:`",
        );
        check(
            "[\n  {\"process\":0,\"type\":\"ok\",\"f\":\"read\"}]",
            "line 2, column 3: process 0 completes `read`, which it had not invoked; if the history is an excerpt, add that call at its beginning",
        );
        check(
            "[{\"process\":0",
            "line 1, column 14: the operation has no end: `}` is missing",
        );
        check(
            "[{\"process\":0,\"type\":\"invoke\",\"f\":\"read\"} {}",
            "line 1, column 43: expected `,` or `]` after an operation",
        );
        check(
            "[] []",
            "line 1, column 4: expected nothing after the list of operations",
        );
        check(
            "[7]",
            "line 1, column 2: expected an operation: an object, `{...}`",
        );
    }
}
