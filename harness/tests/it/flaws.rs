//! A pass is earned: each flaw of one mock fails under a minimal definition, and no suppression of another flaw hides it. The [`table`]
//! crosses the flaws with the ways of running.

mod table;

use std::fs;
use std::process::{Command, Output};

use serde_json::Value;

use self::table::FLAWS;
use crate::folder::Folder;
use crate::support::{json, lacks_python, mock, partita, printed, root, small_turn};

/// The flaws that cause no other kind of violation, each with its suppression.
const SUPPRESSED: [(&str, &str); 3] = [
    ("stale-reads", "check = 'history'\nfamily = 'stale'"),
    ("invents", "check = 'history'\nfamily = 'invented'"),
    ("assertions", "check = 'assertions'"),
];

/// A folder with a copy of the mock, whose suppressions are these.
fn project(known: &str) -> Folder {
    let home = Folder::new();
    for name in ["flawed.toml", "flawed.py", "flawed_server.py", "flawed_host.py"] {
        fs::copy(mock(name), home.path().join(name)).unwrap();
    }
    let plumbing = root().join("harness/templates/host/python/host.py");
    fs::copy(plumbing, home.path().join("host.py")).unwrap();
    fs::write(home.path().join("flawed.known.toml"), known).unwrap();
    home
}

fn command_in(home: &Folder, line: &str) -> Command {
    let mut command = partita(&Vec::from_iter(line.split_whitespace()));
    command.current_dir(home);
    command
}

fn call(command: &str, variant: &str, flaws: &str, options: &str, known: &str) -> Output {
    let (_turn, home) = (small_turn(), project(known));
    let line = format!("{command} flawed.toml{variant} --variable flaws={flaws} --json {options}");
    command_in(&home, &line).output().unwrap()
}

fn assert_fails(output: &Output, (check, result): (&str, &str)) {
    let told = json(output);
    let is_meant = |it: &Value| it["check"] == check && it["result"] == result;
    let promises = told["promises"].as_array().unwrap();
    assert!(
        !output.status.success() && promises.iter().any(is_meant),
        "{check}, {result}: {told:#}"
    );
}

fn in_parallel<T: Sync>(cases: &[T], test: impl Fn(&T) + Sync) {
    std::thread::scope(|scope| cases.iter().for_each(|it| drop(scope.spawn(|| test(it)))));
}

#[test]
fn a_short_run_holds_a_minimal_definition_to_the_default_promises() {
    if lacks_python() {
        return;
    }
    let short = "--nemesis none --time-limit 3s --min-ok 1 --operation-timeout 60s --on-violation stop";
    let cases = FLAWS
        .iter()
        .filter(|it| ["two-leaders", "shard-drops", "refuses-swaps"].contains(&it.flaw));
    for row in cases {
        assert_fails(&call("run", "", row.flaw, short, ""), row.promise);
    }
}

#[test]
#[ignore = "second tier: a run of the default length for each flaw"]
fn each_flaw_fails_without_any_option() {
    if !lacks_python() {
        in_parallel(&FLAWS, |row| {
            assert_fails(&call("run", "", row.flaw, "", ""), row.promise)
        });
    }
}

#[test]
#[ignore = "second tier: it depends on the clock"]
fn one_shard_breaks_the_promised_outage_and_a_lagging_level_may_lose_nothing() {
    if lacks_python() {
        return;
    }
    let output = call(
        "run",
        "",
        "shard-refuses",
        "--max-outage 3s --nemesis none --time-limit 11s",
        "",
    );
    assert_fails(&output, ("max-outage", "broken"));
    let output = call(
        "run",
        ":sequential",
        "amnesia",
        "--nemesis kill --time-limit 6s",
        "",
    );
    assert_fails(&output, ("durability", "broken"));
}

#[test]
#[ignore = "second tier: thirty runs of the default length"]
fn the_correct_mock_always_passes() {
    if !lacks_python() {
        in_parallel(&Vec::from_iter(1..=30), |seed| {
            let output = call("run", "", "none", &format!("--seed {seed}"), "");
            assert!(output.status.success(), "{}", printed(&output));
        });
    }
}

#[test]
#[ignore = "second tier: it hunts"]
fn each_flaw_fails_a_hunt_in_which_another_is_suppressed() {
    if lacks_python() {
        return;
    }
    let hunt = |flaws: &str, known: &str| {
        // A hunt's faults are short, so only many of them tell that the leader is never replaced.
        let (length, stale) = match flaws.contains("no-failover") {
            true => ("--time-limit 4s --time-budget 60s", "stale-reads"),
            // The node with the flaw may be killed for a while, and a lasting difference takes many checksums to tell.
            false if flaws.contains("diverges-a-while") => {
                ("--time-limit 30s --time-budget 1s", "stale-reads=9")
            }
            false => ("--time-limit 12s --time-budget 1s", "stale-reads=9"),
        };
        let flaws = &flaws
            .replace("stale-reads", stale)
            .replace("diverges-a-while", "diverges-a-while=16");
        let options = format!(
            "--nodes 3 --jobs 1 --rate 50 --workload register --nemesis kill:leader --shrink-time 0s --keep-going {length}"
        );
        call("hunt", "", flaws, &options, &format!("[[known]]\n{known}"))
    };
    in_parallel(&SUPPRESSED, |(flaw, known)| {
        let told = json(&hunt(flaw, known));
        assert!(
            told["verdict"] == "valid" && told["groups"][0].is_object(),
            "{flaw} alone: {}",
            told["reason"]
        );
    });
    let pairs = FLAWS
        .iter()
        .flat_map(|row| SUPPRESSED.map(|known| (row.flaw, known)));
    // A wrong refusal is a stale read of the value.
    let is_unrelated = |(flaw, known): &(&str, (&str, _))| {
        *flaw != known.0 && (*flaw, known.0) != ("refuses-swaps", "stale-reads")
    };
    in_parallel(
        &Vec::from_iter(pairs.filter(is_unrelated)),
        |(flaw, (other, known))| {
            let output = hunt(&format!("{flaw}+{other}"), known);
            let told = json(&output);
            let (has_known, reason) = (told["groups"][0].is_object(), told["reason"].as_str().unwrap());
            assert!(
                matches!(output.status.code(), Some(1..=3))
                    && !(has_known && reason.starts_with("no violation")),
                "{flaw} beside {other}: {reason}"
            );
        },
    );
}
