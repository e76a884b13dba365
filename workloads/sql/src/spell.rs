//! Fills the holes of forms.

use partita_sql_checker::{Kind, SqlStep, TestCase};

use crate::forms::{Form, Forms, Part, fill};

pub(crate) const TABLES: [&str; 2] = ["{t1}", "{t2}"];

/// What `{set}` can be, the simplest first. A unique column only gets a constant, so the order of the rows can't matter.
pub(crate) const ASSIGNMENTS: [&str; 6] = [
    "v = v + 1",
    "v = {y}",
    "s = {y}",
    "u = {y}",
    "v = v + 1, s = {y}",
    "s = NULL",
];

/// What goes into the holes of one statement. Shrinking puts the same into simpler forms.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Filling {
    pub(crate) table: usize,
    pub(crate) column: &'static str,
    pub(crate) operator: &'static str,
    pub(crate) assignment: &'static str,
    pub(crate) x: u8,
    pub(crate) y: u8,
    pub(crate) row: [u8; 4],
}

impl Filling {
    pub(crate) const PLAIN: Self = Self {
        table: 0,
        column: "k",
        operator: "=",
        assignment: ASSIGNMENTS[0],
        x: 1,
        y: 1,
        row: [1; 4],
    };

    fn fill(&self, sql: &str, condition: &str) -> String {
        fill(sql, &mut |hole| {
            let [k, u, s, v] = self.row;
            Some(match hole {
                "t" => TABLES[self.table].into(),
                "other" => TABLES[1 - self.table].into(),
                "c" => self.column.into(),
                "op" => self.operator.into(),
                "x" => self.x.to_string(),
                "y" => self.y.to_string(),
                "k" => k.to_string(),
                "row" => format!("{k}, {u}, {s}, {v}"),
                "set" => self.fill(self.assignment, ""),
                "where" => self.fill(condition, ""),
                _ => return None,
            })
        })
    }
}

/// A step that has no form.
pub(crate) fn bare(session: usize, kind: Kind, sql: &str) -> SqlStep {
    SqlStep {
        session,
        kind,
        sql: sql.into(),
        forms: Default::default(),
    }
}

impl Forms {
    /// The step of a form, or the two of a savepoint, for session 0.
    pub(crate) fn steps(&self, form: &Form, condition: &Form, filling: &Filling) -> Vec<SqlStep> {
        let Part::Step(kind) = form.part else {
            return Vec::new();
        };
        let mut forms = form.name.clone();
        if form.sql.contains("{where}") && condition.name != self.plain(Part::Condition).name {
            forms.extend([" ", &condition.name]);
        }
        let sql = filling.fill(&form.sql, &condition.sql);
        let steps = sql.split(';').zip([kind, Kind::Undo]);
        steps
            .map(|(sql, kind)| SqlStep {
                forms: forms.as_str().into(),
                ..bare(0, kind, sql.trim())
            })
            .collect()
    }

    /// A test case with empty tables and no steps. Each table has all the named forms, but only the second has foreign keys.
    pub(crate) fn schema(&self, tables: usize, names: &[String]) -> TestCase {
        let chosen: Vec<_> = self
            .all
            .iter()
            .filter(|form| names.contains(&form.name) && form.fits(tables, names))
            .collect();
        let mut schema = Vec::new();
        for &table in &TABLES[..tables] {
            let of = |part| {
                chosen
                    .iter()
                    .copied()
                    .filter(move |form| form.part == part && (table != TABLES[0] || !form.is_foreign_key()))
            };
            let constraints: String = of(Part::Constraint).flat_map(|form| [", ", &form.sql]).collect();
            let create = of(Part::Table).next().unwrap_or(self.plain(Part::Table));
            for form in [create].into_iter().chain(of(Part::Index)) {
                let sql = form
                    .sql
                    .replace("{constraints}", &constraints)
                    .replace("{t}", table)
                    .replace("{parent}", TABLES[0]);
                schema.extend(sql.split(';').map(|sql| sql.trim().to_owned()));
            }
        }
        TestCase {
            schema,
            schema_forms: chosen.iter().map(|form| form.name.clone()).collect(),
            rows: vec![Vec::new(); tables].into(),
            ..TestCase::default()
        }
    }
}
