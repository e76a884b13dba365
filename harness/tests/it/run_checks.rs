//! Each check of a run against a correct server and a broken one. The [stored run](crate::stored_runs) `nothing-to-see` gives them nothing.
//!
//! Large values have theirs in `padding_and_assertions`, the invariants in `invariants`, and the thresholds of Maelstrom's nodes in
//! `maelstrom_verdicts`.

use std::collections::BTreeMap;

use crate::folder::Folder;
use crate::longer_runs::LongerRuns as _;
use crate::support::{json, lacks_python, mock, partita, printed, turn};

/// The checks, and their verdicts for the modes `correct`, `wrong` and `ends`. An empty one is not looked at.
const EXPECTED: [(&str, [&str; 3]); 7] = [
    ("unique ids", ["valid", "invalid", ""]),
    ("assertions", ["valid", "invalid", ""]),
    ("processes", ["valid", "valid", "invalid"]),
    ("recovery", ["valid", "", "invalid"]),
    ("replicas", ["valid", "invalid", ""]),
    ("leaders", ["valid", "invalid", ""]),
    ("availability", ["valid", "invalid", ""]),
];

fn check(column: usize, mode: &str, code: i32) -> Option<serde_json::Value> {
    if lacks_python() {
        return None;
    }
    let home = Folder::new();
    let target = mock(if mode == "ends" {
        "watched.toml:impatient"
    } else {
        "watched.toml"
    });
    let options = format!(
        "--variable mode={mode} --nemesis none --time-limit 3s --availability 0.9 --operation-timeout 10s"
    );
    let _turn = turn();
    let output = partita(&["run", "--json", "--runs-dir"])
        .arg(home.path())
        .arg(target)
        .args(options.split(' '))
        .output_for(code);
    assert_eq!(output.status.code(), Some(code), "{}", printed(&output));
    let result = json(&output);
    let checks = result["checks"].as_array().unwrap().iter();
    let verdicts = BTreeMap::from_iter(checks.map(|it| (it["checker"].as_str().unwrap(), &it["verdict"])));
    for (name, expected) in EXPECTED
        .iter()
        .filter(|(_, expected)| !expected[column].is_empty())
    {
        assert_eq!(
            verdicts.get(name).and_then(|it| it.as_str()),
            Some(expected[column]),
            "{name}: {result:#}"
        );
    }
    Some(result)
}

#[test]
fn a_correct_server_passes_each_check_and_the_pass_says_how_they_looked() {
    let Some(result) = check(0, "correct", 0) else {
        return;
    };
    let checks = result["checks"].as_array().unwrap();
    assert_eq!(
        checks.len(),
        EXPECTED.len(),
        "a check is not in the table: {result:#}"
    );
    let leaders = checks.iter().find(|it| it["checker"] == "leaders").unwrap();
    assert!(
        leaders["reason"].as_str().unwrap().ends_with(" status samples"),
        "{leaders}"
    );
    let gap = result["facts"]["not checked: leaders"].as_str().unwrap();
    assert!(gap.contains("between two status samples"), "{gap}");
}

#[test]
fn each_check_finds_what_a_broken_server_does() {
    if let Some(result) = check(1, "wrong", 1) {
        let since = result["facts"]["replicas differ since"].as_str().unwrap();
        let told = format!(
            "since {since} at the latest: the sampled checksums of n1 and n2 differ from position 7 "
        );
        assert!(result["checks"].to_string().contains(&told), "{result:#}");
    }
    check(2, "ends", 1);
}
