//! Known anomalies of real systems, each with a control run without the fault.

use std::path::Path;

use crate::disks::disks_can_fail;
use crate::folder::Folder;
use crate::longer_runs::run_for;
use crate::support::{has_netns, json, printed, skip_optional, skip_without, turn};

/// A partition that is longer than Sentinel's failure timeout and its election together.
const LEADER_ISOLATED: &str = r#"
    [[schedule]]
    faults = ["partition:isolate-leader"]
    at_ms = 2000
    for_ms = 7000
"#;

/// Far within the two minutes that NATS leaves between one fsync and the next, and late enough that the stream
/// itself is safe on the disk. A run that ends soon after looks at what is left before anybody writes over it.
const POWER_CUT: &str = r#"
    [[schedule]]
    faults = ["power-cut:all"]
    at_ms = 8000
    for_ms = 1000
"#;

/// The leader's disk stalls until the others have elected another, and the lease has expired in the old leader's view. Then
/// it recovers and rejoins. On a busy machine one stall does not always show the bug, so there are three; the first
/// violation ends the run.
const LEADER_STALLED: &str = r#"
    [[schedule]]
    faults = ["stuck-fsync:leader"]
    at_ms = 3000
    for_ms = 9000

    [[schedule]]
    faults = ["stuck-fsync:leader"]
    at_ms = 16000
    for_ms = 9000

    [[schedule]]
    faults = ["stuck-fsync:leader"]
    at_ms = 29000
    for_ms = 9000
"#;

fn redis_can_be_tested() -> bool {
    let there = std::process::Command::new("redis-server")
        .arg("--version")
        .output()
        .is_ok();
    !skip_without("Redis (apt-get install redis-server)", there)
        && !skip_optional("network namespaces", has_netns())
}

fn redis(expected: i32, runs: &Path, arguments: &[&str]) -> std::process::Output {
    let common = ["redis-sentinel", "--nodes", "3", "--seed", "1", "--rate", "200"];
    run_for(expected, runs, &[&common, arguments].concat())
}

#[test]
#[ignore = "second tier"]
fn redis_sentinel_loses_writes_that_an_isolated_master_acknowledged() {
    let _turn = turn();
    if !redis_can_be_tested() {
        return;
    }
    let runs = Folder::new();
    let schedule = runs.path().join("schedule.toml");
    std::fs::write(&schedule, LEADER_ISOLATED).unwrap();
    let output = redis(
        1,
        runs.path(),
        &["--time-limit", "11s", "--schedule", schedule.to_str().unwrap()],
    );
    assert_eq!(output.status.code(), Some(1), "{}", printed(&output));
    let told = json(&output);
    assert_eq!(told["faults"]["partition"]["took"], 1, "{told}");
    let version = told["facts"]["target version"].as_str().unwrap();
    assert!(version.starts_with("Redis "), "{told}");
}

#[test]
#[ignore = "second tier"]
fn redis_sentinel_is_linearizable_while_its_master_stays() {
    let _turn = turn();
    if !redis_can_be_tested() {
        return;
    }
    let runs = Folder::new();
    let output = redis(0, runs.path(), &["--time-limit", "8s", "--nemesis", "none"]);
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
}

pub(crate) fn nats_can_be_tested() -> bool {
    let there = Path::new("/usr/sbin/nats-server").is_file();
    !skip_without("NATS (apt-get install nats-server)", there)
        && !skip_optional("network namespaces", has_netns())
}

/// Without compare-and-set, which NATS 2.9 gets wrong by itself (nats-server issue 4320).
fn nats(expected: i32, runs: &Path, arguments: &[&str]) -> std::process::Output {
    let common = [
        "nats",
        "--workload",
        "plain-register",
        "--nodes",
        "3",
        "--seed",
        "1",
        "--rate",
        "200",
    ];
    run_for(expected, runs, &[&common, arguments].concat())
}

#[test]
#[ignore = "second tier"]
fn nats_loses_in_a_power_cut_what_it_acknowledged() {
    let _turn = turn();
    if !nats_can_be_tested() || skip_optional("root and /dev/fuse", disks_can_fail()) {
        return;
    }
    let runs = Folder::new();
    let schedule = runs.path().join("schedule.toml");
    std::fs::write(&schedule, POWER_CUT).unwrap();
    let output = nats(
        1,
        runs.path(),
        &["--time-limit", "10s", "--schedule", schedule.to_str().unwrap()],
    );
    assert_eq!(output.status.code(), Some(1), "{}", printed(&output));
    let told = json(&output);
    assert_eq!(told["faults"]["power-cut"]["took"], 1, "{told}");
    assert_ne!(told["anomalies"], serde_json::json!([]), "{told}");
    let version = told["facts"]["target version"].as_str().unwrap();
    assert!(version.starts_with("NATS "), "{told}");
}

#[test]
#[ignore = "second tier: a real system"]
fn a_stream_that_nats_denies_is_lost_data_and_its_history_has_not_passed() {
    use std::os::unix::fs::PermissionsExt;

    let _turn = turn();
    if !nats_can_be_tested() {
        return;
    }
    let runs = Folder::new();
    let (server, schedule) = (runs.path().join("server"), runs.path().join("schedule.toml"));
    // The last of two values counts, so each process has an empty store.
    let script = "#!/bin/sh\nexec /usr/sbin/nats-server \"$@\" --store_dir \"store-$$\"\n";
    std::fs::write(&server, script).unwrap();
    std::fs::set_permissions(&server, std::fs::Permissions::from_mode(0o755)).unwrap();
    std::fs::write(
        &schedule,
        "[[schedule]]\nfaults = ['kill:all']\nat_ms = 3000\nfor_ms = 200",
    )
    .unwrap();
    let (server, schedule) = (server.to_str().unwrap(), schedule.to_str().unwrap());
    let arguments = ["--time-limit", "4s", "--binary", server, "--schedule", schedule];
    let told = json(&nats(1, runs.path(), &arguments));
    assert_eq!(
        told["violations"][0]["name"], "no recovery: acknowledged data is gone",
        "{told}"
    );
    assert_eq!(told["checks"][0]["verdict"], "not-exercised", "{told}");
}

#[test]
#[ignore = "second tier"]
fn nats_is_linearizable_while_nothing_happens() {
    let _turn = turn();
    if !nats_can_be_tested() {
        return;
    }
    let runs = Folder::new();
    let output = nats(0, runs.path(), &["--time-limit", "8s", "--nemesis", "none"]);
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
}

#[test]
#[ignore = "second tier"]
fn nats_serves_lists_and_logs_while_members_and_leaders_change() {
    let _turn = turn();
    if !nats_can_be_tested() {
        return;
    }
    let runs = Folder::new();
    let run = |options: &str| {
        let arguments = format!("nats --nodes 3 --rate 50 --time-limit 6s --seed 1 {options}");
        let told = json(&run_for(0, runs.path(), &Vec::from_iter(arguments.split(' '))));
        let faults = std::fs::read_to_string(runs.path().join("latest/faults.jsonl")).unwrap();
        (told, faults)
    };
    let (told, _) = run("--workload kafka --nemesis transfer:any");
    assert_eq!(told["verdict"], "valid", "{told:#}");
    let replicas = told["checks"]
        .as_array()
        .unwrap()
        .iter()
        .find(|check| check["checker"] == "replicas");
    assert!(
        replicas.unwrap()["reason"]
            .as_str()
            .unwrap()
            .ends_with(" messages"),
        "{told:#}"
    );

    // On a slow machine, NATS 2.9 may leave a new member without old messages, or start no consumer for minutes. So the verdict is
    // its own affair, and ours is that the member was replaced.
    let (told, faults) = run("--workload list --nemesis membership:replace");
    assert!(told["ops"]["read"]["ok"].as_u64() > Some(0), "{told:#}");
    assert!(
        faults.contains("was removed within") && faults.contains("was added within"),
        "{faults}"
    );
}

fn etcd_says(version: &str) -> bool {
    let told = std::process::Command::new("etcd").arg("--version").output();
    told.is_ok_and(|told| String::from_utf8_lossy(&told.stdout).contains(version))
}

fn etcd_leased(expected: i32, runs: &Path, arguments: &[&str]) -> std::process::Output {
    let common = ["etcd-leased", "--nodes", "3", "--seed", "1", "--rate", "200"];
    run_for(expected, runs, &[&common, arguments].concat())
}

#[test]
#[ignore = "second tier"]
fn an_old_leader_of_etcd_3_4_ends_a_lease_that_the_new_one_keeps() {
    let _turn = turn();
    if skip_without("etcd 3.4", etcd_says("etcd Version: 3.4."))
        || skip_optional("root and /dev/fuse", disks_can_fail())
    {
        return;
    }
    let runs = Folder::new();
    let schedule = runs.path().join("schedule.toml");
    std::fs::write(&schedule, LEADER_STALLED).unwrap();
    let output = etcd_leased(
        1,
        runs.path(),
        &[
            "--time-limit",
            "42s",
            "--on-violation",
            "stop",
            "--schedule",
            schedule.to_str().unwrap(),
        ],
    );
    assert_eq!(output.status.code(), Some(1), "{}", printed(&output));
    let told = json(&output);
    assert!(
        told["faults"]["stuck-fsync"]["took"].as_u64() >= Some(1),
        "{told}"
    );
    assert_ne!(told["anomalies"], serde_json::json!([]), "{told}");
}

#[test]
#[ignore = "second tier"]
fn a_lease_of_etcd_stays_while_nothing_happens() {
    let _turn = turn();
    if skip_without("etcd (apt-get install etcd-server)", etcd_says("etcd Version: ")) {
        return;
    }
    let runs = Folder::new();
    let output = etcd_leased(0, runs.path(), &["--time-limit", "8s", "--nemesis", "none"]);
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
}

/// An isolated node still serves local reads.
#[test]
#[ignore = "second tier"]
fn local_reads_of_etcd_may_be_stale() {
    let _turn = turn();
    if skip_without("etcd (apt-get install etcd-server)", etcd_says("etcd Version: ")) {
        return;
    }
    let runs = Folder::new();
    let common = [
        "etcd",
        "--nodes",
        "3",
        "--seed",
        "1",
        "--rate",
        "200",
        "--time-limit",
        "12s",
    ];
    let local = [
        "--nemesis",
        "partition:isolate-one",
        "--reads",
        "local",
        "--on-violation",
        "stop",
    ];
    let output = run_for(1, runs.path(), &[&common[..], &local].concat());
    assert_eq!(output.status.code(), Some(1), "{}", printed(&output));
    assert_ne!(
        json(&output)["anomalies"],
        serde_json::json!([]),
        "{}",
        printed(&output)
    );
}
