//! The search of lives: crash states from a recording, failed calls, and flipped bits.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::disks::disks_can_fail;
use crate::folder::Folder;
use crate::formats::assert_documented;
use crate::longer_runs::{run_for, shortfall, until_enough};
use crate::storage_engines::{live, store};
use crate::support::{json, partita, printed, skip_optional, turn};

/// The store with this mistake, and these lines before and in its `[ordered-map]`. `None` if the test must skip.
fn with(mistake: &str, before: &str, calls: &str) -> Option<(Folder, String)> {
    let (home, target) = store(&format!("'{mistake}'"))?;
    let text = fs::read_to_string(&target).unwrap();
    let text = text.replace("[ordered-map]", &format!("{before}\n[ordered-map]\n{calls}"));
    fs::write(&target, text).unwrap();
    (!skip_optional("root and /dev/fuse", disks_can_fail())).then_some((home, target))
}

const RECOVER: &str = "recover = { post = '/recover', body = '{directory}' }";

/// Runs lives that must end with this exit code. A violation ends them, so they get ample time for one.
fn lives(expected: i32, (home, target): &(Folder, String), faults: &str) -> (Value, PathBuf) {
    let limit = if expected == 1 { "300s" } else { "4s" };
    let options = "--workload short-lives --min-ok 1 --seed 1 --operation-timeout 60s --nemesis";
    let arguments =
        [target.as_str()]
            .into_iter()
            .chain(options.split(' '))
            .chain([faults, "--time-limit", limit]);
    let output = run_for(expected, home.path(), &Vec::from_iter(arguments));
    assert_eq!(output.status.code(), Some(expected), "{}", printed(&output));
    let told = json(&output);
    let run = home.path().join(told["run_dir"].as_str().unwrap());
    (told, run)
}

fn text(run: &Path, file: &str) -> String {
    fs::read_to_string(run.join(file)).unwrap()
}

fn assert_fails_again(run: &Path) {
    let again = partita(&["run", "--plan", "plan.toml"])
        .current_dir(run)
        .output()
        .unwrap();
    assert_eq!(again.status.code(), Some(1), "{}", printed(&again));
}

#[test]
fn a_correct_store_passes_on_its_crash_states_which_leave_no_trace() {
    let _turn = turn();
    let Some(store) = with("none", "", "") else { return };
    let (told, run) = lives(0, &store, "strict-power-cut,failed-call");
    let tried: Value = serde_json::from_str(&text(&run, "lives.json")).unwrap();
    assert_documented("lives.json", &tried);
    let sample = format!("in a sample of {} crash state", tried["crash_states"]);
    assert!(told.to_string().contains(&sample), "{told:#}");
    assert!(!run.join("nodes/n1/crash-state").exists());
}

#[test]
fn a_state_that_fails_becomes_steps_that_fail() {
    let _turn = turn();
    for (mistake, faults, step) in [
        ("unlinks-log", "kill", "failpoint"),
        ("believes-retry", "failed-call,power-cut", "before fsync"),
    ] {
        let Some(store) = with(mistake, "", RECOVER) else {
            return;
        };
        let (_, run) = lives(1, &store, faults);
        assert!(text(&run, "plan.toml").contains(step), "{mistake}");
        assert_fails_again(&run);
    }
}

#[test]
fn a_state_that_no_steps_bring_about_again_is_a_violation_all_the_same() {
    let _turn = turn();
    let Some(store) = with("unlinks-log+moves", "", "") else {
        return;
    };
    let (_, run) = lives(1, &store, "kill");
    assert!(text(&run, "faults.jsonl").contains("those of an earlier test case"));
    let checked = partita(&["check"]).arg(&run).output().unwrap();
    assert_eq!(checked.status.code(), Some(1), "{}", printed(&checked));
}

#[test]
fn a_wrong_recover_is_neither_a_violation_nor_a_pass() {
    let _turn = turn();
    let Some(store) = with("none", "", "recover = { post = '/invent', body = '{directory}' }") else {
        return;
    };
    let options = "--workload short-lives --nemesis kill --seed 1 --operation-timeout 60s --json";
    let told = json(&until_enough(|factor| {
        let mut run = partita(&["run", &store.1, "--time-limit", &format!("{}s", 4 * factor)]);
        let output = run
            .args(options.split(' '))
            .current_dir(&store.0)
            .output()
            .unwrap();
        shortfall(&output).map_or(Ok(output), Err)
    }));
    assert_eq!(told["verdict"], "unknown", "{told:#}");
    assert!(
        told["reason"]
            .as_str()
            .unwrap()
            .contains("gave a wrong answer in `recover`"),
        "{told:#}"
    );
}

#[test]
fn a_store_with_checksums_may_refuse_a_flipped_bit_but_not_drop_what_follows_it() {
    let _turn = turn();
    let Some(careless) = with("none", "run.checksums = ['log']", "") else {
        return;
    };
    let (_, run) = lives(1, &careless, "bit-rot");
    assert!(text(&run, "faults.jsonl").contains("a bit is flipped in byte"));
    assert_fails_again(&run);
    lives(
        0,
        &with("refuses-damage", "run.checksums = true", "").unwrap(),
        "bit-rot",
    );
}

#[test]
fn a_space_that_is_lost_is_a_violation_without_a_wait() {
    let _turn = turn();
    let spaces = "create-space = { post = '/create/{space}' }\nspaces = { get = '/spaces' }";
    let Some((home, target)) = with("forgets-in-compaction", "cluster.recovery_limit = '1h'", spaces) else {
        return;
    };
    let within = |text: String, f| text.replace(&format!("\"/{f}"), &format!("\"/in/{{space}}/{f}"));
    let text = ["put", "delete", "batch", "scan"]
        .into_iter()
        .fold(fs::read_to_string(&target).unwrap(), within);
    fs::write(&target, text).unwrap();
    let told = live(
        home.path(),
        &target,
        "[]",
        r#"['create-space("s1")', 'maintain("compact")', 'scan("s1")']"#,
    );
    assert_eq!(told["anomalies"][0]["name"], "lost space", "{told:#}");
}
