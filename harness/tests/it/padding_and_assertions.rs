//! Runs with `--value-size`, and with nodes that write assertions, on one small store.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use crate::folder::Folder;
use crate::longer_runs::LongerRuns as _;
use crate::support::{json, lacks_python, mock, partita, printed, turn};

/// A folder with `store.toml`, the definition of the store in this mode; none if the test must be skipped.
fn store(mode: &str) -> Option<Folder> {
    if lacks_python() {
        return None;
    }
    let home = Folder::new();
    fs::copy(mock("telling_store.py"), home.path().join("telling_store.py")).unwrap();
    let definition = fs::read_to_string(mock("telling_store.toml")).unwrap();
    fs::write(
        home.path().join("store.toml"),
        definition.replace("correct", mode),
    )
    .unwrap();
    Some(home)
}

/// Runs the store with these options, and expects an exit code.
#[track_caller]
fn run(home: &Path, options: &str, code: i32) -> Output {
    let _turn = turn();
    let output = partita(&["run", "--json", "--min-ok", "5", "--runs-dir"])
        .args([home.join("runs"), home.join("store.toml")])
        .args(options.split(' '))
        .output_for(code);
    assert_eq!(output.status.code(), Some(code), "{}", printed(&output));
    output
}

fn latest(home: &Path, file: &str) -> PathBuf {
    home.join("runs/latest").join(file)
}

fn verdict(home: &Path) -> serde_json::Value {
    serde_json::from_slice(&fs::read(latest(home, "verdict.json")).unwrap()).unwrap()
}

/// The reason of the check of assertions, if there was one.
fn asserted(home: &Path) -> Option<String> {
    let verdict = verdict(home);
    let mut checks = verdict["checks"].as_array().unwrap().iter();
    let check = checks.find(|check| check["checker"] == "assertions")?;
    Some(check["reason"].as_str().unwrap().to_owned())
}

const CALM: &str = "--nemesis none --time-limit 2s";

#[test]
fn the_store_gets_padded_values_and_the_history_small_ones() {
    let Some(home) = store("correct") else { return };
    let home = home.path();
    for workload in ["register", "list"] {
        run(
            home,
            &format!("{CALM} --workload {workload} --value-size 100B..1KiB --keep-data"),
            0,
        );
        let log = fs::read_to_string(latest(home, "nodes/n1/data/log")).unwrap();
        assert!(log.lines().last().unwrap().contains("Pad_"));
        let mut unpack = Command::new("sh");
        unpack
            .args(["-c", "gzip -dcf history.jsonl*"])
            .current_dir(latest(home, ""));
        let history = String::from_utf8(unpack.output().unwrap().stdout).unwrap();
        assert!(history.contains("\"ok\"") && !history.contains("Pad_"));
        assert!(
            verdict(home)["command"]
                .as_str()
                .unwrap()
                .contains("--value-size 100B..1KiB")
        );
        assert_eq!(asserted(home), None);
        assert!(!latest(home, "nodes/n1/assertions").exists());
    }
}

#[test]
fn a_store_that_cannot_hold_such_values_is_refused_before_the_load() {
    for (mode, workload, expected) in [
        ("integers", "register", "`write` did not succeed"),
        (
            "small-objects",
            "list",
            "150 padded values of 1.0 kB in one list, `append` did not succeed: HTTP 413",
        ),
    ] {
        let Some(home) = store(mode) else { return };
        let output = run(
            home.path(),
            &format!("{CALM} --workload {workload} --value-size 1KiB"),
            255,
        );
        let told = printed(&output);
        assert!(
            told.contains("--value-size 1KiB does not suit") && told.contains(expected),
            "{told}"
        );
        assert!(!latest(home.path(), "history.jsonl").exists());
    }
}

#[test]
fn a_store_that_takes_texts_and_damages_a_large_one_is_invalid() {
    let Some(home) = store("short-column") else { return };
    let output = run(home.path(), "--nemesis none --time-limit 1s --value-size 4KiB", 1);
    let reason = json(&output)["reason"].to_string();
    assert!(
        reason.contains("short texts work") && reason.contains("its padding cut short: 254 of 4096 bytes"),
        "{reason}"
    );
}

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn a_hunt_whose_large_values_are_refused_counts_that_run_and_says_that_none_was_tried() {
    let Some(home) = store("small-values") else { return };
    let _turn = turn();
    let hunt = "--nemesis failpoints --workload register --time-limit 1s --jobs 1 --seed 1 --shrink-time 0s";
    // The hunt goes on until a run has padded values.
    for _ in 0..40 {
        let output = partita(&["hunt", "--json", "--time-budget", "1s", "--dir"])
            .args([home.path().join("hunt"), home.path().join("store.toml")])
            .args(hunt.split(' '))
            .output()
            .unwrap();
        let result = json(&output);
        if result["cut_short"] == 1 {
            let gap = result["gaps"]["values"]["what"].as_str().unwrap();
            assert!(
                gap.starts_with("no large value was tried") && gap.contains("HTTP 413"),
                "{gap}"
            );
            assert_eq!(result["broken"], 0);
            return;
        }
    }
    panic!("no run had padded values");
}

const KILLS: &str = "--nemesis kill --nemesis-interval 1s --time-limit 4s";

#[test]
fn declarations_and_torn_lines_pass_and_coverage_is_counted_over_restarts() {
    let Some(home) = store("asserts") else { return };
    run(home.path(), KILLS, 0);
    let reason = asserted(home.path()).unwrap();
    assert!(
        reason.ends_with("1 of 2 held; not `reachable: the disk is full`"),
        "{reason}"
    );
    assert!(latest(home.path(), "nodes/n1/assertions/2.jsonl").exists());
}

fn promise_no_kills(home: &Path) {
    let file = home.join("store.toml");
    let definition = fs::read_to_string(&file).unwrap();
    fs::write(
        file,
        definition.replace("run = { ", "run = { without_faults = ['kill'], "),
    )
    .unwrap();
}

#[test]
fn a_failed_assertion_outlives_restarts_and_can_stop_the_run() {
    let Some(home) = store("fails-at-first-start") else {
        return;
    };
    let home = home.path();
    // It fails before the first kill, so that is no excuse.
    promise_no_kills(home);
    let expected = "`always: there is a <b>key</b>` on n1 at `store.py:7 (start)`, with `{\"keys\": 0}`";
    let output = run(home, KILLS, 1);
    assert!(
        json(&output)["reason"].as_str().unwrap().contains(expected),
        "{}",
        printed(&output)
    );
    let page = fs::read_to_string(latest(home, "report.html")).unwrap();
    assert!(page.contains("store.py:7") && !page.contains("<b>key</b>"));
    run(home, "--nemesis none --time-limit 300s --on-violation stop", 1);
    assert_eq!(verdict(home)["ended"], "violation");
}
