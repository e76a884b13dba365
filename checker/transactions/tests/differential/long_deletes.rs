//! Histories with deletes that are too long for the oracle, from a simulated database. Budgets are in steps, not in time.

use std::collections::BTreeSet;

use partita_history::{Call, History, Value};
use partita_transactions::{Holds, Level, Objects, Options, Report, check, verify};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

/// Ten clients, with snapshots that lack up to `lag` older commits. A third of the writes delete. One outcome in fifty is
/// unknown, whether it committed or not.
fn database(level: Level, count: usize, keys: usize, lag: u64) -> Vec<Call> {
    let rng = &mut ChaCha8Rng::seed_from_u64(1);
    let mut versions = vec![vec![(0, Value::Null)]; keys];
    let (mut began, mut calls) = ([0_u64; 10], Vec::new());
    for now in (1..=count as u64).map(|it| 10 * it) {
        let client = std::iter::repeat_with(|| rng.random_range(0..10))
            .find(|&it| began[it] < now)
            .unwrap();
        let (mut steps, mut writes, mut commits) = (Vec::new(), Vec::new(), true);
        let mut snapshot = began[client].saturating_sub(10 * rng.random_range(0..=lag));
        let length = rng.random_range(1..=4);
        for key in BTreeSet::from_iter((0..length).map(|_| rng.random_range(0..keys))) {
            match level {
                Level::ReadCommitted => snapshot = rng.random_range(snapshot..=now),
                Level::StrictSerializable => snapshot = now,
                _ => {}
            }
            let step =
                |f: &str, value: &Value| Value::from([f.into(), Value::Int(key as i64), value.clone()]);
            let seen = versions[key].iter().rposition(|it| it.0 <= snapshot).unwrap();
            let does = rng.random_range(0..4);
            steps.extend((does < 3).then(|| step("r", &versions[key][seen].1)));
            if does > 1 {
                let value = if rng.random_ratio(1, 3) {
                    Value::Null
                } else {
                    Value::Int(now as i64)
                };
                steps.push(step("w", &value));
                writes.push((key, value));
                commits &= level == Level::ReadCommitted || seen + 1 == versions[key].len();
            }
        }
        let (is_unknown, end) = (rng.random_ratio(1, 50), now + rng.random_range(1..40));
        if commits && !(is_unknown && rng.random()) {
            writes
                .into_iter()
                .for_each(|(key, value)| versions[key].push((now, value)));
        }
        let call = Call::new(
            client as u64,
            began[client]..end,
            "txn",
            Value::List(steps.clone()),
        );
        began[client] = end + 1;
        calls.push(match commits {
            _ if is_unknown => call.unknown(),
            true => call.returned(Value::List(steps)),
            false => call.failed(),
        });
    }
    calls
}

fn checked(calls: Vec<Call>, consistency: Level) -> Report {
    let history = History::from_calls(calls).unwrap();
    let options = Options {
        objects: Objects::Registers,
        consistency,
        order: true,
        ..Options::default()
    };
    let report = check(&history, &options, &|| false).unwrap();
    if report.verdict == Holds::Yes && consistency.implies(Level::Serializable) {
        verify(&history, &options, report.order.as_ref().unwrap()).unwrap();
    }
    report
}

/// One after the other, after all of [`database`].
fn in_turn(txns: &[&str]) -> Vec<Call> {
    let calls = txns.iter().zip(0..).map(|(steps, at)| {
        let (steps, time) = (Value::from_json(steps).unwrap(), (1 << 40) + 2 * at);
        Call::new(at, time..time + 1, "txn", steps.clone()).returned(steps)
    });
    calls.collect()
}

#[test]
fn a_database_that_deletes_keeps_its_level() {
    for keys in [8, 200] {
        for level in [
            Level::StrictSerializable,
            Level::SnapshotIsolation,
            Level::ReadCommitted,
        ] {
            assert_eq!(
                checked(database(level, 4_000, keys, 0), level).verdict,
                Holds::Yes,
                "{level}, {keys} keys"
            );
        }
    }
}

#[test]
fn a_row_that_is_missing_after_its_insert_is_found() {
    let mut calls = database(Level::StrictSerializable, 500, 50, 0);
    calls.extend(in_turn(&[
        r#"[["w","x",null]]"#,
        r#"[["w","x",1]]"#,
        r#"[["r","x",null]]"#,
    ]));
    let report = checked(calls, Level::StrictSerializable);
    assert_eq!(report.verdict, Holds::No);
    let story = &report.anomalies[0].story;
    assert!(
        story.contains("Suppose that T502 read x = null because T500 deleted it."),
        "{story}"
    );
}

#[test]
fn deletes_can_skew_and_be_lost() {
    let skew = [
        r#"[["w","x",1],["w","y",2]]"#,
        r#"[["r","x",1],["w","y",null]]"#,
        r#"[["r","y",2],["w","x",null]]"#,
    ];
    assert_eq!(
        checked(in_turn(&skew), Level::SnapshotIsolation).verdict,
        Holds::Yes
    );
    let report = checked(in_turn(&skew), Level::Serializable);
    assert_eq!(report.verdict, Holds::No);
    assert!(report.anomalies[0].story.contains("deleted"));
    let lost = [
        r#"[["w","x",null]]"#,
        r#"[["w","x",3]]"#,
        r#"[["r","x",3],["w","x",null]]"#,
        r#"[["r","x",3],["w","x",4]]"#,
    ];
    assert_eq!(
        checked(in_turn(&lost), Level::SnapshotIsolation).verdict,
        Holds::No
    );
}

#[test]
fn old_snapshots_keep_snapshot_isolation() {
    let level = Level::SnapshotIsolation;
    assert_eq!(checked(database(level, 4_000, 50, 10), level).verdict, Holds::Yes);
}

#[test]
fn a_stopped_search_claims_nothing() {
    let history = History::from_calls(in_turn(&[r#"[["w","x",null]]"#, r#"[["r","x",null]]"#])).unwrap();
    let options = Options {
        objects: Objects::Registers,
        ..Options::default()
    };
    let report = check(&history, &options, &|| true).unwrap();
    assert_eq!(report.verdict, Holds::Unknown);
    assert!(
        report
            .notes
            .last()
            .unwrap()
            .starts_with("The time ran out in the search for the delete")
    );
}
