//! The check of sequential consistency against brute force, and on the examples of the literature.

use partita_history::{Call, Event, EventType, History, OpEvent, OpId, Operation, Outcome, Value};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::search::{Found, Keeps, search};
use super::story::Story;
use super::timeline::Timeline;
use super::{Objects, Op, unique_registers};
use crate::interruption::Interruption;
use crate::per_key_specification::KeySpecifications;
use crate::search::Budget;
use crate::specification::Specification;
use crate::tests::model_generator::{self, Shape};
use crate::{Analysis, InitialState, Model, ObjectLevel, Options, Verdict, check_with_witness, verify};

fn sequential(name: &str) -> &'static Model {
    Model::by_name(name).unwrap().at(ObjectLevel::Sequential).unwrap()
}

/// Checks a history, and verifies the proof of a pass.
fn checked(history: &History, model: &Model, options: &Options) -> Analysis {
    let (analysis, witnesses) = check_with_witness(history, model, options, &|| false).unwrap();
    if analysis.verdict == Verdict::Valid {
        assert_eq!(
            verify(history, model, options, &witnesses),
            Ok(()),
            "{}",
            model.name
        );
    }
    analysis
}

/// A check that copies the set for each addition would not end.
#[test]
fn a_client_that_misses_its_own_addition_is_found_in_a_large_set() {
    const N: u64 = 50_000;
    for (first, goes_back) in [(0, false), (1, true)] {
        let adds = (0..N).map(|i| Call::new(0, 2 * i..2 * i + 1, "add", i as i64));
        let found = Value::List((first..N as i64).map(Value::Int).collect());
        let read = Call::new(0, 2 * N..2 * N + 1, "read", ()).returned(found);
        let history = History::from_calls(adds.chain([read])).unwrap();
        let by_key: Vec<_> = history.by_key().into_iter().collect();
        let model = Model::by_name("grow-only-set").unwrap();
        let specifications = KeySpecifications::new(
            &history,
            by_key.iter().map(|(key, ids)| (*key, &ids[..])),
            model,
            &Options::default(),
        )
        .unwrap();
        let objects = Objects::new(&history, &by_key, &specifications, &Interruption::never()).unwrap();
        assert_eq!(
            super::grow_only_pruning::goes_back(&objects, &objects.ops),
            goes_back
        );
    }
}

/// Tries every order of these operations, straight from the definition.
fn has_order(history: &History, model: &Model, left: &[OpId]) -> bool {
    // What a step allows may depend on the key's whole history, as it does for a write whose tag is not known.
    let specifications = history.by_key().into_iter().map(|(key, ids)| {
        let plain = (model.specification)(&Options::default());
        (key, plain.informed_by(history, &ids).unwrap_or(plain))
    });
    has_order_after(history, &Vec::from_iter(specifications), left, &[])
}

fn has_order_after(
    history: &History,
    specifications: &[(Option<&Value>, Box<dyn Specification>)],
    left: &[OpId],
    states: &[(Option<&Value>, Value)],
) -> bool {
    let specification = |id| {
        let key = history.operation(id).key;
        &specifications.iter().find(|it| it.0 == key).unwrap().1
    };
    let class = |id| specification(id).classify(&history.operation(id)).unwrap();
    let is_needed = |&id: &OpId| history.operation(id).deadline().is_some() && class(id).is_some();
    !left.iter().any(is_needed)
        || left.iter().any(|&id| {
            let operation = history.operation(id);
            let is_earlier =
                |other: &OpId| *other < id && history.operation(*other).process == operation.process;
            let state = states.iter().rfind(|(key, _)| *key == operation.key);
            let state = state.map_or_else(|| specification(id).initial(), |(_, state)| state.clone());
            let next = class(id).and_then(|class| specification(id).step(&state, &class));
            let rest: Vec<OpId> = left.iter().copied().filter(|&other| other != id).collect();
            !left.iter().filter(|other| is_earlier(other)).any(is_needed)
                && next.is_some_and(|next| {
                    has_order_after(
                        history,
                        specifications,
                        &rest,
                        &[states, &[(operation.key, next)]].concat(),
                    )
                })
        })
}

/// The states after one more of these operations, and the rest. None if it can't come next.
fn after(
    objects: &Objects<'_>,
    (states, left): (&[Value], &[Op]),
    op: &Op,
    in_any_order: bool,
) -> Option<(Vec<Value>, Vec<Op>)> {
    let is_earlier = |it: &Op| it.process == op.process && it.id < op.id && it.deadline.is_some();
    let next = objects.keys[op.key]
        .specification
        .step(&states[op.key], objects.class(op));
    let mut states = states.to_vec();
    states[op.key] = next.filter(|_| in_any_order || !left.iter().any(is_earlier))?;
    Some((states, left.iter().filter(|it| it.id != op.id).copied().collect()))
}

/// The most completed operations in any beginning of an order.
fn furthest(objects: &Objects<'_>, states: &[Value], left: &[Op], in_any_order: bool) -> usize {
    let from = |op: &Op| {
        let (states, left) = after(objects, (states, left), op, in_any_order)?;
        Some(usize::from(op.deadline.is_some()) + furthest(objects, &states, &left, in_any_order))
    };
    left.iter().filter_map(from).max().unwrap_or(0)
}

fn false_part(objects: &Objects<'_>, story: &Story) -> Option<&'static str> {
    let initial = Vec::from_iter(objects.keys.iter().map(|key| key.specification.initial()));
    let completed = |ops: &[Op]| ops.iter().filter(|op| op.deadline.is_some()).count();
    let most = furthest(objects, &initial, &story.core, story.is_impossible);
    if most == completed(&story.core) {
        return Some("they have an order");
    }
    let steps = Vec::from_iter(story.longest.as_ref()?.iter().map(|&at| story.core[at]));
    let step =
        |(states, left): (Vec<Value>, Vec<Op>), op| after(objects, (&states, &left), op, story.is_impossible);
    match steps.iter().try_fold((initial, story.core.clone()), step) {
        None => Some("the order that is shown is impossible"),
        Some(_) => (story.is_furthest() && steps.len() < most).then_some("another order gets further"),
    }
}

/// The operations of each key as those of three clients that take turns at random, which mostly spoils real time.
fn interleaved(rng: &mut ChaCha8Rng, keys: &[History]) -> History {
    let mut scripts: Vec<Vec<(usize, Operation<'_>)>> = vec![Vec::new(); 3];
    let mut left: Vec<_> = keys
        .iter()
        .map(|history| history.operations().rev())
        .enumerate()
        .collect();
    while !left.is_empty() {
        let at = rng.random_range(0..left.len());
        match left[at].1.next() {
            Some(operation) => scripts[operation.process as usize % 3].push((left[at].0, operation)),
            None => drop(left.remove(at)),
        }
    }
    for script in scripts.iter_mut().filter(|script| script.len() > 1) {
        let at = rng.random_range(1..script.len());
        script.swap(at, at - usize::from(rng.random_bool(0.4)));
    }
    let (mut events, mut processes) = (Vec::new(), [0, 1, 2]);
    while scripts.iter().any(|script| !script.is_empty()) {
        let client = rng.random_range(0..3);
        let Some((key, operation)) = scripts[client].pop() else {
            continue;
        };
        for (kind, value) in [
            (EventType::Invoke, operation.input),
            (operation.outcome.into(), operation.output),
        ] {
            events.push(Event::Op(OpEvent {
                key: Some(Value::Int(key as i64)),
                ..OpEvent::new(processes[client], kind, operation.f, value.clone())
            }));
        }
        processes[client] += if operation.outcome == Outcome::Info { 3 } else { 0 };
    }
    History::from_events(events).unwrap()
}

/// A register whose writes are unique, and whose operations find any value so far.
fn unique_register(rng: &mut ChaCha8Rng, operations: u64) -> History {
    let mut values = vec![Value::Null];
    let calls = (0..operations).map(|at| {
        let (found, new) = (values.choose(rng).unwrap().clone(), Value::Int(at as i64));
        let (client, times) = (rng.random_range(0..3), 2 * at..2 * at + 1);
        let call = match rng.random_range(0..5) {
            0..2 => Call::new(client, times, "write", new.clone()),
            2 => Call::new(client, times, "cas", Value::pair(found, new.clone())),
            _ => return Call::new(client, times, "read", ()).returned(found),
        };
        values.push(new);
        if rng.random_bool(0.2) {
            call.unknown()
        } else {
            call
        }
    });
    History::from_calls(calls.collect::<Vec<_>>()).unwrap()
}

/// Compares random histories with brute force. Returns how many fail, and how many pass without being linearizable.
fn compare(name: &str, count: u64, key: impl Fn(&mut ChaCha8Rng, usize) -> History) -> (u32, u32) {
    let (model, mut failed, mut late) = (sequential(name), 0, 0);
    for seed in 0..crate::tests::histories(count) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let sizes: &[usize] = if seed % 2 == 0 { &[7] } else { &[4, 4] };
        let keys: Vec<History> = sizes.iter().map(|&size| key(&mut rng, size)).collect();
        let history = interleaved(&mut rng, &keys);
        let analysis = checked(&history, model, &Options::default());
        let all: Vec<OpId> = (0..history.len()).collect();
        let context = format!("{name}, seed {seed}: {analysis}");
        assert_ne!(analysis.verdict, Verdict::Unknown, "{context}");
        assert_eq!(
            analysis.verdict != Verdict::Invalid,
            has_order(&history, model, &all),
            "{context}"
        );
        // The whole check stops at the first method that decides, so each is also asked by itself.
        let by_key: Vec<_> = history.by_key().into_iter().collect();
        let specifications = KeySpecifications::new(
            &history,
            by_key.iter().map(|(key, ids)| (*key, &ids[..])),
            model,
            &Options::default(),
        )
        .unwrap();
        let objects = Objects::new(&history, &by_key, &specifications, &Interruption::never()).unwrap();
        let budget = Budget {
            configurations: u64::MAX,
            bytes: u64::MAX,
            stop: &|| false,
        };
        let searched = matches!(
            search(&objects, &objects.ops, Keeps::ClientOrder, budget),
            Found::Order(_)
        );
        let by_transactions = unique_registers::decide(&objects, &objects.ops, budget);
        assert_eq!(searched, analysis.verdict != Verdict::Invalid, "{context}");
        assert!(
            by_transactions.as_ref().is_none_or(|it| it.is_ok() == searched),
            "{context}"
        );
        if let Some(Ok(order)) = by_transactions {
            assert_eq!(
                super::verify(&history, model, &Options::default(), &order),
                Ok(()),
                "{context}"
            );
        }
        let timeline = Timeline::new(&objects, &objects.ops);
        if let Some(order) = timeline.and_then(|mut it| it.repair(1_000, &|| false)) {
            let verified = super::verify(&history, model, &Options::default(), &order);
            assert_eq!(verified, Ok(()), "{context}");
        }
        if !searched {
            let story = super::counterexample::explain(&objects, &objects.ops, &[], budget);
            assert_eq!(false_part(&objects, &story), None, "{context}");
        }
        for anomaly in &analysis.anomalies {
            assert!(!has_order(&history, model, &anomaly.operations), "{context}");
            failed += 1;
        }
        late += u32::from(analysis.reason.contains("though not linearizable"));
    }
    (failed, late)
}

#[test]
fn every_model_agrees_with_brute_force() {
    for model in crate::model::ALL
        .iter()
        .filter(|model| model.level() == Some(ObjectLevel::Linearizable))
    {
        let specification = (model.specification)(&Options::default());
        let (failed, late) = compare(model.name, 1_000, |rng, operations| {
            let shape = Shape {
                operations,
                clients: 3,
                crashed: 10,
                wrong: 10,
            };
            model_generator::history(rng, model.name, &*specification, shape)
        });
        assert!(
            failed > 0 && late > 0,
            "{}: {failed} failed, {late} were late",
            model.name
        );
    }
}

#[test]
fn unique_registers_agree_with_brute_force() {
    let (failed, late) = compare("cas-register", 6_000, |rng, size| {
        unique_register(rng, size as u64)
    });
    assert!(failed > 60 && late > 60, "{failed} failed, {late} were late");
}

/// Each client writes one key, and then misses the other's write.
fn store_buffering(write: &str, written: i64, missed: Value) -> History {
    History::from_calls([
        Call::new(1, 0..1, write, written).on("x"),
        Call::new(2, 2..3, write, written).on("y"),
        Call::new(1, 4..5, "read", ()).on("y").returned(missed.clone()),
        Call::new(2, 6..7, "read", ()).on("x").returned(missed),
        Call::new(3, 8..9, write, 2).on("z"),
    ])
    .unwrap()
}

#[test]
fn keys_that_pass_alone_can_fail_together() {
    for (model, history) in [
        ("register", store_buffering("write", 1, Value::Null)),
        ("counter", store_buffering("add", 1, 0.into())),
    ] {
        let analysis = checked(&history, sequential(model), &Options::default());
        assert_eq!(
            analysis.reason,
            "The history is not sequentially consistent (no sequential order)."
        );
        let anomaly = &analysis.anomalies[0];
        assert_eq!(
            (&anomaly.operations[..], anomaly.edges.len()),
            (&[0, 1, 2, 3][..], 2)
        );
        assert!(
            anomaly.story.contains("Client 2: ") && anomaly.story.contains(", then read "),
            "{}",
            anomaly.story
        );
    }
}

#[test]
fn an_unknown_verdict_has_a_cause_and_a_remedy() {
    let history = store_buffering("add", 1, 0.into());
    let mut options = Options {
        memory_bytes_max: 1,
        ..Options::default()
    };
    let analysis = checked(&history, sequential("counter"), &options);
    assert!(
        analysis.verdict == Verdict::Unknown && analysis.reason.contains("`--checker-memory`"),
        "{analysis}"
    );
    options = Options {
        before: InitialState::Any,
        ..Options::default()
    };
    let analysis = checked(&history, sequential("counter"), &options);
    assert_ne!(analysis.verdict, Verdict::Invalid);
}

#[test]
fn an_order_that_turns_a_client_around_proves_nothing() {
    let history =
        History::from_calls([Call::new(1, 0..1, "write", 1), Call::new(1, 2..3, "read", ())]).unwrap();
    for order in [&[1, 0][..], &[0, 1], &[0], &[0, 0]] {
        assert!(super::verify(&history, sequential("register"), &Options::default(), order).is_err());
    }
}

#[test]
fn the_story_of_a_long_count_names_only_the_client_that_went_back() {
    let adds = (0..200).map(|at| Call::new(at % 5, 2 * at..2 * at + 1, "add", 1));
    let reads =
        [(500, 150), (502, 149)].map(|(at, count)| Call::new(7, at..at + 1, "read", ()).returned(count));
    let history = History::from_calls(adds.chain(reads)).unwrap();
    let story = &checked(&history, sequential("counter"), &Options::default()).anomalies[0].story;
    assert!(
        story.starts_with("Client 7: read ") && story.ends_with("the 150 other changes go."),
        "{story}"
    );
}

/// Clients change registers in real time, and read from replicas that lag. There are five values.
fn lagging(seed: u64, operations: u64, timeouts: f64) -> History {
    const CLIENTS: usize = 20;
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut states = vec![vec![Value::Null; 10]];
    // For each client: its process, the oldest state that it may read, and when its last operation ended.
    let mut clients: Vec<(u64, usize, u64)> = (0..CLIENTS as u64).map(|it| (it, 0, 0)).collect();
    let mut calls = Vec::new();
    for now in (1..=operations).map(|it| 10 * it) {
        let free: Vec<usize> = (0..CLIENTS).filter(|&it| clients[it].2 < now).collect();
        let (process, oldest, ended) = &mut clients[*free.choose(&mut rng).unwrap()];
        let times =
            rng.random_range(now.saturating_sub(150).max(*ended + 1)..=now)..now + rng.random_range(1..150);
        *ended = times.end;
        let (key, value) = (rng.random_range(0..10), Value::Int(rng.random_range(0..5)));
        let mut state = states[states.len() - 1].clone();
        let call = match rng.random_range(0..8) {
            0..4 => {
                *oldest = (states.len() - 1)
                    .saturating_sub(rng.random_range(0..20))
                    .max(*oldest);
                let read = Call::new(*process, times, "read", ());
                calls.push(read.returned(states[*oldest][key].clone()).on(key as i64));
                continue;
            }
            4 => Call::new(
                *process,
                times,
                "cas",
                Value::pair(state[key].clone(), value.clone()),
            ),
            _ => Call::new(*process, times, "write", value.clone()),
        };
        let times_out = rng.random_bool(timeouts);
        if !times_out || rng.random_bool(0.5) {
            state[key] = value;
            states.push(state);
        }
        *oldest = states.len() - 1;
        *process += if times_out { CLIENTS as u64 } else { 0 };
        calls.push(if times_out { call.unknown() } else { call }.on(key as i64));
    }
    History::from_calls(calls).unwrap()
}

#[test]
#[ignore = "second tier: a large input"]
fn lagging_reads_of_repeated_values_are_put_in_order_in_linear_effort() {
    for (seed, timeouts) in [(1, 0.0), (2, 0.02), (3, 0.2)] {
        let options = Options {
            configurations_max: 200_000,
            ..Options::default()
        };
        let analysis = checked(
            &lagging(seed, 5_000, timeouts),
            sequential("cas-register"),
            &options,
        );
        assert!(
            analysis.reason.ends_with("though not linearizable."),
            "{seed}: {analysis}"
        );
    }
}

#[test]
fn groups_without_a_common_client_or_key_are_decided_apart() {
    let mut calls = Vec::new();
    let mut call = |client: u64, key: &str, f, value: Value| {
        let at = 2 * calls.len() as u64;
        let call = Call::new(client, at..at + 1, f, value.clone()).returned(value);
        calls.push(call.on(key));
        History::from_calls(calls.clone()).unwrap()
    };
    let mut history = call(999, "linearizable", "write", 1.into());
    for group in 0..30 {
        for (client, f, value) in [
            (0, "write", 1),
            (1, "write", 2),
            (0, "write", 1),
            (1, "read", 1),
            (2, "read", 2),
        ] {
            history = call(3 * group + client, &format!("k{group}"), f, value.into());
        }
    }
    let options = Options {
        configurations_max: 2_000,
        ..Options::default()
    };
    assert_eq!(
        checked(&history, sequential("register"), &options).verdict,
        Verdict::Valid
    );
    for (client, own, other) in [(1000, "x", "y"), (1001, "y", "x")] {
        call(client, own, "write", 1.into());
        call(client, own, "write", 1.into());
        history = call(client, other, "read", Value::Null);
    }
    let analysis = checked(&history, sequential("register"), &options);
    assert_eq!(analysis.anomalies[0].operations.len(), 4, "{analysis}");
}
