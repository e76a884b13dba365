//! Shrinks a failing test case: fewer steps, rows and tables, and the simplest forms, so that one bug ends in few different test cases.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use partita_sql_checker::{Kind, Level, Record, SESSIONS, SqlStep, TestCase, Verdict, judge};

use crate::Later;
use crate::draw::Family;
use crate::forms::{Form, Forms, Part};
use crate::interleave::Pace;
use crate::lane::{Lane, Played};
use crate::spell::{ASSIGNMENTS, Filling, TABLES};

struct Shrinker<'a> {
    lane: &'a mut Lane,
    forms: Forms,
    fillings: BTreeMap<Arc<str>, Filling>,
    best: TestCase,
    tried: Vec<TestCase>,
    /// The anomaly that must stay, if any.
    name: Option<&'static str>,
    /// Whether a candidate must fail on new tables too, which is slow.
    careful: bool,
    deadline: Duration,
}

impl Lane {
    /// The simplest test case that still fails, of those found in about this time. There is none if the violation does not come again.
    pub fn shrink<'a>(&'a mut self, record: &'a Record, limit: Duration) -> Later<'a, Option<Played>> {
        Box::pin(async move {
            let shrunk = shrink(self, record, limit).await;
            // The rest of the family would mostly show the same again.
            (self.family, self.server.schema) = (Family::default(), None);
            shrunk
        })
    }
}

async fn shrink(lane: &mut Lane, record: &Record, limit: Duration) -> Option<Played> {
    let Verdict::Invalid(violation) = judge(record) else {
        return None;
    };
    let forms = lane.forms().clone();
    // Below the level that is checked, the kinds of anomalies are what the user wants to see. Else they are faces of one bug.
    let weak = forms.isolation.starts_with("read-")
        || (lane.level == Level::Serializable && forms.isolation != "serializable");
    let name =
        Some(violation.anomaly.name()).filter(|name| weak && !name.starts_with("no-") && !record.life.crash);
    let mut shrinker = Shrinker {
        fillings: lane.family.fillings.clone(),
        deadline: lane.server.host.now().saturating_add(limit),
        lane,
        forms,
        best: TestCase::default(),
        tried: Vec::new(),
        name,
        careful: false,
    };
    let mut start = None;
    for test_case in real_orders(record) {
        if shrinker.fails(&test_case, true).await {
            start = Some(test_case);
            break;
        }
    }
    let start = start?;
    for careful in [false, true] {
        (shrinker.best, shrinker.tried, shrinker.careful) = (start.clone(), Vec::new(), careful);
        while shrinker.round().await {}
        for _ in 0..2 {
            if let Ok(played) = shrinker.lane.play(&shrinker.best).await
                && matches!(played.verdict, Verdict::Invalid(_))
            {
                return Some(played);
            }
        }
    }
    None
}

/// The orders in which the server may have run the steps: as they were sent, or with one that was merely slow put later.
fn real_orders(record: &Record) -> Vec<TestCase> {
    let mut test_cases = vec![record.life.clone(); 2];
    for &(at, until) in &record.waits {
        let session = record.life.steps[at].session;
        for to in at + 1..=until {
            let test_case = edited(&record.life, |test_case| {
                test_case.steps[at..=to].sort_by_key(|step| step.session == session)
            });
            if !test_cases.contains(&test_case) {
                test_cases.push(test_case);
            }
        }
    }
    test_cases
}

fn edited(test_case: &TestCase, edit: impl FnOnce(&mut TestCase)) -> TestCase {
    let mut test_case = test_case.clone();
    edit(&mut test_case);
    test_case
}

impl Shrinker<'_> {
    /// Takes the first candidate that fails. Each is simpler than the best test case, so the rounds end.
    async fn round(&mut self) -> bool {
        let mut shrunk = false;
        for candidates in [Self::fewer_steps, Self::fewer_rows, Self::fewer_turns] {
            while self.take_first(candidates(self)).await {
                shrunk = true;
            }
        }
        for at in 0..self.best.steps.len() {
            let candidates = self.simpler_steps(at);
            shrunk |= self.take_first(candidates).await;
        }
        loop {
            let candidates = self.simpler_schemas();
            if !self.take_first(candidates).await {
                return shrunk;
            }
            shrunk = true;
        }
    }

    fn take_first(&mut self, candidates: Vec<TestCase>) -> Later<'_, bool> {
        Box::pin(async move {
            for test_case in candidates {
                let harmless =
                    !test_case.crash && test_case.steps.iter().all(|step| step.kind != Kind::Write);
                if harmless
                    || test_case == self.best
                    || self.tried.contains(&test_case)
                    || test_case.validate().is_err()
                {
                    continue;
                }
                self.tried.push(test_case.clone());
                if self.fails(&test_case, false).await
                    && (!self.careful || self.fails(&test_case, true).await)
                {
                    self.best = test_case;
                    return true;
                }
            }
            false
        })
    }

    async fn fails(&mut self, test_case: &TestCase, new_tables: bool) -> bool {
        let server = &mut self.lane.server;
        if server.host.now() >= self.deadline {
            return false;
        }
        // All rows are inserted anew, as in the script.
        server.rows = None;
        if new_tables {
            server.schema = None;
        }
        let pace = Pace {
            batches: !test_case.crash,
            ..Pace::single(if new_tables { 10 } else { 2 })
        };
        match self.lane.perform(test_case.clone(), pace, new_tables).await {
            Ok(Played {
                verdict: Verdict::Invalid(violation),
                ..
            }) => self.name.is_none_or(|name| name == violation.anomaly.name()),
            _ => false,
        }
    }

    fn fewer_steps(&self) -> Vec<TestCase> {
        let best = &self.best;
        let mut test_cases = vec![edited(best, |test_case| test_case.crash = false)];
        test_cases.extend((0..SESSIONS).map(|session| {
            edited(best, |test_case| {
                test_case.steps.retain(|step| step.session != session)
            })
        }));
        for (at, step) in best.steps.iter().enumerate().rev() {
            let undone = best
                .steps_of(step.session)
                .any(|(_, step)| step.kind == Kind::Undo);
            if step.kind != Kind::Begin && !step.kind.ends() && !(step.kind == Kind::Savepoint && undone) {
                test_cases.push(edited(best, |test_case| drop(test_case.steps.remove(at))));
            }
        }
        // Two transactions, one after the other, may do as one.
        for (end, first) in best
            .steps
            .iter()
            .enumerate()
            .filter(|(_, step)| step.kind == Kind::Commit)
        {
            for (begin, second) in best
                .steps
                .iter()
                .enumerate()
                .skip(end)
                .filter(|(_, step)| step.kind == Kind::Begin)
            {
                test_cases.push(edited(best, |test_case| {
                    test_case.steps.remove(begin);
                    test_case.steps.remove(end);
                    for step in test_case
                        .steps
                        .iter_mut()
                        .filter(|step| step.session == second.session)
                    {
                        step.session = first.session;
                    }
                }));
            }
        }
        test_cases
    }

    fn fewer_rows(&self) -> Vec<TestCase> {
        let tables = self.best.rows.iter().enumerate().rev();
        let rows = tables.flat_map(|(table, rows)| (0..rows.len()).map(move |at| (table, at)));
        rows.map(|(table, at)| {
            edited(&self.best, |test_case| {
                drop(Arc::make_mut(&mut test_case.rows)[table].remove(at))
            })
        })
        .collect()
    }

    /// Swaps neighbouring runs of steps where that saves a change of terminals.
    fn fewer_turns(&self) -> Vec<TestCase> {
        let same = |a: &SqlStep, b: &SqlStep| a.session == b.session;
        let runs: Vec<_> = self.best.steps.chunk_by(same).collect();
        let swapped = (1..runs.len()).map(|at| {
            let mut runs = runs.clone();
            runs.swap(at - 1, at);
            edited(&self.best, |test_case| test_case.steps = runs.concat())
        });
        swapped
            .filter(|test_case| test_case.steps.chunk_by(same).count() < runs.len())
            .collect()
    }

    fn simpler_steps(&mut self, at: usize) -> Vec<TestCase> {
        let (forms, best, step) = (&self.forms, &self.best, &self.best.steps[at]);
        let mut named = step.forms.split(' ').map(|name| forms.named(name));
        let Some(form) = named.next().flatten().filter(|_| step.kind.touches_rows()) else {
            return Vec::new();
        };
        let (condition, plain) = (named.next().flatten(), forms.plain(Part::Condition));
        let own = self.fillings.get(&step.sql).copied().unwrap_or(Filling::PLAIN);
        let variants = variants(own, best);
        let is_statement = |form: &&Form| matches!(form.part, Part::Step(kind) if kind.touches_rows());
        let mut spellings = Vec::new();
        for simpler in forms
            .all
            .iter()
            .take_while(|other| other.name != form.name)
            .filter(is_statement)
        {
            let basic = if simpler.part == Part::Step(Kind::Write) {
                3
            } else {
                1
            };
            if forms
                .of(simpler.part)
                .take(basic)
                .any(|it| it.name == simpler.name)
            {
                spellings.extend(variants.iter().map(|&filling| (simpler, plain, filling)));
            } else if simpler.part != form.part {
                continue;
            }
            spellings.push((simpler, condition.unwrap_or(plain), own));
        }
        if condition.is_some() {
            spellings.extend(variants.iter().map(|&filling| (form, plain, filling)));
        } else if own.column != "k" {
            let by_key = variants.iter().filter(|filling| filling.column == "k");
            spellings.extend(by_key.map(|&filling| (form, plain, filling)));
        }
        let mut test_cases = Vec::new();
        for (form, condition, filling) in spellings {
            if !form.fits(best.rows.len(), &best.schema_forms) {
                continue;
            }
            for new in forms.steps(form, condition, &filling) {
                self.fillings.entry(new.sql.clone()).or_insert(filling);
                let put = |old: &mut SqlStep| {
                    *old = SqlStep {
                        session: old.session,
                        ..new.clone()
                    }
                };
                // A query that is repeated may have to change in both places.
                test_cases.push(edited(best, |test_case| {
                    test_case
                        .steps
                        .iter_mut()
                        .filter(|old| old.sql == step.sql)
                        .for_each(put)
                }));
                test_cases.push(edited(best, |test_case| put(&mut test_case.steps[at])));
            }
        }
        test_cases
    }

    fn simpler_schemas(&mut self) -> Vec<TestCase> {
        let (forms, best) = (&self.forms, &self.best);
        let (tables, names) = (best.rows.len(), &best.schema_forms);
        let with = |tables, names: &[String]| {
            let TestCase {
                schema, schema_forms, ..
            } = forms.schema(tables, names);
            TestCase {
                schema,
                schema_forms,
                ..best.clone()
            }
        };
        let mut test_cases = Vec::new();
        for rows in best.rows.iter().filter(|_| tables > 1) {
            let mut test_case = with(1, names);
            test_case.rows = vec![rows.clone()].into();
            for step in &mut test_case.steps {
                let filling = self.fillings.get(&step.sql).copied();
                step.sql = step.sql.replace(TABLES[1], TABLES[0]).into();
                self.fillings
                    .extend(filling.map(|filling| (step.sql.clone(), Filling { table: 0, ..filling })));
            }
            test_cases.push(test_case);
        }
        for form in names.iter().filter_map(|name| forms.named(name)) {
            let others: Vec<_> = names.iter().filter(|name| **name != form.name).cloned().collect();
            test_cases.push(with(tables, &others));
            // Keys are indexes too, which may be all that they are needed for.
            let index = forms
                .of(Part::Index)
                .next()
                .filter(|index| index.name != form.name);
            let alike = forms
                .of(form.part)
                .find(|other| other.is_foreign_key() && form.is_foreign_key());
            let instead = |simpler: &Form| {
                with(
                    tables,
                    &[&others[..], std::slice::from_ref(&simpler.name)].concat(),
                )
            };
            if let Some(test_case) = index.map(instead) {
                test_cases.extend(
                    [2, 0, 1, 3].map(|column| moved_to_s(&test_case, column, forms, &mut self.fillings)),
                );
            }
            test_cases.extend(alike.map(instead));
        }
        test_cases
    }
}

/// Lets `s`, which the plain index is on, play the part of another column.
fn moved_to_s(
    test_case: &TestCase,
    column: usize,
    forms: &Forms,
    fillings: &mut BTreeMap<Arc<str>, Filling>,
) -> TestCase {
    let (mut test_case, name) = (test_case.clone(), ["k", "u", "s", "v"][column]);
    for row in Arc::make_mut(&mut test_case.rows).iter_mut().flatten() {
        let cells: Vec<_> = row.split(", ").collect();
        if let [k, u, _, v] = cells[..] {
            *row = [k, u, cells[column], v].join(", ");
        }
    }
    for step in test_case.steps.iter_mut().filter(|_| name != "s") {
        let mut named = step.forms.split(' ').filter_map(|name| forms.named(name));
        let (Some(form), Some(mut filling)) = (named.next(), fillings.get(&step.sql).copied()) else {
            continue;
        };
        filling.row[2] = filling.row[column];
        if filling.column == name {
            filling.column = "s";
        }
        if filling.assignment.starts_with(name) {
            filling.assignment = "s = {y}";
        }
        let condition = named.next().unwrap_or(forms.plain(Part::Condition));
        for new in forms.steps(form, condition, &filling) {
            fillings.insert(new.sql.clone(), filling);
            step.sql = new.sql;
        }
    }
    test_case
}

/// Fillings with which a plain statement may do what one with `own` did: on all rows, or on one.
fn variants(own: Filling, test_case: &TestCase) -> Vec<Filling> {
    let all = Filling {
        operator: ">=",
        x: 0,
        ..own
    };
    let mut variants = vec![
        own,
        Filling { column: "k", ..all },
        all,
        Filling { column: "s", ..all },
    ];
    let keys = test_case
        .rows
        .iter()
        .flatten()
        .filter_map(|row| row.split(',').next()?.parse().ok());
    for x in keys.chain([own.row[0], own.x, own.y]) {
        let by_key = Filling {
            column: "k",
            operator: "=",
            x,
            row: [x, x, own.row[2], own.row[3]],
            ..own
        };
        variants.extend([
            by_key,
            Filling {
                assignment: ASSIGNMENTS[0],
                ..by_key
            },
            Filling {
                operator: "=",
                x,
                ..own
            },
        ]);
    }
    if test_case.rows.len() > 1 {
        variants.push(Filling {
            table: 1 - own.table,
            column: "k",
            ..all
        });
    }
    variants
}
