//! The workload `sql`: its verdicts, `check`, plans, groups and marks.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::folder::Folder;
use crate::support::{json, partita, printed, small_turn};

/// Each reads the row that the other deletes.
const WRITE_SKEW: &str = r#"
format = 1
seed = 1
target = "postgres"
workload = "sql"
isolation = "repeatable-read"
consistency = "serializable"
operation_timeout_ms = 60000
[sql_life]
schema = ["CREATE TABLE {t1} (k int PRIMARY KEY)"]
rows = [["1", "2"]]
steps = [
    [0, "begin", "BEGIN", ""],
    [0, "read", "SELECT * FROM {t1} WHERE k = 1", "select"],
    [1, "begin", "BEGIN", ""],
    [1, "read", "SELECT * FROM {t1} WHERE k = 2", "select"],
    [0, "write", "DELETE FROM {t1} WHERE k = 2", "delete"],
    [1, "write", "DELETE FROM {t1} WHERE k = 1", "delete"],
    [0, "commit", "COMMIT", ""],
    [1, "commit", "COMMIT", ""],
]
"#;

fn told(home: &Path, code: i32, line: &str) -> Value {
    let output = partita(&Vec::from_iter(line.split(' ')))
        .arg("--json")
        .current_dir(home)
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(code), "{line}: {}", printed(&output));
    json(&output)
}

/// A folder with the sample for SQLite.
fn with_sample() -> Folder {
    let home = Folder::new();
    for name in ["definition.toml", "client.py", "server.py"] {
        let sample = crate::support::root().join("harness/templates/sql");
        fs::copy(sample.join(name), home.path().join(name)).unwrap();
    }
    home
}

#[test]
fn write_skew_fails_as_serializable_and_passes_as_snapshot_isolation() {
    if !crate::postgres::can_be_tested() {
        return;
    }
    let (_turn, folder) = (small_turn(), Folder::new());
    let home = folder.path();
    fs::write(home.join("plan.toml"), WRITE_SKEW).unwrap();
    let run = told(home, 1, "run --plan plan.toml");
    assert_eq!(run["anomalies"][0]["name"], "write-skew");
    let read = |name| fs::read_to_string(home.join("runs/latest").join(name)).unwrap();
    assert!(read("report.html").contains("DELETE FROM t1 WHERE k = 1;"));
    crate::formats::assert_documented(
        "findings.json",
        &serde_json::from_str(&read("findings.json")).unwrap(),
    );
    let plan: toml::Value = toml::from_str(&read("plan.toml")).unwrap();
    crate::formats::assert_documented("plan.toml", &serde_json::to_value(plan).unwrap());

    // Away from its run, the history alone names the model and the level.
    fs::copy(home.join("runs/latest/history.jsonl.gz"), home.join("alone.gz")).unwrap();
    fs::remove_file(home.join("plan.toml")).unwrap();
    assert_eq!(told(home, 1, "check alone.gz")["reason"], run["reason"]);
    told(home, 0, "check alone.gz --consistency snapshot-isolation");
    told(home, 254, "check alone.gz --consistency read-committed");
}

#[test]
fn drawn_lives_pass_on_sqlite_also_with_a_crash() {
    let (_turn, folder) = (small_turn(), with_sample());
    let home = folder.path();
    fs::write(
        home.join("forms.toml"),
        "reads.odd = 'SELECT no such thing FROM {t}'",
    )
    .unwrap();
    let run = told(
        home,
        0,
        "run definition.toml --forms forms.toml --time-limit 1s --min-ok 1 --seed 1",
    );
    assert_eq!(run["faults"]["kill"]["took"], 1, "{run}");
    assert!(run["reason"].as_str().unwrap().contains("odd"), "{run}");
    assert_eq!(told(home, 0, "check runs/latest")["reason"], run["reason"]);

    let serial = r#"{"process":0,"type":"invoke","f":"tally"}
{"process":0,"type":"ok","f":"tally","value":{"level":"serializable","valid":50}}"#;
    fs::write(home.join("serial.jsonl"), serial).unwrap();
    told(home, 3, "check serial.jsonl");
    for (unjudged, code) in [(50, 0), (51, 3)] {
        let counts = format!(r#"50,"overlapping":50,"not_judged":{{"interrupted":{unjudged}}}"#);
        fs::write(home.join("some.jsonl"), serial.replace("50", &counts)).unwrap();
        told(home, code, "check some.jsonl");
    }
}

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn a_hunt_prints_a_script_and_goes_past_marked_forms() {
    let (_turn, folder) = (small_turn(), with_sample());
    let home = folder.path();
    // This database commits each statement at once.
    let server = fs::read_to_string(home.join("server.py")).unwrap();
    let ignoring = "cursor = connection.execute('' if statement.startswith(('BEGIN', 'COMMIT', 'ROLLBACK', 'SAVEPOINT')) else statement)";
    fs::write(
        home.join("server.py"),
        server.replace("cursor = connection.execute(statement)", ignoring),
    )
    .unwrap();
    let hunt = "hunt definition.toml --nemesis none --jobs 1 --seed 1";
    let group = &told(home, 1, hunt)["groups"][0];
    crate::pages::browse(group["report"].as_str().unwrap().as_ref());
    assert!(
        group["cases"][0]["steps"].to_string().contains("Terminal A"),
        "{group}"
    );
    told(
        home,
        1,
        group["command"].as_str().unwrap().split_once(' ').unwrap().1,
    );

    fs::write(
        home.join("definition.known.toml"),
        group["mark"].as_str().unwrap(),
    )
    .unwrap();
    let groups = &told(home, 1, hunt)["groups"];
    assert_eq!(
        [&groups[0]["status"], &groups[1]["status"]],
        ["new", "known"],
        "{groups}"
    );
    assert_eq!(groups[1]["cases"][0]["needs"], group["cases"][0]["needs"]);

    // No suppression excuses that the database ignores a rollback even with one session.
    let all = "[[known]]\nanomalies = ['dirty-read']\nobject = 'sql'\nneeds = ['form.*']\n";
    fs::write(
        home.join("definition.known.toml"),
        format!("{all}{all}unrepeated = true"),
    )
    .unwrap();
    let ended = told(home, 3, &format!("{hunt} --time-budget 2s --min-ok 1"));
    let groups = ended["groups"].as_array().unwrap();
    let unexplained = ended["unexplained"][0]["reason"].as_str().unwrap();
    assert!(
        groups.iter().all(|it| it["status"] == "known") && unexplained.contains("even with one session"),
        "{ended}"
    );
}

#[test]
fn what_cannot_be_judged_is_refused() {
    let home = Folder::new();
    for (line, why) in [
        (
            "mariadb --isolation repeatable-read",
            "add --consistency serializable",
        ),
        ("galera --isolation serializable", "on several nodes"),
        (
            "postgres --consistency strict-serializable",
            "choose serializable or",
        ),
        ("postgres --nemesis pause", "has no fault `pause`"),
        ("galera --nemesis kill", "single node"),
        ("postgres --forms missing.toml", "missing.toml"),
        ("raft", "needs SQL sessions"),
    ] {
        let error = told(home.path(), 254, &format!("run --workload sql {line}")).to_string();
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn a_database_that_drops_updates_or_nulls_does_not_pass() {
    for (statement, shown) in [
        (
            "statement + ' AND 0' * statement.startswith('UPDATE')",
            "UPDATE t SET v = 3",
        ),
        ("statement.replace(', NULL', ', 0')", "3, 3, 0, 3"),
    ] {
        let (_turn, folder) = (small_turn(), with_sample());
        let server = folder.path().join("server.py");
        let wrong = format!("cursor = connection.execute({statement})");
        fs::write(
            &server,
            fs::read_to_string(&server)
                .unwrap()
                .replace("cursor = connection.execute(statement)", &wrong),
        )
        .unwrap();
        let line = [
            "run",
            "definition.toml",
            "--nemesis=none",
            "--time-limit=1s",
            "--json",
        ];
        let output = partita(&line).current_dir(&folder).output().unwrap();
        assert!(
            !output.status.success() && printed(&output).contains(shown),
            "{}",
            printed(&output)
        );
    }
}
