//! The picture of the replicated log. `page.mjs` steps through it.

use std::fs;
use std::path::Path;

use partita_consensus::explain::clock_line;
use partita_reports::html;
use partita_stored_run::load;
use serde_json::{Value, json};

use crate::{brief, data, sample, written};

/// Gives the invalid sample a trace in which n3 wins without the write. The name of n2 is markup.
pub(crate) fn add_trace(directory: &Path) {
    let run = load(directory).unwrap();
    let operations = run.summary.checks[0].anomalies[0]
        .operations
        .iter()
        .filter_map(|&it| run.history.get(it));
    let write = operations
        .filter(|it| it.f == "write")
        .max_by_key(|it| it.invoked.time)
        .unwrap();
    let entries = Vec::from_iter((1..=100).map(|index| [index, 1, index]));
    let line = |event: Value| format!("{event}\n");
    let start = |n, node| {
        line(json!({"n": n, "e": "start", "node": node, "term": 1, "voters": [1, 2, 3], "entries": entries}))
    };
    let lines = [
        start(1, "n1"),
        start(2, "n2</script><img src=x>"),
        start(3, "n3"),
        clock_line(write.invoked.time),
        line(json!({"n": 1, "e": "stored", "term": 2, "entries": [[101, 2, 7]]})),
        line(json!({"n": 2, "e": "stored", "term": 2, "entries": [[101, 2, 7]]})),
        line(json!({"n": 1, "e": "apply", "entry": [101, 2, 7]})),
        clock_line(write.completed.unwrap().time),
        line(json!({"n": 2, "e": "grant", "term": 3, "to": 3})),
        line(json!({"n": 3, "e": "propose", "term": 3})),
        line(json!({"n": 2, "e": "stored", "entries": [[101, 3, null]]})),
        clock_line(u64::MAX),
    ];
    fs::write(directory.join("trace.jsonl"), lines.concat()).unwrap();
    let story = "the invariant `leader-completeness` is broken: n3 led without entry 101";
    let broken =
        json!({"broken_invariants": [{"name": "leader-completeness", "story": story, "lines": [7, 10]}]});
    let time = write.completed.unwrap().time;
    crate::add_violation(
        directory,
        "consensus",
        "broken invariant: leader-completeness",
        story,
        time,
    );
    fs::write(directory.join("circumstances.json"), broken.to_string()).unwrap();
}

fn shown(directory: &Path) -> Value {
    serde_json::from_str::<Value>(data(&html(&load(directory).unwrap()))).unwrap()["replicated_log"].take()
}

#[test]
fn a_write_is_followed_as_far_as_the_evidence_goes() {
    let run = written(&sample::invalid(&brief()));
    let (directory, trace) = (&run.directory, run.directory.join("trace.jsonl"));
    let has = |text| {
        let told = shown(directory).to_string();
        assert!(told.contains(text), "{told}");
    };
    assert_eq!(shown(directory), Value::Null);

    add_trace(directory);
    assert_eq!(shown(directory)["followed"], 101);
    has("[10,\"n3 began to lead term 3 without it");

    let text = fs::read_to_string(&trace).unwrap();
    fs::write(&trace, text.replace("clock", "other")).unwrap();
    has("no times for these operations");
    fs::write(&trace, text.replace("\"grant\"", "")).unwrap();
    has("can't be read from line 9 on");
}
