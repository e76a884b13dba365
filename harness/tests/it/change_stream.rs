//! Watches on a system that is not etcd, through a definition whose client program offers a part of the object `mvcc`.

use std::fs;

use crate::folder::Folder;
use crate::longer_runs::LongerRuns as _;
use crate::support::{lacks_python, partita, printed, root, turn};

/// Runs `plain-watch` on the toy store with this bug, and expects an exit code and a text.
#[track_caller]
fn ends(bug: &str, code: i32, text: &str) {
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let home = Folder::new();
    fs::copy(
        root().join("harness/tests/nodes/toy_changes.py"),
        home.path().join("client.py"),
    )
    .unwrap();
    let (definition, changes) = (home.path().join("toy.toml"), home.path().join("changes"));
    let lines = [
        "[node]\ncommand = 'python3 -m http.server --bind {host} {port}'",
        &format!(
            "[client]\ncommand = 'python3 client.py {} {bug}'",
            changes.display()
        ),
        "functions = { mvcc = ['put', 'delete', 'watch', 'poll'] }",
    ];
    fs::write(&definition, lines.join("\n")).unwrap();
    let output = partita(&["run", "--nodes", "1", "--nemesis", "none", "--time-limit", "3s"])
        .args([
            "-v",
            "--workload",
            "plain-watch",
            "--rate",
            "300",
            "--concurrency",
            "3",
            "--runs-dir",
        ])
        .args([&home.path().join("runs"), &definition])
        .output_for(code);
    assert_eq!(output.status.code(), Some(code), "{}", printed(&output));
    assert!(printed(&output).contains(text), "{}", printed(&output));
}

#[test]
#[ignore = "second tier: two real runs"]
fn a_change_stream_passes_unless_it_skips_events() {
    ends("none", 0, "with none");
    ends("skips", 1, "is not reliable");
}
