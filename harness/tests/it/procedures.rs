//! What operators do: restores, forced new clusters, new disks and rollbacks.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Child, Command, Output, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::folder::Folder;
use crate::longer_runs::{exited_with, until_enough};
use crate::support::{free_port, json, partita, printed, root, turn, until, until_fault};

/// Its data is a log of appends, so a backup is a copy of that file.
const SERVER: &str = r#"
import http.server, json, os, sys
host, port, path = sys.argv[1:]
log = open(path, "a", buffering=1)
class Lists(http.server.BaseHTTPRequestHandler):
    def answer(self, value):
        self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: %d\r\n\r\n%s" % (len(value), value.encode()))
    def do_POST(self):
        log.write(f"{self.path} {int(self.rfile.read(int(self.headers['Content-Length'])))}\n")
        self.answer("{}")
    def do_GET(self):
        self.answer(json.dumps([int(value) for key, value in map(str.split, open(path)) if key == self.path]))
http.server.HTTPServer((host, int(port)), Lists).serve_forever()
"#;

const DEFINITION: &str = r#"
node.command = "python3 -S server.py {host} {port} {data}/log"
list = { append = { post = "/{key}", body = "{value}" }, read = { get = "/{key}" } }
run = { nodes = 1, concurrency = 2, rate = 60 }
change = { backup = "sh backup.sh {data}/log {shared}/backup", restore = "cp {shared}/backup {data}/log" }
"#;

/// Restores the store from what this script makes of its log, `$1`. Also returns what `check` says of that run.
fn restored(backup: &str, definition: &str, code: i32) -> [String; 2] {
    let (_turn, home) = (turn(), Folder::new());
    // `grown N` waits for so many more writes, however slow the machine is.
    let grown = "log=$1; grown() { n=$(($(wc -l <$log) + $1)); while [ $(wc -l <$log) -lt $n ]; do sleep 0.05; done; }";
    for (name, text) in [
        ("server.py", SERVER),
        ("kv.toml", definition),
        ("backup.sh", &format!("{grown}; exec >$2; {backup}")),
        (
            "s.toml",
            "[[schedule]]\nfaults = ['restore']\nat_ms = 1500\nfor_ms = 300",
        ),
    ] {
        fs::write(home.path().join(name), text).unwrap();
    }
    let output = |line: &str| {
        partita(&Vec::from_iter(line.split(' ')))
            .current_dir(home.path())
            .output()
            .unwrap()
    };
    let run = until_enough(|factor| {
        exited_with(
            code,
            output(&format!(
                "run kv.toml --schedule s.toml --time-limit {}s --json",
                6 * factor
            )),
        )
    });
    let again = output(&format!("check {}", json(&run)["run_dir"].as_str().unwrap()));
    assert!(
        code > 1 || again.status.code() == Some(code),
        "{}",
        printed(&again)
    );
    [printed(&run), printed(&again)]
}

#[test]
fn a_restore_may_undo_what_came_after_its_backup() {
    let [run, again] = restored("cat $1; grown 5", DEFINITION, 0);
    assert!(
        run.contains("to be gone") && !run.contains(" 0 to be gone"),
        "{run}"
    );
    assert!(run.contains("outages, from the first restore"), "{run}");
    assert!(again.contains("restored-state"), "{again}");
}

#[test]
fn a_backup_that_omits_an_acknowledged_write_is_invalid() {
    let [run, _] = restored("tail -n +2 $1", DEFINITION, 1);
    assert!(run.contains("not linearizable"), "{run}");
}

#[test]
fn a_backup_that_mixes_two_moments_is_invalid() {
    for told in restored("cat $1; grown 8; tail -n 1 $1", DEFINITION, 1) {
        assert!(
            told.contains("existed") && !told.contains("not linearizable"),
            "{told}"
        );
    }
}

#[test]
#[ignore = "second tier: the step is repeated for a quarter of a minute"]
fn a_step_that_fails_shows_its_command_and_output_and_convicts_nobody() {
    let [run, _] = restored(
        "cat $1",
        &DEFINITION.replace("cp {shared}/backup", "cp no-such-backup"),
        255,
    );
    assert!(
        run.contains("`cp no-such-backup") && run.contains("cp: "),
        "{run}"
    );
}

/// A server that ends with its test, even if that fails.
struct Server(Child);

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

#[test]
fn the_restore_of_an_attached_cluster_needs_a_confirmation_and_a_signal_skips_it() {
    let (_turn, home, port) = (turn(), Folder::new(), free_port());
    let (log, runs) = (home.path().join("log"), home.path().join("runs"));
    let calls = DEFINITION.lines().find(|it| it.starts_with("list")).unwrap();
    let definition = format!(
        "{calls}\nattach.n1 = '127.0.0.1:{port}'\nrun = {{ concurrency = 2, rate = 20 }}\n\
         change = {{ backup = 'cp log backup', restore = 'cp backup log', restores_online = true }}"
    );
    fs::write(home.path().join("kv.toml"), definition).unwrap();
    let schedule = "schedule = [{ faults = ['restore'], at_ms = 200, for_ms = 3000000 }]";
    fs::write(home.path().join("s.toml"), schedule).unwrap();
    let mut server = Command::new("python3");
    server
        .args(["-S", "-c", SERVER, "127.0.0.1", &port.to_string()])
        .arg(&log);
    let _server = Server(server.stderr(Stdio::null()).spawn().unwrap());
    until("the server listens", || {
        std::net::TcpStream::connect(("127.0.0.1", port)).is_ok()
    });
    for signal in [Signal::SIGINT, Signal::SIGTERM] {
        let _ = fs::remove_dir_all(&runs);
        let run = partita(&[
            "run",
            "kv.toml",
            "--schedule",
            "s.toml",
            "--time-limit",
            "1h",
            "--allow-data-loss",
            "--json",
        ])
        .current_dir(home.path())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
        until_fault(&runs, "the backup of n1 took");
        let backup = fs::metadata(home.path().join("backup")).unwrap().len();
        until("more is written", || fs::metadata(&log).unwrap().len() > backup);
        let before = fs::read_to_string(&log).unwrap();
        kill(Pid::from_raw(run.id().cast_signed()), signal).unwrap();
        let run = run.wait_with_output().unwrap();
        let told = printed(&run);
        assert!(fs::read_to_string(&log).unwrap().starts_with(&before), "{told}");
        assert_eq!(run.status.code(), Some(3), "{told}");
        assert!(
            told.contains("the run ended before a backup was restored"),
            "{told}"
        );
    }
    let expect = |line: &str, is_refused: bool| {
        let mut command = partita(&Vec::from_iter(line.split(' ')));
        let output = command.current_dir(home.path()).output().unwrap();
        let told = printed(&output);
        assert_eq!(
            told.contains("add --allow-data-loss"),
            is_refused,
            "{line}: {told}"
        );
        assert_eq!(output.status.code() == Some(254), is_refused, "{line}: {told}");
    };
    let matrix = "[[runs]]\ntargets = ['kv.toml']\nworkloads = ['list-append']\nfaults = ['restore']\nseeds = 1\noptions = '--time-limit 8s'";
    fs::write(home.path().join("m.toml"), matrix).unwrap();
    fs::remove_file(home.path().join("backup")).unwrap();
    for line in [
        "run kv.toml --nemesis restore",
        "run --plan runs/latest/plan.toml",
        "replay runs/latest",
        "hunt kv.toml --nemesis restore",
        "matrix m.toml",
    ] {
        expect(line, true);
    }
    assert!(!home.path().join("backup").exists());
    expect("matrix m.toml --allow-data-loss", false);
    assert!(home.path().join("backup").exists());
}

#[test]
fn a_stop_at_a_violation_skips_the_restore_too() {
    let (_turn, home) = (turn(), Folder::new());
    let node =
        "python3 -S server.py \"$@\" & until [ -e backup ]; do sleep 0.1; done; sleep 1; kill $!; exit 7";
    let calls = Vec::from_iter(DEFINITION.lines().skip(2).take(2)).join("\n");
    let definition = format!(
        "node.command = 'sh node.sh {{host}} {{port}} {{data}}/log'\n{calls}\n\
         change = {{ backup = 'touch backup', restore = 'touch restored' }}"
    );
    let schedule = "schedule = [{ faults = ['restore'], at_ms = 200, for_ms = 3000000 }]";
    for (name, text) in [
        ("server.py", SERVER),
        ("node.sh", node),
        ("kv.toml", &definition),
        ("s.toml", schedule),
    ] {
        fs::write(home.path().join(name), text).unwrap();
    }
    let words = "run kv.toml --schedule s.toml --time-limit 1h --on-violation stop --job=once=true";
    let mut run = partita(&Vec::from_iter(words.split(' ')));
    let run = run.current_dir(home.path()).output().unwrap();
    assert_eq!(run.status.code(), Some(1), "{}", printed(&run));
    let exist = ["backup", "restored"].map(|it| home.path().join(it).exists());
    assert_eq!(exist, [true, false], "{}", printed(&run));
}

#[test]
fn a_definition_loses_a_disk_and_rolls_an_upgrade_back() {
    let (_turn, home) = (turn(), Folder::new());
    let definition = DEFINITION
        .replace("{data}/log\"\nlist", "{shared}/log {data}/id\"\nlist")
        .replace(
            "change = {",
            "change = { survives_lost_disk = true, rolls_back = true,",
        );
    let schedule = "schedule = [{ faults = ['lost-disk:n2'], at_ms = 500, for_ms = 200 }, \
                    { faults = ['upgrade:n1'], at_ms = 500, for_ms = 200 }]";
    for (name, text) in [
        (
            "server.py",
            &*format!("import sys; open(sys.argv.pop(), 'w'); print('started', flush=True){SERVER}"),
        ),
        ("kv.toml", &definition),
        ("s.toml", schedule),
        ("newer", "#!/bin/sh\necho newer\nexec python3 \"$@\"\n"),
    ] {
        fs::write(home.path().join(name), text).unwrap();
    }
    fs::set_permissions(home.path().join("newer"), PermissionsExt::from_mode(0o755)).unwrap();
    until_enough(|factor| {
        let line = format!(
            "run kv.toml --nodes 3 --binary-b ./newer --schedule s.toml --time-limit {}s",
            5 * factor
        );
        exited_with(
            0,
            partita(&Vec::from_iter(line.split(' ')))
                .current_dir(home.path())
                .output()
                .unwrap(),
        )
    });
    let read = |name| fs::read_to_string(home.path().join("runs/latest").join(name)).unwrap();
    let log = read("nodes/n1/node.log");
    let starts = Vec::from_iter(log.lines().filter(|it| ["started", "newer"].contains(it)));
    assert_eq!(starts, ["started", "newer", "started", "started"]);
    assert!(read("faults.jsonl").contains("n2 has lost"));
}

fn passed(target: &str, fault: &str) -> Output {
    let (_turn, home) = (turn(), Folder::new());
    fs::write(
        home.path().join("s.toml"),
        format!("[[schedule]]\nfaults = ['{fault}']\nat_ms = 2000\nfor_ms = 1000"),
    )
    .unwrap();
    let run = until_enough(|factor| {
        let limit = format!("{}s", 10 * factor);
        let arguments = [
            "run",
            target,
            "--nodes",
            "3",
            "--rate",
            "50",
            "--schedule",
            "s.toml",
            "--time-limit",
            &limit,
            "--json",
        ];
        exited_with(0, partita(&arguments).current_dir(home.path()).output().unwrap())
    });
    assert_eq!(
        json(&run)["faults"][fault.split(':').next().unwrap()]["healed"],
        1,
        "{}",
        printed(&run)
    );
    run
}

#[test]
#[ignore = "second tier: another system"]
fn etcd_survives_each_procedure() {
    if partita_skip::skip_without(
        "etcd (apt-get install etcd-server etcd-client)",
        ["etcd", "etcdctl"].iter().all(|it| which::which(it).is_ok()),
    ) {
        return;
    }
    for fault in ["restore", "new-cluster:leader", "lost-disk:one"] {
        let told = printed(&passed("etcd", fault));
        assert_eq!(
            told.contains("restored-state"),
            fault != "lost-disk:one",
            "{told}"
        );
    }
}

#[test]
#[ignore = "second tier: another system"]
fn a_definition_forces_a_new_cluster_without_a_wrapper() {
    if partita_skip::skip_without("etcd (apt-get install etcd-server)", which::which("etcd").is_ok()) {
        return;
    }
    let definition = root().join("target-adapters/definitions/etcd-gateway.toml:members");
    passed(definition.to_str().unwrap(), "new-cluster:leader");
}

#[test]
#[ignore = "second tier: another system"]
fn zookeeper_replaces_its_leader() {
    if partita_skip::skip_without(
        "ZooKeeper (apt-get install zookeeper)",
        std::path::Path::new("/usr/share/java/zookeeper.jar").exists(),
    ) {
        return;
    }
    passed("zookeeper", "membership:remove-leader");
}
