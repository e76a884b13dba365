//! The samples that `partita new` writes.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::disks::disks_can_fail;
use crate::folder::Folder;
use crate::longer_runs::run_for;
use crate::support::{has_python, json, lacks_python, partita, printed, skip_optional, skip_without, turn};

/// Fixes a sample's bug: replaces the marked line as its comment says.
fn cure(folder: &Path) {
    let mut cured = 0;
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        // Next to it lies the program that was built.
        let Ok(text) = fs::read_to_string(&path) else {
            continue;
        };
        let lines = text.lines().map(|line| match line.split_once("The cure: ") {
            Some((_, cure)) => {
                cured += 1;
                cure
            }
            None => line,
        });
        let text = lines.map(|line| format!("{line}\n")).collect::<String>();
        fs::write(&path, text).unwrap();
    }
    assert_eq!(cured, 1, "one line is marked");
}

/// The sample in this language is invalid as it is written, and valid when it is cured.
fn check(language: &str, rate: &str) {
    let _turn = turn();
    let home = Folder::new();
    let written = partita(&["new", "mykv", "--language", language])
        .current_dir(&home)
        .output()
        .unwrap();
    assert_eq!(written.status.code(), Some(0), "{}", printed(&written));
    let text = String::from_utf8_lossy(&written.stdout).into_owned();
    assert!(text.contains("\n  partita run mykv/mykv.toml "), "{text}");

    let definition = home.path().join("mykv/mykv.toml");
    let test = |expected| {
        let faults = ["--nemesis", "partition:isolate-one,kill:one", "--seed", "3"];
        let amount = ["--nodes", "3", "--time-limit", "8s", "--rate", rate];
        let arguments = [&[definition.to_str().unwrap()], &faults[..], &amount[..]].concat();
        let output = run_for(expected, &home.path().join("runs"), &arguments);
        (output.status.code(), json(&output))
    };
    let (code, told) = test(1);
    assert_eq!(code, Some(1), "{told:#}");
    cure(&home.path().join("mykv"));
    let (code, told) = test(0);
    assert_eq!(code, Some(0), "{told:#}");
}

fn has(program: &str, argument: &str) -> bool {
    Command::new(program).arg(argument).output().is_ok()
}

#[test]
fn the_python_sample_fails_until_its_marked_bug_is_fixed() {
    if !lacks_python() {
        check("python", "150");
    }
}

#[test]
#[ignore = "second tier: the same in another language"]
fn the_go_sample_fails_until_its_marked_bug_is_fixed() {
    if !skip_without("go", has("go", "version")) {
        check("go", "150");
    }
}

#[test]
#[ignore = "second tier: the same in another language"]
fn the_node_sample_fails_until_its_marked_bug_is_fixed() {
    if !skip_without("node", has("node", "--version")) {
        check("node", "150");
    }
}

#[test]
#[ignore = "second tier: the same in another language"]
fn the_rust_sample_fails_until_its_marked_bug_is_fixed() {
    if !skip_without("rustc", has("rustc", "--version")) {
        check("rust", "150");
    }
}

#[test]
#[ignore = "second tier: the same in another language"]
fn the_shell_sample_fails_until_its_marked_bug_is_fixed() {
    let has_both = has_python() && has("curl", "--version");
    if !skip_without("python3 and curl", has_both) {
        check("shell", "50");
    }
}

#[test]
#[ignore = "second tier: a long run"]
fn the_embedded_sample_survives_strict_power_cuts_unless_it_is_unsynced() {
    let _turn = turn();
    if lacks_python() || skip_optional("root and /dev/fuse", disks_can_fail()) {
        return;
    }
    let home = Folder::new();
    let mut new = partita(&["new", "mine", "--from", "embedded"]);
    let written = printed(&new.current_dir(&home).output().unwrap());
    assert!(
        written.contains("partita hunt mine/mine.toml --time-budget 1m"),
        "{written}"
    );
    for (variant, workload, expected) in [("", "list", 0), ("", "register", 0), (":unsynced", "list", 1)] {
        let target = format!("{}/mine/mine.toml{variant}", home.path().display());
        let faults = [
            "--nemesis",
            "strict-power-cut",
            "--nemesis-interval",
            "1s",
            "--seed",
            "3",
        ];
        let arguments = [
            &[&target, "--workload", workload, "--time-limit", "5s"],
            &faults[..],
        ]
        .concat();
        let output = run_for(expected, &home.path().join("runs"), &arguments);
        assert_eq!(output.status.code(), Some(expected), "{:#}", json(&output));
    }
}

#[test]
fn nothing_is_overwritten_and_a_name_that_cannot_be_used_is_reported() {
    let home = Folder::new();
    let new = |name: &str| partita(&["new", name]).current_dir(&home).output().unwrap();
    let own = home.path().join("mykv/server.py");
    fs::create_dir(home.path().join("mykv")).unwrap();
    fs::write(&own, "mine").unwrap();
    for (name, wrong) in [
        ("mykv", "`mykv/server.py` exists already; nothing was written"),
        ("My_kv", "`My_kv` can't be the name of a system"),
        ("etcd", "use another, such as my-etcd"),
        ("..", "can't be the name of a system"),
    ] {
        let refused = new(name);
        assert_eq!(refused.status.code(), Some(254), "{}", printed(&refused));
        assert!(printed(&refused).contains(wrong), "{}", printed(&refused));
    }
    assert_eq!(fs::read_to_string(own).unwrap(), "mine");
    assert!(!home.path().join("mykv/mykv.toml").exists());
    let entries = fs::read_dir(home.path()).unwrap().count();
    assert_eq!(entries, 1, "nothing else was made");
}

#[test]
fn the_host_sample_is_a_traced_raft_whose_only_bug_is_its_switch() {
    if lacks_python() {
        return;
    }
    let home = Folder::new();
    let call = |code, line: &str| {
        let mut command = partita(&Vec::from_iter(line.split(' ')));
        let output = command.current_dir(&home).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {}", printed(&output));
        output
    };
    call(0, "new toy --from host");
    let seeds = partita_skip::sample_size(200);
    let passed = json(&call(0, &format!("simulate toy/toy.toml --json --seeds {seeds}")));
    assert!(passed["counts"]["elections"].as_u64() > passed["seeds"].as_u64());
    let not_tested = passed["not_tested"].to_string();
    for invariant in ["one-leader", "durable-first", "commit-needs-quorum", "no trace"] {
        assert!(!not_tested.contains(invariant), "{not_tested}");
    }

    let line = "simulate toy/toy.toml --json --seeds 4 --shrink-time 0s --variable sync=0";
    let found = json(&call(1, line));
    let findings = found["groups"].as_array().unwrap().iter();
    let symptoms = Vec::from_iter(findings.map(|it| &it["cases"][0]["symptom"]));
    assert_eq!(symptoms, ["history, lost, list"]);
}
