//! Requests that lower a resource limit of a local node's processes, and restore it (prlimit(2), which needs no root).

use std::collections::BTreeMap;

use rustix::process::{self, Pid, prlimit};
use serde::{Deserialize, Serialize};

use super::{ExpectedExit, Held, LocalNode};
use crate::fault_evidence::FaultEvidence;
use crate::procfs;

/// A resource that can be limited.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) enum Resource {
    Memory,
    FileDescriptors,
}

/// How a resource is measured and limited.
#[derive(Clone, Copy, Debug)]
struct Limit {
    resource: process::Resource,
    /// Its name in `/proc/<pid>/limits`.
    name: &'static str,
    /// How much a process uses now.
    used: fn(i32) -> Option<u64>,
    /// How much more it may use.
    spare: u64,
    exit_reason: &'static str,
}

const MEMORY: Limit = Limit {
    // Not the address space: servers reserve far more of that than they use, and would not notice.
    resource: process::Resource::Data,
    name: "Max data size",
    used: procfs::private_memory,
    spare: 1 << 20,
    exit_reason: "it could allocate no more memory",
};

const FILE_DESCRIPTORS: Limit = Limit {
    resource: process::Resource::Nofile,
    name: "Max open files",
    // The limit applies to the numbers of descriptors.
    used: procfs::next_descriptor,
    spare: 0,
    exit_reason: "it could open no more descriptors",
};

impl LocalNode {
    pub(in crate::node) fn lower_limit(&self, fault: u64, resource: Resource) -> FaultEvidence {
        let limit = match resource {
            Resource::Memory => MEMORY,
            Resource::FileDescriptors => FILE_DESCRIPTORS,
        };
        let (name, before) = (&self.name, BTreeMap::new());
        let Some(leader) = self.state().pid() else {
            return FaultEvidence::uncertain(format!("{name} is gone"));
        };
        // First, because it may exit at once.
        let expected = ExpectedExit::ThisProcess(limit.exit_reason.into());
        self.process.expect_exit(fault, Some(expected));
        let (mut lowered, mut evidence) = (Lowered { limit, before }, FaultEvidence::default());
        for pid in procfs::live_family(leader) {
            match lowered.lower(pid) {
                // If the limit can't be read back, the process has already exited because of it.
                Ok(now) => evidence.check(
                    procfs::soft_limit(pid, limit.name).is_none_or(|read| read == now),
                    format!("{name} (pid {pid}): {} is {now}", limit.name),
                ),
                Err(why) => evidence.doubt(format!("{name} (pid {pid}): {why}")),
            }
        }
        if lowered.before.is_empty() {
            self.process.expect_exit(fault, None);
        }
        self.held.lock().insert(fault, Held::Limits(lowered));
        evidence
    }

    pub(in crate::node) fn restore_limit(&self, fault: u64) -> FaultEvidence {
        let mut evidence = FaultEvidence::default();
        if let Some(Held::Limits(lowered)) = self.take_held(fault) {
            let limit = lowered.limit;
            // Shows whether the limit mattered: one that no process comes near does nothing.
            let with_use = |(&pid, &before): (&i32, &Before)| (pid, before, (limit.used)(pid));
            let processes: Vec<_> = lowered.before.iter().map(with_use).collect();
            drop(lowered);
            for (pid, before, used) in processes {
                let (name, was) = (limit.name, before.soft);
                match procfs::soft_limit(pid, name).filter(|_| before.is_of(pid)) {
                    None => evidence.note(format!("pid {pid} has ended meanwhile")),
                    Some(now) if now == was => {
                        let used = used.map(|used| format!("; it had used {used} of {}", before.lowered_to));
                        evidence.note(format!(
                            "pid {pid}: {name} is restored{}",
                            used.unwrap_or_default()
                        ));
                    }
                    Some(now) => evidence.doubt(format!("pid {pid}: {name} is {now}, and was {was}")),
                }
            }
        }
        self.process.expire_expected_exit(fault);
        evidence
    }
}

/// A process's limit before and during the fault.
#[derive(Clone, Copy, Debug)]
struct Before {
    /// With the pid, it identifies the process uniquely.
    started: u64,
    soft: u64,
    lowered_to: u64,
}

impl Before {
    /// Whether the pid still belongs to the same process.
    fn is_of(&self, pid: i32) -> bool {
        procfs::stat(pid).is_some_and(|stat| stat.started == self.started)
    }
}

/// The limits that one fault lowered. Dropping this restores them.
#[derive(Debug)]
pub(super) struct Lowered {
    limit: Limit,
    before: BTreeMap<i32, Before>,
}

impl Lowered {
    /// Lets a process use little more than it does. Its hard limit stays, so that this can be undone.
    fn lower(&mut self, pid: i32) -> Result<u64, String> {
        let limit = self.limit;
        let used = (limit.used)(pid).ok_or("its usage can't be read")?;
        let started = procfs::stat(pid).ok_or("it has ended")?.started;
        let (soft, hard) = procfs::limits(pid, limit.name).ok_or("its limits can't be read")?;
        let now = (used + limit.spare).min(hard);
        set(pid, limit, now).map_err(|error| error.to_string())?;
        let before = Before {
            started,
            soft,
            lowered_to: now,
        };
        self.before.insert(pid, before);
        Ok(now)
    }

    /// The processes that still have a lowered limit, each with its original one. A child that was forked meanwhile inherited
    /// its parent's limit, and gets the parent's original.
    fn still_lowered(&self) -> BTreeMap<i32, u64> {
        let alive = self.before.iter().filter(|&(&pid, before)| before.is_of(pid));
        let families = alive.flat_map(|(&pid, before)| {
            let family = procfs::family(pid).into_iter();
            family.map(move |member| (member, *before))
        });
        families
            .filter(|(pid, before)| procfs::soft_limit(*pid, self.limit.name) == Some(before.lowered_to))
            .map(|(pid, before)| (pid, before.soft))
            .collect()
    }
}

impl Drop for Lowered {
    fn drop(&mut self) {
        // A process may fork meanwhile. Its own limits are restored first, so one more pass is enough.
        for _ in 0..2 {
            for (pid, soft) in self.still_lowered() {
                // A failure means that the process has exited. The probe catches any other cause.
                let _ = set(pid, self.limit, soft);
            }
        }
    }
}

/// Sets the soft limit of a process, and leaves the hard one as it is.
fn set(pid: i32, limit: Limit, soft: u64) -> rustix::io::Result<()> {
    let process = Pid::from_raw(pid).ok_or(rustix::io::Errno::SRCH)?;
    let (_, hard) = procfs::limits(pid, limit.name).ok_or(rustix::io::Errno::SRCH)?;
    let or_none = |limit: u64| (limit != u64::MAX).then_some(limit);
    let limits = rustix::process::Rlimit {
        current: or_none(soft),
        maximum: or_none(hard),
    };
    prlimit(Some(process), limit.resource, limits).map(drop)
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Write};
    use std::process::{Command, Stdio};

    use super::*;

    #[test]
    fn children_forked_during_the_fault_get_the_original_limit() {
        let limit = Limit {
            resource: process::Resource::Nofile,
            name: "Max open files",
            used: |_| Some(16),
            spare: 16,
            exit_reason: "",
        };
        let mut shell = Command::new("sh")
            .args([
                "-c",
                "ulimit -n 200; echo; read go; sleep 1000 & echo $!; read go; kill $!",
            ])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let pid = shell.id().cast_signed();
        let mut said = BufReader::new(shell.stdout.take().unwrap()).lines();
        let mut tell = shell.stdin.take().unwrap();
        said.next().unwrap().unwrap();
        let mut lowered = Lowered {
            limit,
            before: BTreeMap::new(),
        };
        assert_eq!(lowered.lower(pid), Ok(32));
        writeln!(tell).unwrap();
        let child: i32 = said.next().unwrap().unwrap().parse().unwrap();
        assert_eq!(procfs::limits(child, limit.name), Some((32, 200)));
        drop(lowered);
        for pid in [pid, child] {
            assert_eq!(procfs::limits(pid, limit.name), Some((200, 200)));
        }
        writeln!(tell).unwrap();
        shell.wait().unwrap();
    }
}
