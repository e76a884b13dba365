//! How the messages of Maelstrom's nodes travel, as seen by a node that numbers them.

use std::path::Path;
use std::process::Output;

use serde_json::Value;

use crate::folder::Folder;
use crate::longer_runs::run_for;
use crate::support::{json, lacks_python, printed, root, turn};

/// Runs the node that numbers its messages. `None` if the test is skipped.
fn numbered(expected: i32, runs: &Path, options: &str) -> Option<Output> {
    let _turn = turn();
    if lacks_python() {
        return None;
    }
    let node = root().join("harness/tests/nodes/numbered.py");
    let mut arguments = vec!["maelstrom", "--binary", node.to_str().unwrap(), "--seed", "1"];
    arguments.extend(["--operation-timeout", "5m", "--min-ok", "0"]);
    arguments.extend(options.split_whitespace());
    Some(run_for(expected, runs, &arguments))
}

/// What a node had seen when it served its last request.
fn seen(runs: &Path, node: &str) -> Value {
    let log = std::fs::read_to_string(runs.join("latest/nodes").join(node).join("node.log")).unwrap();
    serde_json::from_str(log.lines().last().unwrap()).expect(&log)
}

/// How many messages of its peers a node has not got, although later ones came.
fn missing(seen: &Value) -> u64 {
    let peers = seen["missing"].as_object().unwrap().values();
    peers.map(|count| count.as_u64().unwrap()).sum()
}

#[test]
fn a_burst_to_nodes_that_are_still_starting_arrives_once_and_not_early() {
    let runs = Folder::new();
    let options = "--node-names n0,db-1,z --node-arg burst --node-arg 2000 --latency 300ms --nemesis none --time-limit 1s";
    let Some(output) = numbered(0, runs.path(), options) else {
        return;
    };
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
    for node in ["n0", "db-1", "z"] {
        let seen = seen(runs.path(), node);
        assert!(seen["came"] == 4_000 && missing(&seen) == 0, "{node}: {seen}");
        assert!(seen["quickest_ms"].as_f64().unwrap() >= 300.0, "{node}: {seen}");
    }
    let carried = json(&output)["facts"]["carried latency"].to_string();
    assert!(carried.contains("300 ms asked for, +"), "{carried}");
}

#[test]
fn without_namespaces_a_partition_loses_messages_on_its_links_and_no_others() {
    let runs = Folder::new();
    let options = "--nodes 3 --node-arg steady --network proxy --nemesis partition:n1>n2 --nemesis-interval 1s \
                   --time-limit 4s --rate 60";
    let Some(output) = numbered(0, runs.path(), options) else {
        return;
    };
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
    let [first, second, third] = ["n1", "n2", "n3"].map(|node| seen(runs.path(), node));
    assert!(
        second["missing"]["n1"] != 0 && second["missing"]["n3"] == 0,
        "{second}"
    );
    assert_eq!(missing(&first) + missing(&third), 0, "{first} {third}");
    // Neither clients nor the service were cut off.
    let verdict = std::fs::read(runs.path().join("latest/verdict.json")).unwrap();
    let verdict: Value = serde_json::from_slice(&verdict).unwrap();
    assert_eq!(verdict["operations"]["write"]["info"], 0);
}

#[test]
#[ignore = "second tier: starts 40 Python programs"]
fn forty_nodes_are_partitioned_in_every_shape() {
    let runs = Folder::new();
    let shapes = [
        "halves",
        "isolate-one",
        "majorities-ring",
        "bridge",
        "one-way-in",
        "random-links",
        "flapping",
    ];
    let faults = shapes.map(|shape| format!("partition:{shape}")).join(",");
    let options = format!(
        "--nodes 40 --node-arg steady --latency 20ms --latency-dist exponential --rate 20 --nemesis {faults} \
         --nemesis-interval 1s --time-limit 15s"
    );
    let Some(output) = numbered(0, runs.path(), &options) else {
        return;
    };
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
}

#[test]
#[ignore = "second tier: takes 256 MiB of memory"]
fn a_run_in_which_the_relay_gives_up_has_no_verdict() {
    let runs = Folder::new();
    let options = "--nodes 1 --node-arg endless --nemesis none --time-limit 1s";
    let Some(output) = numbered(255, runs.path(), options) else {
        return;
    };
    let text = printed(&output);
    assert!(
        output.status.code() == Some(255) && text.contains("stopped carrying messages"),
        "{text}"
    );
}
