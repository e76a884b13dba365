//! Faults and final reads follow the system.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::folder::Folder;
use crate::longer_runs::{LongerRuns as _, run_for};
use crate::support::{json, partita, printed, skip_without, turn};

/// A correct store whose nodes share one folder. A node leads while it renews a lease there, and another takes over 2.5 s
/// after that has stopped. `STALE` makes it a store that answers one read wrongly, and then no more.
const STORE: &str = r#"
import http.server, os, sqlite3, sys, threading, time
name, address, data = sys.argv[1:]
def query(text, *values):
    with sqlite3.connect(data + "/../../n1/shared.db", timeout=5) as base:
        base.execute("pragma synchronous = off")
        return base.execute(text, values).fetchall()
query("create table if not exists kv (key primary key, value, time)")
query("insert or ignore into kv values ('leader', 'n1', ?)", time.time() + 10)
def renew():
    while True:
        now = time.time()
        query("update kv set value = ?, time = ? where key = 'leader' and (value = ? or time < ?)", name, now, name, now - 2.5)
        time.sleep(0.1)
threading.Thread(target=renew, daemon=True).start()
class Handler(http.server.BaseHTTPRequestHandler):
    reads = 0
    def answer(self, status, body):
        self.send_response(status)
        self.end_headers()
        self.wfile.write(body.encode())
    def get(self, key):
        return (query("select value from kv where key = ?", key) or [["null"]])[0][0]
    def do_GET(self):
        if self.path == "/status":
            return self.answer(200, self.get("leader"))
        Handler.reads += 1
        if "STALE" in os.environ and Handler.reads > 50:
            return self.answer(200, "-1") if Handler.reads == 51 else self.answer(500, "worn out")
        self.answer(200, self.get(self.path)) if self.get("leader") == name else self.answer(421, "")
    def do_PUT(self):
        value = self.rfile.read(int(self.headers["Content-Length"])).decode()
        if self.get("leader") != name:
            return self.answer(421, "")
        query("insert or replace into kv values (?, ?, 0)", self.path, value)
        self.answer(200, "")
    def log_message(self, *_):
        pass
host, port = address.split(":")
http.server.ThreadingHTTPServer((host, int(port)), Handler).serve_forever()
"#;

const DEFINITION: &str = r#"
[run]
nodes = 3
rate = 40

[status]
get = "/status"
leader = ""

[register]
read = { get = "/kv/{key}" }
write = { put = "/kv/{key}", body = "{value}" }

[client]
fail = 421

[node]
command = "python3 store.py {name} {address} {data}"
"#;

/// The definition with this at its end; none if the test must be skipped.
fn store(folder: &Path, more: &str) -> Option<String> {
    let python = Command::new("python3").args(["-c", "import sqlite3"]).output();
    if skip_without("python3", python.is_ok_and(|python| python.status.success())) {
        return None;
    }
    fs::write(folder.join("store.py"), STORE).unwrap();
    let path = folder.join("store.toml");
    fs::write(&path, format!("{DEFINITION}{more}")).unwrap();
    Some(path.display().to_string())
}

fn planned(run: &Path) -> toml::Value {
    let plan: toml::Value = toml::from_str(&fs::read_to_string(run.join("plan.toml")).unwrap()).unwrap();
    plan["faults"].clone()
}

#[test]
#[ignore = "second tier: the first has this rule on stored data"]
fn faults_outlast_a_slow_election_and_the_run_keeps_their_times() {
    let _turn = turn();
    let home = Folder::new();
    let Some(definition) = store(home.path(), "") else {
        return;
    };
    let runs = home.path().join("runs");
    let output = run_for(
        0,
        &runs,
        &[&definition, "--nemesis", "kill:leader", "--time-limit", "15s"],
    );
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
    let first = json(&output);
    let pace = first["facts"]["pace of the system"].to_string();
    assert!(pace.contains("an election took "), "{}", printed(&output));
    let directory = PathBuf::from(first["run_dir"].as_str().unwrap());
    let faults = planned(&directory);
    // No kill is drawn for longer than 3 s.
    assert!(faults[0]["for_ms"].as_integer().unwrap() > 4_000, "{faults}");

    let mut replay = partita(&["replay", "--json", "--runs-dir"]);
    let output = replay.arg(&runs).arg(&directory).output_for(0);
    assert_eq!(output.status.code(), Some(0), "{}", printed(&output));
    let again = PathBuf::from(json(&output)["runs"][0]["run_dir"].as_str().unwrap());
    assert_eq!(planned(&again), faults);
}

#[test]
fn failing_final_reads_do_not_delay_a_certain_violation() {
    let _turn = turn();
    let home = Folder::new();
    let more = "environment = { STALE = \"1\" }\n[cluster]\nrecovery_limit = \"10m\"\n";
    let Some(definition) = store(home.path(), more) else {
        return;
    };
    let arguments = [
        &definition,
        "--nodes",
        "1",
        "--nemesis",
        "none",
        "--time-limit",
        "5s",
    ];
    let output = run_for(1, &home.path().join("runs"), &arguments);
    assert_eq!(output.status.code(), Some(1), "{}", printed(&output));
    let checks = json(&output)["checks"].to_string();
    for part in [
        "not waited for, because a violation was certain: keys ",
        "HTTP 500 worn out",
    ] {
        assert!(checks.contains(part), "{checks}");
    }
}

#[test]
fn a_short_cut_does_not_wait_for_the_probe_of_a_long_delay() {
    if skip_without("network namespaces", crate::support::has_netns()) {
        return;
    }
    let (_turn, home) = (turn(), Folder::new());
    let schedule = "[[schedule]]\nfaults = ['delay:n1>n2']\nat_ms = 200\nfor_ms = 5000\n\
                    settings = { delay_ms = 5000, jitter_ms = 0, counts_from = 'start' }\n\
                    [[schedule]]\nfaults = ['partition:n3']\nat_ms = 600\nfor_ms = 300\nsettings = { counts_from = 'start' }";
    fs::write(home.path().join("faults.toml"), schedule).unwrap();
    let words = "run --json --nodes 3 --rate 30 --time-limit 6s --schedule faults.toml";
    let output = partita(&Vec::from_iter(words.split(' ')))
        .current_dir(&home)
        .output()
        .unwrap();
    crate::support::assert_survived(&output, "delay,partition");
    let faults = fs::read_to_string(home.path().join("runs/latest/faults.jsonl")).unwrap();
    let events = faults
        .lines()
        .map(|it| serde_json::from_str::<serde_json::Value>(it).unwrap());
    // An injection is recorded at the end of its probe.
    let order = Vec::from_iter(
        events
            .filter(|it| it["value"]["phase"] != "planned")
            .map(|it| it["f"].clone()),
    );
    assert_eq!(order, ["partition", "partition", "delay", "delay"], "{faults}");
}
