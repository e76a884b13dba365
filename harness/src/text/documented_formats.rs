//! Checks what Partita writes against `docs/reference/formats.md`: all documented members, no others, and their types.

use std::collections::BTreeMap;

use serde_json::Value;

const DOCUMENT: &str = include_str!("../../FORMATS.md");

/// What a table's rows are.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// The members of an object.
    Members,
    /// Members; an object has exactly one of them.
    OneOf,
    /// Strings.
    Values,
}

/// One member or string. A line of the document may name several.
#[derive(Clone)]
struct Row {
    name: &'static str,
    may_be_absent: bool,
    /// Empty in a table of strings.
    kind: String,
}

struct Table {
    kind: Kind,
    rows: Vec<Row>,
}

/// The tables by their headings.
struct Tables(BTreeMap<String, Table>);

/// Fails unless `value` has the documented `form`, which is a heading of the document.
pub(crate) fn assert_documented(form: &str, value: &Value) {
    let mut wrong = Vec::new();
    tables().check(form, form, value, &mut wrong);
    assert!(
        wrong.is_empty(),
        "docs/reference/formats.md doesn't describe what is written:\n{}\nin {value:#}",
        wrong.join("\n")
    );
}

fn tables() -> Tables {
    let mut tables = Tables(BTreeMap::new());
    let mut names: Vec<String> = Vec::new();
    let mut table: Option<Table> = None;
    for line in DOCUMENT.lines().chain(["# end"]) {
        if let Some(heading) = line.strip_prefix('#') {
            let named = std::mem::take(&mut names);
            if let Some(Table { kind, rows }) = table.take() {
                // Two forms may be alike.
                for name in named {
                    tables.insert(&name, kind, &rows);
                }
            }
            let heading = heading.trim_start_matches('#').trim().replace('`', "");
            names.extend(heading.split(" and ").map(str::to_owned));
            continue;
        }
        let cells: Vec<&str> = line.trim_matches('|').split('|').map(str::trim).collect();
        match cells.as_slice() {
            ["member", "type", _] => table = Some(Table::new(Kind::Members)),
            ["one of", "type", _] => table = Some(Table::new(Kind::OneOf)),
            ["value", "meaning"] => table = Some(Table::new(Kind::Values)),
            [rule, ..] if rule.starts_with("---") => {}
            row if line.starts_with('|') => table.as_mut().expect("a table has a head").add(row),
            _ => {}
        }
    }
    tables
}

/// The table that describes a member, if its type refers to one.
fn described_in(kind: &str) -> Option<&str> {
    match kind {
        "common" => Some(kind),
        _ => kind.strip_prefix("as in "),
    }
}

impl Table {
    fn new(kind: Kind) -> Table {
        Table {
            kind,
            rows: Vec::new(),
        }
    }

    fn add(&mut self, row: &[&'static str]) {
        let (names, kind, meaning) = match (self.kind, row) {
            (Kind::Members | Kind::OneOf, [name, kind, meaning]) => (*name, *kind, *meaning),
            (Kind::Values, [name, meaning]) => (*name, "", *meaning),
            _ => panic!("this row does not fit its table: {row:?}"),
        };
        assert!(
            !meaning.is_empty() || described_in(kind).is_some(),
            "{names} has no meaning"
        );
        for name in names.split(", ") {
            let bare = name.trim_end_matches('?');
            self.rows.push(Row {
                name: bare.trim_matches('`'),
                may_be_absent: bare != name,
                kind: kind.to_owned(),
            });
        }
    }
}

impl Tables {
    /// Adds a table, and one more for each `record` in it, whose members are the rows such as `keys.verdict`.
    fn insert(&mut self, name: &str, kind: Kind, all: &[Row]) {
        let (inner, mut rows): (Vec<Row>, Vec<Row>) =
            all.iter().cloned().partition(|row| row.name.contains('.'));
        for row in rows.iter_mut().filter(|row| row.kind.contains("record")) {
            let mut members = Vec::new();
            for member in &inner {
                if let Some((record, own)) = member.name.split_once('.')
                    && record == row.name
                {
                    members.push(Row {
                        name: own,
                        ..member.clone()
                    });
                }
            }
            let path = format!("{name}.{}", row.name);
            self.insert(&path, Kind::Members, &members);
            row.kind = row.kind.replace("record", &path);
        }
        let before = self.0.insert(name.to_owned(), Table { kind, rows });
        assert!(before.is_none(), "two tables are called {name}");
    }

    fn type_of<'a>(&'a self, row: &'a Row) -> &'a str {
        let Some(table) = described_in(&row.kind) else {
            return &row.kind;
        };
        let same = self.0[table].rows.iter().find(|other| other.name == row.name);
        self.type_of(same.unwrap_or_else(|| panic!("{table} has no member {}", row.name)))
    }

    /// Adds to `wrong` each way in which `value` differs from the type.
    fn check(&self, at: &str, kind: &str, value: &Value, wrong: &mut Vec<String>) {
        // In `object of A or B` and `list of A or B`, each member may be either.
        if let Some((first, rest)) = kind.split_once(" or ")
            && !first.starts_with("object of ")
            && (!first.starts_with("list of ") || rest == "null")
        {
            let mut of_first = Vec::new();
            self.check(at, first, value, &mut of_first);
            let mut of_rest = Vec::new();
            self.check(at, rest, value, &mut of_rest);
            if !of_first.is_empty() && !of_rest.is_empty() {
                wrong.append(&mut of_first);
            }
            return;
        }
        if let Some(of) = kind.strip_prefix("list of ") {
            return self.check_items(at, of, value, None, wrong);
        }
        if let Some(of) = kind.strip_prefix("pair of ") {
            return self.check_items(at, of, value, Some(2), wrong);
        }
        if let Some(of) = kind.strip_prefix("object of ") {
            match value.as_object() {
                Some(members) => {
                    for (name, member) in members {
                        self.check(&format!("{at}.{name}"), of, member, wrong);
                    }
                }
                None => wrong.push(format!("{at}: not an object: {value}")),
            }
            return;
        }
        let fits = match kind {
            "integer" => value.is_i64() || value.is_u64(),
            "number" => value.is_number(),
            "string" => value.is_string(),
            "boolean" => value.is_boolean(),
            "null" => value.is_null(),
            "value" => match value {
                Value::Array(items) => {
                    return items.iter().for_each(|item| self.check(at, "value", item, wrong));
                }
                Value::Object(_) => return self.check(at, "object of value", value, wrong),
                other => other.is_null() || other.is_boolean() || other.is_string() || other.is_i64(),
            },
            literals if literals.starts_with('`') => value.as_str().is_some_and(|text| {
                let mut literals = literals.split(", ").map(|literal| literal.trim_matches('`'));
                literals.any(|literal| literal == text)
            }),
            name => match self.0.get(name) {
                Some(table) => return self.check_table(at, table, value, wrong),
                None => panic!("{at}: no table is called {name}"),
            },
        };
        if !fits {
            wrong.push(format!("{at}: not of type {kind}: {value}"));
        }
    }

    fn check_items(&self, at: &str, of: &str, value: &Value, length: Option<usize>, wrong: &mut Vec<String>) {
        match value.as_array() {
            Some(items) if length.is_none_or(|length| length == items.len()) => {
                for item in items {
                    self.check(&format!("{at}[]"), of, item, wrong);
                }
            }
            _ => wrong.push(format!("{at}: not such a list: {value}")),
        }
    }

    fn check_table(&self, at: &str, table: &Table, value: &Value, wrong: &mut Vec<String>) {
        if table.kind == Kind::Values {
            let is_one = table.rows.iter().any(|row| value == row.name);
            if !is_one {
                wrong.push(format!("{at}: {value} is not a documented value"));
            }
            return;
        }
        let Some(members) = value.as_object() else {
            return wrong.push(format!("{at}: not an object: {value}"));
        };
        for (name, member) in members {
            match table.rows.iter().find(|row| row.name == name) {
                Some(row) => self.check(&format!("{at}.{name}"), self.type_of(row), member, wrong),
                None => wrong.push(format!("{at}.{name} is not documented")),
            }
        }
        if table.kind == Kind::OneOf {
            if members.len() != 1 {
                wrong.push(format!("{at}: not exactly one member: {value}"));
            }
            return;
        }
        for row in &table.rows {
            if !row.may_be_absent && !members.contains_key(row.name) {
                wrong.push(format!("{at}.{} is documented, but absent", row.name));
            }
        }
    }
}
