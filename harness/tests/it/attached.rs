//! Clusters that already run: Partita starts and stops none of their nodes.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::folder::Folder;
use crate::longer_runs::{LongerRuns as _, run_for};
use crate::support::{
    assert_run_documented, free_port, json, partita, printed, root, run, skip_without, turn,
};

/// Three nodes of etcd that the test started, each with a file that holds its pid.
struct Etcd {
    home: Folder,
    nodes: Vec<(String, u16, Child)>,
}

impl Etcd {
    fn start() -> Option<Etcd> {
        let there = Command::new("etcd").arg("--version").output().is_ok();
        if skip_without("etcd", there) {
            return None;
        }
        let home = Folder::new();
        let ports: Vec<_> = (0..6).map(|_| free_port()).collect();
        let url = |port: u16| format!("http://127.0.0.1:{port}");
        let all: Vec<_> = (0..3)
            .map(|node| format!("member{node}={}", url(ports[node + 3])))
            .collect();
        let start = |node: usize| {
            let (client, peer) = (url(ports[node]), url(ports[node + 3]));
            let name = format!("db-{node}");
            let child = Command::new("etcd")
                .args(["--name", &format!("member{node}"), "--data-dir"])
                .arg(home.path().join(&name))
                .args([
                    "--listen-client-urls",
                    &client,
                    "--advertise-client-urls",
                    &client,
                ])
                .args([
                    "--listen-peer-urls",
                    &peer,
                    "--initial-advertise-peer-urls",
                    &peer,
                ])
                .args(["--initial-cluster", &all.join(","), "--logger", "zap"])
                .stderr(Stdio::null())
                .spawn()
                .unwrap();
            fs::write(home.path().join(format!("{name}.pid")), child.id().to_string()).unwrap();
            (name, ports[node], child)
        };
        let nodes = (0..3).map(start).collect();
        Some(Etcd { home, nodes })
    }

    fn addresses(&self, separator: &str, quote: &str) -> String {
        let nodes = self.nodes.iter();
        let nodes = nodes.map(|(name, port, _)| format!("{name}={quote}127.0.0.1:{port}{quote}"));
        nodes.collect::<Vec<_>>().join(separator)
    }

    /// A definition with a fault that stops nodes by a signal, and with this probe.
    fn definition(&self, probe: &str) -> PathBuf {
        let gateway = root().join("target-adapters/definitions/etcd-gateway.toml");
        let gateway = fs::read_to_string(gateway).unwrap();
        let calls = &gateway[gateway.find("[register.read]").unwrap()..];
        let text = format!(
            r#"[attach]
{}

[fault.freeze-server]
inject = "sh -c 'kill -STOP $(cat {{name}}.pid)'"
heal = "sh -c 'kill -CONT $(cat {{name}}.pid)'"
probe = "{probe}"

{calls}"#,
            self.addresses("\n", "\"")
        );
        let path = self.home.path().join("my-etcd.toml");
        fs::write(&path, text).unwrap();
        path
    }

    /// How many nodes are stopped. None may have exited.
    fn stopped(&mut self) -> usize {
        let is_stopped = |(name, _, child): &mut (String, u16, Child)| {
            assert!(child.try_wait().unwrap().is_none(), "{name} has ended");
            let status = fs::read_to_string(format!("/proc/{}/status", child.id())).unwrap();
            status.contains("State:\tT")
        };
        self.nodes
            .iter_mut()
            .map(is_stopped)
            .filter(|&stopped| stopped)
            .count()
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        for (_, _, child) in &mut self.nodes {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

const PROBE: &str = "sh -c 'grep ^State:.T /proc/$(cat {name}.pid)/status'";

fn arguments(time: &str, nemesis: &str) -> Vec<String> {
    let words = [
        "--time-limit",
        time,
        "--rate",
        "100",
        "--nemesis",
        nemesis,
        "--seed",
        "3",
    ];
    words.map(str::to_owned).to_vec()
}

fn test(expected: i32, runs: &Path, target: &[&str], more: &[String]) -> (Option<i32>, serde_json::Value) {
    let more = more.iter().map(String::as_str);
    let arguments: Vec<_> = target.iter().copied().chain(more).collect();
    let output = run_for(expected, runs, &arguments);
    (output.status.code(), json(&output))
}

#[test]
#[ignore = "second tier: several long runs"]
fn an_attached_cluster_is_tested_repeatedly_with_only_its_own_fault_commands() {
    let _turn = turn();
    let Some(mut etcd) = Etcd::start() else { return };
    let runs = etcd.home.path().join("runs");
    let definition = etcd.definition(PROBE);
    let definition = definition.to_str().unwrap();

    let (code, told) = test(0, &runs, &[definition], &arguments("12s", "freeze-server:one"));
    assert_eq!(code, Some(0), "{told:#}");
    assert_run_documented(&told);
    assert!(
        told["faults"]["freeze-server"]["took"].as_u64() > Some(0),
        "{told:#}"
    );
    assert_eq!(etcd.stopped(), 0);

    // Data from the earlier run is no violation.
    let attach = etcd.addresses(",", "");
    let (code, told) = test(
        0,
        &runs,
        &["etcd", "--attach", &attach],
        &arguments("5s", "standard"),
    );
    assert_eq!(code, Some(0), "{told:#}");
    assert!(told["command"].as_str().unwrap().contains(&attach), "{told:#}");
    let replayed = partita(&["replay", "--json", "--runs-dir"])
        .arg(&runs)
        .arg(told["run_dir"].as_str().unwrap())
        .output_for(0);
    assert_eq!(replayed.status.code(), Some(0), "{}", printed(&replayed));

    let checked = partita(&["check-target", definition]).output().unwrap();
    assert_eq!(checked.status.code(), Some(0), "{}", printed(&checked));
    assert!(printed(&checked).contains("yes  freeze-server"));
    assert_eq!(etcd.stopped(), 0);
}

#[test]
fn a_fault_whose_probe_sees_nothing_does_not_count_and_is_healed() {
    let _turn = turn();
    let Some(mut etcd) = Etcd::start() else { return };
    let runs = etcd.home.path().join("runs");
    let definition = etcd.definition("false");
    let (code, told) = test(
        3,
        &runs,
        &[definition.to_str().unwrap()],
        &arguments("12s", "freeze-server:one"),
    );
    assert_eq!(code, Some(3), "{told:#}");
    let missing = told["not_exercised"][0].as_str().unwrap();
    assert!(
        missing.starts_with("no `freeze-server:one` took effect"),
        "{told:#}"
    );
    assert_eq!(etcd.stopped(), 0);
}

#[test]
fn a_run_that_is_ended_at_once_heals_the_cluster() {
    let _turn = turn();
    let Some(mut etcd) = Etcd::start() else { return };
    let schedule = etcd.home.path().join("schedule.toml");
    fs::write(
        &schedule,
        "[[schedule]]\nfaults = [\"freeze-server:all\"]\nat_ms = 1000\nfor_ms = 20000\n",
    )
    .unwrap();
    let running = partita(&["run", "--quiet", "--time-limit", "30s", "--runs-dir"])
        .arg(etcd.home.path().join("runs"))
        .arg(etcd.definition(PROBE))
        .arg("--schedule")
        .arg(&schedule)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    let deadline = Instant::now() + partita_skip::wait_limit();
    while etcd.stopped() < 3 {
        assert!(Instant::now() < deadline, "nothing was injected");
        std::thread::sleep(Duration::from_millis(20));
    }
    let pid = Pid::from_raw(running.id().cast_signed());
    for _ in 0..2 {
        kill(pid, Signal::SIGINT).unwrap();
        std::thread::sleep(Duration::from_millis(5));
    }
    let output = running.wait_with_output().unwrap();
    assert_eq!(etcd.stopped(), 0, "{}", printed(&output));
}

#[test]
fn a_definition_with_calls_alone_is_tried_on_the_nodes_of_the_command_line() {
    let _turn = turn();
    let Some(etcd) = Etcd::start() else { return };
    let path = etcd.definition(PROBE);
    let text = fs::read_to_string(&path).unwrap();
    fs::write(&path, &text[text.find("[register.read]").unwrap()..]).unwrap();
    let tried = partita(&["check-target", "--attach", &etcd.addresses(",", "")])
        .arg(&path)
        .output()
        .unwrap();
    assert!(
        tried.status.success() && printed(&tried).contains("at db-1: ok"),
        "{}",
        printed(&tried)
    );
    let refused = run(etcd.home.path(), &[path.to_str().unwrap()]);
    assert!(
        refused.status.code() == Some(254) && printed(&refused).contains("with --attach"),
        "{}",
        printed(&refused)
    );
}
