//! Encodes all operations of a history in compressed columns, small enough to embed in the report.
//!
//! Each column is a string of varints, mostly deltas, and is compressed separately. `assets/columns.js` is the decoder,
//! and must read exactly what is written here.
//!
//! ```text
//! id        difference to the operation before, less one; only where operations were left out
//! process   the client's number
//! f         place in the list of functions
//! key       0: none; else place in the list of keys, and one
//! node      0: none; else place in the list of nodes, and one
//! outcome   0 ok, 1 failed, 2 unknown, 3 never ended
//! begin     ticks since the operation before began, zigzag
//! took      ticks until it ended; 0 if it never did
//! input     a value (see `values`)
//! output    a value: the result, or what a refused operation saw
//! error     0: none; else place in the list of errors, and one
//! texts     functions, keys, nodes, errors and other values, as JSON
//! ```
//!
//! - `encode`: the columns. `values`: values as numbers. `shrink_large_history`: what to drop if the history is too large.

mod encode;
mod shrink_large_history;
mod values;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use miniz_oxide::deflate::core::{
    CompressionStrategy, CompressorOxide, TDEFLFlush, compress_to_output, create_comp_flags_from_zip_params,
};
use partita_history::{History, OpId};
use serde::Serialize;

use encode::{Rows, rows};
use shrink_large_history::{Keep, LEVELS, Level};

/// How hard to compress: beyond this, time grows and the size hardly shrinks.
const EFFORT: i32 = 6;
/// The column that holds no numbers.
const TEXTS: &str = "texts";
/// For longer histories, the size is first estimated from a sample.
const SAMPLED_FROM: usize = 200_000;
/// The sample is this fraction of the history.
const SAMPLE_PART: usize = 16;
/// How much of the size limit an estimate may fill.
const MARGIN: f64 = 0.93;

/// A range of history positions in which no operation may be dropped.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Window {
    pub(crate) from: u32,
    pub(crate) to: u32,
}

/// What the page needs to decode the columns.
#[derive(Debug, Serialize)]
pub(crate) struct Meta {
    /// How many operations the history has, and how many are here.
    operations: usize,
    kept: usize,
    /// Outside the windows around anomalies, one in this many operations was kept.
    one_in: usize,
    /// How long a tick is, in seconds; in a history without times a tick is an event.
    tick: f64,
    timed: bool,
    /// The length to which values were clipped, and whether any was.
    value_chars: usize,
    clipped: bool,
    /// The columns, in their order.
    columns: Vec<&'static str>,
}

/// Encoded operations, for the page.
pub(crate) struct Columns {
    pub(crate) meta: Meta,
    /// Two chunks of base64 per column, separated by a dot. Columns are separated by spaces.
    pub(crate) text: String,
}

/// Encodes a history in about `bytes_max` bytes at most, dropping precision and then operations as needed.
pub(crate) fn columns(history: &History, windows: &[Window], bytes_max: usize) -> Columns {
    let packed_max = bytes_max / 4 * 3;
    let mut level = first_level(history, packed_max);
    loop {
        let packed = pack(rows(history, &Keep::All, &LEVELS[level]));
        if packed.bytes() <= packed_max {
            return packed.into_columns(history, &LEVELS[level], 1);
        }
        if level + 1 == LEVELS.len() {
            return thinned(history, windows, packed_max, packed.bytes());
        }
        level += 1;
    }
}

/// The finest level at which the history fits, estimated from a sample.
fn first_level(history: &History, packed_max: usize) -> usize {
    if history.len() < SAMPLED_FROM {
        return 0;
    }
    let part = Keep::First(history.len() / SAMPLE_PART);
    let fits = |level: &Level| {
        let bytes = pack(rows(history, &part, level)).bytes() * SAMPLE_PART;
        (bytes as f64) < packed_max as f64 * MARGIN
    };
    LEVELS.iter().position(fits).unwrap_or(LEVELS.len() - 1)
}

/// Keeps all operations in the windows, and as many others as fit.
fn thinned(history: &History, windows: &[Window], packed_max: usize, all_bytes: usize) -> Columns {
    let level = &LEVELS[LEVELS.len() - 1];
    let always = shrink_large_history::inside(history, windows);
    let thinned = |one_in| {
        let keep = Keep::OneIn {
            one_in,
            always: &always,
        };
        pack(rows(history, &keep, level))
    };
    let none_else = history.len() + 1;
    let alone = thinned(none_else);
    // What is in the windows is kept, whatever the size.
    if alone.bytes() > packed_max {
        return alone.into_columns(history, level, none_else);
    }
    let mut one_in = all_bytes / packed_max.max(1) + 1;
    loop {
        let packed = thinned(one_in);
        if packed.bytes() <= packed_max || one_in > history.len() {
            return packed.into_columns(history, level, one_in);
        }
        one_in = one_in * 3 / 2 + 1;
    }
}

struct Packed {
    kept: usize,
    clipped: bool,
    timed: bool,
    columns: Vec<Compressed>,
}

/// A compressed column. The first bytes of the numbers have other statistics than the rest, so they compress better
/// apart.
struct Compressed {
    name: &'static str,
    first: Vec<u8>,
    rest: Vec<u8>,
}

fn pack(rows: Rows) -> Packed {
    let pressed = |(name, bytes): (&'static str, Vec<u8>)| {
        let (first, rest) = match name {
            TEXTS => (bytes, Vec::new()),
            _ => split(&bytes),
        };
        Compressed {
            name,
            first: deflated(&first),
            rest: deflated(&rest),
        }
    };
    Packed {
        kept: rows.kept,
        clipped: rows.clipped,
        timed: rows.timed,
        columns: rows.columns.into_iter().map(pressed).collect(),
    }
}

/// The first bytes of all numbers, and all others.
fn split(bytes: &[u8]) -> (Vec<u8>, Vec<u8>) {
    let (mut first, mut rest) = (Vec::with_capacity(bytes.len()), Vec::new());
    let mut begins = true;
    for &byte in bytes {
        if begins {
            first.push(byte);
        } else {
            rest.push(byte);
        }
        begins = byte & values::MORE == 0;
    }
    (first, rest)
}

/// Raw deflate. Short matches are chance, so they are not encoded.
fn deflated(bytes: &[u8]) -> Vec<u8> {
    let flags = create_comp_flags_from_zip_params(EFFORT, 0, CompressionStrategy::Filtered.into());
    let mut out = Vec::with_capacity(bytes.len() / 2);
    let take = |part: &[u8]| {
        out.extend_from_slice(part);
        true
    };
    compress_to_output(&mut CompressorOxide::new(flags), bytes, TDEFLFlush::Finish, take);
    out
}

impl Packed {
    fn bytes(&self) -> usize {
        let sizes = self
            .columns
            .iter()
            .map(|column| column.first.len() + column.rest.len());
        sizes.sum()
    }

    fn into_columns(self, history: &History, level: &Level, one_in: usize) -> Columns {
        let chunk = |it: &Compressed| {
            [&it.first, &it.rest]
                .map(|bytes| STANDARD.encode(bytes))
                .join(".")
        };
        let chunks: Vec<String> = self.columns.iter().map(chunk).collect();
        Columns {
            meta: Meta {
                operations: history.len(),
                kept: self.kept,
                one_in,
                tick: if self.timed {
                    level.tick_ns as f64 / 1e9
                } else {
                    1.0
                },
                timed: self.timed,
                value_chars: level.value_chars,
                clipped: self.clipped,
                columns: self.columns.iter().map(|column| column.name).collect(),
            },
            text: chunks.join(" "),
        }
    }
}

/// Compresses a text in the same way as the columns.
pub(crate) fn compress(text: &str) -> String {
    STANDARD.encode(deflated(text.as_bytes()))
}

/// Windows around the invocation and the completion of an operation. The time between them may be most of the run.
pub(crate) fn around(history: &History, id: OpId, events: u32) -> Vec<Window> {
    let Some(operation) = history.get(id) else {
        return Vec::new();
    };
    let ends = [Some(operation.invoked.position), operation.deadline()];
    let window = |position: u32| Window {
        from: position.saturating_sub(events),
        to: position.saturating_add(events),
    };
    ends.into_iter().flatten().map(window).collect()
}

#[cfg(test)]
mod tests;
