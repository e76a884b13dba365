//! Violations that are seen while they happen.

use std::path::Path;
use std::process::Stdio;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::folder::Folder;
use crate::formats::assert_documented;
use crate::longer_runs::{TooLittle, exited_with, run_for, until_enough};
use crate::support::{assert_run_documented, json, partita, printed, processes_with, run, turn, until_fault};

/// A run with this time limit must be stopped well before it.
const LIMIT: &str = "120s";
const ENDED_BY_MS: u64 = 100_000;

#[test]
fn a_run_ends_at_its_first_violation_if_it_is_told_to() {
    let _turn = turn();
    until_enough(|seed| {
        let runs = Folder::new();
        let seed = seed.to_string();
        let arguments = [
            "--defect",
            "stale-reads",
            "--nemesis",
            "partition:isolate-leader",
            "--rate",
            "100",
            "--on-violation",
            "stop",
            "--time-limit",
            LIMIT,
            "--seed",
            &seed,
        ];
        let told = json(&exited_with(1, run(runs.path(), &arguments))?);
        // A violation in the last moments may be seen only after the load.
        if told["duration_ms"].as_u64().unwrap() > ENDED_BY_MS {
            let first = told["anomalies"]
                .as_array()
                .unwrap()
                .iter()
                .flat_map(|it| it["involved"].as_array().unwrap());
            let is_late = first
                .filter_map(|it| it["completed_ns"].as_u64())
                .any(|ns| ns > ENDED_BY_MS * 900_000);
            assert!(is_late, "the run went on after its violation: {told}");
            return Err(TooLittle::UnreachedBug(
                "it came only at the end of the load".into(),
            ));
        }
        assert_eq!(told["ended"], "violation", "{told}");
        let online = told["facts"]["online checker"].as_str().unwrap();
        assert!(
            online.starts_with("violation at ") && online.contains("on key"),
            "{online}"
        );
        let directory = Path::new(told["run_dir"].as_str().unwrap());
        let moment = std::fs::read(directory.join("violation.json")).unwrap();
        let moment: serde_json::Value = serde_json::from_slice(&moment).unwrap();
        assert_documented("violation.json", &moment);
        assert_run_documented(&told);
        assert_eq!(moment["nodes"].as_array().unwrap().len(), 5, "{moment}");
        assert!(moment["log_bytes"]["n1"].as_u64() > Some(0), "{moment}");
        // The online checker names the first event that shows a violation. The offline one may tell of a clearer, later one.
        let events = moment["position"].as_u64().unwrap() + 1;
        let fits = |anomaly: &serde_json::Value| match anomaly["prefix_events"].as_u64().unwrap() {
            same if same == events => anomaly["culprit"] == moment["culprit"],
            other => other > events,
        };
        let mut anomalies = told["anomalies"].as_array().unwrap().iter();
        assert!(
            anomalies.any(|it| it["key"] == moment["key"] && fits(it)),
            "{moment} is not among {told}"
        );
        Ok(())
    });
}

#[test]
fn a_run_without_a_violation_is_not_ended() {
    let _turn = turn();
    let runs = Folder::new();
    let arguments = [
        "--nodes",
        "3",
        "--nemesis",
        "kill:one",
        "--rate",
        "100",
        "--on-violation",
        "stop",
        "--time-limit",
        "12s",
        "--seed",
        "3",
    ];
    let output = run_for(0, runs.path(), &arguments);
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
    let told = json(&output);
    assert_eq!(told["ended"], "time limit", "{told}");
    let online = told["facts"]["online checker"].as_str().unwrap();
    assert!(
        online.starts_with("no violation in ")
            && !online.contains("unknown")
            && !online.contains("not followed"),
        "{online}"
    );
    assert!(
        !Path::new(told["run_dir"].as_str().unwrap())
            .join("violation.json")
            .exists()
    );
}

#[test]
fn a_run_that_is_to_stop_does_not_wait_for_a_node_that_has_ended() {
    let _turn = turn();
    let runs = Folder::new();
    let arguments = "run --json --nodes 3 --rate 50 --nemesis partition --time-limit 8s --on-violation stop --seed 1 --runs-dir";
    let mut command = partita(&arguments.split(' ').collect::<Vec<_>>());
    let child = command.arg(runs.path()).stdout(Stdio::piped()).spawn().unwrap();
    until_fault(runs.path(), "planned");
    let data = runs.path().join("latest/nodes/n1/data").canonicalize().unwrap();
    for node in processes_with(data.to_str().unwrap()) {
        kill(Pid::from_raw(node), Signal::SIGUSR1).unwrap();
    }
    // So that it can't start again.
    std::fs::rename(data.join("wal"), data.join("gone")).unwrap();
    std::fs::write(data.join("wal"), "").unwrap();
    let result = json(&child.wait_with_output().unwrap());
    assert_eq!(
        [&result["verdict"], &result["ended"]],
        ["invalid", "violation"],
        "{result}"
    );
    // Each exit is reported with the log as it was then.
    let ends = result["reason"].as_str().unwrap().split_once("; and ");
    let (first, second) = ends.unwrap_or_else(|| panic!("{result}"));
    assert!(
        first.contains("SIGUSR1") && !first.contains("failed to recover"),
        "{first}"
    );
    assert!(second.contains("failed to recover"), "{second}");
}
