//! Long histories with timeouts on objects that a search of the whole key can't decide. The budgets are in configurations.

use partita_history::{Call, History, Value};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::model_generator::{self, Shape};
use super::monitors::{Tally, compare};
use crate::specification::{Model, Options};
use crate::{Verdict, check_with_witness, verify};

const OPERATIONS: u64 = 4_000;

/// About `open` operations are open at a time, and one in `every` times out. `act` makes each take effect.
fn verdict(
    model: &str,
    (open, every): (u64, u64),
    mut act: impl FnMut(&mut ChaCha8Rng, u64) -> (&'static str, Value, Value),
) -> Verdict {
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    let calls = (1..=OPERATIONS).map(|number| {
        let (f, argument, result) = act(&mut rng, number);
        let now = 10 * (open + number);
        let call = Call::new(
            number,
            now - rng.random_range(1..10 * open)..now + rng.random_range(1..10 * open),
            f,
            argument,
        );
        if number % every == 7 {
            call.unknown()
        } else {
            call.returned(result)
        }
    });
    let history = History::from_calls(calls.collect::<Vec<_>>()).unwrap();
    let options = Options {
        configurations_max: 50 * OPERATIONS,
        ..Options::default()
    };
    let model = Model::by_name(model).unwrap();
    let (analysis, witnesses) = check_with_witness(&history, model, &options, &|| false).unwrap();
    if analysis.verdict == Verdict::Valid {
        assert_eq!(verify(&history, model, &options, &witnesses), Ok(()));
    }
    analysis.verdict
}

#[test]
fn a_tagged_register_is_decided_with_or_without_a_stale_read() {
    for (stale_at, expected) in [(0, Verdict::Valid), (OPERATIONS - 10, Verdict::Invalid)] {
        let mut past = vec![Value::Null];
        let found = verdict("tagged-register", (8, 50), |rng, number| {
            let (now, tag) = (past[past.len() - 1].clone(), Value::Str(format!("t{number}")));
            let (kind, value) = (rng.random_range(0..4), Value::Int(number as i64));
            if number == stale_at || kind < 2 {
                let read = if number == stale_at {
                    past[past.len() - 100].clone()
                } else {
                    now
                };
                return ("read", Value::Null, read);
            }
            past.push(Value::pair(tag.clone(), value.clone()));
            match now.as_pair().filter(|_| kind == 2) {
                Some((expected, _)) => ("cas", Value::pair(expected.clone(), value), tag),
                None => ("write", value, tag),
            }
        });
        assert_eq!(found, expected);
    }
}

#[test]
fn a_register_with_repeated_values_and_many_clients_is_decided_by_guessing_sources() {
    let mut held = Value::Null;
    let found = verdict("cas-register", (70, 50), |rng, number| {
        let (before, new) = (held.clone(), Value::Int(rng.random_range(0..50)));
        if rng.random_bool(0.5) {
            return ("read", Value::Null, before);
        }
        held = new.clone();
        match number % 40 {
            0 => ("cas", Value::pair(before, new), Value::Null),
            _ => ("write", new, Value::Null),
        }
    });
    assert_eq!(found, Verdict::Valid);
}

/// More enqueues time out than the search has slots, and most of them never happen.
#[test]
fn a_queue_with_repeated_items_and_many_timeouts_is_decided() {
    let mut queue = std::collections::VecDeque::new();
    let found = verdict("fifo-queue", (8, 10), |rng, number| {
        let happens = number % 10 != 7 || rng.random_bool(0.3);
        if rng.random_bool(0.5) {
            let taken = happens.then(|| queue.pop_front()).flatten();
            return ("dequeue", Value::Null, taken.unwrap_or_default());
        }
        let item = Value::Int(rng.random_range(0..5));
        queue.extend(happens.then(|| item.clone()));
        ("enqueue", item, Value::Null)
    });
    assert_eq!(found, Verdict::Valid);
}

#[test]
fn a_token_that_comes_again_after_many_timeouts_is_shown_by_two_holders() {
    let mut calls = Vec::new();
    for token in 1..=2_000 {
        let (now, given) = (10 * token, if token == 1_500 { 1_470 } else { token as i64 });
        let acquire = Call::new(token, now..now + 1, "acquire", Value::Null);
        calls.push(if token % 7 == 3 {
            acquire.unknown()
        } else {
            acquire.returned(given)
        });
        calls.push(Call::new(0, now + 2..now + 3, "release", given));
    }
    let (history, model) = (
        History::from_calls(calls).unwrap(),
        Model::by_name("fenced-lock").unwrap(),
    );
    let analysis = crate::check(&history, model, &Options::default(), &|| false).unwrap();
    let anomaly = &analysis.anomalies[0];
    assert!(
        anomaly.name.starts_with("fencing token") && anomaly.confirmed,
        "{anomaly:?}"
    );
    assert_eq!(anomaly.operations.len(), 3);
}

#[test]
fn the_elements_of_a_set_are_searched_apart() {
    let mut has = [false; 20];
    let found = verdict("set", (8, 50), |rng, _| {
        let element = rng.random_range(0..has.len());
        let f = ["contains", "add", "remove"][rng.random_range(0..3)];
        let result = if f == "contains" {
            Value::Bool(has[element])
        } else {
            Value::Null
        };
        has[element] = f == "add" || f == "contains" && has[element];
        (f, Value::Int(element as i64 + 2), result)
    });
    assert_eq!(found, Verdict::Valid);
}

#[test]
fn tagged_registers_are_judged_as_by_the_oracle() {
    let (model, options) = (Model::by_name("tagged-register").unwrap(), Options::default());
    let mut tally = Tally::default();
    for seed in 0..super::histories(super::ENOUGH) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let shape = Shape {
            operations: rng.random_range(2..8),
            clients: rng.random_range(1..5),
            crashed: 15,
            wrong: 20,
        };
        let history =
            model_generator::history(&mut rng, model.name, &*(model.specification)(&options), shape);
        if let Err(message) = compare(&history, model, &options, seed % 4 == 0, &mut tally) {
            panic!("seed {seed}: {message}\n{history:#?}");
        }
    }
    assert!(tally.passed > 0 && tally.searched > 0, "{tally:?}");
}
