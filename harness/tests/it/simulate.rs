//! `partita simulate`: many seeds, one again, and what becomes of a violation.

use serde_json::{Value, json};

use crate::folder::{Folder, stored_verdict};
use crate::longer_runs::{TooLittle, exited_with, until_enough};
use crate::support::{json, partita, printed};

fn simulate(arguments: &[&str]) -> std::process::Output {
    partita(&["simulate"]).args(arguments).output().unwrap()
}

#[test]
fn a_seed_is_the_same_run_every_time() {
    let short = ["raft", "--seed", "7", "--faulty", "3s", "--calm", "3s", "--json"];
    let first = simulate(&short);
    assert_eq!(first.status.code(), Some(0), "{}", printed(&first));
    let (first, second) = (json(&first), json(&simulate(&short)));
    assert_eq!(first["verdict"], "valid");
    assert!(first["fingerprint"].is_string() && first["counts"]["writes"].as_u64() > Some(20));
    assert_eq!(first["fingerprint"], second["fingerprint"]);
    assert_eq!(first["counts"], second["counts"]);
}

#[test]
fn a_violation_is_reported_made_smaller_and_drawn() {
    let directory = Folder::new();
    let file = |name: &str| directory.path().join(name).to_str().unwrap().to_owned();
    let (scenario, trace, picture) = (file("scenario.json"), file("trace.txt"), file("picture.svg"));
    let found = simulate(&[
        "raft",
        "--seeds",
        "60",
        "--defect",
        "early-acks",
        "--minimize",
        &scenario,
        "--trace",
        &trace,
        "--svg",
        &picture,
    ]);
    assert_eq!(found.status.code(), Some(1), "{}", printed(&found));
    let text = String::from_utf8_lossy(&found.stdout);
    for part in ["violated", "again: partita simulate raft --seed ", "smaller: "] {
        assert!(text.contains(part), "{part} is missing: {text}");
    }
    let trace = std::fs::read_to_string(trace).unwrap();
    assert!(
        trace.trim_end().lines().last().unwrap().contains("VIOLATED"),
        "{trace}"
    );
    assert!(std::fs::read_to_string(picture).unwrap().starts_with("<svg "));
    let again = simulate(&["raft", "--scenario", &scenario, "--json"]);
    assert_eq!(again.status.code(), Some(1), "{}", printed(&again));
    assert_eq!(json(&again)["violations"].as_array().unwrap().len(), 1);
}

#[test]
fn a_guided_search_finds_the_same_on_any_number_of_threads_and_says_how_to_repeat_it() {
    let directory = Folder::new();
    let file = |name: &str| directory.path().join(name).to_str().unwrap().to_owned();
    let (scenario, report) = (file("scenario.json"), file("report"));
    let search = [
        "raft",
        "--guided",
        "--defect",
        "old-term-commits",
        "--nodes",
        "4",
        "--until-found",
        "--json",
    ];
    let found = json(&simulate(&[&search[..], &["--jobs", "1"]].concat()));
    assert_eq!(
        (&found["verdict"], &found["guided"]),
        (&"invalid".into(), &true.into())
    );
    let written = ["--jobs", "3", "--report", &report];
    let beside = json(&simulate(&[&search[..], &written].concat()));
    assert_eq!(found["violations"], beside["violations"]);

    let command = found["violations"][0]["command"].as_str().unwrap();
    let words: Vec<&str> = command.split(' ').skip(2).chain(["--json"]).collect();
    assert_eq!(json(&simulate(&words))["violations"], found["violations"]);

    std::fs::copy(file("report/scenario.json"), &scenario).unwrap();
    let again = json(&simulate(&["raft", "--scenario", &scenario, "--json"]));
    assert_eq!(again["violations"][0]["what"], found["violations"][0]["what"]);
    assert_eq!(again["options"]["nodes"], 4, "what is given is not drawn");
    assert!(again["options"]["stress"]["election_ticks"].is_u64(), "{again}");
}

#[test]
fn a_simulated_run_is_judged_and_replayed_like_any_other() {
    let home = Folder::new();
    let exits = |code, line: &str| {
        let mut command = partita(&Vec::from_iter(line.split(' ')));
        let output = command.current_dir(&home).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {}", printed(&output));
        printed(&output)
    };
    exits(
        1,
        "simulate raft --defect stale-reads --guided --until-found --jobs 1 --report found",
    );
    let verdict = stored_verdict(&home.path().join("found"));
    assert_eq!(verdict["violations"][0]["check"], "linearizability");
    assert!(!exits(1, "check found").contains("did not store all"));
    exits(1, "replay found");
    let again = stored_verdict(&home.path().join("runs/latest"));
    assert_eq!(again["violations"], verdict["violations"]);
    assert!(exits(254, "replay found --times 3").contains("--times is not for a simulated run"));
    assert!(exits(254, "replay found --until 1s").contains("--until is not for a built-in protocol"));

    // With fixed requests and without the bug, it passes and says what it has left out.
    let file = home.path().join("found/scenario.json");
    let mut scenario: Value = serde_json::from_slice(&std::fs::read(file).unwrap()).unwrap();
    let turns = (1..40).map(|it| json!({"at_us": 20_000 * it, "client": 0}));
    (scenario["turns"], scenario["schedule"]) = (turns.collect(), json!([]));
    scenario["options"]["defect"] = Value::Null;
    std::fs::write(home.path().join("fixed.json"), scenario.to_string()).unwrap();
    exits(0, "replay fixed.json");
    assert!(exits(0, "check runs/latest").contains("not checked: the recovery"));
    exits(0, "simulate raft --workload list --seed 1 --faulty 1s --report");
    assert_eq!(
        stored_verdict(&home.path().join("runs/latest"))["verdict"],
        "valid"
    );
}

#[test]
fn calibrate_puts_guided_runs_beside_usual_ones() {
    let calibration = until_enough(|factor| {
        let directory = Folder::new();
        let words = format!(
            "calibrate --guided --defect forgotten-votes --seeds 6 --time-limit {}s --json --runs-dir",
            3 * factor
        );
        let words: Vec<&str> = words.split(' ').collect();
        let output = partita(&words).arg(directory.path()).output().unwrap();
        let calibration = json(&exited_with(0, output)?);
        match (0..2).all(|row| calibration["searched"][row]["found"] == 6) {
            true => Ok(calibration),
            false => Err(TooLittle::Operations(calibration["searched"].to_string())),
        }
    });
    let rows = calibration["searched"].as_array().unwrap().iter();
    let found: Vec<_> = rows
        .map(|row| (row["faults"].as_str().unwrap(), row["found"].as_u64().unwrap()))
        .collect();
    assert_eq!(found, [("all", 6), ("guided", 6), ("all", 0), ("guided", 0)]);
    assert_eq!(calibration["speedup"]["compared"], 1);
    assert_eq!(calibration["processes"], json!([]));
}

#[test]
fn a_search_that_runs_out_of_time_says_where_to_go_on() {
    let printed = |more: &[&str]| {
        String::from_utf8(simulate(&[&["raft", "--first", "500"], more].concat()).stdout).unwrap()
    };
    let text = printed(&["--seeds", "1000000", "--time-budget", "1s"]);
    let done: u64 = text.split(' ').find_map(|word| word.parse().ok()).unwrap();
    let rest = format!("to go on: --first {} --seeds {}\n", 500 + done, 1_000_000 - done);
    assert!(text.ends_with(&rest), "{text}");
    assert!(!printed(&["--seeds", "2"]).contains("to go on"));
}

#[test]
fn invalid_arguments_of_simulate_are_a_usage_error() {
    for wrong in [
        &["no-such-protocol"][..],
        &["raft", "--defect", "no-such-defect"],
        &["raft", "--nodes", "0"],
        &["raft", "--guided", "--concurrency", "0"],
        &["raft", "--scenario", "/no/such/file"],
    ] {
        let output = simulate(wrong);
        assert_eq!(output.status.code(), Some(254), "{}", printed(&output));
    }
}
