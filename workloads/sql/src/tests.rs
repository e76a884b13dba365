//! Lanes on a fake database, in which time is the number of polls.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, Waker};

use partita_sql_checker::{Level, Reason, TestCase, Verdict, judge};

use crate::*;

/// The fake knows these and a few of the standard forms. The probe must find that out.
const FORMS: &str = r#"
without = ["one-column", "limit", "for-update", "delete", "insert-if-absent", "insert-select"]
begin = "BEGIN"
reads.select = "SELECT * FROM {t}"
writes.update = "ADD TO ROW {t} {x}"
writes.fancy = "ADD QUICKLY TO {t} {x}"
"#;

#[derive(Clone, Copy, Default, PartialEq)]
enum Flaw {
    #[default]
    None,
    NoLock,
    ForgetsLastCommit,
    /// Commits take effect, but some are answered with an error of unknown meaning.
    VagueCommits,
    /// All sessions but one see a commit only some time later, and only read.
    Replicas,
    RandomCounts,
}

type Tables = BTreeMap<String, Vec<Vec<Value>>>;

#[derive(Default)]
struct Database {
    flaw: Flaw,
    /// The database refuses a statement that has any of these texts.
    lacks: &'static [&'static str],
    time: u64,
    tables: Tables,
    /// What the tables held up to each time.
    earlier: Vec<(u64, Tables)>,
    /// A transaction locks everything.
    locked: bool,
}

#[derive(Clone)]
struct Fake(Arc<Mutex<Database>>);

struct Connection {
    fake: Fake,
    replica: bool,
    transaction: Option<Tables>,
}

fn error<T>(code: &str) -> Result<T, Failure> {
    Err(Failure::Error(format!("{code}: no")))
}

fn evaluate(sql: &str, tables: &mut Tables) -> Result<Value, Failure> {
    let words: Vec<_> = sql
        .split([' ', ',', '(', ')'])
        .filter(|word| !word.is_empty())
        .collect();
    let cells: Vec<_> = words
        .iter()
        .filter_map(|word| {
            word.parse()
                .map(Value::Int)
                .ok()
                .or((*word == "NULL").then_some(Value::Null))
        })
        .collect();
    let Some(name) = words.iter().find(|word| word.starts_with("own_")) else {
        return error("42601");
    };
    match words[..2] {
        ["CREATE", "TABLE"] => drop(tables.insert(name.to_string(), Vec::new())),
        ["DROP", "TABLE"] => return Ok(Value::Int(tables.remove(*name).is_some().into())),
        _ => {}
    }
    let Some(rows) = tables.get_mut(*name) else {
        return error("42P01");
    };
    match words[..] {
        ["CREATE", ..] => {}
        ["SELECT", "*", ..] => return Ok(Value::List(rows.iter().cloned().map(Value::List).collect())),
        ["SELECT", "v", ..] => {
            let found = rows.iter().filter(|row| row[0] == cells[0]);
            return Ok(Value::List(
                found.map(|row| Value::List(row[1..].to_vec())).collect(),
            ));
        }
        ["UPDATE", ..] if name.ends_with("marks") => {
            rows.iter_mut().find(|row| row[0] == cells[1]).unwrap()[1] = cells[0].clone()
        }
        ["DELETE", ..] => {
            rows.retain(|row| sql.contains('<') || !(cells.is_empty() || cells.contains(&row[0])))
        }
        ["INSERT", ..] => {
            for new in cells.chunks(if name.ends_with("marks") { 2 } else { 4 }) {
                if rows.iter().any(|row| row[0] == new[0]) {
                    return error("23505");
                }
                rows.push(new.to_vec());
            }
        }
        ["ADD", ..] => {
            for row in rows.iter_mut().filter(|row| row[0] == cells[0]) {
                if let Value::Int(value) = &mut row[3] {
                    *value += 1;
                }
            }
        }
        _ => return error("42601"),
    }
    Ok(Value::Int(0))
}

impl Connection {
    fn step(&mut self, sql: &str) -> Poll<Result<Value, Failure>> {
        let database = &mut *self.fake.database();
        database.time += 1;
        let (time, flaw) = (database.time, database.flaw);
        database.earlier.retain(|old| old.0 + 30 > time);
        let mut tables = database
            .earlier
            .first()
            .filter(|_| self.replica)
            .map_or(&database.tables, |old| &old.1)
            .clone();
        let mut result = Ok(Value::Int(0));
        match sql {
            "BEGIN" if database.locked && !self.replica => return Poll::Pending,
            "BEGIN" => {
                database.locked |= flaw != Flaw::NoLock && !self.replica;
                self.transaction = Some(tables.clone());
            }
            "COMMIT" | "ROLLBACK" => {
                database.locked &= self.replica || self.transaction.is_none();
                if let Some(own) = self.transaction.take().filter(|_| sql == "COMMIT") {
                    tables = own;
                    if flaw == Flaw::VagueCommits && time % 7 == 0 {
                        result = error("40003");
                    }
                }
            }
            _ if database.lacks.iter().any(|it| sql.contains(it)) => result = error("42601"),
            _ if self.replica && !sql.starts_with("SELECT") => result = error("25006"),
            _ if flaw == Flaw::RandomCounts && sql.starts_with("ADD") => result = Ok(Value::Int(time as i64)),
            _ => result = evaluate(sql, self.transaction.as_mut().unwrap_or(&mut tables)),
        }
        if !self.replica && tables != database.tables {
            database
                .earlier
                .push((time, std::mem::replace(&mut database.tables, tables)));
        }
        Poll::Ready(result)
    }
}

impl Drop for Connection {
    fn drop(&mut self) {
        let _ = self.step("ROLLBACK");
    }
}

impl Session for Connection {
    fn execute(&mut self, statements: Vec<String>) -> Later<'_, Result<Value, Failure>> {
        Box::pin(async move {
            let mut results = Vec::new();
            for sql in statements {
                results.push(poll_fn(|_| self.step(&sql)).await?);
            }
            Ok(Value::List(results))
        })
    }
}

impl Host for Fake {
    fn connect(&self, session: usize) -> Later<'_, Result<Box<dyn Session>, Failure>> {
        let replica = self.database().flaw == Flaw::Replicas && session != 1;
        Box::pin(async move {
            Ok(Box::new(Connection {
                fake: self.clone(),
                replica,
                transaction: None,
            }) as _)
        })
    }

    fn sleep(&self, time: Duration) -> Later<'_, ()> {
        let end = self.now() + time;
        Box::pin(poll_fn(move |_| {
            if self.now() < end {
                Poll::Pending
            } else {
                Poll::Ready(())
            }
        }))
    }

    fn now(&self) -> Duration {
        Duration::from_millis(self.database().time)
    }

    fn crash(&self) -> Later<'_, Result<(), Failure>> {
        Box::pin(async {
            let mut database = self.database();
            if database.flaw == Flaw::ForgetsLastCommit
                && let Some((_, tables)) = database.earlier.pop()
            {
                database.tables = tables;
            }
            Ok(())
        })
    }
}

impl Fake {
    fn database(&self) -> MutexGuard<'_, Database> {
        self.0.lock().unwrap()
    }

    fn finish<T>(&self, mut work: Later<'_, T>) -> T {
        for _ in 0..1_000_000 {
            if let Poll::Ready(result) = work.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
                return result;
            }
            self.database().time += 1;
        }
        panic!("the lane hangs");
    }
}

fn test_cases(flaw: Flaw, crash: bool) -> (Fake, Lane, Vec<Played>) {
    let fake = Fake(Arc::default());
    let forms = Forms::new("fake", "serializable", Some(FORMS), &[]).unwrap();
    let options = Options {
        level: Level::Serializable,
        seed: 1,
        prefix: "own".into(),
        cluster: flaw == Flaw::Replicas,
    };
    let mut lane = Lane::new(Arc::new(fake.clone()), forms, options);
    let refused = fake.finish(lane.probe()).unwrap();
    assert!(
        refused
            .iter()
            .any(|it| it.form == "merge" && it.error == "42601: no")
    );
    assert!(lane.forms().named("merge").is_none() && lane.forms().named("fancy").is_some());
    fake.finish(lane.close()).unwrap();
    fake.database().flaw = flaw;
    let mut test_cases: Vec<Played> = Vec::new();
    while test_cases.len() < 300 && !test_cases.last().is_some_and(is_invalid) {
        let played = fake.finish(lane.next(crash)).unwrap();
        assert_eq!(judge(&played.record), played.verdict);
        test_cases.push(played);
    }
    (fake, lane, test_cases)
}

fn is_invalid(played: &Played) -> bool {
    matches!(played.verdict, Verdict::Invalid(_))
}

#[test]
fn a_sound_database_passes_despite_waits_crashes_and_lag() {
    for (flaw, crash) in [(Flaw::None, false), (Flaw::None, true), (Flaw::Replicas, false)] {
        let (fake, mut lane, test_cases) = test_cases(flaw, crash);
        for played in &test_cases {
            assert_eq!(played.verdict, Verdict::Valid);
        }
        assert!(
            test_cases.iter().any(|it| it.record.committed().len() > 1
                && (flaw == Flaw::Replicas || !it.record.waits.is_empty()))
        );
        fake.finish(lane.close()).unwrap();
        assert!(fake.database().tables.is_empty());
    }
}

#[test]
fn what_proves_nothing_is_not_judged() {
    for (flaw, reason) in [
        (Flaw::VagueCommits, Reason::Interrupted("40003: no".into())),
        (Flaw::RandomCounts, Reason::Unrepeatable),
    ] {
        let (fake, mut lane, test_cases) = test_cases(flaw, false);
        assert!(!test_cases.iter().any(is_invalid));
        assert!(
            test_cases
                .iter()
                .any(|it| it.verdict == Verdict::NotJudged(reason.clone()))
        );
        fake.finish(lane.close()).unwrap();
        assert!(fake.database().tables.is_empty());
    }
}

#[test]
fn a_violation_shrinks_to_plain_forms_and_comes_again_from_a_plan() {
    for (flaw, crash) in [
        (Flaw::NoLock, false),
        (Flaw::NoLock, true),
        (Flaw::ForgetsLastCommit, true),
    ] {
        let (fake, mut lane, test_cases) = test_cases(flaw, crash);
        let test_case = fake
            .finish(lane.shrink(&test_cases.last().unwrap().record, Duration::MAX))
            .unwrap()
            .record
            .life;
        assert_eq!(test_case.crash, flaw == Flaw::ForgetsLastCommit);
        assert!(
            test_case.steps.len() <= 5 && test_case.schema.len() == 1,
            "{test_case:?}"
        );
        assert!(
            test_case
                .forms()
                .iter()
                .all(|form| form == "insert" || form == "update"),
            "{test_case:?}"
        );
        let stored: TestCase = toml::from_str(&toml::to_string(&test_case).unwrap()).unwrap();
        assert!(is_invalid(&fake.finish(lane.play(&stored)).unwrap()));
        fake.database().flaw = Flaw::None;
        assert_eq!(fake.finish(lane.play(&stored)).unwrap().verdict, Verdict::Valid);
    }
}

#[test]
fn mistakes_in_a_file_are_named() {
    for (file, message) in [
        ("without = ['marge']", "named \"marge\""),
        ("without = ['table', 'no-primary-key']", "no template in `tables`"),
        ("raeds.a = 'SELECT 1'", "unknown field `raeds`"),
        ("reads.a = 'SELECT {z}'", "unknown placeholder {z}"),
        ("reads.a = 'SELECT 1; COMMIT'", "without a semicolon"),
        ("reads.a = 3", "a template is a string"),
        ("settings.strict = []", "is no isolation"),
        ("lanes = 0", "from 1 to 64"),
    ] {
        let error = Forms::new("", "serializable", Some(file), &[]).unwrap_err();
        assert!(error.contains(message), "{error}");
    }
}

#[test]
fn mariadb_has_mysqls_exception_only_without_snapshot_isolation() {
    let has = |dialect, isolation| {
        let forms = Forms::new(dialect, isolation, None, &[]).unwrap();
        forms
            .exceptions
            .iter()
            .any(|it| it.name == "writes-see-latest-rows")
    };
    assert!(has("mysql", "snapshot-isolation") && has("mariadb", "repeatable-read"));
    assert!(!has("mariadb", "snapshot-isolation") && !has("mysql", "read-committed"));
}

#[test]
fn the_set_up_does_without_what_a_server_lacks_or_says_that_it_cannot() {
    let lacking = |lacks: &'static [&'static str]| {
        let fake = Fake(Arc::default());
        fake.database().lacks = lacks;
        let forms = Forms::new("fake", "serializable", Some(FORMS), &[]).unwrap();
        let options = Options {
            level: Level::Serializable,
            seed: 1,
            prefix: "own".into(),
            cluster: false,
        };
        (fake.clone(), Lane::new(Arc::new(fake), forms, options))
    };
    let (fake, mut lane) = lacking(&["), (", "IF EXISTS"]);
    fake.finish(lane.probe()).unwrap();
    let mut test_cases = (0..300).map(|_| fake.finish(lane.next(false)).unwrap().record.life);
    let test_case = test_cases.find(|it| it.rows[0].len() > 1).unwrap();
    fake.finish(lane.close()).unwrap();
    assert!(fake.database().tables.is_empty());

    let (fake, mut lane) = lacking(&["), ("]);
    assert_eq!(
        fake.finish(lane.play(&test_case)).unwrap().verdict,
        Verdict::Valid
    );
    let (fake, mut lane) = lacking(&["DROP"]);
    assert_eq!(
        fake.finish(lane.probe()).unwrap().pop().unwrap().form,
        "DROP TABLE"
    );
    let (fake, mut lane) = lacking(&[" IN ("]);
    assert!(
        fake.finish(lane.probe())
            .unwrap_err()
            .to_string()
            .starts_with("test cases need")
    );
}
