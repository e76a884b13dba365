//! Histories of a store with three nodes that goes wrong as real ones do: it answers from an old state, forgets its
//! latest changes, does what it said had failed, or answers at random.

use partita_history::{Call, History, Outcome, Value};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::specification::Specification;
use crate::tests::model_generator::{functions, input, operation, output};

const MS: u64 = 1_000_000;
const CLIENTS: usize = 3;
/// How many answers are tried before an operation is refused.
const TRIES: usize = 60;

/// The history of a seed. An operation overlaps with its neighbours only, so a client's next one never with its last.
pub(crate) fn history(seed: u64, model: &str, specification: &dyn Specification) -> History {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let (count, nodes) = (rng.random_range(3..=11), *[0, 1, 3, 3].choose(rng).unwrap());
    let (is_unique, final_reads) = (rng.random_bool(0.6), rng.random_range(0..4));
    let functions = functions(model);
    let (mut states, mut calls) = (vec![specification.initial()], Vec::new());
    let mut processes: Vec<u64> = (0..CLIENTS as u64).collect();
    for at in 0..count {
        let is_final = at + final_reads >= count && functions.contains(&"read");
        let f = if is_final {
            "read"
        } else {
            *functions.choose(rng).unwrap()
        };
        let mut argument = input(rng, model, f);
        if is_unique {
            argument = unique(model, f, argument, at as i64 + 10, states.choose(rng).unwrap());
        }
        if rng.random_range(0..8) == 0 {
            states.truncate(rng.random_range(1..=states.len()));
        }
        let is_stale = rng.random_range(0..6) == 0;
        let state = if is_stale {
            states.choose(rng)
        } else {
            states.last()
        }
        .unwrap()
        .clone();
        let process = processes[at % CLIENTS];
        let step = |outcome, answer: &Value| match specification
            .classify(&operation(process, f, &argument, outcome, answer))
        {
            Ok(Some(class)) => specification.step(&state, &class),
            _ => None,
        };
        let mut answers: Vec<Value> = (0..TRIES)
            .map(|_| output(rng, model, f, &argument, &state))
            .collect();
        answers.extend(
            state
                .items()
                .iter()
                .chain(state.items().iter().flat_map(Value::items).flat_map(Value::items))
                .cloned(),
        );
        let effect = match rng.random_range(0..25) {
            0 => Some((answers[0].clone(), state.clone())),
            _ => answers
                .into_iter()
                .find_map(|answer| Some((answer.clone(), step(Outcome::Ok, &answer)?))),
        };
        let middle = 100 * (at as u64 + 2) + if is_final { 5_000 } else { 0 };
        let spread = if rng.random_bool(0.5) { 20 } else { 140 };
        let times = (middle - rng.random_range(1..spread)) * MS..(middle + rng.random_range(1..spread)) * MS;
        let mut call = Call::new(process, times, f, argument.clone());
        if nodes > 0 {
            call = call.via(["n1", "n2", "n3"][rng.random_range(0..nodes)]);
        }
        let Some((answer, next)) = effect else {
            calls.push(call.failed());
            continue;
        };
        if next != state {
            states.push(next);
        }
        calls.push(match rng.random_range(0..20) {
            0 => call.failed(),
            1 | 2 => {
                processes[at % CLIENTS] += CLIENTS as u64;
                call.unknown()
            }
            _ => call.returned(answer),
        });
    }
    History::from_calls(calls).unwrap()
}

/// An argument that writes what no other does.
fn unique(model: &str, f: &str, argument: Value, fresh: i64, state: &Value) -> Value {
    match (model, f) {
        ("kv", "write" | "append") => Value::Str(format!("<{fresh}>")),
        ("cas-register", "cas") => Value::pair(state.clone(), fresh.into()),
        ("counter" | "multi-register", _) => argument,
        ("set", "remove" | "contains") => state.items().last().cloned().unwrap_or(argument),
        (_, "write" | "add" | "append" | "enqueue" | "push" | "insert" | "propose") => fresh.into(),
        _ => argument,
    }
}
