//! Nodes that speak Maelstrom's protocol: a small Raft in Python, the same with a bug, and a node with beginners' mistakes.

use std::path::Path;

use crate::folder::Folder;
use crate::longer_runs::{LongerRuns as _, run_for};
use crate::support::{
    assert_run_documented, has_netns, json, lacks_python, partita, printed, root, skip_without, turn,
};

fn test(expected: i32, runs: &Path, node: &str, more: &[&str]) -> (Option<i32>, serde_json::Value) {
    let node = root().join("harness").join(node);
    let arguments = ["maelstrom", "--binary", node.to_str().unwrap(), "--nodes", "3"];
    let output = run_for(expected, runs, &[&arguments, more].concat());
    assert!(
        output.status.code().is_some_and(|code| code < 2),
        "{}",
        printed(&output)
    );
    (output.status.code(), json(&output))
}

fn skip() -> bool {
    lacks_python() || skip_without("network namespaces and iptables", has_netns())
}

#[test]
#[ignore = "second tier: a long run"]
fn a_raft_without_networking_code_survives_cuts_and_kills() {
    let _turn = turn();
    if skip() {
        return;
    }
    let home = Folder::new();
    let faults = [
        "--nemesis",
        "partition:isolate-one,kill:one",
        "--time-limit",
        "10s",
        "--seed",
        "3",
    ];
    let (code, told) = test(0, home.path(), "examples/maelstrom/raft.py", &faults);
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
    let home = Folder::new();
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
    let (code, told) = test(1, home.path(), "tests/nodes/stale_raft.py", &faults);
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

/// Runs the node with one copy and this quirk. Returns the exit code, what was printed as one line, and the verdict's file.
fn with_quirk(expected: i32, quirk: &str) -> Option<(i32, String, serde_json::Value)> {
    let _turn = turn();
    if skip() {
        return None;
    }
    let runs = Folder::new();
    let mut command = partita(&["run", "maelstrom", "--rate", "100", "--seed", "1"]);
    command.args(["--time-limit", "6s", "--operation-timeout", "3s"]);
    command
        .arg("--binary")
        .arg(root().join("harness/tests/nodes/one_copy.py"));
    command.arg("--runs-dir").arg(runs.path());
    command.args(["--nemesis", "none", "--nodes", "2"]);
    let output = command
        .env("QUIRK", quirk)
        .env_remove("PYTHONUNBUFFERED")
        .output_for(expected);
    let text = printed(&output).split_whitespace().collect::<Vec<_>>().join(" ");
    let verdict = std::fs::read(runs.path().join("latest/verdict.json")).expect(&text);
    Some((
        output.status.code().unwrap(),
        text,
        serde_json::from_slice(&verdict).unwrap(),
    ))
}

#[test]
fn every_request_to_a_correct_node_is_answered() {
    let Some((code, text, verdict)) = with_quirk(0, "") else {
        return;
    };
    assert_eq!(code, 0, "{text}");
    for f in ["read", "write", "cas"] {
        assert_eq!(verdict["operations"][f]["info"], 0, "{text}");
    }
}

#[test]
fn a_breach_of_the_protocol_is_named_and_is_neither_a_violation_nor_a_pass() {
    let Some((code, text, _)) = with_quirk(3, "no-value") else {
        return;
    };
    assert!(
        code == 3 && text.contains("`read_ok` needs the member `value`"),
        "{text}"
    );
    assert!(!text.contains("did not recover"), "{text}");
}

#[test]
fn a_node_that_never_flushes_is_told_so_and_not_waited_for() {
    let Some((code, text, _)) = with_quirk(255, "no-flush") else {
        return;
    };
    assert!(code == 255 && text.contains("flush standard output"), "{text}");
    for seconds in [2, 10] {
        let said = format!("read `init` {seconds} s ago and has printed nothing");
        assert!(text.contains(&said), "{text}");
    }
}
