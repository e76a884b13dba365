//! PostgreSQL: what each isolation level keeps, and a server that already runs.

use std::fs::File;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use crate::folder::Folder;
use crate::longer_runs::{LongerRuns as _, run_for};
use crate::support::{free_port, has_netns, json, partita, printed, skip_optional, skip_without, turn};

/// The folder of the newest installed release's programs.
fn programs() -> Option<PathBuf> {
    let releases = std::fs::read_dir("/usr/lib/postgresql").ok()?.flatten();
    let folders = releases.map(|release| release.path().join("bin"));
    folders.filter(|folder| folder.join("postgres").is_file()).max()
}

pub(crate) fn can_be_tested() -> bool {
    !skip_without("PostgreSQL (apt-get install postgresql)", programs().is_some())
}

fn transactions(expected: i32, runs: &Path, arguments: &[&str]) -> Output {
    let common = [
        "postgres",
        "--workload",
        "txn-append",
        "--seed",
        "1",
        "--time-limit",
        "10s",
    ];
    run_for(expected, runs, &[&common, arguments].concat())
}

#[test]
#[ignore = "second tier"]
fn serializable_transactions_survive_kills() {
    let _turn = turn();
    if !can_be_tested() {
        return;
    }
    let runs = Folder::new();
    let output = transactions(0, runs.path(), &["--nemesis", "kill"]);
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
    let told = json(&output);
    let version = told["facts"]["target version"].as_str().unwrap();
    assert!(version.starts_with("PostgreSQL "), "{told}");
}

/// Its snapshots are of one state each, so nothing weaker than write skew may be seen.
#[test]
#[ignore = "second tier"]
fn repeatable_read_allows_write_skew_and_nothing_else() {
    let _turn = turn();
    if !can_be_tested() {
        return;
    }
    let runs = Folder::new();
    let common = ["--isolation", "repeatable-read", "--nemesis", "none"];
    let serializable = [&common[..], &["--consistency", "serializable"]].concat();
    let output = transactions(1, runs.path(), &serializable);
    assert_eq!(output.status.code(), Some(1), "{}", printed(&output));
    let found = json(&output)["anomalies"].as_array().unwrap().clone();
    let is_allowed = |name: &str| {
        ["write-skew", "G2-item"]
            .iter()
            .any(|allowed| name.starts_with(allowed))
    };
    assert!(
        !found.is_empty()
            && found
                .iter()
                .all(|found| is_allowed(found["name"].as_str().unwrap())),
        "{found:#?}"
    );
    let output = transactions(0, runs.path(), &common);
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
}

/// A server that the test started. It is killed when it is dropped.
struct Server {
    port: u16,
    process: Child,
    _folder: Folder,
}

impl Server {
    /// Its superuser is `somebody`, who runs these statements first.
    fn start(programs: &Path, authentication: &str, statements: &str) -> Server {
        let folder = Folder::new();
        let port = free_port();
        std::fs::write(folder.path().join("statements"), statements).unwrap();
        let script = format!(
            "{programs}/initdb -U somebody -A trust -E UTF8 --locale=C --no-sync -D data && \
             echo 'host all all all {authentication}' > data/pg_hba.conf && \
             {programs}/postgres --single -D data -c password_encryption=scram-sha-256 postgres < statements && \
             exec {programs}/postgres -D data -c port={port} -c dynamic_shared_memory_type=mmap -c unix_socket_directories=",
            programs = programs.display()
        );
        let mut command = match nix::unistd::Uid::effective().is_root() {
            // It refuses to run as root.
            true => {
                let mut command = Command::new("unshare");
                command.args(["--user", "--map-user=1000", "--map-group=1000", "--ipc", "sh"]);
                command
            }
            false => Command::new("sh"),
        };
        let log = folder.path().join("log");
        command
            .args(["-c", &script])
            .current_dir(folder.path())
            .process_group(0);
        command
            .stdin(Stdio::null())
            .stdout(File::create(&log).unwrap())
            .stderr(Stdio::null());
        let process = command.spawn().unwrap();
        let deadline = Instant::now() + partita_skip::wait_limit();
        while TcpStream::connect(("127.0.0.1", port)).is_err() {
            assert!(
                Instant::now() < deadline,
                "{}",
                std::fs::read_to_string(&log).unwrap()
            );
            std::thread::sleep(Duration::from_millis(100));
        }
        Server {
            port,
            process,
            _folder: folder,
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
#[ignore = "second tier"]
fn a_server_that_already_runs_is_tested_as_the_environment_says() {
    let _turn = turn();
    if !can_be_tested() {
        return;
    }
    let mut server = Server::start(&programs().unwrap(), "trust", "");
    let runs = Folder::new();
    // What the first run wrote does not disturb the second.
    for _ in 0..2 {
        let mut command = partita(&[
            "run",
            "postgres",
            "--workload",
            "txn-append",
            "--time-limit",
            "4s",
        ]);
        // SERIALIZABLE is not what is tested here, and PostgreSQL has a rare bug at that level (docs/reference/real-bugs.md).
        command.args([
            "--isolation",
            "repeatable-read",
            "--consistency",
            "strong-snapshot-isolation",
        ]);
        command.args([
            "--attach",
            &format!("n1=127.0.0.1:{}", server.port),
            "--json",
            "--runs-dir",
        ]);
        command
            .arg(runs.path())
            .env("PGUSER", "somebody")
            .env("PGDATABASE", "postgres");
        let output = command.output_for(0);
        assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
    }
    assert!(server.process.try_wait().unwrap().is_none(), "it still runs");
}

/// Opens another port of a server, at which each login takes longer than an operation or a question for the status may.
fn with_slow_logins(port: u16) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let slow = listener.local_addr().unwrap().port();
    let carry = |mut from: &TcpStream, mut to: &TcpStream| {
        to.set_nodelay(true).unwrap();
        // Either side may hang up.
        let _ = std::io::copy(&mut from, &mut to);
        let _ = to.shutdown(Shutdown::Both);
    };
    std::thread::spawn(move || {
        for client in listener.incoming().flatten() {
            std::thread::spawn(move || {
                std::thread::sleep(Duration::from_millis(1_200));
                let Ok(server) = TcpStream::connect(("127.0.0.1", port)) else {
                    return;
                };
                std::thread::scope(|scope| {
                    scope.spawn(|| carry(&client, &server));
                    carry(&server, &client);
                });
            });
        }
    });
    slow
}

#[test]
#[ignore = "second tier"]
fn an_ordinary_role_with_a_password_is_enough_though_logins_are_slow() {
    let _turn = turn();
    if !can_be_tested() {
        return;
    }
    let role = "CREATE ROLE plain LOGIN PASSWORD 'secret';\nGRANT CREATE ON SCHEMA public TO plain;\n";
    let server = Server::start(&programs().unwrap(), "scram-sha-256", role);
    let runs = Folder::new();
    let attach = format!("n1=127.0.0.1:{}", with_slow_logins(server.port));
    let options = "run postgres --concurrency 3 --time-limit 6s --json --attach";
    let output = partita(&options.split(' ').collect::<Vec<_>>())
        .args([&attach, "--runs-dir"])
        .arg(runs.path())
        .envs([
            ("PGUSER", "plain"),
            ("PGPASSWORD", "secret"),
            ("PGDATABASE", "postgres"),
        ])
        .output_for(0);
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
    let lacks = json(&output)["facts"]["status of the nodes"].to_string();
    assert!(lacks.contains("pg_monitor"), "{lacks}");
}

/// What Patroni says its version is; nothing if its tests must be skipped.
fn patroni() -> Option<String> {
    let version = Command::new("patroni").arg("--version").output();
    let skip = !can_be_tested()
        || skip_without("Patroni (apt-get install patroni)", version.is_ok())
        || skip_optional("network namespaces", has_netns());
    (!skip).then(|| String::from_utf8(version.unwrap().stdout).unwrap())
}

/// Before that no replica could take over, so a fault would test no failover.
#[test]
#[ignore = "second tier"]
fn clients_begin_once_patroni_has_chosen_the_synchronous_replica() {
    let _turn = turn();
    if patroni().is_none() {
        return;
    }
    let runs = Folder::new();
    let options = "run patroni-synchronous --nodes 2 --nemesis none --time-limit 1s --json --runs-dir";
    let mut command = partita(&options.split(' ').collect::<Vec<_>>());
    let output = command.arg(runs.path()).env("TZ", "UTC").output().unwrap();
    assert!(
        matches!(output.status.code(), Some(0 | 3)),
        "{}",
        printed(&output)
    );
    let zero = json(&output)["facts"]["time zero"]
        .as_str()
        .unwrap()
        .replace('T', " ");
    let log = |node: &str| std::fs::read_to_string(runs.path().join(format!("latest/nodes/{node}/node.log")));
    let logs = log("n1").unwrap() + &log("n2").unwrap();
    // Each line begins with its time.
    let chosen = logs
        .lines()
        .find(|line| line.contains("is now a synchronous standby"));
    assert!(chosen.is_some_and(|line| *line < *zero), "{zero}\n{logs}");
}

/// For how many seconds a primary must be cut off until a replica has taken over: its lock lives for 5, and for 20 since
/// Patroni 3.2.
fn until_failover(version: &str) -> u32 {
    let numbers = version.trim().trim_start_matches("patroni ").split('.');
    let numbers: Vec<u32> = numbers.map_while(|number| number.parse().ok()).collect();
    if numbers < vec![3, 2] { 9 } else { 28 }
}

#[test]
#[ignore = "second tier"]
fn patroni_loses_commits_that_an_isolated_primary_acknowledged() {
    let _turn = turn();
    let Some(version) = patroni() else { return };
    let runs = Folder::new();
    let schedule = runs.path().join("schedule.toml");
    let seconds = until_failover(&version);
    let isolated =
        format!("[[schedule]]\nfaults = ['partition:isolate-leader']\nat_ms = 2000\nfor_ms = {seconds}000");
    std::fs::write(&schedule, isolated).unwrap();
    let limit = format!("{}s", seconds + 5);
    let schedule = ["--time-limit", &limit, "--schedule", schedule.to_str().unwrap()];
    let common = [
        "patroni",
        "--workload",
        "txn-append",
        "--consistency",
        "serializable",
        "--seed",
        "1",
    ];
    let output = run_for(1, runs.path(), &[&common[..], &schedule].concat());
    assert_eq!(output.status.code(), Some(1), "{}", printed(&output));
    let names: Vec<_> = json(&output)["anomalies"].as_array().unwrap().clone();
    assert!(
        names.iter().any(|found| found["name"] == "incompatible-order"),
        "{names:#?}"
    );
}
