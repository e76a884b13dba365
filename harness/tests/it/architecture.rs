//! The architecture: which crates and modules may depend on which.

mod imports;
mod one_judge;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::support::root;

/// Every crate, its folder, and the crates of ours that it may use. The harness may use all.
const CRATES: &[(&str, &str, &[&str])] = &[
    ("partita-skip", "harness/tests/skip", &[]),
    ("own-store", "harness/examples/own-store", &["partita"]),
    ("partita-consensus", "checker/consensus", &[]),
    ("partita-delta-debug", "checker/delta-debug", &[]),
    ("partita-history", "checker/history", &[]),
    (
        "partita-checker",
        "checker",
        &[
            "partita-delta-debug",
            "partita-history",
            "partita-sql-checker",
            "partita-transactions",
        ],
    ),
    ("partita-sql-checker", "checker/sql", &["partita-history"]),
    (
        "partita-sql-workload",
        "workloads/sql",
        &["partita-history", "partita-sql-checker"],
    ),
    (
        "partita-transactions",
        "checker/transactions",
        &["partita-history"],
    ),
    ("partita-generator", "workloads/generator", &["partita-history"]),
    (
        "partita-workloads",
        "workloads",
        &["partita-generator", "partita-history"],
    ),
    ("partita-protocols", "servers/protocols", &[]),
    ("partita-replica", "servers/replica", &["partita-protocols"]),
    (
        "partita-simulator",
        "servers/simulator",
        &["partita-delta-debug", "partita-generator", "partita-protocols"],
    ),
    ("partita-kernel", "kernel", &[]),
    (
        "partita-virtual-time",
        "virtual-time",
        &["partita-generator", "partita-history", "partita-kernel"],
    ),
    (
        "partita-nemesis",
        "nemesis",
        &[
            "partita-generator",
            "partita-history",
            "partita-kernel",
            "partita-target",
            "partita-virtual-time",
        ],
    ),
    (
        "partita-target",
        "target-adapters/interface",
        &["partita-history"],
    ),
    // It uses only the list of protocols and their facts: our own servers are tested from outside.
    (
        "partita-targets",
        "target-adapters",
        &[
            "partita-history",
            "partita-kernel",
            "partita-protocols",
            "partita-secrets",
            "partita-target",
        ],
    ),
    (
        "partita-reports",
        "reports",
        &[
            "partita-checker",
            "partita-consensus",
            "partita-history",
            "partita-stored-run",
        ],
    ),
    (
        "partita-judge",
        "harness/judge",
        &[
            "partita-checker",
            "partita-consensus",
            "partita-generator",
            "partita-history",
            "partita-stored-run",
            "partita-target",
            "partita-workloads",
        ],
    ),
    (
        "partita-stored-run",
        "stored-run",
        &[
            "partita-checker",
            "partita-generator",
            "partita-history",
            "partita-secrets",
            "partita-target",
        ],
    ),
    ("partita-secrets", "stored-run/secrets", &[]),
];

/// Crates without async runtime, operating system, clock, or randomness of their own.
const PURE: &[&str] = &[
    "partita-consensus",
    "partita-delta-debug",
    "partita-history",
    "partita-generator",
    "partita-workloads",
    "partita-checker",
    "partita-sql-checker",
    "partita-sql-workload",
    "partita-transactions",
    "partita-protocols",
    "partita-simulator",
];

/// What a pure crate may not use.
const IMPURE: &[&str] = &[
    "tokio",
    "nix",
    "libc",
    "reqwest",
    "hyper",
    "hyper-util",
    "tracing",
    "humantime",
    "tempfile",
];

/// Every crate of the workspace: its folder, and the crates that its code (not its tests) uses.
fn crates() -> BTreeMap<String, (String, BTreeSet<String>)> {
    let output = Command::new(std::env::var_os("CARGO").unwrap_or(env!("CARGO").into()))
        .args(["metadata", "--no-deps", "--format-version", "1", "--offline"])
        .current_dir(root())
        .output()
        .unwrap();
    assert!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    let metadata: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let text = |value: &serde_json::Value| value.as_str().unwrap().to_owned();
    metadata["packages"]
        .as_array()
        .unwrap()
        .iter()
        .map(|package| {
            let folder = text(&package["manifest_path"]).replace("/Cargo.toml", "");
            let folder = folder
                .strip_prefix(&format!("{}/", root().display()))
                .unwrap()
                .to_owned();
            let uses = package["dependencies"].as_array().unwrap().iter();
            let uses = uses
                .filter(|dependency| dependency["kind"].is_null())
                .map(|dependency| text(&dependency["name"]));
            (text(&package["name"]), (folder, uses.collect()))
        })
        .collect()
}

#[test]
fn dependencies_point_one_way() {
    let mut crates = crates();
    let (folder, _) = crates.remove("partita").expect("the harness");
    assert_eq!(folder, "harness");
    for (name, folder, allowed) in CRATES {
        let (actual, uses) = crates
            .remove(*name)
            .unwrap_or_else(|| panic!("{name} is missing"));
        assert_eq!(actual, *folder, "{name} lives elsewhere");
        let ours: Vec<_> = uses.iter().filter(|used| used.starts_with("partita")).collect();
        for used in ours {
            assert!(
                allowed.contains(&used.as_str()),
                "{name} may not depend on {used}"
            );
        }
    }
    assert!(
        crates.is_empty(),
        "crates that the house does not know: {:?}",
        crates.keys()
    );
}

#[test]
fn pure_crates_are_pure() {
    let crates = crates();
    for name in PURE {
        let (folder, uses) = &crates[*name];
        for impure in IMPURE {
            assert!(
                !uses.contains(*impure),
                "{name} is pure, and may not use {impure}"
            );
        }
        let rules = std::fs::read_to_string(root().join(folder).join("clippy.toml")).unwrap();
        for banned in [
            "std::time::Instant::now",
            "std::thread::sleep",
            "std::collections::HashMap",
        ] {
            assert!(
                rules.contains(banned),
                "{folder}/clippy.toml does not forbid {banned}"
            );
        }
    }
}

#[test]
fn ci_installs_the_packages_of_targets() {
    let ci = std::fs::read_to_string(root().join(".ci/run")).unwrap();
    let packages = ci
        .lines()
        .find_map(|line| line.strip_prefix("packages="))
        .unwrap();
    for package in partita_targets::ALL.iter().filter_map(|it| it.facts().package) {
        let mut installed = packages.trim_matches('"').split(' ');
        assert!(installed.any(|installed| installed == package), "{package}");
    }
}

/// The Rust files below a folder.
pub(crate) fn sources(folder: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in std::fs::read_dir(folder).unwrap().flatten() {
        let path = entry.path();
        let is_hidden = entry.file_name().to_string_lossy().starts_with('.');
        if path.is_dir() && !path.ends_with("target") && !is_hidden {
            files.extend(sources(&path));
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
    files
}

#[test]
fn source_files_are_within_the_line_limit() {
    let lines = |path: &PathBuf| std::fs::read_to_string(path).unwrap().lines().count();
    let files = sources(&root()).into_iter().map(|path| (lines(&path), path));
    let long: Vec<_> = files.filter(|(lines, _)| *lines > 600).collect();
    assert!(long.is_empty(), "over 600 lines: {long:?}");
}

/// The files of the harness, other than tests and those of this module, whose code has three tokens in a row that match.
fn harness_files_outside(module: &str, matches: fn(&[&str]) -> bool) -> Vec<String> {
    let folder = root().join("harness/src");
    let found = sources(&folder).into_iter().filter(|file| {
        let text = std::fs::read_to_string(file).unwrap();
        imports::tokens(&text).windows(3).any(matches)
    });
    let names = found.map(|file| file.strip_prefix(&folder).unwrap().with_extension(""));
    let (inside, outside): (Vec<_>, Vec<_>) = names.partition(|name| name.starts_with(module));
    assert!(
        !inside.is_empty(),
        "the pattern does not even match in `{module}`"
    );
    let outside = outside.iter().map(|name| name.display().to_string());
    outside.filter(|name| !name.contains("tests")).collect()
}

#[test]
fn only_cli_parses_command_lines() {
    let parses = |tokens: &[&str]| {
        let entry_points = [
            "parse_from",
            "update_from",
            "get_matches",
            "from_arg_matches",
            "augment_args",
        ];
        let name = tokens[0].trim_start_matches("try_");
        name == "Parser" || entry_points.iter().any(|entry| name.starts_with(entry))
    };
    assert_eq!(
        harness_files_outside("cli", parses),
        [""; 0],
        "fill in a `RunRequest`"
    );
}

#[test]
fn only_the_plan_works_out_where_nodes_are() {
    let asks = |tokens: &[&str]| matches!(tokens, ["plan" | "options", ".", "attach" | "hosts"]);
    assert_eq!(
        harness_files_outside("plan", asks),
        [""; 0],
        "ask `plan.placement`"
    );
}

/// What code that only renders may name of the checker: results, models by name, and the counts of faults and outages.
const RESULTS: &str = "Analysis Anomaly AnomalyFamily AnomalyKind Edge EdgeKind Holds Level Model ObjectLevel Options Partial PartialStep \
                       Severity Stuck Verdict findings model";

/// The first segment of each path into the checker; an empty one where the crate is renamed or imported whole.
fn checker_items(code: &str) -> Vec<&str> {
    let paths = code
        .split("partita_checker")
        .skip(1)
        .flat_map(|rest| match rest.strip_prefix("::{") {
            Some(list) => list
                .split_once("};")
                .unwrap()
                .0
                .trim()
                .split_terminator(',')
                .map(str::trim)
                .collect(),
            None => vec![rest.trim_start_matches("::")],
        });
    paths
        .filter_map(|path| path.split(|c: char| !c.is_alphanumeric() && c != '_').next())
        .collect()
}

#[test]
fn what_renders_findings_calls_no_check() {
    let sample = "use partita_checker::{Verdict, eventual::set,\n}; partita_checker::check(); use partita_checker as c;";
    assert_eq!(checker_items(sample), ["Verdict", "eventual", "check", ""]);
    let folders = [
        "reports/src",
        "harness/src/maelstrom/store",
        "harness/judge/src/triage",
        "harness/judge/src/verdict",
    ];
    let files = [
        "harness/judge/src/gossip_stats.rs",
        "harness/judge/src/checks/thresholds.rs",
    ];
    let all = folders
        .iter()
        .flat_map(|it| sources(&root().join(it)))
        .chain(files.map(|it| root().join(it)));
    let mut others = Vec::new();
    for file in all.filter(|file| !file.ends_with("tests.rs") && !file.parent().unwrap().ends_with("tests")) {
        let text = std::fs::read_to_string(&file).unwrap();
        let product = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        let code: String = product
            .lines()
            .filter(|line| !line.trim().starts_with("//"))
            .collect();
        let items = checker_items(&code)
            .into_iter()
            .filter(|item| !RESULTS.split(' ').any(|it| it == *item));
        others.extend(items.map(|item| format!("{}: {item}", file.strip_prefix(root()).unwrap().display())));
    }
    assert_eq!(others, [""; 0]);
}

/// The layers of a crate, the lowest first. A module may use those in its own layer and below.
const LAYERS: &[(&str, &[&str])] = &[
    (
        "checker",
        &[
            "verdict findings specification models input_error interruption prose",
            "subhistory per_key_specification unreadable_results brute_force witness history_checker collector",
            "search monitor contradiction isolation invariants eventual kafka_log revisions ordered_map sql",
            "engine",
            "minimise severity explain lints",
            "sequential",
            "registry",
            "checking online interpret assertion",
            "fuzzing",
        ],
    ),
    (
        "harness",
        &[
            "text statistics wire",
            "os script",
            "registry verdict",
            "plan check ending simulate",
            "run",
            "reproduce matrix results remote serve",
            "search maelstrom",
            "compare",
            "cli",
            "cargo_test_api",
        ],
    ),
];

/// The imports of the crate in this folder.
fn imports_of(folder: &str) -> imports::Imports {
    let folder = root().join(folder).join("src");
    let read = |file: PathBuf| {
        let name = file.strip_prefix(&folder).unwrap().display().to_string();
        (name, std::fs::read_to_string(&file).unwrap())
    };
    imports::imports(&sources(&folder).into_iter().map(read).collect())
}

#[test]
fn imports_point_to_lower_layers() {
    let mut wrong = Vec::new();
    for (folder, layers) in LAYERS {
        let layer = |module: &str| {
            layers
                .iter()
                .position(|line| line.split(' ').any(|name| name == module))
        };
        let mut imports = imports_of(folder);
        imports.retain(|module, _| !module.contains("::"));
        let listed: BTreeSet<&str> = layers.iter().flat_map(|line| line.split(' ')).collect();
        let found: BTreeSet<&str> = imports.keys().map(String::as_str).collect();
        let unlisted = found.symmetric_difference(&listed);
        wrong
            .extend(unlisted.map(|module| format!("{folder}: `{module}` is on no layer, or does not exist")));
        for (module, used) in &imports {
            let upward = used
                .iter()
                .filter(|(used, _)| layer(module).is_some() && layer(used) > layer(module));
            wrong.extend(
                upward.map(|(used, file)| format!("{folder}/src/{file}: `{module}` may not use `{used}`")),
            );
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// Modules that may use each other: the crate's folder, the modules, and why. They are named in alphabetical order, or as `a::*` for
/// those directly in `a`.
const CYCLES: &[(&str, &str, &str)] = &[
    (
        "servers/protocols",
        "config defect facts invariant protocol registry store trace",
        "a protocol has invariants and a tracer that are generic over it, and a defect is declared beside the code that it changes",
    ),
    ("servers/protocols", "multi_paxos::*", ONE_STATE_MACHINE),
    ("servers/protocols", "paxos::*", ONE_STATE_MACHINE),
    ("servers/protocols", "raft::*", ONE_STATE_MACHINE),
    ("servers/protocols", "viewstamped::*", ONE_STATE_MACHINE),
    ("servers/protocols", "zab::*", ONE_STATE_MACHINE),
    (
        "servers/protocols",
        "store::*",
        "every type of object can refuse, and a refusal names a type of object",
    ),
    (
        "target-adapters",
        "definition::load definition::parse definition::shipped definition::shipped_role",
        "a role of a definition may be a shipped definition, which is then parsed in turn",
    ),
    (
        "target-adapters/interface",
        "administrator command_fault procedures target target_facts upgrade_support",
        "they are one interface: `Target` returns these types, whose released methods take a `Target` or its `Program`",
    ),
];

const ONE_STATE_MACHINE: &str =
    "a node is one state machine: it holds the state of each role, and each role's file has its methods";

#[test]
fn modules_do_not_use_each_other() {
    let mut wrong = Vec::new();
    for folder in CRATES.iter().map(|(_, folder, _)| *folder).chain(["harness"]) {
        let imports = imports_of(folder);
        let allowed = CYCLES.iter().filter(|(of, ..)| *of == folder);
        let allowed: BTreeSet<String> = allowed.map(|(_, modules, _)| (*modules).to_owned()).collect();
        let mut unused = allowed.clone();
        for cycle in imports::cycles(&imports) {
            let siblings = cycle
                .rsplit_once(' ')
                .and_then(|(_, last)| last.rsplit_once("::"));
            let siblings = siblings.map(|(parent, _)| format!("{parent}::*"));
            if let Some(entry) = allowed.get(&cycle).or_else(|| allowed.get(siblings.as_ref()?)) {
                unused.remove(entry);
                continue;
            }
            let is_in = |module: &str| cycle.split(' ').any(|name| name == module);
            let arrows = cycle
                .split(' ')
                .flat_map(|module| &imports[module])
                .filter(|(used, _)| is_in(used));
            let arrows: Vec<String> = arrows.map(|(used, file)| format!("{file} uses {used}")).collect();
            wrong.push(format!("{folder}: `{cycle}` is a cycle: {}", arrows.join(", ")));
        }
        wrong.extend(
            unused
                .iter()
                .map(|gone| format!("{folder}: `{gone}` is no cycle any more")),
        );
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}
