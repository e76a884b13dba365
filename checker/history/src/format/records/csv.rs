//! Reads records from CSV as programs and spreadsheets save it, separated by commas, semicolons, tabs or bars.
//!
//! Quoting follows RFC 4180. We parse it ourselves because an unclosed quote must be an error with a position.
//! Otherwise the rest of the file would be one value, and the short history would pass.

use std::collections::BTreeSet;
use std::io::BufRead;

use super::Records;
use super::cell::Cell;
use crate::format::byte_reader::{ByteReader, Location};
use crate::format::columns::{Assignment, Columns, Name};
use crate::format::missing_lines::cut_line;
use crate::format::{Format, Options, ReadError, unreadable};

pub(in crate::format) const FORMAT: Format = Format {
    name: "csv",
    summary: "a table with a header, an operation or an event a row; commas, semicolons, tabs or bars between columns",
    sniff: |first_bytes| layout(first_bytes, &Columns::default()).is_some() || looks_like_one(first_bytes),
    read: |input, options| {
        let mut records = Records::new(options);
        read(input, options, &mut records)?;
        records.finish()
    },
};

const SEPARATORS: [u8; 4] = [b',', b';', b'\t', b'|'];

/// How many lines may stand above the header: titles, and what an export says of itself.
const LINES_ABOVE_MAX: usize = 30;

/// How many different last cells are remembered.
const ENDINGS_MAX: usize = 1000;

/// Where the table begins, and what is between its columns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Layout {
    separator: u8,
    /// The lines above the header.
    above: usize,
}

/// How the table that is in this text is laid out; `None` if no line has enough known names.
fn layout(first_bytes: &[u8], configured: &Columns) -> Option<Layout> {
    let lines = first_bytes.split(|&byte| byte == b'\n').take(LINES_ABOVE_MAX);
    lines.enumerate().find_map(|(above, line)| {
        let layouts = SEPARATORS.iter().filter_map(|&separator| {
            let names = names(line, separator)?;
            Assignment::new(&names, configured).rows()?;
            Some((names.len(), Layout { separator, above }))
        });
        layouts
            .max_by_key(|(columns, _)| *columns)
            .map(|(_, layout)| layout)
    })
}

/// The names in a header.
fn names(line: &[u8], separator: u8) -> Option<Vec<Name>> {
    let mut line = line;
    let mut source = ByteReader::new(&mut line);
    let mut cells = Vec::new();
    row(&mut source, separator, &mut cells).ok()?;
    Some(cells.iter().map(|cell| Name::in_header(&cell.text)).collect())
}

/// Whether this is a table with unknown column names. The error must then be about the columns, not about the format.
fn looks_like_one(first_bytes: &[u8]) -> bool {
    let lines: Vec<&[u8]> = first_bytes.split(|&byte| byte == b'\n').collect();
    let whole = if lines.len() > 1 {
        &lines[..lines.len() - 1]
    } else {
        &lines[..]
    };
    let filled = whole.iter().filter(|line| !line.trim_ascii().is_empty());
    SEPARATORS.iter().any(|&separator| {
        let mut widths = filled
            .clone()
            .map(|line| names(line, separator).map_or(0, |names| names.len()));
        let first = widths.next().unwrap_or(0);
        // Three columns of text above rows as wide.
        let is_named = || {
            let names = filled.clone().next().and_then(|line| names(line, separator));
            names.is_some_and(|names| {
                names.iter().all(|name| {
                    name.name
                        .starts_with(|first: char| first.is_alphabetic() || first == '_')
                })
            })
        };
        first >= 3 && widths.next() == Some(first) && widths.all(|width| width == first) && is_named()
    })
}

/// Adds all rows of a file.
pub(in crate::format) fn read(
    input: &mut dyn BufRead,
    options: &Options,
    records: &mut Records<'_>,
) -> Result<(), ReadError> {
    let first_bytes = input.fill_buf().map_err(unreadable)?;
    let found = layout(first_bytes, &options.columns);
    let layout = found.unwrap_or_else(|| guess(first_bytes));
    let filled = |line| {
        names(line, layout.separator).map_or(0, |it| it.iter().filter(|it| !it.name.is_empty()).count())
    };
    let mut lines = first_bytes.split(|&byte| byte == b'\n');
    // As after `sort`. A title fills a cell or two.
    let width = lines.clone().nth(layout.above).map_or(0, filled);
    let is_row = |line| {
        filled(line) > 2.max(width / 2) && line.iter().any(u8::is_ascii_digit) && !line.starts_with(b"#")
    };
    if let Some(at) = lines.by_ref().take(layout.above).position(is_row) {
        records.doubts.push(format!(
            "line {} looks like a row, but is above the header and was not read",
            at + 1
        ));
    }
    let mut input = input;
    let mut source = ByteReader::new(&mut input);
    for _ in 0..layout.above {
        while !matches!(source.bump()?, None | Some(b'\n')) {}
        source.begin_item();
    }
    if layout.above > 0 {
        let lines = if layout.above == 1 {
            "the line"
        } else {
            "the lines"
        };
        records.rows.notes.push(format!(
            "ignored {lines} above the header, which is line {}",
            layout.above + 1
        ));
    }
    let (mut names, mut cells): (Vec<Name>, Vec<Cell>) = (Vec::new(), Vec::new());
    // Some of what the last column held, to recognise a last cell that lacks its end.
    let mut endings: BTreeSet<String> = BTreeSet::new();
    loop {
        cells.clear();
        source.begin_item();
        let place = source.place();
        let is_row = match row(&mut source, layout.separator, &mut cells) {
            Err(_) if options.cut_short && source.is_at_end() => return Ok(()),
            is_row => is_row?,
        };
        if !is_row {
            return Ok(());
        }
        // Spreadsheets leave rows of bare separators below the table, and empty columns beside it.
        if cells.iter().all(|cell| cell.text.trim().is_empty()) {
            continue;
        }
        if names.is_empty() {
            names = cells.iter().map(|cell| Name::in_header(&cell.text)).collect();
            let assignment = Assignment::new(&names, &options.columns);
            if assignment.rows().is_none() {
                return Err(place.error(super::unclear(&names)));
            }
            continue;
        }
        let filled = cells
            .iter()
            .rposition(|cell| !cell.text.trim().is_empty())
            .map_or(0, |last| last + 1);
        if filled > names.len() {
            let text = format!(
                "this row has {filled} cells, and the header {}: a value that holds a separator has to be in quotes",
                names.len()
            );
            return Err(place.error(text));
        }
        if cells.len() < names.len() && source.is_at_end() && options.cut_short {
            return Ok(());
        }
        if cells.len() < names.len() {
            let text = format!(
                "this row has {} cells, and the header {}",
                cells.len(),
                names.len()
            );
            return Err(place.error(text));
        }
        if let Some(last) = cells.last().filter(|it| !it.is_quoted) {
            let is_torn = source.place().column > 1;
            if is_torn && may_be_cut(&last.text, &endings) {
                records.doubts.push(cut_line(place.line));
            } else if endings.len() < ENDINGS_MAX && !endings.contains(&last.text) {
                endings.insert(last.text.clone());
            }
        }
        records.add(&names, &cells, place)?;
    }
}

/// Whether the last cell of a file is the beginning of one above it.
fn may_be_cut(last: &str, above: &BTreeSet<String>) -> bool {
    above
        .iter()
        .any(|it| it.trim_end().len() > last.len() && it.starts_with(last))
}

/// The layout of a table without known names: its first filled line is the header.
fn guess(first_bytes: &[u8]) -> Layout {
    let mut lines = first_bytes.split(|&byte| byte == b'\n').enumerate();
    let (above, line) = lines
        .find(|(_, line)| !line.trim_ascii().is_empty())
        .unwrap_or((0, b""));
    let count = |separator: &u8| line.iter().filter(|byte| *byte == separator).count();
    Layout {
        separator: SEPARATORS.into_iter().max_by_key(count).unwrap_or(b','),
        above,
    }
}

/// Reads the next row; false at the end.
fn row(source: &mut ByteReader<'_>, separator: u8, cells: &mut Vec<Cell>) -> Result<bool, ReadError> {
    if source.peek()?.is_none() {
        return Ok(false);
    }
    loop {
        let place = source.place();
        let mut bytes = Vec::new();
        // What surrounds quotes has no meaning.
        while matches!(source.peek()?, Some(b' ' | b'\t')) && source.peek()? != Some(separator) {
            bytes.extend(source.bump()?);
        }
        let is_quoted = source.peek()? == Some(b'"');
        if is_quoted {
            bytes.clear();
            quoted(source, separator, &mut bytes)?;
        }
        while let Some(byte) = source.peek()? {
            if byte == separator || byte == b'\n' {
                break;
            }
            bytes.extend(source.bump()?);
        }
        let text = String::from_utf8(bytes)
            .map_err(|_| place.error("not UTF-8: save the file as UTF-8 (Excel: CSV UTF-8)"))?;
        cells.push(Cell {
            text,
            is_quoted,
            is_json: false,
            place: Some(place),
        });
        if source.bump()? != Some(separator) {
            return Ok(true);
        }
    }
}

/// Reads what is in quotes, and the quotes.
fn quoted(source: &mut ByteReader<'_>, separator: u8, bytes: &mut Vec<u8>) -> Result<(), ReadError> {
    let begin: Location = source.place();
    source.bump()?;
    loop {
        match source.bump()? {
            None => return Err(begin.error("this quote is never closed")),
            Some(b'"') if source.peek()? == Some(b'"') => bytes.extend(source.bump()?),
            Some(b'"') => break,
            Some(byte) => bytes.push(byte),
        }
    }
    while matches!(source.peek()?, Some(b' ' | b'\t' | b'\r')) && source.peek()? != Some(separator) {
        source.bump()?;
    }
    match source.peek()? {
        None | Some(b'\n') => Ok(()),
        Some(byte) if byte == separator => Ok(()),
        Some(_) => {
            Err(source
                .error("expected the end of the cell after its quotes: a quote within is written twice"))
        }
    }
}
