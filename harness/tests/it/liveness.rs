//! A healthy majority must serve. Outages are tested in virtual time, since a starved machine excuses them.

use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::folder::Folder;
use crate::longer_runs::{TooLittle, exited_with, until_enough};
use crate::support::{
    has_netns, json, lacks_python, partita, printed, processes_with, root, skip_without, small_turn,
    until_fault,
};

const ONE_DOWN: &str = "faults = ['kill:n3']\nat_ms = 2000\nfor_ms = 5000";

/// How many firewalls fit into the test of leaks.
const FIREWALLS: usize = 5;

fn lacks_tools() -> bool {
    lacks_python() || skip_without("network namespaces and iptables", has_netns())
}

/// A run of the store in this folder. `words` follow the name of its definition.
fn store(folder: &Path, words: &str, schedule: &str) -> Command {
    std::fs::write(folder.join("faults.toml"), format!("[[schedule]]\n{schedule}")).unwrap();
    let (variant, options) = words.split_once(' ').unwrap();
    let target = format!(
        "{}/harness/tests/nodes/needy_store.toml{variant}",
        root().display()
    );
    let mut command = partita(&[
        "run",
        &target,
        "--json",
        "--schedule",
        "faults.toml",
        "--runs-dir",
        folder.to_str().unwrap(),
    ]);
    command.args(options.split(' ')).current_dir(folder);
    command
}

fn fact(output: &Output, name: &str) -> String {
    json(output)["facts"][name]
        .as_str()
        .unwrap_or_default()
        .to_owned()
}

#[test]
fn an_outage_fails_a_run_if_it_breaks_a_promise() {
    if lacks_tools() {
        return;
    }
    let (_turn, folder) = (small_turn(), Folder::new());
    let run = |code, words: &str| {
        let output = store(
            folder.path(),
            &format!("{words} --virtual-time --time-limit 8s --concurrency 3 --operation-timeout 500ms --rate 15 --min-ok 3 --cold-keys 0 --job=once=true"),
            ONE_DOWN,
        )
        .output()
        .unwrap();
        exited_with(code, output).unwrap()
    };
    let told = "no write succeeded, although n1 and n2 were healthy and connected";

    assert!(
        json(&run(1, ":promised --variable flaw=needs-all"))["reason"]
            .as_str()
            .unwrap()
            .contains(told)
    );
    assert!(fact(&run(0, ":promised"), "outage").starts_with("none"));
}

#[test]
fn a_machine_that_stands_still_is_measured_and_is_no_outage() {
    if lacks_tools() {
        return;
    }
    let (_turn, folder) = (small_turn(), Folder::new());
    let mut command = store(
        folder.path(),
        ":promised --time-limit 12s --operation-timeout 20s",
        ONE_DOWN,
    );
    let run = command
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    until_fault(folder.path(), "injected");
    let processes = processes_with(folder.path().to_str().unwrap());
    let signal = |signal| {
        processes
            .iter()
            .for_each(|&pid| _ = kill(Pid::from_raw(pid), signal))
    };
    signal(Signal::SIGSTOP);
    std::thread::sleep(Duration::from_secs(4));
    signal(Signal::SIGCONT);
    let output = exited_with(0, run.wait_with_output().unwrap()).unwrap();
    assert!(
        fact(&output, "not checked: max-outage").contains("the machine was starved"),
        "{}",
        printed(&output)
    );
}

#[test]
fn behind_a_firewall_a_node_reaches_the_others_and_their_leak_is_pointed_out() {
    if lacks_tools() {
        return;
    }
    let _turn = small_turn();
    for network in ["netns", "switch"] {
        until_enough(|factor| {
            let folder = Folder::new();
            let schedule = format!(
                "faults = ['firewall:n3']\nat_ms = 1500\nevery_ms = {}\nfor_ms = {}",
                2_200 * factor,
                1_000 * factor
            );
            let words = format!(
                " --variable flaw=leaks --network {network} --time-limit {}s",
                12 * factor
            );
            let output = exited_with(0, store(folder.path(), &words, &schedule).output().unwrap())?;
            let misses = ["n1", "n2", "n3"].map(|it| {
                std::fs::read_to_string(folder.path().join(format!("latest/nodes/{it}/node.log")))
                    .unwrap()
                    .matches("misses")
                    .count()
            });
            // The end of the run may take its two peers first.
            assert!(misses[2] <= 2, "{misses:?}");
            let leak = fact(&output, "possible leak");
            assert!(!leak.contains("n3 from"), "n3 has no leak: {misses:?}: {leak}");
            for (node, misses) in ["n1", "n2"].into_iter().zip(misses) {
                let is_named = leak.contains(&format!("{node} from"));
                // Each miss leaks, and growth counts only if it follows the faults. The end of the run may add two misses.
                if !is_named && !(FIREWALLS..=FIREWALLS + 2).contains(&misses) {
                    return Err(TooLittle::MissedFault(format!(
                        "{node} missed a peer {misses} times, under {FIREWALLS} firewalls"
                    )));
                }
                assert!(is_named, "{node} missed a peer {misses} times: {leak}");
            }
            Ok(())
        });
    }
}
