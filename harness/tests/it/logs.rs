//! Logs in Kafka's style, through a definition whose client program keeps its own positions.

use std::fs;

use crate::folder::Folder;
use crate::longer_runs::LongerRuns as _;
use crate::support::{lacks_python, partita, printed, root, small_turn};

/// Runs a workload on the toy broker with this bug, and expects an exit code and a text.
#[track_caller]
fn ends(workload: &str, bug: &str, code: i32, text: &str) {
    let _turn = small_turn();
    if lacks_python() {
        return;
    }
    let home = Folder::new();
    let broker = root().join("harness/tests/nodes/toy_broker.py");
    fs::copy(broker, home.path().join("broker.py")).unwrap();
    let (definition, runs) = (home.path().join("toy.toml"), home.path().join("runs"));
    let lines = [
        &format!("[node]\ncommand = 'python3 broker.py serve {{address}} {bug}'"),
        "[client]\ncommand = 'python3 broker.py client'",
        "functions = { log = ['send', 'poll', 'assign', 'txn'] }",
    ];
    fs::write(&definition, lines.join("\n")).unwrap();
    let output = partita(&["run", "--nodes", "1", "--nemesis", "none", "--time-limit", "3s"])
        .args([
            "--workload",
            workload,
            "--key-count",
            "2",
            "--max-writes-per-key",
            "16",
        ])
        .args(["--rate", "300", "--concurrency", "3", "--runs-dir"])
        .args([&runs, &definition])
        .output_for(code);
    assert_eq!(output.status.code(), Some(code), "{}", printed(&output));
    assert!(printed(&output).contains(text), "{}", printed(&output));
}

#[test]
fn a_correct_broker_passes_with_transactions_that_abort() {
    ends("kafka-txn", "none", 0, "kafka-log");
}

#[test]
#[ignore = "second tier: the final polls wait for what is lost"]
fn a_broker_that_forgets_or_shows_aborted_messages_is_found_out() {
    ends("kafka", "forgets", 1, "lost-write");
    ends("kafka-txn", "keeps-aborted", 1, "G1a");
}
