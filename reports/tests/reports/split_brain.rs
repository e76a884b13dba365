//! A stored run in which two nodes log in their own words that they have won one term. The statuses show only the first.

use std::fs;

use partita_reports::html;
use partita_stored_run::load;
use serde_json::{Value, json};

use crate::data;

const MS: u64 = 1_000_000;
/// The load begins at 2026-01-01T00:00:00Z.
const ZERO_US: u64 = 1_767_225_600_000_000;

fn lines(values: impl IntoIterator<Item = Value>) -> String {
    values.into_iter().map(|it| format!("{it}\n")).collect()
}

/// The data of the report's timeline. `elected` makes a node's entries of the record, and its files.
fn timeline(elected: impl Fn(&str) -> (Vec<Value>, Vec<(&'static str, String)>)) -> Value {
    let run = tempfile::tempdir().unwrap();
    let write = |name: &str, text: String| {
        let path = run.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    };
    let nodes = ["n1", "n2"];
    let mut record = vec![json!({"cluster": {"format": 1, "nodes": nodes, "one_leader_by_logs": true}})];
    let mut metrics = Vec::new();
    for (node, role) in nodes.into_iter().zip(["leader", "follower"]) {
        for time in (0..=15).map(|it| it * 200 * MS) {
            record.push(json!({"time": time, "node": node, "event": {"status": {"role": role, "term": 1}}}));
            metrics.push(json!({"time": time, "node": node, "up": true, "role": role, "term": 1}));
        }
        let (entries, files) = elected(node);
        record.extend(entries);
        for (name, text) in files {
            write(&format!("nodes/{node}/{name}"), text);
        }
    }
    write("nodes.jsonl", lines(record));
    write("metrics.jsonl", lines(metrics));
    let summary =
        json!({"verdict": "invalid", "nodes": nodes, "time_zero_us": ZERO_US, "duration_ms": 3_000});
    write("verdict.json", summary.to_string());
    let mut page: Value = serde_json::from_str(data(&html(&load(run.path()).unwrap()))).unwrap();
    page["timeline"].take()
}

#[track_caller]
fn assert_n2_won_too(timeline: &Value) {
    let stretch = |from, to, role| json!({"from": from, "to": to, "role": role, "term": 1});
    let [first, second] = [0, 1].map(|node| &timeline["nodes"][node]["stretches"]);
    assert_eq!(*first, json!([stretch(0.0, 3.0, "leader")]));
    let expected = [
        (0.0, 1.5, "follower"),
        (1.5, 1.8, "leader"),
        (1.8, 3.0, "follower"),
    ];
    assert_eq!(
        *second,
        json!(expected.map(|(from, to, role)| stretch(from, to, role)))
    );
    let leaders = &timeline["measures"]["leaders"];
    assert_eq!(leaders["changes"], 1);
    let text = "n2 became leader of term 1, which n1 led too";
    assert_eq!(
        leaders["events"],
        json!([{"at": 1.5, "without": 0.0, "text": text}])
    );
}

fn entry(ms: u64, node: &str, event: Value) -> Value {
    json!({"time": ms * MS, "node": node, "event": event})
}

#[test]
fn the_record_alone_shows_both_leaders() {
    assert_n2_won_too(&timeline(|node| {
        let won = json!({"elected": {"term": 1, "line": "I rule 1", "is_guess": false, "is_timed": true}});
        let read = entry(3_000, node, json!({"log_read": {}}));
        // A log that the run has read is not parsed again.
        let log = "2026-01-01T00:00:02.5Z a1 became candidate at term 2\n";
        (
            vec![entry(1_500, node, won), read],
            vec![("node.log", log.into())],
        )
    }));
}

#[test]
fn an_election_of_an_earlier_release_is_timed_by_its_stamp_or_its_arrival() {
    let arrivals =
        [(200_000, 6), (1_500_000, 15)].map(|(us, bytes)| json!({"at_us": ZERO_US + us, "bytes": bytes}));
    for (line, arrivals) in [
        ("2026-01-01T00:00:01.500Z I rule 1", String::new()),
        (
            "2026-01-01T00:00:01.500Z a1 became leader at term 1",
            String::new(),
        ),
        ("I rule 1", lines(arrivals)),
    ] {
        assert_n2_won_too(&timeline(|node| {
            let won = json!({"elected": {"term": 1, "line": line, "is_guess": false}});
            let files = vec![
                ("node.log", format!("ready\n{line}\n")),
                ("log-times.jsonl", arrivals.clone()),
            ];
            (vec![entry(3_000, node, won)], files)
        }));
    }
}

#[test]
fn an_election_without_any_time_is_not_drawn_where_it_was_read() {
    let timeline = timeline(|node| {
        let won = json!({"elected": {"term": 1, "line": "I rule 1", "is_guess": false}});
        (
            vec![entry(2_900, node, won)],
            vec![("node.log", "I rule 1\n".into())],
        )
    });
    assert_eq!(timeline["nodes"][1]["stretches"].as_array().unwrap().len(), 1);
}
