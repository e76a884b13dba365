//! The faults that fail or delay calls to a disk, and how often each has hit.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::failpoints::Failpoints;
use super::file_pattern::FilePattern;
use super::io_error::IoError;
use super::power_switch::PowerSwitch;

/// A kind of call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Call {
    Read,
    /// A write of data.
    Write,
    /// A sync of a file or directory.
    Sync,
    /// Anything else that needs space: a new name, preallocated blocks.
    Allocate,
}

/// Kinds of calls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Calls {
    pub(crate) read: bool,
    pub(crate) write: bool,
    pub(crate) sync: bool,
    pub(crate) allocate: bool,
}

impl Calls {
    fn has(self, call: Call) -> bool {
        match call {
            Call::Read => self.read,
            Call::Write => self.write,
            Call::Sync => self.sync,
            Call::Allocate => self.allocate,
        }
    }
}

/// An I/O fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum IoFault {
    /// Each fsync takes so much longer; forever if `None`.
    Slow(Option<Duration>),
    /// These calls fail.
    Refuse(Calls, IoError),
}

impl IoFault {
    /// Whether to drop the page cache, so that reads reach the disk. Not if writes fail too, because dirty pages would be
    /// lost.
    pub(super) fn wants_fresh_reads(self) -> bool {
        matches!(self, IoFault::Refuse(calls, _) if calls.read && !calls.write)
    }
}

/// How often an I/O fault has hit a call.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hits {
    /// Calls that were failed or delayed.
    pub(crate) calls: u64,
    /// Delayed calls that have completed.
    pub(crate) over: u64,
    /// The longest that one of these took, with its delay.
    pub(crate) longest: Duration,
}

/// The path of a file in the data directory; `None` if it is unlinked. Computed lazily, because it takes system calls.
pub(super) type Path<'a> = &'a dyn Fn() -> Option<PathBuf>;

/// An I/O fault, with its hits.
#[derive(Debug)]
struct ActiveFault {
    io_fault: IoFault,
    /// The files to which the fault is limited, if it is.
    files: Option<FilePattern>,
    hits: Hits,
}

impl ActiveFault {
    fn concerns(&self, path: Path<'_>) -> bool {
        let Some(files) = &self.files else { return true };
        path().is_some_and(|path| files.matches(&path))
    }
}

/// The I/O faults of one disk, by the faults that make them.
#[derive(Debug, Default)]
pub(super) struct IoFaults {
    /// Avoids the lock while the disk has no fault.
    any: AtomicBool,
    by_fault: Mutex<BTreeMap<u64, ActiveFault>>,
    pub(super) failpoints: Failpoints,
}

impl IoFaults {
    /// Begins an I/O fault, of these files only if there is a pattern.
    pub(super) fn begin(&self, fault: u64, io_fault: IoFault, files: Option<FilePattern>) {
        let met = ActiveFault {
            io_fault,
            files,
            hits: Hits::default(),
        };
        self.by_fault.lock().insert(fault, met);
        self.any.store(true, Relaxed);
    }

    /// Ends an I/O fault, and returns its hits. `None` if it was not in force.
    pub(super) fn end(&self, fault: u64) -> Option<Hits> {
        let mut by_fault = self.by_fault.lock();
        let ended = by_fault.remove(&fault);
        self.any.store(!by_fault.is_empty(), Relaxed);
        ended.map(|met| met.hits)
    }

    pub(super) fn hits(&self, fault: u64) -> Option<Hits> {
        self.by_fault.lock().get(&fault).map(|met| met.hits)
    }

    pub(super) fn faults(&self) -> Vec<u64> {
        self.by_fault.lock().keys().copied().collect()
    }

    /// The error for this call on this file, if a fault fails it.
    pub(super) fn refusal(&self, call: Call, path: Path<'_>) -> Option<Errno> {
        if !self.any.load(Relaxed) {
            return None;
        }
        let mut by_fault = self.by_fault.lock();
        let refusal = |met: &mut ActiveFault| match met.io_fault {
            IoFault::Refuse(calls, errno) if calls.has(call) && met.concerns(path) => {
                met.hits.calls += 1;
                Some(Errno::from_raw(errno as i32))
            }
            IoFault::Refuse(..) | IoFault::Slow(_) => None,
        };
        by_fault.values_mut().find_map(refusal)
    }

    /// Whether some fault holds up fsyncs.
    pub(super) fn is_slow(&self) -> bool {
        let is_slow = |met: &ActiveFault| matches!(met.io_fault, IoFault::Slow(_));
        self.any.load(Relaxed) && self.by_fault.lock().values().any(is_slow)
    }

    /// Holds up an fsync of this file, if some fault does; returns whether one did.
    pub(super) fn delay_sync(&self, gate: &PowerSwitch, path: Path<'_>) -> bool {
        let Some((fault, delay)) = self.delay(path) else {
            return false;
        };
        let since = Instant::now();
        gate.hold(delay, || self.hits(fault).is_none());
        self.record_completion(fault, since.elapsed());
        true
    }

    /// The fault that holds up an fsync, the slowest if there are several, and for how long.
    pub(super) fn delay(&self, path: Path<'_>) -> Option<(u64, Option<Duration>)> {
        if !self.any.load(Relaxed) {
            return None;
        }
        let mut by_fault = self.by_fault.lock();
        let slow = |(&fault, met): (&u64, &mut ActiveFault)| match met.io_fault {
            IoFault::Slow(delay) if met.concerns(path) => {
                met.hits.calls += 1;
                Some((fault, delay))
            }
            IoFault::Slow(_) | IoFault::Refuse(..) => None,
        };
        let all = by_fault.iter_mut().filter_map(slow);
        all.max_by_key(|(_, delay)| delay.unwrap_or(Duration::MAX))
    }

    /// Records that a call which this fault delayed has completed.
    pub(super) fn record_completion(&self, fault: u64, took: Duration) {
        if let Some(met) = self.by_fault.lock().get_mut(&fault) {
            met.hits.over += 1;
            met.hits.longest = met.hits.longest.max(took);
        }
    }
}
