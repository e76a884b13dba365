//! Keeps track of which cells were read, and hands all others over to be judged.

use std::collections::BTreeSet;

use rustc_hash::{FxHashMap, FxHashSet};

use super::operation_fields::Record;
use super::unordered_operations::{Row, Rows};
use crate::format::columns::{self, Assignment, COLUMNS, Column, Name};
use crate::format::outcome_words;
use crate::format::unread::{Place, Unread};
use crate::history::Mark;
use crate::{Outcome, Value};

#[derive(Default)]
pub(super) struct ColumnUse {
    unread: Unread,
    used: BTreeSet<(Column, String)>,
    /// The names of the current record, each with its place; and the columns that `used` has under these names.
    names: Vec<(String, Place)>,
    is_noted: [bool; COLUMNS],
    /// What writes have in the column of the expected value, and its name.
    conditions: FxHashMap<usize, Value>,
    condition_name: String,
    /// How each decimal number was spelt when it was first written, and the first that had two spellings.
    spellings: FxHashMap<Value, String>,
    pub(super) doubt: Option<String>,
    /// See [`Record::status_name`].
    pub(super) status: Option<(String, bool)>,
    /// Whether some record has its argument in an object, and the name of one that has a result in it.
    has_wrapped_input: bool,
    result_wrapper: Option<String>,
}

fn is_blank(value: &Value) -> bool {
    matches!(value, Value::Null | Value::Int(0)) || *value == Value::from("")
}

/// Whether a column is relevant to an operation with the function `f`.
fn is_read(record: &Record<'_>, column: Column, f: &str, row: &Row) -> bool {
    let has = |column| record.assignment.has(column);
    let is_event = || record.assignment.rows() == Some(columns::Rows::Events);
    let is_flag = || record.flag(column).is_some();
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
        Column::Value | Column::Input => {
            f != "read"
                || is_event()
                || is_blank(&row.input)
                || row.output.as_ref().is_none_or(|it| *it == row.input)
        }
        Column::Expected => f == "cas",
        Column::Observed => f == "cas" && row.outcome != Outcome::Ok,
        Column::IfVersion => f != "read",
        Column::Found => is_flag() && (f != "write" || row.details.is_found_ok),
        Column::Unknown | Column::Final => is_flag(),
        Column::Process
        | Column::Function
        | Column::Key
        | Column::Output
        | Column::Status
        | Column::Error
        | Column::Node
        | Column::Version => true,
    }
}

impl ColumnUse {
    /// The next records have these names.
    pub(super) fn begin(&mut self, names: &[Name], assignment: &Assignment) {
        let named = |(at, name): (usize, &Name)| match name.is_inner() {
            _ if name.name.is_empty() => (columns::unnamed(at), Place::Beside),
            true => (name.to_string(), Place::InRecord),
            false => (name.to_string(), Place::Beside),
        };
        self.names = names.iter().enumerate().map(named).collect();
        self.is_noted = [false; COLUMNS];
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
            let (Some(wrapper), Some(Value::Map(map))) = (&self.result_wrapper, &row.output) else {
                continue;
            };
            if !row.details.is_result_whole
                || row.output.as_ref().is_some_and(|it| it.as_unreadable().is_some())
            {
                continue;
            }
            for (name, value) in map.entries() {
                let name = match name {
                    Value::Str(name) => format!("{wrapper}.{name}"),
                    _ => wrapper.clone(),
                };
                self.unread
                    .add(id, &name, Place::InRecord, value, row.outcome != Outcome::Ok);
            }
            row.output = None;
        }
    }

    /// This column is read after all.
    pub(super) fn take_back(&mut self, name: &str) {
        self.unread.take_back(name, |_| true);
        self.used.insert((Column::Input, name.to_owned()));
    }

    /// All that was not read, under names that `--columns ignore` can take. The marks of the status have been applied.
    pub(super) fn into_unread(mut self, marks: &mut Vec<Mark>) -> Unread {
        for (_, name) in self.used.iter().filter(|(column, _)| *column == Column::Status) {
            marks.retain(|it| !columns::is_mark_of(it, name));
        }
        let used: Vec<&str> = self.used.iter().map(|(_, name)| name.as_str()).collect();
        self.unread.set_apart(&used);
        self.unread
    }

    /// Sorts the cells of a record of the operation `id`.
    pub(super) fn add(&mut self, record: &Record<'_>, id: usize, f: &str, row: &Row) {
        if self.status.is_none() {
            self.status = record
                .status_name()
                .map(|(name, may_be_other)| (name.name.clone(), may_be_other));
        }
        let mut meanings = vec![None; self.names.len()];
        for (column, place) in columns::all().zip(record.assignment.places) {
            if let Some((at, _)) = place {
                meanings[at] = Some(column);
            }
        }
        for (((name, place), cell), column) in self.names.iter().zip(record.cells).zip(meanings) {
            if let Some(column) = column.filter(|&it| is_read(record, it, f, row)) {
                if !std::mem::replace(&mut self.is_noted[column as usize], true) {
                    self.used.insert((column, name.clone()));
                }
                if matches!(column, Column::Value | Column::Input)
                    && f != "read"
                    && !cell.is_json
                    && matches!(row.input, Value::Number(_))
                {
                    let text = cell.text.trim();
                    let first = self
                        .spellings
                        .entry(row.input.clone())
                        .or_insert_with(|| text.to_owned());
                    if first != text && !text.is_empty() && self.doubt.is_none() {
                        self.doubt = Some(format!(
                            "both `{first}` and `{text}` are written, and count as one number (line {})",
                            row.line
                        ));
                    }
                }
                continue;
            }
            if cell.is_absent() {
                continue;
            }
            let value = cell.value().unwrap_or_else(|_| Value::Str(cell.plain()));
            if column == Some(Column::Expected) && f == "write" {
                self.conditions.insert(id, value.clone());
                name.clone_into(&mut self.condition_name);
            }
            let place = match column {
                // Programs fill the fields of other functions with zeros.
                Some(Column::Expected | Column::IfVersion | Column::Observed)
                    if is_blank(&value) && (f != "write" || *place == Place::InRecord) =>
                {
                    continue;
                }
                Some(Column::Found) if f == "write" => Place::Result,
                Some(Column::Input | Column::IfVersion) => Place::Argument,
                Some(Column::Value) if !record.assignment.has(Column::Input) => Place::Argument,
                _ => *place,
            };
            self.unread.add(
                id,
                name,
                place,
                &value,
                row.end.is_some() && row.outcome != Outcome::Ok,
            );
        }
    }

    /// Takes a write with an expected value for a compare-and-set: if the user named the column, or if it holds what other
    /// writes wrote, and no other function is there to use it.
    pub(super) fn use_conditions(&mut self, rows: &mut Rows, functions: &mut Vec<String>, is_named: bool) {
        if self.conditions.is_empty() {
            return;
        }
        let conditions = || {
            rows.rows
                .iter()
                .enumerate()
                .filter_map(|(id, row)| Some((row, self.conditions.get(&id)?)))
        };
        let has_cas = functions.iter().any(|f| f == "cas");
        if has_cas && conditions().all(|(_, it)| is_blank(it)) {
            return self
                .unread
                .take_back(&self.condition_name, |id| self.conditions.contains_key(&id));
        }
        let writes = rows.rows.iter().filter(|row| functions[row.f] == "write");
        let written: FxHashSet<_> = writes.map(|row| (&row.key, &row.input)).collect();
        let is_of_other = |(row, it): (&Row, &Value)| {
            !is_blank(it) && *it != row.input && written.contains(&(&row.key, it))
        };
        // Node 1 may be where a request came `from`, and 1 a value too. But the first write has nothing to expect.
        let has_plain_write =
            rows.rows.iter().filter(|row| functions[row.f] == "write").count() > self.conditions.len();
        if !is_named && (has_cas || !has_plain_write || !conditions().all(is_of_other)) {
            return;
        }
        for (id, row) in rows.rows.iter_mut().enumerate() {
            if let Some(expected) = self
                .conditions
                .get(&id)
                .filter(|it| !(rows.dialect.has_zero_values && is_blank(it)))
            {
                row.output.take_if(|it| *it == row.input || is_blank(it));
                (row.f, row.input) = (
                    functions.len(),
                    Value::pair(expected.clone(), std::mem::take(&mut row.input)),
                );
            }
        }
        functions.push("cas".to_owned());
        let name = &self.condition_name;
        rows.notes.push(format!("a write with `{name}` counts as a compare-and-set; --columns ignore={name} makes it a plain write"));
        self.unread
            .take_back(name, |id| self.conditions.contains_key(&id));
        self.used.insert((Column::Expected, name.clone()));
    }

    /// Says what each column was used for.
    pub(super) fn note(&self) -> Option<String> {
        let used = self.used.iter().map(|(column, name)| {
            let part = if self.unread.has(name) {
                " of some operations"
            } else {
                ""
            };
            format!("`{name}` for the {}{part}", column.meaning())
        });
        (!self.used.is_empty()).then(|| format!("columns: used {}", used.collect::<Vec<_>>().join(", ")))
    }
}
