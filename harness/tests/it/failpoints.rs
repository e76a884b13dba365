//! Faults at failpoints, on a node whose one weak moment lasts microseconds.

use crate::disks::disks_can_fail;
use crate::folder::Folder;
use crate::longer_runs::{TooLittle, until_enough};
use crate::support::{lacks_python, partita, printed, root, skip_optional, turn};

/// Runs the node under these faults, each with its failpoint. Returns the exit code, and what was printed as one line.
fn run(expected: i32, faults: &[(&str, &str)]) -> Option<(i32, String)> {
    let _turn = turn();
    if skip_optional("root and /dev/fuse", disks_can_fail()) || lacks_python() {
        return None;
    }
    let home = Folder::new();
    let table = |&(fault, when): &(&str, &str)| {
        format!("[[schedule]]\nfaults = [\"{fault}\"]\nat_ms = 100\nfor_ms = 20\nwhen = \"{when}\"\n")
    };
    let schedule = home.path().join("schedule.toml");
    std::fs::write(&schedule, faults.iter().map(table).collect::<Vec<_>>().concat()).unwrap();
    let options = "run maelstrom --workload g-set --nodes 1 --rate 100 --min-ok 1 --time-limit";
    until_enough(|factor| {
        let output = partita(&options.split(' ').collect::<Vec<_>>())
            .args([&format!("{}s", 3 * factor), "--binary"])
            .arg(root().join("harness/tests/nodes/acks_first.py"))
            .arg("--schedule")
            .arg(&schedule)
            .arg("--runs-dir")
            .arg(home.path().join("runs"))
            .output()
            .unwrap();
        let text = printed(&output).split_whitespace().collect::<Vec<_>>().join(" ");
        match output.status.code().unwrap() {
            // The node has not come as far as the failpoint.
            3 if !text.contains("kill injected") => Err(TooLittle::MissedFault(text)),
            // The workload has added the lost element again, or the kill overtook its acknowledgement.
            0 if expected == 1 => Err(TooLittle::UnreachedBug(text)),
            code => Ok(Some((code, text))),
        }
    })
}

#[test]
#[ignore = "second tier: it waits in vain for the lost element"]
fn a_kill_before_a_write_loses_it() {
    let Some((code, text)) = run(1, &[("kill:one", "before write 2 of log")]) else {
        return;
    };
    assert!(
        code == 1 && text.contains("kill injected: n1: before write 2 of log"),
        "{text}"
    );
}

#[test]
fn a_kill_after_a_write_loses_nothing_and_a_call_that_does_not_come_is_no_error() {
    let faults = [
        ("pause:one", "after rename of marker"),
        ("kill:one", "after write 9 of log"),
        ("power-cut:one", "before fsync of *.wal"),
    ];
    let Some((code, text)) = run(3, &faults) else {
        return;
    };
    for expected in [
        "after rename 1 of marker.tmp",
        "power-cut skipped: it waited for `before fsync of *.wal`: the run ended",
    ] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
    assert!(
        code == 3 && text.contains("kill injected: n1: after write 9 of log"),
        "{text}"
    );
}
