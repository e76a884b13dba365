//! Stories say when an operation took effect twice, or a write vanished after a fault, and only then.

use serde_json::{Value, json};

use crate::folder::Folder;
use crate::support::{self, partita};

/// The anomalies of these operations, each as `BEGIN END OUTCOME F ARGUMENT RESULT` in seconds, and of a `TIME kill`.
fn anomalies(model: &str, steps: &str) -> Vec<Value> {
    let (mut events, ns) = (Vec::new(), |s: &str| s.parse::<u64>().unwrap() * 1_000_000_000);
    for (process, step) in steps.replace('\'', "\"").split(';').enumerate() {
        match Vec::from_iter(step.split_whitespace())[..] {
            [begin, end, outcome, f, argument, result] => {
                for (time, kind, value) in [(begin, "invoke", argument), (end, outcome, result)] {
                    let value: Value = value.parse().unwrap();
                    events.push(json!({"time": ns(time), "process": process, "type": kind, "f": f, "value": value, "node": "n1"}));
                }
            }
            [time, f] => events.push(json!({"time": ns(time), "process": "nemesis", "type": "fault", "f": f, "value":
                {"phase": "injected", "outcome": "took", "nodes": ["n1"], "effect": {"nodes_were": "killed"}}})),
            _ => panic!("{step}"),
        }
    }
    events.sort_by_key(|it| it["time"].as_u64());
    let home = Folder::new();
    let file = home.path().join("history.jsonl");
    std::fs::write(
        &file,
        String::from_iter(events.iter().map(|it| format!("{it}\n"))),
    )
    .unwrap();
    let output = partita(&["check", "--json", "--model"])
        .args(model.split(' '))
        .arg(file)
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1), "{}", support::printed(&output));
    with_story(&support::json(&output))
}

fn with_story(value: &Value) -> Vec<Value> {
    match value {
        Value::Object(members) if members.contains_key("story") => vec![value.clone()],
        Value::Object(members) => members.values().flat_map(with_story).collect(),
        _ => value
            .as_array()
            .into_iter()
            .flatten()
            .flat_map(with_story)
            .collect(),
    }
}

/// The stories of all anomalies, one after the other.
fn story(model: &str, steps: &str) -> String {
    let anomalies = anomalies(model, steps);
    Vec::from_iter(anomalies.iter().map(|it| it["story"].as_str().unwrap())).join(" ")
}

#[test]
fn the_operation_that_took_effect_twice_is_named() {
    for (model, steps) in [
        (
            "counter",
            "1 2 ok add 5 5; 5 6 ok add 5 [5,15]; 3 4 ok read null 5",
        ),
        // The unknown addition leaves room, so no count is too large.
        ("counter", "1 2 info add 9 9; 5 6 ok add 2 2; 7 8 ok read null 4"),
        (
            "append-log",
            "1 2 ok append 7 0; 5 6 ok append 8 2; 7 8 ok read 1 8",
        ),
        (
            "kv",
            "1 2 ok append 'a' 'a'; 5 6 ok append 'b' 'b'; 7 8 ok read null 'abb'",
        ),
        (
            "list",
            "1 2 ok append 7 7; 5 6 ok append 8 8; 7 8 ok read null [7,8,8]",
        ),
        (
            "list --consistency eventual",
            "1 2 ok append 7 7; 5 6 ok append 8 8; 7 8 ok read null [7,8,8]",
        ),
        (
            "fifo-queue",
            "7 8 ok dequeue null 8; 5 6 ok enqueue 8 8; 9 10 ok dequeue null 8",
        ),
        (
            "list-append",
            "7 8 ok txn [['r',1,null]] [['r',1,[8,8]]]; 5 6 ok txn [['append',1,8]] [['append',1,8]]",
        ),
        (
            "kafka-log",
            "7 8 ok poll [['poll']] [['poll',{'k':[[0,8],[1,8]]}]]; 5 6 ok send [['send','k',8]] [['send','k',[1,8]]]",
        ),
    ] {
        let story = story(model, steps);
        let (_, named) = story
            .split_once("one operation took effect twice: ")
            .expect(&story);
        let named = named.split(". ").next().unwrap();
        let expected = "client 1 (via n1), which began at 5.000 s and was acknowledged at 6.000 s";
        assert!(named.contains(expected) && !named.contains("client 0"), "{story}");
    }
}

#[test]
fn no_operation_is_blamed_that_the_history_does_not_single_out() {
    for (model, steps) in [
        ("counter", "1 2 ok add 5 5; 5 6 ok read null 8"),
        ("counter", "1 2 ok add 5 5; 3 4 fail add 5 5; 5 6 ok read null 10"),
        (
            "list",
            "1 2 ok append 8 8; 3 4 fail append 8 8; 5 6 ok read null [8,8]",
        ),
    ] {
        let story = story(model, steps);
        assert!(!story.contains("effect twice"), "{story}");
    }
    let either = story("counter", "1 2 ok add 5 5; 3 4 ok add 5 5; 5 6 ok read null 15");
    assert!(
        either.contains("by client 1") && either.contains("; or the addition of 5 by client 0"),
        "{either}"
    );
}

#[test]
fn a_write_that_was_read_and_is_gone_after_a_crash_is_no_mere_long_fork() {
    for (model, f, seven, eight) in [
        ("list-append", "append", "[7]", "[8]"),
        ("rw-register", "w", "7", "8"),
    ] {
        let read = "ok txn [['r','x',null],['r','y',null]]";
        let fork = format!(
            "1 5 info txn [['{f}','x',7]] [['{f}','x',7]]; 2 3 {read} [['r','x',{seven}],['r','y',null]];
             6 7 ok txn [['{f}','y',8]] [['{f}','y',8]]; 8 9 {read} [['r','x',null],['r','y',{eight}]]"
        );
        let model = &format!("{model} --consistency snapshot-isolation");
        let told = anomalies(model, &format!("{fork}; 4 kill")).remove(0);
        let expected = "Vanished write: at 3.000 s T1 of client 1 (via n1) read 7 in x. That came from T0 of client 0 (via n1), which began at \
                        1.000 s and was never acknowledged. n1 was killed at about 4.000 s. Then T3 of client 3 (via n1) read x without T0's \
                        7 at 9.000 s, and no later read had it.";
        assert!(told["story"].as_str().unwrap().starts_with(expected), "{told}");
        assert!(
            told["name"] == "G-nonadjacent" && told["gloss"].as_str().unwrap().starts_with("Vanished write"),
            "{told}"
        );
        let seen_again = format!("4 kill; 10 11 {read} [['r','x',{seven}],['r','y',{eight}]]");
        for rest in ["12 kill", &seen_again] {
            let story = story(model, &format!("{fork}; {rest}"));
            assert!(
                story.contains("long fork") && !story.contains("Vanished"),
                "{story}"
            );
        }
    }
}
