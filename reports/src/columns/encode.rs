//! Encodes operations as columns of varints, before compression.

use partita_history::{History, Operation, Outcome, Value};
use partita_stored_run::history_queries;
use rustc_hash::FxHashMap;
use serde::Serialize;

use super::TEXTS;
use super::shrink_large_history::{Keep, Level};
use super::values::{self, Texts, number, zigzag};
use crate::display;

/// Functions, nodes and errors are clipped to this many characters.
const NAME_CHARS_MAX: usize = 120;
/// How many distinct errors are kept.
const ERRORS_MAX: usize = 2_000;

/// Columns of numbers.
pub(super) struct Rows {
    pub(super) kept: usize,
    pub(super) clipped: bool,
    pub(super) timed: bool,
    pub(super) columns: Vec<(&'static str, Vec<u8>)>,
}

/// Interns names: each gets an index.
struct Names<K> {
    places: FxHashMap<K, u64>,
    list: Vec<String>,
}

impl<K: std::hash::Hash + Eq> Names<K> {
    fn new() -> Self {
        Names {
            places: FxHashMap::default(),
            list: Vec::new(),
        }
    }

    fn place(&mut self, name: K, text: impl FnOnce() -> String) -> u64 {
        let next = self.list.len() as u64;
        let place = *self.places.entry(name).or_insert(next);
        if place == next {
            self.list.push(text());
        }
        place
    }
}

#[derive(Serialize)]
struct Lists<'a> {
    f: &'a [String],
    key: &'a [String],
    node: &'a [String],
    error: &'a [String],
    value: &'a [String],
}

/// The state of the encoder.
struct Writer<'a> {
    timed: bool,
    tick_ns: u64,
    f: Names<&'a str>,
    key: Names<&'a Value>,
    node: Names<&'a str>,
    error: Names<&'a str>,
    texts: Texts,
    /// The last integer on each key; operations without a key share the first place.
    last: Vec<i64>,
    begun: i64,
    out: [Vec<u8>; COLUMNS.len()],
}

/// The columns of numbers, in the order in which the page reads them.
const COLUMNS: [&str; 11] = [
    "id", "process", "f", "key", "node", "outcome", "begin", "took", "input", "output", "error",
];

/// Writes the operations that are kept.
pub(super) fn rows(history: &History, keep: &Keep<'_>, level: &Level) -> Rows {
    let timed = history_queries::is_timed(history);
    let mut writer = Writer {
        timed,
        tick_ns: level.tick_ns,
        f: Names::new(),
        key: Names::new(),
        node: Names::new(),
        error: Names::new(),
        texts: Texts::new(level.value_chars),
        last: vec![0],
        begun: 0,
        out: Default::default(),
    };
    let (mut kept, mut next) = (0, 0);
    for (id, operation) in history.operations().enumerate() {
        if !keep.keeps(id) {
            continue;
        }
        if keep.is_partial() {
            number(&mut writer.out[0], (id - next) as u64);
        }
        next = id + 1;
        kept += 1;
        writer.write(&operation);
    }
    writer.into_rows(kept)
}

impl<'a> Writer<'a> {
    fn write(&mut self, operation: &Operation<'a>) {
        let [
            _,
            process,
            f,
            keys,
            nodes,
            outcomes,
            begins,
            times,
            input,
            output,
            errors,
        ] = &mut self.out;
        number(process, operation.process);
        number(f, self.f.place(operation.f, || clip(operation.f)));
        let key = operation
            .key
            .map_or(0, |key| self.key.place(key, || display::key(key)) + 1);
        number(keys, key);
        if key as usize >= self.last.len() {
            self.last.push(0);
        }
        let node = operation
            .node
            .map_or(0, |node| self.node.place(node, || clip(node)) + 1);
        number(nodes, node);
        number(outcomes, outcome(operation));
        let tick = |moment: partita_history::Moment| match self.timed {
            true => (moment.time / self.tick_ns) as i64,
            false => i64::from(moment.position),
        };
        let begin = tick(operation.invoked);
        number(begins, zigzag(begin - self.begun));
        self.begun = begin;
        let took = operation
            .completed
            .map_or(0, |completed| (tick(completed) - begin).max(0));
        number(times, took as u64);
        let last = &mut self.last[key as usize];
        values::value(input, operation.input, None, last, &mut self.texts);
        let result = operation.observed.unwrap_or(operation.output);
        values::value(output, result, Some(operation.input), last, &mut self.texts);
        let error = match operation.error {
            None => 0,
            Some(error) if self.error.list.len() < ERRORS_MAX || self.error.places.contains_key(error) => {
                self.error.place(error, || clip(error)) + 1
            }
            Some(_) => self.error.place("", || "another error".to_owned()) + 1,
        };
        number(errors, error);
    }

    fn into_rows(self, kept: usize) -> Rows {
        let lists = Lists {
            f: &self.f.list,
            key: &self.key.list,
            node: &self.node.list,
            error: &self.error.list,
            value: &self.texts.list,
        };
        // Lists of strings always have a JSON form.
        let texts = serde_json::to_vec(&lists).unwrap_or_default();
        Rows {
            kept,
            clipped: self.texts.clipped,
            timed: self.timed,
            columns: COLUMNS
                .into_iter()
                .zip(self.out)
                .chain([(TEXTS, texts)])
                .collect(),
        }
    }
}

fn clip(text: &str) -> String {
    display::clip(text, NAME_CHARS_MAX)
}

fn outcome(operation: &Operation) -> u64 {
    match (operation.outcome, operation.completed) {
        (_, None) => 3,
        (Outcome::Ok, _) => 0,
        (Outcome::Fail, _) => 1,
        (Outcome::Info, _) => 2,
    }
}
