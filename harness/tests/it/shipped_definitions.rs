//! The definitions that are in the binary, from an empty folder.

use std::path::Path;
use std::process::Command;

use crate::folder::Folder;
use crate::longer_runs::LongerRuns as _;
use crate::support::{
    has_netns, json, partita, printed, root, skip_optional, skip_without_installation, turn,
};

/// What the command prints where nothing is installed.
fn without_programs(folder: &Path, arguments: &[&str]) -> (Option<i32>, String) {
    let mut command = partita(arguments);
    command
        .current_dir(folder)
        .env("PATH", folder)
        .env("PARTITA_INSTALLATIONS", folder.join("my software"));
    let output = command.output().unwrap();
    (output.status.code(), printed(&output))
}

#[test]
fn shipped_definitions_are_listed_copied_and_explain_their_installation() {
    let folder = Folder::new();
    let ask = |arguments: &[&str]| without_programs(folder.path(), arguments);
    let (_, listed) = ask(&["list", "targets"]);
    for name in [
        "kafka",
        "cassandra",
        "ceph-mon",
        "consul",
        "vault",
        "mongodb",
        "ovsdb",
        "rabbitmq",
    ] {
        assert!(listed.contains(&format!("\n  {name} ")), "{listed}");
        let (code, text) = ask(&["run", name]);
        assert!(code == Some(255) && text.contains("To install it:"), "{text}");
    }
    assert!(
        ask(&["list", "consul"])
            .1
            .contains("\n  consul:stale  any server answers")
    );
    assert!(
        ask(&["run", "consul:stal"])
            .1
            .contains("has no variant `stal`; it has: default-reads, stale")
    );
    assert!(
        ask(&["run", "etcd:stale"])
            .1
            .contains("target `etcd` has no variants")
    );
    assert!(ask(&["run", "kafak"]).1.contains("did you mean `kafka`?"));

    assert_eq!(ask(&["new", "mine", "--from", "mongodb"]).0, Some(0));
    assert!(folder.path().join("mine/client.py").is_file());
    let install = format!("-p '{}/my software/mongodb' ", folder.path().display());
    let (_, text) = ask(&["run", "mine/mine.toml:w1"]);
    assert!(
        text.contains("`mine-w1` needs MongoDB") && text.contains(&install),
        "{text}"
    );
}

#[test]
fn a_definition_may_have_the_name_of_a_newer_target() {
    let folder = Folder::new();
    for name in ["consul", "mysql"] {
        assert_eq!(without_programs(folder.path(), &["new", name]).0, Some(0));
        let (code, text) = without_programs(folder.path(), &["list", &format!("{name}/{name}.toml")]);
        assert!(code == Some(0) && text.contains("a system of your own"), "{text}");
    }
}

/// The exit code of a run, unless the system is not installed.
fn verdict(expected: i32, line: &str) -> Option<(i32, String)> {
    let _turn = turn();
    if skip_optional("network namespaces", has_netns()) {
        return None;
    }
    let folder = Folder::new();
    let mut command = partita(&["run", "--json", "--min-ok", "1"]);
    let output = command
        .args(line.split(' '))
        .current_dir(folder.path())
        .output_for(expected);
    let text = printed(&output);
    if let Some((_, install)) = text.rsplit_once("To install it:") {
        skip_without_installation(install.trim(), false);
        return None;
    }
    assert!(json(&output)["run_dir"].is_string(), "{text}");
    Some((output.status.code().unwrap(), text))
}

fn expect(code: i32, line: &str) {
    if let Some((got, text)) = verdict(code, line) {
        assert_eq!(got, code, "{text}");
    }
}

#[test]
#[ignore = "second tier"]
fn consul_keeps_its_locks_and_may_be_asked_for_stale_reads() {
    expect(0, "consul --workload lock --nemesis kill:one --time-limit 10s");
    expect(1, "consul:stale --nemesis partition:isolate-one --time-limit 15s");
}

#[test]
#[ignore = "second tier"]
fn ceph_monitors_have_the_same_keys_after_one_was_replaced() {
    let line = "ceph-mon --nemesis membership:remove-one --time-limit 15s";
    if let Some((code, text)) = verdict(0, line) {
        assert_eq!(code, 0, "{text}");
        assert!(text.contains("3 nodes have the same state at position"), "{text}");
    }
}

#[test]
#[ignore = "second tier"]
fn vault_is_unsealed_again_after_a_kill() {
    expect(0, "vault --nemesis kill:one --time-limit 10s");
}

#[test]
#[ignore = "second tier"]
fn mongodb_has_snapshot_isolation_and_stale_secondaries() {
    expect(
        0,
        "mongodb --workload txn-append --nemesis kill:one --time-limit 10s",
    );
    expect(
        1,
        "mongodb:secondary-reads --nemesis partition:isolate-one --time-limit 15s",
    );
}

#[test]
#[ignore = "second tier: it needs boto3"]
fn the_s3_client_records_odd_answers_truly_and_takes_no_role_unasked() {
    let installed = std::env::var_os("PARTITA_INSTALLATIONS");
    let installed = installed.map(|folder| Path::new(&folder).join("seaweedfs/bin/python3"));
    let python = installed.filter(|it| it.exists()).unwrap_or("python3".into());
    let import = Command::new(&python).args(["-c", "import boto3"]).output();
    if skip_without_installation("boto3", import.is_ok_and(|it| it.status.success())) {
        return;
    }
    let output = Command::new(python)
        .arg(root().join("harness/tests/nodes/odd_s3.py"))
        .arg(root().join("target-adapters/definitions/s3/client.py"))
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", printed(&output));
}

#[test]
#[ignore = "second tier"]
fn seaweedfs_keeps_the_conditions_of_writes() {
    expect(0, "s3 --nemesis none --time-limit 10s");
}
