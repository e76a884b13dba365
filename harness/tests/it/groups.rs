//! Hunts and nights that go on past known bugs.

use std::fs;
use std::path::Path;

use serde_json::{Value, json as object};

use crate::folder::Folder;
use crate::formats::assert_documented;
use crate::storage_engines::store;
use crate::support::{json, partita, printed, turn, until};

const LIVES: &str = "--time-limit 2s --rate 100 --variable cache=1 --operation-timeout 60s";

fn result(home: &Path, command: &str) -> Value {
    let mut command = partita(&Vec::from_iter(command.split_whitespace().chain(["--json"])));
    json(&command.current_dir(home).output().unwrap())
}

/// The needs of the groups that have this status.
fn needs(groups: &Value, status: &str) -> Value {
    let groups = groups
        .as_array()
        .unwrap()
        .iter()
        .filter(|it| it["status"] == status);
    let mut needs = Vec::from_iter(groups.map(|it| it["cases"][0]["needs"].clone()));
    needs.sort_by_key(Value::to_string);
    // One bug can show as a lost write and as a stale read.
    needs.dedup();
    needs.into()
}

fn mark_all(home: &Path, groups: &Value) {
    let marks = groups
        .as_array()
        .unwrap()
        .iter()
        .map(|it| it["mark"].as_str().unwrap());
    let marks = String::from_iter(marks)
        .replace(r#"family = "lost""#, r#"family = "lost-or-stale""#)
        .replace(r#"family = "stale""#, r#"family = "lost-or-stale""#);
    fs::write(home.join("map.known.toml"), marks).unwrap();
}

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn a_mark_lets_its_bug_pass_and_not_another_with_the_same_anomaly() {
    let _turn = turn();
    let Some((home, target)) = store("'drops-batches'") else {
        return;
    };
    let home = home.path();
    let hunt = format!(
        "hunt map.toml --workload short-lives --nemesis none {LIVES} --jobs 1 --shrink-time 10m --seed 1 --dir hunt"
    );
    // Each call resumes the hunt, so a slow machine only needs more of them.
    let go_on_until = |status: &str| {
        let mut told = Value::Null;
        until("a violation has come", || {
            told = result(home, &format!("{hunt} --keep-going --time-budget 1s"));
            let group = &told["groups"][0];
            group["status"] == status
                && (status == "new"
                    || told["verdict"] == "valid" && told["reason"].to_string().contains("only suppressed"))
        });
        assert_documented("partita hunt --json", &told);
        told
    };
    let first = go_on_until("new");
    assert_eq!(
        (&first["exit_code"], needs(&first["groups"], "new")),
        (&1.into(), object!([["batch()"]]))
    );
    let (_, command) = first["groups"][0]["command"]
        .as_str()
        .unwrap()
        .split_once(" run ")
        .unwrap();
    assert_eq!(result(home, &format!("run {command}"))["verdict"], "invalid");

    mark_all(home, &first["groups"]);
    let known = go_on_until("known");

    let count = |told: &Value| -> u64 {
        let groups = told["groups"].as_array().unwrap().iter();
        groups.map(|it| it["count"].as_u64().unwrap()).sum()
    };
    assert!(count(&known) > count(&first), "{known}");

    let both = fs::read_to_string(&target)
        .unwrap()
        .replace("drops-batches", "drops-batches+forgets-in-compaction");
    fs::write(&target, both).unwrap();
    // Without `--keep-going`, only a new violation ends it.
    let second = result(
        home,
        &format!("{hunt} --time-budget {}s", partita_skip::wait_limit().as_secs()),
    );
    assert_eq!(second["exit_code"], 1);
    let told = ["new", "known"].map(|status| needs(&second["groups"], status));
    assert_eq!(told, [object!([["compact()"]]), object!([["batch()"]])]);
    let page = fs::read_to_string(home.join("hunt/index.html")).unwrap();
    assert!(
        page.contains("triggered by calls of compact()") && page.contains("triggered by calls of batch()"),
        "{page}"
    );
    crate::pages::browse(&home.join("hunt/index.html"));
}

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn a_violation_of_several_clients_ends_as_the_steps_of_a_life() {
    let _turn = turn();
    let Some((home, _)) = store("'drops-batches'") else {
        return;
    };
    let hunt = format!(
        "hunt map.toml --workload ordered-map --nemesis none {LIVES} --jobs 1 --shrink-time 10m --seed 1 --dir hunt \
         --keep-going --time-budget 1s"
    );
    let mut case = Value::Null;
    until("a violation has come", || {
        case = result(home.path(), &hunt)["groups"][0]["cases"][0].take();
        !case.is_null()
    });
    assert_eq!(
        (&case["workload"], &case["needs"]),
        (&"short-lives".into(), &object!(["batch()"]))
    );
}

#[test]
fn a_plan_without_the_call_that_a_bug_needs_passes() {
    let _turn = turn();
    let Some((home, _)) = store("'drops-batches+forgets-in-compaction'") else {
        return;
    };
    for workload in ["short-lives", "ordered-map"] {
        let plan = format!(
            "format = 1\nseed = 1\ntarget = 'map.toml'\nworkload = '{workload}'\nnemesis = []\ntime_limit_ms = 1000\nmin_ok = 0\n\
             operation_timeout_ms = 60000\nwithout_calls = ['batch', 'compact', 'reopen']"
        );
        fs::write(home.path().join("plan.toml"), plan).unwrap();
        let told = result(home.path(), "run --plan plan.toml");
        assert_eq!(told["verdict"], "valid", "{told}");
        assert!(
            told["ops"]["batch"].is_null() && told["ops"]["reopen"].is_null(),
            "{told}"
        );
    }
}

#[test]
fn a_night_lists_its_groups_and_passes_once_they_are_known() {
    let _turn = turn();
    let Some((home, _)) = store("'drops-batches'") else {
        return;
    };
    let (home, options) = (home.path(), LIVES.replace("2s", "5m"));
    let matrix = format!(
        "shrink-time = '10m'\n{}[[runs]]\ntargets = ['map.toml']\nworkloads = ['short-lives']\nfaults = ['none']\noptions = '{options}'",
        crate::nightly::CAUGHT
    );
    fs::write(home.join("nightly.toml"), matrix).unwrap();
    for (status, verdict) in [("new", "invalid"), ("known", "valid")] {
        let told = result(home, &format!("matrix --seed 1 --dir {status}"));
        assert_documented("result.json", &told);
        assert_eq!(told["verdict"], verdict, "{told}");
        assert_eq!(needs(&told["groups"]["map"], status), object!([["batch()"]]));
        let page = fs::read_to_string(home.join(status).join("index.html")).unwrap();
        assert_eq!(
            told["groups"]["map"][0]["history"],
            if status == "new" { "new" } else { "ongoing" }
        );
        assert!(page.contains("triggered by calls of batch()"), "{page}");
        mark_all(home, &told["groups"]["map"]);
    }
    crate::pages::browse(&home.join("new/index.html"));
    fs::write(home.join("map.known.toml"), "[[known]]\nanomaly = 1").unwrap();
    for command in [&["matrix"][..], &["hunt", "map.toml"]] {
        let refused = partita(command).current_dir(home).output().unwrap();
        assert_eq!(refused.status.code(), Some(254));
        assert!(printed(&refused).contains("map.known.toml") && !home.join("runs").exists());
    }
}

#[test]
fn a_finding_outlives_a_kill_while_it_is_shrunk_and_its_plan_runs_in_another_checkout() {
    let _turn = turn();
    let Some((home, target)) = store("'drops-batches'") else {
        return;
    };
    let (home, moved) = (home.path(), Folder::new());
    let hunt = format!(
        "hunt map.toml --workload short-lives --nemesis none {LIVES} --jobs 1 --seed 1 --dir hunt --keep-going --json"
    );
    let mut child = partita(&Vec::from_iter(hunt.split(' ')))
        .current_dir(home)
        .spawn()
        .unwrap();
    until("the finding is stored", || {
        fs::read_to_string(home.join("hunt/junit.xml")).is_ok_and(|it| it.contains("[[known]]"))
    });
    child.kill().and_then(|()| child.wait()).unwrap();
    until("its runs have ended", || {
        crate::support::processes_with(&home.display().to_string()).is_empty()
    });

    let buggy = fs::read_to_string(&target).unwrap();
    fs::write(&target, buggy.replace("drops-batches", "none")).unwrap();
    let next = result(home, "hunt --resume hunt --time-budget 1s");
    assert_eq!(
        (&next["exit_code"], &next["groups"][0]["count"]),
        (&1.into(), &1.into()),
        "{next}"
    );
    assert!(
        next["command"].as_str().unwrap().ends_with("--keep-going"),
        "{next}"
    );

    fs::write(&target, buggy).unwrap();
    fs::rename(home, &moved).unwrap();
    let summary = fs::read_to_string(moved.path().join("hunt/summary.md")).unwrap();
    let plan = summary
        .lines()
        .find_map(|it| it.split_once(" run --plan "))
        .unwrap()
        .1;
    assert_eq!(
        result(moved.path(), &format!("run --plan {plan}"))["verdict"],
        "invalid"
    );
}
