//! Disks that fail.

use nix::sys::signal::Signal;

use super::{KERNEL, need_netns, need_restricted_namespace, need_root, need_user_namespaces};
use crate::subprocess::{RunAs, TestDir, eventually, is_root, marked, namespaces_of, still_there, tree};

pub(super) fn as_root() -> Result<(), String> {
    need_root()?;
    need_netns()?;
    run_scenario(RunAs::Self_, "netns").map(drop)
}

pub(super) fn behind_a_proxy() -> Result<(), String> {
    need_root()?;
    need_netns()?;
    run_scenario(RunAs::Self_, "proxy").map(drop)
}

/// If only root may open `/dev/fuse`, the test mounts an accessible copy in its own namespace.
pub(super) fn as_user() -> Result<(), String> {
    let run_as = if is_root() {
        RunAs::NobodyWithFuse
    } else {
        RunAs::Self_
    };
    need_user_namespaces(run_as)?;
    run_scenario(run_as, "proxy").map(drop)
}

/// As root, as an ordinary user, and where there are no namespaces either.
pub(super) fn without_fuse() -> Result<(), String> {
    need_root()?;
    let mut ways = vec![(RunAs::WithoutFuse, "proxy"), (RunAs::Nobody, "proxy")];
    if need_netns().is_ok() {
        ways.push((RunAs::WithoutFuse, "netns"));
    }
    if need_restricted_namespace().is_ok() {
        ways.push((RunAs::WithoutNamespaces, "auto"));
    }
    for (run_as, network) in ways {
        let output = run_scenario(run_as, network)?;
        // On many machines any user may open it.
        let can = run_as == RunAs::Nobody && output.contains("power cuts");
        assert!(
            can || output.contains("disks fail by answers to fsync"),
            "{output}"
        );
    }
    Ok(())
}

/// Returns what it printed.
fn run_scenario(run_as: RunAs, network: &str) -> Result<String, String> {
    let test_dir = TestDir::open();
    let mut scenario = test_dir.scenario(run_as, "disks", network);
    scenario.succeed();
    match scenario.output().lines().find(|line| line.contains("no disks: ")) {
        Some(reason) => Err(format!("{KERNEL}{}", reason.trim())),
        None => Ok(scenario.output()),
    }
}

pub(super) fn a_killed_controller_leaves_none() -> Result<(), String> {
    need_root()?;
    need_netns()?;
    can_fail()?;
    let mounts = || std::fs::read_to_string("/proc/self/mounts").unwrap();
    let before = mounts();
    let test_dir = TestDir::open();
    let mut scenario = test_dir.scenario(RunAs::Self_, "stay-in-disk-fault", "proxy");
    scenario.wait_for("in fault");
    let processes = tree(scenario.pid());
    let namespaces = namespaces_of(&processes);
    let last = *processes.iter().max_by_key(|identify| identify.pid).unwrap();
    assert_eq!(mounts(), before, "nobody else sees what is mounted");
    scenario.signal(Signal::SIGKILL);
    scenario.wait();
    eventually("every process ends, those that hang in an fsync too", || {
        marked(scenario.pid()).is_empty() && processes.iter().all(|process| !process.lives())
    });
    eventually("every namespace vanishes, and with it the mounts", || {
        still_there(&namespaces, last).is_empty()
    });
    assert_eq!(mounts(), before);
    Ok(())
}

pub(super) fn can_fail() -> Result<(), String> {
    match std::fs::File::options().read(true).write(true).open("/dev/fuse") {
        Ok(_) => Ok(()),
        Err(error) => Err(format!("{KERNEL}/dev/fuse: {error}")),
    }
}
