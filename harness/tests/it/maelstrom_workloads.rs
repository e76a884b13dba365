//! Maelstrom's workloads: what nodes are sent, which of their answers are wrong, and what the console says about a node that
//! is for another workload.

use crate::folder::Folder;
use crate::longer_runs::LongerRuns as _;
use crate::support::{lacks_python, partita, printed, root, small_turn};

/// Runs one node. Returns the exit code, and what was printed as one line.
fn run(expected: i32, node: &str, workload: &str, more: &[&str]) -> Option<(i32, String)> {
    let _turn = small_turn();
    if lacks_python() {
        return None;
    }
    let runs = Folder::new();
    let mut command = partita(&[
        "run",
        "maelstrom",
        "--workload",
        workload,
        "--nodes",
        "1",
        "--nemesis",
        "none",
    ]);
    command.args([
        "--time-limit",
        "2s",
        "--operation-timeout",
        "10s",
        "--min-ok",
        "1",
        "--seed",
        "1",
    ]);
    if workload.starts_with("txn") {
        command.args(["--max-writes-per-key", "16"]);
    }
    command
        .arg("--binary")
        .arg(root().join("harness").join(node))
        .args(more);
    let output = command.arg("--runs-dir").arg(runs.path()).output_for(expected);
    let text = printed(&output).split_whitespace().collect::<Vec<_>>().join(" ");
    Some((output.status.code().unwrap(), text))
}

fn strict(expected: i32, workload: &str, serves: &str, mistake: &str) -> Option<(i32, String)> {
    run(
        expected,
        "tests/nodes/strict.py",
        workload,
        &["--node-arg", serves, "--node-arg", mistake],
    )
}

#[test]
#[ignore = "second tier: nine runs"]
fn nodes_get_only_what_maelstrom_would_send() {
    let all = "echo unique-ids broadcast g-set g-counter pn-counter lin-kv txn-rw-register txn-list-append";
    for workload in all.split(' ') {
        let Some((code, text)) = strict(0, workload, workload, "none") else {
            return;
        };
        assert!(code == 0 && !text.contains("note:"), "{workload}: {text}");
    }
}

#[test]
#[ignore = "second tier: five runs"]
fn wrong_answers_are_named() {
    for (workload, mistake, expected, named) in [
        ("echo", "changed", 1, "came back changed"),
        ("unique-ids", "null", 1, "had been given before"),
        ("lin-kv", "no-such-key", 1, "was refused"),
        (
            "txn-list-append",
            "other-steps",
            3,
            "`txn` must be the steps of the request",
        ),
        ("txn-rw-register", "zero", 0, "read 0, which no client writes"),
    ] {
        let Some((code, text)) = strict(expected, workload, workload, mistake) else {
            return;
        };
        assert!(code == expected && text.contains(named), "{mistake}: {text}");
    }
}

#[test]
fn an_unsupported_request_and_its_stack_trace_are_shown() {
    let Some((code, text)) = strict(3, "unique-ids", "echo", "none") else {
        return;
    };
    assert!(
        code == 3 && text.contains("does not support `generate`"),
        "{text}"
    );
    assert!(
        text.contains("NotImplementedError: generate (strict.py, line "),
        "{text}"
    );
}
