//! Systems that Partita knows from a file alone.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::folder::Folder;
use crate::longer_runs::{LongerRuns as _, run_for};
use crate::support::{has_netns, json, lacks_python, partita, printed, root, run, skip_without, turn};

/// The folder of the shipped definitions.
fn definitions() -> PathBuf {
    root().join("target-adapters/definitions")
}

/// The sample in this language, in a folder of the test's own, with something else in its definition.
fn sample(folder: &Path, language: &str, (old, new): (&str, &str)) -> PathBuf {
    let templates = root().join("harness/templates");
    for file in ["python/server.py", "shell/client.sh"] {
        let file = templates.join(file);
        fs::copy(&file, folder.join(file.file_name().unwrap())).unwrap();
    }
    let text = fs::read_to_string(templates.join(language).join("definition.toml")).unwrap();
    assert!(text.contains(old), "{old}");
    let path = folder.join("mykv.toml");
    fs::write(&path, text.replace(old, new)).unwrap();
    path
}

const FAULTS: [&str; 10] = [
    "--nodes",
    "3",
    "--rate",
    "150",
    "--time-limit",
    "15s",
    "--nemesis",
    "partition:isolate-one,kill:one",
    "--seed",
    "3",
];

fn test(expected: i32, runs: &Path, definition: &Path, more: &[&str]) -> (Option<i32>, serde_json::Value) {
    let arguments = [&[definition.to_str().unwrap()], &FAULTS[..], more].concat();
    let output = run_for(expected, runs, &arguments);
    (output.status.code(), json(&output))
}

#[test]
fn check_target_passes_our_own_server() {
    let _turn = turn();
    let output = partita(&["check-target", "raft", "--nodes", "1"])
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
}

#[test]
fn a_run_can_be_repeated_without_its_definition() {
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let home = Folder::new();
    let runs = home.path().join("runs");
    let definition = sample(home.path(), "python", ("", ""));
    let (code, told) = test(1, &runs, &definition, &["--on-violation", "stop"]);
    assert_eq!(code, Some(1), "{told:#}");
    assert_eq!(told["target"], "mykv");
    assert!(told["anomalies"][0]["name"].is_string(), "{told:#}");

    fs::remove_file(definition).unwrap();
    let replayed = partita(&["replay", "--json", "--runs-dir"])
        .arg(&runs)
        .arg(told["run_dir"].as_str().unwrap())
        .output_for(1);
    assert_eq!(
        replayed.status.code(),
        Some(1),
        "{}",
        crate::support::printed(&replayed)
    );
}

#[test]
fn broken_clients_neither_stop_a_run_nor_blame_the_system() {
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let home = Folder::new();
    let runs = home.path().join("runs");
    let broken = "sh -c 'echo to be kept >&2; read line; yes'";
    let definition = sample(home.path(), "shell", ("sh client.sh", broken));
    let output = run(
        &runs,
        &[
            definition.to_str().unwrap(),
            "--nodes",
            "3",
            "--time-limit",
            "3s",
            "--nemesis",
            "none",
        ],
    );
    let told = json(&output);
    assert_eq!(told["verdict"], "not-exercised", "{told:#}");
    let directory = Path::new(told["run_dir"].as_str().unwrap());
    let complaints = fs::read_to_string(directory.join("nodes/n1/clients.log")).unwrap();
    assert!(complaints.starts_with("to be kept\n"), "{complaints}");
}

#[test]
fn check_target_accepts_a_correct_definition_and_explains_a_wrong_one() {
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let home = Folder::new();
    let check = |definition: &Path| partita(&["check-target"]).arg(definition).output().unwrap();
    let right = check(&sample(home.path(), "python", ("", "")));
    assert_eq!(right.status.code(), Some(0), "{}", printed(&right));
    let text = String::from_utf8_lossy(&right.stdout).into_owned();
    for expected in [
        "sent      PUT /kv/register 1",
        "answered  HTTP 200",
        "yes  plain-register",
        "no   membership: ",
    ] {
        assert!(text.contains(expected), "no `{expected}`: {text}");
    }
    let wrong = check(&sample(home.path(), "python", ("null = 404", "null = 410")));
    assert_eq!(wrong.status.code(), Some(254), "{}", printed(&wrong));
    let text = String::from_utf8_lossy(&wrong.stdout).into_owned();
    assert!(text.contains("EXPECTED  ok null"), "{text}");
}

#[test]
fn check_target_starts_as_many_nodes_as_the_definition_says() {
    let _turn = turn();
    if lacks_python() {
        return;
    }
    let home = Folder::new();
    let definition = sample(home.path(), "python", ("[client]", "[run]\nnodes = 1\n[client]"));
    for (more, has_two) in [(&[][..], false), (&["--nodes", "2"], true)] {
        let output = partita(&["check-target"])
            .arg(&definition)
            .args(more)
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
        assert_eq!(
            printed(&output).contains("  n2: "),
            has_two,
            "{}",
            printed(&output)
        );
    }
}

#[test]
#[ignore = "second tier"]
fn etcd_by_definition_gets_the_verdicts_of_the_built_in_target() {
    let _turn = turn();
    let etcd = Command::new("etcd").arg("--version").output();
    if skip_without("etcd (apt-get install etcd-server)", etcd.is_ok())
        || skip_without("network namespaces and iptables", has_netns())
    {
        return;
    }
    let home = Folder::new();
    let definition = definitions().join("etcd-gateway.toml");
    let (code, told) = test(0, home.path(), &definition, &[]);
    assert_eq!(code, Some(0), "{told:#}");
    let (code, told) = test(1, home.path(), &definition, &["--reads", "local"]);
    assert_eq!(code, Some(1), "{told:#}");
}

#[test]
fn administration_status_and_checksums_of_a_definition_are_used() {
    let _turn = turn();
    let home = Folder::new();
    let definition = definitions().join("raft-by-http.toml");
    let arguments = [
        definition.to_str().unwrap(),
        "--binary",
        env!("CARGO_BIN_EXE_partita"),
        "--time-limit",
        "15s",
        "--rate",
        "100",
        "--nemesis",
        "membership:replace,transfer:one,snapshot:all",
        "--seed",
        "5",
    ];
    let output = run_for(0, home.path(), &arguments);
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
    let told = json(&output);
    for fault in ["membership", "transfer", "snapshot"] {
        assert!(told["faults"][fault]["took"].as_u64() >= Some(1), "{told:#}");
    }
    let checks = told["checks"].as_array().unwrap().iter();
    let checks: Vec<_> = checks.filter_map(|check| check["checker"].as_str()).collect();
    assert!(
        checks.contains(&"replicas") && checks.contains(&"leaders"),
        "{checks:?}"
    );
}
