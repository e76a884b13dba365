//! Sweeps and level checks against the oracle: every witness is verified, every core is judged by the oracle.

use partita_history::{EventType, Value};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::custom_generator::{Speech, history};
use super::differential::{UNLIMITED, is_linearizable};
use super::monitors::{self, Tally};
use crate::engine::Object;
use crate::engine::one_key::{self, KeyOutcome};
use crate::monitor::MonitorResult;
use crate::monitor::sweep::{NEVER, Operation, Order};
use crate::registry::OnlineEngine;
use crate::specification::{FailMeaning, Model, OpClass, Options};
use crate::subhistory::Entry;
use crate::{Witness, verify};

/// Judges random histories as the oracle does, all but a few percent.
fn fuzz(speech: &Speech, first_seed: u64, searched_percent: u32) {
    let model = Model::by_name(speech.model).unwrap();
    let seeds = first_seed..first_seed + super::histories(super::ENOUGH);
    let mut tally = Tally::default();
    for seed in seeds.clone() {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let options = Options {
            initial: (speech.initial)(&mut rng),
            fail: speech.fail,
            ..Options::default()
        };
        let specification = (model.specification)(&options);
        let shape = (
            // Long ones take the oracle long.
            rng.random_range(1..if seed % 16 == 0 { 12 } else { 8 }),
            [0, 10, 30][rng.random_range(0..3)],
            [0, 5, 10, 100][rng.random_range(0..4)],
        );
        let history = history(&mut rng, speech, &*specification, shape);
        let object = monitors::object(&history, &*specification);
        let finding = object.monitor.as_ref().unwrap().judge(&object.entries);
        if matches!(finding, MonitorResult::NotApplicable(_)) {
            tally.searched += 1;
            continue;
        }
        if matches!(finding, MonitorResult::Fail(_)) {
            blames_the_right_ones(&object, seed);
        }
        streamed(&object, model, &options);
        if let Err(message) = monitors::compare(&history, model, &options, seed % 32 == 0, &mut tally) {
            panic!(
                "{}, seed {seed}: {message}\n{options:?}\n{:#?}",
                model.name, history
            );
        }
    }
    let all = (seeds.end - seeds.start) as u32;
    let judged = all - tally.searched;
    assert!(tally.passed.min(tally.failed) > judged / 10, "{tally:?}");
    assert!(
        u64::from(tally.searched) * 100 <= u64::from(all) * u64::from(searched_percent),
        "{tally:?}"
    );
}

/// What was seen by one operation alone is no violation in the core if it is none in the whole: otherwise the core
/// would leave out what explains it. (Both up to the first violation, as they are explained.)
fn blames_the_right_ones(object: &Object<'_>, seed: u64) {
    let KeyOutcome::Violated(violation) = one_key::judge(object, UNLIMITED).outcome else {
        panic!("seed {seed}: it was a violation");
    };
    let whole = one_key::prefix(object, violation.position);
    let Some(MonitorResult::Fail(core)) = object.monitor.as_ref().map(|monitor| monitor.judge(&whole)) else {
        return;
    };
    let core: Vec<Entry> = core.iter().map(|&i| whole[i as usize]).collect();
    let is_observer = |entry: &Entry| object.classes.is_observer(entry.class);
    let seen = whole
        .iter()
        .map(Some)
        .filter(|entry| entry.is_some_and(is_observer));
    for observer in seen.chain([None]) {
        let with = |entries: &[Entry]| -> Vec<Entry> {
            let is_in = |entry: &&Entry| !is_observer(entry) || Some(*entry) == observer;
            entries.iter().filter(is_in).copied().collect()
        };
        let (core, whole) = (with(&core), with(&whole));
        assert!(
            is_linearizable(object, &core) || !is_linearizable(object, &whole),
            "seed {seed}: {core:?}\n{:#?}",
            object.history
        );
    }
}

/// Checks that a sweep which follows a run gives the same verdict as afterwards, at the same return.
fn streamed(object: &Object<'_>, model: &Model, options: &Options) {
    let OnlineEngine::Sweep(make) = super::registration(object.specification).online else {
        return;
    };
    let mut stream = make(object.specification);
    let operations: Vec<Operation<&OpClass>> = (0..)
        .zip(&object.entries)
        .map(|(index, entry)| Operation {
            index,
            step: object.classes.get(entry.class),
            invoked: entry.invoked,
            deadline: entry.deadline.unwrap_or(NEVER),
        })
        .collect();
    let (mut order, mut witness, mut violation) = (Order::default(), Vec::new(), None);
    for now in 0..object.history.len() as u32 * 2 {
        let mut events = operations
            .iter()
            .filter(|op| op.invoked == now || op.deadline == now);
        let Some(operation) = events.next() else { continue };
        if operation.invoked == now {
            if stream.begin(operation, &mut order).is_err() {
                return;
            }
        } else if stream.end(operation, &mut order).is_err() {
            violation = Some(now);
            break;
        }
        witness.extend(order.drain().map(|index| object.entries[index as usize].id));
    }
    match one_key::judge(object, UNLIMITED).outcome {
        KeyOutcome::Violated(found) => assert!(
            violation == Some(found.position)
                || stream.doubt().is_some() && violation.is_none_or(|at| at > found.position),
            "{violation:?} {found:?}, {options:?} {:#?}",
            object.history
        ),
        _ => {
            assert_eq!(violation, None, "{options:?} {:#?}", object.history);
            if stream.doubt().is_none() {
                let witness = Witness {
                    key: None,
                    order: witness,
                };
                verify(object.history, model, options, &[witness]).unwrap();
            }
        }
    }
}

fn nothing(_: &mut ChaCha8Rng, _: &str) -> Value {
    Value::Null
}

/// Granted, or now and then refused.
fn granted(rng: &mut ChaCha8Rng, _: &str, input: &Value, _: &Value) -> (EventType, Value) {
    let kind = match rng.random_range(0..4) {
        0 => EventType::Fail,
        _ => EventType::Ok,
    };
    (kind, input.clone())
}

const MUTEX: Speech = Speech {
    model: "mutex",
    functions: &["acquire", "release"],
    initial: |rng| [Value::Null, "held".into()].choose(rng).unwrap().clone(),
    input: nothing,
    answer: granted,
    fail: FailMeaning::Dropped,
    clients: 5,
};

#[test]
fn mutexes_are_judged_as_by_the_oracle() {
    fuzz(&MUTEX, 0, 0);
    let observed = Speech {
        fail: FailMeaning::Observed,
        ..MUTEX
    };
    fuzz(&observed, 100_000, 0);
}

const SEMAPHORE: Speech = Speech {
    model: "semaphore",
    initial: |rng| rng.random_range(0..4).into(),
    ..MUTEX
};

#[test]
fn semaphores_are_judged_as_by_the_oracle() {
    fuzz(&SEMAPHORE, 0, 0);
    let observed = Speech {
        fail: FailMeaning::Observed,
        input: |rng, _| {
            [Value::Null, 1.into(), 1.into(), 2.into()]
                .choose(rng)
                .unwrap()
                .clone()
        },
        answer: |rng, f, input, state| match input {
            Value::Int(2) => (EventType::Fail, input.clone()),
            _ => granted(rng, f, input, state),
        },
        ..SEMAPHORE
    };
    fuzz(&observed, 100_000, 40);
}

const OWNED_MUTEX: Speech = Speech {
    model: "owned-mutex",
    initial: |rng| [Value::Null, Value::Null, 1.into()].choose(rng).unwrap().clone(),
    input: |rng, _| {
        [Value::Null, Value::Null, 0.into(), 1.into()]
            .choose(rng)
            .unwrap()
            .clone()
    },
    ..MUTEX
};

#[test]
fn owned_mutexes_are_judged_as_by_the_oracle() {
    fuzz(&OWNED_MUTEX, 0, 20);
    let observed = Speech {
        fail: FailMeaning::Observed,
        ..OWNED_MUTEX
    };
    fuzz(&observed, 100_000, 40);
}

fn element(rng: &mut ChaCha8Rng) -> Value {
    [1, 1, 1, 2, 3]
        .choose(rng)
        .map(|&element: &i64| element.into())
        .unwrap()
}

const SET: Speech = Speech {
    model: "set",
    functions: &["add", "add", "remove", "contains"],
    initial: |rng| {
        [Value::Null, Value::List(vec![1.into()])]
            .choose(rng)
            .unwrap()
            .clone()
    },
    input: |rng, _| element(rng),
    answer: |rng, f, input, _| {
        let told = Value::Int(rng.random_range(0..2));
        let output = match f {
            "contains" => told,
            _ => Value::pair(input.clone(), told),
        };
        (EventType::Ok, output)
    },
    fail: FailMeaning::Dropped,
    clients: 5,
};

#[test]
fn sets_are_judged_as_by_the_oracle() {
    fuzz(&SET, 0, 0);
}

/// One operation in `unknown` does not tell what it did.
fn some_known(
    unknown: u32,
    rng: &mut ChaCha8Rng,
    f: &str,
    input: &Value,
    state: &Value,
) -> (EventType, Value) {
    match f {
        "add" | "remove" if rng.random_range(0..unknown) == 0 => (EventType::Ok, input.clone()),
        _ => (SET.answer)(rng, f, input, state),
    }
}

#[test]
fn sets_with_unknown_results_are_judged_as_by_the_oracle() {
    let some = Speech {
        answer: |rng, f, input, state| some_known(3, rng, f, input, state),
        ..SET
    };
    fuzz(&some, 150_000, 0);
    let all = Speech {
        functions: &["add", "remove", "contains", "contains"],
        answer: |rng, f, input, state| some_known(1, rng, f, input, state),
        ..SET
    };
    fuzz(&all, 200_000, 0);
    let added = Speech {
        functions: &["add", "add", "contains"],
        ..some
    };
    fuzz(&added, 250_000, 0);
}

fn elements(state: &Value) -> Vec<Value> {
    match state {
        Value::List(items) => items.clone(),
        _ => Vec::new(),
    }
}

/// What is there, or, now and then, one more or one less.
fn read_all(rng: &mut ChaCha8Rng, f: &str, input: &Value, state: &Value) -> (EventType, Value) {
    if f != "read" {
        return (EventType::Ok, input.clone());
    }
    let mut items = elements(state);
    match rng.random_range(0..4) {
        0 => {
            items.pop();
        }
        1 => items.insert(rng.random_range(0..=items.len()), element(rng)),
        _ => {}
    }
    (EventType::Ok, Value::List(items))
}

#[test]
fn sets_that_are_read_as_a_whole_are_judged_as_by_the_oracle() {
    let with_reads = Speech {
        functions: &["add", "remove", "contains", "read"],
        answer: |rng, f, input, state| match f {
            "read" => read_all(rng, f, input, state),
            _ => some_known(3, rng, f, input, state),
        },
        ..SET
    };
    let model = Model::by_name("set").unwrap();
    let (mut failed, mut tally) = (0u64, Tally::default());
    for seed in 0..super::histories(super::ENOUGH) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let options = Options::default();
        let specification = (model.specification)(&options);
        let history = history(&mut rng, &with_reads, &*specification, (10, 10, 10));
        let object = monitors::object(&history, &*specification);
        if let MonitorResult::Fail(_) = object.monitor.as_ref().unwrap().judge(&object.entries) {
            failed += 1;
            monitors::compare(&history, model, &options, seed % 4 == 0, &mut tally)
                .unwrap_or_else(|message| panic!("seed {seed}: {message}\n{:#?}", history));
        }
    }
    assert!(failed > super::histories(super::ENOUGH) / 10, "{failed}");
    let only_added = Speech {
        functions: &["add", "add", "read"],
        answer: read_all,
        ..SET
    };
    fuzz(&only_added, 300_000, 0);
}

#[test]
fn grow_only_sets_are_judged_as_by_the_oracle() {
    let speech = Speech {
        model: "grow-only-set",
        functions: &["add", "add", "read"],
        input: |rng, _| Value::Int(rng.random_range(1..8)),
        answer: read_all,
        ..SET
    };
    fuzz(&speech, 0, 0);
}

/// No two of the inputs of a history are equal, or so it is hoped.
fn mostly_unique(rng: &mut ChaCha8Rng, _: &str) -> Value {
    Value::Int(rng.random_range(0..1_000))
}

fn read_list(rng: &mut ChaCha8Rng, f: &str, input: &Value, state: &Value) -> (EventType, Value) {
    let mut items = elements(state);
    match (f, rng.random_range(0..4)) {
        ("read", 0) => {
            items.pop();
        }
        ("read", 1) if items.len() > 1 => items.swap(0, 1),
        ("read", _) => {}
        _ => return (EventType::Ok, input.clone()),
    }
    (EventType::Ok, Value::List(items))
}

#[test]
fn lists_are_judged_as_by_the_oracle() {
    let speech = Speech {
        model: "list",
        functions: &["append", "read"],
        initial: |rng| {
            let some = Value::List(vec![5_000.into(), 5_000.into()]);
            [Value::Null, some].choose(rng).unwrap().clone()
        },
        input: mostly_unique,
        answer: read_list,
        ..SET
    };
    fuzz(&speech, 0, 5);
}

const COUNTER: Speech = Speech {
    model: "counter",
    functions: &["increment", "increment", "read"],
    initial: |rng| {
        [Value::Null, 3.into(), Value::Int(-2)]
            .choose(rng)
            .unwrap()
            .clone()
    },
    input: nothing,
    answer: count,
    fail: FailMeaning::Dropped,
    clients: 5,
};

/// The count, or nearly so.
fn near(rng: &mut ChaCha8Rng, state: &Value) -> Value {
    match state {
        Value::Int(count) => Value::Int(count + rng.random_range(-1..3)),
        _ => Value::Null,
    }
}

fn count(rng: &mut ChaCha8Rng, f: &str, input: &Value, state: &Value) -> (EventType, Value) {
    match f {
        "read" => (EventType::Ok, near(rng, state)),
        _ => (EventType::Ok, input.clone()),
    }
}

#[test]
fn counters_are_judged_as_by_the_oracle() {
    fuzz(&COUNTER, 0, 0);
}

#[test]
fn increments_that_tell_the_count_are_judged_as_by_the_oracle() {
    let telling = Speech {
        answer: |rng, _, _, state| (EventType::Ok, near(rng, state)),
        ..COUNTER
    };
    // In seed 1,888,096 the increment that tells the first count begins too late for a read of the second, and
    // another read misses it.
    fuzz(&telling, 1_888_000, 0);
}

#[test]
fn logs_are_judged_as_by_the_oracle() {
    let speech = Speech {
        model: "append-log",
        functions: &["append", "append", "read"],
        initial: |rng| {
            let some = Value::List(vec![5_000.into()]);
            [Value::Null, some].choose(rng).unwrap().clone()
        },
        input: |rng, f| match f {
            "read" => Value::Int(rng.random_range(-1..4)),
            _ => mostly_unique(rng, f),
        },
        answer: |rng, f, _, state| {
            let items = elements(state);
            let told = match f {
                "read" => items
                    .choose(rng)
                    .cloned()
                    .filter(|_| rng.random_range(0..5) > 0)
                    .unwrap_or_default(),
                _ => Value::Int(items.len() as i64 + [0, 0, 0, 1, -1].choose(rng).unwrap()),
            };
            (EventType::Ok, told)
        },
        ..SET
    };
    fuzz(&speech, 0, 1);
}

fn version(rng: &mut ChaCha8Rng, f: &str, input: &Value, state: &Value) -> (EventType, Value) {
    let (Some((Value::Int(version), _)), other) = (state.as_pair(), near(rng, &Value::Int(0))) else {
        return (EventType::Ok, Value::Null);
    };
    let is_near = rng.random_range(0..4) > 0;
    match f {
        "read" if is_near => (EventType::Ok, state.clone()),
        "read" => (
            EventType::Ok,
            Value::pair(near(rng, &Value::Int(*version)), other),
        ),
        "cas" if rng.random_range(0..3) == 0 => (EventType::Fail, input.clone()),
        "cas" if is_near => (EventType::Ok, input.clone()),
        _ => (
            EventType::Ok,
            Value::Int(version + [1, 1, 1, 0, 2].choose(rng).unwrap()),
        ),
    }
}

#[test]
fn versions_are_judged_as_by_the_oracle() {
    let speech = Speech {
        model: "versioned-register",
        functions: &["read", "read", "write", "write", "cas"],
        initial: |rng| {
            [Value::Null, Value::pair(2.into(), 9.into())]
                .choose(rng)
                .unwrap()
                .clone()
        },
        input: |rng, f| match f {
            "read" => Value::Null,
            "write" => mostly_unique(rng, f),
            _ => Value::pair(Value::Int(rng.random_range(0..4)), mostly_unique(rng, f)),
        },
        answer: version,
        ..SET
    };
    fuzz(&speech, 0, 1);
    let observed = Speech {
        fail: FailMeaning::Observed,
        ..speech
    };
    fuzz(&observed, 150_000, 10);
}
