//! A kill, a full disk or a failed start makes no hunt or matrix run forget a finding, or keep the result of an earlier night.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use crate::folder::Folder;
use crate::stored_results::{project, result};
use crate::support::{has_netns, lacks_python, partita, printed, skip_optional, turn, until};

const NIGHT: &str = "hunt host.toml --dir hunt --jobs 1 --shrink-time 0s --time-budget 1s";

/// It crashes at the command that the file `bug` names, and does not start without that file.
const HOST: &str = r#"
import sys
bug = open("bug").read()
print("host 1", flush=True)
for line in sys.stdin:
    command, *words = line.split()
    assert command != bug, bug
    if command == "start":
        print("status", words[0], "leader" if words[0] == "1" else "follower", "1 0 1,2,3 -")
    elif command == "read":
        print("answer", words[1], "ok []")
    elif command == "flush":
        print("done", flush=True)
"#;

/// A project whose host crashes in every seed.
fn host() -> Option<Folder> {
    let home = (!lacks_python()).then(Folder::new)?;
    for (name, text) in [
        ("host.py", HOST),
        ("host.toml", "[host]\ncommand = 'python3 host.py'"),
        ("bug", "append"),
    ] {
        fs::write(home.path().join(name), text).unwrap();
    }
    Some(home)
}

fn read(home: &Folder, name: &str) -> String {
    fs::read_to_string(home.path().join(name)).unwrap_or_default()
}

/// The names of the runs in this folder.
pub(crate) fn runs(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let names = entries.map(|it| it.file_name().into_string().unwrap());
    names.filter(|it| it.starts_with('2')).collect()
}

/// Runs a command that would last for an hour, and kills it once its finding is stored.
fn kill_at(home: &Folder, line: &str, is_stored: impl Fn() -> bool) {
    let mut command = partita(&Vec::from_iter(line.split(' ').chain(["--time-budget", "1h"])));
    let command = command.current_dir(home).stdout(Stdio::null());
    let mut child = command.stderr(Stdio::null()).spawn().unwrap();
    until("the finding is stored", || {
        assert_eq!(child.try_wait().unwrap(), None, "{line}");
        is_stored()
    });
    child.kill().unwrap();
    child.wait().unwrap();
}

#[test]
fn a_search_of_a_host_stores_its_finding_before_it_goes_on() {
    let Some(home) = host() else { return };
    let is_reported = |run: &String| home.path().join("runs").join(run).join("report.html").exists();
    kill_at(&home, "simulate host.toml --jobs 1", || {
        runs(&home.path().join("runs")).iter().any(is_reported)
    });

    kill_at(&home, "hunt host.toml --dir hunt --jobs 1 --keep-going", || {
        read(&home, "hunt/summary.md").contains("Partita: invalid (1 new finding)")
    });
    fs::remove_file(home.path().join("bug")).unwrap();
    let told = result(&home, NIGHT, &[1]);
    let reason = told["reason"].as_str().unwrap();
    assert!(
        reason.contains("last cut off: crash in <module>: AssertionError: append"),
        "{reason}"
    );
}

#[test]
fn a_simulated_run_that_the_state_lacks_is_adopted_once_and_a_crash_at_the_start_is_no_try_of_it() {
    let Some(home) = host() else { return };
    let (bug, state) = (home.path().join("bug"), home.path().join("hunt/corpus.json"));
    fs::remove_file(&bug).unwrap();
    result(&home, NIGHT, &[255]);
    assert!(read(&home, "hunt/summary.md").starts_with("## ❌ Partita: harness failure"));
    let before = fs::read(&state).unwrap();
    fs::write(&bug, "append").unwrap();
    let found = result(&home, NIGHT, &[1]);
    assert_eq!(
        runs(&home.path().join("hunt/runs")).len(),
        1,
        "the first run is replaced"
    );

    // As if the hunt had been killed just before the verdict.
    fs::write(&state, before).unwrap();
    let run = found["groups"][0]["cases"][0]["run"].as_str().unwrap();
    let run = home.path().join("hunt").join(run);
    for name in ["verdict.json", "report.html"] {
        fs::remove_file(run.join(name)).unwrap();
    }
    fs::remove_file(&bug).unwrap();
    let adopted = result(&home, NIGHT, &[1]);
    assert!(run.join("report.html").is_file());
    for member in ["command", "mark"] {
        assert_eq!(adopted["groups"][0][member], found["groups"][0][member]);
    }

    fs::write(&bug, "begin").unwrap();
    let earlier = &result(&home, NIGHT, &[1])["groups"][1];
    assert_eq!(
        json!([
            earlier["history"],
            earlier["count"],
            earlier["cases"][0]["tries"]["recent_runs"]
        ]),
        json!(["not-seen", 1, 0]),
        "{earlier}"
    );
}

#[test]
fn a_finding_outlasts_a_disk_that_has_no_room_for_its_report() {
    let Some(home) = host() else { return };
    if skip_optional("a mount namespace", has_netns()) {
        return;
    }
    let script = format!(
        "mkdir hunt && mount -t tmpfs -o size=128k none hunt || exit 9
        \"$0\" {NIGHT} >first; cp hunt/summary.md hunt/junit.xml .
        mount -o remount,size=20m hunt; rm bug; \"$0\" {NIGHT} --json >second"
    );
    let mut command = Command::new("unshare");
    command.args(["-rm", "sh", "-c", &script, env!("CARGO_BIN_EXE_partita")]);
    let output = command.current_dir(&home).output().unwrap();
    if skip_optional("a tmpfs of our own", output.status.code() != Some(9)) {
        return;
    }
    assert!(
        read(&home, "first").contains("No space left"),
        "{}",
        printed(&output)
    );
    assert!(read(&home, "summary.md").starts_with("## ❌ Partita: invalid (1 new finding)"));
    assert!(read(&home, "junit.xml").contains("AssertionError: append"));
    let second: Value = serde_json::from_str(&read(&home, "second")).unwrap();
    assert_eq!(second["groups"].as_array().map(Vec::len), Some(1), "{second}");
}

/// Moves the failing run of the stored matrix run to this path.
fn move_failure(matrix: &Folder, to: &Path) {
    let run = "runs/night/runs/20270104T233347Z-kv-plain-register-7";
    fs::rename(matrix.path().join(run), to).unwrap();
}

#[test]
fn a_hunt_adopts_a_real_run_of_its_own_and_names_a_host_that_it_leaves_out() {
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let (home, matrix) = (project("hunt"), project("matrix"));
    let name = "20270104T233347Z-hunt-kv-plain-register-7";
    move_failure(&matrix, &home.path().join("hunt/runs").join(name));
    fs::remove_file(home.path().join("kv.known.toml")).unwrap();
    let definition = read(&home, "kv.toml") + "[host]\ncommand = 'false'\n";
    fs::write(home.path().join("kv.toml"), definition).unwrap();
    let told = result(&home, "hunt --resume hunt --time-budget 0s", &[1]);
    assert_eq!(told["groups"][0]["cases"][0]["signature"]["family"], "invented");
    assert!(told["gaps"]["host"].is_object(), "{told}");
    let state: Value = serde_json::from_str(&read(&home, "hunt/corpus.json")).unwrap();
    assert_eq!(state["found"].as_array().unwrap().last().unwrap()["run"], name);
}

#[test]
fn a_resumed_matrix_run_adopts_the_failing_run_of_a_test_without_a_result() {
    let home = project("matrix");
    let (night, run) = (
        home.path().join("runs/night"),
        "runs/20270104T233347Z-test2-kv-plain-register-7",
    );
    move_failure(&home, &night.join(run));
    fs::remove_file(night.join("cells/00001.json")).unwrap();
    // No retry is made, so nothing but that run can fail the test.
    let mut plan: Value = serde_json::from_str(&read(&home, "runs/night/night.json")).unwrap();
    plan["retries"] = 0.into();
    fs::write(night.join("night.json"), plan.to_string()).unwrap();
    for _ in 0..2 {
        let told = result(&home, "matrix --resume runs/night", &[1]);
        let attempts = told["cells"][1]["attempts"].as_array().unwrap();
        assert_eq!(Vec::from_iter(attempts.iter().map(|it| &it["run"])), [run]);
        assert_eq!(told["groups"]["kv"][0]["count"], 1);
    }
}

#[test]
fn a_hunt_that_cannot_start_replaces_the_result_of_the_last_night_and_keeps_its_state() {
    let command = "[node]\ncommand = \"python3 ";
    for (line, definition, why) in [
        (
            "hunt kv.toml --dir hunt",
            "[node\ncommand = \"python3 ",
            "kv.toml:1",
        ),
        ("hunt --resume hunt", "[nod]\ncommand = \"python3 ", "nod"),
        (
            "hunt kv.toml --dir hunt",
            "[node]\ncommand = \"./unbuilt ",
            "unbuilt",
        ),
        ("hunt kv.toml --dir hunt --nemesis flood", command, "flood"),
    ] {
        let home = project("hunt");
        let state = read(&home, "hunt/corpus.json");
        fs::write(
            home.path().join("kv.toml"),
            read(&home, "kv.toml").replace(command, definition),
        )
        .unwrap();
        let mut hunt = partita(&Vec::from_iter(line.split(' ')));
        let output = hunt
            .env("GITHUB_STEP_SUMMARY", "step.md")
            .current_dir(&home)
            .output()
            .unwrap();
        assert!(output.status.code() >= Some(254), "{}", printed(&output));
        for name in ["hunt/index.html", "hunt/summary.md", "hunt/junit.xml", "step.md"] {
            let text = read(&home, name).replace('\\', "");
            assert!(
                text.contains("hunt could not") && text.contains(why),
                "{name}: {text:.900}"
            );
        }
        assert_eq!(read(&home, "hunt/corpus.json"), state);
    }
}

#[test]
fn a_matrix_that_cannot_start_says_so_in_the_summary_of_its_job() {
    let home = project("matrix");
    fs::write(home.path().join("kv.toml"), "[node").unwrap();
    let mut matrix = partita(&["matrix"]);
    let output = matrix
        .env("GITHUB_STEP_SUMMARY", "step.md")
        .current_dir(&home)
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(254), "{}", printed(&output));
    assert!(read(&home, "step.md").starts_with("## The matrix could not run"));
}
