//! What a run that does not pass leaves for a maintainer: diagnostics, the disk of a crash, and a bug report.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use crate::folder::Folder;
use crate::longer_runs::{TooLittle, exited_with, until_enough};
use crate::support::{
    has_netns, json, lacks_python, partita, printed, root, run, skip_optional, skip_without, turn,
};

const DEFINITION: &str = r#"
[node]
command = "python3 -u forgets.py {port} {data}"
diagnostics = ["sh", "-c", "echo about {name}; echo aside >>{data}/../node.log"]

[list]
append = { post = "/{key}", body = "{value}" }
read = { get = "/{key}" }

[run]
nodes = 1
concurrency = 2
rate = 100
"#;

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn bug_report(run: &Path, into: &Path) -> Output {
    let mut command = partita(&["report", "--bug-report"]);
    command.arg(into).arg(run).output().unwrap()
}

/// Writes the definition into `home/store`. `None` without Python.
fn store(home: &Path, definition: &str) -> Option<String> {
    if lacks_python() {
        return None;
    }
    let folder = home.join("store");
    fs::create_dir(&folder).unwrap();
    fs::copy(
        root().join("harness/tests/nodes/forgets.py"),
        folder.join("forgets.py"),
    )
    .unwrap();
    fs::write(folder.join("kv.toml"), definition).unwrap();
    Some(folder.join("kv.toml").display().to_string())
}

#[test]
fn a_violation_is_repeated_from_its_archive_alone() {
    let _turn = turn();
    let [home, elsewhere] = [(); 2].map(|()| Folder::new());
    let Some(target) = store(home.path(), DEFINITION) else {
        return;
    };
    let (runs, schedule) = (home.path().join("runs"), home.path().join("schedule.toml"));
    let told = until_enough(|factor| {
        let kill = format!(
            "[[schedule]]\nfaults = ['kill:one']\nat_ms = {}\nfor_ms = 20\n",
            500 * factor
        );
        fs::write(&schedule, kill).unwrap();
        let (schedule, limit) = (schedule.to_str().unwrap(), format!("{factor}s"));
        let output = run(
            &runs,
            &[
                &target,
                "--schedule",
                schedule,
                "--time-limit",
                &limit,
                "--seed",
                "7",
            ],
        );
        Ok(json(&exited_with(1, output)?))
    });
    let run = runs.join("latest");
    let disk = told["facts"]["disk at crash"].as_str().unwrap();
    assert!(
        disk.starts_with("nodes/n1/data-at-crash, after the `kill` at "),
        "{disk}"
    );
    assert!(disk.contains("the crash between the append at "), "{disk}");
    let node = run.join("nodes/n1");
    assert!(!node.join("data-at-earlier-crashes").exists());
    assert!(!read(&node.join("data-at-crash/log")).is_empty());
    assert_eq!(read(&node.join("diagnostics/command.txt")), "about n1\n");
    assert!(read(&node.join("diagnostics/threads.txt")).contains("forgets.py"));
    assert!(read(&node.join("diagnostics/logged.txt")).contains("aside"));
    assert!(!read(&node.join("node.log")).contains("aside"));
    assert!(read(&run.join("report.html")).contains("nodes/n1/diagnostics"));

    let page = || read(&elsewhere.path().join("bug-kv-7.md"));
    let output = printed(&bug_report(&run, elsewhere.path()));
    assert!(
        output.contains("the rate was not measured") && !output.contains("has changed"),
        "{output}"
    );
    assert!(page().contains("which was not shrunk"), "{}", page());

    let small = read(&run.join("plan.toml")).replace("concurrency = 2", "concurrency = 1");
    fs::write(run.join("small-plan.toml"), small).unwrap();
    fs::write(
        run.join("repeats.json"),
        r#"{"original": null, "small": {"hits": 4, "runs": 5}}"#,
    )
    .unwrap();
    let program = home.path().join("store/forgets.py");
    fs::write(&program, read(&program) + "# edited\n").unwrap();
    let output = printed(&bug_report(&run, elsewhere.path()));
    assert!(output.contains("`system/forgets.py` has changed"), "{output}");
    let page = page();
    for expected in [
        "linearizability",
        "4 of 5 runs",
        "1 node, 1 client,",
        "kill, one node",
        "about n1",
    ] {
        assert!(page.contains(expected), "{expected}: {page}");
    }
    assert!(
        !page.contains(home.path().file_name().unwrap().to_str().unwrap()),
        "{page}"
    );

    drop(home);
    let command = page.lines().find(|line| line.starts_with("tar ")).unwrap();
    let mut shell = Command::new("sh");
    shell.args(["-c", command]).current_dir(&elsewhere);
    let output = shell
        .env("PARTITA", env!("CARGO_BIN_EXE_partita"))
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(1), "{}", printed(&output));
    let unpacked = elsewhere.path().join("bug-kv-7");
    assert!(read(&unpacked.join("runs/latest/plan.toml")).contains("concurrency = 1"));
    assert!(unpacked.join("run/nodes/n1/data-at-crash/log").is_file());
    let checked = partita(&["check"]).arg(unpacked.join("run")).output().unwrap();
    assert_eq!(checked.status.code(), Some(1), "{}", printed(&checked));
}

#[test]
fn a_node_that_does_not_start_is_looked_into() {
    let _turn = turn();
    let home = Folder::new();
    let hangs = DEFINITION.replace("python3 -u forgets.py {port} {data}", "sleep 9999");
    let Some(target) = store(home.path(), &(hangs + "[cluster]\nstart_limit = '1s'\n")) else {
        return;
    };
    let output = run(home.path(), &[&target]);
    assert_eq!(output.status.code(), Some(255), "{}", printed(&output));
    let folder = home.path().join("latest/nodes/n1/diagnostics");
    assert!(read(&folder.join("threads.txt")).contains("sleep 9999"));
    assert!(read(&folder.join("logged.txt")).contains("aside"));
}

#[test]
fn a_plain_pass_has_no_diagnostics_and_nothing_to_report() {
    let _turn = turn();
    let home = Folder::new();
    let Some(target) = store(home.path(), DEFINITION) else {
        return;
    };
    let run_directory = home.path().join("latest");
    until_enough(|factor| {
        let (limit, rate) = (format!("{factor}s"), (40.0 / factor as f64).to_string());
        let options = [
            "--nemesis",
            "none",
            "--min-ok",
            "1",
            "--time-limit",
            &limit,
            "--rate",
            &rate,
        ];
        let output = run(home.path(), &[&[target.as_str()], &options[..]].concat());
        let weaknesses = &json(&exited_with(0, output)?)["tested"]["why"];
        // Without faults, a pass is weak only if the machine did not keep up.
        crate::support::is_plain_pass(&run_directory)
            .then_some(())
            .ok_or_else(|| TooLittle::Operations(weaknesses.to_string()))
    });
    assert!(!run_directory.join("nodes/n1/diagnostics").exists());
    let output = bug_report(&run_directory, &home.path().join("bug"));
    assert_eq!(output.status.code(), Some(254));
    assert!(printed(&output).contains("there is no bug to report") && !home.path().join("bug").exists());
}

#[test]
fn the_evidence_of_a_node_on_another_machine_is_fetched() {
    let _turn = turn();
    let home = Folder::new();
    let Some(target) = store(home.path(), &DEFINITION.replace("about {name}", "about {data}")) else {
        return;
    };
    if skip_optional("network namespaces", has_netns()) {
        return;
    }
    let at = |name| home.path().join(name);
    fs::create_dir(at("far")).unwrap();
    let ssh =
        "#!/bin/sh\nwhile [ \"$1\" != -- ]; do shift; done\nshift 2\nTMPDIR=${0%/*}/far exec sh -c \"$*\"\n";
    fs::write(at("script"), ssh).unwrap();
    // A program can't be run while a process that another test forks has it open for writing.
    assert!(
        Command::new("install")
            .args([at("script"), at("ssh")])
            .status()
            .unwrap()
            .success()
    );
    fs::write(
        at("kill.toml"),
        "[[schedule]]\nfaults = ['kill:one']\nat_ms = 300\nfor_ms = 20\n",
    )
    .unwrap();
    let node = at("runs/latest/nodes/n1");
    until_enough(|factor| {
        let options = "--hosts far --schedule kill.toml --min-ok 1000000 --time-limit";
        let mut command = partita(&["run", &target]);
        command
            .args(options.split(' '))
            .arg(format!("{factor}s"))
            .current_dir(&home);
        let path = format!("{}:{}", home.path().display(), std::env::var("PATH").unwrap());
        let output = command.env("PATH", path).output().unwrap();
        assert!(
            matches!(output.status.code(), Some(1 | 3)),
            "{}",
            printed(&output)
        );
        let was_killed = read(&at("runs/latest/faults.jsonl")).contains("is gone");
        was_killed
            .then_some(())
            .ok_or_else(|| TooLittle::MissedFault(printed(&output)))
    });
    assert!(node.join("data-at-crash/log").is_file());
    assert!(read(&node.join("diagnostics/command.txt")).contains("/far/partita-"));
    assert!(read(&node.join("diagnostics/threads.txt")).contains("forgets.py"));
    assert!(read(&node.join("diagnostics/logged.txt")).contains("aside"));
    assert!(!read(&node.join("node.log")).contains("aside"));
}

/// Runs a system for too short a time, and checks where its dump goes.
fn assert_dumped(target: &str, sign: &str) {
    let _turn = turn();
    let runs = Folder::new();
    let options = "--nodes 3 --nemesis none --time-limit 1s --min-ok 1000000";
    let output = run(
        runs.path(),
        &Vec::from_iter([target].into_iter().chain(options.split(' '))),
    );
    assert_eq!(output.status.code(), Some(3), "{}", printed(&output));
    for node in ["n1", "n2", "n3"] {
        let folder = runs.path().join("latest/nodes").join(node);
        assert!(read(&folder.join("diagnostics/stacks.txt")).contains(sign));
        assert!(!read(&folder.join("node.log")).contains(sign));
    }
}

fn is_installed(target: &str) -> bool {
    let options = partita_targets::Options::default();
    !skip_without(
        target,
        partita_targets::find(target).unwrap().locate(&options).is_ok(),
    )
}

#[test]
#[ignore = "second tier: etcd"]
fn go_prints_its_stacks_and_its_exit_is_no_violation() {
    if is_installed("etcd") {
        assert_dumped("etcd", "SIGQUIT: quit");
    }
}

#[test]
#[ignore = "second tier: ZooKeeper"]
fn the_jvm_prints_its_stacks() {
    if is_installed("zookeeper") {
        assert_dumped("zookeeper", "Full thread dump");
    }
}
