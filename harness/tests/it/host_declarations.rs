//! What a host adds to the simulator, and the checks of its liveness. Each test changes a few lines of a correct host.

use std::fs;

use serde_json::{Value, json};

use crate::simulated_hosts::{Sample, assert_says, symptoms};

const ACTS: &str = "if call == 'act': self.acted = True; return self.io.answer(request, 'ok')";
const REQUEST_OF_RAFT: &str = "        if self.role != \"leader\":\n            self.io.answer";

impl Sample {
    fn declare(&self, keys: &str) {
        self.edit("toy.toml", "[host]", &format!("[host]\n{keys}"));
    }

    fn lists(&self, commands: &str) {
        self.edit("node.py", "commands=[]", &format!("commands=[{commands}]"));
    }

    /// The first finding of a search, shrunk.
    #[track_caller]
    fn first_case(&self) -> Value {
        let found = self.simulate(
            1,
            "--nodes 3 --seeds 200 --until-found --jobs 1 --shrink-time 10m",
        );
        found["groups"][0]["cases"][0].clone()
    }

    /// The symptom and the story of the first finding of a search.
    #[track_caller]
    fn first_sight(&self) -> (String, String) {
        let found = self.simulate(1, "--nodes 3 --seeds 200 --until-found --jobs 1 --shrink-time 0s");
        (
            symptoms(&found).join("; "),
            found["groups"][0]["cases"][0]["story"].to_string(),
        )
    }
}

#[test]
fn actions_and_failure_points_are_drawn_shrunk_and_ruled_out_by_their_names() {
    let Some(sample) = Sample::new() else { return };
    sample.declare("actions = ['poke', 'idle']\nfailure_points = ['jam', 'remote']");
    sample.at_request(&[
        "if call == 'act' and arguments[0] == 'idle': return self.io.answer(request, 'ok')",
        ACTS,
        "self.io.always(not (self.io.fails('jam') and hasattr(self, 'acted')), 'no poked node jams')",
    ]);
    let case = sample.first_case();
    assert_eq!(case["symptom"], "assertions, no poked node jams");
    let needs = Vec::from_iter(
        case["needs"]
            .as_array()
            .unwrap()
            .iter()
            .map(|it| it.as_str().unwrap().split(':').next()),
    );
    assert_eq!(needs, [Some("jam"), Some("poke")], "{case}");
    sample.exits(1, &format!("replay {}", case["run"].as_str().unwrap()));

    sample.edit(
        "toy.toml",
        "[variables]",
        "[run]\nwithout_faults = ['poke']\n[variables]",
    );
    let passed = sample.simulate(0, "--seeds 30");
    let (faults, gaps) = (&passed["faults"], passed["not_tested"].to_string());
    assert!(
        gaps.contains("\"`remote`, which no node has reached") && !gaps.contains("jam"),
        "{gaps}"
    );
    assert!(
        faults["poke"].is_null() && faults["idle"].is_u64() && faults["jam"].is_u64(),
        "{faults}"
    );
}

#[test]
fn a_name_that_a_suppression_could_not_tell_apart_is_refused() {
    for (keys, why) in [
        ("actions = ['kill']", "is a fault of the simulator"),
        ("actions = ['a=1']", "in small letters, digits and hyphens"),
        (
            "actions = ['poke']\nfailure_points = ['poke']",
            "has `poke` twice",
        ),
        ("promises = ['speed']", "calls-return"),
    ] {
        let Some(sample) = Sample::new() else { return };
        sample.declare(keys);
        assert_says(&sample.exits(254, "simulate toy/toy.toml"), why);
    }
}

#[test]
fn a_fixed_leader_must_serve_without_a_follower_unless_it_needs_all_nodes() {
    let Some(sample) = Sample::new() else { return };
    sample.at_request(&[
        "if min(self.copied.values(), default=0) + 1 < len(self.log): return self.io.answer(request, 'fail')",
    ]);
    let (symptom, story) = sample.first_sight();
    assert!(
        symptom.contains("a leader does not serve") && story.contains("without the other nodes"),
        "{story}"
    );
    sample.declare("needs_all_nodes = true");
    let found = sample.exits(0, "simulate toy/toy.toml --seeds 3 --nodes 3");
    assert_says(&found, "nothing was violated");
    assert_says(&found, "service while a node is away");
}

#[test]
fn a_leader_whose_heartbeats_pass_its_stuck_disk_keeps_the_majority_from_serving() {
    let Some(sample) = Sample::raft() else { return };
    let beat = "        if self.role == 'leader' and self.io._writing:\n            [self.io.send(it, 'beat', {'kind': 'beat', 'term': self.term}) for it in self.peers]\n";
    sample.edit(
        "node.py",
        "        self.ticks_left -= 1\n",
        &format!("{beat}        self.ticks_left -= 1\n"),
    );
    let follow =
        "            case 'beat', 'follower':\n                self.ticks_left = self.election_timeout()\n";
    sample.edit(
        "node.py",
        "            case \"propose\", _:",
        &format!("{follow}            case \"propose\", _:"),
    );
    let case = sample.first_case();
    assert_eq!(case["needs"], json!(["stuck-fsync"]), "{case}");
    assert!(case["story"].to_string().contains("while no write of"), "{case}");
}

#[test]
fn a_stop_must_end_and_may_promise_to_answer_first() {
    let Some(sample) = Sample::new() else { return };
    sample.lists("'stop'");
    let tick = "        elif command == \"tick\":";
    sample.edit(
        "host.py",
        tick,
        &format!("        elif command == 'stop':\n            pass\n{tick}"),
    );
    assert_eq!(sample.first_sight().0, "invariants, stop-ends");
    sample.edit(
        "host.py",
        "'stop':\n            pass",
        "'stop':\n            print('exit', number)",
    );
    sample.at_request(&["if request % 5 == 0 and self.io.run.now_us < 1_000_000: return"]);
    sample.simulate(0, "--seeds 6");
    sample.declare("promises = ['calls-return-at-stop']");
    assert_eq!(sample.first_sight().0, "invariants, calls-return-at-stop");
}

#[test]
fn a_call_must_return_if_that_is_promised() {
    let Some(sample) = Sample::new() else { return };
    sample.declare("promises = ['calls-return', 'calls-return-at-stop']");
    let gaps = sample.simulate(0, "--seeds 6")["not_tested"].to_string();
    assert!(gaps.contains("`calls-return-at-stop`, since"), "{gaps}");
    sample.at_request(&["if request == 7: return"]);
    let (symptom, story) = sample.first_sight();
    assert!(
        symptom == "invariants, calls-return" && story.contains("had not answered the `"),
        "{story}"
    );
}

#[test]
fn a_calm_cluster_ignores_old_messages_and_hands_over() {
    let Some(sample) = Sample::raft() else { return };
    sample.declare("promises = ['calm-leader', 'handover']");
    sample.lists("'transfer'");
    let transfer = "        if call == 'transfer':\n            self.io.send(int(arguments[0]), 'stand', {'kind': 'stand', 'term': self.term})\n            return self.io.answer(request, 'ok')\n";
    sample.edit(
        "node.py",
        REQUEST_OF_RAFT,
        &format!("{transfer}{REQUEST_OF_RAFT}"),
    );
    let old = "        if message[\"term\"] < self.term:";
    let stand = "        if message['kind'] == 'stand' and message['term'] == self.term and self.role == 'follower':\n            return self.stand()\n";
    sample.edit("node.py", old, &format!("{stand}{old}"));
    let passed = sample.simulate(0, "--seeds 16 --nodes 3");
    assert!(!passed["not_tested"].to_string().contains("calm"), "{passed}");

    sample.edit("node.py", "'term'] == self.term and", "'term'] <= self.term and");
    assert_eq!(sample.first_sight().0, "invariants, calm-leader");
    sample.edit("node.py", "'term'] <= self.term and", "'term'] < 0 and");
    assert_eq!(sample.first_sight().0, "invariants, handover");
}

#[test]
fn an_append_comes_twice_only_if_it_is_promised_to_apply_once() {
    let Some(sample) = Sample::new() else { return };
    sample.declare("promises = ['applies-once']");
    assert!(
        sample.first_case()["needs"]
            .to_string()
            .contains("repeat-request")
    );
    sample.edit(
        "node.py",
        "[value for key, value in self.log if key == arguments[0]]",
        "list(dict.fromkeys(value for key, value in self.log if key == arguments[0]))",
    );
    assert!(sample.simulate(0, "--seeds 12")["faults"]["repeat-request"].is_u64());
}

/// The page cache of a node is the disk with the negative of its number.
#[test]
fn what_a_node_reads_back_after_a_kill_is_lost_at_a_power_cut_unless_it_syncs_first() {
    let Some(sample) = Sample::new() else { return };
    sample.lists("'kill'");
    let cache = "own = [it for it, write in self.run.writes.items() if write[0] == number]
            cached = self.run.disks.pop(-number, []) + [it for write in own for it in self.run.writes.pop(write)[1]]
            self.run.disks[-number] = cached if command == 'kill' else []
            del self.nodes[number]";
    let sync = "setdefault(number, []).extend(self.run.disks.pop(-number, []) + records)";
    let read = "self.run.disks.get(self.number, []) + self.run.disks.get(-self.number, [])";
    for (old, new) in [
        ("command == \"crash\"", "command in ('crash', 'kill')"),
        ("del self.nodes[number]", cache),
        ("setdefault(number, []).extend(records)", sync),
        ("self.run.disks.get(self.number, [])", read),
    ] {
        sample.edit("host.py", old, new);
    }
    let case = sample.first_case();
    let story = case.to_string();
    assert!(story.contains("kill") && story.contains("power-cut"), "{case}");

    let start = "            io = Io(self.run, number)";
    let sync = format!(
        "            self.run.disks.{}\n{start}",
        sync.replace(" + records", "")
    );
    sample.edit("host.py", start, &sync);
    sample.simulate(0, "--seeds 30 --nodes 3");
}

#[test]
fn an_endless_loop_is_a_finding_with_its_stack_and_the_search_goes_on() {
    let Some(sample) = Sample::new() else { return };
    sample.at_request(&[
        "import os",
        "if not os.path.exists('looped'):",
        "    open('looped', 'w')",
        "    while True: pass",
    ]);
    let found = sample.simulate(1, "--seeds 3 --jobs 1");
    assert_eq!(
        (symptoms(&found), &found["seeds"]),
        (vec!["invariants, no-endless-loop"], &json!(3))
    );
    let story = found["groups"][0]["cases"][0]["story"].to_string();
    assert!(
        story.contains("node.py") && story.contains("in request"),
        "{story}"
    );
}

#[test]
fn a_host_may_end_by_itself_and_its_writes_at_rest_are_named() {
    let Some(sample) = Sample::new() else { return };
    sample.edit(
        "node.py",
        "commands=[])",
        "commands=[])\n    __import__('time').sleep(0.1)\n    open('coverage', 'w')",
    );
    assert_eq!(sample.simulate(0, "--seeds 4")["warnings"], json!([]));
    assert!(fs::exists(sample.file("coverage")).unwrap());
    let tick = "    def tick(self) -> None:\n";
    sample.edit(
        "node.py",
        tick,
        &format!("{tick}        self.io.store(['idle', 0])\n"),
    );
    sample.edit(
        "node.py",
        "= io.records()",
        "= [it for it in io.records() if it[0] != 'idle']",
    );
    assert_says(
        &sample.exits(0, "simulate toy/toy.toml --seeds 4"),
        "went on writing",
    );
}
