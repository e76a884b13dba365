//! Servers with other protocols than HTTP, and with other ways to start and to read.

use std::fs;
use std::process::Command;

use crate::folder::Folder;
use crate::longer_runs::{exited_with, run_for, until_enough};
use crate::support::{
    has_netns, json, lacks_python, partita, printed, root, skip_optional, skip_without, small_turn, turn,
};

/// Runs a command on the store that speaks lines, with this change to its definition. Its output must have these phrases.
fn says(change: (&str, &str), line: &str, code: i32, phrases: &[&str]) {
    if lacks_python() || skip_optional("network namespaces", has_netns()) {
        return;
    }
    let (_turn, nodes) = (small_turn(), root().join("harness/tests/nodes"));
    until_enough(|factor| {
        let folder = Folder::new();
        fs::copy(nodes.join("line_store.py"), folder.path().join("line_store.py")).unwrap();
        let text = fs::read_to_string(nodes.join("line_store.toml")).unwrap();
        fs::write(
            folder.path().join("kv.toml"),
            text.replacen(change.0, change.1, 1),
        )
        .unwrap();
        let line = line.replace("3s", &format!("{}s", 3 * factor));
        // The nodes inherit a file that the caller has open, which is none of theirs.
        let (command, mut shell) = (
            partita(&Vec::from_iter(line.split(' '))),
            std::process::Command::new("sh"),
        );
        let output = (shell.args(["-c", "exec \"$0\" \"$@\" 3>>job.log"]))
            .arg(command.get_program())
            .args(command.get_args())
            .envs(
                command
                    .get_envs()
                    .filter_map(|(name, value)| Some((name, value?))),
            )
            .current_dir(&folder)
            .env("TMPDIR", folder.path())
            .output()
            .unwrap();
        let told = Vec::from_iter(printed(&output).split_whitespace()).join(" ");
        exited_with(code, output)?;
        assert!(phrases.iter().all(|it| told.contains(it)), "{told}");
        assert_eq!(
            told.contains("outside {data}"),
            change.0.starts_with("directory"),
            "{told}"
        );
        Ok(())
    });
}

const RUN: &str = "run kv.toml --nemesis none --time-limit 3s";
const LAGS: (&str, &str) = ("\"none\"", "\"lags\"");

#[test]
fn a_server_with_all_habits_needs_no_shell() {
    says(
        ("", ""),
        "check-target kv.toml",
        0,
        &["n1: leader", "sent PUT register 1 answered ASK 0 (n2)"],
    );
}

#[test]
fn each_key_that_a_start_lacks_is_named() {
    let check = "check-target kv.toml";
    says(("{folder}/", ""), check, 255, &["write {folder}/line_store.py"]);
    says(
        ("waits_for_first = true", ""),
        check,
        255,
        &["write waits_for_first = true"],
    );
    says(
        ("directory = \"{data}\"", ""),
        RUN,
        0,
        &["journal-0`", "directory = \"{data}\""],
    );
}

#[test]
fn a_node_that_lags_is_named_with_the_way_on() {
    let advice = [
        "lags: without any fault it answered a read with old data",
        "has to state its weaker promise",
        "The nodes replied `OK` to the write",
    ];
    says(LAGS, RUN, 1, &advice);
    says(
        LAGS,
        "check-target kv.toml",
        3,
        &[advice[0], "passed with no fault"],
    );
    for level in ["eventual", "sequential"] {
        says(LAGS, &format!("{RUN} --consistency {level}"), 0, &[]);
    }
}

#[test]
fn etcd_is_driven_from_a_proto_file_and_its_serializable_reads_are_stale() {
    if skip_without("etcd", Command::new("etcd").arg("--version").output().is_ok()) {
        return;
    }
    let (_turn, runs) = (turn(), Folder::new());
    let definition = root().join("harness/examples/grpc/etcd.toml");
    for (reads, expected) in [("linearizable", 0), ("local", 1)] {
        let line = format!(
            "--nodes 3 --time-limit 6s --nemesis partition:isolate-leader --nemesis-interval 2s --reads {reads}"
        );
        let arguments = Vec::from_iter([definition.to_str().unwrap()].into_iter().chain(line.split(' ')));
        let output = run_for(expected, runs.path(), &arguments);
        assert_eq!(output.status.code(), Some(expected), "{:#}", json(&output));
    }
}

/// The client that `new` writes, set up as it says, serves the sample server.
fn client_works(language: &str) {
    let (_turn, home) = (turn(), Folder::new());
    let run = |line: &str| {
        partita(&Vec::from_iter(line.split(' ')))
            .current_dir(&home)
            .output()
            .unwrap()
    };
    run("new mykv");
    let told = printed(&run(&format!("new mykv --with client --language {language}")));
    let (build, table) = told.split_once("  [client]").expect(&told);
    for line in build.lines().filter_map(|it| it.strip_prefix("  ")) {
        let built = Command::new("sh")
            .args(["-c", line])
            .current_dir(home.path().join("mykv"))
            .output()
            .unwrap();
        assert!(built.status.success(), "{}", printed(&built));
    }
    let path = home.path().join("mykv/mykv.toml");
    let text = fs::read_to_string(&path).unwrap();
    fs::write(
        path,
        format!("{}[client]{table}", text.split_once("[register]").unwrap().0),
    )
    .unwrap();
    until_enough(|factor| {
        let line = format!(
            "run mykv/mykv.toml --nodes 2 --concurrency 1 --nemesis none --time-limit {}s",
            3 * factor
        );
        exited_with(0, run(&line)).map(drop)
    });
}

#[test]
fn the_client_in_python_works() {
    if !lacks_python() {
        client_works("python");
    }
}

#[test]
#[ignore = "second tier: the same in other languages"]
fn the_clients_in_other_languages_work() {
    for (language, tool) in [
        ("go", "go"),
        ("node", "node"),
        ("rust", "rustc"),
        ("java", "javac"),
        ("cpp", "c++"),
    ] {
        if !lacks_python() && !skip_without(tool, Command::new(tool).arg("--version").output().is_ok()) {
            client_works(language);
        }
    }
}
