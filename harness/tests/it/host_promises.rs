//! A simulated seed has the promises of a real run, and a search must earn its pass. Each test changes a few lines of a correct host.

use std::fs;

use serde_json::Value;

use crate::folder::assert_check_agrees;
use crate::simulated_hosts::{Sample, assert_says, symptoms};
use crate::support::partita;

const TICK: &str = "        self.ticks_left -= 1\n";

impl Sample {
    /// Puts these keys before the tables of its definition.
    fn promise(&self, keys: &str) {
        let text = fs::read_to_string(self.file("toy.toml")).unwrap();
        fs::write(self.file("toy.toml"), format!("{keys}\n{text}")).unwrap();
    }

    /// Has each node of the Raft run this line at each tick.
    fn at_tick(&self, line: &str) {
        self.edit("node.py", TICK, &format!("        {line}\n{TICK}"));
    }

    /// The one finding of so many seeds, whose stored run must get the same verdict again.
    #[track_caller]
    fn finding(&self, seeds: u32) -> Value {
        let found = self.simulate(1, &format!("--seeds {seeds} --nodes 3 --jobs 1 --shrink-time 0s"));
        assert_eq!(symptoms(&found).len(), 1, "{:?}", symptoms(&found));
        let case = found["groups"][0]["cases"][0].clone();
        assert_check_agrees(&self.0.path().join(case["run"].as_str().unwrap()), partita(&[]));
        case
    }
}

#[test]
fn a_cluster_that_needs_all_nodes_fails_with_a_bare_majority() {
    let Some(sample) = Sample::raft() else { return };
    sample.edit("node.py", "values())[-self.majority]", "values())[0]");
    let found = sample.finding(1);
    assert!(
        found["symptom"].to_string().contains("a leader does not serve"),
        "{found}"
    );
    assert!(
        found["story"]
            .to_string()
            .contains("did not recover without the other nodes"),
        "{found}"
    );
    let replay =
        "hunt toy/toy.toml --max-outage 1s --nodes 3 --time-budget 10m --shrink-time 0s --jobs 1 --seed 1";
    assert_says(&sample.exits(1, replay), "outage of a healthy majority");
}

#[test]
fn a_leader_that_is_never_replaced_must_be_declared() {
    let Some(sample) = Sample::raft() else { return };
    sample.at_tick("if self.io.number != 1: return");
    assert_says(
        &sample.exits(3, "simulate toy/toy.toml --seeds 2"),
        "no seed had a second leader",
    );
    sample.promise("run.max_outage = '1s'");
    assert_eq!(sample.finding(1)["signature"]["check"], "max-outage");
    sample.promise("status.fixed_leader = true");
    assert_says(
        &sample.exits(0, "simulate toy/toy.toml --seeds 2"),
        "not tested: the promised liveness",
    );
}

#[test]
fn what_a_lone_server_answers_while_it_is_cut_off_is_no_service_of_the_majority() {
    let Some(sample) = Sample::new() else { return };
    sample.edit("toy.toml", "fixed_leader = true", "");
    sample.exits(3, "simulate toy/toy.toml --seeds 8");
}

#[test]
fn a_correct_raft_keeps_its_promise_on_outages_but_has_no_stable_leader() {
    let Some(sample) = Sample::raft() else { return };
    sample.promise("run.max_outage = '1s'\nstatus.monotonic = true\nstatus.durable_term = true");
    sample.simulate(0, "--seeds 6 --nodes 3");
    sample.promise("run.stable_leader = true");
    let found = sample.simulate(1, "--nodes 3 --seeds 100 --until-found --jobs 1 --shrink-time 0s");
    assert_eq!(symptoms(&found), ["stable-leader"]);
}

#[test]
fn statuses_are_judged() {
    let Some(sample) = Sample::new() else { return };
    let status = "term=1, position";
    sample.edit(
        "node.py",
        "\"leader\" if self.io.number == LEADER",
        "\"leader\" if self.io.number <= 2",
    );
    assert_eq!(sample.finding(1)["signature"]["check"], "leaders");
    sample.edit("toy.toml", "[status]", "[status]\none_leader_a_term = false");
    sample.edit("node.py", "self.io.number <= 2", "self.io.number == LEADER");
    // Each start forgets the term.
    sample.edit(
        "node.py",
        "self.io = io\n",
        "self.io, self.term = io, 1 if io.run.now_us else 2\n",
    );
    sample.edit("node.py", status, "term=self.term, position");
    sample.edit("toy.toml", "[status]", "[status]\ndurable_term = true");
    assert_eq!(sample.finding(4)["signature"]["family"], "rising-terms");
    sample.edit("toy.toml", "durable_term = true", "durable_term = false");
    sample.simulate(0, "--seeds 4 --nodes 3");
    sample.at_request(&["if request == 3: print('exit', self.io.number)"]);
    assert_eq!(sample.finding(1)["signature"]["check"], "processes");
}

#[test]
fn every_member_must_come_back() {
    let Some(sample) = Sample::new() else { return };
    let lost = "self.is_lost = io.number != LEADER and io.run.now_us > 0";
    sample.edit(
        "node.py",
        "self.io = io\n",
        &format!("self.io = io\n        {lost}\n"),
    );
    sample.edit(
        "node.py",
        "        for entry in message",
        "        if self.is_lost: return\n        for entry in message",
    );
    sample.edit(
        "host.py",
        "if line != io.last_status:",
        "if line != io.last_status and not node.is_lost:",
    );
    assert!(
        sample.finding(4)["symptom"]
            .to_string()
            .contains("a node does not serve")
    );
}

#[test]
fn a_kill_keeps_what_was_written_and_shapes_limit_its_victims() {
    let Some(sample) = Sample::new() else { return };
    sample.promise("run.without_faults = ['power-cut', 'kill:majority']");
    sample.edit("toy.toml", "sync = [1]", "sync = [0]");
    let crash = "del self.nodes[number]";
    let check = "assert len(self.nodes) > self.run.settings['voters'] / 2";
    sample.edit("host.py", crash, &format!("{crash}; {check}"));
    let passed = sample.simulate(0, "--seeds 15");
    assert!(passed["faults"]["kill"].as_u64() > Some(0), "{passed}");
}

#[test]
fn the_clock_of_a_paused_node_goes_on() {
    let Some(sample) = Sample::new() else { return };
    sample.promise("run.without_faults = ['clock-skew', 'clock-jump']");
    sample.edit(
        "node.py",
        "self.io = io\n",
        "self.io, self.clock = io, io.run.now_us\n",
    );
    sample.edit(
        "node.py",
        "def tick(self) -> None:\n",
        "def tick(self) -> None:\n        self.clock += 10_000\n",
    );
    sample.at_request(&["assert abs(self.clock - self.io.run.now_us) <= 20_000"]);
    let passed = sample.simulate(0, "--seeds 20");
    assert!(passed["faults"]["pause"].as_u64() > Some(0), "{passed}");
}

#[test]
fn reads_at_followers_are_sequential() {
    let Some(sample) = Sample::new() else { return };
    sample.at_request(&[
        "if call == 'read': return self.io.answer(request, 'ok', json.dumps([it[1] for it in self.log]))",
    ]);
    assert_eq!(sample.finding(3)["signature"]["family"], "stale");
    sample.promise("run.consistency = 'sequential'");
    sample.simulate(0, "--seeds 3 --nodes 3");
}

#[test]
fn a_search_that_has_tested_little_is_not_exercised() {
    let lacks = |make: fn() -> Option<Sample>, change: &dyn Fn(&Sample), why: &str| {
        let Some(sample) = make() else { return };
        change(&sample);
        assert_says(&sample.exits(3, "simulate toy/toy.toml --seeds 8 --nodes 3"), why);
    };
    let is_early = "if self.io.run.now_us < 30 * self.io.election_ticks * 10_000: return self.io.answer(request, 'fail')";
    lacks(
        Sample::new,
        &|it| it.at_request(&[is_early]),
        "hardly any seed served an append under faults",
    );
    let in_memory = "self.run.disks.setdefault(self.number, []).append(json.dumps(record)); return then()";
    let in_memory = |it: &Sample| it.edit("host.py", "self._waiting.append(json.dumps(record))", in_memory);
    lacks(Sample::new, &in_memory, "no node wrote `store`");
    let refuses = |it: &Sample| {
        it.edit(
            "node.py",
            "commands=[]",
            "commands=['voter', 'remove', 'demote', 'transfer']",
        );
        it.at_request(&["if call not in ('read', 'append'): return self.io.answer(request, 'fail')"]);
    };
    lacks(Sample::new, &refuses, "refused every change");
    let crashes = |it: &Sample| {
        it.at_request(&["assert request < 20, 'known'"]);
        fs::write(it.file("toy.known.toml"), "[[known]]\ncheck = 'processes'\n").unwrap();
    };
    lacks(Sample::new, &crashes, "no seed came to the end of its recovery");
    // A crash keeps all writes, as it does if the node only sleeps.
    let keeps = "for write in [it for it, (node, _) in self.run.writes.items() if node == number]:";
    lacks(
        Sample::raft,
        &|it| it.edit("host.py", "for write in words[1:]:", keeps),
        "kept a term through `crash`",
    );
}
