//! Maelstrom's nodes in virtual time: a seed repeats, and search, `shrink` and `replay` build on that.

#![cfg(target_arch = "x86_64")]

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::folder::Folder;
use crate::formats::assert_documented;
use crate::support::{
    assert_run_documented, has_netns, json, lacks_python, partita, printed, processes_with, python, root,
    skip_without, small_turn, until,
};

/// A folder in which to run commands.
struct Home {
    folder: Folder,
    /// The interpreter itself. What is on the search path may be a script that takes long to find it.
    python: &'static str,
}

impl Home {
    fn new() -> Option<Home> {
        // Without namespaces, nodes see other pids and paths in each run.
        if lacks_python() || skip_without("namespaces", has_netns()) {
            return None;
        }
        Some(Home {
            folder: Folder::new(),
            python: python()?,
        })
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn write_program(&self, name: &str, text: &str) {
        fs::write(self.path(name), text).unwrap();
        fs::set_permissions(self.path(name), fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// Writes a program of the repository as `node`, with some texts replaced.
    fn write_node(&self, source: &str, changes: &[(&str, &str)]) {
        let mut text = fs::read_to_string(root().join("harness").join(source)).unwrap();
        for (old, new) in [("/usr/bin/env python3", self.python)].iter().chain(changes) {
            assert!(text.contains(old), "{source} has no {old}");
            text = text.replacen(old, new, 1);
        }
        self.write_program("node", &text);
    }

    fn command(&self, line: &str) -> Command {
        let mut command = partita(&Vec::from_iter(line.split_whitespace()));
        command
            .current_dir(&self.folder)
            .env("OUTSIDE", self.path("outside"));
        command
    }

    #[track_caller]
    fn run(&self, line: &str, code: i32) -> Output {
        let _turn = small_turn();
        let output = self.command(line).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {}", printed(&output));
        output
    }

    /// Runs a command, which must say each of these.
    #[track_caller]
    fn says(&self, line: &str, code: i32, all: &[&str]) -> String {
        let text = Vec::from_iter(printed(&self.run(line, code)).split_whitespace()).join(" ");
        for words in all {
            assert!(text.contains(words), "no `{words}` in {text}");
        }
        text
    }

    /// The history of a valid test.
    #[track_caller]
    fn history(&self, line: &str) -> String {
        self.run(line, 0);
        unpacked(&self.path("store/latest/history.jsonl.gz"))
    }
}

fn unpacked(file: &Path) -> String {
    let text = String::from_utf8(Command::new("gzip").arg("-dc").arg(file).output().unwrap().stdout).unwrap();
    assert!(text.lines().count() > 10, "{}: {text}", file.display());
    text
}

/// The exit code of a usage error.
const USAGE: i32 = 254;
const IDS: &str = "maelstrom test --virtual-time -w unique-ids --node-count 2 --concurrency 3n --time-limit 2 --rate 50 --bin";

fn with_many_waits() -> Option<Home> {
    let home = Home::new()?;
    home.write_node("tests/nodes/many_waits.py", &[]);
    Some(home)
}

#[test]
fn threads_clocks_randomness_and_addresses_follow_the_seed_and_a_print_changes_nothing() {
    let Some(home) = with_many_waits() else { return };
    let history = |words: &str| home.history(&format!("{IDS} node {words}"));
    assert_eq!(
        history("addresses --seed 1"),
        history("addresses --seed 1 --log-stderr")
    );
    let plain = history("--seed 1");
    assert_eq!(plain, history("prints --seed 1"));
    assert!(
        fs::read_to_string(home.path("store/latest/node-logs/n0.log"))
            .unwrap()
            .contains("waits for")
    );
    assert_ne!(plain, history("--seed 2"));
}

#[test]
fn each_way_to_wait_takes_its_time_also_behind_a_shell() {
    let Some(home) = with_many_waits() else { return };
    let node = home.path("node");
    home.write_program(
        "wrapper",
        &format!(
            "#!/bin/sh\nexec 3<&0\ncat <&3 | '{}' waits | tee copy &\nwait\n",
            node.display()
        ),
    );
    let line = format!("{IDS} wrapper --seed 1");
    assert_eq!(home.history(&line), home.history(&line));
}

#[test]
fn requests_that_are_read_together_find_different_times() {
    let Some(home) = with_many_waits() else { return };
    home.run(
        &format!("{IDS} node stamps --rate 2000 --nemesis pause --nemesis-interval 0.2 --seed 1"),
        0,
    );
}

#[test]
#[ignore = "second tier: 16,000 messages"]
fn a_storm_of_messages_ends_the_run() {
    let Some(home) = with_many_waits() else { return };
    home.says(
        &format!("{IDS} node storms --seed 1"),
        255,
        &["They go in circles", r#""type": "generate""#],
    );
}

#[test]
fn a_raft_repeats_under_every_kind_of_fault_and_from_its_plan() {
    let Some(home) = Home::new() else { return };
    home.write_node("examples/maelstrom/raft.py", &[]);
    let faults = "partition,delay,loss,reorder,duplicate,pause,kill,clock-skew,clock-jump";
    let line = format!(
        "maelstrom test --virtual-time --bin node --node-count 3 --time-limit 20 --rate 30 --latency 5 --latency-dist exponential \
         --nemesis {faults} --nemesis-interval 4 --seed 3 --json"
    );
    let told = json(&home.run(&line, 0));
    assert_run_documented(&told);
    for fault in faults.split(',') {
        assert!(
            told["faults"][fault]["took"].as_u64() > Some(0),
            "{fault}: {told}"
        );
    }
    let again = json(&home.run("replay store/latest --times 2 --json", 0));
    assert_documented("partita replay --json", &again);
    assert_eq!(again["exactly_again"], 2, "{again}");
}

#[test]
#[ignore = "second tier: a long run"]
fn a_replay_shows_the_faults_in_force_and_tells_drops_from_delays() {
    let Some(home) = Home::new() else { return };
    home.write_node("examples/maelstrom/raft.py", &[]);
    for (fault, is_dropped) in [("partition:n1>n2+n3", true), ("delay:n1>n2+n3", false)] {
        let schedule = format!("[[schedule]]\nfaults = [\"{fault}\"]\nat_ms = 100\nfor_ms = 3000");
        fs::write(home.path("faults.toml"), schedule).unwrap();
        let run = "run maelstrom --binary ./node --virtual-time --nodes 3 --schedule faults.toml";
        home.run(&format!("{run} --time-limit 4s --min-ok 1 --seed 1"), 0);
        let name = fault.split(':').next().unwrap();
        let text = home.says(
            "replay runs/latest --until 3s --runs-dir stopped",
            0,
            &[
                &format!("0.100000 s fault: {name}"),
                &format!("in force since 0.100000 s: {name}"),
                " s client ",
            ],
        );
        assert_eq!(text.contains("from n1 to n2 is dropped"), is_dropped, "{text}");
        assert!(!text.contains("end of"), "{text}");
    }
}

#[test]
fn a_go_node_repeats() {
    let Some(home) = Home::new() else { return };
    if skip_without("go", Command::new("go").arg("version").output().is_ok()) {
        return;
    }
    home.run("new source --workload broadcast --language go", 0);
    let mut build = Command::new("go");
    let built = build
        .args(["build", "-o", "../node", "."])
        .current_dir(home.path("source"))
        .output()
        .unwrap();
    assert!(built.status.success(), "{}", printed(&built));
    // The starter tells its peers nothing.
    let line = "maelstrom test --virtual-time -w broadcast --bin node --node-count 3 --time-limit 5 --rate 50 --seed 1";
    home.says(line, 1, &["Lost element", "second run: repeats exactly"]);
}

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn only_a_failure_that_comes_again_is_said_to_repeat() {
    let Some(home) = with_many_waits() else { return };
    home.says(
        &format!("{IDS} node repeats"),
        1,
        &["second run: repeats exactly"],
    );
    assert!(!home.path("store/latest/second-run").exists());
    home.says(
        &format!("{IDS} node exits"),
        255,
        &["has had enough", "repeats exactly"],
    );
    let text = home.says(
        &format!("{IDS} node outside"),
        1,
        &["does not repeat: they part at", "in the messages of n"],
    );
    assert!(!text.contains("repeats exactly") && home.path("store/latest/second-run").exists());
    home.says(
        "replay store/latest",
        1,
        &["a run was not the same as the original: they part at"],
    );
}

#[test]
fn a_loop_and_an_unknown_wait_are_named_and_are_no_finding() {
    let Some(home) = with_many_waits() else { return };
    for (habit, said) in [
        ("loops", "without waiting, in its thread `node`"),
        ("opens", "the system call `openat`"),
    ] {
        home.says(
            &format!("{IDS} node {habit}"),
            255,
            &[said, "test without --virtual-time"],
        );
        let verdict = fs::read_to_string(home.path("store/latest/verdict.json")).unwrap();
        assert_eq!(
            serde_json::from_str::<serde_json::Value>(&verdict).unwrap()["verdict"],
            "harness-failure"
        );
    }
}

#[test]
fn a_container_that_refuses_copies_of_descriptors_is_named_and_not_the_node() {
    /// Runs its arguments under a filter that fails `pidfd_getfd` with `EPERM`, as Docker's does.
    const REFUSING: &str = r#"
import ctypes, os, struct, sys
steps = [(0x20, 0, 0, 0), (0x15, 0, 1, 438), (6, 0, 0, 0x50001), (6, 0, 0, 0x7FFF0000)]
steps = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
prctl = ctypes.CDLL(None).prctl
assert prctl(38, 1, 0, 0, 0) == prctl(22, 2, struct.pack("HP", 4, ctypes.addressof(steps))) == 0
os.execv(sys.argv[1], sys.argv[1:])
"#;
    let Some(home) = with_many_waits() else { return };
    let (_turn, test) = (small_turn(), home.command(&format!("{IDS} node")));
    let output = Command::new(home.python)
        .args(["-c", REFUSING])
        .arg(test.get_program())
        .args(test.get_args())
        .current_dir(&home.folder)
        .output()
        .unwrap();
    let text = printed(&output);
    assert_eq!(output.status.code(), Some(255), "{text}");
    assert!(text.contains("SYS_PTRACE") && !text.contains("`read`"), "{text}");
}

#[test]
fn no_node_outlives_a_controller_that_is_killed() {
    let Some(home) = with_many_waits() else { return };
    let (_turn, node) = (small_turn(), home.path("node").display().to_string());
    let mut command = home.command(&format!("{IDS} node --time-limit 80000"));
    let mut controller = command
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    until("both nodes run", || processes_with(&node).len() >= 2);
    controller.kill().unwrap();
    controller.wait().unwrap();
    until("they are gone", || processes_with(&node).is_empty());
}

/// Answers `init`, and then does this with each request.
fn write_simple_node(home: &Home, at_start: &str, at_request: &str) {
    let source = format!(
        r#"#!{}
import json, os, sys, time
def reply(**body):
    body["in_reply_to"] = request["body"]["msg_id"]
    print(json.dumps({{"src": request["dest"], "dest": request["src"], "body": body}}), flush=True)
{at_start}
for request in map(json.loads, sys.stdin):
    if request["body"]["type"] == "init":
        reply(type="init_ok")
    else:
        {at_request}
"#,
        home.python
    );
    home.write_program("node", &source);
}

#[test]
fn a_node_can_assert_on_both_clocks_and_repeats() {
    let Some(home) = Home::new() else { return };
    let asserts = r#"
path = os.environ["ANTITHESIS_SDK_LOCAL_OUTPUT"]
print(f'Assertion output will be sent to: "{path}"\n')
fields = dict(hit=True, must_hit=True, assert_type="always", condition=False, message="one vote a term", id="1")
print(json.dumps({"antithesis_assert": fields}), file=open(path, "a"), flush=True)"#;
    write_simple_node(
        &home,
        asserts,
        r#"reply(type="generate_ok", id=[path, request["src"], request["body"]["msg_id"]])"#,
    );
    let failed = "`always: one vote a term` on n";
    home.says(&format!("{IDS} node"), 1, &[failed, "repeats exactly"]);
    let text = home.says(
        &format!("{} node", IDS.replace("--virtual-time", "")),
        1,
        &[failed],
    );
    assert!(!text.contains("not a message"), "{text}");
}

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn a_search_whose_seeds_test_nothing_says_why_and_names_a_panic() {
    let Some(home) = Home::new() else { return };
    let panics = r#"print("thread 'main' panicked at src/main.rs:7:5:\nno leader", file=sys.stderr)"#;
    write_simple_node(&home, panics, r#"reply(type="error", code=11)"#);
    home.says(
        "simulate maelstrom --binary ./node --guided --seeds 2 --faulty 1s",
        3,
        &[
            "2 of 2 seeds did too little for a pass. In ",
            "panicked at src/main.rs",
        ],
    );
}

#[test]
fn an_interrupted_run_does_not_wait_for_slow_nodes_to_recover() {
    let Some(home) = Home::new() else { return };
    // Each second of virtual time takes very many, and the requests that are open have five left.
    let slow = r#"open(os.environ["OUTSIDE"], "w"); [(time.sleep(0.001), sum(range(1_000_000))) for _ in range(10**9)]"#;
    write_simple_node(&home, "", slow);
    let _turn = small_turn();
    let mut command = home.command(&format!("{IDS} node --json"));
    let run = command
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    until("a node has a request", || home.path("outside").exists());
    kill(Pid::from_raw(run.id().cast_signed()), Signal::SIGTERM).unwrap();
    let told = json(&run.wait_with_output().unwrap());
    assert_eq!(
        (&told["ended"], &told["verdict"]),
        (&"interrupted".into(), &"not-exercised".into())
    );
    assert!(told["facts"]["recovery time"].is_null(), "{told}");
}

#[test]
fn what_virtual_time_lacks_is_refused() {
    let Some(home) = with_many_waits() else { return };
    home.says(
        &format!("{IDS} node --nemesis power-cut"),
        USAGE,
        &["virtual time has only faults of"],
    );
    home.says("simulate maelstrom", USAGE, &["--binary ./my_node.py"]);
    home.says(
        "simulate raft --binary ./node",
        USAGE,
        &["but for `partita simulate maelstrom`"],
    );
    home.says(
        "simulate maelstrom --binary ./node -- --seed 1",
        USAGE,
        &["after `--`"],
    );
    home.says(
        "simulate maelstrom --binary ./node --guided -- --nemesis corrupt",
        USAGE,
        &["never draws `corrupt`"],
    );
    home.says("replay --until 3", USAGE, &["such as 3.25s"]);
}

#[test]
#[ignore = "second tier: dozens of runs"]
fn a_bug_in_raft_is_found_shrunk_and_looked_into_with_prints() {
    let Some(home) = Home::new() else { return };
    let bug = (
        r#"(body["last_term"], body["last_index"]) >= (self.term_of(last), last)"#,
        r#"body["last_term"] >= self.term_of(last)"#,
    );
    home.write_node("examples/maelstrom/raft.py", &[bug]);
    let found = json(&home.run(
        "simulate maelstrom --binary ./node --guided --nodes 3 --faulty 2s --until-found --report found --json",
        1,
    ));
    assert_documented("partita simulate maelstrom --json", &found);
    assert!(
        fs::read_to_string(home.path("found/verdict.json"))
            .unwrap()
            .contains("repeats exactly")
    );

    let small = json(&home.run("shrink found --json", 1));
    assert_documented("partita shrink --json of a run", &small);
    assert_eq!((&small["hits"], &small["runs"]), (&1.into(), &1.into()));
    let size = |side: &str, what: &str| small[side][what].as_u64().unwrap();
    assert!(
        size("after", "faults") < size("before", "faults") && size("after", "requests") <= 30,
        "{small}"
    );
    home.run("run --plan small-plan.toml", 1);
    let before = unpacked(&home.path("runs/latest/history.jsonl.gz"));

    let print = "        print(time.time(), 'stands in term', self.term + 1, file=__import__('sys').stderr)\n        self.store_vote(self.term + 1";
    home.write_node(
        "examples/maelstrom/raft.py",
        &[bug, ("        self.store_vote(self.term + 1", print)],
    );
    home.run("run --plan small-plan.toml", 1);
    assert_eq!(before, unpacked(&home.path("runs/latest/history.jsonl.gz")));
    assert!(
        fs::read_to_string(home.path("runs/latest/report.html"))
            .unwrap()
            .contains("stands in term")
    );

    let text = home.says(
        "replay runs/latest --until 0.7s --runs-dir stopped",
        0,
        &["stopped at 0.7s"],
    );
    assert!(text.contains(" sends m"), "{text}");
    let text = home.says(
        "replay runs/latest --until m12 --runs-dir stopped",
        0,
        &["sends m12 ", "stopped at m12"],
    );
    assert!(!text.contains("m40 "), "{text}");
    home.says(
        "replay runs/latest --until 9999s --runs-dir stopped",
        USAGE,
        &["the run ends before"],
    );
}

#[test]
#[ignore = "second tier: a guided run with each tactic"]
fn the_example_raft_survives_guided_faults() {
    let Some(home) = Home::new() else { return };
    home.write_node("examples/maelstrom/raft.py", &[]);
    home.says(
        "simulate maelstrom --binary ./node --guided --seeds 10 --faulty 8s -- --nemesis standard,kill,duplicate",
        0,
        &["10 seeds"],
    );
    assert_eq!(fs::read_dir(home.path("runs")).unwrap().count(), 0);
}

#[test]
#[ignore = "second tier: guided runs, and the same from their plans"]
fn the_plan_of_a_guided_run_has_the_same_history() {
    let Some(home) = Home::new() else { return };
    home.write_node("examples/maelstrom/raft.py", &[]);
    for seed in [2, 4] {
        let options = format!(
            "--binary ./node --virtual-time --nodes 3 --workload cas-chain --latency 3ms --rate 30 --min-ok 0 --seed {seed}"
        );
        let run = |line: &str| {
            PathBuf::from(
                json(&home.run(&format!("run --json {line}"), 0))["run_dir"]
                    .as_str()
                    .unwrap(),
            )
        };
        let asked = run(&format!(
            "maelstrom {options} --time-limit 8s --nemesis-interval 1s --nemesis standard,kill,clock-skew"
        ));
        let guided = run(&format!(
            "--plan {}/plan.toml --job=is_guided=true",
            asked.display()
        ));
        let planned = run(&format!("--plan {}/plan.toml", guided.display()));
        let history = |run: &Path| unpacked(&run.join("history.jsonl.gz"));
        assert!(history(&guided).matches("healed").count() > 10);
        assert_eq!(history(&guided), history(&planned));
    }
}
