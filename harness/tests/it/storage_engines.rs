//! A store as an ordered map: short lives, variables, calls that must change nothing, and calls that fail.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json as object};

use crate::disks::disks_can_fail;
use crate::folder::Folder;
use crate::formats::assert_documented;
use crate::longer_runs::{TooLittle, exited_with, run_for, until_enough};
use crate::support::{json, lacks_python, partita, printed, root, skip_optional, turn};

/// A folder with `map.toml`, the definition of `logged_map.py`. `None` if the test must skip.
pub(crate) fn store(mistakes: &str) -> Option<(Folder, String)> {
    if lacks_python() {
        return None;
    }
    let home = Folder::new();
    let definition = r#"
        variables.mistake = MISTAKES
        variables.cache = { values = [1, 2, 3], changes = true }
        node.command = "python3 -BS 'PROGRAM' {address} {data} {mistake} {cache}"
        run.nodes = 1
        [ordered-map]
        put = { post = "/put/{key}", body = "{value}" }
        delete = { post = "/delete/{key}" }
        batch = { post = "/batch", body = "{value}" }
        scan = { get = "/scan" }
        [maintenance]
        compact = { post = "/compact" }
        missing = { post = "/missing" }
    "#;
    let program = root().join("harness/tests/nodes/logged_map.py");
    let definition = definition
        .replace("MISTAKES", mistakes)
        .replace("PROGRAM", program.to_str().unwrap());
    let file = home.path().join("map.toml");
    fs::write(&file, definition).unwrap();
    Some((home, file.to_str().unwrap().to_owned()))
}

/// Runs the one life that has these steps.
pub(crate) fn live(home: &Path, target: &str, variables: &str, steps: &str) -> Value {
    let plan = format!(
        "format = 1\nseed = 1\ntarget = '{target}'\nworkload = 'short-lives'\nmin_ok = 0\noperation_timeout_ms = 60000\n\
         variables = {variables}\nsteps = {steps}"
    );
    fs::write(home.join("plan.toml"), plan).unwrap();
    json(
        &partita(&["run", "--json", "--plan", "plan.toml"])
            .current_dir(home)
            .output()
            .unwrap(),
    )
}

fn directory(told: &Value) -> PathBuf {
    told["run_dir"].as_str().unwrap().into()
}

#[test]
fn a_life_that_goes_wrong_shrinks_to_its_calls_and_the_variable_that_matters() {
    let _turn = turn();
    let Some((home, target)) = store("['none', 'skips-deletes']") else {
        return;
    };
    let steps = r#"['put("b", 1)', 'maintain("compact")', 'batch([["a",2],["c",3]])', 'delete("a")', 'put("d", 4)', { fault = "kill" }]"#;
    let right = live(home.path(), &target, "['cache=2', 'cache=3']", steps);
    assert_eq!(right["verdict"], "valid", "{right:#}");
    let log = fs::read_to_string(home.path().join(directory(&right)).join("nodes/n1/node.log")).unwrap();
    assert_eq!(
        Vec::from_iter(log.lines().filter(|it| it.starts_with("cache"))),
        ["cache 2", "cache 3"]
    );

    let wrong = live(
        home.path(),
        &target,
        "['cache=2', 'mistake=skips-deletes']",
        steps,
    );
    assert_eq!(
        wrong["anomalies"][0]["name"], "deleted value returned",
        "{wrong:#}"
    );
    let run = home.path().join(directory(&wrong));
    let plan: toml::Value = fs::read_to_string(run.join("plan.toml"))
        .unwrap()
        .parse::<toml::Table>()
        .unwrap()
        .into();
    assert_documented("plan.toml", &serde_json::to_value(plan).unwrap());
    let checked = partita(&["check"]).arg(&run).output().unwrap();
    assert_eq!(checked.status.code(), Some(1), "{}", printed(&checked));

    let mut shrink = partita(&["shrink", "--json", "--tries", "1", "--final-runs", "1"]);
    let shrunk = json(&shrink.arg(&run).current_dir(&home).output().unwrap());
    assert_documented("partita shrink --json of a run", &shrunk);
    assert_eq!(
        shrunk["after"]["steps"],
        object!([r#"batch([["a",2]])"#, r#"delete("a")"#, "reopen()"])
    );
    assert_eq!(shrunk["after"]["variables"], object!(["mistake=skips-deletes"]));
    assert_eq!(shrunk["variables_that_matter"], object!(["mistake"]));

    let mut report = partita(&["report", "--bug-report", "bug"]);
    let written = report.arg(&run).current_dir(&home).output().unwrap();
    let files = fs::read_dir(home.path().join("bug"))
        .unwrap()
        .map(|it| it.unwrap().path());
    let pages = files.filter(|it| it.extension().is_some_and(|it| it == "md"));
    let page = String::from_iter(pages.map(|it| fs::read_to_string(it).unwrap()));
    assert!(page.contains("\n3. reopen"), "{page}\n{}", printed(&written));
    // Only the original life has written "b".
    for (text, is_told) in [
        ("**Version:** not known", true),
        ("the first start has mistake", true),
        ("describe the original run", false),
        (r#""b""#, false),
    ] {
        assert_eq!(page.contains(text), is_told, "{text}: {page}");
    }
    let report = fs::read_to_string(shrunk["report"].as_str().unwrap()).unwrap();
    assert!(report.contains("the first start has mistake=skips-deletes"));
    let drawing = fs::read_to_string(run.join("small-run/anomaly.svg")).unwrap();
    assert!(drawing.contains(">restarts<"), "{drawing}");
    let cause = fs::read_to_string(run.join("small-run/cause.json")).unwrap();
    assert_documented("cause.json", &serde_json::from_str(&cause).unwrap());
    let original = fs::read_to_string(run.join("report.html")).unwrap();
    assert!(original.contains(r#""shrunk":"small-run""#));
}

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn a_run_of_several_clients_shrinks_to_steps() {
    let _turn = turn();
    let Some((home, target)) = store("'drops-batches'") else {
        return;
    };
    let options = "--workload ordered-map --nemesis none --concurrency 2 --min-ok 1 --seed 1 --time-limit 2s";
    let told = json(&run_for(
        1,
        home.path(),
        &Vec::from_iter([&*target].into_iter().chain(options.split(' '))),
    ));
    let mut shrink = partita(&["shrink", "--json", "--jobs", "1", "--final-runs", "1"]);
    let shrunk = json(&shrink.arg(directory(&told)).current_dir(&home).output().unwrap());
    assert_documented("partita shrink --json of a run", &shrunk);
    let steps = shrunk["after"]["steps"].as_array().unwrap();
    assert!(
        steps.len() == 1 && steps[0].to_string().contains("batch("),
        "{shrunk:#}"
    );
    assert!(shrunk["life_hits"].as_u64() > Some(1), "{shrunk:#}");
}

/// Adds calls to `[maintenance]`, and then tables.
fn extend(target: &str, more: &str) {
    fs::write(target, fs::read_to_string(target).unwrap() + more).unwrap();
}

#[test]
fn a_verify_that_keeps_failing_is_a_violation() {
    let _turn = turn();
    let Some((home, target)) = store("['none', 'damages']") else {
        return;
    };
    extend(
        &target,
        "verify = { post = '/verify' }\n[cluster]\nrecovery_limit = '1s'\n",
    );
    let steps = r#"['put("a", 1)', 'maintain("verify")']"#;
    let told = |mistake| live(home.path(), &target, &format!("['mistake={mistake}']"), steps);
    assert_eq!(told("none")["verdict"], "valid");
    let damaged = told("damages");
    let reason = damaged["reason"].as_str().unwrap();
    assert!(
        damaged["verdict"] == "invalid"
            && reason.contains("`verify` failed")
            && reason.contains("wrong checksum"),
        "{damaged:#}"
    );

    let options = "--workload ordered-map --nemesis none --variable mistake=damages --min-ok 1 --seed 1";
    let told = until_enough(|factor| {
        let mut run = partita(&[
            "run",
            &target,
            "--json",
            "--time-limit",
            &format!("{}s", 2 * factor),
        ]);
        let told = json(&run.args(options.split(' ')).current_dir(&home).output().unwrap());
        let made = fs::read_to_string(home.path().join(directory(&told)).join("maintenance.jsonl")).unwrap();
        match made.lines().rfind(|it| it.contains("verify")) {
            Some(last) if last.contains("wrong checksum") => Ok(told.to_string()),
            _ => Err(TooLittle::UnreachedBug(made)),
        }
    });
    assert!(told.contains("its last `verify` failed with"), "{told}");
}

#[test]
fn the_history_of_a_run_says_which_calls_bypass_the_log() {
    let _turn = turn();
    let Some((home, target)) = store("'none'") else {
        return;
    };
    let usual = fs::read_to_string(&target).unwrap();
    let steps = r#"['put("a", 1)', { fault = "kill" }]"#;
    fs::write(&target, format!("run.bypass_log = ['scan']\n{usual}")).unwrap();
    let refused = partita(&["run", &target]).current_dir(&home).output().unwrap();
    assert!(
        printed(&refused).contains("`scan` is no write"),
        "{}",
        printed(&refused)
    );
    fs::write(
        &target,
        format!("run.durability = 'prefix'\nrun.bypass_log = ['batch']\n{usual}"),
    )
    .unwrap();
    let run = home
        .path()
        .join(directory(&live(home.path(), &target, "[]", steps)));
    let order = printed(&partita(&["check", "--order"]).arg(&run).output().unwrap());
    assert!(
        order.contains(": valid") && order.contains("restart()"),
        "{order}"
    );
    let mut files = fs::read_dir(&run).unwrap().map(|it| it.unwrap().path());
    let file = files
        .find(|it| it.to_string_lossy().contains("history.jsonl"))
        .unwrap();
    let history =
        partita_history::format::read(&fs::read(file).unwrap()[..], None, &Default::default()).unwrap();
    let restart = history.rows().find(|it| it.f() == "restart").unwrap();
    assert_eq!(object!(restart.input()), object!({"bypass_log": ["batch"]}));
}

#[test]
fn a_store_may_exit_at_a_failed_call_but_not_acknowledge_what_it_loses() {
    let _turn = turn();
    let Some((home, target)) = store("['none', 'believes-retry']") else {
        return;
    };
    if skip_optional("root and /dev/fuse", disks_can_fail()) {
        return;
    }
    for (mistake, call, how, verdict) in [
        ("none", "fsync", "error", "valid"),
        ("believes-retry", "fsync", "error", "invalid"),
        ("none", "write", "short", "valid"),
        ("none", "write", "short-then-error", "valid"),
    ] {
        let settings = format!("{{ failpoint = 'before {call} of log', how = '{how}', then = 'power-cut' }}");
        let steps =
            format!(r#"['put("a", 1)', {{ fault = "failed-call", settings = {settings} }}, 'put("b", 2)']"#);
        let told = live(home.path(), &target, &format!("['mistake={mistake}']"), &steps);
        assert_eq!(told["verdict"], verdict, "{mistake}, {how}: {told:#}");
        assert_eq!(told["faults"]["failed-call"]["took"], 1, "{told:#}");
        let is_acknowledged = mistake != "none" || how == "short";
        assert_eq!(
            told["ops"]["put"]["info"] == 0,
            is_acknowledged,
            "{mistake}, {how}: {told:#}"
        );
    }
}

#[test]
fn a_failed_fsync_is_not_held_against_a_process_that_another_crash_has_started() {
    let _turn = turn();
    let Some((home, target)) = store("'hangs'") else {
        return;
    };
    if skip_optional("root and /dev/fuse", disks_can_fail()) {
        return;
    }
    let schedule = r#"schedule = [
        { faults = ["failed-call:all"], at_ms = 500, for_ms = 4000, when = "before fsync of log", settings.how = "error" },
        { faults = ["kill:all"], at_ms = 1200, for_ms = 100 },
        { faults = ["power-cut:all"], at_ms = 3000, for_ms = 100 },
    ]"#;
    let file = home.path().join("overlap.toml");
    fs::write(&file, schedule).unwrap();
    let options =
        "--workload ordered-map --rate 100 --min-ok 1 --value-size 3KB --seed 1 --time-limit 5s --schedule";
    let arguments = [&*target]
        .into_iter()
        .chain(options.split(' '))
        .chain(file.to_str());
    let told = json(&run_for(0, home.path(), &Vec::from_iter(arguments)));
    assert_eq!(told["verdict"], "valid", "{told:#}");
}

#[test]
fn several_clients_see_one_map_across_kills_while_it_is_compacted() {
    let _turn = turn();
    let Some((home, target)) = store("'none'") else {
        return;
    };
    let options = "--workload ordered-map --nemesis kill --nemesis-interval 1s --rate 100 --min-ok 1 --seed 1 --time-limit 5s";
    let arguments = Vec::from_iter([&*target].into_iter().chain(options.split(' ')));
    let told = json(&run_for(0, home.path(), &arguments));
    assert!(
        told["verdict"] == "valid" && told["ops"]["restart"]["ok"].as_u64() > Some(0),
        "{told:#}"
    );
    let made = fs::read_to_string(directory(&told).join("maintenance.jsonl")).unwrap();
    assert_ne!(made, "");
    for line in made.lines() {
        assert_documented("maintenance.jsonl", &serde_json::from_str(line).unwrap());
    }
}

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn a_default_hunt_draws_the_value_with_the_bug_and_a_short_one_says_what_it_left_out() {
    let _turn = turn();
    let Some((home, target)) = store("['none', 'skips-deletes']") else {
        return;
    };
    let hunt = |options: &str| {
        let mut hunt = partita(&["hunt", &target, "--json", "--jobs", "1", "--shrink-time", "0s"]);
        hunt.args(options.split(' ')).current_dir(&home).output().unwrap()
    };
    let found = until_enough(|factor| {
        exited_with(
            1,
            hunt(&format!("--seed 6 --time-limit 8s --time-budget {factor}m")),
        )
    });
    let run = json(&found)["found"]["run_dir"]
        .as_str()
        .map(|it| home.path().join(it));
    let plan = fs::read_to_string(run.unwrap().join("plan.toml")).unwrap();
    assert!(plan.contains("mistake=skips-deletes"), "{plan}");

    // There is time for one run. With this seed, its first test case soon makes the call that is missing.
    let told = until_enough(|factor| {
        let told = json(&hunt(&format!(
            "--seed 2 --variable mistake=none --time-limit {}s --time-budget 1s",
            8 * factor
        )));
        let is_enough = told["never_ok"] != object!([]);
        if is_enough {
            Ok(told)
        } else {
            Err(TooLittle::Operations(told.to_string()))
        }
    });
    assert_documented("partita hunt --json", &told);
    assert_eq!(told["never_ok"], object!(["maintenance.missing"]), "{told:#}");
    assert!(told["lives"].as_u64() > Some(0), "{told:#}");
}
