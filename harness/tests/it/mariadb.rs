//! Transaction isolation in MariaDB and Galera.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use crate::folder::Folder;
use crate::longer_runs::run_for;
use crate::support::{has_netns, json, printed, skip_optional, skip_without, turn};

fn can_be_tested() -> bool {
    let there = Path::new("/usr/sbin/mariadbd").is_file();
    !skip_without("MariaDB (apt-get install mariadb-server)", there)
}

#[test]
#[ignore = "second tier"]
fn one_server_is_strict_serializable_though_it_is_killed() {
    let _turn = turn();
    if !can_be_tested() {
        return;
    }
    let runs = Folder::new();
    // Without a binary log, others can read a transaction before it is written, and a kill undoes it.
    let server = runs.path().join("with-binlog");
    let script = "#!/bin/sh\nexec /usr/sbin/mariadbd \"$@\" --log-bin=binlog --sync-binlog=1\n";
    std::fs::write(&server, script).unwrap();
    std::fs::set_permissions(&server, std::fs::Permissions::from_mode(0o755)).unwrap();
    let arguments = [
        "mariadb",
        "--binary",
        server.to_str().unwrap(),
        "--workload",
        "txn-append",
        "--time-limit",
        "8s",
        "--seed",
        "1",
    ];
    let output = run_for(0, runs.path(), &[&arguments[..], &["--nemesis", "kill"]].concat());
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
    assert_eq!(
        json(&output)["facts"]["target version"]
            .as_str()
            .map(|it| &it[..8]),
        Some("MariaDB ")
    );
}

/// Two transfers from one account, of which each writes what it has computed from the same balance.
#[test]
#[ignore = "second tier"]
fn galera_loses_money_unless_transactions_are_isolated() {
    let _turn = turn();
    if !can_be_tested() || skip_optional("network namespaces", has_netns()) {
        return;
    }
    let runs = Folder::new();
    for (isolation, code) in [("repeatable-read", 1), ("snapshot-isolation", 0)] {
        let arguments = [
            "galera",
            "--workload",
            "bank",
            "--nemesis",
            "none",
            "--time-limit",
            "6s",
            "--seed",
            "1",
        ];
        let output = run_for(
            code,
            runs.path(),
            &[&arguments[..], &["--isolation", isolation]].concat(),
        );
        assert_eq!(
            output.status.code(),
            Some(code),
            "{isolation}: {}",
            printed(&output)
        );
    }
}
