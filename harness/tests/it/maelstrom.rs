//! Nodes that speak Maelstrom's protocol: a small Raft in Python, and the same with a bug.

use std::path::Path;
use std::process::Command;

use crate::support::{assert_run_documented, has_netns, json, root, run, skip_without, told, turn};

fn test(runs: &Path, node: &str, more: &[&str]) -> (Option<i32>, serde_json::Value) {
    let node = root().join("harness/tests/nodes").join(node);
    let arguments = ["maelstrom", "--binary", node.to_str().unwrap(), "--nodes", "3"];
    let output = run(runs, &[&arguments, more].concat());
    assert!(
        output.status.code().is_some_and(|code| code < 2),
        "{}",
        told(&output)
    );
    (output.status.code(), json(&output))
}

fn skip() -> bool {
    let python = Command::new("python3").arg("--version").output();
    skip_without("python3", python.is_ok()) || skip_without("network namespaces and iptables", has_netns())
}

#[test]
fn a_raft_without_networking_code_survives_cuts_and_kills() {
    let _turn = turn();
    if skip() {
        return;
    }
    let home = tempfile::tempdir().unwrap();
    let faults = [
        "--nemesis",
        "partition:isolate-one,kill:one",
        "--time-limit",
        "10s",
        "--seed",
        "3",
    ];
    let (code, told) = test(home.path(), "raft.py", &faults);
    assert_eq!(code, Some(0), "{told}");
    assert_run_documented(&told);
}

/// The report of a violation draws the messages that led to it.
#[test]
fn a_leader_that_answers_reads_alone_is_found_out() {
    let _turn = turn();
    if skip() {
        return;
    }
    let home = tempfile::tempdir().unwrap();
    let faults = [
        "--nemesis",
        "partition:isolate-one",
        "--time-limit",
        "20s",
        "--on-violation",
        "stop",
        "--seed",
        "1",
    ];
    let (code, told) = test(home.path(), "stale_raft.py", &faults);
    assert_eq!(code, Some(1), "{told}");
    let run = Path::new(told["run_dir"].as_str().unwrap());
    let messages = std::fs::read_to_string(run.join("messages.json")).unwrap();
    let messages: serde_json::Value = serde_json::from_str(&messages).unwrap();
    let words: Vec<_> = messages["arrows"]
        .as_array()
        .unwrap()
        .iter()
        .map(|arrow| arrow["word"].as_str())
        .collect();
    assert!(
        words.contains(&Some("read_ok")) && words.contains(&Some("append")),
        "{words:?}"
    );
    assert_eq!(messages["marks"][0]["kind"], "violation", "{messages}");
    let arrived = messages["arrows"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|arrow| arrow["arrived_us"].is_u64());
    assert!(arrived.count() > 10, "{messages}");
}
