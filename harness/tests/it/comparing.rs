//! `partita compare` on releases and on hunts, and a hunt with two releases. The mock store is that of [`crate::stored_results`].

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::{Value, json};

use crate::folder::Folder;
use crate::formats::assert_documented;
use crate::longer_runs::{TooLittle, until_enough};
use crate::stored_results::{output, project, result};
use crate::support::{json, lacks_python, printed, turn};

/// The stored hunt's project with two releases, of which only `new` invents values.
fn two_releases() -> Folder {
    let home = project("hunt");
    for (name, last) in [("old", "correct"), ("new", "")] {
        let path = home.path().join(name);
        fs::write(&path, format!("#!/bin/sh\nexec python3 \"$@\" {last}\n")).unwrap();
        fs::set_permissions(path, PermissionsExt::from_mode(0o755)).unwrap();
    }
    fs::write(home.path().join("invents"), "").unwrap();
    home
}

fn change_hunt(home: &Folder, change: impl FnOnce(&mut Value)) {
    let file = home.path().join("hunt/corpus.json");
    let mut corpus = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    change(&mut corpus);
    fs::write(file, corpus.to_string()).unwrap();
}

#[test]
fn each_release_runs_its_own_program_and_a_new_finding_fails_the_comparison() {
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let home = two_releases();
    fs::remove_file(home.path().join("kv.known.toml")).unwrap();
    let told = until_enough(|factor| {
        let line = format!(
            "compare kv.toml kv.toml --runs 3 --json -- --binary ./old --binary-b ./new --nodes 1 --nemesis none \
             --min-ok 1 --concurrency 1 --rate 50 --operation-timeout 60s --time-limit {factor}s"
        );
        let told = json(&output(&home, &line));
        let counts = &told["comparisons"][0]["findings"][0]["counts"];
        match counts[0]["tries"] == 3 && counts[1]["hits"] == 3 || told["exit_code"] == 255 {
            true => Ok(told),
            false => Err(TooLittle::Operations(told.to_string())),
        }
    });
    assert_documented("partita compare --json", &told);
    let compared = &told["comparisons"][0];
    let is_named = |side: &str, name| compared[side].as_str().unwrap().ends_with(name);
    assert!(is_named("a", "/old") && is_named("b", "/new"), "{told}");
    assert_eq!(compared["findings"].as_array().unwrap().len(), 1, "{told}");
    assert_eq!(compared["findings"][0]["status"], "new", "{told}");
    assert_eq!(told["exit_code"], 1);
}

#[test]
fn a_release_is_not_compared_with_itself() {
    let home = two_releases();
    std::os::unix::fs::symlink("old", home.path().join("alias")).unwrap();
    change_hunt(&home, |it| it["target_version"] = "kv 0.1".into());
    for (sides, expected) in [
        ("kv.toml ./kv.toml", "would be compared with itself"),
        (
            "kv.toml kv.toml -- --binary ./old --binary-b ./alias",
            "both sides would run",
        ),
        ("hunt hunt", "it ran kv 0.1, but"),
        ("hunt hunt -- --binary-b ./new", "each hunt has its own"),
    ] {
        let output = output(&home, &format!("compare {sides}"));
        let told = printed(&output);
        let is_lacking = sides == "hunt hunt" && lacks_python();
        assert_eq!(output.status.code(), Some(254), "{told}");
        assert!(told.contains(expected) || is_lacking, "{told}");
    }
}

#[test]
fn the_findings_of_stored_hunts_are_tried_with_their_suppressions_and_without_their_secrets() {
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let (home, secret) = (two_releases(), "token=MadeUp7stored");
    let definition = home.path().join("kv.toml");
    let text = fs::read_to_string(&definition).unwrap();
    fs::write(definition, format!("variables.token = 'none'\n{text}")).unwrap();
    change_hunt(&home, |it| {
        let command = it["command"].as_array_mut().unwrap();
        command.extend(["--variable", secret].map(Value::from));
        it["cases"][1]["needs"] = json!([secret]);
    });
    let before = fs::read(home.path().join("hunt/corpus.json")).unwrap();
    // On a slow machine, a try may do too little to count.
    let told = result(&home, "compare hunt hunt --runs 1", &[0, 3]);
    assert_documented("partita compare --json", &told);
    let (compared, text) = (&told["comparisons"][0], told.to_string());
    assert!(text.contains("token=") && !text.contains(secret), "{told}");
    assert_eq!(compared["same_program"], true);
    let [lost, invented] = &compared["findings"].as_array().unwrap()[..] else {
        panic!("{told}");
    };
    assert_eq!([&lost["suppressed"], &invented["suppressed"]], [false, true]);
    // The hunt's last night has had it.
    assert_eq!(lost["status"], "in-both");
    assert_eq!(invented["counts"][0], invented["counts"][1]);
    assert_eq!(fs::read(home.path().join("hunt/corpus.json")).unwrap(), before);
}

#[test]
fn a_comparison_whose_runs_break_fails() {
    let told = result(&Folder::new(), "compare /bin/false /bin/true --runs 1", &[255]);
    assert_documented("partita compare --json", &told);
    assert_eq!(told["reason"], "2 runs broke");
}

#[test]
fn a_hunt_with_another_program_has_faults_while_the_versions_are_mixed() {
    let (_turn, home) = (turn(), Folder::new());
    until_enough(|factor| {
        let line = format!(
            "hunt raft --binary-b {} --nemesis kill --nodes 3 --rate 50 --jobs 1 --time-budget 1s --time-limit {}s",
            env!("CARGO_BIN_EXE_partita"),
            3 * factor
        );
        let told = result(&home, &line, &[0, 3]);
        assert_documented("partita hunt --json", &told);
        match told["mixed_runs"].as_u64().unwrap() {
            0 => Err(TooLittle::MissedFault(told["faults"].to_string())),
            _ => Ok(()),
        }
    });
}
