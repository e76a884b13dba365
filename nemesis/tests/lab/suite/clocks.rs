//! Clock faults.

use std::sync::Mutex;

use super::{KERNEL, need_root};
use crate::subprocess::{RunAs, TestDir};

pub(super) fn as_root() -> Result<(), String> {
    let test_dir = TestDir::open();
    let mut scenario = test_dir.scenario(RunAs::Self_, "clocks", "auto");
    scenario.succeed();
    need_clocks(&scenario.output())
}

pub(super) fn as_user() -> Result<(), String> {
    need_root()?;
    let test_dir = TestDir::open();
    for mut scenario in ["auto", "proxy"].map(|network| test_dir.scenario(RunAs::Nobody, "clocks", network)) {
        scenario.succeed();
        need_clocks(&scenario.output())?;
    }
    Ok(())
}

pub(super) fn without_tracing() -> Result<(), String> {
    by_faketime(RunAs::WithoutTracing, "auto")
}

pub(super) fn without_tracing_as_user() -> Result<(), String> {
    need_root()?;
    by_faketime(RunAs::NobodyWithoutTracing, "proxy")
}

fn by_faketime(run_as: RunAs, network: &str) -> Result<(), String> {
    // Each compares the machine's shared memory with what it was before.
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _turn = ONE_AT_A_TIME.lock();
    let before = shared();
    let test_dir = TestDir::open();
    let mut scenario = test_dir.scenario(run_as, "clocks", network);
    scenario.succeed();
    let output = scenario.output();
    if output.contains("libfaketime is not installed") {
        return Err("libfaketime is missing (apt-get install libfaketime)".into());
    }
    need_clocks(&output)?;
    assert!(output.contains("clocks are changed by libfaketime"), "{output}");
    assert!(output.contains("has not loaded libfaketime"), "{output}");
    assert_eq!(shared(), before);
    Ok(())
}

/// What libfaketime has left in shared memory.
fn shared() -> Vec<std::ffi::OsString> {
    let entries = std::fs::read_dir("/dev/shm").into_iter().flatten().flatten();
    let names = entries.map(|entry| entry.file_name());
    names
        .filter(|name| name.to_string_lossy().contains("faketime_"))
        .collect()
}

/// Not every machine allows ptrace.
fn need_clocks(output: &str) -> Result<(), String> {
    let skipped = output
        .lines()
        .find_map(|line| line.strip_prefix("clocks can't be changed: "));
    skipped.map_or(Ok(()), |why| Err(format!("{KERNEL}{why}")))
}
