//! Test cases on one table of keys and values, with replays by a model of five statements.

use std::collections::BTreeMap;

use crate::*;

/// `1=0 2=5` as rows.
fn rows(text: &str) -> Vec<Row> {
    text.split_whitespace()
        .map(|row| row.replace('=', ", "))
        .collect()
}

/// The model's only constraints are the key, and that at most one value is 7.
fn alone(test_case: &TestCase, session: Option<usize>, on: &State) -> ReplayOutcome {
    let pairs = on[0].iter().map(|row| row.split_once(", ").unwrap());
    let mut table: BTreeMap<&str, i64> = pairs.map(|(key, value)| (key, value.parse().unwrap())).collect();
    let listed = |table: &BTreeMap<&str, i64>| -> Vec<Row> {
        table.iter().map(|(k, v)| format!("{k}, {v}")).collect()
    };
    if table.values().filter(|&&value| value == 7).count() > 1 {
        return ReplayOutcome::Impossible("two sevens".into());
    }
    let mut answers = Vec::new();
    for at in session.into_iter().flat_map(|session| test_case.lasting(session)) {
        answers.push(match test_case.steps[at].sql.split_once(' ').unwrap() {
            ("SELECT", _) => Answer::Rows(listed(&table)),
            ("get", key) => Answer::Rows(table.get(key).iter().map(ToString::to_string).collect()),
            ("add", key) => Answer::Count(table.get_mut(key).map(|value| *value += 1).is_some().into()),
            ("delete", key) => Answer::Count(table.remove(key).is_some().into()),
            (_, key) if table.contains_key(key) || table.values().any(|&value| value == 7) => {
                return ReplayOutcome::Refused("duplicate".into());
            }
            (_, key) => Answer::Count(table.insert(key, 7).is_none().into()),
        });
    }
    ReplayOutcome::Done(answers, vec![listed(&table)].into())
}

/// Plays on the rows `1=0 2=0`. A write affects one row, and a read's rows follow a colon.
fn record(level: Level, steps: &str, end: &str) -> Record {
    let test_case = TestCase {
        rows: vec![rows("1=0 2=0")].into(),
        schema_forms: vec!["unique".into()],
        crash: steps.ends_with("; crash"),
        ..TestCase::default()
    };
    let mut record = Record::new(level, test_case);
    record.end = vec![rows(end)].into();
    for text in steps.trim_end_matches("; crash").split("; ") {
        let session = usize::from(text.as_bytes()[0] - b'a');
        let begin = record.life.steps_of(session).next().is_none().then_some((
            Kind::Begin,
            "begin",
            Answer::Count(0),
        ));
        let step = match (&text[2..], text[2..].split_once(':')) {
            (_, Some(("all", found))) => (Kind::Read, "SELECT * FROM {t1}", Answer::Rows(rows(found))),
            (_, Some((sql, found))) => (Kind::Read, sql, Answer::Rows(rows(found))),
            (sql @ "commit", _) => (Kind::Commit, sql, Answer::Count(0)),
            (sql @ "commit?", _) => (Kind::Commit, sql, Answer::Unknown),
            (sql @ "commit!", _) => (Kind::Commit, sql, Answer::Error("40001".into())),
            (sql @ "save", _) => (Kind::Savepoint, sql, Answer::Count(0)),
            (sql @ "undo", _) => (Kind::Undo, sql, Answer::Count(0)),
            (sql, _) => (Kind::Write, sql, Answer::Count(1)),
        };
        for (kind, sql, answer) in begin.into_iter().chain([step]) {
            record.life.steps.push(SqlStep {
                session,
                kind,
                sql: sql.into(),
                forms: "".into(),
            });
            record.answers.push(answer);
        }
    }
    while let Progress::Needs(session, on) = progress(&record) {
        let gave = alone(&record.life, session, &on).into();
        record.replays.push(Replay { session, on, gave });
    }
    record
}

fn name(record: &Record) -> &'static str {
    match judge(&Record::from_value(&record.to_value()).unwrap()) {
        Verdict::Valid => "valid",
        Verdict::Invalid(violation) => violation.anomaly.name(),
        Verdict::NotJudged(reason) => reason.name(),
    }
}

const SKEW: &str = "a get 1: 0; b get 2: 0; a add 2; b add 1; a commit; b commit";

#[test]
fn test_cases_get_their_verdicts_at_both_levels() {
    // Steps, final rows, the verdict for serializability, and that for snapshots if it differs.
    let cases = "\
a get 1: 0; b add 1; b commit; a add 2; a commit | 1=1 2=1 | valid
a add 1; a commit; b get 1: 0; b commit | 1=1 2=0 | valid
a add 1; b get 1: 9; b add 2; a commit; b commit! | 1=1 2=0 | valid
a add 1; a save; a add 2; a get 1: 9; a undo; a commit | 1=1 2=0 | valid
a add 1; a save; a add 2; a undo; a commit | 1=1 2=1 | no-serial-order | no-snapshot
a add 1; a commit! | 1=1 2=0 | no-serial-order | no-snapshot
a get 1: 0; b get 2: 0; a add 2; b add 1; a commit; b commit | 1=1 2=1 | write-skew | valid
a add 1; b add 1; a commit; b commit | 1=1 2=0 | lost-update
a get 1: 0; b get 1: 0; a add 1; a commit; b add 1; b commit | 1=2 2=0 | no-serial-order | no-snapshot
a add 1; b get 1: 1; b commit | 1=0 2=0 | dirty-read
a get 1: 0; b add 1; b commit; a get 1: 1; a commit | 1=1 2=0 | non-repeatable-read
a all: 1=0 2=0; b insert 3; b commit; a all: 1=0 2=0 3=7; a commit | 1=0 2=0 3=7 | phantom
a get 1: 0; b add 1; b add 2; b commit; a get 2: 1; a commit | 1=1 2=1 | read-skew
a add 1; b add 2; a commit; b commit; c all: 1=1 2=0; d all: 1=0 2=1; c commit; d commit | 1=1 2=1 | no-serial-order | no-snapshot
a insert 3; b insert 4; a commit; b commit | 1=0 2=0 3=7 4=7 | write-skew | broken-constraint
a add 1; a commit?; crash | 1=1 2=0 | valid
a add 1; a commit?; crash | 1=0 2=0 | valid
a add 1; a add 2; a commit?; crash | 1=1 2=0 | wrong-rows-after-crash
a add 1; a commit; crash | 1=0 2=0 | wrong-rows-after-crash
a add 1; crash | 1=1 2=0 | wrong-rows-after-crash";
    for case in cases.lines() {
        let parts: Vec<_> = case.split(" | ").collect();
        let names = [Level::Serializable, Level::SnapshotIsolation]
            .map(|level| name(&record(level, parts[0], parts[1])));
        assert_eq!(names, [parts[2], parts[parts.len() - 1]], "{case}");
    }
}

#[test]
fn an_exception_excuses_only_what_it_describes() {
    let reuse = (
        "a get 1: 0; b delete 1; b commit; a insert 1; a commit",
        "1=7 2=0",
    );
    let lost = ("a add 1; b add 1; a commit; b commit", "1=1 2=0");
    for ((steps, end), when, statement, excused) in [
        (reuse, When::Refused, "", true),
        (reuse, When::KeyFreed, "INSERT", true),
        (reuse, When::KeyFreed, "MERGE", false),
        (lost, When::Refused, "", false),
        (lost, When::Changed, "", true),
    ] {
        for level in [Level::Serializable, Level::SnapshotIsolation] {
            let mut record = record(level, steps, end);
            record.exceptions.push(Exception {
                name: "it".into(),
                source: String::new(),
                when,
                statements: vec![statement.into()],
                isolations: Vec::new(),
            });
            if excused && level == Level::SnapshotIsolation {
                assert_eq!(name(&record), "documented-exception");
            } else {
                assert!(matches!(judge(&record), Verdict::Invalid(_)), "{steps} {when:?}");
            }
        }
    }
}

#[test]
fn a_record_with_a_gap_raises_no_alarm() {
    let after = |edit: fn(&mut Record)| {
        let mut record = record(Level::Serializable, SKEW, "1=1 2=1");
        edit(&mut record);
        name(&record)
    };
    assert_eq!(after(|it| it.replays.truncate(3)), "missing-replay");
    assert_eq!(
        after(|it| it.replays[1].gave = ReplayOutcome::Failed("busy".into()).into()),
        "replay-failed"
    );
    assert_eq!(
        after(|it| it.replays.push(Replay {
            gave: it.replays[1].gave.clone(),
            ..it.replays[0].clone()
        })),
        "unrepeatable"
    );
    assert_eq!(after(|it| it.interrupted = Some("reset".into())), "interrupted");
    assert_eq!(after(|it| it.answers.truncate(7)), "malformed");
    assert_eq!(after(|it| it.answers[1] = Answer::Unknown), "malformed");
    assert_eq!(after(|it| it.life.steps[1].session = 9), "malformed");
    assert_eq!(after(|it| it.replays[0].session = Some(9)), "malformed");
    assert_eq!(after(|it| it.waits.push((1, 99))), "malformed");
    assert_eq!(after(|it| it.end = State::default()), "malformed");
}

#[test]
fn the_script_has_each_answer_and_each_order() {
    let mut record = record(Level::Serializable, SKEW, "1=1 2=1");
    record.waits.push((5, 6));
    let Verdict::Invalid(violation) = judge(&record) else {
        panic!("it is write skew")
    };
    for part in [
        "INSERT INTO t1 VALUES (1, 0), (2, 0);\n",
        "-- Terminal B:\nadd 1;  -- step 6: pending until step 7, then 1 row affected\n",
        "-- With A first, then B, step 4 would give (1).\n-- With B first, then A, step 2 would give (1).\n",
    ] {
        assert!(violation.script.contains(part), "{}", violation.script);
    }
}

#[test]
fn a_cascade_may_skip_a_row_that_was_deleted_meanwhile() {
    // A counts the children and deletes the parent. In between, B deletes the child.
    let mut record = record(
        Level::SnapshotIsolation,
        "a get 1: 1; b delete 2; b commit; a delete 1; a commit",
        "",
    );
    let state = |parent, child| State::new(vec![rows(parent), rows(child)]);
    let (both, parent, none) = (state("1=1=1", "2=2=1"), state("1=1=1", ""), state("", ""));
    let a = |children| vec![Answer::Rows(rows(children)), Answer::Count(1)];
    let b = |deleted| vec![Answer::Count(deleted)];
    record.replays = [
        (0, &both, a("1"), &none),
        (0, &parent, a("0"), &none),
        (1, &both, b(1), &parent),
        (1, &none, b(0), &none),
    ]
    .map(|(session, on, answers, after)| Replay {
        session: Some(session),
        on: on.clone(),
        gave: ReplayOutcome::Done(answers, after.clone()).into(),
    })
    .into();
    (record.life.rows, record.end) = (both, none);
    record.exceptions =
        serde_json::from_str(r#"[{"name": "", "source": "", "when": "reference-freed"}]"#).unwrap();
    assert_eq!(name(&record), "no-snapshot");
    record.life.schema.push("ON DELETE CASCADE".into());
    assert_eq!(name(&record), "documented-exception");
}
