//! Budgets hold: memory by a counting allocator, and a request to stop is obeyed.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use partita_checker::{Analysis, Engine, Model, Options, Verdict, check};
use partita_history::{Event, EventType, History, OpEvent, Value};
use peak_alloc::PeakAlloc;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::json;

#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

const MIB: u64 = 1 << 20;

/// What the allocator counts must be of one test at a time.
static ALONE: Mutex<()> = Mutex::new(());

fn event(process: u64, kind: EventType, f: &str, value: impl Into<Value>) -> Event {
    Event::Op(OpEvent {
        index: 0,
        time: 0,
        process,
        kind,
        f: f.to_owned(),
        key: None,
        value: value.into(),
        observed: None,
        node: None,
        error: None,
    })
}

/// Additions of different amounts, all open at the same time, and then a read of a count that no subset gives: the
/// search has to go through all subsets before it knows. (The amounts have no common divisor: that would tell.)
fn additions(count: u64, ending: EventType) -> History {
    let amount = |process| 2 * process as i64 + 3;
    let mut events: Vec<Event> = (0..count)
        .map(|process| event(process, EventType::Invoke, "add", amount(process)))
        .collect();
    let end = |process| event(process, ending, "add", amount(process));
    let reader = count;
    if ending == EventType::Info {
        events.extend((0..count).map(end));
        events.push(event(reader, EventType::Invoke, "read", Value::Null));
        events.push(event(reader, EventType::Ok, "read", 1));
    } else {
        events.push(event(reader, EventType::Invoke, "read", Value::Null));
        events.push(event(reader, EventType::Ok, "read", 1));
        events.extend((0..count).map(end));
    }
    History::from_events(events).unwrap()
}

/// Clients push and pop, of few different values: what came first shows only much later.
fn stack(operations: usize, seed: u64) -> History {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut items = Vec::new();
    let mut clients: Vec<Option<(&str, Value, Option<Value>)>> = vec![None; 12];
    let mut events = Vec::new();
    while events.len() < 2 * operations {
        let process = rng.random_range(0..clients.len());
        let id = process as u64;
        match &mut clients[process] {
            None => {
                let put = rng.random_range(0..2) == 0;
                let value = if put {
                    Value::Int(rng.random_range(0..4))
                } else {
                    Value::Null
                };
                let f = if put { "push" } else { "pop" };
                events.push(event(id, EventType::Invoke, f, value.clone()));
                clients[process] = Some((f, value, None));
            }
            Some((f, value, Some(effect))) => {
                let _ = value;
                events.push(event(id, EventType::Ok, f, effect.clone()));
                clients[process] = None;
            }
            Some((f, value, effect)) => {
                *effect = Some(if *f == "push" {
                    items.push(value.clone());
                    value.clone()
                } else {
                    items.pop().unwrap_or_default()
                });
            }
        }
    }
    History::from_events(events).unwrap()
}

fn search(history: &History, model: &str, memory_bytes_max: u64) -> Analysis {
    let options = Options {
        engine: Engine::Search,
        memory_bytes_max,
        ..Options::default()
    };
    check(history, Model::by_name(model).unwrap(), &options, &|| false).unwrap()
}

#[test]
#[ignore = "second tier: a large input"]
fn memory_stays_within_a_tenth_of_its_budget() {
    let _alone = ALONE.lock();
    let cases = [
        ("configurations", additions(40, EventType::Ok), "counter"),
        ("wide masks", additions(150, EventType::Ok), "counter"),
        ("crashed operations", additions(40, EventType::Info), "counter"),
        ("states", stack(4_000, 1), "stack"),
    ];
    for (what, history, model) in &cases {
        for budget in [3 * MIB, 10 * MIB] {
            let before = ALLOCATOR.current_usage();
            ALLOCATOR.reset_peak_usage();
            let analysis = search(history, model, budget);
            let peak = (ALLOCATOR.peak_usage() - before) as u64;
            assert_eq!(analysis.verdict, Verdict::Unknown, "{what}: {}", analysis.reason);
            // The operations themselves, as the search sees them, are not part of the budget.
            let entries = 64 * 1024 + 200 * history.events() as u64 / 2;
            assert!(
                peak <= budget * 11 / 10 + entries,
                "{what}: {peak} bytes of {budget}"
            );
            assert!(peak >= budget / 4, "{what}: gave up at {peak} bytes of {budget}");
        }
    }
}

#[test]
fn a_request_to_stop_is_heard() {
    let _alone = ALONE.lock();
    // Valid but hard; a violation that shows only when all has been tried; and one that is soon found, and made small
    // slowly.
    let cases = [
        (stack(2_000, 1), "stack"),
        (additions(30, EventType::Ok), "counter"),
        (additions(12, EventType::Ok), "counter"),
    ];
    for (history, model) in cases {
        for patience in [0, 1, 2, 3, 5, 10, 20, 50, 100] {
            let asked = AtomicU64::new(0);
            let stop = || asked.fetch_add(1, Ordering::Relaxed) >= patience;
            let options = Options {
                engine: Engine::Search,
                ..Options::default()
            };
            let model = Model::by_name(model).unwrap();
            let analysis = check(&history, model, &options, &stop).unwrap();
            let asked = asked.into_inner();
            let is_done = analysis.verdict == Verdict::Invalid;
            assert!(is_done || asked > patience, "asked {asked} times only");
            // Every stage looks once more before it gives up.
            assert!(
                asked < patience + 200,
                "went on for {} more looks",
                asked - patience
            );
            match analysis.verdict {
                Verdict::Unknown => {}
                // The story has a small budget of its own.
                Verdict::Invalid => assert!(!analysis.anomalies.is_empty()),
                other => panic!("{other} after {patience} looks"),
            }
        }
    }
}

/// What one client does again and again on an object of this model, correctly: functions, arguments and results.
fn round(model: &Model, n: i64) -> Vec<(&'static str, serde_json::Value, serde_json::Value)> {
    let name = model
        .name
        .trim_start_matches("sequential-")
        .trim_start_matches("eventual-");
    let done = |f, value: serde_json::Value| (f, value.clone(), value);
    let found = |f, value| (f, json!(null), value);
    let put = || json!({"key": format!("k{n}"), "value": n});
    match name {
        "register" | "cas-register" => vec![done("write", json!(n)), found("read", json!(n))],
        "kv" => vec![
            done("write", json!(format!("{n},"))),
            found("read", json!(format!("{n},"))),
        ],
        "versioned-register" | "tagged-register" => vec![
            ("write", json!(n), json!(n + 1)),
            found("read", json!([n + 1, n])),
        ],
        "write-once-register" => vec![("propose", json!(n), json!(0))],
        "multi-register" => vec![done("write", json!([["x", n]])), found("read", json!([["x", n]]))],
        "list-append" => vec![(
            "txn",
            json!([["append", n, 1], ["r", n, null]]),
            json!([["append", n, 1], ["r", n, [1]]]),
        )],
        _ if name.contains("rw-register") || name == "strong-session-causal" => {
            vec![
                done("txn", json!([["w", 0, n]])),
                ("txn", json!([["r", 0, null]]), json!([["r", 0, n]])),
            ]
        }
        "counter" => vec![done("add", json!(1)), found("read", json!(n + 1))],
        "set" | "grow-only-set" | "list" => {
            let add = done(if name == "list" { "append" } else { "add" }, json!(n));
            let read = (n % (ROUNDS / 4) == ROUNDS / 4 - 1).then(|| found("read", (0..=n).collect()));
            [add].into_iter().chain(read).collect()
        }
        "append-log" => vec![("append", json!(n), json!(n)), ("read", json!(n), json!(n))],
        "fifo-queue" | "bag" | "queue" => vec![done("enqueue", json!(n)), found("dequeue", json!(n))],
        "stack" => vec![done("push", json!(n)), found("pop", json!(n))],
        "priority-queue" => vec![done("insert", json!(n)), found("poll", json!(n))],
        "mutex" | "owned-mutex" | "reentrant-mutex" | "semaphore" => {
            vec![done("acquire", json!(null)), done("release", json!(null))]
        }
        "fenced-lock" => vec![found("acquire", json!(n + 1)), done("release", json!(n + 1))],
        "bank" => vec![
            found("read", json!({"a": n, "b": ROUNDS - n})),
            done("transfer", json!(["b", "a", 1])),
        ],
        "echo" => vec![done("echo", json!(n))],
        "unique-ids" => vec![found("generate", json!(n))],
        "kafka-log" => vec![
            ("send", json!([["send", "k", n]]), json!([["send", "k", [n, n]]])),
            ("poll", json!([["poll"]]), json!([["poll", {"k": [[n, n]]}]])),
        ],
        "ordered-map" | "acknowledged-ordered-map" | "prefix-ordered-map" => {
            vec![
                done("put", put()),
                ("get", json!({"key": format!("k{n}")}), json!(n)),
            ]
        }
        "revisions" | "watch" => vec![
            done(
                "watch",
                json!({"watch": n, "key": format!("k{n}"), "revision": 2}),
            ),
            ("put", put(), json!({"revision": n + 2})),
            found(
                "poll",
                json!([{"watch": n, "events": [{"key": format!("k{n}"), "value": n, "mod": n + 2}]}, {"revision": n + 2}]),
            ),
        ],
        _ => panic!(
            "say what a client of the new model `{}` does, so that its budgets are tested",
            model.name
        ),
    }
}

const ROUNDS: i64 = 40_000;

/// The command line measures the memory, and says stop when that or the time is used up. So a check that has allocated much
/// since it last asked, or goes on after the answer, would keep neither budget.
#[test]
#[ignore = "second tier: a large input"]
fn every_check_gives_up_soon_after_it_is_told_to() {
    let _alone = ALONE.lock();
    let sequential = Model::by_name("sequential-register");
    let mut failures = Vec::new();
    // Only a run can record the test cases of `sql`.
    for model in partita_checker::model::all()
        .filter(|it| it.name != "sql")
        .chain(sequential)
    {
        let operations = (0..ROUNDS).flat_map(|n| round(model, n));
        let history = History::from_events(operations.flat_map(|(f, input, output)| {
            let value = |json| serde_json::from_value::<Value>(json).unwrap();
            [
                event(0, EventType::Invoke, f, value(input)),
                event(0, EventType::Ok, f, value(output)),
            ]
        }));
        let history = history.unwrap();
        let within = |budget: usize| {
            let (before, is_spent) = (ALLOCATOR.current_usage(), AtomicBool::new(false));
            ALLOCATOR.reset_peak_usage();
            let stop = || {
                let is_over = ALLOCATOR.current_usage().saturating_sub(before) >= budget;
                is_spent.fetch_or(is_over, Ordering::Relaxed) || is_over
            };
            let options = Options {
                memory_bytes_max: budget as u64,
                ..Options::default()
            };
            let verdict = check(&history, model, &options, &stop).unwrap().verdict;
            (verdict, ALLOCATOR.peak_usage() - before)
        };
        let (verdict, needed) = within(usize::MAX);
        if verdict != Verdict::Valid {
            failures.push(format!("{}: {verdict} without limits", model.name));
        }
        let (verdict, used) = within(0);
        if verdict != Verdict::Unknown || used > needed / 4 + MIB as usize {
            failures.push(format!(
                "{}: {verdict} with {used} of {needed} bytes, and no budget",
                model.name
            ));
        }
        let (verdict, used) = within(needed / 8);
        if verdict == Verdict::Invalid || used > needed / 2 + MIB as usize {
            failures.push(format!(
                "{}: {verdict} with {used} of {needed} bytes, and an eighth as budget",
                model.name
            ));
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}
