//! Turns operations with call and return times into an ordered sequence of events.
//!
//! Two operations that touch, one ending exactly when the other begins, count as concurrent: clocks are coarse, and two
//! events at 12 ms have no known order. This allows more orders and may miss a violation, but ordering them could call
//! a valid history invalid. Porcupine does the same.
//!
//! This also holds within one client. Programs often number clients carelessly (Porcupine needs no number, so all may
//! be 0), and a client whose request timed out continues with the next. So a client with overlapping operations counts
//! as several, and their order implies nothing.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use rustc_hash::{FxHashMap, FxHashSet};

use super::map_calls::MapCalls;
use super::unordered_operations::{Row, Rows, Timestamp};
use super::used_columns::{UsedColumns, is_blank};
use crate::format::canonical_functions::{self, FunctionUsage};
use crate::format::history_builder::Builder;
use crate::format::outcome_words::is_mismatch;
use crate::format::time::{Unit, is_fraction, nanoseconds};
use crate::format::{Options, ReadError, is_no_such_key};
use crate::history::Record;
use crate::history::final_marks::is_final_read;
use crate::{Dialect, EventType, History, Outcome, Value};

impl Rows {
    /// The history of all operations.
    ///
    /// # Errors
    /// If the meaning of numeric functions is unclear, or the result of a compare-and-set is.
    pub(super) fn finish(
        mut self,
        options: &Options,
        mut columns: UsedColumns,
        map_calls: MapCalls,
    ) -> Result<History, ReadError> {
        let functions = match options.functions.are_opaque {
            true => {
                let name = |given: &String| options.functions.get(given).unwrap_or(given).to_owned();
                self.functions.names.iter().map(name).collect()
            }
            false => match map_calls.functions() {
                Some(functions) => {
                    // A `get` and a `put` end as those of a register do.
                    let as_register = functions.iter().map(|f| match f.as_str() {
                        "get" | "put" => canonical_functions::canonical(f).to_owned(),
                        _ => f.clone(),
                    });
                    map_calls.used.iter().for_each(|name| columns.take_back(name));
                    self.interpret(as_register.collect(), &mut columns)?;
                    map_calls.apply(&mut self);
                    functions
                }
                None => {
                    let functions = self.name_functions(options)?;
                    self.interpret(functions, &mut columns)?
                }
            },
        };
        let in_order = self.put_in_order();
        let first = self.rows.iter().map(|row| row.start.time).min().unwrap_or(0);
        let unit = self.unit();
        let since = |time: i128| nanoseconds(unit.convert(time.saturating_sub(first)));

        let mut events: Vec<(i128, bool, usize)> = Vec::with_capacity(2 * self.rows.len());
        let moment = |when: Timestamp| {
            if in_order {
                i128::from(when.position)
            } else {
                when.time
            }
        };
        for (id, row) in self.rows.iter().enumerate() {
            events.push((moment(row.start), false, id));
            events.extend(row.end.map(|end| (moment(end), true, id)));
        }
        // At the same time, what begins comes first: this is what makes them concurrent.
        events.sort_unstable();
        let mut clients = Clients::new(&self.clients.names);
        let mut processes = vec![0_u64; self.rows.len()];
        let plain = Options {
            independent: options.independent,
            ..Options::default()
        };
        let mut builder = Builder::new(&plain);
        let (mut numbers, mut count) = (vec![0; self.rows.len()], 0);
        self.nemesis.sort_by_key(|it| moment(it.0));
        let mut nemesis = self.nemesis.iter().peekable();
        for (now, ends, id) in events {
            while let Some((_, f)) = nemesis.next_if(|it| moment(it.0) <= now) {
                builder.note_nemesis(f);
            }
            let row = &self.rows[id];
            if !ends {
                processes[id] = clients.begin(row);
                (numbers[id], count) = (count, count + 1);
                builder.is_final =
                    row.details.is_final || self.functions.names.get(row.f).is_some_and(|f| is_final_read(f));
            }
            let record = Record {
                time: row
                    .end
                    .filter(|_| ends)
                    .map_or_else(|| since(row.start.time), |end| since(end.time)),
                process: processes[id],
                kind: if ends {
                    row.outcome.into()
                } else {
                    EventType::Invoke
                },
                f: &functions[row.f],
                key: row.key.as_ref(),
                value: row.output.as_ref().filter(|_| ends).unwrap_or(&row.input),
                observed: row
                    .details
                    .observed
                    .as_deref()
                    .filter(|_| ends && row.outcome == Outcome::Fail),
                node: row.node.as_deref(),
                error: row.error.as_deref().filter(|_| ends),
            };
            builder
                .add_op(None, record)
                .map_err(|message| ReadError::at(row.line, message))?;
            if ends {
                clients.end(row, processes[id]);
            }
        }
        self.notes.extend(clients.notes());
        let mut history = builder.finish()?;
        history.notes = self.notes;
        history.dialect = Dialect {
            is_of_records: true,
            ..self.dialect
        };
        history.doubts.extend(columns.doubt.take());
        columns.finish(&mut history, &numbers)?;
        Ok(history)
    }

    /// Applies what we know of functions by their names, and returns those names.
    fn interpret(
        &mut self,
        mut functions: Vec<String>,
        columns: &mut UsedColumns,
    ) -> Result<Vec<String>, ReadError> {
        columns.unwrap_objects(self, &functions);
        self.take_words_for_values(&functions);
        let (cas, has_status) = (functions.len(), columns.status().is_some());
        functions.push("cas".to_owned());
        for row in &mut self.rows {
            let expected = row.details.expected.take();
            if let Some(expected) = expected.filter(|it| !(self.dialect.has_zero_values && is_blank(it))) {
                row.output.take_if(|it| *it == row.input || is_blank(it));
                (row.f, row.input) = (cas, Value::pair(*expected, std::mem::take(&mut row.input)));
            }
            settle(row, &functions[row.f], has_status)?;
        }
        self.put_versions_in_values(&mut functions)?;
        for row in self.rows.iter_mut().filter(|row| row.end.is_some()) {
            let Some(error) = &row.error else { continue };
            let key = row.key.as_ref().map_or(String::new(), Value::to_string);
            let f = functions[row.f].as_str();
            if matches!(f, "cas" | "write") && is_mismatch(error) || f == "cas" && is_no_such_key(error, &key)
            {
                row.outcome = Outcome::Fail;
            }
        }
        Ok(functions)
    }

    /// A read that returns `pending` has found that, if somebody wrote it.
    fn take_words_for_values(&mut self, functions: &[String]) {
        let is_worded =
            |row: &Row| functions[row.f] == "read" && row.end.is_some() && row.details.word.is_some();
        if !self.rows.iter().any(is_worded) {
            return;
        }
        let changes = self.rows.iter().filter(|row| functions[row.f] != "read");
        let written: FxHashSet<Value> = changes.map(|row| row.input.clone()).collect();
        for row in self.rows.iter_mut().filter(|row| is_worded(row)) {
            let word = row.details.word.take().map(Value::Str);
            if word.as_ref().is_some_and(|word| written.contains(word)) {
                (row.outcome, row.output) = (Outcome::Ok, word);
            }
        }
    }

    /// Rewrites operations that have versions as the models `versioned-register` and `tagged-register` have them.
    fn put_versions_in_values(&mut self, functions: &mut Vec<String>) -> Result<(), ReadError> {
        if !self
            .rows
            .iter()
            .any(|row| row.details.version.is_some() || row.details.if_version.is_some())
        {
            return Ok(());
        }
        self.dialect.has_versions = true;
        let is_tag = |version: &Option<Value>| matches!(version, Some(Value::Str(_)));
        let has_tags =
            (self.rows.iter()).any(|row| is_tag(&row.details.version) || is_tag(&row.details.if_version));
        if !has_tags {
            self.notes.push(
                "versions count the writes to each key, from 0, and a write that names one holds only if that is the current \
                 one; if they don't, use --model tagged-register or --columns ignore=NAME"
                    .to_owned(),
            );
        }
        let cas = functions.len();
        functions.extend(["cas", "read"].map(str::to_owned));
        for row in &mut self.rows {
            // A tag may happen to have only digits.
            for version in [&mut row.details.version, &mut row.details.if_version]
                .into_iter()
                .flatten()
            {
                if has_tags && matches!(version, Value::Int(1..)) {
                    *version = Value::Str(version.to_string());
                }
            }
            let version = row.details.version.clone().unwrap_or_default();
            // Go leaves 0 for a missing version, and ZooKeeper has -1 for "any".
            let made = Some(version.clone()).filter(|made| !matches!(made, Value::Int(..=0)));
            let made = made.unwrap_or_default();
            let required = (row.details.if_version.clone()).filter(|it| !matches!(it, Value::Int(..0)));
            match (functions[row.f].as_str(), required) {
                ("read", _) => {
                    let is_blank = |found: &Value| {
                        found.is_null()
                            || version == Value::Int(0)
                                && (*found == Value::from("") || *found == Value::Int(0))
                    };
                    let found = row.output.take().filter(|found| !is_blank(found));
                    let with_version = |found: Value| match found.as_unreadable() {
                        Some(_) => found,
                        None => Value::pair(version, found),
                    };
                    row.output = Some(found.map_or(Value::Null, with_version));
                }
                ("write", None) => row.output = Some(made),
                // All that it did was to find that. Other words for it may mean that no row had that version.
                ("write" | "cas", Some(_)) if row.error.as_deref() == Some("ErrNoKey") => {
                    (row.f, row.input, row.output) = (cas + 1, Value::Null, None);
                }
                ("write" | "cas", Some(required)) => {
                    row.f = cas;
                    row.input = Value::pair(required, std::mem::take(&mut row.input));
                    if row.outcome == Outcome::Ok && row.output == Some(false.into()) {
                        row.outcome = Outcome::Fail;
                    }
                    row.output = Some(made);
                }
                ("delete", None) if has_tags => {}
                (f, None) if f.to_lowercase().ends_with("absent") => {
                    row.output.take_if(|it| *it != false.into());
                    row.output.get_or_insert(made);
                }
                (f, _) => {
                    let message = format!(
                        "versions are checked for reads, and for writes that may name one, and this is a `{f}`: --columns \
                         ignore=NAME checks the values alone"
                    );
                    return Err(ReadError::at(row.line, message));
                }
            }
        }
        Ok(())
    }

    fn name_functions(&mut self, options: &Options) -> Result<Vec<String>, ReadError> {
        let mut evidence: Vec<FunctionUsage> = self
            .functions
            .names
            .iter()
            .map(|name| FunctionUsage {
                name: name.clone(),
                is_text: true,
                ..FunctionUsage::default()
            })
            .collect();
        let says = |value: &Value| !value.is_null() && *value != Value::from("") && *value != Value::Int(0);
        for row in &self.rows {
            let known = &mut evidence[row.f];
            known.has_input |= says(&row.input);
            known.has_output |= row.output.as_ref().is_some_and(says);
            known.is_text &= matches!(row.input, Value::Str(_) | Value::Null);
        }
        let line = self.rows.first().map_or(1, |row| row.line);
        let (names, note) = canonical_functions::names(&evidence, &options.functions)
            .map_err(|message| ReadError::at(line, message))?;
        self.notes.extend(note);
        Ok(names)
    }

    /// Whether the records are events in chronological order. If their times disagree with their order, they are
    /// concatenated files, and the times win.
    fn put_in_order(&mut self) -> bool {
        if !self.are_events {
            return false;
        }
        let moments = self
            .rows
            .iter()
            .flat_map(|row| [Some(row.start), row.end])
            .flatten();
        let mut moments: Vec<(u64, i128)> = moments.map(|when| (when.position, when.time)).collect();
        moments.sort_unstable();
        let in_order = moments.is_sorted_by_key(|(_, time)| *time);
        if !in_order {
            self.notes
                .push("the events were not in the order of their times: sorted them".to_owned());
        }
        in_order
    }

    /// What times count. If not stated, their size may show it, and the rest is a guess that only lengths of time depend
    /// on.
    fn unit(&mut self) -> Unit {
        let all = || self.rows.iter().map(|row| row.start.time);
        let (Some(last), None) = (all().max(), self.unit) else {
            return self.unit.unwrap_or(Unit::Nanoseconds);
        };
        let has_fractions = all().any(is_fraction);
        let guess = Unit::of_clock(last).unwrap_or(if has_fractions {
            Unit::Seconds
        } else {
            Unit::Nanoseconds
        });
        if last != 0 {
            let name = guess.name();
            self.notes.push(format!(
                "times: read as {name}; for another unit, use --columns start=NAME:ms"
            ));
        }
        guess
    }
}

/// Moves argument and result to where events have them.
fn settle(row: &mut Row, f: &str, has_status: bool) -> Result<(), ReadError> {
    let refused = |output: &Value| {
        output.to_string() == "false" || f == "cas" && matches!(output, Value::Str(word) if is_mismatch(word))
    };
    match (f, &row.output) {
        // What is said of a read is what it found.
        ("read", output) => {
            let found = output.clone().unwrap_or_else(|| row.input.clone());
            // An object may ask for something else than the latest value, which the model has to see.
            let asks_more = matches!(row.input, Value::Map(_)) && found != row.input;
            row.output = Some(
                if row.outcome == Outcome::Ok && row.details.found != Some(false) {
                    found
                } else {
                    Value::Null
                },
            );
            if !asks_more {
                row.input = Value::Null;
            }
        }
        ("cas", _)
            if row.details.is_found_ok && row.details.found == Some(false) && row.outcome == Outcome::Ok =>
        {
            (row.outcome, row.output) = (Outcome::Fail, None);
        }
        // It was done, and the answer was no.
        ("cas" | "acquire" | "lock" | "trylock" | "try-lock" | "tryLock", Some(output))
            if refused(output) =>
        {
            if row.outcome == Outcome::Ok {
                row.outcome = Outcome::Fail;
            }
            row.output = None;
        }
        ("cas", Some(output)) if row.outcome == Outcome::Ok => {
            let says_yes = output.is_null()
                || *output == row.input
                || matches!(output.to_string().to_lowercase().as_str(), "true" | "ok" | "");
            // The model reads it, or refuses it. Bare numbers and words may be the only outcome there is.
            let may_be_tag = matches!(output, Value::Str(text) if text.contains(|it: char| it.is_ascii_digit()))
                || output.as_pair().is_some();
            if !says_yes && (has_status || may_be_tag) {
                return Ok(());
            }
            if !says_yes {
                return Err(ReadError::at(
                    row.line,
                    format!(
                        "a compare-and-set returned `{output}`, which does not say whether it changed anything: expected \
                         true or false, or a column `status` with ok or fail"
                    ),
                ));
            }
            row.output = None;
        }
        // Go leaves `""` or 0 where nothing was there to be taken.
        (_, Some(Value::Str(_) | Value::Int(0))) if row.details.found == Some(false) => {
            row.output = Some(Value::Null);
        }
        _ => {}
    }
    Ok(())
}

/// The processes that stand for clients: each does one thing at a time.
struct Clients<'a> {
    names: &'a [String],
    /// The first process of each client, and those that have nothing open.
    first: Vec<u64>,
    free: Vec<BinaryHeap<Reverse<u64>>>,
    /// How many operations each client has open, by their lines.
    open: Vec<FxHashMap<u64, usize>>,
    next: u64,
    used: FxHashSet<u64>,
    /// How many operations began while another of the same client was open, and the line of the first.
    overlaps: usize,
    overlap: Option<(u64, usize)>,
}

impl<'a> Clients<'a> {
    fn new(names: &'a [String]) -> Clients<'a> {
        let numbers: Vec<Option<u64>> = names.iter().map(|name| number(name)).collect();
        let used: FxHashSet<u64> = numbers.iter().flatten().copied().collect();
        let last = numbers.iter().flatten().max();
        let mut clients = Clients {
            names,
            first: Vec::new(),
            free: Vec::new(),
            open: vec![FxHashMap::default(); names.len()],
            next: last
                .and_then(|last| last.checked_add(1))
                .filter(|next| *next < 1 << 62)
                .unwrap_or(0),
            used,
            overlaps: 0,
            overlap: None,
        };
        let mut taken = FxHashSet::default();
        for number in numbers {
            // `7` and `7.0` are two names for one number.
            let process = match number.filter(|number| taken.insert(*number)) {
                Some(number) => number,
                None => clients.another(),
            };
            clients.first.push(process);
            clients.free.push(BinaryHeap::from([Reverse(process)]));
        }
        clients
    }

    fn another(&mut self) -> u64 {
        while !self.used.insert(self.next) {
            self.next += 1;
        }
        self.next
    }

    fn begin(&mut self, row: &Row) -> u64 {
        // Parts of one record are no mistake of a client.
        let open = &mut self.open[row.client];
        if open.len() > usize::from(open.contains_key(&row.line)) {
            self.overlaps += 1;
            self.overlap.get_or_insert((row.line, row.client));
        }
        if row.end.is_some() && row.outcome != Outcome::Info {
            *open.entry(row.line).or_default() += 1;
        }
        match self.free[row.client].pop() {
            Some(Reverse(process)) => process,
            None => self.another(),
        }
    }

    fn end(&mut self, row: &Row, process: u64) {
        // After an unknown outcome the operation may still be open, so the client continues as a new process.
        if row.outcome == Outcome::Info {
            return;
        }
        self.free[row.client].push(Reverse(process));
        let open = &mut self.open[row.client];
        if let Some(count) = open.get_mut(&row.line) {
            *count -= 1;
            if *count == 0 {
                open.remove(&row.line);
            }
        }
    }

    fn notes(self) -> Vec<String> {
        let mut notes = Vec::new();
        let named: Vec<String> = self
            .names
            .iter()
            .zip(&self.first)
            .filter(|(name, _)| number(name).is_none() && !name.is_empty())
            .map(|(name, process)| format!("`{name}` is {process}"))
            .collect();
        if !named.is_empty() {
            let more = named.len().saturating_sub(10);
            let more = if more > 0 {
                format!(", and {more} more")
            } else {
                String::new()
            };
            let named = named.into_iter().take(10).collect::<Vec<_>>().join(", ");
            notes.push(format!("clients have numbers here: {named}{more}"));
        }
        if let Some((line, client)) = self.overlap.filter(|(_, client)| !self.names[*client].is_empty()) {
            notes.push(format!(
                "operations of one client that overlap or touch count as concurrent ({} in all, the first in line {line}, \
                 by client `{}`)",
                self.overlaps, self.names[client]
            ));
        }
        notes
    }
}

/// The number that a client's name is.
fn number(name: &str) -> Option<u64> {
    super::cell::integer(name).and_then(|number| u64::try_from(number).ok())
}
