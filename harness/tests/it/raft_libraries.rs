//! The wrappers and examples of consensus libraries: they convict no correct step, and show the bugs that the manual says they do.

use std::fs;
use std::process::Command;

use crate::folder::Folder;
use crate::longer_runs::{exited_with, until_enough};
use crate::support::{has_netns, json, partita, printed, root, skip_optional, turn};

/// Tests the wrapper, if the library has one, and builds the example with this command. False if a tool is missing.
fn is_built(library: &str, build: &str) -> bool {
    let (tool, build) = build.split_once(' ').unwrap();
    if skip_optional("network namespaces", has_netns())
        || skip_optional(tool, Command::new(tool).arg("version").output().is_ok())
    {
        return false;
    }
    for (arguments, folder) in [("test", "harness/bindings/trace"), (build, "harness/examples")] {
        let folder = root().join(folder).join(library);
        if !folder.exists() {
            continue;
        }
        let mut command = Command::new(tool);
        command
            .args(arguments.split(' '))
            .env_remove("CARGO_TARGET_DIR")
            .current_dir(folder);
        let done = command.output().unwrap();
        assert!(done.status.success(), "{library}: {}", printed(&done));
    }
    true
}

/// Simulates the example with its suppressions. Its seeds must repeat, and show these known bugs and no other.
fn assert_simulation_shows(library: &str, symptoms: &[&str]) {
    let (_turn, work, examples) = (turn(), Folder::new(), root().join("harness/examples"));
    let definition = fs::read_to_string(examples.join(library).join("cluster.toml")).unwrap();
    let definition = format!("folder = '{}'\n{definition}", examples.join(library).display());
    fs::write(work.path().join("cluster.toml"), definition).unwrap();
    let suppressions = examples
        .join("real-bugs")
        .join(library)
        .join("cluster.known.toml");
    fs::copy(suppressions, work.path().join("cluster.known.toml")).unwrap();
    let mut command = partita(&["simulate", "./cluster.toml", "--seeds", "500", "--json"]);
    let output = command.current_dir(work.path()).output().unwrap();
    assert!(output.status.success(), "{}", printed(&output));
    let result = json(&output);
    assert!(result["unrepeated_seed"].is_null(), "{result}");
    let findings = result["groups"].as_array().unwrap().iter();
    let found = Vec::from_iter(findings.map(|it| it["cases"][0]["symptom"].to_string())).join(" ");
    symptoms.iter().for_each(|it| assert_has(&found, it));
}

/// Runs the example until it exits with this code, and returns the reasons of its checks.
fn reasons(library: &str, code: i32, options: &str) -> String {
    let (_turn, runs) = (turn(), Folder::new());
    until_enough(|factor| {
        let line = format!(
            "run cluster.toml {options} --time-limit {}s --json --runs-dir {}",
            10 * factor,
            runs.path().display()
        );
        let mut command = partita(&Vec::from_iter(line.split(' ')));
        let run = command
            .current_dir(root().join("harness/examples").join(library))
            .output()
            .unwrap();
        Ok(json(&exited_with(code, run)?)["checks"].to_string())
    })
}

#[track_caller]
fn assert_has(reasons: &str, phrase: &str) {
    assert!(reasons.contains(phrase), "no {phrase} in {reasons}");
}

#[test]
#[ignore = "second tier: it downloads and builds a library"]
fn hashicorp_raft() {
    if is_built("hashicorp-raft", "go run partita/host/build") {
        assert_simulation_shows(
            "hashicorp-raft",
            &["vote-was-asked", "read-needs-quorum", "no-later-term"],
        );
        let steady = "--variable reads=log --variable fast=0 --variable lease=300ms";
        let replaced = reasons(
            "hashicorp-raft",
            0,
            &format!("{steady} --nemesis membership:follower"),
        );
        assert_has(&replaced, "durable-first, promise-kept");
        let verified = reasons("hashicorp-raft", 1, "--nemesis delay:all --rate 200");
        assert_has(&verified, "`read-needs-quorum`");
    }
}

#[test]
#[ignore = "second tier: it downloads and builds a library"]
fn etcd_raft() {
    if is_built("etcd-raft", "go run partita/host/build") {
        assert_simulation_shows("etcd-raft", &["applying entry size", "lease-kept"]);
        let replaced = reasons(
            "etcd-raft",
            0,
            "--variable step_down=1 --nemesis membership:follower,kill:one",
        );
        assert_has(&replaced, "read-needs-quorum, read-up-to-date");
        let demoted = reasons(
            "etcd-raft",
            1,
            "--nodes 2 --schedule ../real-bugs/etcd-raft/demoted-leader.toml",
        );
        assert_has(&demoted, "`read-needs-quorum` is broken");
    }
}

#[test]
#[ignore = "second tier: it downloads and builds a library"]
fn raft_rs() {
    if is_built("raft-rs", "cargo build") {
        assert_simulation_shows("raft-rs", &["read-needs-quorum", "durable-first", "lease-kept"]);
        let replaced = reasons(
            "raft-rs",
            0,
            "--variable guards=1 --nemesis membership:follower,kill:one",
        );
        assert_has(&replaced, "read-needs-quorum, read-up-to-date");
        let demoted = reasons(
            "raft-rs",
            1,
            "--nodes 2 --schedule ../real-bugs/etcd-raft/demoted-leader.toml",
        );
        assert_has(&demoted, "`read-needs-quorum` is broken");
    }
}

#[test]
#[ignore = "second tier: it downloads and builds a library"]
fn openraft() {
    if is_built("openraft", "cargo build --release") {
        assert_simulation_shows("openraft", &["no-later-term", "promise-kept", "read-up-to-date"]);
        let workarounds = "--variable save_committed=1 --variable purge_waits=1 --variable check_vote=1";
        let passed = reasons(
            "openraft",
            0,
            &format!("{workarounds} --nemesis kill:leader,partition"),
        );
        assert_has(&passed, "durable-first, promise-kept");
    }
}

#[test]
#[ignore = "second tier: it downloads and builds a library"]
fn omnipaxos() {
    if is_built("omnipaxos", "cargo build --release") {
        assert_simulation_shows("omnipaxos", &["same-state"]);
        let workarounds = ["merge_deltas", "check_syncs", "keep_promises", "rejoin"];
        let workarounds = workarounds.map(|it| format!("--variable {it}=1")).join(" ");
        let passed = reasons(
            "omnipaxos",
            0,
            &format!("{workarounds} --nemesis kill:leader,partition"),
        );
        assert_has(&passed, "commit-needs-quorum");
    }
}

#[test]
#[ignore = "second tier: it downloads and builds a library"]
fn dragonboat() {
    if is_built("dragonboat", "go build") {
        let passed = reasons("dragonboat", 0, "--nemesis kill:leader,transfer");
        assert_has(&passed, "The check passed in 16 groups");
        assert_has(&passed, "read-up-to-date");
    }
}

#[test]
#[ignore = "second tier: it downloads and builds a library"]
fn kraft() {
    if skip_optional("mvn", Command::new("mvn").arg("--version").output().is_ok()) {
        return;
    }
    let built = Command::new(root().join("harness/examples/kraft/build"))
        .output()
        .unwrap();
    assert!(built.status.success(), "{}", printed(&built));
    assert_simulation_shows("kraft", &["commit-needs-quorum", "an idle observer waits"]);
}
