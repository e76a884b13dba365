//! A host that holds several runs, and what a maintainer gets of one: its transcript, a moment of it, and a bug report.

use std::fs;
use std::process::Command;

use serde_json::{Value, json};

use crate::secrets::files_with;
use crate::simulated_hosts::{Sample, assert_says, symptoms};
use crate::support::printed;

const REQUEST: &str = "        if self.role != \"leader\":\n            self.io.answer";

impl Sample {
    /// The sample's Raft, whose nodes run this line at each request.
    fn raft_with(line: &str) -> Option<Sample> {
        let sample = Sample::raft()?;
        sample.edit("node.py", REQUEST, &format!("        {line}\n{REQUEST}"));
        Some(sample)
    }

    fn hold_several_runs(&self) {
        self.edit("node.py", "commands=[]", "commands=['run']");
    }
}

/// What the seeds did, and how often each finding came.
fn essence(result: &Value) -> Value {
    let findings = result["groups"]
        .as_array()
        .unwrap()
        .iter()
        .map(|it| &it["cases"][0]);
    let mut counts = Vec::from_iter(findings.map(|it| format!("{} {}", it["symptom"], it["count"])));
    counts.sort();
    json!([result["counts"], result["faults"], result["warnings"], counts])
}

#[test]
fn seeds_go_the_same_way_side_by_side_whether_a_panic_is_caught_or_ends_the_host() {
    let fails = "assert request != 9 or self.io.number > 1, 'no luck'";
    let dies = "if request == 9 and self.io.number == 1: import os; os.abort()";
    for (line, symptom) in [(fails, "AssertionError: no luck"), (dies, "SIGABRT")] {
        let Some(sample) = Sample::raft_with(line) else {
            return;
        };
        let options = "--seeds 12 --jobs 1 --shrink-time 0s";
        let alone = sample.simulate(1, options);
        assert!(
            matches!(symptoms(&alone)[..], [only] if only.contains(symptom)),
            "{alone}"
        );
        assert!(
            alone["groups"][0]["cases"][0]["count"].as_u64() < Some(12),
            "{alone}"
        );
        sample.hold_several_runs();
        assert_eq!(essence(&sample.simulate(1, options)), essence(&alone));
    }
}

#[test]
fn no_seed_is_blamed_for_what_only_several_do_to_a_host() {
    let shares = "if globals().setdefault('last', self.io.run) is not self.io.run and globals()['last'].now_us < 200_000: import os; os.abort()";
    let Some(sample) = Sample::raft_with(shares) else {
        return;
    };
    sample.hold_several_runs();
    let output = sample.exits(255, "simulate toy/toy.toml --seeds 2 --jobs 1");
    assert_says(
        &output,
        "the host failed while it held several runs, but in none of them alone",
    );
}

#[test]
fn a_loss_that_comes_from_a_value_which_runs_share_is_no_finding() {
    let Some(sample) = Sample::raft() else { return };
    sample.edit(
        "node.py",
        "        self.role = \"follower\"\n        self.stored_term",
        "        globals()['LAST'] = io.run\n        self.role = \"follower\"\n        self.stored_term",
    );
    sample.edit(
        "node.py",
        "self.lists[key].append(int(value))",
        "self.lists[key] += [int(value)] * (globals()['LAST'] is self.io.run)",
    );
    sample.simulate(0, "--seeds 6 --jobs 1");
    sample.hold_several_runs();
    let output = sample.exits(255, "simulate toy/toy.toml --seeds 6 --jobs 1");
    assert_says(
        &output,
        "one way beside other runs of the host, and another way twice alone: at ",
    );
}

#[test]
fn an_order_that_differs_only_between_processes_is_quoted() {
    let Some(sample) = Sample::raft_with("import os; self.io.trace('process', id=str(os.getpid()))") else {
        return;
    };
    let result = sample.simulate(0, "--seeds 6 --jobs 1");
    let warning = result["warnings"][0].as_str().unwrap();
    assert_eq!(warning.matches(r#""e": "process""#).count(), 2, "{warning}");
}

#[test]
fn a_finding_repeats_without_partita_by_the_command_of_its_bug_report() {
    let Some(sample) = Sample::raft_with("assert request < 9, 'no luck'") else {
        return;
    };
    let found = sample.simulate(1, "--seeds 1 --shrink-time 0s");
    let run = sample.run_of(&found["groups"][0]);
    let transcript = fs::read_to_string(run.join("transcript.txt")).unwrap();
    let last = transcript.lines().last().unwrap();
    assert!(last.starts_with("! ") && last.contains("no luck"), "{last}");

    sample.exits(0, "report runs/latest --bug-report toy");
    let page = fs::read_to_string(sample.file("bug-toy-0.md")).unwrap();
    assert!(!page.contains(sample.0.path().to_str().unwrap()), "{page}");
    assert!(page.contains("Traceback") && page.contains("sync=1"), "{page}");
    let command = page.lines().find(|it| it.starts_with("tar ")).unwrap();
    let repeated = Command::new("sh")
        .args(["-c", command])
        .current_dir(sample.file(""))
        .output()
        .unwrap();
    assert!(
        printed(&repeated).contains("AssertionError: no luck"),
        "{}",
        printed(&repeated)
    );
    let paths = files_with(&sample.file("bug-toy-0"), run.parent().unwrap().to_str().unwrap());
    assert_eq!(paths, [""; 0]);
    let effects = transcript.lines().filter_map(|it| it.strip_prefix("< "));
    let effects = String::from_iter(effects.map(|it| format!("{it}\n")));
    assert!(effects.len() > 500 && String::from_utf8_lossy(&repeated.stdout).contains(&effects));
}

#[test]
fn a_replay_stops_at_a_time_or_a_message_and_so_does_its_transcript() {
    let Some(sample) = Sample::raft() else { return };
    sample.exits(0, "simulate toy/toy.toml --seed 1 --report kept");
    let stopped = printed(&sample.exits(0, "replay kept --until 0.2s"));
    let transcript = stopped
        .split_whitespace()
        .find(|it| it.ends_with("transcript.txt"));
    let transcript = fs::read_to_string(sample.0.path().join(transcript.unwrap())).unwrap();
    let mut times = transcript.lines().filter_map(|it| it.strip_prefix("> time "));
    assert!((190_000..=200_000).contains(&times.next_back().unwrap().parse().unwrap()));
    let status = transcript
        .lines()
        .rfind(|it| it.starts_with("< status 1 "))
        .unwrap();
    let [role, term, position] = Vec::from_iter(status.split(' ').skip(3).take(3))[..] else {
        panic!("{status}")
    };
    let state = format!("n1 is {role} in term {term}, at position {position}");
    assert!(stopped.contains(&state), "{state}: {stopped}");
    assert_says(&sample.exits(0, "replay kept --until m3"), " #3 ");
    assert_says(&sample.exits(254, "replay kept --until 1h"), "the run ends at");
}

#[test]
#[ignore = "second tier: it waits for longer than a batch may take"]
fn a_debugger_may_hold_a_host() {
    let pause = "if request == 1 and not __import__('os').path.exists('held'): open('held', 'w'); __import__('time').sleep(13)";
    let Some(sample) = Sample::raft_with(pause) else {
        return;
    };
    assert_says(
        &sample.exits(255, "simulate toy/toy.toml --seeds 6 --jobs 1"),
        "--debugger",
    );
    fs::remove_file(sample.file("held")).unwrap();
    sample.exits(0, "simulate toy/toy.toml --seeds 6 --jobs 1 --debugger");
}
