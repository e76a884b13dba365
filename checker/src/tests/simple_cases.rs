//! Small, simple histories that users try first. Each must get a verdict.

use partita_history::{Event, EventType, History, Value};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::model_generator::event;
use crate::specification::{Engine, Model, Options};
use crate::verdict::{Analysis, Anomaly, Verdict};
use crate::{check_with_witness, verify};
use EventType::{Info, Invoke, Ok as Done};

/// Few enough for an answer at once, whatever a configuration costs.
const AT_ONCE: u64 = 50_000;

fn check(model: &str, events: Vec<Event>) -> Analysis {
    let history = History::from_events(events).unwrap();
    let model = Model::by_name(model).unwrap();
    let options = Options {
        configurations_max: 20 * AT_ONCE,
        ..Options::default()
    };
    let (analysis, witnesses) = check_with_witness(&history, model, &options, &|| false).unwrap();
    if analysis.verdict == Verdict::Valid {
        verify(&history, model, &options, &witnesses).unwrap();
    }
    let visited: u64 = analysis.keys.iter().map(|key| key.configurations).sum();
    assert!(visited < AT_ONCE, "{}: {visited} configurations", analysis.model);
    analysis
}

/// A change at a time by each of many clients, the first two doing the same, and then one operation after the other.
fn concurrent(
    clients: u64,
    f: &str,
    input: impl Fn(u64) -> Value,
    then: &[(&str, Value, Value)],
) -> Vec<Event> {
    let value = |client: u64| input(client.max(1));
    let mut events: Vec<Event> = (0..clients).map(|p| event(p, Invoke, f, value(p))).collect();
    events.extend((0..clients).map(|p| event(p, Done, f, Value::Null)));
    for (f, input, output) in then {
        events.push(event(99, Invoke, f, input.clone()));
        events.push(event(99, Done, f, output.clone()));
    }
    events
}

fn number(client: u64) -> Value {
    Value::Int(client as i64)
}

fn list(values: &[i64]) -> Value {
    Value::List(values.iter().map(|&value| Value::Int(value)).collect())
}

/// The one anomaly of a history in which all is said by a few operations.
fn told(model: &str, events: Vec<Event>) -> Anomaly {
    let mut analysis = check(model, events);
    assert_eq!(analysis.verdict, Verdict::Invalid, "{model}: {}", analysis.reason);
    let anomaly = analysis.anomalies.remove(0);
    assert!(anomaly.confirmed && anomaly.minimal, "{model}: {anomaly:?}");
    anomaly
}

#[test]
fn what_nobody_wrote_is_found_at_once_whatever_is_open() {
    let text = |client: u64| Value::Str(format!("{client}."));
    let pair = |client: u64| Value::List(vec![Value::pair("x".into(), number(client))]);
    let none = Value::Null;
    type Case<'a> = (
        &'a str,
        &'a str,
        &'a dyn Fn(u64) -> Value,
        &'a str,
        Value,
        Value,
        &'a str,
    );
    let cases: &[Case<'_>] = &[
        (
            "kv",
            "append",
            &text,
            "read",
            none.clone(),
            "zz".into(),
            "read from nowhere",
        ),
        (
            "kv",
            "write",
            &text,
            "read",
            none.clone(),
            "zz".into(),
            "read from nowhere",
        ),
        (
            "register",
            "write",
            &number,
            "read",
            none.clone(),
            99.into(),
            "read from nowhere",
        ),
        (
            "multi-register",
            "write",
            &pair,
            "read",
            none.clone(),
            pair(99),
            "read from nowhere",
        ),
        (
            "list",
            "append",
            &number,
            "read",
            none.clone(),
            list(&[99]),
            "phantom item",
        ),
        (
            "append-log",
            "append",
            &number,
            "read",
            0.into(),
            99.into(),
            "phantom item",
        ),
        (
            "fifo-queue",
            "enqueue",
            &number,
            "dequeue",
            none.clone(),
            99.into(),
            "phantom item",
        ),
        (
            "fifo-queue",
            "enqueue",
            &number,
            "peek",
            none.clone(),
            99.into(),
            "phantom item",
        ),
        (
            "bag",
            "enqueue",
            &number,
            "dequeue",
            none.clone(),
            99.into(),
            "phantom item",
        ),
        (
            "stack",
            "push",
            &number,
            "pop",
            none.clone(),
            99.into(),
            "phantom item",
        ),
        (
            "priority-queue",
            "insert",
            &number,
            "poll",
            none.clone(),
            99.into(),
            "phantom item",
        ),
        (
            "set",
            "add",
            &number,
            "read",
            none.clone(),
            list(&[99]),
            "phantom element",
        ),
        (
            "grow-only-set",
            "add",
            &number,
            "read",
            none.clone(),
            list(&[99]),
            "phantom element",
        ),
    ];
    // A read of a whole set has all that was added, too.
    let all: Vec<i64> = (1..12).chain([99]).collect();
    for (model, f, input, reads, asked, found, name) in cases {
        let found = match model.ends_with("set") {
            true => &list(&all),
            false => found,
        };
        // Of a read of a whole set, all additions of what it saw belong to the story.
        let (clients, needed) = match model.ends_with("set") {
            true => (12, 13),
            false => (24, 1),
        };
        let anomaly = told(
            model,
            concurrent(clients, f, input, &[(*reads, asked.clone(), found.clone())]),
        );
        assert_eq!(anomaly.operations.len(), needed, "{model}: {anomaly:?}");
        assert_eq!(anomaly.name, *name, "{model}: {}", anomaly.story);
    }
}

#[test]
fn what_is_taken_too_often_or_lost_is_found_at_once_whatever_is_open() {
    let null = || Value::Null;
    for (model, put, take) in [
        ("fifo-queue", "enqueue", "dequeue"),
        ("bag", "enqueue", "dequeue"),
        ("stack", "push", "pop"),
        ("priority-queue", "insert", "poll"),
    ] {
        // Two of the clients put in the same. Of a priority queue it has to be the largest: to take a smaller one is a violation
        // before that, which only a search finds.
        let item = |client: u64| match model {
            "priority-queue" => Value::Int(100 - client as i64),
            _ => number(client),
        };
        let thrice = [1, 1, 1].map(|client| (take, null(), item(client)));
        let anomaly = told(model, concurrent(24, put, item, &thrice));
        assert!(anomaly.operations.len() <= 5, "{model}: {anomaly:?}");
        let anomaly = told(model, concurrent(24, put, number, &[(take, null(), null())]));
        assert!(anomaly.operations.len() <= 2, "{model}: {anomaly:?}");
        assert_eq!(anomaly.name, "lost item", "{model}");
    }
    let text = |client: u64| Value::Str(format!("{client}."));
    let anomaly = told(
        "kv",
        concurrent(12, "append", text, &[("read", null(), "1.2.2.".into())]),
    );
    assert_eq!(anomaly.name, "duplicate append", "{}", anomaly.story);
    let anomaly = told(
        "kv",
        concurrent(12, "append", text, &[("read", null(), "1.2.1.".into())]),
    );
    assert_eq!(anomaly.name, "lost write", "{}", anomaly.story);
}

/// Clients that put in and take out; some of the items are equal.
fn queue(operations: usize, clients: u64, values: i64, seed: u64) -> Vec<Event> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut contents = std::collections::VecDeque::new();
    let mut open: Vec<Option<(&str, Value, Option<Value>)>> = vec![None; clients as usize];
    let mut events = Vec::new();
    while events.len() < 2 * operations {
        let process = rng.random_range(0..clients);
        let slot = &mut open[process as usize];
        match slot.take() {
            None => {
                let (f, value) = match rng.random_range(0..2) {
                    0 => ("enqueue", Value::Int(rng.random_range(0..values))),
                    _ => ("dequeue", Value::Null),
                };
                events.push(event(process, Invoke, f, value.clone()));
                *slot = Some((f, value, None));
            }
            Some((f, value, None)) => {
                let result = match f {
                    "enqueue" => {
                        contents.push_back(value.clone());
                        value.clone()
                    }
                    _ => contents.pop_front().unwrap_or_default(),
                };
                *slot = Some((f, value, Some(result)));
            }
            Some((f, _, Some(result))) => events.push(event(process, Done, f, result)),
        }
    }
    events
}

#[test]
fn queues_of_equal_items_are_judged() {
    for seed in 0..40 {
        for values in [3, 30, 2_000] {
            let analysis = check("fifo-queue", queue(1_000, 10, values, seed));
            assert_eq!(
                analysis.verdict,
                Verdict::Valid,
                "seed {seed}, {values} values: {}",
                analysis.reason
            );
        }
    }
}

/// A timed-out write that nobody saw changes nothing, and does not make the search try it everywhere.
#[test]
fn timed_out_writes_that_nobody_saw_are_left_out() {
    for (model, wraps) in [("multi-register", true), ("register", false), ("kv", false)] {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        let value = |number: i64| match (wraps, model) {
            (true, _) => Value::List(vec![Value::pair((number % 10).into(), number.into())]),
            (_, "kv") => Value::Str(format!("{number}.")),
            _ => number.into(),
        };
        let (mut events, mut state) = (Vec::new(), None);
        for number in 0..400 {
            if number % 20 == 0 {
                events.push(event(
                    1_000 + number as u64,
                    Invoke,
                    "write",
                    value(10_000 + number),
                ));
                events.push(event(1_000 + number as u64, Info, "write", Value::Null));
            }
            // Two at a time, and a read of one of them.
            let (first, second) = (value(2 * number), value(2 * number + 1));
            for (process, value) in [(0, &first), (1, &second)] {
                events.push(event(process, Invoke, "write", value.clone()));
            }
            for (process, value) in [(0, &first), (1, &second)] {
                events.push(event(process, Done, "write", value.clone()));
            }
            let seen = [first, second][rng.random_range(0..2)].clone();
            events.push(event(2, Invoke, "read", Value::Null));
            events.push(event(2, Done, "read", seen.clone()));
            state = Some(seen);
        }
        assert!(state.is_some());
        let options = Options {
            engine: Engine::Search,
            configurations_max: AT_ONCE,
            ..Options::default()
        };
        let history = History::from_events(events).unwrap();
        let analysis = crate::check(&history, Model::by_name(model).unwrap(), &options, &|| false).unwrap();
        assert_eq!(analysis.verdict, Verdict::Valid, "{model}: {}", analysis.reason);
    }
}

/// What no order gives, in a way that only a search through all of them can tell.
fn hard(key: i64) -> Vec<Event> {
    // One amount is negative, since a count that only rises is pruned.
    let amount = |client: u64| {
        Value::Int(if client == 7 {
            -10_000
        } else {
            2 * client as i64 + 1
        })
    };
    let mut events = concurrent(40, "add", amount, &[("read", Value::Null, 4.into())]);
    // The read ends while all additions are open.
    events[40..].rotate_right(2);
    events.into_iter().map(|event| on(key, event)).collect()
}

fn on(key: i64, event: Event) -> Event {
    match event {
        Event::Op(mut operation) => {
            operation.key = Some(key.into());
            operation.process += 1_000 * key as u64;
            Event::Op(operation)
        }
        other => other,
    }
}

#[test]
fn a_hard_key_starves_no_other() {
    // The hard ones have the most operations, so they come first.
    let mut events = [hard(1), hard(2), hard(3)].concat();
    for key in 4..8 {
        let count = [("read", Value::Null, if key == 7 { 0.into() } else { 3.into() })];
        let added = concurrent(3, "add", |_| 1.into(), &count);
        events.extend(added.into_iter().map(|event| on(key, event)));
    }
    let history = History::from_events(events).unwrap();
    let asked = std::sync::atomic::AtomicU64::new(0);
    // It is asked every thousand steps: so long that all easy keys were looked at, and far too short for a hard one.
    let stop = || asked.fetch_add(1, std::sync::atomic::Ordering::Relaxed) > 1_000;
    let options = Options {
        engine: Engine::Search,
        ..Options::default()
    };
    let analysis = crate::check(&history, Model::by_name("counter").unwrap(), &options, &stop).unwrap();
    let verdicts: Vec<Verdict> = analysis.keys.iter().map(|key| key.verdict).collect();
    use Verdict::{Invalid, Unknown, Valid};
    assert_eq!(
        verdicts,
        [Unknown, Unknown, Unknown, Valid, Valid, Valid, Invalid]
    );
    assert!(
        analysis
            .reason
            .ends_with("Not fully checked: key 1, key 2 and key 3."),
        "{}",
        analysis.reason
    );
}
