//! Each check of a run against a correct server, a broken one, and one that gives it nothing to see.
//!
//! Large values have these three in `padding_and_assertions`, the invariants in `invariants`, and the thresholds of Maelstrom's nodes in
//! `maelstrom_verdicts`.

use std::collections::BTreeMap;
use std::fs;

use crate::longer_runs::LongerRuns as _;
use crate::support::{json, lacks_python, partita, printed, root, turn};

const DEFINITION: &str = r#"
[cluster]
recovery_limit = "20s"

[ids]
generate = { post = "/{key}", fail = 503 }

[status]
get = "/"
leads = "/leads"
term = "/term"
one_leader_a_term = true

[checksum]
get = "/"
position = "/position"
sum = "/sum"
"#;

/// The checks, and their verdicts for the modes `correct`, `wrong`, `ends` and `blank`. An empty one is not looked at.
const EXPECTED: [(&str, [&str; 4]); 7] = [
    ("unique ids", ["valid", "invalid", "", "not-exercised"]),
    ("assertions", ["valid", "invalid", "", "not-exercised"]),
    ("processes", ["valid", "valid", "invalid", ""]),
    ("recovery", ["valid", "", "invalid", "not-exercised"]),
    ("replicas", ["valid", "invalid", "", ""]),
    ("leaders", ["valid", "invalid", "", "not-exercised"]),
    ("availability", ["valid", "invalid", "", ""]),
];

fn check(column: usize, mode: &str, code: i32) -> Option<serde_json::Value> {
    if lacks_python() {
        return None;
    }
    let home = tempfile::tempdir().unwrap();
    fs::copy(
        root().join("harness/tests/nodes/watched.py"),
        home.path().join("node.py"),
    )
    .unwrap();
    // A server that does not serve is waited for in vain.
    let limit = if ["blank", "ends"].contains(&mode) {
        "2s"
    } else {
        "20s"
    };
    let node = format!("[node]\ncommand = \"python3 node.py {mode} {{address}} {{name}}\"");
    fs::write(
        home.path().join("ids.toml"),
        node + &DEFINITION.replace("20s", limit),
    )
    .unwrap();
    let options = "--nodes 2 --concurrency 2 --rate 60 --nemesis none --time-limit 3s";
    let threshold = (mode != "blank").then_some(["--availability", "0.9", "--operation-timeout", "10s"]);
    let _turn = turn();
    let output = partita(&["run", "--json", "--runs-dir"])
        .args([home.path().join("runs"), home.path().join("ids.toml")])
        .args(options.split(' ').chain(threshold.into_iter().flatten()))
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
    if code <= 1 {
        let again = partita(&["check", result["run_dir"].as_str().unwrap()])
            .output()
            .unwrap();
        let told = printed(&again);
        assert_eq!(again.status.code(), Some(code), "{told}");
        let taken_over = told.lines().find(|it| it.contains("are the run's own")).unwrap();
        assert!(
            taken_over.contains("recovery")
                && !taken_over.contains("processes")
                && !taken_over.contains("leaders"),
            "{told}"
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

#[test]
fn no_check_passes_a_server_that_shows_it_nothing() {
    check(3, "blank", 3);
}
