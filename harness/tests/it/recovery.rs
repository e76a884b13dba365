//! After all faults are healed, a store must do again what it did before. In each run, n2 is restarted once.
//!
//! The other ways not to recover are [stored runs](crate::stored_runs).

use crate::folder::Folder;
use crate::longer_runs::{TooLittle, exited_with, until_enough};
use crate::support::{is_plain_pass, json, lacks_python, root, run, turn};

const CALLS: &str = r#"
[register]
read = { get = "/read/{key}" }
write = { post = "/write/{key}", body = "{value}" }
[queue]
enqueue = { post = "/enqueue/{key}", body = "{value}" }
dequeue = { post = "/dequeue/{key}" }
[client]
fail = 503
"#;
const STATUS: &str = "[status]\nget = '/position/'\nposition = '/position'\nleads = '/leads'";
const CHECKSUM: &str = "[checksum]\nget = '/position/'\nposition = '/position'\nsum = '/position'";

/// Expects this verdict of the check of recovery, with these phrases.
fn expect(flaw: &str, tables: &[&str], options: &[&str], verdict: &str, phrases: &[&str]) {
    if lacks_python() {
        return;
    }
    let _turn = turn();
    until_enough(|factor| attempt(factor, flaw, tables, options, verdict, phrases));
}

/// One run, with all its times multiplied. The check demands only what has worked often enough before the fault, and a node that
/// restarts slowly can miss the recovery limit before its flaw shows.
fn attempt(
    factor: u32,
    flaw: &str,
    tables: &[&str],
    options: &[&str],
    verdict: &str,
    phrases: &[&str],
) -> Result<(), TooLittle> {
    let folder = Folder::new();
    let save = |name: &str, text: &str| {
        let path = folder.path().join(name);
        std::fs::write(&path, text).unwrap();
        path.display().to_string()
    };
    let definition = format!(
        "folder = '{}'\n[node]\ncommand = 'python3 failing_store.py {{name}} {{address}} {{data}} {{shared}} {flaw}'\n\
         [cluster]\nrecovery_limit = '{}s'\n[run]\nnodes = 3\nconcurrency = 3\nrate = 60\ntime_limit = '{}s'\n{}",
        root().join("harness/tests/nodes").display(),
        if verdict == "valid" {
            partita_skip::wait_limit().as_secs()
        } else {
            u64::from(5 * factor)
        },
        7 * factor,
        tables.join("\n")
    );
    let definition = save("store.toml", &definition);
    let schedule = save(
        "kill.toml",
        &format!(
            "[[schedule]]\nfaults = ['kill:n2']\nat_ms = {}\nfor_ms = 200",
            3000 * factor
        ),
    );
    let arguments = [&[&definition, "--schedule", &schedule][..], options].concat();
    let output = run(&folder.path().join("runs"), &arguments);
    let result = json(&exited_with(i32::from(verdict == "invalid"), output)?);
    let mut checks = result["checks"].as_array().into_iter().flatten();
    let check = checks.find(|check| check["checker"] == "recovery").unwrap();
    let reason = check["reason"].as_str().unwrap();
    assert_eq!(check["verdict"], verdict, "{result:#}");
    if let Some(phrase) = phrases.iter().find(|phrase| !reason.contains(*phrase)) {
        let has_started = folder.path().join("runs/latest/nodes/n2/node.log");
        let has_started = std::fs::read_to_string(has_started)
            .unwrap()
            .contains("serves again");
        assert!(!has_started, "no `{phrase}` in: {reason}");
        return Err(TooLittle::Operations(format!(
            "n2 served nothing after its restart: {reason}"
        )));
    }
    let run = folder.path().join("runs/latest");
    assert_eq!(run.join("nodes/n2/data").exists(), !is_plain_pass(&run));
    Ok(())
}

const CAUSE: &str = "after `kill` of n2 at ";

#[test]
fn a_node_that_turns_read_only_is_found_though_its_clients_move_to_others() {
    let story = [
        "a node does not serve: n2 has served no `write` since ",
        CAUSE,
        "read-only",
    ];
    expect(
        "read-only",
        &[CALLS],
        &["--workload", "plain-register"],
        "invalid",
        &story,
    );
}

#[test]
fn a_table_that_every_node_denies_is_lost_data() {
    let story = ["acknowledged data is gone: ", "no such table"];
    expect(
        "lost-table",
        &[CALLS, "gone = 'no such table'", STATUS],
        &[],
        "invalid",
        &story,
    );
}

#[test]
fn a_replica_must_catch_up_by_its_status() {
    expect(
        "lags",
        &[CALLS, STATUS],
        &[],
        "invalid",
        &["n2 has not caught up since ", CAUSE, "it is at position"],
    );
}

#[test]
fn a_store_without_a_flaw_recovers_and_a_weak_pass_keeps_its_data() {
    let said = ["the clients of every node were served"];
    expect(
        "none",
        &[CALLS, STATUS, CHECKSUM],
        &["--rate", "100000"],
        "valid",
        &said,
    );
}
