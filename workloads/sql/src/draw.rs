//! Draws schemas and test cases.
//!
//! Test cases come in *families*, which share their rows and a few transactions, and so most of their replays. A family has few forms
//! and few keys, because a bug usually needs the same two or three forms to meet on one row.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use partita_sql_checker::{Kind, SESSIONS, SqlStep, State, TestCase};
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use rand_chacha::ChaCha8Rng;

use crate::forms::{Form, Forms, Part};
use crate::spell::{ASSIGNMENTS, Filling, bare};

const TRANSACTIONS: usize = 5;
/// How often a family is drawn from. Draws that repeat a test case, or in which nothing overlaps, are skipped.
const DRAWS: usize = 80;

fn pick<T: Copy>(rng: &mut ChaCha8Rng, items: &[T]) -> T {
    items[rng.random_range(0..items.len())]
}

pub(crate) fn schema(forms: &Forms, rng: &mut ChaCha8Rng) -> TestCase {
    let tables = pick(rng, &[1, 1, 1, 2]);
    let mut names = Vec::new();
    // There is at most one foreign key: the order in which two would act is not defined.
    for (part, foreign, chance) in [
        (Part::Table, false, 0.2),
        (Part::Constraint, false, 0.4),
        (Part::Constraint, true, 0.7),
        (Part::Index, false, 0.7),
        (Part::Index, false, 0.2),
        (Part::Index, true, 0.3),
    ] {
        let plain = &forms.plain(Part::Table).name;
        let choices: Vec<_> = forms
            .of(part)
            .filter(|form| form.is_foreign_key() == foreign && form.name != *plain)
            .collect();
        if rng.random_bool(chance) {
            names.extend(favouring(rng, &choices, 1).map(|form| form.name.clone()));
        }
    }
    forms.schema(tables, &names)
}

/// Often one of the `first`, since most bugs need plain forms beside a rare one.
fn favouring<'a>(rng: &mut ChaCha8Rng, forms: &[&'a Form], first: usize) -> Option<&'a Form> {
    let among = if rng.random_bool(0.4) {
        first.min(forms.len())
    } else {
        forms.len()
    };
    forms[..among].choose(rng).copied()
}

fn rows(rng: &mut ChaCha8Rng, tables: usize, keys: u8) -> State {
    let mut state = Vec::new();
    // In the second table, `s` may be a foreign key.
    let mut targets: Vec<u8> = (1..=keys).collect();
    for _ in 0..tables {
        let present: Vec<u8> = (1..=keys).filter(|_| rng.random_bool(0.7)).collect();
        let rows = present.iter().map(|k| {
            let s = targets
                .choose(rng)
                .filter(|_| rng.random_bool(0.95))
                .map_or("NULL".into(), u8::to_string);
            format!("{k}, {k}, {s}, {}", rng.random_range(1..=keys))
        });
        state.push(rows.collect());
        targets = present;
    }
    state.into()
}

fn filling(rng: &mut ChaCha8Rng, tables: usize, keys: u8, columns: &[&'static str]) -> Filling {
    let [x, y, u, s, v] = [(); 5].map(|()| rng.random_range(1..=keys));
    let k = rng.random_range(1..=keys + 1);
    Filling {
        table: rng.random_range(0..tables),
        column: pick(rng, columns),
        operator: pick(rng, &["=", "=", "=", "=", ">=", ">=", "<=", "<=", ">", "<>"]),
        assignment: ASSIGNMENTS[pick(rng, &[0, 0, 0, 0, 1, 1, 2, 2, 3, 4, 4, 5])],
        x,
        y,
        row: [k, pick(rng, &[k, k, k, u]), s, v],
    }
}

#[derive(Default)]
pub(crate) struct Family {
    start: TestCase,
    transactions: Vec<Vec<SqlStep>>,
    /// What each statement was spelled from.
    pub(crate) fillings: BTreeMap<Arc<str>, Filling>,
    played: BTreeSet<(Vec<usize>, Vec<usize>)>,
    draws_left: usize,
}

impl Family {
    pub(crate) fn new(forms: &Forms, schema: &TestCase, rng: &mut ChaCha8Rng) -> Self {
        let (tables, keys) = (schema.rows.len(), pick(rng, &[2, 2, 2, 3, 3, 4]));
        let mut some = |part, first, counts: &[usize]| -> Vec<&Form> {
            let fitting: Vec<_> = forms
                .of(part)
                .filter(|form| form.fits(tables, &schema.schema_forms))
                .collect();
            (0..pick(rng, counts))
                .filter_map(|_| favouring(rng, &fitting, first))
                .collect()
        };
        let mut statements = [
            some(Part::Step(Kind::Write), 3, &[2, 3, 3]),
            some(Part::Step(Kind::Read), 1, &[0, 1, 1, 1, 2]),
            some(Part::Step(Kind::Lock), 1, &[0, 0, 1]),
        ]
        .concat();
        let mut conditions = some(Part::Condition, 1, &[1]);
        conditions.push(forms.plain(Part::Condition));
        let hints = some(Part::Step(Kind::Hint), 1, &[0, 0, 0, 0, 0, 1]);
        let savepoints = some(Part::Step(Kind::Savepoint), 1, &[0, 0, 0, 0, 0, 0, 0, 1]);
        // Most other writes add or remove rows, but lost updates need rows that stay.
        if rng.random_bool(0.3) {
            statements.extend(forms.named("update").filter(|form| {
                form.part == Part::Step(Kind::Write) && form.fits(tables, &schema.schema_forms)
            }));
        }
        let mut columns = vec!["k", "k", "k", "u", "s", "v"];
        // An index matters only if statements go through it.
        for column in ["u", "s", "v"] {
            if schema
                .schema
                .iter()
                .any(|sql| sql.contains(&format!("({column}")))
            {
                columns.extend([column; 4]);
            }
        }
        let columns = [(); 3].map(|()| pick(rng, &columns));

        let start = TestCase {
            rows: rows(rng, tables, keys),
            ..schema.clone()
        };
        let mut family = Self {
            start,
            draws_left: DRAWS,
            ..Self::default()
        };
        for _ in 0..TRANSACTIONS {
            let mut body: Vec<SqlStep> = Vec::new();
            let mut earlier: Option<Filling> = None;
            for _ in 0..pick(rng, &[1, 1, 1, 2, 2, 2, 2, 2, 2, 3, 3, 4]) {
                if let Some(read) = body.iter().find(|step| step.kind == Kind::Read)
                    && rng.random_bool(0.2)
                {
                    body.push(read.clone());
                    continue;
                }
                let mut filling = filling(rng, tables, keys, &columns);
                // People often look at rows, and then change the same ones.
                if let Some(earlier) = earlier
                    && rng.random_bool(0.3)
                {
                    filling = Filling {
                        row: filling.row,
                        assignment: filling.assignment,
                        ..earlier
                    };
                }
                earlier = Some(filling);
                for step in forms.steps(pick(rng, &statements), pick(rng, &conditions), &filling) {
                    family.fillings.insert(step.sql.clone(), filling);
                    body.push(step);
                }
            }
            if rng.random_bool(0.4) {
                body.sort_by_key(|step| step.kind);
            }
            let plainly = |form: &&Form| forms.steps(form, conditions[0], &Filling::PLAIN);
            if rng.random_bool(0.6) {
                let from = rng.random_range(0..body.len());
                let to = rng.random_range(from..body.len()) + 2;
                let wanted = pick(rng, &[1, 2, 2, 2]);
                for (step, at) in savepoints.iter().flat_map(plainly).zip([from, to]).take(wanted) {
                    body.insert(at, step);
                }
            }
            let mut steps = vec![bare(0, Kind::Begin, &forms.begin)];
            steps.extend(hints.iter().flat_map(plainly).chain(body));
            steps.push(bare(0, Kind::Commit, "COMMIT"));
            family.transactions.push(steps);
        }
        family
    }

    /// A test case that the family has not had yet. On a cluster, `writable` says which sessions can write.
    pub(crate) fn next(
        &mut self,
        rng: &mut ChaCha8Rng,
        writable: Option<[bool; SESSIONS]>,
        crash: bool,
    ) -> Option<TestCase> {
        loop {
            self.draws_left = self.draws_left.checked_sub(1)?;
            let count = match rng.random_range(0..100) {
                0 => 4,
                1..7 => 3,
                _ => 2,
            };
            let mut chosen: Vec<_> = (0..TRANSACTIONS).collect();
            chosen.shuffle(rng);
            chosen.truncate(count);
            if rng.random_bool(0.05) {
                chosen[1] = chosen[0];
            }
            let has = |who: usize, kind| {
                self.transactions[chosen[who]]
                    .iter()
                    .any(|step| step.kind == kind)
            };
            // A transaction begins just before its first statement.
            let mut moves: Vec<_> = chosen
                .iter()
                .map(|&at| {
                    self.transactions[at].split_inclusive(|step| {
                        !matches!(step.kind, Kind::Begin | Kind::Hint | Kind::Savepoint)
                    })
                })
                .collect();
            let mut order: Vec<_> = (0..count)
                .flat_map(|who| moves[who].clone().map(move |_| who))
                .collect();
            // The first always moves first, so that a test case doesn't come again with its sessions swapped.
            order[1..].shuffle(rng);
            let overlaps = order.chunk_by(|a, b| a == b).count() > count;
            if !overlaps
                || !(0..count).any(|who| has(who, Kind::Write))
                || !self.played.insert((chosen.clone(), order.clone()))
            {
                continue;
            }
            let mut sessions: Vec<_> = (0..SESSIONS).collect();
            if let Some(writable) = writable {
                sessions.shuffle(rng);
                for who in 0..count {
                    let writes = has(who, Kind::Write) || has(who, Kind::Lock);
                    sessions[who..].sort_by_key(|&session| writable[session] != writes);
                }
            }
            let mut test_case = TestCase {
                crash,
                ..self.start.clone()
            };
            for who in order {
                let session = sessions[who];
                for step in moves[who].next().unwrap_or_default() {
                    match step.kind {
                        Kind::Commit if crash && rng.random_bool(0.3) => {}
                        Kind::Commit if rng.random_bool(0.04) => {
                            test_case.steps.push(bare(session, Kind::Rollback, "ROLLBACK"))
                        }
                        _ => test_case.steps.push(SqlStep {
                            session,
                            ..step.clone()
                        }),
                    }
                }
            }
            return Some(test_case);
        }
    }
}
