//! Faults of processes, and the groups that they are frozen in.

use std::path::Path;

use nix::sys::signal::Signal;
use partita_nemesis::clean;

use super::{KERNEL, need_netns, need_root};
use crate::subprocess::{RunAs, TestDir, eventually, is_root, marked};

pub(super) fn as_root() -> Result<(), String> {
    with_groups("auto")
}

pub(super) fn behind_a_proxy() -> Result<(), String> {
    with_groups("proxy")
}

fn with_groups(network: &str) -> Result<(), String> {
    need_root()?;
    let test_dir = TestDir::open();
    let mut scenario = test_dir.scenario(RunAs::Self_, "processes", network);
    scenario.succeed();
    had_groups(&scenario.output())
}

fn had_groups(output: &str) -> Result<(), String> {
    let why = output.lines().find_map(|line| line.strip_prefix("  no groups: "));
    why.map_or(Ok(()), |why| Err(format!("{KERNEL}{why}")))
}

/// A frozen process does not end there, even when it is killed.
pub(super) fn on_cgroup_v1() -> Result<(), String> {
    need_root()?;
    need_netns()?;
    let test_dir = TestDir::open();
    let mut scenario = test_dir.scenario(RunAs::WithoutUnifiedGroups, "freeze", "proxy");
    scenario.succeed();
    had_groups(&scenario.output())?;
    assert!(scenario.output().contains("cgroup v1"), "{}", scenario.output());
    let mut killed = test_dir.scenario(RunAs::WithoutUnifiedGroups, "stay-frozen", "proxy");
    killed.wait_for("in fault");
    assert_eq!(groups_of(killed.pid()).len(), 2);
    killed.signal(Signal::SIGKILL);
    killed.wait();
    clean::clean_groups();
    assert_eq!(groups_of(killed.pid()), Vec::<String>::new());
    eventually("every process ends", || marked(killed.pid()).is_empty());
    Ok(())
}

/// What needs a control group says so; all else works.
pub(super) fn as_user() -> Result<(), String> {
    let run_as = if is_root() { RunAs::Nobody } else { RunAs::Self_ };
    let test_dir = TestDir::open();
    let mut scenario = test_dir.scenario(run_as, "processes", "auto");
    scenario.succeed();
    let output = scenario.output();
    if let Some(why) = output.lines().find_map(|line| line.strip_prefix("  no groups: ")) {
        assert!(why.contains("Delegate=yes"), "{why}");
    }
    Ok(())
}

/// The control groups that a controller has made.
pub(super) fn groups_of(controller: i32) -> Vec<String> {
    fn visit(folder: &Path, found: &mut Vec<String>) {
        for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
            let path = entry.path();
            if path.is_dir() && !path.is_symlink() {
                found.push(path.display().to_string());
                visit(&path, found);
            }
        }
    }
    let mut found = Vec::new();
    visit(Path::new("/sys/fs/cgroup"), &mut found);
    found.retain(|path| path.contains("partita.") && path.contains(&format!(":{controller}:")));
    found
}
