//! Histories that are too long for the exhaustive oracle. They come from simulated stores, so it is known what holds, and every
//! serial order is replayed. The default budget is in steps, so a search that stops being near-linear fails these on any machine.

use partita_history::{Call, History, Value};
use partita_transactions::{
    Holds, Level, Objects, Options, Report, check, check_strong_session_causal, verify,
};
use rand::seq::SliceRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const CLIENTS: u64 = 10;

/// What the history reveals about the true order.
#[derive(Clone, Copy, Debug, PartialEq)]
enum KnownOrder {
    RealTime,
    Sessions,
    Nothing,
}

/// Transactions on registers. Each reads a snapshot that lacks at most the last `lag` commits, and writes no key that those wrote.
fn history(seed: u64, count: u64, keys: usize, lag: u64, known_order: KnownOrder) -> History {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut versions: Vec<Vec<u64>> = vec![Vec::new(); keys];
    let mut slots: Vec<u64> = (0..count).collect();
    slots.shuffle(&mut rng);
    let calls = (0..count).map(|txn| {
        let snapshot = txn.saturating_sub(rng.random_range(0..=lag));
        let mut steps = Vec::new();
        for _ in 0..rng.random_range(1..=5) {
            let key = rng.random_range(0..keys);
            let versions = &mut versions[key];
            let seen = versions
                .iter()
                .rfind(|&&writer| writer < snapshot || writer == txn)
                .copied();
            let (f, value) =
                match rng.random_bool(0.5) && versions.last().copied() == seen && seen != Some(txn) {
                    true => ("w", Some(*versions.push_mut(txn))),
                    false => ("r", seen),
                };
            let value = value.map_or(Value::Null, |writer| Value::Int(writer as i64));
            steps.push(Value::from([f.into(), Value::Int(key as i64), value]));
        }
        let (client, times) = match known_order {
            KnownOrder::RealTime => (
                txn % CLIENTS,
                (10 * txn + 50 - rng.random_range(0..=50))..10 * txn + 50 + rng.random_range(0..40),
            ),
            KnownOrder::Sessions => (
                txn % CLIENTS,
                2 * (txn % CLIENTS * count + txn)..2 * (txn % CLIENTS * count + txn) + 1,
            ),
            KnownOrder::Nothing => (txn, 2 * slots[txn as usize]..2 * slots[txn as usize] + 1),
        };
        Call::new(client, times, "txn", Value::List(steps.clone())).returned(Value::List(steps))
    });
    History::from_calls(calls.collect::<Vec<_>>()).unwrap()
}

fn options(consistency: Level) -> Options {
    Options {
        objects: Objects::Registers,
        consistency,
        order: true,
        ..Options::default()
    }
}

fn checked(history: &History, level: Level) -> Report {
    let report = check(history, &options(level), &|| false).unwrap();
    if let Some(order) = &report.order {
        verify(history, &options(level), order).unwrap();
    }
    report
}

#[test]
fn real_time_or_sessions_decide_long_histories() {
    for keys in [20, 500] {
        for (lag, known_order, level) in [
            (0, KnownOrder::RealTime, Level::StrictSerializable),
            (0, KnownOrder::Sessions, Level::Serializable),
            (5, KnownOrder::RealTime, Level::SnapshotIsolation),
            (5, KnownOrder::Sessions, Level::SnapshotIsolation),
        ] {
            let report = checked(&history(1, 4_000, keys, lag, known_order), level);
            assert_eq!(
                report.verdict,
                Holds::Yes,
                "{keys} keys, {known_order:?}, {level}"
            );
            assert!(lag > 0 || report.order.is_some());
        }
    }
}

/// Nothing guides these searches: they learn, go back, and move transactions far.
#[test]
fn a_correct_history_in_any_order_breaks_no_level_that_its_store_keeps() {
    for seed in 0..150 {
        let (count, keys) = (20 + seed % 60, 3 + seed as usize % 12);
        for (lag, level) in [(0, Level::Serializable), (4, Level::SnapshotIsolation)] {
            let history = history(seed, count, keys, lag, KnownOrder::Nothing);
            let asked = [
                level,
                Level::ParallelSnapshotIsolation,
                Level::CursorStability,
                Level::Causal,
            ][seed as usize % 4];
            let report = checked(&history, asked);
            assert_eq!(report.verdict, Holds::Yes, "seed {seed}, {asked}");
            assert_ne!(
                report.ladder[level as usize].holds,
                Holds::No,
                "seed {seed}, {level}"
            );
        }
    }
}

#[test]
fn write_skew_among_blind_writes_is_found() {
    let report = checked(
        &history(1, 4_000, 20, 5, KnownOrder::RealTime),
        Level::Serializable,
    );
    assert_eq!(report.verdict, Holds::No);
    assert!(report.anomalies.iter().all(|anomaly| anomaly.story.len() < 3_000));
}

/// The clients' own writes come late, so no search of a stronger level helps.
#[test]
fn weak_levels_need_no_budget() {
    let history = history(1, 4_000, 50, 200, KnownOrder::Sessions);
    for level in [
        Level::ReadCommitted,
        Level::MonotonicAtomicView,
        Level::ReadAtomic,
        Level::Causal,
    ] {
        let options = Options {
            configurations_max: 0,
            ..options(level)
        };
        assert_eq!(
            check(&history, &options, &|| false).unwrap().verdict,
            Holds::Yes,
            "{level}"
        );
    }
    let with_sessions = check_strong_session_causal(&history, &options(Level::Causal), &|| false).unwrap();
    assert_eq!(with_sessions.verdict, Holds::No);
}

#[test]
fn an_unknown_verdict_names_its_cause_and_a_remedy() {
    let history = history(1, 100, 5, 0, KnownOrder::Nothing);
    let report = check(&history, &options(Level::Serializable), &|| true).unwrap();
    assert_eq!(report.verdict, Holds::Unknown);
    let note = report.notes.last().unwrap();
    assert!(
        note.starts_with("The time ran out in the search") && note.contains("Allow more time"),
        "{note}"
    );
}

/// The last reader has seen all writers of x, and none of them has seen another. Each pair of them need not be ordered by itself.
#[test]
fn causal_consistency_keeps_few_orders_of_blind_writes() {
    let mut txns = vec![
        r#"[["r","y",null],["w","y",1]]"#.to_owned(),
        r#"[["r","y",null],["w","y",2]]"#.to_owned(),
    ];
    for at in 1..=8_000 {
        let before = if at == 1 {
            "null".to_owned()
        } else {
            (at - 1).to_string()
        };
        txns.extend([
            format!(r#"[["w","x",{at}]]"#),
            format!(r#"[["r","x",{at}],["r","c",{before}],["w","c",{at}]]"#),
        ]);
    }
    let calls = txns.iter().zip(0..).map(|(steps, at)| {
        let steps = Value::from_json(steps).unwrap();
        Call::new(at % 2, 2 * at..2 * at + 1, "txn", steps.clone()).returned(steps)
    });
    assert_eq!(
        checked(&History::from_calls(calls).unwrap(), Level::Causal).verdict,
        Holds::Yes
    );
}
