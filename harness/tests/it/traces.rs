//! The invariants of consensus, on the traces of real processes and on files.

use std::fs;
use std::path::Path;
use std::process::Output;

use serde_json::Value;

use crate::folder::Folder;
use crate::longer_runs::{TooLittle, exited_with, until_enough};
use crate::support::{has_netns, json, partita, printed, root, skip_optional, turn};

fn output(home: &Path, line: &str) -> Output {
    let mut command = partita(&Vec::from_iter(line.split(' ')));
    let folder = env!("CARGO_BIN_EXE_partita").rsplit_once('/').unwrap().0;
    let path = format!("{folder}:{}", std::env::var("PATH").unwrap());
    command.env("PATH", path).current_dir(home).output().unwrap()
}

/// A folder with the example for the built-in servers, whose command gets this prefix.
fn with_definition(prefix: &str) -> Folder {
    let home = Folder::new();
    let text = fs::read_to_string(root().join("harness/examples/built-in/cluster.toml")).unwrap();
    fs::write(
        home.path().join("kv.toml"),
        text.replace("command = \"", &format!("command = \"{prefix}")),
    )
    .unwrap();
    home
}

/// The verdict and the reason of the check `consensus`.
fn consensus(run: &Output) -> String {
    let told = json(run);
    let check = told["checks"]
        .as_array()
        .into_iter()
        .flatten()
        .find(|it| it["checker"] == "consensus");
    check.map_or_else(
        || printed(run),
        |it| format!("{}: {}", it["verdict"].as_str().unwrap(), it["reason"]),
    )
}

#[test]
fn correct_servers_keep_the_invariants_through_kills() {
    let (_turn, home) = (turn(), with_definition(""));
    for protocol in ["raft", "multi-paxos"] {
        let line = format!(
            "run kv.toml --variable protocol={protocol} --nemesis kill:leader --time-limit 4s --json"
        );
        let told = consensus(&output(home.path(), &line));
        assert!(
            told.starts_with("valid") && told.contains("commit-needs-quorum"),
            "{told}"
        );
    }
}

#[test]
fn a_vote_that_is_not_stored_is_a_finding_by_its_invariant_and_check_repeats_it() {
    let (_turn, home) = (turn(), with_definition(""));
    let line = "hunt kv.toml --variable options=--defect=forgotten-votes --nemesis kill --jobs 1 --shrink-time 0s --time-budget 2m --dir h --json";
    let hunt = output(home.path(), line);
    let case = &json(&hunt)["groups"][0]["cases"][0];
    assert_eq!(case["signature"]["check"], "consensus", "{}", printed(&hunt));
    let invariant = case["signature"]["family"].as_str().unwrap();
    assert!(["durable-first", "promise-kept"].contains(&invariant), "{case}");

    let run = Path::new(json(&hunt)["groups"][0]["report"].as_str().unwrap()).with_file_name("");
    let stored = |name| {
        serde_json::from_slice::<Value>(&fs::read(home.path().join(&run).join(name)).unwrap()).unwrap()
    };
    assert_eq!(stored("verdict.json")["ended"], "violation");
    crate::formats::assert_documented("verdict.json", &stored("verdict.json"));
    for file in ["", "trace.jsonl.gz"] {
        let again = output(home.path(), &format!("check {}", run.join(file).display()));
        assert!(
            again.status.code() == Some(1) && printed(&again).contains(invariant),
            "{}",
            printed(&again)
        );
    }
}

/// The faults of a run that were injected, and the events of its nodes.
fn records(run: &Output) -> [Vec<Value>; 2] {
    let folder = Path::new(json(run)["run_dir"].as_str().unwrap()).to_owned();
    ["faults.jsonl", "nodes.jsonl"]
        .map(|name| partita_stored_run::read_records(&folder.join(name), &mut Vec::new()).unwrap())
}

#[test]
fn a_fault_that_waits_for_a_vote_strikes_the_voter() {
    let (_turn, home) = (turn(), with_definition(""));
    let schedule = "[[schedule]]\nfaults = ['pause:leader']\nat_ms = 600\nfor_ms = 2500\n\
                    [[schedule]]\nfaults = ['kill:again']\nat_ms = 500\nfor_ms = 1\nwhen = 'voted'";
    fs::write(home.path().join("s.toml"), schedule).unwrap();
    let run = until_enough(|factor| {
        let line = format!(
            "run kv.toml --schedule s.toml --time-limit {}s --json",
            5 * factor
        );
        exited_with(0, output(home.path(), &line))
    });
    let [faults, events] = records(&run);
    let is_killed = |it: &&Value| it["f"] == "kill" && it["value"]["phase"] == "injected";
    let voter = events
        .iter()
        .find(|it| it["event"].get("voted").is_some() && it["time"] != 0);
    assert_eq!(
        faults.iter().find(is_killed).unwrap()["value"]["nodes"][0],
        voter.unwrap()["node"]
    );
    events
        .iter()
        .for_each(|it| crate::formats::assert_documented("nodes.jsonl", it));

    let blind = output(home.path(), "run zab --schedule s.toml");
    assert!(
        blind.status.code() == Some(254) && printed(&blind).contains("`vote_log`"),
        "{}",
        printed(&blind)
    );
}

#[test]
fn truncations_count_as_seen_only_if_the_trace_says_whose_they_are() {
    let _turn = turn();
    // The nodes then call themselves by a name that the cluster does not have.
    for (prefix, are_seen) in [("", true), ("env PARTITA_NODE=other ", false)] {
        let home = with_definition(prefix);
        let run = output(home.path(), "run kv.toml --nemesis none --time-limit 1s --json");
        let [_, events] = records(&run);
        let has = |kind| events.iter().any(|it| it["event"].get(kind).is_some());
        assert_eq!(
            [has("voted"), has("shows_truncations")],
            [are_seen; 2],
            "{}",
            printed(&run)
        );
    }
}

#[test]
fn a_guided_run_stores_a_plan_that_has_its_faults() {
    let (_turn, home) = (turn(), with_definition(""));
    let plan =
        "format = 1\ntarget = 'kv.toml'\nseed = 0\ntime_limit_ms = 6000\nnemesis = ['partition', 'kill']";
    fs::write(home.path().join("p.toml"), plan).unwrap();
    let faults = until_enough(|_| {
        let run = output(home.path(), "run --plan p.toml --job=is_guided=true --json");
        assert!(consensus(&run).starts_with("valid"), "{}", printed(&run));
        let file = Path::new(json(&run)["run_dir"].as_str().unwrap()).join("plan.toml");
        assert!(json(&run)["command"].as_str().unwrap().contains("--plan"));
        let text = fs::read_to_string(&file).unwrap();
        text.contains("milestone = ")
            .then_some(file)
            .ok_or(TooLittle::MissedFault(text))
    });
    let again = output(home.path(), &format!("run --plan {} --json", faults.display()));
    assert!(consensus(&again).starts_with("valid"), "{}", printed(&again));
    assert!(
        records(&again)[0]
            .iter()
            .any(|it| it["value"]["outcome"] == "took")
    );
}

#[test]
fn a_removal_that_is_asked_for_once_and_lost_leaves_the_node_its_data() {
    if skip_optional("network namespaces", has_netns()) {
        return;
    }
    let (_turn, home) = (turn(), Folder::new());
    let schedule = "[[schedule]]\nfaults = ['partition:leader']\nat_ms = 500\nfor_ms = 3000\n\
                    [[schedule]]\nfaults = ['membership:follower']\nat_ms = 550\nfor_ms = 1000\nsettings = { removal = 'once' }";
    fs::write(home.path().join("s.toml"), schedule).unwrap();
    until_enough(|_| {
        let run = exited_with(
            0,
            output(
                home.path(),
                "run raft --nodes 3 --rate 100 --schedule s.toml --time-limit 7s --json",
            ),
        )?;
        let [faults, events] = records(&run);
        let is_lost = faults.iter().any(|it| {
            it["value"]["evidence"]
                .to_string()
                .contains("the request was lost")
        });
        is_lost
            .then_some(())
            .ok_or_else(|| TooLittle::MissedFault(format!("{faults:?}")))?;
        assert!(events.iter().all(|it| it["event"].get("wiped").is_none()));
        Ok(())
    });
}

#[test]
fn check_target_refuses_a_trace_that_stays_empty() {
    let (_turn, home) = (turn(), with_definition("env -u PARTITA_TRACE "));
    until_enough(|_| {
        let output = exited_with(3, output(home.path(), "check-target kv.toml"))?;
        let told = printed(&output);
        if !told.contains("no node wrote to the trace") {
            assert!(told.contains("too little was done"), "{told}");
            return Err(TooLittle::Operations(told));
        }
        Ok(())
    });
}

#[test]
fn a_file_gets_its_violation_or_its_gaps_or_its_malformed_line() {
    let home = Folder::new();
    for (second, code, phrase) in [
        (r#"{"n":"b\u001b","e":"propose","term":2}"#, 1, "`one-leader`"),
        (
            r#"{"n":"b","e":"propose","term":3}"#,
            0,
            "`one-vote` needs `grant`",
        ),
        (r#"{"n":"b","e":"propose"}"#, 254, "line 2 of `t.jsonl`"),
    ] {
        let first = r#"{"n":"a","e":"propose","term":2}"#;
        fs::write(
            home.path().join("t.jsonl"),
            format!("\u{feff}{first}\r\n{second}\r\n"),
        )
        .unwrap();
        let checked = output(home.path(), "check t.jsonl");
        let told = Vec::from_iter(printed(&checked).split_whitespace()).join(" ");
        assert!(
            checked.status.code() == Some(code) && told.contains(phrase) && !told.contains('\u{1b}'),
            "{told}"
        );
    }
}

#[test]
fn a_trace_may_come_through_a_pipe_and_the_files_of_single_nodes_get_no_pass() {
    let home = Folder::new();
    let lines = ["a", "b"].map(|node| format!("{{\"n\":\"{node}\",\"e\":\"propose\",\"term\":2}}\n"));
    for (name, text) in [("a", &lines[0]), ("b", &lines[1]), ("both", &lines.concat())] {
        fs::write(home.path().join(name), text).unwrap();
    }
    let verdict = |files| json(&output(home.path(), &format!("check --json {files}")))["verdict"].clone();
    assert_eq!([verdict("a b"), verdict("a a")], ["invalid", "valid"]);
    fs::write(home.path().join("later"), lines[1].replace('2', "3")).unwrap();
    assert_eq!(verdict("a later"), "not-exercised");

    let mut check = partita(&["check", "-"]);
    let piped = check
        .stdin(fs::File::open(home.path().join("both")).unwrap())
        .output()
        .unwrap();
    assert!(
        piped.status.code() == Some(1) && printed(&piped).contains(lines[1].trim()),
        "{}",
        printed(&piped)
    );
}

#[test]
fn a_read_that_nobody_confirms_shows_without_a_fault_and_ends_no_run() {
    let (_turn, home) = (turn(), Folder::new());
    let run = output(
        home.path(),
        "run raft --defect stale-reads --nodes 3 --nemesis none --time-limit 2s --json",
    );
    assert!(
        consensus(&run).contains("`read-needs-quorum` is broken"),
        "{}",
        printed(&run)
    );
    assert_ne!(json(&run)["ended"], "violation");
}

/// The calls only write down what they were asked, since the built-in servers have no learners.
#[test]
fn demoted_nodes_are_promoted_again_and_a_definition_without_the_call_is_refused() {
    let (_turn, home) = (turn(), with_definition(""));
    let (file, calls) = (home.path().join("kv.toml"), home.path().join("calls"));
    let call = |name| {
        format!(
            "{name}.command = \"sh -c 'echo {name} {{name}} >> {}'\"\n",
            calls.display()
        )
    };
    let text = fs::read_to_string(&file)
        .unwrap()
        .replace("[status]", "[status]\nmembers = '/members'");
    let text = format!(
        "{text}[joining]\n[change]\n{}",
        ["remove", "add_learner", "promote"].map(call).concat()
    );
    let line = "run kv.toml --schedule demote.toml --time-limit 3s";
    let schedule = "[[schedule]]\nfaults = ['demote:all-but-one']\nat_ms = 500\nfor_ms = 500";
    fs::write(home.path().join("demote.toml"), schedule).unwrap();

    fs::write(&file, &text).unwrap();
    let refused = printed(&output(home.path(), line));
    assert!(
        refused.contains("no known call to make a voter a learner"),
        "{refused}"
    );

    fs::write(&file, text + &call("demote")).unwrap();
    let run = printed(&output(home.path(), line));
    let asked = fs::read_to_string(calls).unwrap_or_default();
    let [first, second] = [1, 3].map(|at| asked.split_whitespace().nth(at).unwrap_or_default());
    let expected = format!("demote {first}\ndemote {second}\npromote {second}\npromote {first}\n");
    assert!(first != second && asked == expected, "{asked}{run}");
}
