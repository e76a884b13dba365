//! A user's host in the simulator. Each test changes a few lines of `fixed_leader_host.py`, which runs on the sample's `host.py`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use serde_json::Value;

use crate::folder::{Folder, assert_check_agrees, stored_verdict};
use crate::formats::assert_documented;
use crate::support::{json, lacks_python, mock, partita, printed, processes_with, until};

const REQUEST: &str = "        if self.io.number != LEADER:\n            self.io.answer(request, \"fail\"";

pub(crate) struct Sample(pub(crate) Folder);

impl Sample {
    /// The Raft that `partita new` writes.
    pub(crate) fn raft() -> Option<Sample> {
        if lacks_python() {
            return None;
        }
        let sample = Sample(Folder::new());
        sample.exits(0, "new toy --from host");
        sample.edit("toy.toml", "[host]", "[host]\nrecovery_limit = \"2s\"");
        Some(sample)
    }

    pub(crate) fn new() -> Option<Sample> {
        let sample = Sample::raft()?;
        fs::copy(mock("fixed_leader_host.py"), sample.file("node.py")).unwrap();
        sample.edit("toy.toml", "[host]", "[status]\nfixed_leader = true\n\n[host]");
        Some(sample)
    }

    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.0.path().join("toy").join(name)
    }

    pub(crate) fn edit(&self, name: &str, old: &str, new: &str) {
        let text = fs::read_to_string(self.file(name)).unwrap();
        assert_eq!(text.matches(old).count(), 1, "{old}");
        fs::write(self.file(name), text.replace(old, new)).unwrap();
    }

    /// Has each node run these lines at each request.
    pub(crate) fn at_request(&self, lines: &[&str]) {
        let lines = String::from_iter(lines.iter().map(|it| format!("        {it}\n")));
        self.edit("node.py", REQUEST, &(lines + REQUEST));
    }

    #[track_caller]
    pub(crate) fn exits(&self, code: i32, line: &str) -> Output {
        let mut command = partita(&Vec::from_iter(line.split(' ')));
        let output = command.current_dir(self.0.path()).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {}", printed(&output));
        output
    }

    #[track_caller]
    pub(crate) fn simulate(&self, code: i32, options: &str) -> Value {
        json(&self.exits(code, &format!("simulate toy/toy.toml --json {options}")))
    }

    pub(crate) fn run_of(&self, finding: &Value) -> PathBuf {
        self.0.path().join(finding["cases"][0]["run"].as_str().unwrap())
    }
}

/// The signatures of the findings, sorted.
pub(crate) fn symptoms(result: &Value) -> Vec<&str> {
    let findings = result["groups"].as_array().unwrap().iter();
    let mut all = Vec::from_iter(findings.map(|it| it["cases"][0]["symptom"].as_str().unwrap()));
    all.sort_unstable();
    all
}

#[track_caller]
pub(crate) fn assert_says(output: &Output, phrase: &str) {
    assert!(
        printed(output).contains(phrase),
        "no {phrase} in {}",
        printed(output)
    );
}

#[test]
fn a_correct_host_passes_alike_on_any_number_of_jobs_and_names_what_was_not_tested() {
    let Some(sample) = Sample::new() else { return };
    let [one, two] = [1, 2].map(|jobs| sample.simulate(0, &format!("--seeds 8 --jobs {jobs}")));
    assert_documented("partita simulate DEFINITION --json", &one);
    assert!(
        one["counts"]["ok_operations"].as_u64() > Some(100) && one["faults"]["power-cut"].as_u64() > Some(0)
    );
    assert_eq!((&one["counts"], &one["faults"]), (&two["counts"], &two["faults"]));
    assert_eq!(one["unrepeated_seed"], Value::Null);
    assert!(one["not_tested"].to_string().contains("the host writes no trace"));
    sample.simulate(0, "--seed 3");
    assert_check_agrees(&sample.0.path().join("runs/latest"), partita(&[]));

    sample.edit(
        "toy.toml",
        "[variables]",
        "[run]\nwithout_faults = [\"kill\"]\n[variables]",
    );
    assert_eq!(
        sample.simulate(0, "--seeds 8 --variable sync=0")["faults"]["power-cut"],
        Value::Null
    );
    sample.edit("toy.toml", "[variables]", "[node]\ntrace = true\n[variables]");
    assert_says(
        &sample.exits(3, "simulate toy/toy.toml --seeds 2"),
        "no node wrote to the trace",
    );
}

#[test]
fn a_lost_write_is_shrunk_stored_repeated_and_suppressed() {
    let Some(sample) = Sample::new() else { return };
    sample.edit("toy.toml", "sync = [1]", "idle = [0, 1]\nsync = [1, 0]");
    let found = sample.simulate(1, "--seeds 30 --shrink-time 10m");
    assert_documented("partita simulate DEFINITION --json", &found);
    let lost = found["groups"]
        .as_array()
        .unwrap()
        .iter()
        .find(|it| it["cases"][0]["signature"]["family"] == "lost")
        .unwrap();
    assert_eq!(
        lost["cases"][0]["needs"],
        serde_json::json!(["sync=0", "power-cut:leader"])
    );
    let run = sample.run_of(lost);
    let scenario: Value = serde_json::from_slice(&fs::read(run.join("scenario.json")).unwrap()).unwrap();
    let count = |name: &str| scenario[name].as_array().unwrap().len();
    assert!(count("schedule") + count("turns") <= 6, "{scenario}");
    assert_eq!(stored_verdict(&run)["verdict"], "invalid");
    assert!(run.join("report.html").is_file());
    assert_check_agrees(&run, partita(&[]));
    let replay = format!("replay {}", run.display());
    assert_says(&sample.exits(1, &replay), "lost write");

    let suppress = |needs: &str| {
        let known = format!("[[known]]\nfamily = \"lost-or-stale\"\nneeds = [{needs}]\n");
        fs::write(sample.file("toy.known.toml"), known).unwrap();
    };
    suppress("\"kill\", \"idle=0\"");
    assert_says(&sample.exits(0, &replay), "only suppressed violations came");
    suppress("\"kill\", \"idle=1\"");
    sample.exits(1, &replay);
    sample.edit("node.py", "[\"sync\"] == \"1\"", "[\"sync\"]");
    sample.exits(0, &replay);
}

#[test]
fn neither_a_crash_nor_a_wrong_step_in_every_seed_hides_another_finding() {
    let Some(sample) = Sample::new() else { return };
    sample.at_request(&[
        "if request < 4:",
        "    self.io.trace('grant', term=1, to=1)",
        "    self.io.trace('grant', term=1, to=2)",
        "assert request != 30 or self.io.run.settings['seed'] % 3, 'thirty'",
    ]);
    let found = sample.simulate(1, "--seeds 20 --variable sync=0 --shrink-time 0s");
    assert_eq!(found["seeds"], 20);
    let symptoms = symptoms(&found).join("; ");
    for part in [
        "consensus, one-vote",
        "history, lost",
        "processes, AssertionError: thirty",
    ] {
        assert!(symptoms.contains(part), "no {part} in {symptoms}");
    }
    for finding in found["groups"].as_array().unwrap() {
        let run = sample.run_of(finding);
        assert_check_agrees(&run, partita(&[]));
        if finding["cases"][0]["signature"]["family"] == "one-vote" {
            let page = fs::read_to_string(run.join("report.html")).unwrap();
            assert!(
                page.contains(r#""invariants":[{"name":"one-vote""#),
                "the page lacks the trace"
            );
            crate::pages::browse(&run.join("report.html"));
        }
    }
}

#[test]
fn each_way_not_to_recover_is_a_finding_of_its_own() {
    let Some(sample) = Sample::new() else { return };
    let sends = "if length < len(self.log):";
    sample.edit("node.py", sends, "if length == len(self.log) - 1:");
    let found = sample.simulate(1, "--seeds 4 --shrink-time 0s");
    assert_eq!(symptoms(&found), ["recovery, lagging-replica"]);
    sample.edit("node.py", "if length == len(self.log) - 1:", sends);
    let waits = "request, self.held = getattr(self, 'held', None), (request, call, arguments)";
    sample.at_request(&[
        waits,
        "if request is None: return",
        "request, call, arguments = request",
    ]);
    let found = sample.simulate(1, "--seeds 2 --shrink-time 0s");
    assert_eq!(
        symptoms(&found),
        ["recovery, unavailable, a lone append is not answered"]
    );
    sample.edit(
        "node.py",
        waits,
        "return self.io.answer(request, 'fail', 'closed for good')",
    );
    let found = sample.simulate(1, "--seeds 2 --shrink-time 0s");
    assert_eq!(
        symptoms(&found),
        ["recovery, unavailable, a leader does not serve, closed for good"]
    );
    assert!(
        found["groups"][0]["cases"][0]["story"]
            .to_string()
            .contains("closed for good")
    );
}

#[test]
fn stale_reads_that_outlast_the_faults_are_not_called_lost_writes() {
    let Some(sample) = Sample::new() else { return };
    // Reads lack the last entry until the followers have it.
    let read = "for key, value in self.log if key";
    let stale =
        "for key, value in self.log[: -1 if set(self.copied.values()) != {len(self.log)} else None] if key";
    sample.edit("node.py", read, stale);
    let found = sample.simulate(1, "--seeds 10 --nodes 3 --shrink-time 0s");
    assert_eq!(symptoms(&found), ["history, stale, list"]);
    // Followers serve an empty list for good.
    sample.edit("node.py", stale, read);
    sample.at_request(&[
        "if call == 'read' and self.io.number != LEADER:",
        "    return self.io.answer(request, 'ok', '[]')",
    ]);
    let found = sample.simulate(1, "--seeds 20 --nodes 3 --shrink-time 0s");
    assert_eq!(symptoms(&found), ["history, stale, list"]);
}

#[test]
fn nodes_that_answer_each_other_without_end_are_found_long_before_the_limit() {
    let Some(sample) = Sample::new() else { return };
    sample.edit("toy.toml", "\"2s\"", "\"1h\"");
    let copied = "self.copied[sender] = max(self.copied[sender], message[\"length\"])";
    let answers = "self.io.send(sender, 'Entries', {'after': 0, 'entries': []})";
    sample.edit("node.py", copied, answers);
    sample.edit("node.py", "self.log[length:]", "[]");
    let found = sample.simulate(1, "--seed 0 --nodes 3 --shrink-time 0s");
    assert!(found["cluster_seconds"].as_f64() < Some(10.0));
    let story = found["groups"][0]["cases"][0]["story"].to_string();
    assert!(story.contains("answer each other without end"), "{story}");
}

#[test]
fn a_host_that_does_not_repeat_is_named_and_its_failing_run_is_kept() {
    let Some(sample) = Sample::new() else { return };
    sample.at_request(&[
        "import os",
        "self.io.send(self.io.number + 5, os.urandom(8).hex(), None) if self.io.number < 5 else None",
    ]);
    let found = sample.simulate(1, "--seeds 10 --variable sync=0");
    assert!(found["unrepeated_seed"].is_u64(), "{found}");
    assert_eq!(
        found["warnings"].to_string().matches("`send ").count(),
        2,
        "{found}"
    );
    assert_eq!(found["groups"][0]["cases"][0]["shrank"], "not-repeated");
    assert_eq!(
        stored_verdict(&sample.run_of(&found["groups"][0]))["verdict"],
        "invalid"
    );
}

#[test]
fn a_host_that_writes_nonsense_or_hangs_gets_an_error_and_loses_no_finding() {
    let Some(sample) = Sample::new() else { return };
    sample.at_request(&["TROUBLE"]);
    let trouble = |old: &str, new: &str| sample.edit("node.py", old, new);
    trouble("TROUBLE", "print('listening on port 80')");
    let output = sample.exits(255, "simulate toy/toy.toml --jobs 1");
    assert_says(
        &output,
        "in seed 0, the host wrote `listening on port 80`, where Partita expects an effect",
    );
    trouble(
        "print('listening on port 80')",
        "self.io.trace('grant', term='high')",
    );
    assert_says(
        &sample.exits(255, "simulate toy/toy.toml"),
        "which can't be read: `term`",
    );
    let twice = "[self.io.trace('grant', term=1, to=it) for it in (1, 2)]";
    trouble(
        "self.io.trace('grant', term='high')",
        &format!("{twice}\n        while request > 9: input()"),
    );
    let output = sample.exits(1, "simulate toy/toy.toml --jobs 1");
    assert_says(&output, "broken invariant: one-vote");
    assert_says(&output, "the host hangs: 10 s after `time ");
    assert_eq!(
        stored_verdict(&sample.0.path().join("runs/latest"))["verdict"],
        "invalid"
    );
}

#[test]
fn a_definition_or_a_program_that_is_no_host_is_refused() {
    let Some(sample) = Sample::new() else { return };
    for (line, why) in [
        ("simulate toy/toy.toml --variable synk=0", "`sync`"),
        ("simulate toy/toy.toml --nodes 6", "1 to 5 voters"),
        (
            "simulate toy/toy.toml --defect stale-reads",
            "--defect is not for a definition",
        ),
        (
            "simulate raft --variable sync=0",
            "for a definition with a [host]",
        ),
        ("hunt toy/toy.toml --nemesis kill", "can't obey --nemesis"),
        ("hunt toy/toy.toml --rate 5", "only processes obey --rate"),
    ] {
        assert_says(&sample.exits(254, line), why);
    }
    let with = |keys: &str| format!("host.command = 'python3 node.py'\n{keys}");
    for (keys, why) in [
        ("run.without_faults = ['kil']", "has `kil`, which is none of"),
        ("run.without_faults = ['kill:most']", "unknown shape"),
        ("run.consistency = 'eventual'", "the consistency `eventual`"),
        ("run.consistency = 'sequentail'", "`consistency` in [run]"),
        ("run.time-limit = '5s'", "only processes obey [run] time_limit"),
        ("run.model = 'list'", "can't obey [run] model"),
        ("cluster.least_nodes = 4", "needs at least 4 nodes"),
    ] {
        fs::write(sample.file("toy.toml"), with(keys)).unwrap();
        assert_says(&sample.exits(254, "simulate toy/toy.toml --nodes 3"), why);
    }
    for (definition, why) in [
        ("name = 'toy'", "has no [host]"),
        (
            "[host]\ncommand = './unbuilt'",
            "build it, or correct [host] command",
        ),
        (
            "[host]\ncommand = 'echo hello'",
            "must begin with the line `host 1`",
        ),
        ("[host]\ncommand = 'echo host 2'", "has version 2"),
        ("[host]\ncommand = 'echo host 1 fly'", "lists the command `fly`"),
        ("[host]\ncommand = './a {b}'\n[variables]\nb = 1", "toy.toml:2: "),
    ] {
        fs::write(sample.file("toy.toml"), definition).unwrap();
        assert_says(&sample.exits(254, "simulate toy/toy.toml"), why);
    }
}

#[test]
fn a_hunt_follows_a_finding_of_the_host_from_night_to_night() {
    let Some(sample) = Sample::new() else { return };
    // It comes in every seed, so the shortest night finds it.
    let crash = "assert request < 5, 'five'";
    sample.at_request(&[crash]);
    let night = |code| {
        json(&sample.exits(
            code,
            "hunt toy/toy.toml --dir nights --time-budget 1s --shrink-time 0s --json",
        ))
    };
    let first = night(1);
    assert_documented("partita hunt --json", &first);
    assert_eq!(first["groups"][0]["history"], "new");
    let command = first["groups"][0]["command"].as_str().unwrap();
    sample.exits(1, command.split_once(' ').unwrap().1);
    assert_eq!(night(1)["groups"][0]["history"], "ongoing");
    sample.edit("node.py", crash, "pass");
    let fixed = night(0);
    assert_eq!(fixed["groups"][0]["history"], "not-seen");
    assert_eq!(
        fixed["groups"][0]["cases"][0]["tries"]["recent_runs"],
        fixed["simulated"]["seeds"]
    );
}

#[test]
fn a_batch_may_be_longer_than_the_pipes_in_both_directions() {
    let Some(sample) = Sample::new() else { return };
    // All of them arrive in one batch, and each is answered with a long line.
    sample.at_request(&["if request == 1: [self.io.send(2, 'Ping', {'entries': [], 'after': 0, 'length': 0}) for _ in range(9000)]"]);
    sample.edit("node.py", "        if self.io.number == LEADER:\n            self.copied", "        if 'length' in message and 'after' in message:\n            return print('log 2', 'x' * 100)\n        if self.io.number == LEADER:\n            self.copied");
    sample.edit(
        "toy.toml",
        "[status]",
        "[run]\nwithout_faults = ['loss', 'duplicate', 'reorder']\n[status]",
    );
    sample.simulate(0, "--seeds 1 --nodes 3");
}

#[test]
fn a_crash_is_seen_although_children_hold_the_output_and_none_of_them_is_left() {
    let Some(sample) = Sample::new() else { return };
    let mark = sample.file("child").display().to_string();
    sample.at_request(&[
        "import subprocess, sys",
        &format!("for it in (False, True): subprocess.Popen([sys.executable, '-c', 'import time; time.sleep(600)', '{mark}'], start_new_session=it)"),
        "raise RuntimeError('broken')",
    ]);
    let found = sample.simulate(1, "--seeds 1 --shrink-time 0s");
    assert!(symptoms(&found)[0].contains("RuntimeError: broken"), "{found}");
    until("the children are gone", || processes_with(&mark).is_empty());
}

#[test]
fn a_host_is_blamed_for_a_signal_only_if_that_comes_again() {
    let Some(sample) = Sample::new() else { return };
    sample.at_request(&[
        "import os",
        "if not os.path.exists('once'): open('once', 'w'); os.kill(os.getpid(), 15)",
    ]);
    sample.simulate(0, "--seeds 2 --jobs 1");
    assert!(sample.file("once").exists());
    sample.edit("node.py", "not os.path.exists('once')", "True");
    let found = sample.simulate(1, "--seeds 1 --shrink-time 0s");
    assert!(symptoms(&found)[0].contains("SIGTERM"), "{found}");
}

#[test]
fn no_host_outlives_a_simulation_that_is_killed() {
    let Some(sample) = Sample::new() else { return };
    let (mark, script) = (sample.file("stuck"), sample.file("node.py"));
    sample.at_request(&["open('stuck', 'w').close()", "__import__('time').sleep(600)"]);
    sample.edit(
        "toy.toml",
        "python3 node.py",
        &format!("python3 {}", script.display()),
    );
    let mut command = partita(&["simulate", "toy/toy.toml"]);
    let mut search = command
        .current_dir(sample.0.path())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    until("the host hangs", || Path::exists(&mark));
    search.kill().unwrap();
    search.wait().unwrap();
    until("the hosts are gone", || {
        processes_with(script.to_str().unwrap()).is_empty()
    });
}
