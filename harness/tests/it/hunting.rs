//! `partita hunt`: finding a violation, resuming, and interruption.

use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Output, Stdio};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

use crate::folder::Folder;
use crate::formats::assert_documented;
use crate::longer_runs::{TooLittle, exited_with, until_enough};
use crate::support::{json, partita, printed, processes_with, turn, until_fault};

/// A short hunt on three nodes with its directory in `home`, one run at a time.
fn hunt(home: &Path, arguments: &[&str]) -> Output {
    partita(&["hunt", "--nodes", "3", "--jobs", "1", "--json", "--dir"])
        .arg(home.join("hunt"))
        .args(arguments)
        .output()
        .unwrap()
}

#[test]
fn a_violation_ends_the_hunt_and_its_plan_fails_again() {
    let _turn = turn();
    until_enough(hunt_local_reads);
}

fn hunt_local_reads(factor: u32) -> Result<(), TooLittle> {
    let home = Folder::new();
    // It shows whenever a follower is cut off.
    let defect = [
        "zab",
        "--defect",
        "local-reads",
        "--workload",
        "register",
        "--nemesis",
        "partition",
        "--time-limit",
        &format!("{}s", 6 * factor),
        "--shrink-time",
        &format!("{}s", 20 * factor),
    ];
    let output = hunt(
        home.path(),
        &[&defect[..], &["--time-budget", "90s", "--seed", "1"]].concat(),
    );
    let output = exited_with(1, output)?;
    let result = json(&output);
    assert_documented("partita hunt --json", &result);
    let found = &result["found"];
    if found["again"].as_u64().unwrap() == 0 {
        return Err(TooLittle::UnreachedBug(format!(
            "no repetition has found it: {found}"
        )));
    }
    let run = Path::new(found["run_dir"].as_str().unwrap());
    assert!(run.join("plan.toml").is_file() && run.join("report.html").is_file());
    assert!(home.path().join("hunt/small-plan.toml").is_file());
    assert!(run.join("small-plan.toml").is_file() && run.join("repeats.json").is_file());
    assert!(!home.path().join("hunt/shrinking").exists());
    Ok(())
}

#[test]
fn a_night_runs_the_strategy_that_is_due_although_it_outlasts_the_budget() {
    let _turn = turn();
    let home = Folder::new();
    let (hunt, state) = (home.path().join("hunt"), home.path().join("hunt/corpus.json"));
    let night = |jobs: &str| -> serde_json::Value {
        let options = "hunt raft --nodes 3 --rate 50 --nemesis kill,pause --time-limit 4s --time-budget 1s --seed 1 --jobs";
        let output = partita(&Vec::from_iter(options.split(' ').chain([jobs, "--dir"])))
            .arg(&hunt)
            .output()
            .unwrap();
        assert!(
            matches!(output.status.code(), Some(0 | 3)),
            "{}",
            printed(&output)
        );
        serde_json::from_slice(&std::fs::read(&state).unwrap()).unwrap()
    };
    let mut corpus = night("1");
    // All other strategies would end in time, and none of them is due.
    for (name, account) in corpus["effort"]["themes"].as_object_mut().unwrap() {
        let (owed_ms, percent) = if name == "random" {
            (0, 100_000)
        } else {
            (1_000_000, 0)
        };
        *account = serde_json::json!({"turns": 1, "owed_ms": owed_ms, "percent": percent});
    }
    std::fs::remove_dir_all(&hunt).unwrap();
    std::fs::create_dir(&hunt).unwrap();
    std::fs::write(&state, corpus.to_string()).unwrap();
    // With two jobs, the second run begins before the time is over.
    let strategies = night("2")["effort"]["themes"].take();
    let runs = ["common-bugs", "random"].map(|name| &strategies[name]["episodes"]);
    assert_eq!(runs, [1, 1], "{strategies}");
}

#[test]
fn a_hunt_resumes_only_with_its_own_target() {
    let _turn = turn();
    let home = Folder::new();
    let options = [
        "raft",
        "--time-budget",
        "1s",
        "--time-limit",
        "4s",
        "--nemesis",
        "kill,pause",
    ];
    let first = hunt(home.path(), &options);
    assert!(matches!(first.status.code(), Some(0 | 3)), "{}", printed(&first));
    let (first, again) = (json(&first), json(&hunt(home.path(), &options)));
    assert_documented("partita hunt --json", &first);
    assert_eq!([&first["episodes"], &again["episodes"]], [1, 2]);
    // Two runs begin before the time is over.
    let resumed = partita(&["hunt", "--json", "--time-budget", "1s", "--jobs", "2", "--resume"])
        .arg(home.path().join("hunt"))
        .output()
        .unwrap();
    assert_eq!(json(&resumed)["episodes"], 4, "{}", printed(&resumed));

    let other = hunt(home.path(), &["zab", "--time-budget", "1s", "--nemesis", "kill"]);
    assert_eq!(other.status.code(), Some(254), "{}", printed(&other));
    assert!(
        printed(&other).contains("has other options"),
        "{}",
        printed(&other)
    );
}

#[test]
#[ignore = "second tier: it waits for half a minute"]
fn a_pipe_is_told_what_runs_while_no_run_ends() {
    let (_turn, home) = (turn(), Folder::new());
    let options =
        "hunt raft --nodes 3 --rate 20 --nemesis pause --time-limit 45s --time-budget 20s --jobs 1 --dir";
    let output = partita(&Vec::from_iter(options.split(' ')))
        .arg(home.path().join("hunt"))
        .output()
        .unwrap();
    let told = printed(&output);
    assert!(
        told.contains("no time left; 0 runs ended; 0 findings; "),
        "{told}"
    );
}

#[test]
fn an_interrupted_hunt_reports_and_cleans_up() {
    let _turn = turn();
    let home = Folder::new();
    let directory = home.path().join("hunt");
    let child = partita(&[
        "hunt",
        "raft",
        "--nodes",
        "3",
        "--nemesis",
        "pause",
        "--json",
        "--dir",
    ])
    .arg(&directory)
    .stdout(Stdio::piped())
    .stderr(Stdio::piped())
    .process_group(0)
    .spawn()
    .unwrap();
    until_fault(&directory.join("runs"), "injected");
    // As a terminal does it.
    let group = Pid::from_raw(child.id().try_into().unwrap());
    killpg(group, Signal::SIGINT).unwrap();
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(3), "{}", printed(&output));
    assert!(json(&output)["reason"].as_str().unwrap().contains("interrupted"));
    assert_eq!(std::fs::read_dir(directory.join("runs")).unwrap().count(), 0);
    assert_eq!(processes_with(&directory.display().to_string()), [0; 0]);
}

#[test]
fn invalid_hunts_are_refused_before_anything_is_written() {
    let home = Folder::new();
    for (arguments, expected) in [
        (&["--defect", "x"][..], "unknown defect `x`"),
        (&["--nemesis", "flood"], "unknown fault `flood`"),
        (&["--schedule", "x.toml"], "leave out --schedule"),
    ] {
        let output = hunt(home.path(), arguments);
        assert_eq!(output.status.code(), Some(254), "{}", printed(&output));
        assert!(printed(&output).contains(expected), "{}", printed(&output));
    }
    let attached = [
        "hunt",
        "etcd",
        "--attach",
        "n1=127.0.0.1:1",
        "--nemesis",
        "none",
        "--jobs",
        "2",
        "--dir",
    ];
    let twice = partita(&attached).arg(home.path().join("hunt")).output().unwrap();
    assert_eq!(twice.status.code(), Some(254), "{}", printed(&twice));
    assert!(
        printed(&twice).contains("leave out --jobs"),
        "{}",
        printed(&twice)
    );
    assert_eq!(std::fs::read_dir(home.path()).unwrap().count(), 0);
    let nothing = partita(&["hunt", "--resume"]).arg(home.path()).output().unwrap();
    assert_eq!(nothing.status.code(), Some(254), "{}", printed(&nothing));
    assert!(printed(&nothing).contains("is not the directory of a hunt"));
}

/// A hunt with two jobs on one of our own servers, whose program does this first.
fn hunt_after(home: &Path, first: &str, time: &str) -> Output {
    let program = home.join("node");
    let script = format!(
        "#!/bin/sh\ncase \"$*\" in *--version*) ;; *) {first} ;; esac\nexec '{}' \"$@\"\n",
        env!("CARGO_BIN_EXE_partita")
    );
    std::fs::write(&program, script).unwrap();
    std::fs::set_permissions(&program, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    let options = "hunt raft --nodes 1 --nemesis pause --time-limit 3s --jobs 2 --json --time-budget";
    let mut command = partita(&options.split(' ').collect::<Vec<_>>());
    command.args([time, "--binary"]).arg(program);
    command.arg("--dir").arg(home.join("hunt")).output().unwrap()
}

#[test]
fn starts_that_fail_do_not_end_a_hunt_while_another_run_works() {
    let _turn = turn();
    let home = Folder::new();
    // Only the second start succeeds.
    let folder = home.path().display();
    let first = format!("mkdir {folder}/1 && exit 7; mkdir {folder}/2 || exit 7");
    let output = hunt_after(home.path(), &first, "2s");
    assert!(
        matches!(output.status.code(), Some(0 | 3)),
        "{}",
        printed(&output)
    );
    assert_eq!(json(&output)["episodes"], 1, "{}", printed(&output));
}

#[test]
fn a_target_that_never_starts_ends_the_hunt_with_the_reason() {
    let _turn = turn();
    // Whether the hunt has time for many starts, or for no more than the first.
    for time in ["1h", "50ms"] {
        let home = Folder::new();
        let output = hunt_after(home.path(), "echo 'the reason is here' >&2; exit 7", time);
        assert_eq!(output.status.code(), Some(255), "{}", printed(&output));
        assert!(
            printed(&output).contains("the reason is here"),
            "{}",
            printed(&output)
        );
        let corpus = std::fs::read_to_string(home.path().join("hunt/corpus.json")).unwrap();
        let corpus: serde_json::Value = serde_json::from_str(&corpus).unwrap();
        assert!(corpus["broken"].as_u64() <= Some(4), "{corpus}");
    }
}
