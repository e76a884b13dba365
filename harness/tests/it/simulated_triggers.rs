//! What the findings of a host need, the tests of their suppressions, and replays after a change.

use std::fs;

use serde_json::{Value, json};

use crate::formats::assert_documented;
use crate::simulated_hosts::{Sample, assert_says};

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
