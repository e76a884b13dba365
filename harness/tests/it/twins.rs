//! The fault `twins`, against the examples: Raft trusts its peers, and PBFT does not.

use std::path::Path;

use serde_json::Value as Json;

use crate::folder::Folder;
use crate::longer_runs::run_for;
use crate::support::{assert_run_documented, is_plain_pass, json, lacks_python, printed, root, turn};

/// Runs an example node with this schedule, and checks the exit code. Returns what `--json` printed.
fn expect(code: i32, home: &Path, node: &str, schedule: &str, more: &str) -> Option<Json> {
    let _turn = turn();
    if lacks_python() {
        return None;
    }
    let (node, file) = (
        root().join("harness/examples/maelstrom").join(node),
        home.join("twins.toml"),
    );
    std::fs::write(&file, schedule).unwrap();
    let mut arguments = vec!["maelstrom", "--rate", "50", "--seed", "1"];
    arguments.extend([
        "--binary",
        node.to_str().unwrap(),
        "--schedule",
        file.to_str().unwrap(),
    ]);
    arguments.extend(more.split(' '));
    let output = run_for(code, home, &arguments);
    assert_eq!(output.status.code(), Some(code), "{}", printed(&output));
    Some(json(&output))
}

/// The records of a phase of the faults.
fn faults(home: &Path, phase: &str) -> Vec<Json> {
    let lines = std::fs::read_to_string(home.join("latest/faults.jsonl")).unwrap();
    let values = lines
        .lines()
        .map(|line| serde_json::from_str::<Json>(line).unwrap()["value"].take());
    values.filter(|value| value["phase"] == phase).collect()
}

/// The halves stay apart until the run has found a violation, however slow the machine is.
const UNTIL_FOUND: &str = r#"
[[schedule]]
faults = ["twins:n1>n2"]
for_ms = 100000
settings = { halves = "apart" }
"#;
const STOP: &str = "--time-limit 120s --on-violation stop";

#[test]
#[ignore = "second tier: runs Python nodes"]
fn raft_has_a_majority_in_each_half() {
    let home = Folder::new();
    let Some(told) = expect(
        1,
        home.path(),
        "raft.py",
        UNTIL_FOUND,
        &format!("--nodes 3 {STOP}"),
    ) else {
        return;
    };
    assert_run_documented(&told);
    let injected = &faults(home.path(), "injected")[0];
    assert_eq!(injected["what"], "n1 with n3 | n1' with n2; halves apart");
    assert_eq!(injected["links"], serde_json::json!(["n2>n3", "n3>n2"]));

    // The log of messages is no part of the probe, and must say the same.
    let lines = std::fs::read_to_string(home.path().join("latest/nodes/n1/messages.jsonl")).unwrap();
    let records = lines
        .lines()
        .map(|line| serde_json::from_str::<Json>(line).unwrap());
    let of_twin: Vec<Json> = records
        .filter(|it| it["src"] == "n1'" || it["dest"] == "n1'")
        .collect();
    let has = |end: &str, name: &str| of_twin.iter().any(|record| record[end] == name);
    assert!(has("dest", "n2") && has("src", "n2") && !has("dest", "n3") && !has("src", "n3"));
}

#[test]
#[ignore = "second tier: runs Python nodes"]
fn pbft_with_too_small_a_quorum_is_found_out() {
    let home = Folder::new();
    let more = format!("--nodes 4 --node-arg quorum=2 {STOP}");
    expect(1, home.path(), "pbft.py", UNTIL_FOUND, &more);
}

#[test]
#[ignore = "second tier: runs Python nodes"]
fn pbft_survives_and_one_node_stays_the_faulty_one() {
    let home = Folder::new();
    let schedule = r#"
[[schedule]]
faults = ["twins:n1>n2"]
for_ms = 1500
settings = { halves = "connected" }

[[schedule]]
faults = ["twins:one"]
at_ms = 4000
for_ms = 1500
settings = { halves = "apart" }
"#;
    let more = "--nodes 4 --time-limit 20s --operation-timeout 3s --min-ok 1";
    if expect(0, home.path(), "pbft.py", schedule, more).is_none() {
        return;
    }
    for phase in ["injected", "healed"] {
        let records = faults(home.path(), phase);
        assert_eq!(records.len(), 2);
        for record in records {
            assert!(
                record["outcome"] == "took" && record["nodes"][0] == "n1",
                "{record}"
            );
        }
    }
    let twin = home.path().join("latest/nodes/n1/twin");
    assert!(twin.exists());
    assert_eq!(
        twin.join("data").exists(),
        !is_plain_pass(&home.path().join("latest"))
    );
}
