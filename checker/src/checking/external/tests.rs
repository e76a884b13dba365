use std::sync::atomic::AtomicI64;

use partita_history::{Call, OpId};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::story::Story;
use super::*;
use crate::tests::counterexamples;
use crate::tests::model_generator::{self, Shape};
use crate::unreadable_results::shown;
use crate::{Model, check};

type Answer = Option<Result<Vec<Value>, String>>;

/// A model whose step gets the state, the function, the argument and the result, if that is known.
struct Closure<F>(F);

impl<F: Fn(&Value, &str, &Value, Option<&Value>) -> Answer + Send + Sync> ExternalModel for Closure<F> {
    fn is_by_key(&self) -> bool {
        true
    }

    fn is_read_only(&self, f: &str) -> bool {
        f == "read"
    }

    fn text(&self, it: &Operation<'_>) -> String {
        let result = Some(it.output).filter(|_| it.outcome == Outcome::Ok);
        serde_json::to_string(&(it.f, it.input, Vec::from_iter(result))).unwrap()
    }

    fn initial(&self, _: Option<&Value>) -> Option<Vec<Value>> {
        Some(vec![Value::Null])
    }

    fn step(&self, state: &Value, operation: &str) -> Answer {
        let (f, input, result): (String, Value, Vec<Value>) = serde_json::from_str(operation).unwrap();
        self.0(state, &f, &input, result.first())
    }

    fn describe(&self, _: &Value) -> Option<String> {
        None
    }
}

fn judged(
    history: &History,
    step: impl Fn(&Value, &str, &Value, Option<&Value>) -> Answer + Send + Sync + 'static,
) -> Result<CheckResult, String> {
    let model: Arc<dyn ExternalModel> = Arc::new(Closure(step));
    let options = Options::default();
    check_external(history, &model, &CheckContext::new(&options, &|| false)).map_err(|it| it.to_string())
}

/// A register. `either` writes any one of its arguments.
fn register(state: &Value, f: &str, input: &Value, result: Option<&Value>) -> Answer {
    Some(match f {
        "write" => Ok(vec![input.clone()]),
        "either" => Ok(input.items().to_vec()),
        _ if result == Some(state) => Ok(vec![state.clone()]),
        _ => Err(format!("it holds {state}")),
    })
}

fn in_a_row(calls: &[(&str, Value, Value)]) -> History {
    let calls = (0..).zip(calls).map(|(at, (f, input, output))| {
        Call::new(1, 10 * at..10 * at + 5, f, input.clone()).returned(output.clone())
    });
    History::from_calls(calls).unwrap()
}

fn write(value: i64) -> (&'static str, Value, Value) {
    ("write", value.into(), value.into())
}

fn read(value: i64) -> (&'static str, Value, Value) {
    ("read", Value::Null, value.into())
}

#[test]
fn it_agrees_with_the_built_in_register() {
    let (model, options) = (Model::by_name("register").unwrap(), Options::default());
    let mut invalid = 0;
    for seed in 0..1_000 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let shape = Shape {
            operations: rng.random_range(2..14),
            clients: rng.random_range(1..5),
            crashed: 20,
            wrong: 10,
        };
        let history = model_generator::history(rng, model.name, &*(model.specification)(&options), shape);
        let expected = check(&history, model, &options, &|| false).unwrap().verdict == Verdict::Invalid;
        let found = judged(&history, register).unwrap();
        assert_eq!(found.verdict == Verdict::Invalid, expected, "seed {seed}");
        invalid += u32::from(expected);
    }
    assert!((100..900).contains(&invalid), "{invalid}");
}

#[test]
fn the_story_ends_with_the_sentence_of_the_model() {
    let history = in_a_row(&[write(1), read(1), write(2), read(1)]);
    let anomaly = judged(&history, register).unwrap().anomalies.remove(0);
    assert_eq!(anomaly.operations, [0, 2, 3], "the first read is not needed");
    assert_eq!(
        anomaly.story,
        "No order of the operations explains read = 1 by client 1, which ended at 0.000 s. In one attempt, after \
         write 1 by client 1, then write 2 by client 1, the state is 2, and the model says: it holds 2."
    );
}

/// A lock whose `try` answers whether it got it.
fn lock(state: &Value, f: &str, _: &Value, result: Option<&Value>) -> Answer {
    let (held, is_free) = (Value::Bool(true), state.is_null());
    Some(match f {
        "try" if result.is_none_or(|got| *got == Value::Bool(is_free)) => Ok(vec![held]),
        "release" if !is_free => Ok(vec![Value::Null]),
        _ => Err(format!("it is {}", if is_free { "free" } else { "held" })),
    })
}

#[test]
fn steps_that_lead_back_to_the_same_state_go_whatever_their_function() {
    let tried = |got: bool| ("try", Value::Null, Value::Bool(got));
    let round = [tried(true), tried(false), ("release", Value::Null, Value::Null)];
    let calls = round.iter().cycle().take(3_002).cloned().chain([tried(true)]);
    let found = judged(&in_a_row(&Vec::from_iter(calls)), lock).unwrap();
    assert_eq!(found.reason, "The history is not linearizable.");
    let anomaly = &found.anomalies[0];
    assert_eq!(anomaly.operations, [3_000, 3_002], "{}", anomaly.story);
    assert!(anomaly.confirmed && anomaly.minimal);
}

#[test]
fn of_a_counterexample_that_stays_long_the_end_is_told() {
    let counter = |state: &Value, f: &str, _: &Value, result: Option<&Value>| {
        let count = if let &Value::Int(count) = state { count } else { 0 };
        let is_fine = f == "add" || result == Some(state);
        Some(Ok(Vec::from_iter(
            is_fine.then(|| Value::Int(count + i64::from(f == "add"))),
        )))
    };
    let mut calls = vec![("add", Value::Null, Value::Null); 100];
    calls.push(read(99));
    let anomaly = judged(&in_a_row(&calls), counter).unwrap().anomalies.remove(0);
    let edges = Vec::from_iter(anomaly.edges.iter().map(|edge| (edge.before, edge.after)));
    assert_eq!(edges, [(97, 98), (98, 99), (99, 100)]);
    assert!(
        anomaly
            .story
            .contains("after 100 steps of the counterexample that end with"),
        "{}",
        anomaly.story
    );
}

/// A built-in model as a script would have it, with no function said to be read-only but `read`.
fn as_script(model: &Model) -> impl Fn(&Value, &str, &Value, Option<&Value>) -> Answer + Send + Sync + use<> {
    let specification = (model.specification)(&Options::default());
    move |state, f, input, result| {
        let initial = specification.initial();
        let outcome = result.map_or(Outcome::Info, |_| Outcome::Ok);
        let operation = model_generator::operation(0, f, input, outcome, result.unwrap_or(&Value::Null));
        let before = if state.is_null() { &initial } else { state };
        let after = match specification.classify(&operation).unwrap() {
            Some(class) => specification.step(before, &class),
            None => Some(before.clone()),
        };
        let after = after.map(|after| vec![if after == initial { Value::Null } else { after }]);
        Some(after.ok_or(format!("no {f} at {state}")))
    }
}

/// Checks what a story claims against the history and the model.
fn verify(story: &Story, history: &History, named: &[OpId], step: &dyn Fn(&Value, OpId) -> Answer) {
    let Some(attempt) = &story.attempt else { return };
    let order = [&attempt.steps[..], &[attempt.refused]].concat();
    for (at, &id) in order.iter().enumerate() {
        assert!(named.contains(&id) && !order[..at].contains(&id));
        let began = history.operation(id).invoked.position;
        let had_ended = |&&other: &&OpId| history.operation(other).deadline().is_some_and(|end| end < began);
        assert!(
            named
                .iter()
                .filter(had_ended)
                .all(|other| order[..at].contains(other))
        );
    }
    let after = |state: Value, &id: &OpId| step(&state, id).unwrap().unwrap().remove(0);
    let state = attempt.steps.iter().fold(Value::Null, after);
    let sentence = step(&state, attempt.refused).unwrap().unwrap_err();
    assert_eq!(
        attempt.why,
        format!("the state is {}, and the model says: {sentence}", shown(&state))
    );
}

#[test]
fn counterexamples_have_no_excuse_and_their_stories_are_true() {
    let histories = crate::tests::histories(600);
    for name in [
        "cas-register",
        "mutex",
        "semaphore",
        "counter",
        "set",
        "fifo-queue",
        "stack",
    ] {
        let model = Model::by_name(name).unwrap();
        let (script, specification) = (as_script(model), (model.specification)(&Options::default()));
        let answer = |state: &Value, it: &Operation<'_>| match it.outcome {
            Outcome::Fail => Some(Ok(vec![state.clone()])),
            outcome => script(
                state,
                it.f,
                it.input,
                (outcome == Outcome::Ok).then_some(it.output),
            ),
        };
        let next = |state: &Value, it: &Operation<'_>| answer(state, it).unwrap().unwrap_or_default();
        let mut told = 0;
        for seed in 0..histories {
            let rng = &mut ChaCha8Rng::seed_from_u64(seed);
            let shape = counterexamples::shape(rng);
            let history = model_generator::history(rng, name, &*specification, shape);
            let Some(anomaly) = judged(&history, as_script(model)).unwrap().anomalies.pop() else {
                continue;
            };
            let flaw = counterexamples::flaw(&history, &anomaly, &Value::Null, &next);
            assert_eq!(flaw, None, "{name}, seed {seed}");
            let story = Story::of(&anomaly);
            assert_eq!(anomaly.story, story.text(&history));
            let ended = history.operation(story.culprit).deadline();
            let began = |&id: &OpId| Some(history.operation(id).invoked.position);
            assert!(anomaly.operations.iter().all(|id| began(id) < ended));
            verify(&story, &history, &anomaly.operations, &|state, id| {
                answer(state, &history.operation(id))
            });
            told += u64::from(story.attempt.is_some());
        }
        assert!(told * 20 > histories, "{name}: {told}");
    }
}

#[test]
fn a_read_settles_which_of_several_states_it_is() {
    let either = ("either", Value::pair(1.into(), 2.into()), Value::Null);
    for (reads, expected) in [
        ([1, 1], Verdict::Valid),
        ([2, 2], Verdict::Valid),
        ([1, 2], Verdict::Invalid),
    ] {
        let history = in_a_row(&[either.clone(), read(reads[0]), read(reads[1])]);
        assert_eq!(judged(&history, register).unwrap().verdict, expected);
    }
    // If the long read took effect at once, it would rule out what the short one needs.
    let history = History::from_calls([
        Call::new(1, 0..10, "either", [1, 2]),
        Call::new(2, 20..90, "read", ()).returned(1),
        Call::new(1, 30..40, "read", ()).returned(2),
        Call::new(1, 50..60, "write", 1),
    ]);
    assert_eq!(
        judged(&history.unwrap(), register).unwrap().verdict,
        Verdict::Valid
    );
}

#[test]
fn a_step_without_an_answer_is_no_violation_and_no_proof() {
    let history = in_a_row(&[write(1), read(1), write(2), read(1)]);
    let mut verdicts = Vec::new();
    for answers in 0..30 {
        let left = AtomicI64::new(answers);
        let found = judged(&history, move |state, f, input, result| {
            register(state, f, input, result).filter(|_| left.fetch_sub(1, Relaxed) > 0)
        });
        let found = found.unwrap();
        for anomaly in &found.anomalies {
            assert!(
                [0, 2, 3].iter().all(|id| anomaly.operations.contains(id)),
                "{answers}"
            );
        }
        verdicts.push(found.verdict);
    }
    verdicts.dedup();
    assert_eq!(verdicts, [Verdict::Unknown, Verdict::Invalid]);
}

#[test]
fn a_model_that_contradicts_itself_gives_no_verdict() {
    let history = in_a_row(&[write(1), read(1), write(2), read(2)]);
    let kept = AtomicI64::new(0);
    let keeps_its_own_state = move |state: &Value, f: &str, input: &Value, result: Option<&Value>| {
        if let ("write", &Value::Int(value)) = (f, input) {
            kept.store(value, Relaxed);
        }
        let is_fine = f == "write" || result == Some(&kept.load(Relaxed).into());
        Some(Ok(Vec::from_iter(is_fine.then(|| state.clone()))))
    };
    let error = judged(&history, keeps_its_own_state).unwrap_err();
    assert!(
        error.starts_with("the model is not pure: for the state "),
        "{error}"
    );
    let error = judged(&history, |_, _, input, _| Some(Ok(vec![input.clone()]))).unwrap_err();
    assert!(
        error.starts_with("a function in `read_only` changed the state"),
        "{error}"
    );
}

#[test]
fn an_operation_without_a_key_beside_others_is_refused() {
    let calls = [
        Call::new(1, 0..1, "write", 1).on("x"),
        Call::new(1, 2..3, "read", ()).returned(1),
    ];
    let error = judged(&History::from_calls(calls).unwrap(), register).unwrap_err();
    assert!(error.contains("`read` by process 1): it has no key"), "{error}");
}

#[test]
fn a_model_that_breaks_in_a_state_that_never_was_still_tells_its_story() {
    let calls = [write(1), ("take", Value::Null, Value::Null)].into_iter().cycle();
    let calls = Vec::from_iter(calls.take(40).chain([read(1)]));
    let found = judged(&in_a_row(&calls), |state, f, input, result| match f {
        "take" => (!state.is_null()).then(|| Ok(vec![Value::Null])),
        _ => register(state, f, input, result),
    });
    let story = found.unwrap().anomalies.remove(0).story;
    assert!(story.ends_with("the model says: it holds null."), "{story}");
}
