//! The eventual checks: on examples, and against naive checks on random histories.

mod examples;
mod naive;

use partita_history::{Call, History};

use crate::{Analysis, Model, Options};

fn check(model: &str, history: &History) -> Analysis {
    crate::check(
        history,
        Model::by_name(model).unwrap(),
        &Options::default(),
        &|| false,
    )
    .unwrap()
}

/// A history of one operation after the other, a millisecond each: `n1 add 5; c2 read - [5]; n1 add 6 ?; pause`. Each has its
/// node or client, its function, its argument, and its result or `?` (unknown) or `!` (failed).
fn history(text: &str) -> History {
    let json =
        |word: &str| partita_history::Value::from_json(&word.replace('-', "null").replace('~', "-")).unwrap();
    let (mut calls, mut now) = (Vec::new(), 0);
    for (place, step) in (100..).zip(text.split(';')) {
        now += 1_000_000;
        let words: Vec<&str> = step.split_whitespace().collect();
        let [who, f, argument, end @ ..] = &words[..] else {
            now += 10_000_000_000;
            continue;
        };
        let client = who.strip_prefix('c').map(|client| client.parse().unwrap());
        let call = Call::new(client.unwrap_or(place), now..now + 500_000, f, json(argument));
        let call = if client.is_none() { call.via(who) } else { call };
        calls.push(match end {
            [] => call,
            ["?"] => call.unknown(),
            ["!"] => call.failed(),
            _ => call.returned(json(end[0])),
        });
    }
    History::from_calls(calls).unwrap()
}
