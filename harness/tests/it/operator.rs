//! A definition as the operator of its cluster: its changes, its step after a lost majority, and the shapes that it is spared.

use std::path::PathBuf;
use std::process::Output;

use partita_history::{AFTER_LOST_MAJORITY, FaultOutcome, Injection};

use crate::folder::Folder;
use crate::longer_runs::{exited_with, until_enough};
use crate::support::{lacks_python, partita, printed, root, small_turn};

const ALL_KILLED: &str = "{ id = 0, at_ms = 500, for_ms = 200, fault = 'kill', shape = 'all', seed = 1 }";

/// A folder with the store, whose definition `kv.toml` has these further lines.
fn store(lines: &str) -> Folder {
    let (folder, nodes) = (Folder::new(), root().join("harness/tests/nodes"));
    let program = "operated_store.py";
    std::fs::copy(nodes.join(program), folder.path().join(program)).unwrap();
    let text = std::fs::read_to_string(nodes.join("operated_store.toml")).unwrap();
    std::fs::write(folder.path().join("kv.toml"), text + lines).unwrap();
    folder
}

/// A folder whose path alone is too long for a Unix socket.
fn deep(folder: &Folder) -> PathBuf {
    let path = folder.path().join("x".repeat(110));
    std::fs::create_dir_all(&path).unwrap();
    path
}

fn command(folder: &Folder, line: &str) -> Output {
    let mut command = partita(&Vec::from_iter(line.split(' ')));
    command
        .current_dir(folder)
        .env("TMPDIR", deep(folder))
        .output()
        .unwrap()
}

fn words(output: &Output) -> String {
    Vec::from_iter(printed(output).split_whitespace()).join(" ")
}

/// Runs a variant with these faults until it ends with this code. Returns its folder, and what it has printed.
fn run_plan(variant: &str, faults: &str, options: &str, code: i32) -> (Folder, String) {
    until_enough(|factor| {
        let folder = store("");
        let plan = format!(
            "format = 1\ntarget = 'kv.toml:{variant}'\nseed = 1\nmin_ok = 1\ntime_limit_ms = {}\nfaults = [{faults}]",
            3_000 * factor
        );
        std::fs::write(folder.path().join("plan.toml"), plan).unwrap();
        let output = exited_with(code, command(&folder, &format!("run --plan plan.toml{options}")))?;
        Ok((folder, words(&output)))
    })
}

/// The name of each injection of the latest run, with its outcome and that of its healing.
fn injections(folder: &Folder) -> Vec<(String, Option<FaultOutcome>, Option<FaultOutcome>)> {
    let history = partita_stored_run::history(&folder.path().join("runs/latest"));
    let faults = history.unwrap().unwrap().faults;
    let outcomes = |it: Injection<'_>| {
        let healed = it.healed.and_then(|it| it.value.outcome);
        (it.event.f.clone(), it.event.value.outcome, healed)
    };
    Injection::all(&faults).map(outcomes).collect()
}

#[test]
fn the_step_is_taken_after_a_lost_majority_and_shown() {
    if lacks_python() {
        return;
    }
    let (_turn, took) = (small_turn(), Some(FaultOutcome::Confirmed));
    let (folder, told) = run_plan("operated", ALL_KILLED, "", 0);
    let expected = ["kill", AFTER_LOST_MAJORITY].map(|it| (it.to_owned(), took, took));
    assert_eq!(injections(&folder), expected);
    let note = "Partita took the operator's step `after_lost_majority` at";
    assert!(
        told.contains(note) && !told.contains("Make faults last longer"),
        "{told}"
    );
    let report = std::fs::read_to_string(folder.path().join("runs/latest/report.html")).unwrap();
    assert!(report.contains("Partita took the operator"));
}

#[test]
fn a_step_that_fails_is_not_blamed_on_the_system() {
    if lacks_python() {
        return;
    }
    let _turn = small_turn();
    let folder = store("");
    let plan = format!(
        "format = 1\ntarget = 'kv.toml:clumsy'\nseed = 1\ntime_limit_ms = 1000\nfaults = [{ALL_KILLED}]"
    );
    std::fs::write(folder.path().join("plan.toml"), plan).unwrap();
    let output = command(&folder, "run --plan plan.toml");
    let told = words(&output);
    assert!(![Some(0), Some(1)].contains(&output.status.code()), "{told}");
    assert!(
        told.contains("step 1 of [cluster] after_lost_majority failed") && told.contains("ask another node"),
        "{told}"
    );
}

#[test]
fn no_fault_takes_the_majority_that_a_definition_is_spared() {
    if lacks_python() {
        return;
    }
    let _turn = small_turn();
    // The first lasts to the end, and the second would leave one node.
    let faults = "{ id = 0, at_ms = 300, for_ms = 2700, fault = 'kill', shape = 'n1', seed = 1 },
        { id = 1, at_ms = 1500, for_ms = 100, fault = 'stop', shape = 'n2', seed = 1 },
        { id = 2, at_ms = 2000, for_ms = 100, fault = 'restart-storm', shape = 'all', seed = 1 }";
    let folder = store("");
    let plan =
        format!("format = 1\ntarget = 'kv.toml:spared'\nseed = 1\ntime_limit_ms = 3000\nfaults = [{faults}]");
    std::fs::write(folder.path().join("plan.toml"), plan).unwrap();
    let told = words(&command(&folder, "run --plan plan.toml"));
    assert!(
        told.contains("it would leave no majority, and `without_faults` has `kill:majority`"),
        "{told}"
    );
    let mut applied = injections(&folder);
    applied.retain(|it| it.1 != Some(FaultOutcome::Skipped));
    assert_eq!(Vec::from_iter(applied.iter().map(|it| &it.0)), ["kill"]);
}

#[test]
fn a_plan_runs_with_another_program() {
    if lacks_python() {
        return;
    }
    let (_turn, fix) = (small_turn(), Folder::new());
    let program = fix.path().join("fixed");
    std::fs::write(&program, "#!/bin/sh\necho with the fix\nexec python3 \"$@\"\n").unwrap();
    std::fs::set_permissions(&program, std::os::unix::fs::PermissionsExt::from_mode(0o755)).unwrap();
    let (folder, _) = run_plan("spared", "", &format!(" --binary {}", program.display()), 0);
    let log = std::fs::read_to_string(folder.path().join("runs/latest/nodes/n1/node.log")).unwrap();
    assert!(log.contains("with the fix"), "{log}");
    assert!(words(&command(&folder, "run --plan plan.toml --rate 5")).contains("cannot be used with"));
}

/// Runs `check-target` on the store with these further lines, and expects this code and these phrases. Returns what it has printed.
fn check_target(lines: &str, target: &str, code: i32, phrases: &[&str]) -> String {
    let _turn = small_turn();
    until_enough(|_| {
        let folder = store(lines);
        let told = words(&exited_with(
            code,
            command(&folder, &format!("check-target {target}")),
        )?);
        assert!(phrases.iter().all(|it| told.contains(it)), "{told}");
        Ok(told)
    })
}

#[test]
fn the_control_takes_the_step_and_asks_the_program_for_a_transfer_and_checksums() {
    if lacks_python() {
        return;
    }
    let passed =
        "passed with a clean restart passed with a clean restart of a follower passed with a transfer";
    check_target("", "kv.toml:operated", 0, &[passed]);
}

#[test]
fn check_target_ends_at_the_first_start_that_fails() {
    if lacks_python() {
        return;
    }
    let once = "variant.once.first.command = \"sh -c 'mkdir started || exit 1; exec python3 -S operated_store.py node {shared} n1 none'\"";
    let phrases = [
        "not for the trial with no fault",
        "--- the end of n1's log mkdir:",
    ];
    let told = check_target(once, "kv.toml:once", 255, &phrases);
    assert_eq!(told.matches("did not start").count(), 1, "{told}");
    assert!(
        !told.contains("The nodes start") && !told.contains("\\n"),
        "{told}"
    );
}

#[test]
#[ignore = "second tier: it waits for nodes that hang, lag, or never recover"]
fn check_target_names_what_goes_wrong_at_a_restart() {
    if lacks_python() {
        return;
    }
    let hangs = ["n2 (pid", "slow to stop: it did not end within 5 s after SIGTERM"];
    check_target("", "kv.toml:operated --variable flaw=hangs", 0, &hangs);
    let told = check_target(
        "",
        "kv.toml:spared --variable flaw=lags",
        3,
        &["lags: in the trial with a clean restart"],
    );
    assert!(
        !told.contains("without_faults") && !told.contains("wrongly"),
        "{told}"
    );
    check_target("", "kv.toml", 3, &["give [cluster] after_lost_majority"]);
}
