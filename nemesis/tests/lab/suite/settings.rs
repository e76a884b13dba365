//! The settings of faults.

use super::{KERNEL, need_netns, need_root};
use crate::subprocess::{RunAs, TestDir};

pub(super) fn links() -> Result<(), String> {
    need_netns()?;
    run_scenario(RunAs::Self_, "set-links", "switch")
}

pub(super) fn processes() -> Result<(), String> {
    run_scenario(RunAs::Self_, "set-processes", "proxy")
}

pub(super) fn clocks() -> Result<(), String> {
    run_scenario(RunAs::Self_, "set-clocks", "auto")
}

pub(super) fn disks() -> Result<(), String> {
    need_root()?;
    need_netns()?;
    run_scenario(RunAs::Self_, "set-disks", "proxy")
}

pub(super) fn disks_without_fuse() -> Result<(), String> {
    need_root()?;
    run_scenario(RunAs::WithoutFuse, "set-disks", "proxy")
}

fn run_scenario(run_as: RunAs, scenario: &str, network: &str) -> Result<(), String> {
    let test_dir = TestDir::open();
    let mut scenario = test_dir.scenario(run_as, scenario, network);
    scenario.succeed();
    match scenario.output().lines().find(|line| line.contains("not here: ")) {
        Some(reason) => Err(format!("{KERNEL}{}", reason.trim())),
        None => Ok(()),
    }
}
