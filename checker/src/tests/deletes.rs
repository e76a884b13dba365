//! Registers with unique values and deletes, plain and with tags: against the oracle, and at sizes that no search decides.

use partita_history::{Call, History, Value};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::differential::is_linearizable;
use super::monitors::{Tally, compare, object};
use crate::monitor::MonitorResult;
use crate::specification::{Engine, FailMeaning, Model, Options};
use crate::subhistory::Entry;
use crate::{Verdict, check_with_witness, verify};

#[derive(Clone, Copy, Debug)]
struct Shape {
    has_tags: bool,
    operations: u64,
    /// One takes effect every ten moments. Each begins and ends up to so many away from that.
    reach: u64,
    /// Percent of operations that time out. Half of them take effect.
    timeouts: u32,
    /// Percent of operations that are recorded at another moment than their own.
    moved: u32,
    /// Whether a compare-and-set may delete. With tags, none can.
    deletes_conditionally: bool,
    /// Whether a read follows each timeout. Otherwise a condition may name a tag that nobody saw.
    looks_after_timeouts: bool,
    /// The first operation from this one on that can, acts as if the register were as it was 40 operations before.
    stale_from: u64,
    starts_with: Option<i64>,
}

const SMALL: Shape = Shape {
    has_tags: false,
    operations: 0,
    reach: 0,
    timeouts: 0,
    moved: 0,
    deletes_conditionally: false,
    looks_after_timeouts: false,
    stale_from: u64::MAX,
    starts_with: None,
};

fn history(rng: &mut ChaCha8Rng, shape: Shape) -> History {
    let tag = |value: Option<i64>| value.map_or(Value::Null, |value| Value::Str(format!("t{value}")));
    let plain = |value: Option<i64>| value.map_or(Value::Null, Value::Int);
    let (mut past, mut calls, mut stale_from) = (vec![shape.starts_with], Vec::new(), shape.stale_from);
    let mut looks = false;
    for number in 1..=shape.operations {
        let (held, new) = (past[past.len() - 1], Some(number as i64));
        let before = |back: usize| past[past.len().saturating_sub(back + 1)];
        let is_stale = !looks && number >= stale_from && before(40).is_some() && before(40) != held;
        let seen = if is_stale { before(40) } else { held };
        let change = |value: Option<i64>| if shape.has_tags { tag(value) } else { plain(value) };
        let kind = rng.random_range(if is_stale { 4..8 } else { 0..10 });
        let (f, argument, result, next) = match if looks { 4 } else { kind } {
            0 | 1 if shape.has_tags => ("delete", Value::Null, Some(Value::Null), None),
            0 | 1 => ("write", Value::Null, Some(Value::Null), None),
            2 | 3 => ("write", plain(new), Some(change(new)), new),
            4 | 5 if shape.has_tags && seen.is_some() => (
                "read",
                Value::Null,
                Some(Value::pair(tag(seen), plain(seen))),
                held,
            ),
            4 | 5 => ("read", Value::Null, Some(plain(seen)), held),
            kind => {
                let expected = if kind < 9 {
                    seen
                } else {
                    before(rng.random_range(1..12))
                };
                let deletes = shape.deletes_conditionally && expected.is_some() && rng.random_bool(0.4);
                let to = new.filter(|_| !deletes);
                let argument = Value::pair(change(expected), plain(to));
                match expected == seen {
                    true => ("cas", argument, Some(change(to)), to),
                    false => ("cas", argument, None, held),
                }
            }
        };
        let mut percent = |percent| !is_stale && !looks && rng.random_range(0..100) < percent;
        let (times_out, is_moved, is_lost) = (percent(shape.timeouts), percent(shape.moved), percent(50));
        let now = 10_000 + 10 * number + if is_moved { rng.random_range(0..80) } else { 40 };
        let span = now - rng.random_range(1..=shape.reach)..now + rng.random_range(1..=shape.reach);
        let call = Call::new(number, span, f, argument);
        calls.push(match result {
            _ if times_out => call.unknown(),
            Some(result) => call.returned(result),
            None => call.failed(),
        });
        looks = times_out && shape.looks_after_timeouts;
        stale_from = if is_stale { u64::MAX } else { stale_from };
        past.push(if times_out && is_lost { held } else { next });
    }
    History::from_calls(calls).unwrap()
}

fn model(shape: Shape) -> &'static Model {
    Model::by_name(if shape.has_tags {
        "tagged-register"
    } else {
        "cas-register"
    })
    .unwrap()
}

/// Whatever the changes did that a violation leaves out, it stays one.
fn stands_among_all_changes(history: &History, model: &Model, options: &Options) -> bool {
    let specification = super::specification(history, model, options);
    let object = object(history, &*specification);
    let MonitorResult::Fail(core) = object.monitored(&object.entries) else {
        return true;
    };
    let kept = |(i, entry): (u32, &Entry)| {
        (core.contains(&i) || !object.classes.is_observer(entry.class)).then_some(*entry)
    };
    !is_linearizable(
        &object,
        &Vec::from_iter((0..).zip(&object.entries).filter_map(kept)),
    )
}

fn fuzz(first_seed: u64, fail: FailMeaning, shape: impl Fn(&mut ChaCha8Rng) -> Shape) -> Tally {
    let (mut tally, histories) = (Tally::default(), super::histories(super::ENOUGH));
    for seed in first_seed..first_seed + histories {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let shape = Shape {
            operations: rng.random_range(3..if seed % 4 == 0 { 24 } else { 12 }),
            reach: [3, 10, 20, 35][rng.random_range(0..4)],
            moved: [0, 30, 100, 100][rng.random_range(0..4)],
            ..shape(&mut rng)
        };
        let options = Options {
            initial: shape.starts_with.map_or(Value::Null, Value::Int),
            fail,
            ..Options::default()
        };
        let history = history(&mut rng, shape);
        if let Err(message) = compare(&history, model(shape), &options, seed % 8 == 1, &mut tally) {
            panic!("seed {seed}, {shape:?}: {message}\n{history:#?}");
        }
        assert!(
            stands_among_all_changes(&history, model(shape), &options),
            "seed {seed}"
        );
    }
    assert!(
        u64::from(tally.passed.min(tally.failed)) > histories / 10,
        "{tally:?}"
    );
    tally
}

fn any_shape(rng: &mut ChaCha8Rng) -> Shape {
    let has_tags = rng.random_bool(0.5);
    Shape {
        has_tags,
        timeouts: [0, 10, 25][rng.random_range(0..3)],
        deletes_conditionally: !has_tags && rng.random_bool(0.5),
        starts_with: rng.random_bool(0.3).then_some(0),
        ..SMALL
    }
}

#[test]
fn deletes_are_judged_as_by_the_oracle_without_a_search() {
    let tally = fuzz(0, FailMeaning::Dropped, |rng| {
        let shape = any_shape(rng);
        Shape {
            has_tags: false,
            timeouts: if shape.deletes_conditionally {
                0
            } else {
                shape.timeouts
            },
            ..shape
        }
    });
    assert_eq!(tally.searched, 0);
}

#[test]
fn tags_and_conditional_deletes_that_time_out_seldom_need_a_search() {
    let tally = fuzz(100_000_000, FailMeaning::Dropped, any_shape);
    assert!(tally.searched < (tally.passed + tally.failed) / 20, "{tally:?}");
}

#[test]
fn refusals_among_deletes_seldom_need_a_search() {
    let tally = fuzz(200_000_000, FailMeaning::Observed, any_shape);
    assert!(tally.searched < (tally.passed + tally.failed) / 20, "{tally:?}");
}

#[test]
fn long_histories_with_deletes_and_timeouts_need_no_search() {
    for case in 0..16 {
        let shape = Shape {
            has_tags: case & 1 == 0,
            operations: 3_000,
            reach: 100,
            timeouts: 5,
            looks_after_timeouts: case & 1 == 0,
            stale_from: if case & 2 == 0 { u64::MAX } else { 2_500 },
            deletes_conditionally: case & 9 == 9,
            ..SMALL
        };
        let options = Options {
            engine: Engine::Monitor,
            fail: [FailMeaning::Dropped, FailMeaning::Observed][case as usize >> 2 & 1],
            ..Options::default()
        };
        let history = history(&mut ChaCha8Rng::seed_from_u64(case), shape);
        let (analysis, witnesses) = check_with_witness(&history, model(shape), &options, &|| false).unwrap();
        if shape.stale_from == u64::MAX {
            assert_eq!(analysis.verdict, Verdict::Valid, "{case}");
            assert_eq!(verify(&history, model(shape), &options, &witnesses), Ok(()));
        } else {
            assert_eq!(analysis.verdict, Verdict::Invalid, "{case}");
            let operations = analysis.anomalies[0].operations.len();
            assert!(operations <= 12, "{case}: {operations}");
        }
    }
}

/// Each delete that timed out explains one read that finds nothing, however late.
#[test]
fn deletes_that_time_out_are_counted() {
    for (reads, expected) in [(3, Verdict::Valid), (4, Verdict::Invalid)] {
        let mut calls =
            Vec::from_iter((0..3).map(|it| Call::new(it, it..it + 1, "write", Value::Null).unknown()));
        for number in 1..=2_000 {
            calls.push(Call::new(5, 10 * number..10 * number + 1, "write", number as i64));
            let is_gone = number % 500 == 0 && number / 500 <= reads;
            let found = if is_gone {
                Value::Null
            } else {
                Value::Int(number as i64)
            };
            calls.push(Call::new(6, 10 * number + 2..10 * number + 3, "read", Value::Null).returned(found));
        }
        let history = History::from_calls(calls).unwrap();
        let analysis = crate::check(&history, model(SMALL), &Options::default(), &|| false).unwrap();
        assert_eq!((analysis.verdict, analysis.keys[0].configurations), (expected, 0));
        // The deletes, and a write before each read.
        let sizes = Vec::from_iter(analysis.anomalies.iter().map(|it| it.operations.len()));
        assert_eq!(sizes, [3 + 2 * 4][..reads as usize - 3]);
    }
}
