//! The times and the order of things on the page, from small stored histories.

use partita_checker::{Analysis, Check, Model, Options, Verdict};
use partita_history::{Call, History, jsonl};
use partita_reports::Report;
use partita_stored_run::{LOAD_ENDED, Run};
use serde_json::{Value, json};

use crate::data;

const MS: u64 = 1_000_000;

fn call(client: u64, [from, to]: [u64; 2], f: &str, node: &str) -> Call {
    let times = from * MS..to * MS;
    match f {
        "write" => Call::new(client, times, f, 7),
        _ => Call::new(client, times, f, ()),
    }
    .on("x")
    .via(node)
}

fn links(both_ways: &[[&str; 2]]) -> Value {
    both_ways
        .iter()
        .flat_map(|[a, b]| [json!({"from": a, "to": b}), json!({"from": b, "to": a})])
        .collect()
}

fn span(node: &str, links: &Value, from: u64, to: u64) -> Value {
    json!({"nodes": [node], "links": links, "imposed": [from * MS, (from + 1) * MS], "lifted": [to * MS, (to + 1) * MS]})
}

/// A line of `faults.jsonl`, for a fault on n1.
fn phase(f: &str, phase: &str, [from, to]: [u64; 2], cut: &Value, spans: &[Value]) -> String {
    let value = json!({"phase": phase, "outcome": "took", "started": from * MS, "nodes": ["n1"], "links": ["n2>n1"],
        "effect": (phase == "injected").then(|| json!({"cut": cut})), "spans": spans});
    json!({"time": to * MS, "process": "nemesis", "type": "fault", "f": f, "value": value}).to_string() + "\n"
}

fn page(calls: Vec<Call>, faults: &[String], change: impl FnOnce(&mut Run)) -> Value {
    let mut history = History::from_calls(calls).unwrap();
    if !faults.is_empty() {
        history.faults = jsonl::read(faults.concat().as_bytes(), false).unwrap().faults;
    }
    let model = Model::by_name("register").unwrap();
    let (analysis, _, findings) = Check::new(&history, model, &Options::default())
        .run(&|| false)
        .unwrap();
    let mut run = Run::of_history("history".as_ref(), history, analysis, String::new(), Vec::new());
    run.summary.nodes = ["n1", "n2", "n3"].map(String::from).into();
    change(&mut run);
    serde_json::from_str(data(&Report::new(&run, &[findings]).html())).unwrap()
}

fn bars(page: &Value) -> Value {
    let bars = page["timeline"]["faults"].as_array().unwrap().iter();
    bars.map(|it| json!([it["nodes"][0], it["from"], it["to"], it["gone"]]))
        .collect()
}

#[test]
fn both_cuts_of_a_handover_are_drawn_and_told() {
    let (first, second) = (
        links(&[["n3", "n1"], ["n3", "n2"]]),
        links(&[["n1", "n2"], ["n1", "n3"]]),
    );
    let faults = [
        phase(
            "partition",
            "injected",
            [5_250, 5_376],
            &second,
            &[span("n3", &first, 4_250, 5_252)],
        ),
        phase(
            "partition",
            "healed",
            [7_000, 7_900],
            &second,
            &[span("n1", &second, 5_250, 7_500)],
        ),
    ];
    let page = page(
        vec![
            call(0, [4_500, 4_510], "write", "n1"),
            call(1, [6_000, 6_010], "read", "n3"),
        ],
        &faults,
        |_| {},
    );
    assert_eq!(
        bars(&page),
        json!([["n3", 4.25, 5.252, 5.253], ["n1", 5.25, 7.5, 7.501]])
    );
    let told = page["anomalies"][0]["evidence"].to_string();
    assert!(
        told.contains("n3 had been cut off from n1 since 4.251 s"),
        "{told}"
    );
    assert!(
        told.contains("n3 was cut off from the majority from 4.251 s to 5.252 s"),
        "{told}"
    );
}

#[test]
fn a_hold_ends_before_the_answer_that_it_has_released() {
    let with = |spans: &[Value]| {
        let faults = [
            phase("hold", "injected", [1_000, 1_010], &json!([]), &[]),
            phase("hold", "healed", [3_574, 3_585], &json!([]), spans),
        ];
        page(
            vec![
                call(0, [2_000, 2_010], "write", "n2"),
                call(1, [3_400, 3_580], "read", "n1"),
            ],
            &faults,
            |_| {},
        )
    };
    assert_eq!(bars(&with(&[])), json!([["n1", 1.0, 3.574, 3.585]]));
    assert_eq!(
        with(&[span("n1", &json!([{"from": "n2", "to": "n1"}]), 1_000, 3_574)])["anomalies"][0]["evidence"]
            [0],
        "The fault `hold` was put on the link from n2 to n1 at 1.010 s, and was lifted between 3.574 s and 3.575 s, during client 1's read."
    );
}

#[test]
fn each_burst_is_marked_and_diverged_replicas_come_before_a_stale_read() {
    let mut calls = Vec::from([2_000, 5_000, 9_000].map(|at| call(1, [at - 1, at], "read", "n2")));
    calls.extend([
        call(0, [1, 2], "write", "n1"),
        call(0, [3_000, 3_001], "read", "n1").returned(7),
    ]);
    let replicas = Analysis {
        checker: "replicas".into(),
        verdict: Verdict::Invalid,
        reason: "they differ".into(),
        ..Analysis::default()
    };
    let page = page(calls, &[], |run| run.summary.checks.push(replicas));
    assert_eq!(page["wrong_answers"], json!([2.0, 5.0, 9.0]));
    assert_eq!(
        page["headline"],
        "Diverged replicas. Stale read on key x, answered by n2."
    );
    let last = page["findings"].as_array().unwrap().last().unwrap();
    assert_eq!([&last["check"], &last["headline"]], ["replicas", "They differ."]);
}

#[test]
fn a_loss_leads_and_each_other_violation_has_a_banner_of_its_own() {
    let stale = [call(0, [1, 2], "write", "n1"), call(1, [900, 901], "read", "n2")];
    let lost = [(1_000, "write"), (1_010, "read"), (1_020, "read")]
        .map(|(at, f)| call(0, [at, at + 1], f, "n1").on("y"));
    let page = page(stale.into_iter().chain(lost).collect(), &[], |_| {});
    assert_eq!(page["headline"], "Lost write on key y, answered by n1.");
    assert_eq!(
        page["findings"][0]["headline"],
        "Stale read on key x, answered by n2."
    );
}

#[test]
fn a_stopped_run_leaves_open_whether_a_write_that_nobody_saw_is_lost() {
    let calls = vec![call(0, [1, 2], "write", "n1"), call(1, [900, 901], "read", "n2")];
    let page = page(calls, &[], |run| {
        run.summary.ended = partita_stored_run::EndReason::Violation.name().into();
    });
    assert_eq!(
        page["headline"],
        "Stale read or lost write on key x, answered by n2."
    );
}

#[test]
fn waiting_for_old_requests_after_the_load_is_no_outage() {
    for (load_ms, recovered, outages) in [
        (110, 1_005, json!([])),
        (800, 1_005, json!([[0.1, 0.8]])),
        (110, 2_000, json!([[0.1, 2.0]])),
    ] {
        let calls = vec![
            call(0, [100, recovered], "write", "n1"),
            call(1, [1_000, recovered], "write", "n1"),
        ];
        let of_today = page(calls.clone(), &[], |run| {
            run.evidence.load.stopped_at = Some(load_ms * 1_000_000);
        });
        let directory = tempfile::tempdir().unwrap();
        let verdict = json!({"facts": {LOAD_ENDED: format!("{load_ms} ms")}});
        std::fs::write(directory.path().join("verdict.json"), verdict.to_string()).unwrap();
        let of_earlier_release = page(calls, &[], |run| {
            run.evidence = partita_stored_run::open(directory.path()).unwrap().evidence;
        });
        for page in [of_today, of_earlier_release] {
            assert_eq!(
                page["timeline"]["measures"]["unavailable"]["all"]["stretches"],
                outages
            );
        }
    }
}
