//! A hunt and a matrix run that an earlier release has stored. Each archive holds a project: a store of one node, whose bugs are
//! switched on by the files `invents` and `forgets`, and the results.
//!
//! The hunt has had three nights, and a finding of each bug. `kv.known.toml` has the suppression that it printed for `invents`. The
//! matrix has a test that finds `invents` and one that passes, and was run both as a whole and in two shards.

use std::fs::{self, File};
use std::process::Output;

use flate2::read::GzDecoder;
use serde_json::{Value, json};

use crate::folder::{Folder, stored_verdict};
use crate::formats::assert_documented;
use crate::serving::Server;
use crate::support::{json, lacks_python, partita, printed, root, turn};

/// The project of the archive `hunt` or `matrix`.
pub(crate) fn project(name: &str) -> Folder {
    let (home, archive) = (
        Folder::new(),
        root().join(format!("harness/tests/stored/earlier/3c48aa2a/{name}.tar.gz")),
    );
    let mut archive = tar::Archive::new(GzDecoder::new(File::open(archive).unwrap()));
    archive.unpack(&home).unwrap();
    home
}

pub(crate) fn output(home: &Folder, line: &str) -> Output {
    let mut command = partita(&Vec::from_iter(line.split(' ')));
    command.current_dir(home).output().unwrap()
}

/// The JSON of a command that ends with one of these exit codes.
pub(crate) fn result(home: &Folder, line: &str, codes: &[i32]) -> Value {
    let output = output(home, &format!("{line} --json"));
    let is_expected = output.status.code().is_some_and(|it| codes.contains(&it));
    assert!(is_expected, "{}", printed(&output));
    json(&output)
}

/// The family, the status and the history of each finding.
fn findings(groups: &Value) -> Value {
    let groups = groups.as_array().unwrap().iter();
    Value::from_iter(
        groups.map(|it| json!([it["cases"][0]["signature"]["family"], it["status"], it["history"]])),
    )
}

#[test]
fn the_runs_of_a_stored_hunt_and_matrix_keep_their_verdicts_and_get_reports() {
    for (name, runs, expected) in [
        ("hunt", "hunt/runs", ["invalid", "invalid"]),
        ("matrix", "runs/night/runs", ["invalid", "valid"]),
    ] {
        let home = project(name);
        let runs = fs::read_dir(home.path().join(runs)).unwrap();
        let mut runs = Vec::from_iter(runs.map(|it| it.unwrap().path()));
        runs.sort();
        assert_eq!(runs.len(), expected.len());
        for (run, verdict) in runs.iter().zip(expected) {
            let told = printed(&partita(&["report"]).arg(run).output().unwrap());
            assert!(run.join("report.html").is_file(), "{told}");
            assert_eq!(stored_verdict(run)["verdict"], verdict, "{told}");
        }
    }
}

#[test]
fn a_stored_hunt_resumes_with_its_findings_and_its_suppression_still_matches() {
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let home = project("hunt");
    fs::write(home.path().join("invents"), "").unwrap();
    let told = result(&home, "hunt --resume hunt", &[0, 3]);
    assert_documented("partita hunt --json", &told);
    assert_eq!(
        findings(&told["groups"]),
        json!([
            ["lost-or-stale", "earlier", "not-seen"],
            ["invented", "known", "back-again"]
        ]),
        "{told}"
    );
    assert!(told["episodes"].as_u64() > Some(5) && told["groups"][1]["count"].as_u64() > Some(3));
    let page = fs::read_to_string(home.path().join("hunt/index.html")).unwrap();
    let earlier = page.split_once("Earlier nights").unwrap().1;
    assert_eq!(earlier.matches("✗ invalid").count(), 2, "{page}");

    fs::rename(home.path().join("invents"), home.path().join("forgets")).unwrap();
    let command = told["groups"][0]["command"].as_str().unwrap();
    result(&home, command.strip_prefix("partita ").unwrap(), &[1]);
}

#[test]
fn a_stored_matrix_run_is_resumed_merged_compared_and_served() {
    let home = project("matrix");
    let stored = fs::read(home.path().join("runs/night/result.json")).unwrap();
    let stored: Value = serde_json::from_slice(&stored).unwrap();
    let resumed = result(&home, "matrix --resume runs/night", &[1]);
    for member in ["reason", "tally", "cells"] {
        assert_eq!(resumed[member], stored[member]);
    }

    let merged = result(&home, "merge shard-2 shard-1 --dir merged", &[1]);
    assert_eq!(merged["tally"]["verdicts"], stored["tally"]["verdicts"]);
    assert_eq!(
        findings(&merged["groups"]["kv"]),
        json!([["invented", "new", "new"]])
    );
    let run = merged["groups"]["kv"][0]["cases"][0]["run"].as_str().unwrap();
    assert_eq!(
        stored_verdict(&home.path().join("merged").join(run))["verdict"],
        "invalid"
    );
    result(&home, "merge shard-2 --dir half", &[3]);

    let compared = json(&output(&home, "compare runs/night shard-2 --json"));
    assert_eq!(
        compared["comparisons"][0]["verdicts"],
        json!([{"invalid": 1, "valid": 1}, {"valid": 1}])
    );

    let (_, index) = Server::of(&home.path().join("runs")).get("/");
    assert!(
        index.contains("/files/night/index.html") && index.contains("read from nowhere"),
        "{index}"
    );
}

#[test]
fn the_next_matrix_run_carries_a_stored_finding_over() {
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let home = project("matrix");
    let told = result(&home, "matrix --seed 8", &[1]);
    assert_eq!(
        findings(&told["groups"]["kv"]),
        json!([["invented", "new", "ongoing"]])
    );
    let first = told["cells"][0]["name"].as_str().unwrap();
    assert!(first.starts_with("kv ") && first.ends_with(" seed 7"), "{told}");
    let run = told["cells"][0]["attempts"][0]["run"].as_str().unwrap();
    assert!(
        run.contains("Z-test1-kv-"),
        "a resumed one knows its runs by that: {run}"
    );
}
