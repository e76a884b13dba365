//! Schedules that wait for catch-ups, and faults that have missed their time or their aim.

use std::path::Path;

use partita_history::FaultPhase::{Healed, Injected};
use partita_history::Outcome;
use serde_json::Value;

use crate::folder::Folder;
use crate::known_bugs::nats_can_be_tested;
use crate::longer_runs::{TooLittle, exited_with, until_enough};
use crate::support::{json, run, turn};

/// Runs our Raft under this schedule, until it passes and `check` is content.
fn passes(schedule: &str, check: impl Fn(&Value) -> Result<(), TooLittle>) {
    let _turn = turn();
    until_enough(|factor| {
        let folder = Folder::new();
        let file = folder.path().join("faults.toml");
        std::fs::write(&file, schedule).unwrap();
        let options = format!(
            "raft --nodes 3 --rate 100 --time-limit {}s --schedule",
            6 * factor
        );
        let words = Vec::from_iter(options.split(' ').chain(file.to_str()));
        check(&json(&exited_with(0, run(folder.path(), &words))?))
    });
}

#[test]
fn the_next_fault_waits_until_a_node_has_caught_up() {
    // When n1 returns, n2 leaves. The pause is due a moment later, long before n1 and n3 can have a leader.
    let schedule = r#"schedule = [
        { faults = ["kill:n1"], at_ms = 500, for_ms = 500, settings = { healing = "caught-up" } },
        { faults = ["stop:n2"], at_ms = 1000, for_ms = 500 },
        { faults = ["pause:n3"], at_ms = 1001, for_ms = 100 },
    ]"#;
    passes(schedule, |told| {
        let run = partita_stored_run::load(Path::new(told["run_dir"].as_str().unwrap()));
        let history = run.unwrap().history;
        let started = |fault: &str, phase| {
            let event = history
                .faults
                .iter()
                .find(|it| it.f == fault && it.value.phase == phase);
            event.unwrap().value.started
        };
        assert!(
            started("stop", Injected) < started("kill", Healed),
            "{:?}",
            history.faults
        );
        let waited = started("kill", Healed)..started("pause", Injected);
        let mut successes = history.operations().filter(|it| it.outcome == Outcome::Ok);
        let has_served = successes.any(|it| it.completed.is_some_and(|it| waited.contains(&it.time)));
        let missed = || TooLittle::MissedFault(format!("nothing succeeded in {waited:?}"));
        has_served.then_some(()).ok_or_else(missed)
    });
}

#[test]
fn a_written_fault_that_had_to_wait_says_so() {
    let schedule = r#"schedule = [
        { faults = ["kill:n1"], at_ms = 500, for_ms = 2000 },
        { faults = ["kill:n2"], at_ms = 1000, for_ms = 100 },
    ]"#;
    passes(schedule, |told| {
        assert!(
            told.to_string().contains("the `kill:n2` planned at 1.0 s waited"),
            "{told:#}"
        );
        Ok(())
    });
}

#[test]
#[ignore = "second tier: each cut is tried three times"]
fn a_cut_that_leads_to_no_snapshot_makes_a_weak_pass() {
    let _turn = turn();
    if !nats_can_be_tested() {
        return;
    }
    let folder = Folder::new();
    let options = "nats --nodes 3 --workload plain-register --nemesis partition:until-snapshot --time-limit 10s --rate 100 --seed 1";
    let told = json(&run(folder.path(), &Vec::from_iter(options.split(' '))));
    let is_plain = told["verdict"] == "valid" && told["tested"]["weakly"] == false;
    assert!(
        !is_plain || told["snapshots_installed"].as_u64() > Some(0),
        "{told:#}"
    );
}
