//! The forms and settings of a dialect, read from files that are laid over each other.

use std::collections::{BTreeMap, BTreeSet};

use partita_sql_checker::{Exception, Kind};
use serde::Deserialize;
use toml::Spanned;

/// The files, each with the dialects that read it. All read the first.
const FILES: [(&[&str], &str); 7] = [
    (&[], include_str!("../forms/standard.toml")),
    (
        &["postgresql", "sqlite", "duckdb"],
        include_str!("../forms/on-conflict.toml"),
    ),
    (&["postgresql"], include_str!("../forms/postgresql.toml")),
    (&["mysql", "mariadb"], include_str!("../forms/mysql.toml")),
    (&["mariadb"], include_str!("../forms/mariadb.toml")),
    (&["sqlite"], include_str!("../forms/sqlite.toml")),
    (&["duckdb"], include_str!("../forms/duckdb.toml")),
];

const ISOLATIONS: [(&str, &str); 5] = [
    ("read-uncommitted", "READ UNCOMMITTED"),
    ("read-committed", "READ COMMITTED"),
    ("repeatable-read", "REPEATABLE READ"),
    ("snapshot-isolation", "REPEATABLE READ"),
    ("serializable", "SERIALIZABLE"),
];

/// Where a form goes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Part {
    Table,
    Constraint,
    Index,
    Condition,
    Step(Kind),
}

#[derive(Clone, Debug)]
pub(crate) struct Form {
    pub(crate) name: String,
    pub(crate) part: Part,
    pub(crate) sql: String,
    /// A form that the schema must have.
    pub(crate) needs: Option<String>,
}

impl Form {
    pub(crate) fn is_foreign_key(&self) -> bool {
        self.sql.contains("{parent}")
    }

    pub(crate) fn fits(&self, tables: usize, schema_forms: &[String]) -> bool {
        (tables > 1 || !(self.is_foreign_key() || self.sql.contains("{other}")))
            && self
                .needs
                .as_ref()
                .is_none_or(|needed| schema_forms.contains(needed))
    }
}

/// What an error means.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Meaning {
    Constraint,
    /// The transaction met another, and has certainly not committed.
    Conflict,
    ReadOnly,
    NoTable,
}

#[derive(Deserialize)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "a template is a string, or a table with `sql` and `needs`"
)]
enum Entry {
    Plain(String),
    Needing { sql: String, needs: Option<String> },
}

type Section = BTreeMap<String, Spanned<Entry>>;

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct File {
    without: Vec<String>,
    begin: Option<String>,
    lanes: Option<usize>,
    patience_ms: Option<u32>,
    #[serde(rename = "lives_per_schema")]
    test_cases_per_schema: Option<usize>,
    cluster: Option<bool>,
    tuning: Option<Vec<String>>,
    hurry: Option<Vec<String>>,
    settings: BTreeMap<String, Vec<String>>,
    errors: BTreeMap<Meaning, Vec<String>>,
    exceptions: Vec<Exception>,
    tables: Section,
    constraints: Section,
    indexes: Section,
    conditions: Section,
    hints: Section,
    reads: Section,
    #[serde(rename = "locking-reads")]
    locking_reads: Section,
    writes: Section,
    savepoints: Section,
}

/// What a lane may say to a database, and how it reads the errors.
#[derive(Clone, Debug, Default)]
pub struct Forms {
    /// By part, and the simplest first.
    pub(crate) all: Vec<Form>,
    pub(crate) isolation: String,
    pub(crate) begin: String,
    pub(crate) patience_ms: u32,
    pub(crate) test_cases_per_schema: usize,
    pub(crate) cluster: bool,
    /// Whether the server has refused an `INSERT` of several rows.
    pub(crate) inserts_singly: bool,
    pub(crate) tuning: Vec<String>,
    pub(crate) hurry: Vec<String>,
    pub(crate) exceptions: Vec<Exception>,
    lanes: usize,
    settings: BTreeMap<String, Vec<String>>,
    errors: BTreeMap<Meaning, Vec<String>>,
}

impl Forms {
    /// The forms of a dialect at an isolation such as `read-committed`, with the text of the user's file, less those `without`.
    /// An unknown dialect gets standard SQL.
    pub fn new(
        dialect: &str,
        isolation: &str,
        file: Option<&str>,
        without: &[String],
    ) -> Result<Self, String> {
        let level = level(isolation)?;
        let mut forms = Self {
            isolation: isolation.to_owned(),
            ..Self::default()
        };
        // A name of any dialect may be left out, so that one list serves several targets.
        let mut known = BTreeSet::new();
        for (dialects, text) in FILES.into_iter().chain(file.map(|text| (&[][..], text))) {
            let mut file: File = toml::from_str(text).map_err(|error| error.to_string())?;
            let new = file.take_forms()?;
            known.extend(new.iter().map(|form| form.name.clone()));
            known.extend(file.exceptions.iter().map(|exception| exception.name.clone()));
            all_known(
                file.without.iter().chain(new.iter().flat_map(|form| &form.needs)),
                &known,
            )?;
            if dialects.is_empty() || dialects.contains(&dialect) {
                forms.overlay(file, new)?;
            }
        }
        all_known(without.iter(), &known)?;
        forms.leave_out(without)?;
        forms
            .exceptions
            .retain(|it| it.isolations.is_empty() || it.isolations.contains(&forms.isolation));
        forms.settings.retain(|at, _| at == "all" || at == isolation);
        for sql in forms.settings.values_mut().flatten().chain([&mut forms.begin]) {
            *sql = sql.replace("{level}", level);
        }
        Ok(forms)
    }

    /// How many lanes should run at once.
    pub fn lanes(&self) -> usize {
        self.lanes
    }

    fn overlay(&mut self, file: File, forms: Vec<Form>) -> Result<(), String> {
        let of_exceptions = file.exceptions.iter().flat_map(|exception| &exception.isolations);
        for isolation in file
            .settings
            .keys()
            .filter(|at| *at != "all")
            .chain(of_exceptions)
        {
            level(isolation)?;
        }
        fn set<T>(old: &mut T, new: Option<T>) {
            if let Some(new) = new {
                *old = new;
            }
        }
        set(&mut self.begin, file.begin);
        set(&mut self.lanes, file.lanes);
        set(&mut self.patience_ms, file.patience_ms);
        set(&mut self.test_cases_per_schema, file.test_cases_per_schema);
        set(&mut self.cluster, file.cluster);
        set(&mut self.tuning, file.tuning);
        set(&mut self.hurry, file.hurry);
        if !(1..=64).contains(&self.lanes) || self.test_cases_per_schema == 0 {
            return Err("`lanes` must be from 1 to 64, and `lives_per_schema` at least 1".into());
        }
        self.settings.extend(file.settings);
        self.errors.extend(file.errors);
        self.exceptions
            .retain(|old| file.exceptions.iter().all(|new| new.name != old.name));
        self.exceptions.extend(file.exceptions);
        for form in forms {
            match self.all.iter_mut().find(|old| old.name == form.name) {
                Some(old) => *old = form,
                None => self.all.push(form),
            }
        }
        self.all.sort_by_key(|form| form.part);
        self.leave_out(&file.without)
    }

    pub(crate) fn leave_out(&mut self, names: &[String]) -> Result<(), String> {
        self.all
            .retain(|form| !names.contains(&form.name) && !form.needs.iter().any(|it| names.contains(it)));
        self.exceptions
            .retain(|exception| !names.contains(&exception.name));
        for (part, section) in [
            (Part::Table, "tables"),
            (Part::Condition, "conditions"),
            (Part::Step(Kind::Write), "writes"),
        ] {
            if !self.of(part).any(|form| form.fits(1, &[])) {
                return Err(format!(
                    "no template in `{section}` is left that works on one plain table"
                ));
            }
        }
        Ok(())
    }

    pub(crate) fn of(&self, part: Part) -> impl Iterator<Item = &Form> {
        self.all.iter().filter(move |form| form.part == part)
    }

    /// The simplest table or condition. Test cases don't name it, since they can't do without one.
    pub(crate) fn plain(&self, part: Part) -> &Form {
        self.of(part)
            .find(|form| form.fits(1, &[]))
            .expect("`leave_out` keeps one")
    }

    pub(crate) fn named(&self, name: &str) -> Option<&Form> {
        self.all.iter().find(|form| form.name == name)
    }

    pub(crate) fn settings(&self) -> Vec<String> {
        self.settings.values().flatten().cloned().collect()
    }

    /// A pattern that begins with a digit is the beginning of a code. Any other may be anywhere in the error.
    pub(crate) fn means(&self, error: &str, meaning: Meaning) -> bool {
        self.errors.get(&meaning).into_iter().flatten().any(|pattern| {
            if pattern.starts_with(|first: char| first.is_ascii_digit()) {
                error.starts_with(pattern)
            } else {
                error.to_lowercase().contains(&pattern.to_lowercase())
            }
        })
    }
}

impl File {
    fn take_forms(&mut self) -> Result<Vec<Form>, String> {
        let mut forms = Vec::new();
        for (part, section) in [
            (Part::Table, &mut self.tables),
            (Part::Constraint, &mut self.constraints),
            (Part::Index, &mut self.indexes),
            (Part::Condition, &mut self.conditions),
            (Part::Step(Kind::Hint), &mut self.hints),
            (Part::Step(Kind::Read), &mut self.reads),
            (Part::Step(Kind::Lock), &mut self.locking_reads),
            (Part::Step(Kind::Write), &mut self.writes),
            (Part::Step(Kind::Savepoint), &mut self.savepoints),
        ] {
            let mut entries: Vec<_> = std::mem::take(section).into_iter().collect();
            entries.sort_by_key(|(_, entry)| entry.span().start);
            for (name, entry) in entries {
                let (sql, needs) = match entry.into_inner() {
                    Entry::Plain(sql) => (sql, None),
                    Entry::Needing { sql, needs } => (sql, needs),
                };
                let sql = sql.trim().trim_end_matches(';').to_owned();
                if name.is_empty() || !name.chars().all(|it| it.is_alphanumeric() || "-_".contains(it)) {
                    return Err(format!(
                        "the name of the template {name:?} may have only letters, digits, - and _"
                    ));
                }
                if let Some(problem) = unknown_hole(&sql, part) {
                    return Err(format!("the template `{name}` {problem}"));
                }
                match (part, sql.split_terminator(';').count()) {
                    (Part::Table | Part::Index, 1..) | (Part::Step(Kind::Savepoint), 2) => {}
                    (Part::Step(Kind::Savepoint), _) => {
                        return Err(format!(
                            "the template `{name}` must set a savepoint and, after a semicolon, roll back to it"
                        ));
                    }
                    (_, 1) => {}
                    _ => {
                        return Err(format!(
                            "the template `{name}` must be one piece of SQL, without a semicolon"
                        ));
                    }
                }
                forms.push(Form {
                    name,
                    part,
                    sql,
                    needs,
                });
            }
        }
        Ok(forms)
    }
}

fn level(isolation: &str) -> Result<&'static str, String> {
    let found = ISOLATIONS.iter().find(|it| it.0 == isolation).map(|it| it.1);
    found.ok_or_else(|| {
        format!(
            "{isolation:?} is no isolation; there are {}",
            ISOLATIONS.map(|it| it.0).join(", ")
        )
    })
}

fn all_known<'a>(
    mut names: impl Iterator<Item = &'a String>,
    known: &BTreeSet<String>,
) -> Result<(), String> {
    names.find(|name| !known.contains(*name)).map_or(Ok(()), |name| {
        let known: Vec<_> = known.iter().map(String::as_str).collect();
        Err(format!(
            "no template or exception is named {name:?}; there are {}",
            known.join(", ")
        ))
    })
}

/// Braces around anything but a word stay, as in the array `'{1,2}'`.
pub(crate) fn fill(sql: &str, value: &mut dyn FnMut(&str) -> Option<String>) -> String {
    let mut parts = sql.split('{');
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let is_word =
            |hole: &str| hole.starts_with(char::is_alphabetic) && hole.chars().all(char::is_alphanumeric);
        let hole = part.split_once('}').filter(|(hole, _)| is_word(hole));
        match hole.and_then(|(hole, rest)| Some((value(hole)?, rest))) {
            Some((value, rest)) => text.extend([value.as_str(), rest]),
            None => text.extend(["{", part]),
        }
    }
    text
}

fn unknown_hole(sql: &str, part: Part) -> Option<String> {
    let holes: &[&str] = match part {
        Part::Table => &["t", "constraints"],
        Part::Constraint | Part::Index => &["t", "parent"],
        Part::Condition => &["t", "other", "c", "op", "x", "y", "k"],
        Part::Step(_) => &["t", "other", "c", "op", "x", "y", "k", "row", "set", "where"],
    };
    let mut problem = None;
    fill(sql, &mut |hole| {
        if !holes.contains(&hole) {
            problem = Some(format!(
                "has the unknown placeholder {{{hole}}}; it may have {{{}}}",
                holes.join("}, {")
            ));
        }
        None
    });
    problem
}
