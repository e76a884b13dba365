//! What was read of a history, in the form in which the rest is compared with it. Each part is worked out when it is needed.

use std::cell::OnceCell;

use rustc_hash::{FxHashMap, FxHashSet};

use super::datum::Datum;
use crate::format::canonical_functions::canonical;
use crate::format::columns::Column;
use crate::history::final_marks::is_final_read;
use crate::{History, Outcome, Row, Value};

pub(super) struct Operations<'h> {
    pub(super) history: &'h History,
    /// The members of values that were not read. They must not be compared with themselves.
    unread: Vec<&'h str>,
    functions: FxHashMap<&'h str, &'h str>,
    has_keys_in_values: bool,
    pub(super) has_keys: bool,
    given: OnceCell<FxHashSet<Datum>>,
    previous: OnceCell<Vec<Option<Datum>>>,
    lacking: OnceCell<Option<Column>>,
}

impl<'h> Operations<'h> {
    pub(super) fn new(history: &'h History, unread: Vec<&'h str>) -> Operations<'h> {
        let has_keys_in_values = history.has_keys_in_values();
        let has_key = |it: Row<'_>| {
            it.key().is_some()
                || it.input_micro_ops().is_some()
                || it.input().get("key").is_some()
                || matches!(it.input().items(), [Value::List(_), ..])
        };
        Operations {
            history,
            unread,
            functions: history
                .functions()
                .into_iter()
                .map(|f| (f, canonical(f)))
                .collect(),
            has_keys_in_values,
            has_keys: has_keys_in_values || history.rows().any(has_key),
            given: OnceCell::new(),
            previous: OnceCell::new(),
            lacking: OnceCell::new(),
        }
    }

    pub(super) fn f(&self, row: Row<'h>) -> &'h str {
        self.functions[row.f()]
    }

    pub(super) fn is_read(&self, row: Row<'h>) -> bool {
        self.f(row) == "read"
    }

    pub(super) fn has_reads(&self) -> bool {
        self.functions.values().any(|&f| f == "read")
    }

    /// Whether an operation is known to change nothing.
    pub(super) fn only_looks(&self, row: Row<'h>) -> bool {
        match row.input_micro_ops() {
            Some(mut steps) => steps.all(|it| it.is_read()),
            None => {
                matches!(
                    self.f(row),
                    "read" | "range" | "scan" | "contains" | "peek" | "poll"
                ) || is_final_read(row.f())
            }
        }
    }

    pub(super) fn has_found(&self, row: Row<'h>) -> bool {
        self.value(row).is_some() || row.input_micro_ops().is_some() || matches!(row.output(), Value::Map(_))
    }

    pub(super) fn key(&self, row: Row<'h>) -> Option<&'h Value> {
        match self.has_keys_in_values {
            true => row.input().items().first(),
            false => row.key(),
        }
    }

    /// The one value that an operation wrote or found: the last of `[key value]` and of `[from to]`.
    pub(super) fn value(&self, row: Row<'h>) -> Option<&'h Value> {
        fn last(value: &Value) -> Option<&Value> {
            match value {
                Value::List(items) => last(items.last()?),
                Value::Map(_) => last(value.get("value")?),
                Value::Null => None,
                Value::Str(text) if text.is_empty() => None,
                _ => Some(value),
            }
        }
        if row.input_micro_ops().is_some() {
            return None;
        }
        last(row.input())
            .filter(|_| !self.is_read(row))
            .or_else(|| last(row.output()))
    }

    pub(super) fn each_datum(&self, value: &Value, visit: &mut impl FnMut(Datum)) {
        match value {
            Value::List(items) => items.iter().for_each(|it| self.each_datum(it, visit)),
            Value::Map(map) => {
                for (name, value) in map.entries() {
                    if !matches!(name, Value::Str(name) if self.unread.contains(&name.as_str())) {
                        self.each_datum(value, visit);
                    }
                }
            }
            _ => Datum::of(value).into_iter().for_each(visit),
        }
    }

    /// Whether it is a key, or a value that some client gave to the system.
    pub(super) fn is_given(&self, datum: Datum) -> bool {
        let given = self.given.get_or_init(|| {
            let mut given = FxHashSet::default();
            let mut add = |value: &Value| self.each_datum(value, &mut |it| given.extend([it]));
            for row in self.history.rows() {
                row.key().into_iter().for_each(&mut add);
                match row.input_micro_ops() {
                    Some(steps) => steps
                        .flat_map(|it| [Some(it.key()), it.written()])
                        .flatten()
                        .for_each(&mut add),
                    None if self.is_read(row) => {}
                    None => add(row.input()),
                }
            }
            given
        });
        given.contains(&datum)
    }

    /// The value of the last write to the same key that began before this operation.
    pub(super) fn previous(&self, row: Row<'h>) -> Option<Datum> {
        self.previous.get_or_init(|| {
            let mut last = FxHashMap::default();
            let before = |row: Row<'h>| match self.is_read(row) || row.outcome() == Outcome::Fail {
                true => last.get(&self.key(row)).copied().flatten(),
                false => last
                    .insert(self.key(row), self.value(row).and_then(Datum::of))
                    .flatten(),
            };
            self.history.rows().map(before).collect()
        })[row.id()]
    }

    /// The column that is lacking if no write has a value, or no read found one.
    pub(super) fn lacking(&self) -> Option<Column> {
        *self.lacking.get_or_init(|| {
            let lack = |functions: &[&str], part: fn(Row<'h>) -> &'h Value| {
                let mut rows = self
                    .history
                    .rows()
                    .filter(|&it| functions.contains(&self.f(it)))
                    .peekable();
                rows.peek().is_some().then(|| rows.all(|it| part(it).is_null()))
            };
            let inputs = lack(&["write", "append", "add", "enqueue"], Row::input)?;
            match (inputs, lack(&["read", "dequeue"], Row::output)) {
                (true, Some(false)) => Some(Column::Input),
                (true, _) => Some(Column::Value),
                (false, outputs) => outputs?.then_some(Column::Output),
            }
        })
    }
}
