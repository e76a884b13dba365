//! A counterexample is invalid by itself, whatever the operations that it leaves out did.

use std::collections::BTreeSet;

use partita_history::{Call, Event, EventType, History, OpId, Operation, Outcome, Value, jsonl};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::claims::{self, faulty_store};
use super::model_generator::{self, Shape};
use crate::ObjectLevel;
use crate::interpret::interpret;
use crate::per_key_specification::KeySpecifications;
use crate::specification::{FailMeaning, Model, Options};
use crate::verdict::{Anomaly, Verdict};

/// The states after an operation.
pub(crate) type Next<'a> = &'a dyn Fn(&Value, &Operation<'_>) -> Vec<Value>;

/// Whether some operations have an order, by trying all. Those that are not `required` may also have done nothing.
fn has_order(history: &History, all: &[OpId], required: &[OpId], initial: &Value, next: Next<'_>) -> bool {
    let operations = Vec::from_iter(all.iter().map(|&id| history.operation(id)));
    let is_required = |at: usize| required.contains(&all[at]) && operations[at].deadline().is_some();
    let (mut open, mut seen) = (vec![(0_u64, initial.clone())], BTreeSet::new());
    while let Some((done, state)) = open.pop() {
        let waiting = Vec::from_iter((0..all.len()).filter(|at| done >> at & 1 == 0));
        if !waiting.iter().any(|&at| is_required(at)) {
            return true;
        }
        let first_end = waiting.iter().filter_map(|&at| operations[at].deadline()).min();
        for at in waiting {
            if first_end.is_some_and(|end| end < operations[at].invoked.position) {
                continue;
            }
            let mut states = next(&state, &operations[at]);
            states.extend((!is_required(at) && operations[at].deadline().is_some()).then(|| state.clone()));
            let places = states.into_iter().map(|state| (done | 1 << at, state));
            open.extend(places.filter(|place| seen.insert(place.clone())));
        }
    }
    false
}

/// What is wrong with the counterexample of a history of one key, if anything.
pub(crate) fn flaw(
    history: &History,
    anomaly: &Anomaly,
    initial: &Value,
    next: Next<'_>,
) -> Option<&'static str> {
    let (named, all) = (&anomaly.operations, Vec::from_iter(0..history.len()));
    if !named.contains(&anomaly.culprit) {
        Some("it lacks its culprit")
    } else if has_order(history, named, named, initial, next) {
        Some("it is linearizable by itself")
    } else {
        has_order(history, &all, named, initial, next).then_some("what it leaves out may explain it")
    }
}

fn flaw_by_model(
    history: &History,
    model: &Model,
    options: &Options,
    anomaly: &Anomaly,
) -> Option<&'static str> {
    let specifications =
        KeySpecifications::new(history, history.key_groups().iter(), model, options).unwrap();
    let specification = specifications.first(0);
    let next = |state: &Value, operation: &Operation<'_>| match specification.classify(operation).unwrap() {
        Some(class) => Vec::from_iter(specification.step(state, &class)),
        None => vec![state.clone()],
    };
    flaw(history, anomaly, &specification.initial(), &next)
}

fn anomaly(history: &History, model: &Model, options: &Options) -> Option<Anomaly> {
    crate::check(history, model, options, &|| false)
        .unwrap()
        .anomalies
        .pop()
}

pub(crate) fn shape(rng: &mut ChaCha8Rng) -> Shape {
    Shape {
        operations: rng.random_range(3..13),
        clients: rng.random_range(1..4),
        crashed: [0, 0, 15][rng.random_range(0..3)],
        wrong: [8, 20][rng.random_range(0..2)],
    }
}

#[test]
fn no_counterexample_of_any_model_has_an_excuse() {
    let (histories, mut flaws) = (super::histories(1_500), Vec::new());
    for model in super::without_levels() {
        let (mut shortened, mut flawed) = (0, Vec::new());
        for seed in 0..histories {
            let rng = &mut ChaCha8Rng::seed_from_u64(seed);
            let (shape, options) = (shape(rng), super::models::options(rng, model.name));
            let history = model_generator::history(rng, model.name, &*(model.specification)(&options), shape);
            let Some(anomaly) = anomaly(&history, model, &options) else {
                continue;
            };
            shortened += u64::from(anomaly.operations.len() < history.len());
            flawed.extend(flaw_by_model(&history, model, &options, &anomaly).map(|flaw| (seed, flaw)));
        }
        assert!(shortened * 20 > histories, "{}: {shortened}", model.name);
        flaws.extend(flawed.first().map(|first| (model.name, flawed.len(), *first)));
    }
    assert_eq!(flaws, [], "the model, how many, and the first seed");
}

/// The history without the observers that an anomaly does not name. Changes stay: without them a value would come from nowhere.
fn without_other_observers(history: &History, named: &[OpId]) -> History {
    let is_kept = |(id, it): &(OpId, Operation<'_>)| {
        named.contains(id) || !["read", "contains", "peek"].contains(&it.f)
    };
    let calls = history.operations().enumerate().filter(is_kept).map(|(_, it)| {
        let times = it.invoked.time..it.completed.expect("it has ended").time;
        let call = Call::new(it.process, times, it.f, it.input.clone());
        let call = it.node.into_iter().fold(call, Call::via);
        match it.outcome {
            Outcome::Ok => call.returned(it.output.clone()),
            Outcome::Fail => call.failed(),
            Outcome::Info => call.unknown(),
        }
    });
    History::from_calls(Vec::from_iter(calls)).unwrap()
}

/// Transactions have such a test in their own crate.
#[test]
fn at_every_level_of_every_model_an_anomaly_needs_no_observer_that_it_does_not_name() {
    let mut flaws = Vec::new();
    for strong in
        super::without_levels().filter(|it| it.level().is_none_or(|it| it == ObjectLevel::Linearizable))
    {
        let mut told = 0;
        let weaker = [ObjectLevel::Sequential, ObjectLevel::Eventual].map(|level| strong.at(level));
        for model in [strong].into_iter().chain(weaker.into_iter().flatten()) {
            flaws.extend((0..super::histories(200)).find_map(|seed| {
                let options = claims::options(strong.name, seed);
                let history = faulty_store::history(seed, strong.name, &*(strong.specification)(&options));
                let check = |history: &History| crate::check(history, model, &options, &|| false).unwrap();
                let needs_more = |it: &Anomaly| {
                    told += 1;
                    check(&without_other_observers(&history, &it.operations)).verdict != Verdict::Invalid
                };
                let anomaly = check(&history).anomalies.into_iter().find(needs_more)?;
                Some(format!(
                    "{}, seed {seed}: {anomaly}\n{}",
                    model.name,
                    claims::listing(&history)
                ))
            }));
        }
        assert!(told > 0, "{}", strong.name);
    }
    assert!(flaws.is_empty(), "{}", flaws.join("\n"));
}

fn interpreted(events: impl IntoIterator<Item = Event>, model: &'static Model, options: &Options) -> History {
    let history = History::from_events(events).unwrap();
    interpret(history, Some(model), Some(false), options)
        .unwrap()
        .history
}

/// One client's unique writes to a store that now and then lies. Half of them don't say which tag they made.
fn tagged_calls(rng: &mut ChaCha8Rng) -> Vec<[Event; 2]> {
    let mut written = vec![0];
    let tag = |value: i64| (value > 0).then(|| Value::from(format!("t{value}").as_str()));
    let calls = (1..rng.random_range(4..10)).map(|value: i64| {
        let (current, any) = (
            written[written.len() - 1],
            written[rng.random_range(0..written.len())],
        );
        let (lies, says_tag) = (rng.random_ratio(1, 6), rng.random_bool(0.5));
        let (f, input, is_done) = match rng.random_range(0..5) {
            0 => ("write", value.into(), true),
            1 | 2 => ("read", Value::Null, true),
            _ => {
                let input = Value::pair(tag(any).unwrap_or_default(), value.into());
                ("cas", input, (any == current) != lies)
            }
        };
        let (kind, output) = match (f, is_done) {
            ("read", _) => {
                let seen = if lies { any } else { current };
                (EventType::Ok, tag(seen).map(|tag| Value::pair(tag, seen.into())))
            }
            (_, true) => {
                written.push(value);
                (EventType::Ok, tag(value).filter(|_| says_tag))
            }
            (_, false) => (EventType::Fail, Some(input.clone())),
        };
        [(EventType::Invoke, input), (kind, output.unwrap_or_default())]
            .map(|(kind, value)| model_generator::event(0, kind, f, value))
    });
    calls.collect()
}

/// Tags are completed when a file is read, so the counterexample is written down and read again.
#[test]
fn a_counterexample_has_the_reads_that_gave_its_tags() {
    let model = Model::by_name("tagged-register").unwrap();
    let (histories, mut invalid) = (super::histories(1_500), 0);
    for seed in 0..histories {
        let options = Options {
            fail: [FailMeaning::Dropped, FailMeaning::Observed][seed as usize % 2],
            ..Options::default()
        };
        let calls = tagged_calls(&mut ChaCha8Rng::seed_from_u64(seed));
        let Some(found) = anomaly(&interpreted(calls.concat(), model, &options), model, &options) else {
            continue;
        };
        invalid += 1;
        let named = found.operations.iter().flat_map(|&id| calls[id].clone());
        let again = anomaly(&interpreted(named, model, &options), model, &options);
        assert!(again.is_some(), "seed {seed}: {:?}", found.operations);
    }
    assert!(invalid * 10 > histories, "{invalid}");
}

#[test]
fn a_refusal_needs_the_read_that_showed_the_tag() {
    let lines = r#"{"process":0,"type":"invoke","f":"cas","value":[null,11]}
{"process":0,"type":"ok","f":"cas","value":null}
{"process":0,"type":"invoke","f":"read","value":null}
{"process":0,"type":"ok","f":"read","value":["t1",11]}
{"process":0,"type":"invoke","f":"cas","value":["t1",14]}
{"process":0,"type":"fail","f":"cas","value":["t1",14]}"#;
    let model = Model::by_name("tagged-register").unwrap();
    let options = Options {
        fail: FailMeaning::Observed,
        ..Options::default()
    };
    let history = jsonl::read(lines.as_bytes(), false).unwrap();
    let history = interpret(history, Some(model), None, &options).unwrap().history;
    assert_eq!(anomaly(&history, model, &options).unwrap().operations, [0, 1, 2]);
}

/// One client's calls, each with its argument and result.
fn in_a_row(calls: impl IntoIterator<Item = (&'static str, Value, Value)>) -> History {
    let calls = (0..).zip(calls);
    let calls =
        calls.map(|(at, (f, input, output))| Call::new(1, 10 * at..10 * at + 5, f, input).returned(output));
    History::from_calls(calls).unwrap()
}

#[test]
fn an_element_that_is_found_again_is_shown_with_its_addition_and_removal() {
    let on = |f, element: i64, changed: bool| (f, Value::Int(element), Value::Bool(changed));
    let model = Model::by_name("set").unwrap();
    for others in [0, 5_000] {
        let noise = |from: i64| (from..from + others).map(move |element| on("add", element, true));
        let calls = [on("add", 11, true), on("remove", 11, true)].into_iter();
        let calls = noise(100).chain(calls).chain(noise(10_000));
        let history = in_a_row(calls.chain([on("add", 11, false)]));
        let (found, at) = (
            anomaly(&history, model, &Options::default()).unwrap(),
            others as usize,
        );
        assert_eq!(found.operations, [at, at + 1, 2 * at + 2], "{}", found.story);
    }
}

#[test]
fn a_second_release_is_shown_with_the_first_however_long_the_history_is() {
    let round = ["acquire", "release"].map(|f| (f, Value::Null, Value::Null));
    let calls = round.iter().cycle().take(10_000).chain(&round[1..]).cloned();
    let history = in_a_row(calls);
    let found = anomaly(&history, Model::by_name("mutex").unwrap(), &Options::default()).unwrap();
    assert_eq!(found.operations, [9_998, 9_999, 10_000], "{}", found.story);
}

#[test]
fn the_oracle_finds_both_kinds_of_flaw() {
    let on = |f, changed: bool| (f, Value::Int(11), Value::Bool(changed));
    let history = in_a_row([on("add", true), on("remove", true), on("add", false)]);
    let flaw = |named: &[OpId]| {
        let anomaly = Anomaly::new(&history, "", named.to_vec(), "");
        flaw_by_model(
            &history,
            Model::by_name("set").unwrap(),
            &Options::default(),
            &anomaly,
        )
    };
    assert_eq!(flaw(&[0, 2]), Some("it is linearizable by itself"));
    assert_eq!(flaw(&[2]), Some("what it leaves out may explain it"));
    assert_eq!(flaw(&[0, 1, 2]), None);
}
