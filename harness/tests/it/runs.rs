//! Runs that end well.

use std::path::Path;

use crate::folder::Folder;
use crate::longer_runs::{LongerRuns as _, exited_with, run_for, until_enough};
use crate::support::{assert_run_documented, has_netns, json, partita, printed, run, skip_without, turn};

/// Asserts a valid run, and gives what it printed.
fn valid(runs: &Path, arguments: &[&str]) -> serde_json::Value {
    let output = run_for(0, runs, arguments);
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
    let told = json(&output);
    assert_eq!(told["verdict"], "valid");
    told
}

#[test]
fn raft_survives_kills_and_partitions_through_forwarders() {
    let _turn = turn();
    let runs = Folder::new();
    let arguments = [
        "--network",
        "proxy",
        "--rate",
        "100",
        "--nodes",
        "3",
        "--time-limit",
        "12s",
        "--nemesis",
        "partition:isolate-one,kill:one",
        "--seed",
        "1",
    ];
    let told = valid(runs.path(), &arguments);
    assert!(told["faults"]["partition"]["took"].as_u64() >= Some(1), "{told}");
    assert!(told["faults"]["kill"]["took"].as_u64() >= Some(1), "{told}");
    assert!(told["network"].as_str().unwrap().starts_with("proxy"), "{told}");
    let directory = Path::new(told["run_dir"].as_str().unwrap());
    for file in [
        "plan.toml",
        "history.jsonl.gz",
        "faults.jsonl",
        "metrics.jsonl.gz",
        "verdict.json",
        "report.html",
        "junit.xml",
    ] {
        assert!(directory.join(file).exists(), "no {file}");
    }
    assert_eq!(
        std::fs::canonicalize(runs.path().join("latest")).unwrap(),
        directory
    );

    assert!(!directory.join("history.jsonl").exists());
    assert_run_documented(&told);

    // What was recorded can be judged again, whichever way it is named, and reported again.
    let history = directory.join("history.jsonl");
    let checked = partita(&["check"]).arg(&history).output().unwrap();
    assert_eq!(
        checked.status.code(),
        Some(0),
        "{}",
        crate::support::printed(&checked)
    );
    let before = std::fs::read(directory.join("report.html")).unwrap();
    let reported = partita(&["report"]).arg(directory).output().unwrap();
    assert_eq!(
        reported.status.code(),
        Some(0),
        "{}",
        crate::support::printed(&reported)
    );
    assert!(
        std::fs::read(directory.join("report.html")).unwrap() == before,
        "the report depends on more than the run"
    );
}

#[test]
fn raft_survives_partitions_and_pauses_in_namespaces() {
    let _turn = turn();
    if skip_without("network namespaces and iptables", has_netns()) {
        return;
    }
    let runs = Folder::new();
    let arguments = [
        "--network",
        "netns",
        "--nodes",
        "3",
        "--rate",
        "100",
        "--time-limit",
        "15s",
        "--nemesis",
        "partition:isolate-one,pause:one",
        "--seed",
        "2",
    ];
    let told = valid(runs.path(), &arguments);
    assert!(told["faults"]["partition"]["took"].as_u64() >= Some(1), "{told}");
    assert!(told["faults"]["pause"]["took"].as_u64() >= Some(1), "{told}");
}

#[test]
#[ignore = "second tier: the first has these faults through a definition, and in `consensus`"]
fn raft_survives_changes_of_members_and_of_the_leader_and_installs_snapshots() {
    let _turn = turn();
    let runs = Folder::new();
    // One replacement, one handover and one snapshot fit; each node that joins is sent a snapshot.
    let arguments = [
        "--nodes",
        "5",
        "--rate",
        "100",
        "--time-limit",
        "15s",
        "--nemesis",
        "membership:replace,transfer:one,snapshot:all",
        "--snapshot-entries",
        "20",
        "--seed",
        "5",
    ];
    let told = valid(runs.path(), &arguments);
    for fault in ["membership", "transfer", "snapshot"] {
        assert!(told["faults"][fault]["took"].as_u64() >= Some(1), "{told}");
    }
    assert_eq!(
        told["faults"]["membership"]["took"], told["faults"]["membership"]["healed"],
        "{told}"
    );
    assert!(told["snapshots_installed"].as_u64() >= Some(1), "{told}");

    // Both the nodes' status and their logs confirm it.
    let directory = Path::new(told["run_dir"].as_str().unwrap());
    let faults = std::fs::read_to_string(directory.join("faults.jsonl")).unwrap();
    assert!(
        faults.contains("was stopped and wiped, and waits as pid")
            && faults.contains("say that the members are n1, n2, n3, n4, n5"),
        "{faults}"
    );
    let restored = (1..=5).any(|node| {
        let log = directory.join(format!("nodes/n{node}/node.log"));
        std::fs::read_to_string(log)
            .unwrap()
            .contains("restored from a snapshot")
    });
    assert!(restored, "no log tells of a snapshot");
}

#[test]
fn etcd_survives_partitions_and_kills() {
    let _turn = turn();
    let there = std::process::Command::new("etcd")
        .arg("--version")
        .output()
        .is_ok();
    if skip_without("etcd (apt-get install etcd-server)", there) {
        return;
    }
    let runs = Folder::new();
    let network = if has_netns() { "netns" } else { "proxy" };
    let told = json(&{
        let mut command = partita(&["run", "etcd", "--json", "--nodes", "3", "--network", network]);
        command.args([
            "--time-limit",
            "15s",
            "--nemesis",
            "partition:isolate-one,kill:one",
            "--seed",
            "3",
            "--rate",
            "200",
        ]);
        let output = command.arg("--runs-dir").arg(runs.path()).output_for(0);
        assert_eq!(
            output.status.code(),
            Some(0),
            "{}",
            crate::support::printed(&output)
        );
        output
    });
    assert!(told["faults"]["partition"]["took"].as_u64() >= Some(1), "{told}");
    assert!(told["faults"]["kill"]["took"].as_u64() >= Some(1), "{told}");
    assert!(
        told["facts"]["target version"]
            .as_str()
            .unwrap()
            .starts_with("etcd 3."),
        "{told}"
    );
}

#[test]
#[ignore = "second tier"]
fn etcd_survives_changes_of_members_and_of_the_leader_and_compactions() {
    let _turn = turn();
    let there = std::process::Command::new("etcd")
        .arg("--version")
        .output()
        .is_ok();
    if skip_without("etcd (apt-get install etcd-server)", there) {
        return;
    }
    let runs = Folder::new();
    let network = if has_netns() { "netns" } else { "proxy" };
    // The change of members comes last: on a busy machine it would leave the others no time, or no whole cluster.
    let schedule = runs.path().join("schedule.toml");
    let tracks = "[[schedule]]\nfaults = ['transfer:one', 'snapshot:all']\norder = 'sequence'\nwhen = 'leader'\n\
                  every_ms = 1500\nfor_ms = 100\nuntil_ms = 8000\n\
                  [[schedule]]\nfaults = ['membership:replace']\nat_ms = 9000\nfor_ms = 1000";
    std::fs::write(&schedule, tracks).unwrap();
    let mut command = partita(&["run", "etcd", "--json", "--nodes", "3", "--network", network]);
    command.args([
        "--time-limit",
        "22s",
        "--seed",
        "3",
        "--rate",
        "100",
        "--schedule",
    ]);
    command.arg(schedule).arg("--runs-dir");
    let output = command.arg(runs.path()).output_for(0);
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
    let told = json(&output);
    for fault in ["membership", "transfer", "snapshot"] {
        assert!(told["faults"][fault]["took"].as_u64() >= Some(1), "{told}");
    }
    let members = &told["faults"]["membership"];
    assert_eq!(members["took"], members["healed"], "{told}");
    // One that was removed ends, which is no finding.
    let ended = told["facts"]["ended because of a fault"]
        .as_str()
        .unwrap_or_default();
    assert!(
        ended.is_empty() || ended.contains("it was removed from the cluster"),
        "{told}"
    );

    // Both the nodes' status and their logs confirm it.
    let directory = Path::new(told["run_dir"].as_str().unwrap());
    let faults = std::fs::read_to_string(directory.join("faults.jsonl")).unwrap();
    // Healing needs a majority, so the new member may still be starting. The check of recovery has waited for it.
    assert!(
        faults.contains("was stopped and wiped, and waits as pid")
            && faults.contains(" say that the members are n1, n2, n3"),
        "{faults}"
    );
    for probe in ["; a read at ", " defragmentations before, and "] {
        assert!(faults.contains(probe), "{faults}");
    }
    let joined = (1..=3).any(|node| {
        let log = directory.join(format!("nodes/n{node}/node.log"));
        std::fs::read_to_string(log)
            .unwrap()
            .contains("partita helper etcd: was added; the members are n1, n2, n3")
    });
    assert!(joined, "no log tells of a node that joined");
}

#[test]
#[ignore = "second tier"]
fn zookeeper_is_a_target() {
    let _turn = turn();
    let there = ["/usr/share/java/zookeeper.jar", "/usr/bin/java"];
    let there = there.iter().all(|path| std::path::Path::new(path).exists());
    let runs = Folder::new();
    let asked = [
        "run",
        "zookeeper",
        "--nodes",
        "3",
        "--time-limit",
        "12s",
        "--seed",
        "3",
    ];
    if skip_without("ZooKeeper (apt-get install zookeeper)", there) {
        return;
    }
    let command = |network: &[&str]| {
        let mut command = partita(&asked);
        command.args(["--json", "--nemesis", "partition:isolate-one,kill:one"]);
        command.args(network).arg("--runs-dir").arg(runs.path());
        command.output_for(0)
    };
    // Its nodes need addresses of their own.
    let output = command(&["--network", "proxy"]);
    assert_eq!(output.status.code(), Some(254), "{}", printed(&output));
    if skip_without("network namespaces", has_netns()) {
        return;
    }
    let output = command(&[]);
    let outcome = json(&output);
    // On a busy machine its leader may answer a read before it has applied what a follower has acknowledged already
    // (docs/reference/real-bugs.md).
    let anomalies = outcome["anomalies"].as_array().unwrap();
    let is_known = !anomalies.is_empty() && anomalies.iter().all(|found| found["name"] == "stale read");
    let expected = i32::from(is_known);
    assert_eq!(output.status.code(), Some(expected), "{}", printed(&output));
    for fault in ["partition", "kill"] {
        assert!(outcome["faults"][fault]["took"].as_u64() >= Some(1), "{outcome}");
    }
    let version = outcome["facts"]["target version"].as_str().unwrap();
    assert!(version.starts_with("ZooKeeper 3."), "{outcome}");
}

#[test]
fn two_runs_side_by_side_leave_each_other_alone() {
    let _turn = turn();
    let runs = Folder::new();
    let start = |seed: &str, factor: u32| {
        let mut command = partita(&[
            "run",
            "--json",
            "--nodes",
            "3",
            "--time-limit",
            &format!("{}s", 6 * factor),
            "--nemesis",
            "kill",
        ]);
        command
            .args(["--rate", "100", "--seed", seed, "--runs-dir"])
            .arg(runs.path());
        command
            .stdout(std::process::Stdio::piped())
            .stderr(std::process::Stdio::piped())
            .spawn()
            .unwrap()
    };
    let both = until_enough(|factor| {
        let outputs = [start("4", factor), start("4", factor)].map(|child| child.wait_with_output().unwrap());
        let [one, other] = outputs.map(|output| exited_with(0, output));
        Ok([one?, other?])
    });
    assert_ne!(json(&both[0])["run_dir"], json(&both[1])["run_dir"]);
}

/// With this seed, the two faults draw different nodes. That would leave one member with data, of two.
#[test]
fn no_member_is_removed_that_a_node_with_a_lost_disk_needs() {
    let _turn = turn();
    let runs = Folder::new();
    let file = runs.path().join("schedule.toml");
    let schedule = r#"schedule = [
        { faults = ["lost-disk:one"], at_ms = 500, for_ms = 3000 },
        { faults = ["membership:remove-one"], at_ms = 1000, for_ms = 3000 },
    ]"#;
    std::fs::write(&file, schedule).unwrap();
    let arguments = "viewstamped --nodes 3 --rate 100 --time-limit 6s --seed 1 --schedule".split(' ');
    let output = run(runs.path(), &arguments.chain(file.to_str()).collect::<Vec<_>>());
    assert!(
        matches!(output.status.code(), Some(0 | 3)),
        "{}",
        printed(&output)
    );
    assert_eq!(json(&output)["faults"]["lost-disk"]["took"], 1);
}
