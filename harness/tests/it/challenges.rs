//! The nodes of docs/systems/challenges.md: our examples, a bug in each, and the starters that `partita new --workload` writes.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use crate::folder::Folder;
use crate::longer_runs::{TooLittle, exited_with, until_enough};
use crate::seeds::{SEEDED, pass_seed};
use crate::support::{partita, printed, root, skip_without, small_turn};

/// Each workload, with its row of `ci/challenges`.
const WORKLOADS: [(&str, &str); 10] = [
    ("broadcast", "3c"),
    ("g-set", "g-set"),
    ("g-counter", "4"),
    ("pn-counter", "pn-counter"),
    ("kafka", "5b"),
    ("txn-rw-register", "6c"),
    ("txn-list-append", "txn-list-append"),
    ("lin-kv", "lin-kv"),
    ("unique-ids", "2"),
    ("echo", "1"),
];

/// What a row refers to in other crates, in the docs and in these tests exists, and agrees with it.
#[test]
fn each_row_of_maelstroms_workloads_is_whole() {
    let page = std::fs::read_to_string(root().join("docs/systems/maelstrom.md")).unwrap();
    let documented = String::from_iter(page.lines().filter_map(|line| line.split('|').nth(1)));
    for row in partita_targets::maelstrom_workloads::ALL {
        let name = row.name;
        for name in row.aliases.iter().chain([&name]) {
            let workload = partita_workloads::find(name).expect(name);
            assert_eq!(workload.object(), row.object.name, "{name}");
            assert!(
                workload.functions().iter().all(|f| row.functions().contains(f)),
                "{name}"
            );
            let model = partita_checker::Model::by_name(workload.model()).expect(name);
            assert_eq!(model.has_levels(), row.has_transactions, "{name}");
            // Otherwise the store's history could not be checked again.
            for (ours, theirs) in row.store.renamed_functions {
                let known = (model.specification)(&Default::default()).functions();
                assert!(
                    known.iter().any(|f| f.is_called(ours) && f.is_called(theirs)),
                    "{name}"
                );
            }
        }
        assert!(
            row.functions().iter().all(|f| row.object.functions.contains(f)),
            "{name}"
        );
        assert!(
            documented.contains(&format!("`{name}`")),
            "docs/systems/maelstrom.md lacks {name}"
        );
        assert!(
            WORKLOADS.iter().any(|(tested, _)| *tested == name),
            "no example of {name} is tested"
        );
    }
}

fn lacks(program: &str, argument: &str) -> bool {
    skip_without(program, Command::new(program).arg(argument).output().is_ok())
}

/// Tests all workloads side by side, each in an empty folder.
fn for_each_workload(test: impl Fn(&str, &str, &Path) + Sync) {
    std::thread::scope(|scope| {
        for (workload, row) in WORKLOADS {
            let test = &test;
            scope.spawn(move || {
                let _turn = small_turn();
                test(workload, row, Folder::new().path());
            });
        }
    });
}

fn assert_exit(output: &Output, code: i32) {
    assert_eq!(output.status.code(), Some(code), "{}", printed(output));
}

/// Writes a starter, and runs the first commands that this prints, which must end with these exit codes.
fn follow(workload: &str, language: &str, home: &Path, codes: &[i32]) {
    let new = ["new", "my node", "--workload", workload, "--language", language];
    let written = partita(&new).current_dir(home).output().unwrap();
    assert_exit(&written, 0);
    let text = String::from_utf8_lossy(&written.stdout);
    let commands: Vec<_> = text.lines().filter(|line| line.starts_with("  ")).collect();
    assert!(commands.len() >= codes.len(), "{text}");
    for (command, &code) in commands.iter().zip(codes) {
        let command = command.replacen("partita ", "\"$0\" \"$1\" ", 1);
        until_enough(|factor| {
            let command = command.replace("--time-limit 5", &format!("--time-limit {}", 2 * factor));
            let mut shell = Command::new("sh");
            shell.args(["-c", &command, SEEDED, env!("CARGO_BIN_EXE_partita")]);
            pass_seed(&mut shell);
            shell.current_dir(home).env("XDG_STATE_HOME", home);
            exited_with(code, shell.output().unwrap())
        });
    }
}

/// Runs a row of `ci/challenges`, named last. If it is wrong, it runs again for longer only with one of the `unlucky` verdicts, or if it did
/// too little.
fn expect_row(row: &[&str], home: &Path, unlucky: &[&str]) {
    until_enough(|factor| {
        let output = Command::new(root().join("ci/challenges"))
            .arg("--short")
            .args(row)
            .env("SHORT_SECONDS", (3 * factor).to_string())
            .env("PARTITA", env!("CARGO_BIN_EXE_partita"))
            .env("OUTPUT", home)
            .env("XDG_STATE_HOME", home)
            .output()
            .unwrap();
        let table = String::from_utf8_lossy(&output.stdout);
        let has = |verdict: &&str| {
            !output.status.success() && table.split_whitespace().any(|word| word == *verdict)
        };
        // The table has Maelstrom's verdicts, which lack *not exercised*.
        if has(&"unknown") && printed(&output).contains("NOT EXERCISED") {
            return Err(TooLittle::Operations(table.into()));
        }
        if unlucky.iter().any(has) {
            return Err(TooLittle::UnreachedBug(table.into()));
        }
        assert_exit(&output, 0);
        assert_eq!(table.matches(" ok ").count(), 1, "{table}");
        Ok(())
    });
}

#[test]
#[ignore = "second tier: forty runs"]
fn each_example_passes_and_a_bug_in_it_is_explained_on_both_clocks() {
    if lacks("python3", "--version") {
        return;
    }
    for_each_workload(|workload, row, home| {
        let bug = format!("bug-{workload}");
        for clock in [&[][..], &["--virtual-time"]]
            .into_iter()
            .take(if cfg!(target_arch = "x86_64") { 2 } else { 1 })
        {
            expect_row(&[clock, &[row]].concat(), home, &[]);
            // A short run may also show the bug by another anomaly than the one that the row names.
            expect_row(&[clock, &[&bug]].concat(), home, &["valid", "invalid"]);
        }
    });
}

#[test]
#[ignore = "second tier: nineteen runs"]
fn each_starter_in_python_passes_alone_and_fails_on_three_nodes() {
    if !lacks("python3", "--version") {
        for_each_workload(|workload, _, home| {
            follow(
                workload,
                "python",
                home,
                if workload == "echo" { &[0] } else { &[0, 1] },
            );
        });
    }
}

#[test]
#[ignore = "second tier: ten builds and runs"]
fn each_starter_in_go_builds_and_passes_alone() {
    if !lacks("go", "version") {
        for_each_workload(|workload, _, home| follow(workload, "go", home, &[0, 0]));
    }
}

#[test]
fn a_starter_that_cannot_be_written_is_refused_and_leaves_nothing() {
    let home = Folder::new();
    fs::write(home.path().join("node.py"), "mine").unwrap();
    for (arguments, wrong) in [
        ("mine --language c++", "only `--from embedded` comes in C++"),
        ("mine --workload echo --language rust", "in Python and Go only"),
        ("mine --workload brodcast", "broadcast"),
        (". --workload txn-append", "`./node.py` exists already"),
    ] {
        let mut new = partita(&["new"]);
        let refused = new
            .args(arguments.split(' '))
            .current_dir(&home)
            .output()
            .unwrap();
        assert_exit(&refused, 254);
        assert!(printed(&refused).contains(wrong), "{}", printed(&refused));
    }
    assert_eq!(fs::read_dir(&home).unwrap().count(), 1);
}
