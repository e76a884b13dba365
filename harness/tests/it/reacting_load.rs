//! The load reacts to faults, and answers that come late are judged.

use std::fs;
use std::process::{Command, Output};

use partita_history::{FaultPhase, History, Operation, Outcome};

use crate::folder::Folder;
use crate::support::{json, lacks_python, partita, printed, skip_without, turn};

const MS: u64 = 1_000_000;

/// Runs with these arguments in a folder with these files.
fn run(files: &[(&str, &str)], arguments: &str) -> (Output, History) {
    let (_turn, home) = (turn(), Folder::new());
    for (name, text) in files {
        fs::write(home.path().join(name), text).unwrap();
    }
    let words = Vec::from_iter(["run", "--json"].into_iter().chain(arguments.split(' ')));
    let output = partita(&words).current_dir(&home).output().unwrap();
    let run = partita_stored_run::load(&home.path().join("runs/latest"));
    let history = run.unwrap_or_else(|_| panic!("{}", printed(&output))).history;
    (output, history)
}

fn took(operation: &Operation<'_>) -> u64 {
    operation
        .completed
        .map_or(0, |it| it.time - operation.invoked.time)
}

/// A client program that is also the store. It makes each fifth write at once, but gives this answer only after 0.6 s.
const LATE: &str = r#"
import json, sys, threading
values = {}
def say(request, answer):
    sys.stdout.write(json.dumps({"id": request["id"], **answer}) + "\n")
    sys.stdout.flush()
for line in sys.stdin:
    request = json.loads(line)
    if request["f"] == "write":
        values[request["key"]] = request["value"]
    if request["f"] == "write" and request["value"] % 5 == 0:
        threading.Timer(0.6, say, (request, {"type": sys.argv[1]})).start()
    else:
        say(request, {"type": "ok", "value": values.get(request["key"])} if request["f"] == "read" else {"type": "ok"})
"#;

fn with_late_answers(answer: &str) -> (Output, History) {
    let definition = format!(
        "node.command = 'python3 -m http.server --bind {{host}} {{port}}'\n\
         client = {{ command = 'python3 late.py {answer}', shared = true }}"
    );
    let arguments =
        "./late.toml --nodes 1 --nemesis none --rate 100 --time-limit 3s --operation-timeout 300ms";
    run(&[("late.py", LATE), ("late.toml", &definition)], arguments)
}

#[test]
fn an_answer_after_the_timeout_is_recorded_and_judged() {
    if lacks_python() {
        return;
    }
    let (output, history) = with_late_answers("ok");
    assert_eq!(json(&output)["verdict"], "valid", "{}", printed(&output));
    assert!(
        history
            .operations()
            .any(|it| it.outcome == Outcome::Ok && took(&it) >= 600 * MS)
    );
    // An unknown outcome would have excused that the write is read.
    let (output, _) = with_late_answers("fail");
    assert_eq!(json(&output)["verdict"], "invalid", "{}", printed(&output));
}

#[test]
fn a_patient_client_gets_its_answer_after_a_pause() {
    if lacks_python() {
        return;
    }
    let schedule = "[[schedule]]\nfaults = ['pause:all']\nat_ms = 1000\nfor_ms = 1000";
    let server = "import http.server, sys\n\
        class Handler(http.server.BaseHTTPRequestHandler):\n \
         def do_GET(self, body=None):\n  \
          self.send_response(200); self.end_headers(); self.wfile.write(values.get(self.path, b'null'))\n \
         def do_PUT(self):\n  \
          values[self.path] = self.rfile.read(int(self.headers['Content-Length'])); self.send_response(204); self.end_headers()\n\
        values = {}\n\
        http.server.ThreadingHTTPServer((sys.argv[1], int(sys.argv[2])), Handler).serve_forever()";
    let definition = "node.command = 'python3 store.py {host} {port}'\n\
        register = { read = { get = '/{key}' }, write = { put = '/{key}', body = '{value}' } }";
    let files = [
        ("store.py", server),
        ("store.toml", definition),
        ("pause.toml", schedule),
    ];
    let arguments = "./store.toml --nodes 1 --concurrency 2 --rate 100 --time-limit 6s --operation-timeout 400ms --schedule pause.toml";
    let (output, history) = run(&files, arguments);
    assert_ne!(json(&output)["verdict"], "invalid", "{}", printed(&output));
    let is_late = |it: &Operation<'_>| it.outcome == Outcome::Ok && took(it) > 700 * MS;
    assert!(
        history.operations().any(|it| is_late(&it)),
        "{}",
        printed(&output)
    );
}

#[test]
fn a_node_that_is_to_get_only_reads_gets_no_write_while_the_others_do() {
    let schedule =
        "[[schedule]]\nfaults = ['partition:n1']\nat_ms = 500\nfor_ms = 4000\nsettings = { load = 'reads' }";
    let arguments = "raft --nodes 3 --workload list --rate 100 --time-limit 6s --schedule cut.toml";
    let (output, history) = run(&[("cut.toml", schedule)], arguments);
    assert_ne!(json(&output)["verdict"], "invalid", "{}", printed(&output));
    let time = |phase| history.faults.iter().find(|it| it.value.phase == phase).unwrap();
    let cut = time(FaultPhase::Injected).time..time(FaultPhase::Healed).value.started;
    let meanwhile = Vec::from_iter(history.operations().filter(|it| cut.contains(&it.invoked.time)));
    // Ten workers are dealt to three nodes in turn.
    let is_of_n1 = |it: &&Operation<'_>| (it.process % 10).is_multiple_of(3);
    let (of_n1, of_others): (Vec<&Operation<'_>>, Vec<_>) = meanwhile.iter().partition(is_of_n1);
    assert!(!of_n1.is_empty() && of_n1.iter().all(|it| it.f == "read"));
    assert!(of_others.iter().any(|it| it.f == "append"));
}

#[test]
#[ignore = "needs Open vSwitch"]
fn ovsdb_has_a_stale_read_and_commits_a_write_twice() {
    let is_there = Command::new("ovsdb-server").arg("--version").output().is_ok();
    if skip_without("Open vSwitch", is_there)
        || skip_without("network namespaces", crate::support::has_netns())
    {
        return;
    }
    let verdict = |fault: &str, load: &str, options: &str| {
        let schedule = format!(
            "[[schedule]]\nfaults = ['{fault}']\nat_ms = 1000\nevery_ms = 4500\nfor_ms = 2600\nsettings = {{ load = '{load}' }}"
        );
        let arguments = format!("ovsdb --schedule cuts.toml --time-limit 70s --on-violation stop {options}");
        json(&run(&[("cuts.toml", &schedule)], &arguments).0)["verdict"].clone()
    };
    assert_eq!(
        verdict("partition:leader", "reads", "--variable reads=leader"),
        "invalid"
    );
    assert_eq!(
        verdict("partition:leader", "reads", "--variable reads=log"),
        "valid"
    );
    assert_eq!(
        verdict("partition:leader>follower", "one-write", "--workload counter"),
        "invalid"
    );
}
