//! Nodes that speak Maelstrom's protocol: a small Raft in Python, the same with a bug, and a node with beginners' mistakes.

use std::path::Path;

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
    let home = tempfile::tempdir().unwrap();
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
fn with_quirk(expected: i32, quirk: &str, more: &[&str]) -> Option<(i32, String, serde_json::Value)> {
    let _turn = turn();
    if skip() {
        return None;
    }
    let runs = tempfile::tempdir().unwrap();
    let mut command = partita(&["run", "maelstrom", "--rate", "100", "--seed", "1"]);
    command.args(["--time-limit", "6s", "--operation-timeout", "3s"]);
    command
        .arg("--binary")
        .arg(root().join("harness/tests/nodes/one_copy.py"));
    command.arg("--runs-dir").arg(runs.path());
    command.args(if more.is_empty() {
        &["--nemesis", "none", "--nodes", "2"]
    } else {
        more
    });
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
    let Some((code, text, verdict)) = with_quirk(0, "", &[]) else {
        return;
    };
    assert_eq!(code, 0, "{text}");
    for f in ["read", "write", "cas"] {
        assert_eq!(verdict["operations"][f]["info"], 0, "{text}");
    }
}

#[test]
fn followers_may_turn_every_client_away() {
    let Some((code, text, _)) = with_quirk(
        0,
        "leader-only",
        &["--nemesis", "none", "--nodes", "3", "--concurrency", "6"],
    ) else {
        return;
    };
    assert_eq!(code, 0, "{text}");
}

#[test]
fn a_breach_of_the_protocol_is_named_and_is_neither_a_violation_nor_a_pass() {
    for (quirk, named) in [
        (
            "n0",
            "the unknown name `n0`; the nodes are n1, n2. With --node-count, Maelstrom's nodes begin at n0",
        ),
        ("one-flush", "no node has answered a request in time"),
        ("no-value", "`read_ok` needs the member `value`"),
        ("no-id", "`in_reply_to` must be the request's `msg_id`"),
        (
            "no-json",
            "n1 wrote a line to standard output that is not a message: `{'src': 'n1'",
        ),
    ] {
        let Some((code, text, _)) = with_quirk(3, quirk, &[]) else {
            return;
        };
        assert!(code == 3 && text.contains(named), "{quirk}: {text}");
        assert!(!text.contains("did not recover"), "{quirk}: {text}");
    }
}

#[test]
fn a_log_line_on_standard_output_is_only_mentioned() {
    let Some((code, text, _)) = with_quirk(0, "chatter", &[]) else {
        return;
    };
    assert!(
        code == 0 && text.contains("not a message: `still here`"),
        "{text}"
    );
}

#[test]
fn a_node_that_never_flushes_is_told_so_and_not_waited_for() {
    let Some((code, text, _)) = with_quirk(255, "no-flush", &[]) else {
        return;
    };
    assert!(code == 255 && text.contains("flush standard output"), "{text}");
    for seconds in [2, 10] {
        let said = format!("read `init` {seconds} s ago and has printed nothing");
        assert!(text.contains(&said), "{text}");
    }
}

#[test]
fn a_value_that_nobody_could_have_written_is_a_violation() {
    let Some((code, text, _)) = with_quirk(1, "damaged", &[]) else {
        return;
    };
    assert!(code == 1 && text.contains('#'), "{text}");
}

#[test]
fn a_definite_error_for_a_write_that_happened_is_the_nodes_fault() {
    let Some((code, text, verdict)) = with_quirk(1, "denies", &[]) else {
        return;
    };
    assert!(code == 1 && !text.contains("look at the clients first"), "{text}");
    let facts = verdict["facts"].to_string();
    assert!(
        facts.contains("failed but seen") && !facts.contains("should be info"),
        "{facts}"
    );
    assert!(!text.contains("found no file"), "{text}");
}

#[test]
fn a_violation_after_a_kill_of_a_node_without_files_comes_with_a_hint() {
    let Some((code, text, _)) = with_quirk(1, "", &["--nemesis", "kill:n1", "--nodes", "2"]) else {
        return;
    };
    assert!(
        code == 1 && text.contains("hint: node n1 was restarted and found no file"),
        "{text}"
    );
}
