//! Bugs that random faults miss: at a crash point, behind a stalled thread, and behind a connection that is reset.

use std::path::Path;
use std::process::Output;

use serde_json::Value;

use crate::disks::disks_can_fail;
use crate::folder::Folder;
use crate::formats::assert_documented;
use crate::longer_runs::{TooLittle, exited_with, until_enough};
use crate::support::{json, lacks_python, partita, printed, root, skip_optional, turn};

/// A folder with the store's definition, if this machine can run it.
fn home() -> Option<Folder> {
    if skip_optional("root and /dev/fuse", disks_can_fail()) || lacks_python() {
        return None;
    }
    let home = Folder::new();
    std::fs::copy(
        root().join("harness/tests/nodes/narrow_windows.py"),
        home.path().join("store.py"),
    )
    .unwrap();
    let variants = ["correct", "replays", "retries", "impatient"];
    let variants = variants.map(|mode| format!("[variant.{mode}]\nvariables.mode = \"{mode}\"\n"));
    let definition = r#"
        default_variant = "correct"
        variables = { mode = "correct" }
        node = { command = "python3 store.py {mode} {address} {first_address} {data}", own_address = true }
        list = { append = { post = "/{key}", body = "{value}" }, read = { get = "/{key}" } }
        run = { nodes = 1, concurrency = 4, rate = 100 }
    "#;
    std::fs::write(
        home.path().join("store.toml"),
        format!("{definition}\n{}", variants.concat()),
    )
    .unwrap();
    Some(home)
}

fn in_folder(home: &Path, words: &str) -> Output {
    let mut command = partita(&Vec::from_iter(words.split(' ')));
    command.arg("--json").current_dir(home).output().unwrap()
}

#[test]
#[ignore = "second tier: it hunts or shrinks"]
fn a_hunt_finds_the_crash_point_and_its_plan_names_it() {
    let _turn = turn();
    let Some(home) = home() else { return };
    let hunt = "hunt store.toml:replays --workload list --nemesis failpoints --jobs 1 --time-limit 5s --time-budget 10m --shrink-time 0s";
    let output = in_folder(home.path(), hunt);
    assert_eq!(output.status.code(), Some(1), "{}", printed(&output));
    let found = &json(&output)["found"];
    assert_eq!(found["runs"], 0, "there is no time for a repeat");
    assert!(
        found["findings"].to_string().contains("duplicate item"),
        "{found}"
    );
    let plan = home
        .path()
        .join(found["run_dir"].as_str().unwrap())
        .join("plan.toml");
    let plan = std::fs::read_to_string(plan).unwrap();
    let window = [
        "after rename of snapshot",
        "of . following rename of snapshot",
        "before truncate",
        // A power cut undoes a truncation that was not synced, so the window ends only with the fsync.
        "after truncate",
        "before fsync of log following truncate",
        // Late cuts count the fsyncs of the log, whatever they follow, and so may hit that one too.
        "before fsync of log within",
    ];
    let without_numbers = plan.replace(char::is_numeric, "").replace("  ", " ");
    assert!(window.iter().any(|it| without_numbers.contains(it)), "{plan}");
    assert!(!plan.contains("at any"), "{plan}");
}

#[test]
fn a_crash_point_in_words_replays_and_is_shrunk_to_one_crash() {
    let _turn = turn();
    let Some(home) = home() else { return };
    let crash = |at_ms, when| {
        format!("[[schedule]]\nfaults = [\"kill:one\"]\nat_ms = {at_ms}\nfor_ms = 10\nwhen = \"{when}\"\n")
    };
    let schedule = crash(100, "after write of log following fsync")
        + &crash(200, "after rename of snapshot following create of snapshot.new");
    std::fs::write(home.path().join("crashes.toml"), schedule).unwrap();
    until_enough(|factor| {
        let run = format!(
            "run store.toml:replays --schedule crashes.toml --on-violation stop --time-limit {}s",
            8 * factor
        );
        exited_with(1, in_folder(home.path(), &run))?;
        let shrink = format!("shrink --tries 1 --final-runs 1 --time-budget {}s", 30 * factor);
        let output = in_folder(home.path(), &shrink);
        // With one try and little time, each plan that it gets to may pass.
        if printed(&output).contains("try a larger --tries or --time-budget") {
            return Err(TooLittle::UnreachedBug(printed(&output)));
        }
        let shrunk = json(&exited_with(1, output)?);
        let kept = std::fs::read_to_string(home.path().join("runs/latest/small-plan.toml")).unwrap();
        assert!(kept.contains("after rename of snapshot"), "{kept}");
        (shrunk["after"]["faults"] == 1)
            .then_some(())
            .ok_or_else(|| TooLittle::UnreachedBug(format!("no plan with one crash has failed: {shrunk}")))
    });
}

#[test]
#[ignore = "second tier: it hunts until every crash point is visited"]
fn a_correct_store_passes_at_every_crash_point_over_several_hunts() {
    let _turn = turn();
    let Some(home) = home() else { return };
    let hunt = "hunt store.toml --workload list --nemesis failpoints --jobs 1 --time-limit 5s --time-budget 15s --dir hunt";
    let mut visited = 0;
    let is_complete = (0..40).any(|_| {
        let output = in_folder(home.path(), hunt);
        assert!(
            matches!(output.status.code(), Some(0 | 3)),
            "{}",
            printed(&output)
        );
        assert_documented("partita hunt --json", &json(&output));
        let points: Value = json(&output)["crash_points"].take();
        assert!(points["visited"].as_u64().unwrap() >= visited, "{points}");
        visited = points["visited"].as_u64().unwrap();
        visited >= 8 && points["known"] == visited
    });
    assert!(is_complete, "{visited} were visited");
}

#[test]
fn a_stall_holds_one_thread_while_another_runs() {
    let _turn = turn();
    let Some(home) = home() else { return };
    until_enough(|factor| {
        let stall = format!(
            "[[schedule]]\nfaults = [\"stall:one\"]\nat_ms = 100\nfor_ms = {}\nsettings = {{ calls = \"log\" }}",
            10_000 * factor
        );
        std::fs::write(home.path().join("stall.toml"), stall).unwrap();
        let run = format!(
            "run store.toml:impatient --schedule stall.toml --on-violation stop --seed 1 --time-limit {}s",
            11 * factor
        );
        let result = json(&exited_with(1, in_folder(home.path(), &run))?).to_string();
        assert!(
            result.contains("one thread stood still while another ran"),
            "{result}"
        );
        Ok(())
    });
}

#[test]
fn a_reset_makes_a_forwarder_send_an_append_twice() {
    let _turn = turn();
    let Some(home) = home() else { return };
    let resets = "[[schedule]]\nfaults = [\"reset:n1>n2\"]\nat_ms = 300\nevery_ms = 400";
    std::fs::write(home.path().join("resets.toml"), resets).unwrap();
    let run = |variant: &str, seconds: u32| {
        let options =
            "--nodes 2 --concurrency 10 --rate 200 --min-ok 1 --schedule resets.toml --on-violation stop";
        in_folder(
            home.path(),
            &format!("run store.toml:{variant} {options} --time-limit {seconds}s"),
        )
    };
    until_enough(|factor| {
        let result = json(&exited_with(1, run("retries", 10 * factor))?).to_string();
        assert!(result.contains("duplicate item"), "{result}");
        Ok(())
    });
    until_enough(|factor| exited_with(0, run("correct", 3 * factor)).map(drop));
}
