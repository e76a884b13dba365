//! `partita check` gives no plain pass for a damaged or partial report of etcd's tests, nor if faults stopped all work.

use serde_json::{Value, json};

use crate::folder::Folder;
use crate::support::{partita, printed};

/// Checks a directory with these files, and expects an exit code and some words.
#[track_caller]
fn expect(files: &[(&str, &str)], options: &[&str], code: i32, words: &str) {
    let directory = Folder::new();
    for (name, text) in files {
        std::fs::write(directory.path().join(name), text).unwrap();
    }
    let output = partita(&["check"])
        .arg(directory.path())
        .args(options)
        .output()
        .unwrap();
    let text = printed(&output).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        output.status.code() == Some(code) && text.contains(words),
        "{text}"
    );
}

const OPERATIONS: &str = "client-1-operations.json";
const WATCH: &str = "client-2-watch.json";

fn value(revision: i64) -> Value {
    json!({"Value": format!("v{revision}")})
}

fn put(revision: i64) -> [Value; 2] {
    let step = json!({"Type": "put-operation", "Put": {"Key": "k", "Value": value(revision)}});
    [
        json!({"Type": "txn", "LeaseGrant": null, "Txn": {"OperationsOnSuccess": [step]}}),
        json!({"Txn": {"Results": [{}]}, "Revision": revision}),
    ]
}

/// A read at one revision that finds the value of another.
fn get(revision: i64, found: i64) -> [Value; 2] {
    let entry = json!({"Key": "k", "Value": value(found), "ModRevision": found});
    [
        json!({"Type": "range", "LeaseGrant": null, "Txn": null, "Range": {"Start": "k"}}),
        json!({"Range": {"KVs": [entry], "Count": 1}, "Revision": revision}),
    ]
}

fn operations(requests: &[[Value; 2]]) -> String {
    let record = |([input, output], at): (&[Value; 2], u64)| {
        json!({"ClientId": 0, "Input": input, "Call": 10 * at, "Output": output, "Return": 10 * at + 5})
            .to_string()
            + "\n"
    };
    requests.iter().zip(1..).map(record).collect()
}

fn watch(revisions: &[i64]) -> String {
    let response = |&it: &i64| {
        let event = json!({"Type": "put-operation", "Key": "k", "Value": value(it), "Revision": it});
        json!({"Events": [event], "Revision": it, "Time": 1_000 + it})
    };
    let responses: Vec<Value> = revisions.iter().map(response).collect();
    json!({"Request": {"Key": "k", "Revision": revisions[0], "WithPrefix": false}, "Responses": responses})
        .to_string()
}

#[test]
fn a_part_of_a_report_keeps_the_violations_that_no_other_client_explains() {
    for (requests, code, words) in [
        (vec![put(50), get(60, 55), put(70)], 3, "also revisions: valid"),
        (vec![get(60, 55)], 3, "also revisions: valid"),
        (vec![put(50), put(40)], 1, "revision went back"),
        (vec![put(50), get(60, 50), get(55, 50)], 1, "stale read"),
        (vec![put(50), get(60, 45)], 1, "lost write"),
    ] {
        expect(&[(OPERATIONS, &operations(&requests))], &[], code, words);
    }
    let part = operations(&[put(50), put(52)]);
    for (revisions, code, words) in [
        ([50, 51, 52], 3, "also revisions: valid"),
        ([50, 51, 53], 1, "missing event"),
    ] {
        expect(
            &[(OPERATIONS, &part), (WATCH, &watch(&revisions))],
            &[],
            code,
            words,
        );
    }
}

#[test]
fn a_value_that_nobody_wrote_does_not_prove_that_files_are_missing() {
    let files = [(OPERATIONS, &*operations(&[put(2), get(3, 3)]))];
    expect(&files, &[], 3, "or the store made them up");
    expect(&files, &["--model", "revisions"], 1, "value from nowhere");
}

#[test]
fn only_a_whole_report_is_a_plain_pass() {
    let requests = (OPERATIONS, &*operations(&[2, 3, 4, 5].map(put)));
    let (whole, skipping) = (watch(&[2, 3, 4, 5]), watch(&[2, 4, 5]));
    expect(&[requests, (WATCH, &whole)], &[], 0, ": valid (");
    expect(&[requests], &[], 0, "it has no watches");
    expect(
        &[requests, (WATCH, &whole), ("client-3-watch.json", "")],
        &[],
        3,
        "a file is empty",
    );
    expect(
        &[requests, (WATCH, &whole[..whole.len() - 9])],
        &[],
        3,
        "a file is damaged",
    );
    expect(
        &[requests, (WATCH, &skipping[..skipping.len() - 9])],
        &[],
        1,
        "missing event",
    );
}

#[test]
fn a_pass_is_weak_if_nothing_succeeded_under_faults() {
    for (outcome, words) in [("info", "weak: no operation succeeded"), ("ok", ": valid (")] {
        let text = format!(
            ":nemesis :info :start nil\n0 :invoke :write 1\n0 :{outcome} :write 1\n\
             :nemesis :info :stop nil\n1 :invoke :read nil\n1 :ok :read 1\n"
        );
        expect(&[("history.txt", &text.replace(' ', "\t"))], &[], 0, words);
    }
}
