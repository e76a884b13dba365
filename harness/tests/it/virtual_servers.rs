//! Real servers in virtual time: a seed repeats under each kind of fault, and `shrink` and `replay` build on that.

#![cfg(target_arch = "x86_64")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::disks::disks_can_fail;
use crate::folder::Folder;
use crate::formats::assert_documented;
use crate::support::{
    assert_run_documented, has_netns, json, lacks_python, partita, printed, processes_with, python, root,
    skip_optional, skip_without, small_turn, until, until_fault,
};

/// A folder in which to run commands.
struct Home(Folder);

impl Home {
    fn new() -> Option<Home> {
        (!skip_without("namespaces", has_netns())).then(|| Home(Folder::new()))
    }

    /// With `map.toml`, the definition of a store in Python that makes this mistake.
    fn with_store(mistake: &str) -> Option<Home> {
        if lacks_python() {
            return None;
        }
        let (home, python) = (Home::new()?, python()?);
        let program = root()
            .join("harness/tests/nodes/logged_map.py")
            .display()
            .to_string();
        let definition = format!(
            r#"node.command = "'{python}' -BS '{program}' {{address}} {{data}} {mistake} 1"
            run = {{ nodes = 1, rate = 50 }}
            [ordered-map]
            put = {{ post = "/put/{{key}}", body = "{{value}}" }}
            delete = {{ post = "/delete/{{key}}" }}
            scan = {{ get = "/scan" }}"#
        );
        fs::write(home.0.path().join("map.toml"), definition).unwrap();
        Some(home)
    }

    fn command(&self, line: &str) -> Command {
        let mut command = partita(&Vec::from_iter(line.split_whitespace()));
        command.current_dir(&self.0);
        command
    }

    #[track_caller]
    fn says(&self, line: &str, code: i32) -> String {
        let _turn = small_turn();
        let output = self.command(line).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {}", printed(&output));
        Vec::from_iter(printed(&output).split_whitespace()).join(" ")
    }

    /// What `--json` prints for a run in virtual time, and its directory.
    fn run(&self, options: &str) -> (Value, PathBuf) {
        let _turn = small_turn();
        let told = json(
            &self
                .command(&format!("run --virtual-time --json {options}"))
                .output()
                .unwrap(),
        );
        let directory = self
            .0
            .path()
            .join(told["run_dir"].as_str().unwrap_or_else(|| panic!("{told}")));
        (told, directory)
    }

    /// Each of these faults must take effect in a valid run, which must repeat.
    #[track_caller]
    fn assert_repeats(&self, options: &str, faults: &[&str]) -> PathBuf {
        let (told, run) = self.run(&format!("{options} --nemesis {}", faults.join(",")));
        assert_eq!(told["verdict"], "valid", "{told}");
        assert_run_documented(&told);
        for fault in faults {
            assert!(
                told["faults"][fault]["took"].as_u64() > Some(0),
                "{fault}: {told}"
            );
        }
        let _turn = small_turn();
        let mut replay = self.command(&format!("replay {}", run.display()));
        let replayed = printed(
            &replay
                .env("IN_ANOTHER_TERMINAL", "yes".repeat(99))
                .output()
                .unwrap(),
        );
        assert!(replayed.contains("it repeats exactly"), "{replayed}");
        run
    }
}

fn history(run: &Path) -> Vec<u8> {
    let unpacked = Command::new("gzip")
        .arg("-dc")
        .arg(run.join("history.jsonl.gz"))
        .output();
    unpacked.unwrap().stdout
}

#[test]
#[ignore = "second tier: several long runs"]
fn our_raft_repeats_under_faults_of_links_processes_threads_and_clocks() {
    let Some(home) = Home::new() else { return };
    let options = "raft --nodes 3 --rate 30 --time-limit 24s --seed 1";
    let faults = [
        "partition",
        "reset",
        "delay",
        "kill",
        "pause",
        "stall",
        "clock-skew",
    ];
    home.assert_repeats(options, &faults);
    let of_seed = |seed| {
        history(
            &home
                .run(&format!(
                    "raft --nodes 3 --nemesis none --time-limit 1s --seed {seed}"
                ))
                .1,
        )
    };
    assert!(of_seed(1) != of_seed(2), "two seeds have the same history");
}

#[test]
#[ignore = "second tier: a long run"]
fn etcd_repeats_and_stops_at_a_moment_with_its_stacks() {
    let is_there = Command::new("etcd").arg("--version").output().is_ok();
    let Some(home) = Home::new().filter(|_| !skip_without("etcd (apt-get install etcd-server)", is_there))
    else {
        return;
    };
    let run = home.assert_repeats(
        "etcd --nodes 3 --rate 30 --time-limit 7s --seed 1",
        &["partition", "kill"],
    );
    let stopped = home.says(
        &format!("replay {} --until 0.5s --runs-dir part", run.display()),
        0,
    );
    assert!(
        stopped.contains(" s client ") && !stopped.starts_with('-') && stopped.contains("stopped at 0.5s"),
        "{stopped}"
    );
    let part = home.0.path().join("part/latest");
    let stacks = fs::read_to_string(part.join("nodes/n1/diagnostics/stacks.txt")).unwrap();
    assert!(
        stacks.contains("goroutine") && part.join("nodes/n1/data").is_dir(),
        "{stacks}"
    );
}

#[test]
#[ignore = "second tier: a long run"]
fn a_store_repeats_under_power_cuts_crash_points_and_failed_calls() {
    let Some(home) = Home::with_store("none").filter(|_| !skip_optional("FUSE", disks_can_fail())) else {
        return;
    };
    let faults = ["power-cut", "failed-call", "slow-fsync"];
    home.assert_repeats("map.toml --time-limit 12s --seed 1", &faults);
    let (told, run) = home.run("map.toml --nemesis failpoints --time-limit 8s --seed 1");
    let faults = fs::read_to_string(run.join("faults.jsonl")).unwrap();
    assert!(
        told["verdict"] != "invalid" && faults.contains("killed ("),
        "{told} {faults}"
    );
    assert!(
        home.says(&format!("replay {}", run.display()), 0)
            .contains("it repeats exactly")
    );
}

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn a_violation_is_run_again_and_in_real_time_and_shrinks_to_one_restart() {
    let Some(home) = Home::with_store("skips-deletes") else {
        return;
    };
    // So short a run may draw no delete, and another build or machine gives a seed another history.
    let mut runs = (1..=12).map(|seed| {
        home.run(&format!(
            "map.toml --nemesis kill,pause --time-limit 6s --seed {seed}"
        ))
    });
    let (told, run) = runs
        .find(|(told, _)| told["verdict"] == "invalid")
        .expect("no seed fails");
    let fact = |name: &str| told["facts"][name].as_str().unwrap_or_default().to_owned();
    assert!(fact("second run").starts_with("repeats exactly"), "{told}");
    assert!(
        fact("in real time").starts_with("one run with the same schedule"),
        "{told}"
    );
    home.says(&format!("shrink {} --time-budget 5m", run.display()), 1);
    let small = fs::read_to_string(run.join("small-plan.toml")).unwrap();
    assert!(
        small.contains("virtual_time = true") && !small.contains("fault"),
        "{small}"
    );
    assert_eq!(small.matches("reopen()").count(), 1, "{small}");
    home.says(&format!("report {} --bug-report bug", run.display()), 0);
    let page = fs::read_to_string(home.0.path().join(format!("bug/bug-map-{}.md", told["seed"]))).unwrap();
    assert!(
        page.contains("the same build of Partita") && page.contains("In real time"),
        "{page}"
    );
}

#[test]
fn what_virtual_time_lacks_is_named_and_is_no_finding() {
    let Some(home) = Home::with_store("none") else {
        return;
    };
    for (options, why) in [
        ("--nemesis freeze", "acts in real time"),
        ("--workload short-lives --nodes 3", "needs a single node"),
    ] {
        let refusal = home.says(&format!("run map.toml --virtual-time {options}"), 254);
        assert!(refusal.contains(why), "{refusal}");
    }
}

#[test]
fn each_node_has_its_own_network_and_faults_hit_its_datagrams() {
    let Some(home) = Home::with_store("none") else {
        return;
    };
    let definition = home.0.path().join("map.toml");
    let text = fs::read_to_string(&definition).unwrap();
    fs::write(definition, text.replace("logged_map.py", "gossip.py")).unwrap();
    for (fault, expected) in [
        ("delay:all", &[][..]),
        ("partition:n1<>n2", &["lost"]),
        ("loss:all", &["lost"]),
        ("duplicate:all", &["twice"]),
        ("reorder:all", &["overtaken"]),
    ] {
        let schedule = format!("[[schedule]]\nfaults = ['{fault}']\nat_ms = 100\nfor_ms = 500");
        fs::write(home.0.path().join("faults.toml"), schedule).unwrap();
        let (told, run) = home.run(
            "map.toml --nodes 2 --rate 5 --schedule faults.toml --time-limit 1s --seed 1 --job=once=true --keep-data",
        );
        let seen = ["n1", "n2"].map(|node| {
            fs::read_to_string(run.join(format!("nodes/{node}/data/seen")))
                .unwrap_or_else(|_| panic!("{told}"))
        });
        let kinds = ["lost", "twice", "overtaken"].into_iter();
        assert_eq!(
            Vec::from_iter(kinds.filter(|kind| seen.concat().contains(kind))),
            expected,
            "{fault}"
        );
    }
}

#[test]
fn nothing_is_left_after_a_kill_of_partita() {
    let Some(home) = Home::with_store("none") else {
        return;
    };
    let _turn = small_turn();
    // This word is on the command line of the node, and of no other.
    let (definition, word) = (
        home.0.path().join("map.toml"),
        format!("left-{}", std::process::id()),
    );
    fs::write(
        &definition,
        fs::read_to_string(&definition)
            .unwrap()
            .replace("-BS", &format!("-BS -X {word}")),
    )
    .unwrap();
    let mut command = home.command("run map.toml --virtual-time --nemesis pause --time-limit 1h");
    let mut child = command
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    until_fault(&home.0.path().join("runs"), "injected");
    assert!(!processes_with(&word).is_empty());
    child.kill().unwrap();
    child.wait().unwrap();
    until("the node is gone", || processes_with(&word).is_empty());
}

/// Hunts in virtual time need long for these defects, as each shows only if two faults overlap in the right way.
#[test]
#[ignore = "second tier: ten runs or more"]
fn schedules_expose_rare_defects_of_raft_and_the_correct_raft_passes_them() {
    let Some(home) = Home::new() else { return };
    let track = |faults: &str, rest: &str| {
        let rest = rest.replace("; ", "\n");
        format!("[[schedule]]\nfaults = [{faults}]\n{rest}\n")
    };
    let every_3_s =
        |fault: &str, rest: &str| track(&format!("'{fault}'"), &format!("every_ms = 3000; {rest}"));
    let removal = every_3_s("membership:remove-one", "at_ms = 1030; for_ms = 100");
    let cases = [
        // A new leader's first entry takes long to commit.
        (
            "hasty-reads",
            "--nodes 3 --rate 200",
            track(
                "'slow-fsync:all'",
                "at_ms = 300; for_ms = 11000; settings.ms = 60",
            ) + &track("'transfer:one'", "at_ms = 1000; every_ms = 500; when = 'leader'"),
        ),
        // A leader that is cut off appends a change of members, which its successor overwrites.
        (
            "stuck-members",
            "--nodes 5 --rate 50",
            every_3_s("partition:isolate-leader", "at_ms = 1000; for_ms = 1800") + &removal,
        ),
        // Two nodes are a majority of the three new members, but not of the four old ones.
        (
            "new-majority-alone",
            "--nodes 4 --rate 50",
            every_3_s("partition:n1+n2<>n3+n4", "at_ms = 1000; for_ms = 800") + &removal,
        ),
        // A leader that misses acknowledgements sends a snapshot to a follower that is ahead of it.
        (
            "old-snapshots",
            "--nodes 3 --rate 200 --snapshot-entries 10",
            track(
                "'hold:one-way', 'delay:all', 'partition:one-way-out'",
                "at_ms = 1000; every_ms = 1200; for_ms = [300, 900]",
            ),
        ),
        // The leader's clock is slow, but within the drift that a correct lease allows for.
        (
            "lease-by-own-patience",
            "--nodes 3 --rate 300 --lease-reads --operation-timeout 30ms",
            every_3_s(
                "clock-skew:leader",
                "at_ms = 1000; for_ms = 2000; settings = { rate = 0.93, clock = 'monotonic' }",
            ) + &every_3_s("partition:isolate-leader", "at_ms = 1200; for_ms = 1500"),
        ),
    ];
    for (defect, options, schedule) in cases {
        fs::write(home.0.path().join("faults.toml"), schedule).unwrap();
        let run = |more: &str| {
            let common =
                "--schedule faults.toml --time-limit 12s --invariants --on-violation stop --job=once=true";
            home.run(&format!("raft {options} {common} {more}")).0
        };
        // Another build or machine gives a seed another history.
        let finds = |seed: &u32| run(&format!("--seed {seed} --defect {defect}"))["verdict"] == "invalid";
        let seed = (1..=20).find(finds).expect(defect);
        let control = run(&format!("--seed {seed}"));
        assert_eq!(control["verdict"], "valid", "{defect}: {control}");
    }
}

/// The plan of a run, whose members must be documented.
fn plan_of(run: &Path) -> Value {
    let plan: toml::Table = fs::read_to_string(run.join("plan.toml"))
        .unwrap()
        .parse()
        .unwrap();
    let plan = serde_json::to_value(plan).unwrap();
    assert_documented("plan.toml", &plan);
    plan
}

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn a_race_with_a_background_thread_repeats_in_lives_and_shrinks_to_steps() {
    let Some(home) = Home::with_store("races") else {
        return;
    };
    let file = home.0.path().join("map.toml");
    let calls = "\n[maintenance]\ncompact = { post = '/compact' }";
    fs::write(&file, fs::read_to_string(&file).unwrap() + calls).unwrap();
    let options = "map.toml --workload short-lives --nemesis none --time-limit 60s --seed 1 --job=once=true";
    let (told, run) = home.run(options);
    assert_eq!(told["verdict"], "invalid", "{told}");
    assert!(!history(&run).is_empty() && history(&run) == history(&home.run(options).1));
    let replayed = printed(&home.command("replay").arg(&run).output().unwrap());
    assert!(replayed.contains("it repeats exactly"), "{replayed}");

    let steps = plan_of(&run)["failed_life"].as_array().unwrap().len();
    let shrunk = home.says(&format!("shrink {}", run.display()), 1);
    assert!(
        shrunk.contains(&format!("of {steps} steps on an empty store")),
        "{shrunk}"
    );
    assert!(
        shrunk.contains("maintain(\"compact\")") && !shrunk.contains("not smaller"),
        "{shrunk}"
    );
    home.says(
        &format!("run --job=once=true --plan {}/small-plan.toml", run.display()),
        1,
    );
}

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn lives_of_a_hunt_go_on_from_earlier_crash_points_and_still_repeat() {
    let Some(home) = Home::with_store("none") else {
        return;
    };
    if skip_optional("FUSE", disks_can_fail()) {
        return;
    }
    let options = "map.toml --workload short-lives --nemesis kill,power-cut --time-limit 1s --seed 1";
    let (_, unaware) = home.run(options);
    let _turn = small_turn();
    // How many runs fit into a budget depends on the machine.
    let mut line = format!("hunt {options} --virtual-time --dir hunt");
    until("the hunt has visited a crash point", || {
        let mut hunt = home.command(&format!("{line} --jobs 1 --time-budget 1s --json"));
        let told = json(&hunt.output().unwrap());
        assert_ne!(told["verdict"], "invalid", "{told}");
        line = "hunt --resume hunt".into();
        told["crash_points"]["visited"].as_u64().unwrap() > 0
    });
    // A hunt keeps few of its runs, so this one is started as the next run would be.
    let corpus: Value =
        serde_json::from_slice(&fs::read(home.0.path().join("hunt/corpus.json")).unwrap()).unwrap();
    let job = toml::to_string(&serde_json::json!({ "crash_points": corpus["crash_points"] })).unwrap();
    let mut next = home.command("run --json");
    next.args(["--job", &job, "--plan"]);
    let told = json(&next.arg(unaware.join("plan.toml")).output().unwrap());
    let run = home.0.path().join(told["run_dir"].as_str().unwrap());
    assert!(plan_of(&run)["crash_points"].is_object());
    assert!(
        history(&run) != history(&unaware),
        "the counts have changed no crash"
    );
    let replayed = printed(&home.command("replay").arg(run).output().unwrap());
    assert!(replayed.contains("it repeats exactly"), "{replayed}");
}
