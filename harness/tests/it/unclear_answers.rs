//! What a run makes of answers that are damaged, open or not understood, and of clients that don't get through.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::folder::Folder;
use crate::longer_runs::LongerRuns as _;
use crate::support::{lacks_python, partita, printed, root, turn};

const CALLS: &str = r#"
[register]
read = { get = "/{key}", null = 404 }
write = { put = "/{key}", body = "{value}" }
"#;

/// A definition of the store with this oddity; none if the test must be skipped.
fn definition(folder: &Path, oddity: &str, clients: &str) -> Option<PathBuf> {
    if lacks_python() {
        return None;
    }
    fs::copy(
        root().join("harness/tests/nodes/odd_store.py"),
        folder.join("store.py"),
    )
    .unwrap();
    let node = format!("[node]\ncommand = \"python3 store.py {oddity} {{address}}\"\n");
    let path = folder.join("odd.toml");
    fs::write(
        &path,
        format!("{node}[cluster]\nrecovery_limit = \"10s\"\n{clients}"),
    )
    .unwrap();
    Some(path)
}

/// Runs it without faults, expects an exit code and texts on the terminal, and returns the history.
#[track_caller]
fn ends(oddity: &str, clients: &str, code: i32, texts: &[&str]) -> Option<String> {
    let _turn = turn();
    let home = Folder::new();
    let definition = definition(home.path(), oddity, clients)?;
    let runs = home.path().join("runs");
    let output = partita(&["run", "--nodes", "1", "--nemesis", "none", "--time-limit", "4s"])
        .args(["--rate", "100", "--concurrency", "3", "--runs-dir"])
        .args([&runs, &definition])
        .output_for(code);
    assert_eq!(output.status.code(), Some(code), "{}", printed(&output));
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stdout = stdout
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
        .to_lowercase();
    for text in texts {
        assert!(
            stdout.contains(&text.to_lowercase()),
            "no `{text}`: {}",
            printed(&output)
        );
    }
    let history = Command::new("sh")
        .args(["-c", "gzip -dcf latest/history.jsonl*"])
        .current_dir(runs)
        .output();
    Some(String::from_utf8(history.unwrap().stdout).unwrap())
}

#[test]
fn a_write_that_was_only_accepted_may_happen_later() {
    if let Some(history) = ends("accepted", CALLS, 0, &[]) {
        assert!(history.contains("HTTP 202"));
    }
}

#[test]
fn a_definition_that_looks_in_the_wrong_place_is_blamed_and_the_system_is_not() {
    let wrong = CALLS.replace("null = 404", "null = 404, value = \"/value\"");
    ends(
        "wrapped",
        &wrong,
        3,
        &["the definition is at fault", r#"{"held": "#],
    );
    let _turn = turn();
    let home = Folder::new();
    for calls in [&wrong, CALLS] {
        let Some(definition) = definition(home.path(), "wrapped", calls) else {
            return;
        };
        let output = partita(&["check-target", "--nodes", "1"])
            .arg(definition)
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(254), "{}", printed(&output));
        for text in [r#"answered  HTTP 200 {"held": 1}"#, "EXPECTED  ok 1", "`value`"] {
            assert!(
                printed(&output).contains(text),
                "no `{text}`: {}",
                printed(&output)
            );
        }
    }
}

#[test]
fn a_slow_program_is_up_before_the_clock_starts_and_no_node_is_claimed_for_it() {
    // It needs longer to start than the load lasts, and reads null whatever was written, or "late" if the load began first.
    let client = r#"[client]
command = ["python3", "-c", """
import json, pathlib, sys, time
time.sleep(5)
history = pathlib.Path("runs/latest").resolve(strict=True) / "history.jsonl"
value = "late" if history.exists() and "invoke" in history.read_text() else None
for line in sys.stdin:
    print(json.dumps(dict(id=json.loads(line)["id"], type="ok", value=value)), flush=True)
"""]"#;
    if let Some(history) = ends("none", client, 1, &[]) {
        let mut events = history
            .lines()
            .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
        let first = events
            .find(|event| event["type"] == "ok" && event["f"] == "read")
            .unwrap();
        assert!(first["value"].is_null(), "{first}");
        assert!(!history.contains(r#""node""#));
    }
}
