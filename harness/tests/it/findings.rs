//! One bug is one finding, its suppression hides no other, and later nights remember it.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use serde_json::Value;

use crate::folder::Folder;
use crate::formats::assert_documented;
use crate::longer_runs::{exited_with, until_enough};
use crate::support::{json, lacks_python, partita, printed, root, turn};

const ONE_RUN: &str = "--keep-going --time-budget 1ms --shrink-time 0s --jobs 1 --rate 100 --min-ok 1";

fn output(home: &Path, line: &str) -> Output {
    let mut command = partita(&Vec::from_iter(line.split_whitespace()));
    let folder = env!("CARGO_BIN_EXE_partita").rsplit_once('/').unwrap().0;
    let path = format!("{folder}:{}", std::env::var("PATH").unwrap());
    command.env("PATH", path).current_dir(home).output().unwrap()
}

fn one_line(output: &Output) -> String {
    Vec::from_iter(printed(output).split_whitespace()).join(" ")
}

/// The signature of each finding that has this status, in one line.
fn with_status(hunt: &Output, status: &str) -> Vec<String> {
    let told = json(hunt);
    assert_documented("partita hunt --json", &told);
    let groups = told["groups"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|it| it["status"] == status);
    groups
        .map(|it| it["cases"][0]["symptom"].as_str().unwrap().to_owned())
        .collect()
}

#[test]
fn the_built_in_raft_tells_its_wrong_step_first_and_then_the_harm() {
    let (_turn, home) = (turn(), Folder::new());
    let told = until_enough(|factor| {
        let line =
            "run raft --defect early-acks --nodes 3 --rate 100 --nemesis partition:isolate-leader --quiet";
        let run = exited_with(
            1,
            output(home.path(), &format!("{line} --time-limit {}s", 6 * factor)),
        )?;
        let told = one_line(&run);
        match told.contains("are not linearizable") {
            true => Ok(told),
            false => Err(crate::longer_runs::TooLittle::UnreachedBug(told)),
        }
    });
    let place = |part| told.find(part).unwrap_or_else(|| panic!("{part}: {told}"));
    assert!(
        place("`commit-needs-quorum` is broken") < place("not linearizable"),
        "{told}"
    );
    assert!(
        told.contains("before any fault, so no fault caused that one") && !told.contains("not established"),
        "{told}"
    );
    let stored = crate::folder::stored_verdict(&home.path().join("runs/latest"));
    assert_documented("verdict.json", &stored);
    let (first, later) = stored["violations"].as_array().unwrap().split_first().unwrap();
    assert_eq!(first["name"], "broken invariant: commit-needs-quorum");
    let is_placed = |it: &Value| it["time"].is_u64() && it["nodes"][0].is_string();
    assert!(
        is_placed(first) && later.iter().all(|it| is_placed(it) && it["follows"] == 0),
        "{stored}"
    );
}

#[test]
fn a_suppressed_step_ends_no_run_and_hides_no_crash() {
    let (_turn, home) = (turn(), Folder::new());
    let definition = fs::read_to_string(root().join("harness/examples/built-in/cluster.toml")).unwrap();
    let known = "[[known]]\ncheck = 'consensus'\nfamily = 'commit-needs-quorum'\n";
    // Each process ends by itself once the trace shows that the load is well under way. In a control it does not.
    let wrapper = "case $PARTITA_TRACE in */control/*) exec \"$@\";; esac\n\"$@\" &\nuntil [ \"$(grep -c apply \"$PARTITA_TRACE\")\" -gt 100 ]; do sleep 0.2; done\nkill -9 $!\nwait\necho no luck\nexit 7\n";
    for (name, text) in [
        (
            "kv.toml",
            definition.replace("command = \"", "command = \"sh ends.sh "),
        ),
        ("ends.sh", wrapper.into()),
        ("kv.known.toml", known.into()),
        ("raft.known.toml", known.into()),
    ] {
        fs::write(home.path().join(name), text).unwrap();
    }
    let hunt = |expected, target: &str| {
        until_enough(|factor| {
            let options = format!("--nodes 3 --nemesis none --time-limit {}s --json", 3 * factor);
            exited_with(
                expected,
                output(home.path(), &format!("hunt {target} {ONE_RUN} {options}")),
            )
        })
    };
    let alone = hunt(0, "raft --defect early-acks");
    assert_eq!(with_status(&alone, "known"), ["consensus, commit-needs-quorum"]);
    assert!(
        json(&alone)["operations"].as_u64() > Some(50),
        "{}",
        printed(&alone)
    );
    let beside = hunt(
        1,
        "kv.toml --variable options=--defect=early-acks --variable protocol=raft",
    );
    assert_eq!(with_status(&beside, "known"), ["consensus, commit-needs-quorum"]);
    assert!(
        with_status(&beside, "new")[0].starts_with("processes"),
        "{}",
        printed(&beside)
    );
    // The control takes the suppressed step too, which says nothing about the crash.
    assert!(
        !one_line(&beside).contains("report their steps"),
        "{}",
        printed(&beside)
    );
}

/// A project whose server answers each read wrongly while it has the file `bug`.
fn project(home: &Path) {
    output(home, "new mykv");
    let server = home.join("mykv/server.py");
    let with_bug = "answer(200, '-7' if __import__('os').path.exists('bug') else value)";
    fs::write(
        &server,
        fs::read_to_string(&server)
            .unwrap()
            .replace("answer(200, value)", with_bug),
    )
    .unwrap();
    fs::write(home.join("mykv/bug"), "").unwrap();
}

#[test]
fn a_run_tests_the_checkout_in_which_it_is_replayed() {
    let (_turn, home) = (turn(), Folder::new());
    if lacks_python() {
        return;
    }
    let [first, second] = ["first", "second"].map(|it| home.path().join(it));
    for checkout in [&first, &second] {
        fs::create_dir(checkout).unwrap();
        project(checkout);
    }
    let options = "--nodes 1 --nemesis none --workload plain-register --time-limit 1s --rate 100 --min-ok 1 --operation-timeout 60s";
    let found = output(
        &first,
        &format!("run mykv/mykv.toml {options} --runs-dir ../runs"),
    );
    assert_eq!(found.status.code(), Some(1), "{}", printed(&found));
    fs::remove_file(first.join("mykv/bug")).unwrap();
    let replay = |checkout: &Path| output(checkout, "replay ../runs/latest --times 1");
    let again = replay(&second);
    assert_eq!(again.status.code(), Some(1), "{}", printed(&again));
    fs::remove_dir_all(first).unwrap();
    fs::remove_file(second.join("mykv/bug")).unwrap();
    let fixed = replay(&second);
    assert_eq!(fixed.status.code(), Some(0), "{}", printed(&fixed));
}

#[test]
fn a_finding_outlasts_other_options_and_another_checkout_until_it_is_probably_fixed() {
    let (_turn, home) = (turn(), Folder::new());
    if lacks_python() {
        return;
    }
    let [first, second] = ["first", "second"].map(|it| home.path().join(it));
    fs::create_dir(&first).unwrap();
    project(&first);
    // The budget lets the earlier plan begin. A first violation ends the hunt.
    let night = |checkout: &Path, more: &str| {
        let options = "--nodes 1 --nemesis none --workload plain-register --time-limit 1s --rate 100 --min-ok 1 --operation-timeout 60s";
        output(
            checkout,
            &format!(
                "hunt mykv/mykv.toml --dir hunt --jobs 1 --shrink-time 0s --time-budget 1s {options} {more}"
            ),
        )
    };
    for history in ["new", "ongoing", "ongoing", "ongoing"] {
        let status = &format!("\"history\":\"{history}\"");
        let red = night(&first, "--json");
        assert!(
            red.status.code() == Some(1) && printed(&red).contains(status),
            "{}",
            printed(&red)
        );
    }

    let copy = Command::new("cp").arg("-r").args([&first, &second]).status();
    assert!(copy.unwrap().success());
    fs::remove_file(second.join("mykv/bug")).unwrap();
    let state: Value = serde_json::from_slice(&fs::read(second.join("hunt/corpus.json")).unwrap()).unwrap();
    let plan = format!(
        "run --plan hunt/{}/case-1.toml",
        state["cases"][0]["run"].as_str().unwrap()
    );
    let codes = [&first, &second].map(|it| output(it, &plan).status.code());
    assert_eq!(
        codes,
        [Some(1), Some(0)],
        "a plan tests the checkout in which it is run"
    );

    // As in CI, only the state is left.
    let only_state = || {
        let state = fs::read(second.join("hunt/corpus.json")).unwrap();
        fs::remove_dir_all(second.join("hunt")).unwrap();
        fs::create_dir(second.join("hunt")).unwrap();
        fs::write(second.join("hunt/corpus.json"), state).unwrap();
    };
    only_state();
    let moved = one_line(&night(&second, ""));
    assert!(
        moved.contains("still open: 1 earlier finding") && !moved.contains("options have changed"),
        "{moved}"
    );
    assert!(
        moved.contains("missed it 1 time since, and used to show it in 3 of 3 runs"),
        "{moved}"
    );
    let command = moved
        .split_once("reproduce: partita ")
        .unwrap()
        .1
        .split_inclusive(".toml")
        .next()
        .unwrap();
    assert_eq!(output(&second, command).status.code(), Some(0), "{command}");

    only_state();
    let changed = one_line(&night(&second, "--concurrency 2"));
    assert!(
        changed.contains("options have changed") && changed.contains("missed it 2 times"),
        "{changed}"
    );

    let fixed = one_line(&night(&second, "--concurrency 2"));
    assert!(
        fixed.contains("finding 1 (probably fixed)") && !fixed.contains("still open"),
        "{fixed}"
    );
    let page = fs::read_to_string(second.join("hunt/index.html")).unwrap();
    let earlier = page.split_once("Earlier nights").unwrap().1;
    assert_eq!(earlier.matches("✗ invalid").count(), 4, "{page}");
    assert!(
        earlier.contains("options have changed") && page.contains("1 probably fixed"),
        "{page}"
    );
}

#[test]
#[ignore = "second tier: the first has this rule for a host"]
fn a_red_bug_does_not_end_the_tries_of_a_fixed_one() {
    let (_turn, home) = (turn(), Folder::new());
    if lacks_python() {
        return;
    }
    project(home.path());
    let server = home.path().join("mykv/server.py");
    let with_wrong_reads = fs::read_to_string(&server).unwrap();
    fs::write(
        &server,
        with_wrong_reads.replace("'-7'", "__import__('os')._exit(7)"),
    )
    .unwrap();
    let night = || {
        let options =
            "--nodes 1 --nemesis none --workload plain-register --time-limit 10s --rate 100 --min-ok 1";
        let line =
            format!("hunt mykv/mykv.toml --dir hunt --jobs 1 --shrink-time 0s --time-budget 1s {options}");
        output(home.path(), &line);
        fs::read_to_string(home.path().join("hunt/index.html")).unwrap()
    };
    night();
    night();
    fs::write(&server, with_wrong_reads).unwrap();
    let stopped = night();
    assert!(stopped.contains("what stops its tries"), "{stopped}");
    let tried = night();
    assert!(tried.contains("missed it 1 time since"), "{tried}");
}
