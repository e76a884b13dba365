//! Removes what a killed run left behind.
//!
//! Most of what a run makes has no name on the host: its namespaces, bridge and rules vanish with its last process, which the
//! kernel kills with the controller. Control groups can remain, in version 1 with their frozen processes, and so can
//! processes if there was no PID namespace. They are recognised by their [mark](crate::mark), never by their program, and are
//! touched only if their controller is dead, so concurrent runs don't disturb each other.

use std::collections::BTreeMap;
use std::path::PathBuf;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::cgroup_freezer;
use crate::mark::{Mark, VARIABLE};
use crate::procfs::{self, Stat};

/// A process that was killed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Removed {
    /// Its pid.
    pub pid: i32,
    /// Its command line.
    pub command: String,
    /// The run that had started it.
    pub run: String,
}

/// Kills this user's processes that belong to a run whose controller is dead.
pub fn clean() -> Vec<Removed> {
    let Some(own_namespace) = procfs::pid_namespace(std::process::id().cast_signed()) else {
        return Vec::new();
    };
    let mut doomed = BTreeMap::new();
    for pid in procfs::processes() {
        // Identify the process before reading its mark, in case the pid is reused in between.
        let Some(stat) = procfs::stat(pid).filter(|stat| !stat.has_ended()) else {
            continue;
        };
        let Some(mark) = abandoned(pid, own_namespace) else {
            continue;
        };
        doomed.insert(pid, (stat, mark.run().to_owned()));
        if let Some((inner, stat)) = inner_controller(pid) {
            doomed.insert(inner, (stat, mark.run().to_owned()));
        }
    }
    doomed.remove(&std::process::id().cast_signed());
    // Described before any is killed: the first process of a namespace takes all others with it.
    let removed: Vec<Removed> = doomed
        .iter()
        .map(|(&pid, (_, run))| Removed {
            pid,
            command: procfs::command(pid),
            run: run.clone(),
        })
        .collect();
    for (pid, (stat, _)) in doomed {
        destroy(pid, stat);
    }
    removed
}

/// Removes the control groups of runs whose controllers are dead. Returns their paths.
pub fn clean_groups() -> Vec<PathBuf> {
    match procfs::pid_namespace(std::process::id().cast_signed()) {
        None => Vec::new(),
        Some(own) => cgroup_freezer::abandoned(|mark| mark.is_from(own) && !mark.controller_is_alive()),
    }
}

fn abandoned(pid: i32, own_namespace: u64) -> Option<Mark> {
    let mark: Mark = procfs::variable(pid, VARIABLE)?.parse().ok()?;
    (mark.is_from(own_namespace) && !mark.controller_is_alive()).then_some(mark)
}

/// The first process of the PID namespace that a marked process lives in, if that is not ours. It ought to
/// have died with its parent; it has no mark itself, for it was forked and not executed.
fn inner_controller(marked: i32) -> Option<(i32, Stat)> {
    let namespace = procfs::pid_namespace(marked)?;
    let mut pid = marked;
    loop {
        let stat = procfs::stat(pid)?;
        let inner_pids = procfs::status_field(pid, "NSpid")?;
        let mut inner_pids = inner_pids.split_whitespace();
        inner_pids.next()?;
        if procfs::pid_namespace(pid)? != namespace {
            return None;
        }
        if inner_pids.next_back()? == "1" {
            return Some((pid, stat));
        }
        pid = stat.parent;
    }
}

/// Checks the identity of the process again, because the pid may have been reused.
fn destroy(pid: i32, expected: Stat) {
    if procfs::stat(pid).is_some_and(|stat| stat.started == expected.started) {
        // It may have exited already.
        let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
    }
}
