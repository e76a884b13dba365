//! The steps, the list and the bug report show the messages of one record.

use std::fs;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use partita_reports::{Report, bug_report, html};
use partita_stored_run::load;
use serde_json::{Value, json};

use crate::{Written, brief, data, sample, written};

/// A run with a stale read. Times are microseconds.
struct Stale {
    written: Written,
    /// The lane of the node that answered, and that of another.
    node: usize,
    peer: usize,
    read: [u64; 2],
    /// When the missed write began, and its value.
    write: (u64, String),
}

impl Stale {
    fn new() -> Stale {
        let written = written(&sample::invalid(&brief()));
        let run = load(&written.directory).unwrap();
        let anomaly = &run.summary.checks[0].anomalies[0];
        let read = run.history.operation(anomaly.culprit);
        let mut others = anomaly.operations.iter().map(|&id| run.history.operation(id));
        let write = others.rfind(|it| it.f != "read").unwrap();
        let node = run
            .summary
            .nodes
            .iter()
            .position(|it| Some(it.as_str()) == read.node)
            .unwrap();
        Stale {
            written,
            node,
            peer: usize::from(node == 0),
            read: [read.invoked, read.completed.unwrap()].map(|it| it.time / 1_000),
            write: (write.invoked.time / 1_000, write.input.to_string()),
        }
    }

    fn page(&self, messages: &[Value]) -> String {
        let lines = String::from_iter(messages.iter().map(|it| format!("{it}\n")));
        fs::write(self.written.directory.join("traffic.jsonl"), lines).unwrap();
        html(&load(&self.written.directory).unwrap())
    }
}

/// It arrives at once, unless `more` says otherwise.
fn message([from, to]: [usize; 2], sent_us: u64, word: &str, mut more: Value) -> Value {
    let mut all = json!({"from": from, "to": to, "sent_us": sent_us, "arrived_us": sent_us + 1, "word": word, "label": ""});
    all.as_object_mut().unwrap().append(more.as_object_mut().unwrap());
    all
}

fn listed(page: &str, word: &str) -> Vec<(f64, String)> {
    let packed = page
        .split_once("id=\"lines\">")
        .unwrap()
        .1
        .split('<')
        .next()
        .unwrap();
    let json = miniz_oxide::inflate::decompress_to_vec(&STANDARD.decode(packed).unwrap()).unwrap();
    let lines: Vec<(Option<f64>, usize, String)> = serde_json::from_slice(&json).unwrap();
    lines
        .into_iter()
        .filter(|it| it.2.contains(word))
        .map(|it| (it.0.unwrap(), it.2))
        .collect()
}

fn quoted_steps(page: &str) -> Vec<String> {
    let page: Value = serde_json::from_str(data(page)).unwrap();
    let quotes = page["picture"]["rows"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| it["quote"].as_str().unwrap().to_owned());
    quotes.filter(|it| !it.is_empty()).collect()
}

#[test]
fn a_late_message_is_listed_at_its_arrival_too_and_only_a_known_loss_is_called_lost() {
    let page = Stale::new().page(&[
        message([1, 0], 500_000, "Ballot", json!({"arrived_us": 3_102_000})),
        message(
            [1, 0],
            600_000,
            "Ballot",
            json!({"arrived_us": null, "lost": true}),
        ),
        message([1, 0], 700_000, "Ballot", json!({"arrived_us": null})),
    ]);
    let expected = [
        (0.5, "n2 → n1 (late by 2.6 s, arrived at 3.102 s): Ballot"),
        (0.6, "n2 → n1 (lost): Ballot"),
        (0.7, "n2 → n1 (not delivered): Ballot"),
        (3.102, "n2 → n1 (arrives now, sent at 0.500 s): Ballot"),
    ];
    assert_eq!(
        listed(&page, "Ballot"),
        expected.map(|it| (it.0, it.1.to_owned()))
    );
}

#[test]
fn an_old_reply_that_arrives_during_the_wrong_read_is_a_step_among_thousands() {
    let run = Stale::new();
    let (there, back) = ([run.node, run.peer], [run.peer, run.node]);
    let round = |topic: &str, arrived: Option<u64>| json!({"purpose": "control", "topic": topic, "label": topic, "arrived_us": arrived});
    let mut all = vec![
        message(there, 10, "Beat", round("old", Some(11))),
        message(back, 12, "BeatReply", round("old", Some(run.read[1] - 1))),
    ];
    all.extend((100..6_200).map(|us| message(there, us, "Beat", round("other", Some(us)))));
    all.push(message(there, run.read[0], "Beat", round("new", None)));
    let page = run.page(&all);
    assert_eq!(
        quoted_steps(&page),
        ["Beat · old", "BeatReply · old", "Beat · new", "BeatReply · old"]
    );
    assert_eq!(listed(&page, "BeatReply").len(), 2);
    assert!(data(&page).contains(r#""messages":[6103,6000]"#));
    let run = load(&run.written.directory).unwrap();
    let bug = bug_report::page(&Report::of(&run), &bug_report::Attachments::default());
    assert!(bug.contains("had sent at 0.000 s: BeatReply · old"), "{bug}");
}

#[test]
fn the_steps_follow_the_slot_of_the_missed_write() {
    let run = Stale::new();
    let (us, write) = (run.write.0, format!("write {} to x", run.write.1));
    let with = |purpose: &str, index: u64, text: &str| json!({"purpose": purpose, "entries": [{"index": index, "era": "b", "text": text}]});
    let acknowledging = |index: u64| json!({"purpose": "replication", "label": index.to_string(), "acknowledges": [index, index]});
    let page = run.page(&[
        message(
            [0, 1],
            us,
            "Accept",
            with("replication", 6, &write.replace('x', "y")),
        ),
        message([0, 1], us + 2, "Accept", with("replication", 7, &write)),
        message([0, 2], us + 2, "Accept", with("replication", 7, &write)),
        message([1, 0], us + 4, "Accepted", acknowledging(6)),
        message([1, 0], us + 6, "Accepted", acknowledging(7)),
        message([2, 1], us + 8, "Prepare", json!({"purpose": "election"})),
        message([2, 1], us + 10, "Accept", with("replication", 7, "no-op")),
    ]);
    assert_eq!(
        quoted_steps(&page),
        [
            &format!("Accept · [#7, b: {write}]"),
            "Accepted · 7",
            "Prepare",
            "Accept · [#7, b: no-op]"
        ]
    );
}

#[test]
fn the_steps_of_paxos_are_those_of_the_violated_key() {
    let prepare = |key| {
        message(
            [0, 1],
            5,
            "Prepare",
            json!({"purpose": "replication", "topic": key, "label": key}),
        )
    };
    assert_eq!(
        quoted_steps(&Stale::new().page(&["y", "x"].map(prepare))),
        ["Prepare · x"]
    );
}

#[test]
fn the_log_opens_at_an_outage_only_if_that_broke_a_promise() {
    let written = Stale::new().written;
    let liveness = json!({"longest_outage": {"start": 2_000_000_000_u64, "end": 4_000_000_000_u64}});
    fs::write(written.directory.join("liveness.json"), liveness.to_string()).unwrap();
    let mut run = load(&written.directory).unwrap();
    for (check, expected) in [("replicas", Value::Null), ("max-outage", json!(2.0))] {
        run.summary.checks[0].checker = check.into();
        let page: Value = serde_json::from_str(data(&html(&run))).unwrap();
        assert_eq!(page["logs"]["outage"], expected);
    }
}
