//! What a history holds stays text, whatever a terminal or a CI system would make of it.

use std::path::Path;

use serde_json::{Value, json};

use crate::folder::Folder;
use crate::support::{partita, printed};

const HOSTILE: &str = "k\u{1b}[2J\u{1b}]0;t\u{7}\u{1b}[8m\u{9b}2J\u{202e}\r\nFORGED\n::error::x ##[error]y";

/// One operation after another: the function, what it was called with, what it returned.
fn history(directory: &Path, operations: &[(&str, Value, Value)]) -> String {
    let mut text = String::new();
    for (process, (f, argument, result)) in operations.iter().enumerate() {
        for (kind, value) in [("invoke", argument), ("ok", result)] {
            let event = json!({"process": process, "type": kind, "f": f, "key": HOSTILE, "node": HOSTILE, "value": value});
            text += &format!("{event}\n");
        }
    }
    let path = directory.join("history.jsonl");
    std::fs::write(&path, text).unwrap();
    path.display().to_string()
}

/// Runs a command with and without color. It has to show the hostile text, and nothing of it as it is.
fn assert_inert(words: &[&str], code: i32) {
    for color in ["always", "never"] {
        let output = partita(words).args(["--color", color]).output().unwrap();
        let mut text = printed(&output);
        assert_eq!(output.status.code(), Some(code), "{text}");
        for ours in ["0", "1", "31", "32"].iter().filter(|_| color == "always") {
            text = text.replace(&format!("\u{1b}[{ours}m"), "");
        }
        let is_obeyed = |char: char| (char.is_control() && char != '\n') || char == '\u{202e}';
        let is_forged = |line: &str| line.trim_start().starts_with(['F', ':']);
        assert!(text.contains("FORGED"), "{words:?}: {text:?}");
        assert!(
            !text.contains(is_obeyed) && !text.contains("##["),
            "{words:?}: {text:?}"
        );
        assert!(!text.lines().any(is_forged), "{words:?}: {text:?}");
    }
}

#[test]
fn keys_values_and_nodes_of_a_violation_stay_text() {
    let home = Folder::new();
    let file = history(
        home.path(),
        &[
            ("write", json!(1), json!(1)),
            ("read", Value::Null, json!(HOSTILE)),
        ],
    );
    let model = ["--model", "register"];
    assert_inert(&["check", &file, model[0], model[1]], 1);
    assert_inert(&["check", &file, model[0], model[1], "--json"], 1);
    let small = home.path().join("small.jsonl").display().to_string();
    assert_inert(&["shrink", &file, model[0], model[1], "--out", &small], 1);
    let output = partita(&["check", &file, "--json"]).args(model).output().unwrap();
    let object: Value = serde_json::from_slice(&output.stdout).unwrap();
    assert!(
        object
            .to_string()
            .contains(&format!(r#""key":{}"#, json!(HOSTILE))),
        "{object}"
    );
}

#[test]
fn orders_and_refusals_stay_text() {
    let home = Folder::new();
    let file = history(
        home.path(),
        &[("write", json!(1), json!(1)), ("read", Value::Null, json!(1))],
    );
    assert_inert(&["check", &file, "--order"], 0);
    let file = history(home.path(), &[(HOSTILE, json!(1), json!(1))]);
    assert_inert(&["check", &file, "--model", "register"], 254);
    assert_inert(&["shrink", &file, "--model", "register"], 254);
}
