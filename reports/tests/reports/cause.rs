//! What reports say of the cause of a violation, with and without the results of shrinking.

use std::fs;

use partita_history::{Event, FaultPhase};
use partita_reports::{Report, bug_report, html, markdown, text};
use partita_stored_run::{RunFile, cause, load};
use serde_json::{Value, json};

use crate::sample::{self, HOSTILE};
use crate::{Written, brief, data, written};

/// An invalid run with these faults on n2, by name and by what they did to it.
fn run_with(faults: &[(&str, &str)], hits: &[Value], cause: Option<Value>) -> Written {
    let mut sample = sample::invalid(&brief());
    let model = sample.events.iter().find_map(|event| match event {
        Event::Fault(it) if it.value.phase == FaultPhase::Injected => Some(it.clone()),
        _ => None,
    });
    sample.events.retain(|it| matches!(it, Event::Op(_)));
    let run = written(&sample);
    let mut lines = Vec::new();
    for (id, (name, were)) in (0..).zip(faults) {
        let mut fault = model.clone().unwrap();
        (fault.f, fault.index, fault.time) = ((*name).into(), id, 1_000_000);
        let value = json!({"id": id, "phase": "injected", "outcome": "took", "what": "n2", "nodes": ["n2"], "effect": {"nodes_were": were}});
        fault.value = serde_json::from_value(value).unwrap();
        partita_history::jsonl::write(&mut lines, &partita_history::Event::Fault(fault)).unwrap();
    }
    fs::write(run.directory.join("faults.jsonl"), lines).unwrap();
    let hits = String::from_iter(hits.iter().map(|it| format!("{it}\n")));
    fs::write(run.directory.join("hits.jsonl"), hits).unwrap();
    if let Some(cause) = cause {
        fs::write(RunFile::Cause.of(&run.directory), cause.to_string()).unwrap();
    }
    run
}

fn page(run: &Written) -> Value {
    serde_json::from_str(data(&html(&load(&run.directory).unwrap()))).unwrap()
}

fn first_is_pinned() -> Value {
    json!({"established": [{"fault": 0, "passed": 3}], "pinned": [0]})
}

fn stall(at_us: i64, us: u64) -> Value {
    json!({"fault": 0, "at_us": at_us, "stall": {"node": "n2", "us": us, "call": "write", "logged": "election won"}})
}

fn message(text: &str, arrived_us: Option<i64>) -> Value {
    json!({"text": text, "bytes": 9, "sent_us": 1_000_000, "arrived_us": arrived_us})
}

fn exchange(request: &Value, reply: &Value, again_us: Option<i64>) -> Value {
    let exchange =
        json!({"client": "n1", "server": "n2", "request": request, "reply": reply, "again_us": again_us});
    json!({"fault": 0, "at_us": 1_000_000, "exchange": exchange})
}

#[track_caller]
fn assert_has(text: &Value, part: &str) {
    assert!(text.as_str().unwrap().contains(part), "{text} lacks {part}");
}

/// A shrunk run whose bytes and log lines would like to be markup.
pub(crate) fn hostile() -> Written {
    let mut cause = first_is_pinned();
    cause["lines"] = json!([{"node": HOSTILE, "at_us": i64::MIN, "text": HOSTILE.repeat(99)}]);
    let hit = exchange(&message(HOSTILE, Some(i64::MAX)), &message(HOSTILE, None), None);
    run_with(&[("reset", "")], &[hit], Some(cause))
}

#[test]
fn the_headline_names_only_established_faults_and_a_stall_has_its_true_time() {
    let faults = [("stall", "stalled in single threads"), ("kill", "killed")];
    let run = run_with(&faults, &[stall(1_250_000, 2_000_000)], Some(first_is_pinned()));
    let (page, held) = (
        page(&run),
        "a thread of n2 was held for 2 s as it logged \"election won\"",
    );
    assert_has(&page["headline"], &format!("Cause: {held}."));
    assert_has(
        &page["cause_confidence"],
        "passed in 3 runs. Whether the other fault matters is not established.",
    );
    // The kill began earlier.
    let band = &page["timeline"]["faults"][1];
    assert_eq!(json!([band["from"], band["to"]]), json!([1.25, 3.25]));
    let run = load(&run.directory).unwrap();
    let bug = bug_report::page(&Report::of(&run), &bug_report::Attachments::default());
    assert!(
        bug.lines().next().unwrap().contains(held) && bug.contains(&format!("1.250 FAULT     {held}")),
        "{bug}"
    );
    for told in [markdown(&run), bug] {
        assert!(
            told.contains(&format!(
                "| 0.001 s | n2 was killed (not shown to matter) |\n| 0.400 s | n1 had become the leader of term 1 |\n| 1.250 s | {held} |"
            )),
            "{told}"
        );
    }
}

#[test]
fn an_exchange_is_told_by_what_became_of_it() {
    let [lost, soon, late] = [None, Some(1_000_100), Some(2_500_000)].map(|at| message("PAY", at));
    let (reset, hold, kill, none) = (("reset", ""), ("hold", ""), ("kill", "killed"), Value::Null);
    for (fault, hit, told) in [
        (
            reset,
            exchange(&lost, &none, None),
            "n1's request `PAY` never reached n2 (reset)",
        ),
        (
            reset,
            exchange(&soon, &lost, Some(1_100_000)),
            "n2's reply to `PAY` never reached n1 (reset), and n1 sent the same request again",
        ),
        (
            hold,
            exchange(&late, &soon, None),
            "n1's request `PAY` took 1.5 s to reach n2 (hold)",
        ),
        (
            hold,
            exchange(&soon, &late, None),
            "n2's reply to `PAY` took 1.5 s to reach n1 (hold)",
        ),
        (
            kill,
            exchange(&soon, &none, None),
            "n2 was killed, and n1's request `PAY` reached n2, which sent no reply",
        ),
    ] {
        let page = page(&run_with(&[fault], &[hit], Some(first_is_pinned())));
        assert_has(&page["headline"], &format!("Cause: {told}."));
    }
}

#[test]
fn other_runs_claim_no_cause() {
    assert_has(
        &page(&run_with(&[], &[], None))["cause_confidence"],
        "no fault was injected",
    );
    let kill = [("kill", "killed")];
    assert_has(
        &page(&run_with(&kill, &[], Some(json!({}))))["cause_confidence"],
        "has no passing run",
    );
    assert_has(
        &page(&run_with(&kill, &[], Some(json!(7))))["notes"][0],
        "cause.json: line 1",
    );

    let hits = Vec::from_iter((0..50).map(|at| stall(at * 100_000, 50_000)));
    let run = run_with(&[("stall", "stalled")], &hits, None);
    let unshrunk = page(&run);
    assert_eq!(unshrunk["headline"], "Stale read on key x.");
    assert_has(&unshrunk["picture"]["caption"], "3 of the 50");
    let mut rows = unshrunk["picture"]["rows"]
        .as_array()
        .unwrap()
        .iter()
        .skip(1)
        .filter(|it| it["kind"] != "log");
    assert!(
        rows.all(|it| (2_000_000..3_500_000).contains(&it["at_us"].as_i64().unwrap())),
        "{}",
        unshrunk["picture"]
    );

    let kept = run.directory.join("case-1");
    fs::create_dir(&kept).unwrap();
    fs::write(
        RunFile::Cause.of(&kept),
        json!({"plan_sha256": cause::digest("seed = 1")}).to_string(),
    )
    .unwrap();
    for (plan, told) in [
        ("seed = 2", "`partita shrink`"),
        ("seed = 1", "case-1/report.html"),
    ] {
        fs::write(run.directory.join(cause::SMALL_PLAN), plan).unwrap();
        assert_has(&page(&run)["cause_confidence"], told);
    }
}

#[test]
fn bytes_and_log_lines_stay_text() {
    let written = hostile();
    let run = load(&written.directory).unwrap();
    let bug = bug_report::page(&Report::of(&run), &bug_report::Attachments::default());
    for told in [html(&run), markdown(&run), bug] {
        assert!(told.contains("onerror") && !told.contains("<img") && !told.contains("\nFORGED"));
    }
    assert!(!text(&run, 80, false).contains(['\u{1b}', '\r', '\u{202e}']));
}
