//! `partita check` tells late from lost, and judges a store of Jepsen or Maelstrom by what its workload promises.

use std::fs;
use std::path::Path;

use crate::folder::Folder;
use crate::scripts::{self, lacks};
use crate::support::{partita, printed, root};

/// Jepsen's lines for operations that follow each other and end ok. Each is a process, a function, and what follows `:value` in
/// its invocation and in its completion.
fn edn(operations: &[(u32, &str, &str, &str)]) -> String {
    let events = operations.iter().flat_map(|(process, f, argument, result)| {
        [("invoke", argument), ("ok", result)]
            .map(|(kind, value)| format!(":type :{kind}, :process {process}, :f :{f}, :value {value}"))
    });
    let lines = (1..)
        .zip(events)
        .map(|(ms, event)| format!("{{:time {ms}000000, {event}}}\n"));
    lines.collect()
}

/// A broadcast in which process 1 is late, and then ends with these messages. Process 0 reads after it.
fn broadcast(last: &str) -> String {
    edn(&[
        (0, "broadcast", "4", "4"),
        (1, "read", "nil", "[]"),
        (0, "broadcast", "5", "5"),
        (1, "read", "nil, :final? true", last),
        (0, "read", "nil, :final? true", "[5 4]"),
    ])
}

fn save(directory: &Path, files: &[(&str, &str)]) {
    fs::create_dir_all(directory).unwrap();
    for (name, text) in files {
        fs::write(directory.join(name), text).unwrap();
    }
}

#[track_caller]
fn expect(path: &Path, options: &[&str], code: i32, phrases: &[&str]) {
    let output = partita(&["check"]).arg(path).args(options).output().unwrap();
    let text = printed(&output);
    assert_eq!(output.status.code(), Some(code), "{text}");
    // In this order.
    phrases.iter().fold(&text[..], |rest, phrase| {
        rest.split_once(phrase)
            .unwrap_or_else(|| panic!("no `{phrase}` in its place in {text}"))
            .1
    });
}

const EVENTUAL: &[&str] = &["--consistency", "eventual"];

#[test]
fn late_is_not_lost() {
    let directory = Folder::new();
    let file = &directory.path().join("history.edn");
    fs::write(file, broadcast("[4 5]")).unwrap();
    expect(
        file,
        &[],
        1,
        &["Nothing was lost for good, and the final reads agree"],
    );
    expect(file, EVENTUAL, 0, &["2 elements stable"]);
    fs::write(file, broadcast("[4]")).unwrap();
    expect(
        file,
        &[],
        1,
        &[
            "lost for good: 1 element",
            "lost element: Client 0 added 5",
            "stale read: ",
        ],
    );
    expect(file, EVENTUAL, 1, &["final read of client 1"]);
}

#[test]
fn a_store_of_maelstrom_is_judged_by_its_workload() {
    let store = Folder::new();
    let test = &store.path().join("broadcast/20250102T030405.000Z");
    save(test, &[("history.edn", &broadcast("[4 5]"))]);
    expect(store.path(), &[], 0, &["the store's workload is broadcast"]);
    expect(test, &["--consistency", "linearizable"], 1, &["stale read"]);
    expect(test, &["--model", "grow-only-set"], 1, &["stale read"]);
    let log = "Running test:\n{:args []\n :concurrency 2\n :bin \"./node\"\n :nodes\n [\"n0\"\n  \"n1\"]\n :rate 5}\n";
    save(
        test,
        &[("jepsen.log", log), ("history.edn", &broadcast("[4 \"5\"]"))],
    );
    expect(
        test,
        &[],
        1,
        &["n0 acknowledged", "final read of n1", "That read has \"5\""],
    );

    let echo = &store.path().join("echo/20250102T030405.000Z");
    save(
        echo,
        &[(
            "history.edn",
            &edn(&[(0, "echo", "\"a\"", "{:type \"echo_ok\", :echo \"a\"}")]),
        )],
    );
    expect(echo, &[], 0, &["1 payload"]);

    let stale = edn(&[
        (0, "txn", "[[:w 1 1]]", "[[:w 1 1]]"),
        (1, "txn", "[[:r 1 nil]]", "[[:r 1 nil]]"),
        (1, "txn", "[[:r 1 nil]]", "[[:r 1 1]]"),
    ]);
    let txn = &store.path().join("txn-rw-register/20250102T030405.000Z");
    save(txn, &[("history.edn", &stale)]);
    expect(txn, &[], 1, &[]);
    save(
        txn,
        &[(
            "jepsen.log",
            "{:args []\n :consistency-models (:read-committed)\n :rate 5}\n",
        )],
    );
    expect(
        txn,
        &[],
        0,
        &["`rw-register-wfr`", "`read-committed` is that of the test"],
    );
    // Each overwrote what it had read from the other.
    let (first, second) = ("[[:r 1 2] [:w 1 1] [:w 2 1]]", "[[:w 1 2] [:r 2 1] [:w 2 2]]");
    let cycle = edn(&[(0, "txn", first, first), (1, "txn", second, second)]);
    let log = "{:args []\n :consistency-models (:read-uncommitted)}\n";
    save(txn, &[("history.edn", &cycle), ("jepsen.log", log)]);
    expect(txn, &[], 1, &["G0"]);
}

#[test]
fn a_store_of_jepsen_is_judged_by_its_checker() {
    let store = Folder::new();
    let test = store.path();
    let queue = |drained| {
        edn(&[
            (0, "enqueue", "1", "1"),
            (0, "enqueue", "2", "2"),
            (1, "dequeue", "nil", "2"),
            (1, "drain", "nil", drained),
        ])
    };
    let results = "{:valid? true, :lost #{}, :unexpected #{}, :duplicated #{}, :recovered #{}}";
    save(test, &[("history.edn", &queue("[1]")), ("results.edn", results)]);
    expect(test, &[], 0, &["the checker total-queue"]);
    save(test, &[("history.edn", &queue("[]"))]);
    expect(test, &[], 1, &["lost item"]);

    let set_full = |valid| {
        format!("{{:valid? {valid}, :stable-count 2, :stale-count 1, :lost-count 0, :never-read ()}}")
    };
    save(
        test,
        &[
            ("history.edn", &broadcast("[4 5]")),
            ("results.edn", &set_full(true)),
        ],
    );
    expect(test, &[], 0, &["the checker set-full"]);
    // That test asked for linearizability.
    save(test, &[("results.edn", &set_full(false))]);
    expect(test, &[], 1, &["stale read"]);
}

#[test]
fn a_check_that_saw_no_final_read_makes_no_pass() {
    if lacks("python3") {
        return;
    }
    let home = Folder::new();
    fs::copy(
        root().join("harness/tests/nodes/job_queue.py"),
        home.path().join("jobs.py"),
    )
    .unwrap();
    for (f, outcome, code, said) in [
        ("done", "ok", 0, "found nothing"),
        ("done", "info", 3, "not exercised"),
        ("finished", "ok", 3, "looked at no result"),
    ] {
        let events = [("job", "invoke"), ("job", "ok"), (f, "invoke"), (f, outcome)];
        let line =
            |(f, kind)| format!(r#"{{"process":0,"f":"{f}","type":"{kind}","key":"j1","value":["j1"]}}"#);
        fs::write(home.path().join("h.jsonl"), events.map(line).join("\n")).unwrap();
        scripts::expect(home.path(), "check h.jsonl --model jobs.py", code, said);
    }
    // It has no workload, so only the history shows what is missing.
    let script = "import partita\nclass C(partita.Check):\n def check(self, history, report): pass\npartita.serve(C())";
    fs::write(home.path().join("c.py"), script).unwrap();
    scripts::expect(home.path(), "check h.jsonl --model c.py", 0, "found nothing");
    let history = fs::read_to_string(home.path().join("h.jsonl")).unwrap();
    let unread = history.replace(r#""finished","type":"ok""#, r#""finished","type":"fail""#);
    fs::write(home.path().join("h.jsonl"), unread).unwrap();
    scripts::expect(home.path(), "check h.jsonl --model c.py", 3, "saw no final read");
}
