//! Objects that held something before the first operation: [`InitialState::Any`] is right if and only if there is a beginning
//! from which an exhaustive search finds a linearization.

use partita_history::{Event, EventType, History, OpEvent, Value};
use rand::RngExt;
use rand::SeedableRng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;

use crate::brute_force::BruteForce;
use crate::specification::{ClassifiedOp, FailMeaning, InitialState, Model, Options, Specification};
use crate::{Verdict, check_with_witness, subhistory, verify};

/// What to make histories of.
struct Kind {
    model: &'static str,
    functions: &'static [&'static str],
    /// Arguments, results and beginnings, as JSON.
    inputs: fn(&str) -> &'static [&'static str],
    outputs: fn(&str) -> &'static [&'static str],
    beginnings: &'static [&'static str],
}

const NOTHING: &[&str] = &["null"];

const KINDS: &[Kind] = &[
    Kind {
        model: "register",
        functions: &["read", "write"],
        inputs: |f| if f == "read" { NOTHING } else { &["1", "2", "3"] },
        outputs: |f| {
            if f == "read" {
                &["null", "1", "2", "3", "4"]
            } else {
                NOTHING
            }
        },
        beginnings: &["null", "1", "2", "3", "4", "5"],
    },
    Kind {
        model: "cas-register",
        functions: &["read", "write", "cas", "cas"],
        inputs: |f| match f {
            "read" => NOTHING,
            "write" => &["1", "2", "3"],
            _ => &["[1,2]", "[4,1]", "[4,3]", "[2,3]", "[null,2]", "[3,4]"],
        },
        outputs: |f| {
            if f == "read" {
                &["null", "1", "2", "3", "4"]
            } else {
                NOTHING
            }
        },
        beginnings: &["null", "1", "2", "3", "4", "5"],
    },
    Kind {
        model: "write-once-register",
        functions: &["read", "propose"],
        inputs: |f| if f == "read" { NOTHING } else { &["1", "2"] },
        outputs: |_| &["null", "1", "2", "3"],
        beginnings: &["null", "1", "2", "3", "4"],
    },
    Kind {
        model: "kv",
        functions: &["read", "write", "append", "append"],
        inputs: |f| {
            if f == "read" {
                NOTHING
            } else {
                &["\"a\"", "\"b\"", "\"ab\""]
            }
        },
        outputs: |f| match f {
            "read" => &[
                "\"\"", "\"a\"", "\"b\"", "\"ab\"", "\"ca\"", "\"cab\"", "\"aab\"", "\"c\"",
            ],
            _ => NOTHING,
        },
        beginnings: &[
            "\"\"", "\"a\"", "\"b\"", "\"c\"", "\"ca\"", "\"ab\"", "\"cab\"", "\"aa\"", "\"aab\"", "\"d\"",
        ],
    },
    Kind {
        model: "counter",
        functions: &["read", "increment", "add", "decrement"],
        inputs: |f| if f == "add" { &["2", "3"] } else { NOTHING },
        outputs: |f| {
            if f == "read" {
                &["0", "1", "2", "3", "4", "5", "6"]
            } else {
                &["null", "null", "[0,3]", "[0,4]"]
            }
        },
        beginnings: &[
            "-24", "-23", "-22", "-21", "-20", "-19", "-18", "-17", "-16", "-15", "-14", "-13", "-12", "-11",
            "-10", "-9", "-8", "-7", "-6", "-5", "-4", "-3", "-2", "-1", "0", "1", "2", "3", "4", "5", "6",
            "7", "8", "9", "10", "11", "12", "13", "14",
        ],
    },
    Kind {
        model: "grow-only-set",
        functions: &["read", "add"],
        inputs: |f| if f == "read" { NOTHING } else { &["1", "2", "3"] },
        outputs: |f| match f {
            "read" => &["[]", "[1]", "[2]", "[1,2]", "[1,3]", "[1,2,3]", "[4]", "[1,4]"],
            _ => NOTHING,
        },
        beginnings: &[
            "[]", "[1]", "[2]", "[3]", "[4]", "[1,2]", "[1,3]", "[1,4]", "[2,3]", "[1,2,3]",
        ],
    },
    Kind {
        model: "list",
        functions: &["read", "append"],
        inputs: |f| if f == "read" { NOTHING } else { &["1", "2", "3"] },
        outputs: |f| match f {
            "read" => &[
                "[]", "[1]", "[2]", "[1,2]", "[4,1]", "[1,1]", "[4]", "[4,1,2]", "[1,2,3]",
            ],
            _ => NOTHING,
        },
        beginnings: &[
            "[]", "[1]", "[2]", "[4]", "[1,2]", "[4,1]", "[1,1]", "[4,1,2]", "[1,2,3]",
        ],
    },
    Kind {
        model: "mutex",
        functions: &["acquire", "release"],
        inputs: |_| NOTHING,
        outputs: |_| NOTHING,
        beginnings: &["\"free\"", "\"held\""],
    },
    Kind {
        model: "owned-mutex",
        functions: &["acquire", "release"],
        inputs: |_| &["1", "2", "3"],
        outputs: |_| NOTHING,
        beginnings: &["null", "1", "2", "3", "4"],
    },
    Kind {
        model: "fenced-lock",
        functions: &["acquire", "release"],
        inputs: |f| {
            if f == "acquire" {
                NOTHING
            } else {
                &["null", "1", "2", "3"]
            }
        },
        outputs: |f| if f == "acquire" { &["1", "2", "3"] } else { NOTHING },
        beginnings: &["-9", "0", "1", "2"],
    },
];

fn value(rng: &mut ChaCha8Rng, texts: &[&str]) -> Value {
    let text = texts.choose(rng).unwrap();
    Value::from_json(text).unwrap()
}

/// A history that is mostly what an object would do that started as one of the beginnings.
fn history(rng: &mut ChaCha8Rng, kind: &Kind, model: &Model, options: &Options) -> History {
    let start = value(rng, kind.beginnings);
    let specification = (model.specification)(&options.starting_as(start));
    let mut state = specification.initial();
    let clients = rng.random_range(1..4);
    let mut open: Vec<Option<OpEvent>> = vec![None; clients];
    let mut history = History::default();
    let (operations, right) = (rng.random_range(1..9), rng.random_range(60..101));
    let mut next = clients as u64;
    while history.len() < operations || open.iter().any(Option::is_some) {
        let client = rng.random_range(0..clients);
        let Some(mut event) = open[client].take() else {
            if history.len() < operations {
                let f = *kind.functions.choose(rng).unwrap();
                let event = OpEvent {
                    index: 0,
                    time: 0,
                    process: next,
                    kind: EventType::Invoke,
                    f: f.to_owned(),
                    key: None,
                    value: value(rng, (kind.inputs)(f)),
                    observed: None,
                    node: None,
                    error: None,
                };
                next += 1;
                history.push(Event::Op(event.clone())).unwrap();
                open[client] = Some(event);
            }
            continue;
        };
        let input = event.value.clone();
        event.kind = EventType::Ok;
        for _ in 0..12 {
            event.kind = match rng.random_range(0..100) {
                0..8 => EventType::Info,
                8..20 => EventType::Fail,
                _ => EventType::Ok,
            };
            event.value = value(rng, (kind.outputs)(&event.f));
            if rng.random_range(0..100) >= right {
                break;
            }
            if let Some(after) = step(&*specification, &event, &input, &state) {
                state = after;
                break;
            }
        }
        history.push(Event::Op(event)).unwrap();
    }
    history
}

/// The state after an operation that took effect as a whole; none if it can't have.
fn step(specification: &dyn Specification, event: &OpEvent, input: &Value, state: &Value) -> Option<Value> {
    let mut alone = History::default();
    let invoked = OpEvent {
        kind: EventType::Invoke,
        value: input.clone(),
        ..event.clone()
    };
    alone.push(Event::Op(invoked)).ok()?;
    alone.push(Event::Op(event.clone())).ok()?;
    match specification.classify(&alone.operation(0)).ok()? {
        None => Some(state.clone()),
        Some(class) => specification.step(state, &class),
    }
}

fn is_linearizable_from(history: &History, model: &Model, options: &Options, start: &str) -> bool {
    let options = options.starting_as(Value::from_json(start).unwrap());
    let specification = (model.specification)(&options);
    let all: Vec<usize> = (0..history.len()).collect();
    let (entries, classes) = subhistory::classify(history, &all, &*specification).unwrap();
    let candidates = entries.iter().map(|entry| ClassifiedOp {
        class: classes.get(entry.class),
        invoked: entry.invoked,
        deadline: entry.deadline,
    });
    BruteForce::new(&*specification, candidates.collect())
        .is_linearizable()
        .unwrap()
}

#[test]
fn any_beginning_is_one_that_all_agree_on() {
    for kind in KINDS {
        let model = Model::by_name(kind.model).unwrap();
        let (mut valid, mut invalid, mut from_elsewhere) = (0, 0, 0);
        let histories = super::histories(2_000);
        for seed in 0..histories {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let options = Options {
                before: InitialState::Any,
                fail: [FailMeaning::Dropped, FailMeaning::Observed][rng.random_range(0..2)],
                ..Options::default()
            };
            let history = history(&mut rng, kind, model, &options);
            let from: Vec<&str> = kind
                .beginnings
                .iter()
                .copied()
                .filter(|start| is_linearizable_from(&history, model, &options, start))
                .collect();
            let (analysis, witnesses) = check_with_witness(&history, model, &options, &|| false).unwrap();
            let expected = match (
                from.is_empty(),
                crate::checking::verdict_sentence::unexercised(&history, &*(model.specification)(&options))
                    .is_none(),
            ) {
                (true, _) => Verdict::Invalid,
                (false, true) => Verdict::Valid,
                (false, false) => Verdict::NotExercised,
            };
            assert_eq!(
                analysis.verdict, expected,
                "{}, seed {seed}, from {from:?}: {history:#?}",
                model.name
            );
            if expected == Verdict::Valid {
                verify(&history, model, &options, &witnesses).unwrap();
            }
            valid += usize::from(expected == Verdict::Valid);
            invalid += usize::from(expected == Verdict::Invalid);
            from_elsewhere += usize::from(!from.is_empty() && from.len() < kind.beginnings.len());
        }
        let enough = histories as usize / 50;
        assert!(
            valid > enough && invalid > enough && from_elsewhere > enough,
            "{}: {valid} valid, {invalid} invalid, {from_elsewhere} from some beginnings only",
            model.name
        );
    }
}
