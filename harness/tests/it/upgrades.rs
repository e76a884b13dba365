//! Upgrades and downgrades of a real system.

use std::path::Path;

use crate::folder::Folder;
use crate::longer_runs::run_for;
use crate::support::{json, partita, printed, skip_without, turn};

fn etcd_is_there() -> bool {
    let there = std::process::Command::new("etcd")
        .arg("--version")
        .output()
        .is_ok();
    !skip_without("etcd (apt-get install etcd-server)", there)
}

fn upgrade(runs: &Path, binary: &str, shape: &str) -> (std::process::Output, String) {
    let output = run_for(
        0,
        runs,
        &[
            "etcd",
            "--binary",
            binary,
            "--binary-b",
            "etcd",
            "--nodes",
            "3",
            "--nemesis",
            shape,
            "--time-limit",
            "8s",
            "--seed",
            "1",
        ],
    );
    let faults = std::fs::read_to_string(runs.join("latest/faults.jsonl")).unwrap_or_default();
    (output, faults)
}

/// The etcd that is installed, under the name of another release.
fn etcd_that_says(folder: &Path, version: &str) -> String {
    let program = folder.join(format!("etcd-{version}"));
    let script = format!(
        "#!/bin/sh\n[ \"$1\" = --version ] && echo 'etcd Version: {version}' && exit\nexec etcd \"$@\"\n"
    );
    std::fs::write(&program, script).unwrap();
    std::fs::set_permissions(&program, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    program.to_str().unwrap().to_owned()
}

#[test]
#[ignore = "second tier: another system"]
fn etcd_goes_back_to_the_same_release() {
    let _turn = turn();
    if !etcd_is_there() {
        return;
    }
    let runs = Folder::new();
    let (output, faults) = upgrade(runs.path(), "etcd", "upgrade:all");
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
    assert!(json(&output)["faults"]["upgrade"]["took"].as_u64() >= Some(1));
    assert!(!faults.contains("can't go back"), "{faults}");
}

#[test]
#[ignore = "second tier: another system"]
fn etcd_keeps_a_release_that_cannot_be_downgraded() {
    let _turn = turn();
    if !etcd_is_there() {
        return;
    }
    let runs = Folder::new();
    // All nodes tell the same version as soon as they run, and so none is left that is older.
    let older = etcd_that_says(runs.path(), "3.3.27");
    let (output, faults) = upgrade(runs.path(), &older, "upgrade:one");
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
    let expected = "the nodes can't go back to their own program: all members have a newer release than 3.3";
    assert!(faults.contains(expected), "{faults}");
    for node in ["n1", "n2", "n3"] {
        assert!(faults.contains(&format!("{node} runs etcd")), "{node}: {faults}");
    }
}

#[test]
fn releases_of_etcd_that_do_not_follow_each_other_are_refused() {
    if !etcd_is_there() {
        return;
    }
    let folder = Folder::new();
    for (version, expected) in [
        ("3.1.0", "etcd can't skip a minor release, as from 3.1 to 3."),
        ("3.99.0", "name the older program with --binary"),
    ] {
        let output = partita(&["run", "etcd", "--binary-b", "etcd", "--nemesis", "upgrade"])
            .args(["--binary", &etcd_that_says(folder.path(), version), "--runs-dir"])
            .arg(folder.path().join("runs"))
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(254), "{}", printed(&output));
        assert!(printed(&output).contains(expected), "{}", printed(&output));
    }
}
