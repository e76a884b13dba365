//! `without_faults`, and what a run tells the checks of its history.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use partita_stored_run::evidence::{Evidence, Extent};
use serde_json::{Value, json};

use crate::folder::Folder;
use crate::support::{has_netns, lacks_python, partita, printed, skip_without, small_turn};

fn said(home: &Path, line: &str) -> (Option<i32>, String) {
    let output = partita(&Vec::from_iter(line.split(' ')))
        .current_dir(home)
        .output()
        .unwrap();
    (
        output.status.code(),
        Vec::from_iter(printed(&output).split_whitespace()).join(" "),
    )
}

/// The exit code of `check`. Each call is `[f, argument, result]` on the key `k`; the first ends at 5, the next at 15.
fn checked(model: &str, calls: &Value, evidence: &Value) -> Option<i32> {
    let (home, mut lines) = (Folder::new(), String::new());
    for (at, call) in calls.as_array().unwrap().iter().enumerate() {
        for (time, kind, value) in [(10 * at, "invoke", &call[1]), (10 * at + 5, "ok", &call[2])] {
            let event =
                json!({"time": time, "process": 0, "type": kind, "f": call[0], "key": "k", "value": value});
            lines += &format!("{event}\n");
        }
    }
    let script =
        "from partita import *\nserve(Promises('shop', AtLeastOnce('do', 'list'), AtMostOnce('do', 'list')))";
    for (name, text) in [("history.jsonl", &*lines), ("plan.toml", ""), ("once.py", script)] {
        fs::write(home.path().join(name), text).unwrap();
    }
    let evidence = Evidence {
        extent: Extent::Results,
        ..serde_json::from_value(evidence.clone()).unwrap()
    };
    evidence.write(home.path()).unwrap();
    said(home.path(), &format!("check history.jsonl --model {model}")).0
}

fn killed_at(time: u64) -> Value {
    json!({"unpromised_kill": {"node": "n1", "time": time}})
}

#[test]
fn only_a_violation_from_before_an_unpromised_kill_counts() {
    let stale = json!([
        ["write", 1, 1],
        ["write", 2, 2],
        ["read", null, 1],
        ["read", null, null]
    ]);
    assert_eq!(checked("register", &stale, &killed_at(27)), Some(1));
    assert_eq!(checked("register", &stale, &killed_at(22)), Some(2));
    // The read before the kill may lag.
    for (model, calls) in [
        (
            "eventual-set",
            json!([
                ["add", 1, 1],
                ["add", 2, 2],
                ["read", null, [1]],
                ["read", null, [1]]
            ]),
        ),
        (
            "eventual-counter",
            json!([["add", 1, 1], ["add", 2, 2], ["read", null, 1], ["read", null, 1]]),
        ),
        (
            "eventual-queue",
            json!([
                ["enqueue", 1, 1],
                ["enqueue", 2, 2],
                ["dequeue", null, null],
                ["dequeue", null, null]
            ]),
        ),
    ] {
        assert_eq!(checked(model, &calls, &json!({})), Some(1), "{model}");
        assert_eq!(checked(model, &calls, &killed_at(27)), Some(2), "{model}");
    }
}

#[test]
fn a_script_is_judged_with_the_runs_prefix_and_kill() {
    if lacks_python() {
        return;
    }
    let listed =
        |first: Value, last: Value| json!([["do", 1, 1], ["list", null, first], ["list", null, last]]);
    let calls = listed(json!([]), json!(["a-k"]));
    assert_eq!(checked("once.py", &calls, &json!({"key_prefix": "a-"})), Some(0));
    assert_eq!(checked("once.py", &calls, &json!({"key_prefix": "b-"})), Some(1));
    assert_eq!(checked("once.py", &calls, &killed_at(17)), Some(2));
    assert_eq!(
        checked("once.py", &listed(json!(["k", "k"]), json!([])), &killed_at(17)),
        Some(1)
    );
}

/// A server that ignores SIGTERM, and keeps its registers in memory.
const DEAF: &str = r#"
import signal, socket, sys
signal.signal(signal.SIGTERM, signal.SIG_IGN)
values, listener = {}, socket.create_server((sys.argv[1], int(sys.argv[2])))
while True:
    with listener.accept()[0] as client:
        if words := client.recv(4096).split():
            key, *new = words[1].split(b"=")
            values.update({key: it for it in new})
            client.sendall(b"HTTP/1.0 200 OK\r\n\r\n" + values.get(key, b"null"))
"#;

#[test]
#[ignore = "second tier: the first has this rule on stored data"]
fn a_run_and_its_check_blame_nobody_for_a_kill_at_a_slow_stop() {
    if lacks_python()
        || skip_without(
            "namespaces on x86-64",
            cfg!(target_arch = "x86_64") && has_netns(),
        )
    {
        return;
    }
    let definition = "node.command = 'python3 -BS deaf.py {host} {port}'\nregister = { read.get = '/{key}', write.put = '/{key}={value}' }";
    for (without, code) in [("kill", 2), ("pause", 1)] {
        let (home, _turn) = (Folder::new(), small_turn());
        for (name, text) in [
            ("deaf.py", DEAF),
            (
                "deaf.toml",
                &format!("{definition}\nrun.without_faults = ['{without}']"),
            ),
            (
                "stop.toml",
                "[[schedule]]\nfaults = ['stop:n1']\nat_ms = 1000\nfor_ms = 100",
            ),
        ] {
            fs::write(home.path().join(name), text).unwrap();
        }
        let run = "run deaf.toml --virtual-time --seed 1 --nodes 1 --rate 10 --time-limit 3s --schedule stop.toml --runs-dir runs";
        for line in [run, "check runs/latest"] {
            let (ended, said) = said(home.path(), line);
            assert_eq!(
                (ended, said.contains("Partita killed it at 21.")),
                (Some(code), code == 2),
                "{said}"
            );
        }
    }
}

#[test]
fn sets_spare_only_the_faults_and_roles_that_are_named() {
    // The nodes end at once, but the plan is written.
    let planned = |without: &str| {
        let home = Folder::new();
        let definition =
            "node.command = 'false'\nclient.command = 'false'\nrole.api.nodes = 1\nrole.worker.nodes = 1";
        fs::write(
            home.path().join("app.toml"),
            format!("{definition}\nrun.without_faults = ['{without}']"),
        )
        .unwrap();
        let (_, said) = said(
            home.path(),
            "run app.toml --nemesis hard --seed 1 --nemesis-interval 1s --time-limit 10m --runs-dir runs",
        );
        let Ok(plan) = fs::read_to_string(home.path().join("runs/latest/plan.toml")) else {
            return said;
        };
        let plan: Value = toml::from_str(&plan).unwrap();
        let hit = plan["faults"].as_array().unwrap().iter().filter_map(|it| {
            let name = it["fault"]
                .as_str()
                .filter(|it| ["kill", "pause", "restart-storm"].contains(it))?;
            Some(name.to_owned() + it["shape"].as_str()?.trim_start_matches(|c| c != '@'))
        });
        Vec::from_iter(BTreeSet::from_iter(hit)).join(" ")
    };
    assert_eq!(planned("kill"), "pause");
    assert_eq!(planned("crashes"), "pause");
    assert_eq!(planned("crashes@worker"), "kill@api pause restart-storm@api");
    assert!(planned("kill@wroker").contains("unknown role `wroker`"));
    assert!(planned("partition@api").contains("both of their ends"));
}
