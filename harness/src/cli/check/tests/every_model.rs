//! What `partita check` promises of every registered model. A new model gets here through its [`round`].

use std::path::Path;

use clap::{Args, FromArgMatches};
use partita_checker::{Model, Options, Verdict, Witness};
use partita_history::Value;
use serde_json::{Value as Json, json};

use super::agreement::round;
use crate::check::choose_model::Interpretation;
use crate::check::input::InputOptions;
use crate::check::{Limits, check};

/// Their checks find no order of the operations.
const WITHOUT_WITNESS: [&str; 5] = ["strong-session-causal", "echo", "kafka-log", "revisions", "watch"];

#[derive(Clone)]
struct Call {
    f: &'static str,
    argument: Value,
    result: Value,
    /// With one, the call failed.
    error: Option<&'static str>,
}

/// A part of a [`round`]. What clients write is far from all versions and offsets, and is text if `quote` is one.
fn value(template: &str, round: i64, quote: &str) -> Value {
    let quote = if template.contains(r#""N""#) { "" } else { quote };
    let written = |round: i64| format!("{quote}{}{quote}", 500 + round);
    let text = template
        .replace("tN", "tK")
        .replace(
            "ALL",
            &format!("[{}]", Vec::from_iter((1..=round).map(written)).join(",")),
        )
        .replace("FIRST", &written(if round < 100 { 1 } else { round }))
        .replace("REST", &(100 - round).max(0).to_string())
        .replace('N', &written(round))
        .replace('K', &round.to_string())
        .replace('P', &(round - 1).to_string());
    Value::from_json(&text).unwrap()
}

/// Three rounds of a correct system, which returns what was written within these quotes.
fn correct(model: &Model, quote: &str) -> Vec<Call> {
    let steps = |number| {
        let steps = round(model.name).0.split("; ");
        steps
            .filter(move |it| number == 1 || !it.starts_with('!'))
            .map(move |step| {
                let words = Vec::from_iter(step.trim_start_matches('!').split(' '));
                Call {
                    f: words[0],
                    argument: value(words[1], number, ""),
                    result: value(words[2], number, quote),
                    error: None,
                }
            })
    };
    (1..=3).flat_map(steps).collect()
}

fn lines(records: impl Iterator<Item = Json>) -> String {
    records.map(|it| format!("{it}\n")).collect()
}

fn events(calls: &[Call]) -> String {
    lines((0_u64..).zip(calls).flat_map(|(at, it)| {
        let (kind, time) = (it.error.map_or("ok", |_| "fail"), at * 2_000_000_000);
        [
            json!({"process": 0, "type": "invoke", "f": it.f, "value": it.argument, "time": time}),
            json!({"process": 0, "type": kind, "f": it.f, "value": it.result, "time": time + 1, "error": it.error}),
        ]
    }))
}

fn records(calls: &[Call]) -> String {
    lines((0_u64..).zip(calls).map(|(at, it)| {
        json!({"client": 0, "op": it.f, "input": it.argument, "output": it.result, "start_s": 2 * at, "end_s": 2 * at + 1})
    }))
}

fn table(calls: &[Call]) -> String {
    let cell = |value: &Value| match value {
        Value::Str(text) => text.clone(),
        value => format!("\"{}\"", json!(value).to_string().replace('"', "\"\"")),
    };
    let row = |(at, it): (u64, &Call)| {
        format!(
            "0,{},{},{},{},{}\n",
            it.f,
            cell(&it.argument),
            cell(&it.result),
            2 * at,
            2 * at + 1
        )
    };
    "client,op,input,output,start_s,end_s\n".to_owned() + &String::from_iter((0..).zip(calls).map(row))
}

fn parsed<T: Args + FromArgMatches>(words: &[&str]) -> T {
    let matches = T::augment_args(clap::Command::new("check")).get_matches_from([&["check"], words].concat());
    T::from_arg_matches(&matches).unwrap()
}

fn checked(
    file: &Path,
    text: &str,
    model: Option<&Model>,
) -> Result<(Verdict, Interpretation, Vec<Witness>), String> {
    std::fs::write(file, text).unwrap();
    let options: InputOptions = parsed(&model.map_or(Vec::new(), |it| vec!["--model", it.name]));
    let mut input = options
        .load(file, |_| {})
        .map_err(|error| format!("{error:?}").lines().take(4).collect::<String>())?;
    let (result, witnesses) = check(file, &mut input, &parsed::<Limits>(&[]), false)
        .map_err(|error| format!("{error:?}").lines().take(4).collect::<String>())?;
    Ok((result.analysis.verdict, input, witnesses))
}

#[test]
fn every_model_has_the_same_ways_in_and_out() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("history");
    let (mut lacks, mut with_missing_keys) = (Vec::new(), Vec::new());
    // Only a run can record the test cases of `sql`.
    for model in partita_checker::model::ALL.iter().filter(|it| it.name != "sql") {
        let verdict = |text: String, model| checked(&file, &text, model).map(|it| it.0);
        let mut expect = |what: &str, found: Result<Verdict, String>, expected| {
            lacks.extend((found != Ok(expected)).then(|| format!("{}: {what}: {found:?}", model.name)));
        };
        let calls = correct(model, "");
        // A bare number may be a version or anything else, so such a history is refused until the model is named.
        let named = Some(model).filter(|it| it.name == "versioned-register");
        expect("detection", verdict(events(&calls), named), Verdict::Valid);

        // The last result that holds anything is invented, or the last call is made twice.
        let mut wrong = calls.clone();
        let steps = Vec::from_iter(
            round(model.name)
                .0
                .rsplit("; ")
                .map(|it| it.rsplit(' ').next().unwrap()),
        );
        match steps
            .iter()
            .position(|it| *it != "null")
            .filter(|_| !["unique-ids", "fenced-lock"].contains(&model.name))
        {
            Some(back) => wrong[calls.len() - 1 - back].result = value(steps[back], 177, ""),
            None => wrong.extend(calls.last().cloned()),
        }
        for (what, written) in [
            ("events", events as fn(&[Call]) -> String),
            ("records", records),
            ("a table", table),
        ] {
            expect(what, verdict(written(&calls), Some(model)), Verdict::Valid);
            expect(what, verdict(written(&wrong), Some(model)), Verdict::Invalid);
        }
        expect(
            "numbers as text",
            verdict(events(&correct(model, "\"")), Some(model)),
            Verdict::Valid,
        );

        // Only those calls succeed that change something and say nothing. A revision, like any call on a lock, can be wrong.
        let changes = [
            "write", "put", "add", "append", "enqueue", "push", "insert", "transfer", "send", "txn",
        ];
        let mut blind = calls.clone();
        for it in &mut blind {
            let reads = (it.argument.items().iter()).any(|step| step.items().first() == Some(&"r".into()));
            if !changes.contains(&it.f) || reads || it.result.get("revision").is_some() {
                (it.result, it.error) = (it.argument.clone(), Some("refused"));
            } else if it.result.items().is_empty() {
                it.result = Value::Null;
            }
        }
        expect(
            "too little evidence",
            verdict(events(&blind), Some(model)),
            Verdict::NotExercised,
        );

        // A lookup that ends in "not found" has seen that all writes are lost.
        if let Some(last) = calls.last().filter(|it| ["read", "get"].contains(&it.f)) {
            let ending = |error| {
                let (result, last) = (Value::Null, last.clone());
                events(
                    &[
                        &calls[..],
                        &[Call {
                            result,
                            error,
                            ..last
                        }],
                    ]
                    .concat(),
                )
            };
            let found = checked(&file, &ending(None), Some(model));
            let specification = (model.specification)(&Options::default());
            if let Ok((Verdict::Invalid, input, _)) = found
                && input
                    .history
                    .operations()
                    .all(|it| specification.classify(&it).is_ok())
            {
                with_missing_keys.push(model.name);
                expect(
                    "a missing key",
                    verdict(ending(Some("not found")), Some(model)),
                    Verdict::Invalid,
                );
            }
        }

        let (_, input, mut witnesses) = checked(&file, &events(&calls), Some(model)).unwrap();
        let verifies = |witnesses: &[Witness]| {
            partita_checker::verify(&input.history, model, &input.options, witnesses).is_ok()
        };
        let has_none = WITHOUT_WITNESS.contains(&model.name) || model.name.starts_with("eventual-");
        assert_eq!(verifies(&witnesses), !has_none, "{}", model.name);
        witnesses.iter_mut().for_each(|it| it.order.truncate(1));
        assert!(!verifies(&witnesses), "{}", model.name);
    }
    assert!(lacks.is_empty(), "{lacks:#?}");
    for name in ["register", "kv", "set", "ordered-map", "prefix-ordered-map"] {
        assert!(with_missing_keys.contains(&name), "{with_missing_keys:?}");
    }
}
