//! The check against an oracle that tries every order, and its stories on small histories.

mod claims;
mod crowds;
mod oracle;

use std::collections::BTreeMap;

use partita_history::ordered_map::{BYPASS_LOG, RESTART, parse};
use partita_history::{Call, History, Outcome, Value};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use self::oracle::{Store, counts, is_valid};
use super::steps::Durability::{self, Acknowledged, Full, Prefix};
use super::{ACKNOWLEDGED_MAP, DURABLE_MAP, OrderedMapChecker, PREFIX_MAP};
use crate::{Analysis, Options, Verdict, Witness};

fn checker(durability: Durability) -> OrderedMapChecker {
    match durability {
        Full => DURABLE_MAP,
        Acknowledged => ACKNOWLEDGED_MAP,
        Prefix => PREFIX_MAP,
    }
}

/// Verifies the witness of a pass, and the claims of a violation.
fn analysis(history: &History, durability: Durability) -> Analysis {
    let (model, options) = (checker(durability).model, Options::default());
    let (found, witnesses) = crate::check_with_witness(history, &model, &options, &|| false).unwrap();
    match found.verdict {
        Verdict::Invalid => claims::verify(history, durability),
        _ => assert_eq!(
            crate::verify(history, &model, &options, &witnesses),
            Ok(()),
            "{durability:?}, {witnesses:?}\n{history:#?}"
        ),
    }
    found
}

fn call(text: &str) -> (&'static str, Value) {
    match text {
        "restart()" => (RESTART, Value::Null),
        _ => match text.strip_prefix("restart(").and_then(|it| it.strip_suffix(')')) {
            Some(calls) => (
                RESTART,
                Value::map([(BYPASS_LOG.into(), Value::from_json(calls).unwrap())]),
            ),
            None => parse(text).unwrap(),
        },
    }
}

const HISTORIES: u64 = 5_000;

fn histories() -> u64 {
    partita_skip::histories(HISTORIES)
}

/// How many kinds of calls are drawn.
const KINDS: u32 = 27;

fn random_call(rng: &mut ChaCha8Rng, kind: u32, number: u64, has_snapshot: bool) -> String {
    let space = ["\"s1\"", "\"s2\""][usize::from(rng.random_ratio(1, 6))];
    let [key, other] = [(); 2].map(|()| ["\"a\"", "\"b\"", "\"c\""][rng.random_range(0..3)]);
    // Some values repeat.
    let value = if rng.random_ratio(1, 4) { 1 } else { number };
    let maybe = ["null".to_owned(), value.to_string()][rng.random_range(0..2)].clone();
    match kind {
        25 => format!("load({space}, [[{key},{value}]])"),
        26 => r#"maintain("compact")"#.into(),
        0..=3 => format!("put({space}, {key}, {value})"),
        20 => format!("load({space}, [[{key},{value}]])"),
        4 => format!("delete({space}, {key})"),
        5 | 6 => format!("batch({space}, [[{key},{value}],[{other},{maybe}]])"),
        7 => format!("multi-batch([[\"s1\",{key},{maybe}],[\"s2\",{other},{value}]])"),
        8 => format!("delete-range({space}, {key}, {other})"),
        9 => format!("{}({space})", ["clear", "drop-space"][rng.random_range(0..2)]),
        10 => format!("create-space({space})"),
        11 => "spaces()".into(),
        12 | 13 => "restart()".into(),
        14 => ["sync()", "sync()", "reopen()"][rng.random_range(0..3)].into(),
        15 | 16 if !has_snapshot => "snapshot(1)".into(),
        15 => format!("snapshot-scan({space}, 1)"),
        16 => format!("snapshot-get({space}, 1, {key})"),
        17 | 18 => format!("get({space}, {key})"),
        19 => format!(
            "{}({space}, {key}, \"c\")",
            ["range", "reverse-range"][rng.random_range(0..2)]
        ),
        _ => format!("scan({space})"),
    }
}

/// Overlapping calls on a store that now and then loses writes in a crash, forgets a call, or makes one too late.
fn random_history(seed: u64) -> History {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let (mut store, mut calls, mut has_snapshot) = (Store::default(), Vec::new(), false);
    let restart = [
        "restart()",
        "restart()",
        "restart([])",
        r#"restart(["put","delete-range","batch"])"#,
    ][rng.random_range(0..4)];
    let (width, mut late) = (rng.random_range(1..40), None::<(&str, Value)>);
    // With few kinds beside puts, restarts and scans, rare calls meet each other. That is hard on the oracle, so only long runs have it.
    let few = (seed >= HISTORIES && seed.is_multiple_of(4))
        .then(|| [0, 12, 21, rng.random_range(4..11), rng.random_range(0..KINDS)]);
    for number in 2..rng.random_range(6..if few.is_some() { 10 } else { 14 }) {
        let kind = match few {
            Some(few) => few[rng.random_range(0..few.len())],
            None => rng.random_range(0..KINDS),
        };
        let (f, argument) = call(&random_call(rng, kind, number, has_snapshot).replace("restart()", restart));
        let moment = 100 + 10 * number;
        // A read in a snapshot begins after the snapshot has.
        let early = if f.starts_with("snapshot-") { 1 } else { width };
        let times = moment - rng.random_range(0..early)..moment + 1 + rng.random_range(0..width);
        let made = Call::new(number, times, f, argument.clone());
        has_snapshot |= f == "snapshot";
        if let Some((f, argument)) = late.take_if(|_| rng.random_ratio(1, 3)) {
            store.perform(f, &argument);
        }
        if f == RESTART && rng.random() {
            let mut all = store.crashed(&argument);
            store = all.swap_remove(rng.random_range(0..all.len()));
        }
        let is_special = f.starts_with("snapshot") || f == RESTART;
        let result = match rng.random_ratio(1, 4) && !is_special {
            true => {
                let result = store.clone().perform(f, &argument);
                late = Some((f, argument));
                result
            }
            false => store.perform(f, &argument),
        };
        calls.push(match rng.random_range(0..12) {
            0..=2 => made.unknown(),
            3 if !is_special => made.failed(),
            _ => made.returned(result.unwrap()),
        });
    }
    History::from_calls(calls).unwrap()
}

/// The history of these calls alone.
fn only(history: &History, calls: &[usize]) -> History {
    let calls = calls.iter().map(|&id| {
        let it = history.operation(id);
        let times = it.invoked.position.into()..it.completed.unwrap().position.into();
        let call = Call::new(it.process, times, it.f, it.input.clone());
        match it.outcome {
            Outcome::Ok => call.returned(it.output.clone()),
            Outcome::Fail => call.failed(),
            Outcome::Info => call.unknown(),
        }
    });
    History::from_calls(calls).unwrap()
}

#[test]
fn it_agrees_with_an_oracle_that_tries_every_order() {
    let count = histories().max(1_500);
    let (mut tally, mut names) = (BTreeMap::new(), BTreeMap::new());
    for seed in 0..count {
        let history = random_history(seed);
        let all = Vec::from_iter(history.operations());
        let left = Vec::from_iter((0..all.len()).filter(|&id| counts(&all, &all[id])));
        let verdicts = [Full, Acknowledged, Prefix].map(|durability| {
            let found = analysis(&history, durability);
            let expected = is_valid(&all, &left, durability);
            assert_eq!(
                found.verdict != Verdict::Invalid,
                expected,
                "seed {seed}, {durability:?}: {found}\n{all:#?}"
            );
            for anomaly in &found.anomalies {
                let case = format!("seed {seed}, {durability:?}: {found}\n{all:#?}");
                let named = only(&history, &anomaly.operations);
                assert_eq!(analysis(&named, durability).verdict, Verdict::Invalid, "{case}");
                // Nor is it the lack of some write that makes them invalid.
                let is_kept =
                    |id: &usize| anomaly.operations.contains(id) || !super::calls::is_read(all[*id].f);
                let kept = Vec::from_iter(left.iter().copied().filter(is_kept));
                assert!(!is_valid(&all, &kept, durability) && anomaly.minimal, "{case}");
                *names.entry(anomaly.name.clone()).or_insert(0) += 1;
            }
            expected
        });
        *tally.entry(verdicts).or_insert(0) += 1;
    }
    // Only a full sample has the rare cases.
    if count >= HISTORIES {
        assert!(names.len() >= 8 && names["no order"] > 0, "{names:?}");
        assert!(tally[&[false, true, true]] > 0, "{tally:?}");
    }
    for verdicts in [[true; 3], [false, false, true], [false; 3]] {
        assert!(tally[&verdicts] > count / 100, "{tally:?}");
    }
}

/// One call after another, each with `?` for an unknown outcome, with `!` for a failure, or with its result after `=`.
fn sequence(calls: &str) -> History {
    let calls = (0..).zip(calls.split("; ")).map(|(number, text)| {
        let (text, result) = text.split_once(" = ").unwrap_or((text, "null"));
        let (f, argument) = call(text.trim_end_matches(['?', '!']));
        let made = Call::new(
            number,
            (number + 1) * 1_000_000..(number + 1) * 1_000_000 + 1,
            f,
            argument,
        );
        match text.chars().last() {
            Some('?') => made.unknown(),
            Some('!') => made.failed(),
            _ => made.returned(Value::from_json(result).unwrap()),
        }
    });
    History::from_calls(calls).unwrap()
}

#[test]
fn each_kind_of_violation_has_its_story() {
    for (calls, durability, name, story) in [
        (
            r#"put("a", 1); get("a") = 1; reopen(); scan() = []"#,
            Prefix,
            "lost write",
            r#"At 0.004 s, scan() returned nothing for "a". But put("a", 1) was acknowledged at 0.001 s. At 0.002 s, get("a") returned 1 for "a". In between, the store was closed cleanly and opened again."#,
        ),
        (
            r#"put("a", 1); sync(); restart(); get("a")"#,
            Prefix,
            "lost write",
            "A sync was acknowledged at 0.002 s.",
        ),
        (
            r#"put("a", 1); put("a", 2); get("a") = 1"#,
            Full,
            "stale read",
            r#"That is as put("a", 1) left it."#,
        ),
        (
            r#"put("a", 1); clear(); get("a") = 1"#,
            Full,
            "deleted value returned",
            "But clear() was acknowledged",
        ),
        (
            r#"put("a", 1)?; restart(); get("a") = 1; restart(); get("a")"#,
            Full,
            "seen write undone",
            "which was never acknowledged",
        ),
        (
            r#"put("a", 1)?; restart(); get("a"); restart(); get("a") = 1"#,
            Full,
            "seen write undone",
            r#"get("a") returned nothing"#,
        ),
        (
            r#"batch([["a",1],["b",2]])?; restart(); scan() = [["a",1]]"#,
            Full,
            "partial batch",
            "is there in part",
        ),
        (
            r#"put("a", 1); put("b", 2); restart(); scan() = [["b",2]]"#,
            Prefix,
            "gap in the writes",
            "without an earlier one",
        ),
        (
            r#"put("a", 1); get("a") = 2"#,
            Full,
            "read from nowhere",
            "No call",
        ),
        (
            r#"snapshot(1); put("a", 1); snapshot-get(1, "a") = 1"#,
            Full,
            "wrong snapshot",
            "began only at 0.002 s",
        ),
        (
            r#"create-space("s1"); reopen(); spaces() = ["default"]"#,
            Full,
            "lost space",
            r#"did not list "s1""#,
        ),
        (
            r#"create-space("s1"); drop-space("s1"); spaces() = ["s1"]"#,
            Full,
            "dropped space returned",
            "listed",
        ),
        (
            r#"range("a", "c") = [["b",1],["a",1]]"#,
            Full,
            "wrong scan",
            r#"returned "b" before "a""#,
        ),
        (
            r#"reverse-range("a", "c") = [["c",1]]"#,
            Full,
            "wrong scan",
            "outside its bounds",
        ),
        (
            r#"put("a", 1); scan() = [["a",1],["a",1]]"#,
            Full,
            "wrong scan",
            "twice",
        ),
        (
            r#"batch([["a",1],["b",2]]); clear()?; restart(); scan() = [["a",1]]"#,
            Full,
            "no order",
            "clear() with an unknown outcome",
        ),
        (
            r#"batch([["a",1],["c",2]]); scan() = [["a",1],["c",2]]; delete-range("b", "c"); scan() = [["a",1]]"#,
            Full,
            "lost write",
            r#"In between came delete-range("b", "c") at 0.003 s, which must not change "c"."#,
        ),
        (
            r#"put("a", 1); maintain("compact"); scan() = []; get("a")"#,
            Full,
            "lost write",
            r#"maintain("compact") at 0.002 s, which must not change "a". No later read returned 1 for "a"."#,
        ),
        (
            r#"put("a", 1); maintain("compact"); scan() = []; get("a") = 1"#,
            Full,
            "stale read",
            r#"In between came maintain("compact")"#,
        ),
        (
            r#"put("a", 1)?; snapshot(1); snapshot-get(1, "a") = 1; snapshot-scan(1) = []"#,
            Full,
            "wrong snapshot",
            r#"snapshot-scan(1) returned nothing for "a". But at 0.003 s, snapshot-get(1, "a") returned 1 for "a". Both read"#,
        ),
        (
            r#"put("a", 1)?; snapshot(1); get("a"); snapshot-get(1, "a") = 1"#,
            Full,
            "stale read",
            r#"had been taken at 0.002 s, before get("a") began at 0.003 s."#,
        ),
        (
            r#"put("a", 1)!; get("a") = 1"#,
            Full,
            "read of a failed write",
            r#"But put("a", 1) was reported as failed at 0.001 s"#,
        ),
    ] {
        let found = analysis(&sequence(calls), durability);
        let anomaly = found
            .anomalies
            .first()
            .unwrap_or_else(|| panic!("{calls}: {found}"));
        assert!(
            anomaly.name == name && anomaly.story.contains(story),
            "{calls}: {found}"
        );
    }
}

#[test]
fn only_the_weaker_promise_allows_a_crash_to_lose_the_latest_writes() {
    let history =
        sequence(r#"put("a", 1); sync(); put("b", 2); put("c", 3); restart(); scan() = [["b",2],["a",1]]"#);
    assert_eq!(analysis(&history, Prefix).verdict, Verdict::Valid);
    assert_eq!(analysis(&history, Full).verdict, Verdict::Invalid);
}

#[test]
fn a_store_may_promise_only_what_it_has_acknowledged() {
    let seen = sequence(r#"put("a", 1); put("a", 2)?; get("a") = 2; delete("b"); restart(); get("a") = 1"#);
    assert_eq!(analysis(&seen, Acknowledged).verdict, Verdict::Valid);
    assert_eq!(analysis(&seen, Full).anomalies[0].name, "seen write undone");
    let acknowledged = sequence(r#"put("a", 1); put("a", 2); restart(); get("a") = 1"#);
    assert_eq!(
        analysis(&acknowledged, Acknowledged).anomalies[0].name,
        "lost write"
    );
}

#[test]
fn a_load_may_survive_a_crash_that_loses_earlier_writes() {
    let calls = r#"put("a", 1)?; get("a") = 1; load([["b",2]]); restart(); scan() = [["b",2]]"#;
    for (durability, with_load) in [
        (Full, Verdict::Invalid),
        (Acknowledged, Verdict::Valid),
        (Prefix, Verdict::Valid),
    ] {
        assert_eq!(analysis(&sequence(calls), durability).verdict, with_load);
        let with_batch = sequence(&calls.replace("load", "batch"));
        assert_eq!(analysis(&with_batch, durability).verdict, Verdict::Invalid);
    }
}

#[test]
fn the_restart_says_which_calls_bypass_the_log() {
    let verdict = |calls: &str| analysis(&sequence(calls), Prefix).verdict;
    let space = r#"create-space("s1"); put("s1", "a", 1); create-space("s2"); restart(); spaces() = ["s1","s2"]; scan("s1") = []"#;
    assert_eq!(verdict(space), Verdict::Valid);
    assert_eq!(
        verdict(&space.replace("restart()", r#"restart(["load"])"#)),
        Verdict::Invalid
    );
    let range = r#"put("a", 1); sync(); put("c", 2); delete-range("a", "b"); restart(); scan() = []"#;
    assert_eq!(verdict(range), Verdict::Invalid);
    assert_eq!(
        verdict(&range.replace("restart()", r#"restart(["delete-range"])"#)),
        Verdict::Valid
    );
    // Every other load survives, without a search through their subsets.
    let loads = Vec::from_iter((0..60).map(|key| format!(r#"load([["k{key}",{key}]])"#)));
    let left = Vec::from_iter((0..60).step_by(2).map(|key| format!(r#"["k{key}",{key}]"#)));
    let calls = format!("{}; restart(); scan() = [{}]", loads.join("; "), left.join(","));
    assert_eq!(verdict(&calls), Verdict::Valid);
    // Nor do the ways to one state multiply with every crash that the load survives.
    let (idle, crash) = (r#"delete("x"); "#, r#"; restart(); scan() = [["b",2]]"#);
    let calls = format!(r#"{}put("a", 1); load([["b",2]])"#, idle.repeat(20));
    assert_eq!(verdict(&(calls + &crash.repeat(30))), Verdict::Valid);
}

#[test]
fn a_removal_that_bypasses_the_log_is_durable_only_if_it_had_something_to_remove() {
    let calls = r#"put("a", 1); batch([["a",null],["b",2]])?; get("b") = 2; delete-range("a", "b"); restart(["delete-range"]); scan() = "#;
    let verdict = |calls: String| analysis(&sequence(&calls), Acknowledged).verdict;
    assert_eq!(verdict(format!(r#"{calls}[["a",1]]"#)), Verdict::Valid);
    assert_eq!(verdict(format!("{calls}[]")), Verdict::Invalid);
    assert_eq!(verdict(format!(r#"put("aa", 3)?; {calls}[]"#)), Verdict::Valid);
}

#[test]
fn two_scans_that_disagree_on_the_order_of_two_writes_are_both_named() {
    let made = |client, times, text| {
        let (f, argument) = call(text);
        Call::new(client, times, f, argument)
    };
    let entries = |text| Value::from_json(text).unwrap();
    let history = History::from_calls([
        made(0, 0..90, r#"put("a", 1)"#),
        made(1, 1..91, r#"put("b", 2)"#),
        made(2, 2..3, r#"get("c")"#),
        made(3, 10..30, "scan()").returned(entries(r#"[["a",1]]"#)),
        made(4, 20..40, "scan()").returned(entries(r#"[["b",2]]"#)),
    ]);
    let anomaly = analysis(&history.unwrap(), Full).anomalies.remove(0);
    assert_eq!(anomaly.operations, [0, 1, 3, 4]);
    assert!(
        anomaly
            .story
            .contains(r#"returned 1 for "a" and nothing for "b""#),
        "{anomaly}"
    );
}

#[test]
fn a_read_that_only_shows_what_a_crash_may_lose_is_not_blamed() {
    let found = analysis(
        &sequence(r#"put("a", 1); restart(); get("a"); get("b") = 7"#),
        Prefix,
    );
    assert_eq!(
        (&*found.anomalies[0].name, found.anomalies[0].culprit),
        ("read from nowhere", 3)
    );
}

#[test]
fn many_deletes_of_unknown_outcome_before_a_crash_do_not_multiply() {
    let calls = |f: &dyn Fn(u32) -> String| Vec::from_iter((0..40).map(f)).join("; ");
    let puts = calls(&|key| format!(r#"put("k{key}", {key})"#));
    let deletes = calls(&|key| format!(r#"delete("k{key}")?"#));
    let left = Vec::from_iter((2..40).map(|key| format!(r#"["k{key}",{key}]"#))).join(",");
    let history = sequence(&format!(
        "{puts}; sync(); {deletes}; restart(); scan() = [{left}]"
    ));
    let options = Options {
        memory_bytes_max: 1 << 20,
        ..Options::default()
    };
    let found = crate::check(&history, &PREFIX_MAP.model, &options, &|| false);
    assert_eq!(found.unwrap().verdict, Verdict::Valid);
}

#[test]
fn a_wrong_witness_is_refused() {
    use crate::WitnessError::{Impossible, Misplaced, Missing, RealTime};
    let history =
        sequence(r#"put("a", 1); sync(); put("b", 2); put("c", 3); restart(); scan() = [["a",1],["b",2]]"#);
    for (order, durability, expected) in [
        (&[0, 1, 2, 3, 4, 3, 5][..], Prefix, Ok(())),
        (&[0, 1, 2, 3, 4, 3, 5], Full, Err(Misplaced(3))),
        (&[0, 1, 2, 3, 4, 3, 5], Acknowledged, Err(Misplaced(3))),
        (&[0, 1, 2, 3, 4, 5], Prefix, Err(Impossible(5))),
        (&[0, 1, 2, 3, 4, 2, 5], Prefix, Err(Impossible(3))),
        (&[0, 1, 2, 3, 4, 0, 3, 5], Prefix, Err(Misplaced(0))),
        (&[0, 2, 3, 4, 3, 5], Prefix, Err(Missing(1))),
        (&[0, 1, 2, 5, 3], Prefix, Err(RealTime { late: 3, early: 5 })),
    ] {
        let witness = Witness {
            key: None,
            order: order.to_vec(),
        };
        let found = crate::verify(
            &history,
            &checker(durability).model,
            &Options::default(),
            &[witness],
        );
        assert_eq!(found, expected, "{order:?}");
    }
}

#[test]
fn results_that_say_nothing_are_no_evidence() {
    for calls in [
        r#"put("a", 1); restart(); get("a")?"#,
        r#"put("a", 1); spaces() = []"#,
        r#"put("a", 1); snapshot(1); restart(); snapshot-get(1, "a")"#,
    ] {
        assert_eq!(
            analysis(&sequence(calls), Full).verdict,
            Verdict::NotExercised,
            "{calls}"
        );
    }
}

#[test]
fn many_unknown_outcomes_on_different_keys_do_not_multiply() {
    let puts = (0..200).map(|key| format!(r#"put("k{key}", {key}); delete("k{key}")?"#));
    let left = Vec::from_iter((0..200).step_by(2).map(|key| format!(r#"["k{key}",{key}]"#)));
    let calls = format!(
        "{}; scan() = [{}]",
        Vec::from_iter(puts).join("; "),
        left.join(",")
    );
    let options = Options {
        memory_bytes_max: 1 << 20,
        ..Options::default()
    };
    let found = crate::check(&sequence(&calls), &DURABLE_MAP.model, &options, &|| false);
    assert_eq!(found.unwrap().verdict, Verdict::Valid);
}

#[test]
fn a_call_that_it_does_not_fully_understand_is_refused() {
    for (f, argument, expected) in [
        ("scan", r#"{"limit":1}"#, "a map with the members space"),
        ("put", r#"{"key":"a"}"#, "space, key, value"),
        ("batch", r#"{"value":[["a"]]}"#, "expected writes"),
        ("snapshot-scan", r#"{"snapshot":1}"#, "no snapshot 1"),
        ("merge", "null", "no function `merge`"),
    ] {
        let call =
            Call::new(0, 0..1, f, Value::from_json(argument).unwrap()).returned(Value::List(Vec::new()));
        let history = History::from_calls([call]).unwrap();
        let error = crate::check(&history, &DURABLE_MAP.model, &Options::default(), &|| false).unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
    }
}
