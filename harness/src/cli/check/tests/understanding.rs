//! For every built-in model: what Partita does not understand convicts nobody, and an impossible result never passes.

use partita_checker::{Model, Options, Verdict};
use partita_generator::Random;
use partita_history::{Call, History, Value, format};
use rand::{RngExt, SeedableRng};
use serde_json::{Value as Json, json};

use super::agreement::{checked, round, value};
use crate::check::choose_model::Interpretation;

const SEEDS: u64 = 12;

/// An operation of a correct system, with the round that it belongs to.
struct ExampleCall {
    f: &'static str,
    input: Value,
    /// As [`round`] has it.
    output: &'static str,
    round: i64,
}

fn steps(model: &Model, rounds: i64) -> Vec<ExampleCall> {
    let of_round = |number| {
        let steps = round(model.name).0.split("; ");
        steps
            .filter(move |it| number == 1 || !it.starts_with('!'))
            .map(move |it| {
                let words = Vec::from_iter(it.trim_start_matches('!').split(' '));
                ExampleCall {
                    f: words[0],
                    input: value(words[1], number),
                    output: words[2],
                    round: number,
                }
            })
    };
    (1..=rounds).flat_map(of_round).collect()
}

/// Only a run can record the test cases of `sql`.
fn models() -> impl Iterator<Item = &'static Model> {
    partita_checker::model::ALL.iter().filter(|it| it.name != "sql")
}

fn verdict(model: &'static Model, history: &History) -> Option<Verdict> {
    Some(
        checked(model, history, &Options::default(), false)?
            .analysis
            .verdict,
    )
}

/// None if the file is refused.
fn verdict_on(model: &'static Model, records: &[Json]) -> Option<Verdict> {
    let functions = match model.name {
        "append-log" => format::Functions::default().opaque(),
        "revisions" | "watch" => format::Functions::default().with_whole_values(),
        name if name.ends_with("ordered-map") => format::Functions::default().or_of_map(),
        _ => format::Functions::default(),
    };
    let text = String::from_iter(records.iter().map(|it| format!("{it}\n")));
    let options = format::Options {
        functions,
        ..format::Options::default()
    };
    let history = format::read(text.as_bytes(), None, &options).ok()?;
    let input = Interpretation::new(history, Some(model), Some(false), false, Options::default()).ok()?;
    verdict(input.model, &input.history)
}

#[test]
fn an_unknown_member_or_error_convicts_no_correct_history() {
    for (model, seed) in models().flat_map(|it| (0..SEEDS).map(move |seed| (it, seed))) {
        let mut random = Random::seed_from_u64(seed);
        let steps = steps(model, random.random_range(2..5));
        let operations = Vec::from_iter(steps.iter().zip(1..).map(|(it, at)| {
            json!({"client": 0, "op": it.f, "input": it.input, "output": value(it.output, it.round), "status": "ok", "start": 10 * at, "end": 10 * at + 5})
        }));
        let events = Vec::from_iter(operations.iter().flat_map(|it| {
            [("invoke", "input"), ("ok", "output")]
                .map(|(kind, value)| json!({"process": 0, "type": kind, "f": it["op"], "value": it[value]}))
        }));
        let case = format!("{}, seed {seed}", model.name);
        assert_eq!(verdict_on(model, &events), Some(Verdict::Valid), "{case}");
        let name = String::from_iter((0..6).map(|_| random.random_range('a'..='z')));
        let with_member = |mut records: Vec<Json>, random: &mut Random| {
            for record in &mut records {
                record[&name] = [json!(false), json!(random.random_range(0..3)), json!("failed")]
                    [random.random_range(0..3)]
                .clone();
            }
            records
        };
        assert_eq!(
            verdict_on(model, &with_member(events, &mut random)),
            Some(Verdict::Valid),
            "{case}"
        );
        assert_eq!(
            verdict_on(model, &with_member(operations.clone(), &mut random)),
            None,
            "{case}"
        );

        // The operation has taken effect, and its client is told something else.
        let mut erring = operations;
        let record = &mut erring[random.random_range(0..steps.len())];
        // A log must deliver each message to a client.
        if (model.name, &record["op"]) == ("kafka-log", &json!("poll")) {
            continue;
        }
        (record["error"], record["output"]) = (json!(format!("{name} has happened")), Json::Null);
        assert_ne!(
            verdict_on(model, &erring),
            Some(Verdict::Invalid),
            "{case}: {erring:?}"
        );
    }
}

#[test]
fn no_impossible_result_stays_valid() {
    for (model, seed) in models().flat_map(|it| (0..SEEDS).map(move |seed| (it, seed))) {
        let mut random = Random::seed_from_u64(seed);
        let rounds = random.random_range(3..6);
        let steps = steps(model, rounds);
        let says_what_is_there = |it: &ExampleCall| match model.name {
            "mutex" | "semaphore" | "owned-mutex" | "reentrant-mutex" => {
                it.f == "release" && it.round < rounds
            }
            "revisions" => it.f == "put" && it.round < rounds,
            _ => {
                it.output != "null"
                    && !it.output.contains(r#"["append""#)
                    && !it.output.contains(r#"["w""#)
                    && !["write", "put", "send", "assign"].contains(&it.f)
            }
        };
        let places = Vec::from_iter(
            (0..steps.len()).filter(|&at| steps[at].round > 1 && says_what_is_there(&steps[at])),
        );
        let wrong = places[random.random_range(0..places.len())];
        let calls = steps.iter().zip(0..).map(|(it, at)| {
            let call = Call::new(0, 10 * at..10 * at + 5, it.f, it.input.clone());
            match model.name {
                _ if at != wrong as u64 => call.returned(value(it.output, it.round)),
                // These have no result, but that the lock is free again.
                _ if it.f == "release" => call.failed(),
                "unique-ids" | "fenced-lock" => call.returned(value(it.output, it.round - 1)),
                _ => call.returned(value(it.output, 100 + it.round)),
            }
        });
        let history = History::from_calls(Vec::from_iter(calls)).unwrap();
        assert_ne!(
            verdict(model, &history),
            Some(Verdict::Valid),
            "{}, seed {seed}, operation {wrong}",
            model.name
        );
    }
}
