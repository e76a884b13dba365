//! What the findings of a host need, the tests of their suppressions, and replays after a change.

use std::fs;

use serde_json::{Value, json};

use crate::formats::assert_documented;
use crate::simulated_hosts::{Sample, assert_says};
use crate::support::{printed, until};

const SENDS: &str = "if length < len(self.log):";

fn suppress(sample: &Sample, keys: &str) {
    fs::write(sample.file("toy.known.toml"), format!("[[known]]\n{keys}")).unwrap();
}

fn failing(result: &Value) -> Vec<&Value> {
    let findings = result["groups"].as_array().unwrap().iter();
    findings.filter(|it| it["status"] == "new").collect()
}

#[test]
fn two_causes_of_one_crash_are_its_variants_and_their_suppression_names_only_what_matters() {
    let Some(sample) = Sample::new() else { return };
    sample.edit(
        "toy.toml",
        "sync = [1]",
        "sync = [1]\na = [0, 1]\nb = [0, 1]\nidle = [0, 1]\nguard = [0, 1]",
    );
    sample.at_request(&[
        "on = {name for name, value in self.io.variables.items() if value == '1'}",
        "assert request < 3 or 'guard' in on or not on & {'a', 'b'}, f'among {sorted(on)}'",
    ]);
    let found = sample.simulate(1, "--seeds 30 --shrink-time 10m");
    let [finding] = failing(&found)[..] else {
        panic!("{found}")
    };
    let case = &finding["cases"][0];
    let mut triggers = case["or_needs"].as_array().unwrap().clone();
    triggers.push(case["needs"].clone());
    triggers.sort_by_key(Value::to_string);
    assert_eq!(triggers, [json!(["a=1", "guard=0"]), json!(["b=1", "guard=0"])]);
    fs::write(sample.file("toy.known.toml"), finding["mark"].as_str().unwrap()).unwrap();
    let claim = &sample.simulate(0, "--seeds 30")["suppressions"][0];
    assert_eq!(claim["hidden"], finding["count"]);
    assert_eq!(
        claim["blind_percent"],
        100 * finding["count"].as_u64().unwrap() / 30
    );
}

#[test]
fn a_default_stays_in_the_trigger_if_the_search_avoids_one_of_its_other_values() {
    let Some(sample) = Sample::new() else { return };
    sample.edit(
        "toy.toml",
        "sync = [1]",
        "sync = [1]\nmode = ['local', 'shared', 'none']",
    );
    sample.at_request(&["assert request < 3 or self.io.variables['mode'] == 'none'"]);
    let found = sample.simulate(1, "--seeds 100 --shrink-time 10m");
    let case = &failing(&found)[0]["cases"][0];
    let mut triggers = case["or_needs"].as_array().unwrap().clone();
    triggers.push(case["needs"].clone());
    triggers.sort_by_key(Value::to_string);
    assert_eq!(triggers, [json!(["mode=local"]), json!(["mode=shared"])]);
}

#[test]
fn a_symptom_that_comes_without_the_trigger_is_new_although_every_seed_was_suppressed() {
    let Some(sample) = Sample::new() else { return };
    sample.edit("node.py", SENDS, "if False:");
    let needs = "needs = ['kill']\nor_needs = [['partition'], ['pause'], ['hold'], ['slow-fsync']]";
    suppress(&sample, &format!("family = 'lagging-replica'\n{needs}"));
    let found = sample.simulate(1, "--seeds 20 --shrink-time 0s");
    assert_documented("partita simulate DEFINITION --json", &found);
    assert_eq!(
        (&found["seeds"], &found["suppressions"][0]["hidden"]),
        (&json!(20), &json!(20))
    );
    sample.exits(
        1,
        failing(&found)[0]["command"]
            .as_str()
            .unwrap()
            .split_once(' ')
            .unwrap()
            .1,
    );
}

#[test]
fn a_doubtful_step_leaves_a_search_open_unless_its_invariant_is_suppressed_in_that_seed() {
    let Some(sample) = Sample::new() else { return };
    sample.edit("toy.toml", "sync = [1]", "sync = [1]\nlease = [1, 0]");
    sample.at_request(&[
        "if not hasattr(self.io.run, 'asked'):",
        "    self.io.run.asked = self.io.trace('start', term=3, vote=[0, ''], entries=[])",
        "    self.io.trace('stored', term=4)",
        "    self.io.trace('ask', term=5, last=[0, 0])",
    ]);
    suppress(
        &sample,
        "check = 'consensus'\nfamily = 'durable-first'\nneeds = ['lease=1']",
    );
    sample.simulate(0, "--seeds 2 --variable lease=1");
    sample.simulate(2, "--seeds 2 --variable lease=0");
}

#[test]
fn a_symptom_that_is_hidden_in_every_seed_is_not_tested() {
    let Some(sample) = Sample::new() else { return };
    sample.edit("toy.toml", "sync = [1]", "sync = [1]\nidle = [0, 1]");
    suppress(&sample, "family = 'lagging-replica'\nneeds = ['idle=0']");
    let gaps = |options| sample.simulate(0, options)["not_tested"].to_string();
    let gap = "`lagging-replica`, which suppressions would have hidden in 100 % of the seeds";
    assert!(gaps("--seeds 10 --variable idle=0").contains(gap));
    assert!(!gaps("--seeds 10").contains("lagging-replica"));
}

#[test]
fn a_replay_that_goes_differently_seeks_its_finding_and_says_what_a_pass_is_worth() {
    let Some(sample) = Sample::new() else { return };
    let seed = "self.io.run.settings['seed']";
    sample.at_request(&[
        &format!("open('seed', 'w').write(str({seed}))"),
        "assert request < 3, 'three'",
    ]);
    let found = sample.simulate(1, "--seeds 1 --shrink-time 0s");
    let replay = failing(&found)[0]["command"]
        .as_str()
        .unwrap()
        .split_once(' ')
        .unwrap()
        .1;
    let own = fs::read_to_string(sample.file("seed")).unwrap();
    let shifted = format!("request < 3 or {seed} == {own}");
    sample.edit("node.py", "request < 3", &shifted);
    assert_says(&sample.exits(1, replay), "AssertionError: three");
    sample.edit("node.py", &shifted, "True");
    assert_says(&sample.exits(0, replay), "came in none of 120 further runs");
}

#[test]
fn one_raise_is_one_finding_whatever_word_it_prints_and_its_neighbour_is_another() {
    let Some(sample) = Sample::new() else { return };
    sample.at_request(&[
        "draw = int(self.io.run.settings['seed']) % 4",
        "assert request < 3 or draw > 0, 'no reply for vote'",
        "assert request < 3, 'no handler for ' + ['', 'vote', 'append', 'ping'][draw]",
    ]);
    let found = sample.simulate(1, "--seeds 12 --shrink-time 0s");
    assert_documented("partita simulate DEFINITION --json", &found);
    let messages = failing(&found)
        .into_iter()
        .map(|it| it["cases"][0]["signature"]["message"].clone());
    let mut messages = Vec::from_iter(messages);
    messages.sort_by_key(Value::to_string);
    assert_eq!(
        messages,
        [
            "AssertionError: no handler for <word>",
            "AssertionError: no reply for vote"
        ]
    );
    let marks = String::from_iter(failing(&found).iter().map(|it| it["mark"].as_str().unwrap()));
    fs::write(sample.file("toy.known.toml"), marks).unwrap();
    assert!(failing(&sample.simulate(3, "--seeds 12")).is_empty());
}

#[test]
fn two_symptoms_with_one_trigger_are_one_finding() {
    let Some(sample) = Sample::new() else { return };
    sample.edit("toy.toml", "sync = [1]", "sync = [1]\na = [0, 1]");
    sample.at_request(&[
        "if request > 2 and self.io.variables['a'] == '1':",
        "    assert int(self.io.run.settings['seed']) % 2, 'even'",
        "    raise KeyError(request)",
    ]);
    let found = sample.simulate(1, "--seeds 20 --shrink-time 10m");
    let [finding] = failing(&found)[..] else {
        panic!("{found}")
    };
    assert_eq!(finding["cases"].as_array().unwrap().len(), 2);
    fs::write(sample.file("toy.known.toml"), finding["mark"].as_str().unwrap()).unwrap();
    sample.simulate(0, "--seeds 20");
}

#[test]
fn a_finding_becomes_probably_fixed_beside_a_red_one_and_the_result_says_what_stops_its_tries() {
    let Some(sample) = Sample::new() else { return };
    sample.at_request(&["assert request < 3, 'old'"]);
    let night = |options: &str| {
        let line = format!("hunt toy/toy.toml --dir hunt --time-budget 8s --shrink-time 0s{options}");
        printed(&sample.exits(1, &line))
    };
    night("");
    sample.edit(
        "node.py",
        "assert request < 3, 'old'",
        "assert request < 3, 'quite another'",
    );
    let stopped = night("");
    assert!(
        stopped.contains("stops its tries: the hunt ended at another violation"),
        "{stopped}"
    );
    let spoilt = night(" --keep-going");
    assert!(
        spoilt.contains("stops its tries: other violations spoil"),
        "{spoilt}"
    );
    sample.edit("node.py", "assert request < 3, 'quite another'", "pass");
    sample.edit("node.py", SENDS, "if False:");
    until("it is probably fixed", || {
        let text = night(" --keep-going");
        (text.lines()).any(|it| it.contains("(probably fixed)") && it.contains("AssertionError: old"))
    });
}

#[test]
fn a_suppression_that_needs_a_fault_twice_hides_no_bug_that_needs_it_once() {
    let Some(sample) = Sample::new() else { return };
    sample.edit("toy.toml", "sync = [1]", "sync = [0]");
    suppress(&sample, "check = 'history'\nneeds = ['power-cut>=2']");
    let found = sample.simulate(1, "--seeds 40 --shrink-time 0s");
    assert!(found["suppressions"][0]["hidden"].as_u64() > Some(0), "{found}");
    let of_history = |it: &&Value| it["cases"][0]["signature"]["check"] == "history";
    let new = failing(&found).into_iter().find(of_history).unwrap();
    assert!(
        !new["cases"][0]["circumstances"]
            .to_string()
            .contains("power-cut>=2"),
        "{new}"
    );
}
