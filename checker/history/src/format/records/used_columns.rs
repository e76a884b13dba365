//! Keeps track of which columns are read, and hands all others over to [`Unread`].

use std::collections::BTreeSet;

use rustc_hash::FxHashMap;

use super::operation_fields::Record;
use super::unordered_operations::{Row, Rows};
use crate::format::columns::{self, Assignment, COLUMNS, Column, Columns, Name, pasteable};
use crate::format::unread::{self, Unread};
use crate::format::{ReadError, outcome_words};
use crate::{History, OpId, Outcome, Value, object};

pub(super) struct UsedColumns {
    unread: Unread,
    used: BTreeSet<(Column, String)>,
    /// The names of the current record, each with its column; and the columns that `used` has under these names.
    names: Vec<(String, Option<Column>)>,
    is_noted: [bool; COLUMNS],
    /// How each decimal number was spelt when it was first written, and the first that had two spellings.
    spellings: FxHashMap<Value, String>,
    pub(super) doubt: Option<String>,
    /// Whether some record has its argument in an object, and the name of one that has a result in it.
    has_wrapped_input: bool,
    result_wrapper: Option<String>,
}

/// Whether it is what programs leave in the fields of other functions.
pub(super) fn is_blank(value: &Value) -> bool {
    matches!(value, Value::Null | Value::Int(0)) || *value == Value::from("")
}

/// Whether a column is relevant to an operation with the function `f`.
fn is_read(record: &Record<'_>, column: Column, f: &str, row: &Row) -> bool {
    let has = |column| record.assignment.has(column);
    let is_event = || record.assignment.rows() == Some(columns::Rows::Events);
    match column {
        Column::Version | Column::IfVersion | Column::Found if record.is_result_opaque => false,
        Column::Start | Column::End => !is_event(),
        Column::Duration => !is_event() && !has(Column::End),
        Column::Time | Column::Id => is_event(),
        Column::Type => {
            is_event()
                || !has(Column::Function)
                || !has(Column::Status) && outcome_words::named(&record.text(column)).is_some()
        }
        Column::Value if has(Column::Input) => !has(Column::Output) || is_event(),
        Column::Expected => f == "cas" || row.details.expected.is_some(),
        Column::Observed => f == "cas" && row.outcome != Outcome::Ok,
        Column::Found | Column::Unknown | Column::Final => record.flag(column).is_some(),
        _ => true,
    }
}

impl UsedColumns {
    pub(super) fn new(columns: &Columns) -> UsedColumns {
        UsedColumns {
            unread: Unread::new(columns),
            used: BTreeSet::new(),
            names: Vec::new(),
            is_noted: [false; COLUMNS],
            spellings: FxHashMap::default(),
            doubt: None,
            has_wrapped_input: false,
            result_wrapper: None,
        }
    }

    /// The next records have these names.
    pub(super) fn begin(&mut self, names: &[Name], assignment: &Assignment) {
        let named = |(at, name): (usize, &Name)| match name.name.is_empty() {
            true => (columns::unnamed(at), assignment.column_at(at)),
            false => (name.to_string(), assignment.column_at(at)),
        };
        self.names = names.iter().enumerate().map(named).collect();
        self.is_noted = [false; COLUMNS];
        let keys = assignment.key_parts.iter().map(|&at| names[at].to_string());
        self.used.extend(keys.map(|it| (Column::Key, it)));
        let around = |column: Column| names[assignment.places[column as usize]?.0].around.as_ref();
        self.has_wrapped_input |= around(Column::Input).is_some();
        if self.result_wrapper.is_none() {
            self.result_wrapper = around(Column::Output).cloned();
        }
    }

    /// Where other records have `{"value": 7}`, an object without that member holds no value: Go leaves out what is empty,
    /// and others write `{"type": "done"}`.
    pub(super) fn unwrap_objects(&mut self, rows: &mut Rows, functions: &[String]) {
        for (id, row) in rows.rows.iter_mut().enumerate() {
            let is_empty = matches!(&row.input, Value::Map(map) if map.entries().is_empty());
            if self.has_wrapped_input && is_empty && functions[row.f] != "write" {
                row.input = Value::Null;
            }
            let (Some(wrapper), Some(result @ Value::Map(map))) = (&self.result_wrapper, &row.output) else {
                continue;
            };
            if row.details.is_result_whole && result.as_unreadable().is_none() {
                for (name, value) in map.entries() {
                    (self.unread).add((id, row.line), &format!("{wrapper}.{name}"), || value.clone());
                }
                row.output = None;
            }
        }
    }

    /// This column is read after all.
    pub(super) fn take_back(&mut self, name: &str) {
        self.used.insert((Column::Input, name.to_owned()));
    }

    pub(super) fn status(&self) -> Option<&str> {
        self.used
            .iter()
            .find(|it| it.0 == Column::Status)
            .map(|it| &*it.1)
    }

    /// Sorts the cells of a record of the operation `id`.
    pub(super) fn add(&mut self, record: &Record<'_>, id: usize, f: &str, row: &Row) {
        for ((name, column), cell) in self.names.iter().zip(record.cells) {
            let Some(column) = column.filter(|&it| is_read(record, it, f, row)) else {
                let value = || cell.value().unwrap_or_else(|_| Value::Str(cell.plain()));
                let is_filler =
                    || matches!(column, Some(Column::Expected | Column::Observed)) && is_blank(&value());
                if !cell.is_absent() && !is_filler() {
                    self.unread.add((id, record.place.line), name, value);
                }
                continue;
            };
            if !std::mem::replace(&mut self.is_noted[column as usize], true) {
                self.used.insert((column, name.clone()));
            }
            let is_written = matches!(column, Column::Value | Column::Input) && f != "read";
            if is_written && !cell.is_json && matches!(row.input, Value::Number(_)) {
                let text = cell.text.trim();
                let first = (self.spellings.entry(row.input.clone())).or_insert_with(|| text.to_owned());
                if first != text && !text.is_empty() && self.doubt.is_none() {
                    self.doubt = Some(format!(
                        "both `{first}` and `{text}` are written, and count as one number (line {})",
                        row.line
                    ));
                }
            }
        }
    }

    /// Applies the user's marks, and says what each column was used for. `numbers` are the places of the rows in the history.
    ///
    /// # Errors
    /// If nothing explains a column.
    pub(super) fn finish(mut self, history: &mut History, numbers: &[u32]) -> Result<(), ReadError> {
        // A column that one function reads is known, whatever the others leave in it. A flag is known only as true or false.
        let is_flag = |it: Column| matches!(it, Column::Found | Column::Unknown | Column::Final);
        for (_, name) in self.used.iter().filter(|it| !is_flag(it.0)) {
            self.unread.take_back(name);
        }
        let used = self.used.iter();
        let used =
            Vec::from_iter(used.map(|(column, name)| format!("`{name}` for the {}", column.meaning())));
        let note = (!used.is_empty()).then(|| format!("columns: used {}", used.join(", ")));
        history.notes.splice(..0, note);
        let status = self.status().map(str::to_owned);
        let open = (self.unread).finish(history, |it| numbers[it] as OpId, status.as_deref());
        let (names, lines): (Vec<_>, Vec<_>) = open.map_err(|it| ReadError::at(1, it))?.into_iter().unzip();
        let Some(first) = names.first() else { return Ok(()) };
        let name = pasteable(first);
        let takes_value = |it: crate::Row<'_>| object::signature(it.f()).takes_item;
        let examples = match Name::in_header(first).meaning() {
            Some((column, ..)) if !self.used.iter().any(|it| it.0 == column) => {
                format!("{}={name}", column.name())
            }
            _ if !self
                .used
                .iter()
                .any(|it| matches!(it.0, Column::Value | Column::Input))
                && history.rows().any(takes_value) =>
            {
                format!("value={name}")
            }
            _ => {
                let keys = self.used.iter().filter(|it| it.0 == Column::Key);
                let keys = String::from_iter(keys.map(|it| format!(",key={}", pasteable(&it.1))));
                format!(
                    "key={name}{keys} if it belongs to the key, or fail={name}:VALUE if a value says that nothing happened"
                )
            }
        };
        let remedy = format!("say what it is, such as --columns {examples} (docs/reference/histories.md)");
        Err(ReadError::at(lines[0], unread::refusal(&names, &remedy)))
    }
}
