//! Histories of transactions: which isolation level they keep to.

use std::path::Path;
use std::process::Output;

use crate::folder::Folder;
use crate::formats::assert_documented;
use crate::support::{json, partita, printed};

/// Jepsen's form. The last transaction but one misses what had ended before it began.
const STALE: &str = "\
{:process 0, :type :invoke, :f :txn, :value [[:append :x 1] [:r :y nil]], :time 1000000}
{:process 0, :type :ok, :f :txn, :value [[:append :x 1] [:r :y nil]], :time 4000000}
{:process 1, :type :invoke, :f :txn, :value [[:append :x 2] [:append :y 1]], :time 5000000}
{:process 1, :type :ok, :f :txn, :value [[:append :x 2] [:append :y 1]], :time 9000000}
{:process 2, :type :invoke, :f :txn, :value [[:r :x nil] [:r :y nil]], :time 12000000}
{:process 2, :type :ok, :f :txn, :value [[:r :x [1]] [:r :y []]], :time 15000000}
{:process 2, :type :invoke, :f :txn, :value [[:r :x nil] [:r :y nil]], :time 22000000}
{:process 2, :type :ok, :f :txn, :value [[:r :x [1 2]] [:r :y [1]]], :time 25000000}
";

fn check(directory: &Path, history: &str, options: &[&str]) -> Output {
    let file = directory.join("txns.edn");
    std::fs::write(&file, history).unwrap();
    partita(&["check"]).arg(&file).args(options).output().unwrap()
}

#[test]
fn the_level_that_is_named_decides_and_all_are_reported() {
    let home = Folder::new();
    // Elle's own histories name no function.
    for history in [STALE.to_owned(), STALE.replace(":f :txn, ", "")] {
        let strict = check(home.path(), &history, &["--json"]);
        assert_eq!(strict.status.code(), Some(1), "{}", printed(&strict));
        let strict = json(&strict);
        assert_documented("partita check --json", &strict);
        let text = strict.to_string();
        assert!(
            text.contains("G-single-realtime") && text.contains("strong-session-serializable"),
            "{text}"
        );
    }
    let weaker = check(home.path(), STALE, &["--consistency", "serializable"]);
    assert_eq!(weaker.status.code(), Some(0), "{}", printed(&weaker));
    assert!(
        printed(&weaker).contains("G-single-realtime, which serializable allows: Stale read: "),
        "{}",
        printed(&weaker)
    );
}

#[test]
fn errors_come_with_a_remedy() {
    let home = Folder::new();
    let cases: [(String, &[&str], &str); 5] = [
        (
            STALE.to_owned(),
            &["--consistency", "serialisable"],
            "did you mean `serializable`?",
        ),
        (
            STALE.to_owned(),
            &["--model", "register"],
            "`--model list-append` fits this history",
        ),
        (
            STALE.replace(":append :y", ":w :y"),
            &[],
            "not both in one history",
        ),
        (STALE.replace(":append :x 2", ":append :x 1"), &[], "event 2"),
        (
            "{:process 0, :type :invoke, :f :read}\n{:process 0, :type :ok, :f :read, :value 1}\n".to_owned(),
            &["--consistency", "serializable"],
            "--consistency serializable is for transactions",
        ),
    ];
    for (history, options, expected) in cases {
        let refused = check(home.path(), &history, options);
        assert_eq!(refused.status.code(), Some(254), "{}", printed(&refused));
        assert!(
            printed(&refused).contains(expected),
            "expected {expected:?} in {}",
            printed(&refused)
        );
    }
    let run = partita(&[
        "run",
        "raft",
        "--workload",
        "register",
        "--consistency",
        "serializable",
    ]);
    let run = { run }.output().unwrap();
    assert_eq!(run.status.code(), Some(254), "{}", printed(&run));
    assert!(
        printed(&run).contains("leave out --consistency"),
        "{}",
        printed(&run)
    );
}

#[test]
fn a_shrunk_history_shows_the_same_anomaly() {
    let home = Folder::new();
    let file = home.path().join("txns.edn");
    std::fs::write(&file, STALE).unwrap();
    let out = home.path().join("small.jsonl");
    let shrunk = partita(&["shrink", "--json", "--out"])
        .arg(&out)
        .arg(&file)
        .output()
        .unwrap();
    assert_eq!(shrunk.status.code(), Some(1), "{}", printed(&shrunk));
    let small = json(&shrunk);
    assert_eq!(
        (&small["operations"], &small["anomaly"]),
        (&2.into(), &"G-single-realtime".into()),
        "{small}"
    );
    let checked = partita(&["check"]).arg(&out).output().unwrap();
    assert!(
        printed(&checked).contains("G-single-realtime"),
        "{}",
        printed(&checked)
    );
}

#[test]
fn the_page_has_the_levels_and_users_text_stays_text() {
    let home = Folder::new();
    let page = home.path().join("page.html");
    let history = STALE.replace(":x", "\"<b>x</b>\"");
    let checked = check(home.path(), &history, &["--html", &page.display().to_string()]);
    assert_eq!(checked.status.code(), Some(1), "{}", printed(&checked));
    let page = std::fs::read_to_string(page).unwrap();
    assert!(page.contains(r#""asked":"strict-serializable""#) && !page.contains("<b>x"));
}

#[test]
fn a_run_is_judged_again_as_it_was_unless_the_command_says_otherwise() {
    let run = Folder::new();
    let plan = "workload = \"txn-append\"\nconsistency = \"serializable\"\nisolation = \"repeatable-read\"\n";
    for (name, text) in [
        ("history.edn", STALE),
        ("plan.toml", plan),
        ("verdict.json", "{}"),
    ] {
        std::fs::write(run.path().join(name), text).unwrap();
    }
    let checked = |options: &[&str]| {
        let output = partita(&["check"]).arg(run.path()).args(options).output();
        let output = output.unwrap();
        (output.status.code(), printed(&output))
    };
    let (code, text) = checked(&[]);
    assert_eq!(code, Some(0), "{text}");
    let note = "the model `list-append` and the level `serializable` are those of the run";
    assert!(
        text.contains(note) && text.contains("for `repeatable-read`"),
        "{text}"
    );
    let (code, text) = checked(&["--consistency", "strict-serializable"]);
    assert_eq!(code, Some(1), "{text}");
}

#[test]
fn causal_consistency_with_sessions_is_checked_shrunk_and_replaced_by_another_level() {
    let run = Folder::new();
    // The last client reads 2, and then the older 1.
    let steps = [
        (0, ":w :x 1"),
        (0, ":w :x 2"),
        (2, ":w :y 1"),
        (1, ":r :x 2"),
        (1, ":r :x 1"),
    ];
    let events = steps.map(|(process, step)| {
        ["invoke", "ok"]
            .map(|kind| format!("{{:process {process} :type :{kind} :f :txn :value [[{step}]]}}\n"))
            .concat()
    });
    let plan = "workload = \"txn-register\"\nconsistency = \"strong-session-causal\"\n";
    for (name, text) in [
        ("history.edn", events.concat().as_str()),
        ("plan.toml", plan),
        ("verdict.json", "{}"),
    ] {
        std::fs::write(run.path().join(name), text).unwrap();
    }
    for (command, code, expected) in [
        (
            "check .",
            1,
            "do not keep to strong-session-causal (G-single-process",
        ),
        (
            "check . --consistency causal",
            0,
            "All 5 transactions keep to causal",
        ),
        (
            "check history.edn --consistency strong-session-causal --html page",
            1,
            "How T4 depends on T1",
        ),
        (
            "shrink history.edn --consistency strong-session-causal",
            1,
            "smaller: 4 of 5 operations",
        ),
    ] {
        let words: Vec<&str> = command.split(' ').collect();
        let output = partita(&words).current_dir(run.path()).output().unwrap();
        let text = printed(&output).split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(
            output.status.code() == Some(code) && text.contains(expected),
            "{command}: {text}"
        );
    }
}
