//! The scenarios, the simulated hunt and the suppressions that the release `c60cea67` has stored. They keep their meaning, whatever a
//! fault or the recovery means in the scenarios that are drawn today.
//!
//! They were recorded in `/project`, on the host in the folder `project`. The hunt has had one night with `flaw=unsynced`.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use flate2::read::GzDecoder;
use serde_json::{Value, json};

use crate::folder::{Folder, stored_verdict};
use crate::stored_results::result;
use crate::stored_runs::{stored, unpacked};
use crate::support::lacks_python;

fn released(name: &str) -> PathBuf {
    stored("earlier/c60cea67").join(name)
}

fn add_host(home: &Folder) {
    for name in ["host.py", "lists.toml"] {
        fs::copy(released("project").join(name), home.path().join(name)).unwrap();
    }
}

fn add_suppressions(home: &Folder) {
    let known = home.path().join("lists.known.toml");
    fs::copy(released("project/suppressions.toml"), known).unwrap();
}

/// All that the clients of a run have asked and seen, with the times.
fn operations(run: &Path) -> Vec<String> {
    let history = partita_stored_run::history(run).unwrap().unwrap();
    let told = history.operations().map(|it| {
        let times = (it.invoked.time, it.completed.map(|end| end.time));
        format!("{times:?} {:?} {} {:?} {}", it.node, it.f, it.outcome, it.output)
    });
    told.collect()
}

/// Repeats the run in `run`, and asserts that it goes and ends as it did. Returns what the command has printed.
fn repeated(home: &Folder, code: i32) -> Value {
    let told = result(home, "replay run", &[code]);
    let again = home.path().join(told["run_dir"].as_str().unwrap());
    let original = home.path().join("run");
    assert_eq!(operations(&again), operations(&original), "{told}");
    assert_eq!(
        stored_verdict(&again)["verdict"],
        stored_verdict(&original)["verdict"]
    );
    told
}

#[test]
fn a_stored_scenario_of_a_host_has_the_same_finding_and_its_suppression_still_matches() {
    if lacks_python() {
        return;
    }
    let crash = "processes, RuntimeError: the lease has outlived its time, tick, carry_out";
    for (name, symptom, needs) in [
        // Its `kill` drops a write that is not durable yet, and so is a power cut.
        (
            "host-lost-write",
            "history, lost, list",
            ["flaw=unsynced", "power-cut"],
        ),
        // Its `pause` stops the node's clock.
        ("host-pause", crash, ["flaw=lease", "pause"]),
    ] {
        let home = unpacked(&released(&format!("{name}.tar.gz")));
        add_host(&home);
        let told = repeated(&home, 1);
        let groups = told["groups"].as_array().unwrap().iter();
        let cases = groups.map(|it| json!([it["cases"][0]["symptom"], it["cases"][0]["needs"]]));
        assert_eq!(Value::from_iter(cases), json!([[symptom, needs]]));
        add_suppressions(&home);
        assert_eq!(result(&home, "replay run", &[0])["groups"][0]["status"], "known");
    }
}

/// Only node 1 can lead, and it is down when the recovery begins.
#[test]
fn a_stored_scenario_of_a_host_still_passes_if_all_nodes_return_at_once() {
    if lacks_python() {
        return;
    }
    let home = unpacked(&released("host-passes.tar.gz"));
    add_host(&home);
    repeated(&home, 0);
}

#[test]
fn a_run_of_a_host_tests_the_checkout_in_which_it_is_replayed() {
    if lacks_python() {
        return;
    }
    let (first, second) = (unpacked(&released("host-lost-write.tar.gz")), Folder::new());
    add_host(&first);
    let told = result(&first, "replay run", &[1]);
    let run = first.path().join(told["run_dir"].as_str().unwrap());
    assert!(run.join("definition.toml").is_file());
    let replay = format!("replay {}", run.display());
    // Where there is no such definition, the first one is meant.
    result(&second, &replay, &[1]);
    add_host(&second);
    let host = second.path().join("host.py");
    let fixed = fs::read_to_string(&host).unwrap().replace("unsynced", "fixed");
    fs::write(host, fixed).unwrap();
    result(&second, &replay, &[0]);
    result(&first, &replay, &[1]);
}

#[test]
fn a_stored_scenario_of_a_built_in_protocol_has_the_same_violation() {
    for (name, property) in [
        ("simulated-stale-read", "linearizability"),
        ("simulated-invariant", "establishment"),
    ] {
        let home = unpacked(&released(&format!("{name}.tar.gz")));
        assert_eq!(repeated(&home, 1)["violations"][0]["property"], property);
    }
}

#[test]
fn a_stored_hunt_of_a_host_is_resumed_with_its_finding_and_its_suppression() {
    if lacks_python() {
        return;
    }
    let home = Folder::new();
    let archive = GzDecoder::new(File::open(released("hunt.tar.gz")).unwrap());
    tar::Archive::new(archive).unpack(&home).unwrap();
    add_host(&home);
    // Today's seeds may find more, so only the stored finding counts.
    let night = |codes: &[i32]| {
        let line = "hunt --resume hunt --time-budget 1s --shrink-time 0s";
        let told = result(&home, line, codes);
        let mut groups = told["groups"].as_array().unwrap().iter();
        let stored = groups.find(|it| it["cases"][0]["first_seen"] == "2027-01-08T15:52:33Z");
        stored.unwrap_or_else(|| panic!("{told}")).clone()
    };
    let finding = night(&[1]);
    assert_eq!(finding["history"], "ongoing");
    assert!(finding["count"].as_u64() > Some(9), "{finding}");
    add_suppressions(&home);
    assert_eq!(night(&[0, 1, 3])["status"], "known");
}
