//! Each check against one that follows its definition, whatever that costs.

use std::collections::BTreeSet;

use partita_history::{Call, History, Operation, Outcome, Value};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::check;
use crate::eventual::{self, Fate};
use crate::specification::items_of;
use crate::tests::histories;
use crate::{Options, Verdict};

const NODES: [&str; 3] = ["n1", "n2", "n3"];
const MS: u64 = 1_000_000;

/// Up to ten operations that may overlap, and then a final read of each of `finals` nodes. `make` gives the function, argument
/// and result of an operation, from the arguments of the writes so far and whether it must be a read.
fn random(
    seed: u64,
    finals: usize,
    mut make: impl FnMut(&mut ChaCha8Rng, &[i64], bool) -> (&'static str, Value, Value),
) -> History {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let (mut calls, mut written) = (Vec::new(), Vec::new());
    let count = rng.random_range(1..=10);
    for i in 0..count + finals {
        let is_final = i >= count;
        let (f, argument, result) = make(rng, &written, is_final);
        let begin = (3 * i as u64 + if is_final { 5_000 } else { 0 }) * MS + rng.random_range(0..MS);
        let call = Call::new(
            i as u64,
            begin..begin + rng.random_range(1..5 * MS),
            f,
            argument.clone(),
        );
        let call = call.via(
            NODES[if is_final {
                i - count
            } else {
                rng.random_range(0..3)
            }],
        );
        let die = if is_final { 9 } else { rng.random_range(0..10) };
        if let (Value::Int(argument), 1..) = (argument, die) {
            written.push(argument);
        }
        calls.push(match die {
            0 => call.failed(),
            1 | 2 => call.unknown(),
            _ => call.returned(result),
        });
    }
    History::from_calls(calls).unwrap()
}

fn set_op(rng: &mut ChaCha8Rng, written: &[i64], is_final: bool) -> (&'static str, Value, Value) {
    if !is_final && rng.random_bool(0.5) {
        return ("add", rng.random_range(0..8_i64).into(), Value::Null);
    }
    let kept = if is_final { 0.95 } else { 0.7 };
    let found: BTreeSet<i64> = written.iter().copied().collect();
    let mut found: Vec<Value> = found
        .into_iter()
        .filter(|_| rng.random_bool(kept))
        .map(Value::Int)
        .collect();
    if rng.random_bool(0.03) {
        found.push(rng.random_range(0..8_i64).into());
    }
    ("read", Value::Null, Value::List(found))
}

fn counter_op(rng: &mut ChaCha8Rng, written: &[i64], is_final: bool) -> (&'static str, Value, Value) {
    if !is_final && rng.random_bool(0.7) {
        return ("add", rng.random_range(-4..9_i64).into(), Value::Null);
    }
    let sum: i64 = written.iter().filter(|_| rng.random_bool(0.93)).sum();
    (
        "read",
        Value::Null,
        (sum + i64::from(rng.random_bool(0.05))).into(),
    )
}

fn queue_op(rng: &mut ChaCha8Rng, written: &[i64], is_final: bool) -> (&'static str, Value, Value) {
    match rng.random_range(0..20) {
        _ if is_final => ("dequeue", Value::Null, Value::Null),
        0..7 => ("enqueue", rng.random_range(0..5_i64).into(), Value::Null),
        7 => ("dequeue", Value::Null, rng.random_range(0..5_i64).into()),
        die => (
            "dequeue",
            Value::Null,
            written
                .get(die % written.len().max(1))
                .map_or(Value::Null, |&it| it.into()),
        ),
    }
}

fn register_op(rng: &mut ChaCha8Rng, written: &[i64], is_final: bool) -> (&'static str, Value, Value) {
    if !is_final && rng.random_bool(0.6) {
        return ("write", rng.random_range(0..6_i64).into(), Value::Null);
    }
    let back = if rng.random_bool(0.8) {
        0
    } else {
        rng.random_range(0..3)
    };
    let found = written
        .iter()
        .rev()
        .nth(back)
        .map_or(Value::Null, |&it| it.into());
    (
        "read",
        Value::Null,
        if rng.random_bool(0.03) { 3.into() } else { found },
    )
}

fn ops<'h>(history: &'h History, f: &str, outcomes: &[Outcome]) -> Vec<Operation<'h>> {
    let ops = history.operations();
    ops.filter(|it| it.f == f && outcomes.contains(&it.outcome))
        .collect()
}

const OK: &[Outcome] = &[Outcome::Ok];
const MAYBE: &[Outcome] = &[Outcome::Ok, Outcome::Info];

fn end(op: &Operation<'_>) -> u32 {
    op.completed.unwrap().position
}

fn is_final(op: &&Operation<'_>) -> bool {
    op.invoked.time >= 5_000 * MS
}

/// Runs a comparison, which says whether the history is invalid, on enough histories of both kinds.
fn compare(mut is_invalid: impl FnMut(u64) -> bool) {
    let all = histories(1_000);
    let invalid = (0..all).filter(|&seed| is_invalid(seed)).count() as u64;
    assert!(
        invalid > all / 10 && invalid < all * 9 / 10,
        "{invalid} of {all} are invalid"
    );
}

#[test]
fn sets_have_the_fates_and_latencies_of_set_full() {
    compare(|seed| {
        let history = random(seed, 3, set_op);
        let found = eventual::set(&history, &Options::default()).unwrap();
        let reads = ops(&history, "read", OK);
        let mut is_invalid = false;
        for value in (0..8).map(Value::Int) {
            let copies =
                |read: &Operation<'_>| items_of(read.output).iter().filter(|it| **it == value).count();
            let (with, without): (Vec<&Operation<'_>>, Vec<_>) =
                reads.iter().partition(|read| copies(read) > 0);
            let mut adds = ops(&history, "add", MAYBE);
            adds.retain(|add| *add.input == value);
            let acknowledged = adds.iter().filter(|add| add.outcome == Outcome::Ok);
            let known = acknowledged
                .chain(with.iter().copied())
                .map(|it| it.completed.unwrap().time)
                .min();
            let latency = |read: Option<&&Operation<'_>>| {
                Some(
                    read.map_or(0, |read| read.invoked.time + 1)
                        .saturating_sub(known?)
                        / MS,
                )
            };
            let expected = if with
                .iter()
                .any(|read| adds.iter().all(|add| add.invoked.position > end(read)))
            {
                (Fate::Unexpected, None)
            } else if known.is_none() {
                (Fate::NeverRead, None)
            } else if without.iter().any(is_final) {
                (Fate::Lost, latency(with.last()))
            } else {
                (Fate::Stable, latency(without.last()))
            };
            let is_duplicated = with.iter().any(|read| copies(read) > 1);
            is_invalid |= is_duplicated || matches!(expected.0, Fate::Lost | Fate::Unexpected);
            let element = found.elements.iter().find(|it| it.value == value);
            let element = element.map_or(((Fate::NeverRead, None), false), |it| {
                ((it.fate, it.latency_ms), it.is_duplicated)
            });
            assert_eq!(element, (expected, is_duplicated), "{value} in {history:#?}");
        }
        assert_eq!(
            found.check.verdict == Verdict::Invalid,
            is_invalid,
            "{history:#?}"
        );
        is_invalid
    });
}

#[test]
fn counters_accept_the_sums_of_all_subsets() {
    compare(|seed| {
        let history = random(seed, 2, counter_op);
        let found = eventual::counter(&history, &Options::default()).unwrap();
        let number = |value: &Value| value.to_string().parse::<i64>().unwrap();
        let (adds, reads) = (ops(&history, "add", MAYBE), ops(&history, "read", OK));
        let mut sums = BTreeSet::from([0]);
        for add in &adds {
            let without = sums.clone().into_iter().filter(|_| add.outcome == Outcome::Info);
            sums = sums
                .iter()
                .map(|sum| sum + number(add.input))
                .chain(without)
                .collect();
        }
        let acceptable = &found.counters[0].acceptable;
        assert!(
            acceptable
                .iter()
                .flat_map(|&(low, high)| low..=high)
                .eq(sums.iter().copied()),
            "{history:#?}"
        );
        assert!(acceptable.windows(2).all(|pair| pair[0].1 + 1 < pair[1].0));
        let is_beyond = |read: &Operation<'_>| {
            let begun = adds
                .iter()
                .filter(|add| add.invoked.position < end(read))
                .map(|add| number(add.input));
            let (down, up) = begun.fold((0, 0), |(down, up), it| (down + it.min(0), up + it.max(0)));
            !(down..=up).contains(&number(read.output))
        };
        let finals: BTreeSet<i64> = reads
            .iter()
            .filter(is_final)
            .map(|read| number(read.output))
            .collect();
        let is_invalid = reads.iter().any(is_beyond) || finals.len() > 1 || !finals.is_subset(&sums);
        assert_eq!(
            found.check.verdict == Verdict::Invalid,
            is_invalid,
            "{history:#?}"
        );
        is_invalid
    });
}

#[test]
fn queues_have_the_multisets_of_total_queue() {
    compare(|seed| {
        let history = random(seed, 1, queue_op);
        let found = eventual::queue(&history, &Options::default()).unwrap();
        let (mut missing, mut has_unexpected) = (0, false);
        for value in (0..5).map(Value::Int) {
            let of = |f, outcomes| {
                let mut ops = ops(&history, f, outcomes);
                ops.retain(|it| *it.input == value || *it.output == value);
                ops
            };
            let (tried, put, taken) = (of("enqueue", MAYBE), of("enqueue", OK).len(), of("dequeue", OK));
            let count = |items: &[Value]| items.iter().filter(|it| **it == value).count();
            if taken
                .iter()
                .any(|take| tried.iter().all(|put| put.invoked.position > end(take)))
            {
                has_unexpected = true;
                assert_eq!(count(&found.unexpected), taken.len());
                continue;
            }
            let (tried, taken) = (tried.len(), taken.len());
            missing += put.saturating_sub(taken);
            assert_eq!(
                [
                    count(&found.lost) + count(&found.unaccounted),
                    count(&found.duplicated),
                    count(&found.recovered)
                ],
                [
                    put.saturating_sub(taken),
                    taken.saturating_sub(tried),
                    taken.min(tried).saturating_sub(put)
                ],
                "{value} in {history:#?}"
            );
        }
        let is_invalid = has_unexpected || missing > ops(&history, "dequeue", &[Outcome::Info]).len();
        assert_eq!(
            found.check.verdict == Verdict::Invalid,
            is_invalid,
            "{history:#?}"
        );
        is_invalid
    });
}

#[test]
fn registers_end_with_a_value_that_no_node_overwrote() {
    compare(|seed| {
        let history = random(seed, 2, register_op);
        let (writes, done, reads) = (
            ops(&history, "write", MAYBE),
            ops(&history, "write", OK),
            ops(&history, "read", OK),
        );
        let is_invented = |read: &Operation<'_>| {
            !read.output.is_null()
                && !writes
                    .iter()
                    .any(|it| it.input == read.output && it.invoked.position < end(read))
        };
        let is_followed = |op: &Operation<'_>| {
            op.outcome == Outcome::Ok
                && done
                    .iter()
                    .any(|it| it.node == op.node && end(op) < it.invoked.position)
        };
        let is_overwritten = |value: &Value| {
            let writers: Vec<_> = writes.iter().filter(|it| it.input == value).collect();
            let was_seen =
                writers.len() == 1 && reads.iter().any(|read| read.output == value && is_followed(read));
            !done.is_empty() && (was_seen || writers.into_iter().all(is_followed))
        };
        let finals: BTreeSet<&Value> = reads.iter().filter(is_final).map(|read| read.output).collect();
        let is_invalid =
            reads.iter().any(is_invented) || finals.len() > 1 || finals.into_iter().any(is_overwritten);
        assert_eq!(
            check("eventual-register", &history).verdict == Verdict::Invalid,
            is_invalid,
            "{history:#?}"
        );
        is_invalid
    });
}

/// Without a final phase, nothing is assumed of operations of unknown outcome. So the weaker check must allow all that the
/// stronger one does.
#[test]
fn what_is_linearizable_is_not_invalid() {
    let with_removals = |rng: &mut ChaCha8Rng, written: &[i64], _| match set_op(rng, written, false) {
        ("add", element, _) if rng.random_bool(0.4) => ("remove", element, Value::Null),
        other => other,
    };
    let list_op = |rng: &mut ChaCha8Rng, written: &[i64], _| match set_op(rng, written, false) {
        ("add", item, _) => ("append", item, Value::Null),
        _ => {
            let items = written.iter().filter(|_| rng.random_bool(0.9));
            (
                "read",
                Value::Null,
                Value::List(items.map(|&it| it.into()).collect()),
            )
        }
    };
    let mut linearizable = 0;
    for seed in 0..histories(400) {
        for (strong, weak, history) in [
            ("set", "eventual-set", random(seed, 0, set_op)),
            ("set", "eventual-set", random(seed, 0, with_removals)),
            ("list", "eventual-list", random(seed, 0, list_op)),
            ("counter", "eventual-counter", random(seed, 0, counter_op)),
            ("bag", "eventual-queue", random(seed, 0, queue_op)),
            ("register", "eventual-register", random(seed, 0, register_op)),
        ] {
            let analysis = check(weak, &history);
            if check(strong, &history).verdict == Verdict::Valid {
                linearizable += 1;
                assert_ne!(analysis.verdict, Verdict::Invalid, "{analysis}\n{history:#?}");
            }
        }
    }
    assert!(linearizable > histories(400), "only {linearizable}");
}
