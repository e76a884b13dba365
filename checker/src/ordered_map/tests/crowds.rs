//! Histories that are too long for the oracle, and whose verdicts are known from how they were made.

use std::ops::Range;
use std::sync::atomic::{AtomicUsize, Ordering};

use partita_history::ordered_map::RESTART;
use partita_history::{Call, History, Value};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::oracle::Store;
use super::{KINDS, call, checker, histories, random_call, sequence};
use crate::interruption::Interruption;
use crate::ordered_map::parts::{during, on_places, places};
use crate::ordered_map::search::{DEAD_ENDS_MAX, Found, search};
use crate::ordered_map::solver::Limits;
use crate::ordered_map::steps::Durability::{self, Acknowledged, Full, Prefix};
use crate::ordered_map::steps::{self, MapStep};
use crate::{Analysis, Options, Verdict};

/// Calls of a correct store, of which about so many overlap.
fn crowd(seed: u64, count: u64, clients: u64, durability: Durability) -> Vec<Call> {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let (mut store, mut calls) = (Store::default(), Vec::new());
    for number in clients..clients + count {
        let kind = rng.random_range(0..KINDS);
        let (f, argument) = call(&random_call(rng, kind, number, false));
        if f == RESTART && rng.random_ratio(3, 4) {
            continue;
        }
        let [early, late] = [(); 2].map(|()| rng.random_range(1..10 * clients));
        let made = Call::new(
            number,
            10 * number - early..10 * number + late,
            f,
            argument.clone(),
        );
        let is_unknown = rng.random_ratio(1, 10);
        if is_unknown && rng.random() {
            calls.push(made.unknown());
            continue;
        }
        if f == RESTART {
            store.crash(&argument, rng);
        }
        let result = store.perform(f, &argument).unwrap();
        let is_acknowledged = !is_unknown && partita_history::ordered_map::WRITES.contains(&f);
        if durability == Full || durability == Acknowledged && is_acknowledged {
            store.perform("sync", &Value::Null);
        }
        calls.push(if is_unknown {
            made.unknown()
        } else {
            made.returned(result)
        });
    }
    calls
}

/// Calls after all those of a crowd, with their results.
fn afterwards(calls: &[(Range<u64>, &str, &str)]) -> Vec<Call> {
    const LATE: u64 = 1_000_000;
    let made = (LATE..).zip(calls).map(|(client, (times, text, result))| {
        let (f, argument) = call(text);
        Call::new(client, LATE + times.start..LATE + times.end, f, argument)
            .returned(Value::from_json(result).unwrap())
    });
    made.collect()
}

/// The limit is on the work, so it does not depend on the machine.
fn within_budget(history: &History, durability: Durability, options: &Options) -> Analysis {
    let (model, polls) = (checker(durability).model, AtomicUsize::new(0));
    let stop = || polls.fetch_add(1, Ordering::Relaxed) > 200;
    let (found, witnesses) = crate::check_with_witness(history, &model, options, &stop).unwrap();
    if found.verdict == Verdict::Valid {
        assert_eq!(crate::verify(history, &model, options, &witnesses), Ok(()));
    }
    found
}

#[test]
fn thirty_two_clients_on_few_keys_get_their_verdict_and_a_short_story() {
    for durability in [Full, Acknowledged, Prefix] {
        let mut calls = crowd(0, 2000, 32, durability);
        let judge = |calls: &[Call]| {
            within_budget(
                &History::from_calls(calls.to_vec()).unwrap(),
                durability,
                &Options::default(),
            )
        };
        assert_eq!(judge(&calls).verdict, Verdict::Valid, "{durability:?}");
        calls.extend(afterwards(&[
            (0..1, "reopen()", "null"),
            (10..90, r#"put("s3", "a", 1)"#, "null"),
            (11..91, r#"put("s3", "b", 2)"#, "null"),
            (20..40, r#"scan("s3")"#, r#"[["a",1]]"#),
            (30..50, r#"scan("s3")"#, r#"[["b",2]]"#),
        ]));
        let anomaly = judge(&calls).anomalies.remove(0);
        assert!(anomaly.minimal && anomaly.operations.len() == 4, "{anomaly}");
    }
}

#[test]
fn a_violation_of_one_key_shows_though_the_whole_is_too_hard() {
    let options = Options {
        memory_bytes_max: 1,
        ..Options::default()
    };
    let verdict = |end: &[(Range<u64>, &str, &str)]| {
        let history = History::from_calls(crowd(0, 300, 32, Full).into_iter().chain(afterwards(end)));
        within_budget(&history.unwrap(), Full, &options).verdict
    };
    let calls = [
        (0..2, r#"put("s3", "a", 1)"#, "null"),
        (1..3, r#"put("s3", "a", 2)"#, "null"),
        (4..5, r#"get("s3", "a")"#, "1"),
        (6..7, r#"get("s3", "a")"#, "2"),
    ];
    assert_eq!(verdict(&calls[..3]), Verdict::Unknown);
    assert_eq!(verdict(&calls), Verdict::Invalid);
}

#[test]
fn a_correct_store_passes_and_so_does_each_part_of_its_history() {
    let (options, never) = (Options::default(), Interruption::never());
    let limits = Limits {
        bytes: u64::MAX,
        dead_ends: DEAD_ENDS_MAX,
    };
    for seed in 0..histories() / 30 {
        let durability = [Full, Acknowledged, Prefix][seed as usize % 3];
        let history = History::from_calls(crowd(seed, 150, 1 << (seed % 5), durability)).unwrap();
        assert_eq!(
            within_budget(&history, durability, &options).verdict,
            Verdict::Valid,
            "seed {seed}"
        );
        let calls = Vec::from_iter(0..history.len());
        let steps = steps::of(&history, &calls, durability, options.nil_reads, &never)
            .unwrap()
            .steps;
        let has_order =
            |part: Vec<MapStep<'_>>| matches!(search(&part, durability, limits, &never), Ok(Found::Order(_)));
        for some in places(&steps).chunks(2) {
            assert!(
                has_order(on_places(&steps, some, durability)),
                "seed {seed}, {some:?}"
            );
        }
        for start in (20..260).step_by(40) {
            assert!(
                has_order(during(&steps, start..start + 30)),
                "seed {seed}, {start}"
            );
        }
    }
}

#[test]
fn a_delete_of_unknown_outcome_excuses_only_one_loss() {
    for (losses, expected) in [(20, Verdict::Valid), (21, Verdict::Invalid)] {
        let lost = Vec::from_iter((0..losses).map(|value| format!(r#"put("a", {value}); get("a")"#)));
        let history = sequence(&(r#"delete("a")?; "#.repeat(20) + &lost.join("; ")));
        let options = Options {
            explained_max: 0,
            ..Options::default()
        };
        assert_eq!(within_budget(&history, Full, &options).verdict, expected);
    }
}

#[test]
fn long_logs_and_many_crashes_without_a_sync_stay_cheap() {
    let options = Options {
        explained_max: 0,
        memory_bytes_max: 4 << 20,
        ..Options::default()
    };
    let verdict = |calls: String| within_budget(&sequence(&calls), Prefix, &options).verdict;
    // One key or another is there at every moment.
    let moves = (1..600).map(|it| format!(r#"put("k{}", {it}); delete("k{}")"#, it % 4, (it - 1) % 4));
    let moves = Vec::from_iter(moves).join("; ");
    assert_eq!(
        verdict(format!(
            r#"put("k0", 0); sync(); {moves}; restart(); scan() = []"#
        )),
        Verdict::Invalid
    );
    let round = r#"load([["b",1]]); restart(); scan() = []; load([["b",1]]); restart(); get("b") = 1"#;
    assert_eq!(verdict([round; 100].join("; ")), Verdict::Valid);
}
