//! The table of `harness/planted` agrees with the stores and with the search. The hunts themselves run nightly, by `ci/planted`.

use std::collections::BTreeSet;
use std::path::Path;

use toml::{Table, Value};

use crate::support::{partita, printed, root};

/// The folders with the code that draws a hunt's runs and chooses its crash points.
const SEARCH: [&str; 3] = [
    "harness/src/search/hunt",
    "nemesis/src/crash_points",
    "workloads/generator/src",
];

/// Random faults, and the strategies that the planted stores can't have: they are no applications, have no ordered map, tell of no votes,
/// and are hunted in real time.
const WITHOUT_PLANTED_BUG: [&str; 8] = [
    "random",
    "reactive",
    "lost-responses",
    "program-crashes",
    "outages",
    "program-pauses",
    "lives",
    "long-faults",
];

fn read(name: &str) -> String {
    std::fs::read_to_string(root().join("harness/planted").join(name)).unwrap()
}

fn bugs() -> Table {
    let table: Table = read("bugs.toml").parse().unwrap();
    table["bug"].as_table().unwrap().clone()
}

fn text_below(path: &Path) -> String {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.map(|it| text_below(&it.unwrap().path())).collect(),
        Err(_) => std::fs::read_to_string(path).unwrap(),
    }
}

#[test]
fn the_table_and_the_stores_have_the_same_bugs() {
    let mut planted = BTreeSet::new();
    for store in ["embedded", "replicated"] {
        let definition: Table = read(&format!("stores/{store}.toml")).parse().unwrap();
        let program = read(&format!("stores/{store}.py"));
        let tests = ["BUG == \"", "BUG != \""].map(|test| program.split(test).skip(1));
        for rest in tests.into_iter().flatten() {
            let (name, _) = rest.split_once('"').unwrap();
            assert_eq!(definition["variant"][name]["variables"]["bug"], Value::from(name));
            planted.insert(format!("{store}.toml:{name}"));
        }
    }
    let defects = printed(&partita(&["list", "defects"]).output().unwrap());
    for (name, bug) in bugs() {
        let words = Vec::from_iter(bug["hunt"].as_str().unwrap().split(' '));
        let exists = match words[..] {
            _ if bug.get("install").is_some() || ["etcd", "nats", "zookeeper"].contains(&words[0]) => {
                bug.get("reason").is_some()
            }
            [_, "--defect", defect, ..] => defect == name && defects.contains(&format!("{name} (")),
            _ => words[0].ends_with(&format!(":{name}")) && planted.remove(words[0]),
        };
        assert!(exists, "`{name}` is hunted where it does not exist");
    }
    assert!(planted.is_empty(), "not in bugs.toml: {planted:?}");
}

#[test]
fn each_strategy_has_a_bug_and_all_that_a_bug_justifies_exists() {
    let code = SEARCH.map(|folder| text_below(&root().join(folder))).concat();
    let strategies =
        partita_generator::hunt::strategies::names().filter(|it| !WITHOUT_PLANTED_BUG.contains(it));
    let strategies = BTreeSet::from_iter(strategies.map(str::to_owned));

    let bugs = bugs();
    let justified = bugs.values().flat_map(|bug| bug["justifies"].as_array().unwrap());
    let justified = justified.map(|it| it.as_str().unwrap().to_owned());
    let (with_bugs, others): (BTreeSet<_>, _) = justified.partition(|it| strategies.contains(it));
    assert_eq!(with_bugs, strategies);
    for name in others {
        let is_defined = [format!("const {name}:"), format!("fn {name}(")].map(|it| code.contains(&it));
        assert!(is_defined.contains(&true), "the search has no `{name}`");
    }
}
