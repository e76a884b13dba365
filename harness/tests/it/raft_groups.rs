//! Clusters with several Raft groups, and outages of a part.

use serde_json::{Value, json};

use crate::folder::Folder;
use crate::longer_runs::{exited_with, until_enough};
use crate::support::{
    has_netns, json, lacks_python, partita, printed, root, skip_optional, skip_without, small_turn, turn,
};

const STORE: &str = "harness/tests/nodes/group_store.toml";

/// Returns the result of a run, which must have this exit code and these phrases.
fn run(definition: &str, options: &str, seconds: u32, code: i32, phrases: &[&str]) -> Value {
    until_enough(|factor| {
        let folder = Folder::new();
        let mut command = partita(&["run", "--json", "--time-limit", &format!("{}s", seconds * factor)]);
        command
            .arg(root().join(definition))
            .args(options.split_whitespace());
        let output = command.current_dir(&folder).output().unwrap();
        let (told, text) = (json(&output), printed(&output));
        exited_with(code, output)?;
        assert!(phrases.iter().all(|it| text.contains(it)), "{text}");
        Ok(told)
    })
}

fn of_store(variant: &str, options: &str, seconds: u32, code: i32, phrases: &[&str]) -> Option<Value> {
    let (_turn, options) = (small_turn(), format!("--nemesis none {options}"));
    (!lacks_python()).then(|| run(&format!("{STORE}{variant}"), &options, seconds, code, phrases))
}

#[test]
fn groups_may_have_their_own_leaders_and_members_and_may_come_and_go() {
    of_store("", "--nodes 5", 2, 0, &["The check passed in 4 groups"]);
    of_store("", "--variable bug=comes-and-goes", 2, 0, &[]);
}

#[test]
fn each_check_names_the_groups_that_break_it() {
    for (bug, check, groups) in [
        ("diverges", "replicas", json!(["2", "3"])),
        ("two-leaders", "leaders", json!(["2"])),
        ("skips", "consensus", json!(["2"])),
    ] {
        let options = format!("--variable bug={bug}");
        if let Some(told) = of_store("", &options, 2, 1, &["in group 2"]) {
            let own = told["violations"].as_array().unwrap().iter();
            let own = Vec::from_iter(own.filter(|it| it["check"] == check).map(|it| &it["groups"]));
            assert_eq!(own, [&groups], "{told}");
        }
    }
}

#[test]
fn a_pass_names_the_groups_that_got_no_write() {
    let options = "--variable groups=50 --key-count 1 --cold-keys 0";
    of_store("", options, 2, 0, &["more, which got no write"]);
}

#[test]
fn reads_that_fail_for_some_keys_break_only_a_promise_for_each_key() {
    let options = "--variable bug=no-reads --max-outage 1500ms";
    of_store("", options, 6, 1, &["no read of key", "for each key"]);
    of_store(
        ":promises-some-write",
        options,
        6,
        0,
        &["outages of single keys, which are allowed"],
    );
}

#[test]
fn only_spread_keys_reach_each_range() {
    of_store("", "--variable bug=drops-a-range", 2, 1, &[]);
    of_store(":one-letter", "--variable bug=drops-a-range", 2, 0, &[]);
}

#[test]
fn too_many_groups_are_refused() {
    of_store("", "--variable groups=2001", 2, 255, &["at most 2000"]);
}

#[test]
fn the_streams_of_nats_are_groups() {
    let has_nats = std::process::Command::new("nats-server")
        .arg("-v")
        .output()
        .is_ok();
    if lacks_python()
        || skip_without("nats-server", has_nats)
        || skip_optional("network namespaces", has_netns())
    {
        return;
    }
    let (_turn, example) = (turn(), "harness/examples/nats-streams/cluster.toml");
    run(example, "--nemesis none", 3, 0, &["The check passed in 8 groups"]);
}
