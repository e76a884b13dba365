//! What `--json` prints, as a script would read it: with types of its own, and one type for each member.

use std::collections::BTreeMap;
use std::path::Path;

use serde::Deserialize;

use crate::folder::Folder;
use crate::formats::assert_documented;
use crate::support::{json, partita, printed};

/// What a script looks at first, whatever the command.
#[derive(Deserialize)]
struct Printed {
    verdict: String,
    exit_code: i32,
    reason: String,
    error: Option<String>,
}

#[derive(Deserialize)]
struct Checked {
    files: Vec<File>,
}

#[derive(Deserialize)]
struct File {
    analysis: Analysis,
}

#[derive(Deserialize)]
struct Analysis {
    anomalies: Vec<Anomaly>,
}

#[derive(Deserialize)]
struct Anomaly {
    operations: Vec<usize>,
    culprit: usize,
    involved: Vec<Operation>,
    severity: Severity,
}

#[derive(Deserialize)]
struct Operation {
    operation: usize,
    process: u64,
    node: Option<String>,
    f: String,
    key: Option<String>,
    argument: Option<i64>,
    result: Option<i64>,
    outcome: String,
    invoked_ns: u64,
    completed_ns: Option<u64>,
}

#[derive(Deserialize)]
struct Severity {
    levels: Vec<Level>,
}

#[derive(Deserialize)]
struct Level {
    consistency: String,
    held: String,
    operations: Vec<usize>,
    why: String,
}

#[derive(Deserialize)]
struct Simulated {
    report: String,
    run_dir: String,
}

#[test]
fn errors_are_one_json_object_too() {
    let home = Folder::new();
    let torn = home.path().join("torn.jsonl");
    std::fs::write(&torn, "{\"process\":\n").unwrap();
    let torn = torn.to_str().unwrap();
    for (words, part) in [
        (&["run", "no-such-target"][..], "no-such-target"),
        (&["run", "--rate", "many"], "many"),
        (&["check", "/no/such/file"], "/no/such/file"),
        (&["check", torn], "torn.jsonl"),
        (&["check"], "<FILES>"),
        (&["simulate", "no-such-protocol"], "no-such-protocol"),
        (&["simulate", "paxos", "--workload", "register"], "agreement"),
        (&["simulate", "raft", "--seedz", "3"], "--seedz"),
        (&["replay", "/no/such/run"], "/no/such/run"),
        (&["shrink", "/no/such/run"], "/no/such/run"),
        (&["matrix", "/no/such/file.toml"], "/no/such/file.toml"),
        (&["compare", "/no/such/run", "/no/such/run"], "/no/such/run"),
        (&["calibrate", "--defect", "no-such-defect"], "no-such-defect"),
        (&["list", "no-such-things"], "no-such-things"),
        (&["doctor", "--no-such-option"], "--no-such-option"),
    ] {
        let output = partita(words).arg("--json").output().unwrap();
        let object = json(&output);
        assert_documented("an error", &object);
        let object: Printed = serde_json::from_value(object).unwrap();
        assert_eq!(object.verdict, "usage-error", "{words:?}");
        assert_eq!(
            (output.status.code(), object.exit_code),
            (Some(254), 254),
            "{words:?}"
        );
        assert!(object.reason.contains(part), "{words:?}: {}", object.reason);
        assert_eq!(object.error.as_ref(), Some(&object.reason));
        let for_people = String::from_utf8_lossy(&output.stderr);
        assert!(
            for_people.contains("error: ") && for_people.contains(part),
            "{for_people}"
        );
        // Without it nothing is on standard output.
        assert!(partita(words).output().unwrap().stdout.is_empty(), "{words:?}");
    }
}

#[test]
fn a_violation_is_reported_without_its_history() {
    let home = Folder::new();
    let file = home.path().join("stale.jsonl");
    let lines = [
        r#"{"time":1000,"process":0,"type":"invoke","f":"write","key":"x","value":1,"node":"n1"}"#,
        r#"{"time":2000,"process":0,"type":"ok","f":"write","key":"x","value":1,"node":"n1"}"#,
        r#"{"time":3000,"process":0,"type":"invoke","f":"write","key":"x","value":2,"node":"n1"}"#,
        r#"{"time":4000,"process":0,"type":"ok","f":"write","key":"x","value":2,"node":"n1"}"#,
        r#"{"time":5000,"process":7,"type":"invoke","f":"read","key":"x","value":null,"node":"n3"}"#,
        r#"{"time":6000,"process":7,"type":"ok","f":"read","key":"x","value":1,"node":"n3"}"#,
    ];
    std::fs::write(&file, lines.join("\n") + "\n").unwrap();
    let output = partita(&["check", "--json"]).arg(&file).output().unwrap();
    let object = json(&output);
    let told: Printed = serde_json::from_value(object.clone()).unwrap();
    assert_eq!(
        (told.verdict.as_str(), told.exit_code, told.error),
        ("invalid", 1, None)
    );
    assert!(told.reason.contains("stale read"), "{}", told.reason);
    let checked: Checked = serde_json::from_value(object).unwrap();
    let anomaly = &checked.files[0].analysis.anomalies[0];
    let involved: BTreeMap<usize, &Operation> =
        anomaly.involved.iter().map(|it| (it.operation, it)).collect();
    assert!(anomaly.operations.iter().all(|id| involved.contains_key(id)));
    let culprit = involved[&anomaly.culprit];
    let who = (culprit.process, culprit.node.as_deref(), culprit.key.as_deref());
    assert_eq!(who, (7, Some("n3"), Some("x")));
    let what = (
        culprit.f.as_str(),
        culprit.argument,
        culprit.result,
        culprit.outcome.as_str(),
    );
    assert_eq!(what, ("read", None, Some(1), "ok"));
    assert_eq!((culprit.invoked_ns, culprit.completed_ns), (5000, Some(6000)));
    let writes: Vec<_> = anomaly.involved.iter().filter_map(|it| it.argument).collect();
    assert!(writes.contains(&2), "who had overwritten it: {writes:?}");
    let level = |held: &str| anomaly.severity.levels.iter().find(|level| level.held == held);
    let broken = level("no").expect("it is not regular either");
    assert!(!broken.operations.is_empty() && !broken.why.is_empty() && !broken.consistency.is_empty());
    assert!(level("yes").is_some_and(|level| level.operations.is_empty()));
}

#[test]
fn the_report_of_a_simulated_run_is_named_and_found() {
    let home = Folder::new();
    let run = home.path().join("found");
    let run = run.to_str().unwrap();
    let words = [
        "simulate",
        "raft",
        "--defect",
        "stale-reads",
        "--seeds",
        "60",
        "--report",
        run,
    ];
    let output = partita(&words).arg("--json").output().unwrap();
    assert_eq!(output.status.code(), Some(1), "{}", printed(&output));
    assert_documented("partita simulate --json", &json(&output));
    let simulated: Simulated = serde_json::from_value(json(&output)).unwrap();
    assert_eq!(
        Path::new(&simulated.report),
        Path::new(&simulated.run_dir).join("report.html")
    );
    let read = |name: &str| std::fs::read_to_string(Path::new(run).join(name)).unwrap();
    let verdict: serde_json::Value = serde_json::from_str(&read("verdict.json")).unwrap();
    assert_documented("verdict.json", &verdict);
    assert!(
        verdict["operations"]["read"]["ok"].as_u64() > Some(10),
        "{verdict}"
    );
    assert_ne!(verdict["checks"][0]["anomalies"], serde_json::json!([]));
    assert!(read("junit.xml").contains(&simulated.report));
    let again = partita(&["report", run]).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&again.stdout).trim(), simulated.report);
    // Its scenario repeats the run. A directory that is not empty is rejected before anything runs.
    let scenario = format!("{run}/scenario.json");
    let again = partita(&["simulate", "raft", "--scenario", &scenario])
        .output()
        .unwrap();
    assert_eq!(again.status.code(), Some(1), "{}", printed(&again));
    let many = ["simulate", "raft", "--seeds", "1000000000", "--report", run];
    let refused = partita(&many).output().unwrap();
    assert_eq!(refused.status.code(), Some(254), "{}", printed(&refused));
    assert!(
        printed(&refused).contains("is not empty"),
        "{}",
        printed(&refused)
    );
}
