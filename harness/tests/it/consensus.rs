//! Old data, snapshots and members: what a test of a consensus cluster must reach, and what it must notice there.

use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::folder::Folder;
use crate::longer_runs::{TooLittle, exited_with, until_enough};
use crate::support::{has_netns, json, lacks_python, root, run, skip_without, turn};

/// Runs faults such as `kill:again when caught-up`, until the exit code is as expected and their records or the nodes' logs have these
/// phrases, which show that the faults met their moments. They are due in their order, a moment apart.
fn run_faults(
    code: i32,
    target: &str,
    options: &str,
    seconds: u32,
    faults: &[&str],
    phrases: &[&str],
) -> Value {
    let _turn = turn();
    until_enough(|factor| {
        let folder = Folder::new();
        let table = |(fault, at_ms): (&&str, u32)| {
            let (fault, when) = fault.split_once(" when ").unwrap_or((fault, "leader"));
            format!("[[schedule]]\nfaults = ['{fault}']\nwhen = '{when}'\nat_ms = {at_ms}\nfor_ms = 100\n")
        };
        let (schedule, limit) = (
            folder.path().join("faults.toml"),
            format!("{}s", seconds * factor),
        );
        std::fs::write(
            &schedule,
            String::from_iter(faults.iter().zip((2_000 * factor..).step_by(20)).map(table)),
        )
        .unwrap();
        let mut words = vec![
            target,
            "--schedule",
            schedule.to_str().unwrap(),
            "--time-limit",
            &limit,
        ];
        words.extend(options.split(' '));
        let told = json(&exited_with(code, run(folder.path(), &words))?);
        let read =
            |file| std::fs::read_to_string(Path::new(told["run_dir"].as_str().unwrap()).join(file)).unwrap();
        let records = [
            "faults.jsonl",
            "nodes/n1/node.log",
            "nodes/n2/node.log",
            "nodes/n3/node.log",
        ]
        .map(read)
        .concat();
        match phrases.iter().find(|it| !records.contains(**it)) {
            Some(phrase) => Err(TooLittle::MissedFault(format!(
                "no `{phrase}` in {}",
                read("faults.jsonl")
            ))),
            None => Ok(told),
        }
    })
}

/// Runs one fault on a store in Python. Returns `None` if there is no Python.
fn run_store(code: i32, variant: &str, options: &str, fault: &str) -> Option<Value> {
    let store = format!(
        "{}/harness/tests/nodes/forgetful_store.toml{variant}",
        root().display()
    );
    (!lacks_python()).then(|| run_faults(code, &store, options, 7, &[fault], &[]))
}

#[track_caller]
fn assert_has(told: Option<Value>, phrase: &str) {
    if let Some(told) = told {
        assert!(told.to_string().contains(phrase), "{told:#}");
    }
}

fn lacks_etcd() -> bool {
    let etcd = Command::new("etcd").arg("--version").output();
    skip_without("etcd (apt-get install etcd-server)", etcd.is_ok())
        || skip_without("network namespaces and iptables", has_netns())
}

#[test]
fn cold_keys_show_that_old_data_is_lost() {
    let told = run_store(1, "", "--variable flaw=forgets --on-violation stop", "kill:n2");
    assert_has(told.clone(), "lost write");
    assert_has(told, "`cold_keys = 0`");
}

#[test]
fn a_member_that_counts_itself_twice_is_a_violation() {
    assert_has(
        run_store(1, ":impatient", "--variable flaw=counts-itself", "membership:n2"),
        "n1, n3 list [n1, n2, n3]; n2 lists [n1, n2, n2, n3]",
    );
}

#[test]
fn a_follower_installs_a_snapshot_is_restarted_and_then_leads() {
    let faults = [
        "transfer:again when restarted",
        "kill:again when caught-up",
        "partition:until-snapshot",
    ];
    let told = run_faults(
        0,
        "raft",
        "--nodes 3 --rate 200 --snapshot-entries 20",
        8,
        &faults,
        &["installed a snapshot"],
    );
    assert_eq!(told["faults"]["transfer"]["took"], 1, "{told:#}");
}

#[test]
fn our_raft_grows_from_one_node() {
    let faults = ["partition:leader<>follower when member-added", "membership:grow"];
    let told = run_faults(
        0,
        "raft",
        "--nodes 3 --rate 100",
        8,
        &faults,
        &["leader<>follower (n"],
    );
    assert_has(Some(told), "all nodes list the same members");
}

#[test]
#[ignore = "second tier"]
fn etcd_rotates_its_log_and_installs_a_snapshot() {
    if !lacks_etcd() {
        let options = "--nodes 3 --rate 100 --variable full_wal=true --variable expiring_leases=true --variable pre_vote=true";
        let faults = ["defragment:again when caught-up", "partition:until-snapshot"];
        run_faults(
            0,
            "etcd",
            options,
            15,
            &faults,
            &[
                "installed a snapshot",
                "created a new WAL segment",
                "became pre-candidate",
            ],
        );
    }
}

#[test]
#[ignore = "second tier"]
fn a_member_of_etcd_moves_and_is_promoted_also_by_a_definition() {
    let definition = format!(
        "{}/target-adapters/definitions/etcd-gateway.toml:members",
        root().display()
    );
    for target in ["etcd", &definition].into_iter().filter(|_| !lacks_etcd()) {
        let told = run_faults(
            0,
            target,
            "--nodes 3 --rate 50",
            8,
            &["membership:move"],
            &["was added as a learner", "was promoted", ":7128"],
        );
        assert_has(Some(told), "all nodes list the same members");
    }
}
