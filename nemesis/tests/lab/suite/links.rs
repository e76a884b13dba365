//! Faults of links.

use super::{need_netns, need_root, need_tools, need_user_namespaces};
use crate::subprocess::{RunAs, TestDir};

pub(super) fn as_root() -> Result<(), String> {
    need_netns()?;
    by_the_switch(RunAs::Self_);
    Ok(())
}

pub(super) fn as_user() -> Result<(), String> {
    need_root()?;
    need_user_namespaces(RunAs::Nobody)?;
    for output in by_the_switch(RunAs::Nobody) {
        assert!(output.contains("without root, in a user namespace"));
    }
    Ok(())
}

/// Runs both scenarios concurrently, and returns what they printed.
fn by_the_switch(run_as: RunAs) -> [String; 2] {
    let test_dir = TestDir::open();
    let begun = ["cut-links", "degrade-links"].map(|name| test_dir.scenario(run_as, name, "switch"));
    begun.map(|mut scenario| {
        scenario.succeed();
        scenario.output()
    })
}

pub(super) fn behind_a_proxy() -> Result<(), String> {
    TestDir::open()
        .scenario(RunAs::Self_, "degrade-links", "proxy")
        .succeed();
    Ok(())
}

pub(super) fn by_filters() -> Result<(), String> {
    need_tools()?;
    need_netns()?;
    TestDir::open()
        .scenario(RunAs::Self_, "degrade-links", "netns")
        .succeed();
    Ok(())
}

pub(super) fn tcp_default() -> Result<(), String> {
    need_netns()?;
    TestDir::open()
        .scenario(RunAs::Self_, "tcp-default", "switch")
        .succeed();
    Ok(())
}
