//! What a page lists as findings, and what it marks as wrong in each.

use std::path::Path;

use partita_checker::{Model, Options, check};
use partita_history::{Call, History};
use partita_reports::html;
use partita_stored_run::Run;
use serde_json::{Value, json};

use crate::data;

fn page(model: &str, calls: impl IntoIterator<Item = Call>) -> Value {
    let history = History::from_calls(calls).unwrap();
    let analysis = check(
        &history,
        Model::by_name(model).unwrap(),
        &Options::default(),
        &|| false,
    )
    .unwrap();
    let run = Run::of_history(Path::new("history"), history, analysis, String::new(), Vec::new());
    serde_json::from_str(data(&html(&run))).unwrap()
}

#[test]
fn of_a_lost_update_the_two_writers_are_marked_and_not_the_last_reader() {
    let transaction = |client, times, steps: Value| {
        let steps: partita_history::Value = serde_json::from_value(steps).unwrap();
        Call::new(client, times, "txn", steps.clone()).returned(steps)
    };
    let page = page(
        "list-append",
        [
            transaction(0, 1..4, json!([["r", "x", []], ["append", "x", 1]])),
            transaction(1, 2..5, json!([["r", "x", []], ["append", "x", 2]])),
            transaction(2, 6..7, json!([["r", "x", [1, 2]]])),
        ],
    );
    let anomalies = page["anomalies"].as_array().unwrap();
    assert!(
        anomalies.iter().any(|it| it["name"] == "Lost-update"),
        "{anomalies:?}"
    );
    for anomaly in anomalies {
        let bars = anomaly["operations"].as_array().unwrap().iter();
        let red = Vec::from_iter(bars.filter(|it| it["part"] == "culprit").map(|it| &it["id"]));
        assert_eq!(red, [0, 1], "{anomaly}");
    }
}

#[test]
fn the_list_says_how_many_keys_with_a_violation_it_lacks() {
    let stale_read = |key: u64| {
        let (time, key) = (10 * key, key as i64);
        [
            Call::new(0, time + 1..time + 2, "write", 1).on(key),
            Call::new(0, time + 3..time + 4, "read", ()).returned(()).on(key),
        ]
    };
    let page = page("register", (0..8).flat_map(stale_read));
    assert_eq!(page["findings"].as_array().unwrap().len(), 5);
    assert_eq!(
        page["findings_left_out"],
        "Not listed: violations on 3 more keys (see Checks)."
    );
}

#[test]
fn the_stack_of_a_later_crash_stands_under_a_sentence_about_the_crash() {
    let written = crate::written(&crate::sample::invalid(&crate::brief()));
    let mut run = partita_stored_run::load(&written.directory).unwrap();
    run.summary.facts.crash = Some("n2 crashed in `flush`: no log".into());
    run.summary.facts.stack = Some("0: flush".into());
    let told = partita_reports::markdown(&run);
    assert!(told.contains(": no log.\n\n```text\n0: flush"), "{told}");
}
