//! The hunt step of the templates for other people's CI, night after night.

use std::fs;
use std::path::Path;
use std::process::Command;

use partita_nemesis::fault;
use partita_nemesis::sandbox::NetworkKind;

use crate::folder::Folder;
use crate::support::{lacks_python, partita, printed, root, skip_optional, turn, until};

/// All that a template caches of a hunt.
const STATE: &str = ".partita/hunt/corpus.json";
/// A violation without any fault is sorted even if there is no time to shrink it.
const OPTIONS: &str = "--nodes 1 --nemesis none --workload plain-register --time-limit 1s --rate 100 --min-ok 1 \
                       --operation-timeout 60s --jobs 1 --shrink-time 1ms --seed 1";

fn hunt_step(template: &str) -> String {
    let text = fs::read_to_string(root().join("ci/templates").join(template)).unwrap();
    assert!(text.contains(STATE));
    let step = &text[text.find(".partita/bin/partita hunt").unwrap()..];
    step.lines().next().unwrap().to_owned()
}

/// Runs the step beside last night's cache. Returns the exit code, and the job's summary followed by its log.
fn night(home: &Path, seconds: u64, more: &str) -> (i32, String) {
    let (hunt, summary) = (home.join(".partita/hunt"), home.join("step-summary"));
    if let Ok(state) = fs::read(home.join(STATE)) {
        fs::remove_dir_all(&hunt).unwrap();
        fs::create_dir(&hunt).unwrap();
        fs::write(home.join(STATE), state).unwrap();
    }
    fs::write(&summary, "").unwrap();
    let output = Command::new("sh")
        .args(["-c", &format!("{} {OPTIONS} {more}", hunt_step("github.yml"))])
        .env("DEFINITION", "mykv/mykv.toml")
        .env("BUDGET", format!("{seconds}s"))
        .envs([("GITHUB_STEP_SUMMARY", &*summary), ("XDG_STATE_HOME", home)])
        .current_dir(home)
        .output()
        .unwrap();
    let told = fs::read_to_string(summary).unwrap() + &printed(&output);
    let junit = fs::read_to_string(hunt.join("junit.xml")).unwrap_or_default();
    assert_eq!(
        junit.contains(r#"failures="0" errors="0""#),
        output.status.success(),
        "{told}"
    );
    for line in told.lines() {
        let plan = line.split_once("run --plan ");
        assert!(plan.is_none_or(|(_, plan)| home.join(plan).is_file()), "{told}");
    }
    (output.status.code().unwrap(), told)
}

#[test]
fn a_night_fails_for_a_new_bug_or_an_error_and_goes_on_from_its_cache() {
    assert_eq!(hunt_step("github.yml"), hunt_step("gitlab.yml"));
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let home = Folder::new();
    let (home, server) = (home.path(), home.path().join("mykv/server.py"));
    partita(&["new", "mykv"]).current_dir(home).output().unwrap();
    let correct = fs::read_to_string(&server).unwrap();
    let buggy = correct.replace("answer(200, value)", "answer(200, '-7')");
    fs::write(&server, &buggy).unwrap();
    fs::create_dir_all(home.join(".partita/bin")).unwrap();
    std::os::unix::fs::symlink(env!("CARGO_BIN_EXE_partita"), home.join(".partita/bin/partita")).unwrap();
    // A slow machine only needs longer nights.
    let night_with = |wanted: &str| {
        let (mut last, mut seconds) = ((0, String::new()), 1);
        until(wanted, || {
            (last, seconds) = (night(home, seconds, ""), 2 * seconds);
            assert!(last.1.contains(wanted) || [0, 3].contains(&last.0), "{}", last.1);
            last.1.contains(wanted)
        });
        last
    };
    let (code, new) = night_with("| 1 | new |");
    assert_eq!(code, 1, "{new}");
    // GitHub's template takes the report that it links to from this line.
    let report = new.lines().find_map(|it| it.strip_prefix("  report: ")).unwrap();
    assert!(
        report.contains(".partita/hunt/runs/") && Path::new(report).is_file(),
        "{new}"
    );

    fs::write(&server, correct).unwrap();
    let (_, mended) = night_with("## ✅ Partita: valid");
    assert!(mended.contains("| 1 | not seen |"), "{mended}");

    fs::write(&server, &buggy).unwrap();
    let mark = new[new.find("[[known]]").unwrap()..].split("```").next().unwrap();
    fs::write(home.join("mykv/mykv.known.toml"), mark).unwrap();
    let (code, known) = night_with("only suppressed violations came");
    assert!(code == 0 && known.contains("run --plan"), "{known}");

    // Other options begin the counts anew, and no node starts.
    fs::write(&server, "raise SystemExit(1)").unwrap();
    let (code, broken) = night(home, 1, "--concurrency 2");
    assert!(
        code == 255 && broken.starts_with("## The hunt could not run"),
        "{broken}"
    );
    assert!(broken.contains("options have changed"), "{broken}");
    assert!(home.join(".partita/hunt/corpus.json.old").exists());
}

/// Otherwise a hunt in an unprivileged container draws them, and its runs break.
#[test]
fn faults_that_need_namespaces_are_known_to_be_impossible_without_them() {
    // A user without a mapping has no privileges, and may make no further namespaces.
    let words = ["--user", env!("CARGO_BIN_EXE_partita"), "list", "faults"];
    let output = Command::new("unshare")
        .args(words)
        .output()
        .ok()
        .filter(|it| it.status.success());
    if skip_optional("unshare and user namespaces", output.is_some()) {
        return;
    }
    let listed = printed(&output.unwrap());
    for fault in fault::ALL
        .iter()
        .filter(|it| !it.facts().networks.contains(&NetworkKind::Proxy))
    {
        let line = listed
            .lines()
            .find(|it| it.split_whitespace().next() == Some(fault.name()));
        assert!(
            line.is_some_and(|it| it.contains("Not here")),
            "{}: {line:?}",
            fault.name()
        );
    }
}
