//! `--consistency` for single objects, in `check`, `verify`, `shrink` and `run`.

use std::collections::BTreeSet;
use std::path::Path;

use crate::folder::Folder;
use crate::longer_runs::run_for;
use crate::support::{json, partita, printed, root, small_turn};

/// A second client misses an addition, and has it in the end.
const LATE: &str = r#"{"process":1,"type":"invoke","f":"add","value":7}
{"process":1,"type":"ok","f":"add","value":7}
{"process":2,"type":"invoke","f":"read"}
{"process":2,"type":"ok","f":"read","value":[]}
{"process":2,"type":"invoke","f":"read"}
{"process":2,"type":"ok","f":"read","value":[7]}
"#;

fn expect(home: &Path, command: &str, code: i32, text: &str) {
    let words: Vec<&str> = command.split(' ').collect();
    let output = partita(&words).current_dir(home).output().unwrap();
    let said = printed(&output).split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(
        output.status.code() == Some(code) && said.contains(text),
        "{command}: {}: {said}",
        output.status
    );
}

#[test]
fn each_level_has_its_own_verdict_and_proof() {
    let home = Folder::new();
    let home = home.path();
    std::fs::write(home.join("late"), LATE).unwrap();
    std::fs::write(home.join("own"), LATE.replace("\"process\":2", "\"process\":1")).unwrap();
    expect(
        home,
        "check late --consistency linearizable",
        1,
        "not linearizable",
    );
    expect(
        home,
        "check late --model eventual-set --consistency linearizable",
        1,
        "not linearizable",
    );
    expect(
        home,
        "check late --consistency sequential --witness w",
        0,
        "is sequentially consistent",
    );
    expect(
        home,
        "verify late w --consistency sequential",
        0,
        "orders 3 operations",
    );
    expect(home, "verify late w", 1, "the witness is wrong");
    expect(
        home,
        "check own --consistency sequential",
        1,
        "is not sequentially consistent",
    );
    expect(
        home,
        "shrink own --consistency sequential --out small",
        1,
        "--model sequential-",
    );
    expect(home, "check small --model sequential-set", 1, "(2 operations)");
    expect(home, "check own --consistency eventual", 0, "Nothing was lost");
}

#[test]
fn a_level_that_does_not_fit_is_refused_with_those_that_do() {
    let home = Folder::new();
    for (options, text) in [
        (
            "lock --consistency eventual",
            "choose one of linearizable, sequential",
        ),
        ("txn-append --consistency sequential", "name an isolation level"),
        (
            "set --consistency serializable",
            "choose one of linearizable, sequential, eventual",
        ),
        ("set --consistency eventaul", "did you mean `eventual`"),
    ] {
        expect(home.path(), &format!("run --workload {options}"), 254, text);
    }
}

#[test]
fn final_reads_ask_every_node_even_with_one_client() {
    let _turn = small_turn();
    let home = Folder::new();
    let node = root().join("harness/examples/maelstrom/g_set.py");
    let options = "--workload g-set --nodes 3 --concurrency 1 --nemesis none --time-limit 1s --min-ok 1";
    let words = ["maelstrom", "--binary", node.to_str().unwrap()]
        .into_iter()
        .chain(options.split(' '));
    let output = run_for(0, home.path(), &words.collect::<Vec<_>>());
    let reason = json(&output)["reason"].as_str().unwrap().to_owned();
    assert!(
        output.status.success() && reason.starts_with("eventually consistent: "),
        "{}",
        printed(&output)
    );
    let directory = home.path().join("latest");
    let run = partita_stored_run::load(&directory).unwrap();
    let asked: BTreeSet<_> = run.history.operations().filter_map(|it| it.node).collect();
    assert_eq!(asked.len(), 3);
    assert!(partita_reports::html(&run).contains(r#""propagation":{"#));
    expect(
        home.path(),
        "check latest",
        0,
        "the model `eventual-set` is that of the run",
    );
}

/// A node of a set that tells nobody. With an argument, n2 refuses all reads.
const LONER: &str = r#"import json, sys
elements = []
for line in sys.stdin:
    message = json.loads(line)
    body, me = message["body"], message["dest"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    elements += [body["element"]] if body["type"] == "add" else []
    if body["type"] == "read":
        reply["value"] = list(set(elements))
        if me == "n2" and sys.argv[1:]:
            reply = {**reply, "type": "error", "code": 11}
    print(json.dumps({"src": me, "dest": message["src"], "body": reply}), flush=True)
"#;

#[test]
#[ignore = "second tier: waits twice for convergence"]
fn nothing_is_called_lost_while_a_node_does_not_answer() {
    let _turn = small_turn();
    let home = Folder::new();
    let node = home.path().join("loner.py");
    std::fs::write(&node, LONER).unwrap();
    let options = "--workload g-set --nodes 2 --concurrency 2 --nemesis none --time-limit 1s --min-ok 1";
    for (more, code, text) in [
        (None, 1, "is not eventually consistent"),
        (
            Some("--node-arg=mute"),
            3,
            "can't be distinguished, because n2 answered no final read",
        ),
    ] {
        let words = [
            "maelstrom",
            "--binary",
            "python3",
            "--node-arg",
            node.to_str().unwrap(),
        ];
        let words = words.into_iter().chain(more).chain(options.split(' '));
        let output = run_for(code, home.path(), &words.collect::<Vec<_>>());
        let is_told = json(&output)["reason"].as_str().unwrap().contains(text);
        assert!(
            output.status.code() == Some(code) && is_told,
            "{}",
            printed(&output)
        );
    }
}

/// A node of registers that keeps only the first value of each on its disk.
const FORGETFUL: &str = r#"import json, os, sys
values = dict(map(json.loads, open("first"))) if os.path.exists("first") else {}
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "write":
        if body["key"] not in values:
            with open("first", "a") as first:
                print(json.dumps([body["key"], body["value"]]), file=first)
        values[body["key"]] = body["value"]
    elif body["type"] == "read":
        reply["value"] = values.get(body["key"])
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
"#;

#[test]
#[ignore = "second tier: waits for convergence"]
fn under_sequential_the_recovery_does_not_overwrite_a_rollback() {
    let _turn = small_turn();
    let home = Folder::new();
    std::fs::write(home.path().join("node.py"), FORGETFUL).unwrap();
    let schedule = "schedule = [{ faults = ['kill:n1'], at_ms = 3000, for_ms = 9000 }]";
    std::fs::write(home.path().join("kill.toml"), schedule).unwrap();
    let command = format!(
        "run maelstrom --binary python3 --node-arg {}/node.py --workload plain-register --consistency sequential --nodes 1 \
         --schedule kill.toml --time-limit 6s --json",
        home.path().display()
    );
    expect(home.path(), &command, 1, "an acknowledged write is gone");
}
