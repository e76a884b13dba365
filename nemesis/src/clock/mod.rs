//! Changes the clocks that a node's processes see. The host's clock and other processes are never affected.
//!
//! A process reads the clock through the vDSO. In the node's processes only, those functions are patched to make the real
//! system call and then add an offset, one for the wall clock and one for the monotonic clock. Healing writes the original
//! bytes back.
//!
//! The formula for how far a clock is off is in [`partita_kernel::clock`], and the patch in `partita_kernel::vdso`.
//!
//! - [`stopped_threads`]: stopping a process while it is patched.
//! - [`read_clock`]: what a process's clock shows.
//! - [`time_namespace`]: another time since boot, which takes a start.
//! - [`faketime`]: a fallback for the wall clock, where ptrace is not allowed.
//! - [`detect_support`]: what this machine allows.
//!
//! Not affected: kernel timers (sleep, poll with a timeout, timerfd), and programs that make the system call themselves. A
//! thread that is in a signal handler which interrupted one of our functions is not noticed when they are removed.

#[cfg(target_arch = "x86_64")]
#[path = "x86_64.rs"]
mod arch;
#[cfg(not(target_arch = "x86_64"))]
#[path = "unsupported_arch.rs"]
mod arch;
mod detect_support;
mod faketime;
#[cfg(target_arch = "x86_64")]
mod read_clock;
#[cfg(target_arch = "x86_64")]
mod stopped_threads;
mod time_namespace;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use nix::errno::Errno;
use nix::time::{ClockId, clock_gettime};
use parking_lot::Mutex;
use partita_kernel::clock::CLOCKS;

pub(crate) use detect_support::{Mechanism, mechanism};
pub(crate) use faketime::{SHARED_MEMORY, own_shared_memory};
pub(crate) use partita_kernel::clock::{ClockFault, ClockFaults, ClockKind, Distortion, UNIT};
pub(crate) use time_namespace::{boot_ahead, try_boot};

use crate::procfs;
use faketime::Preload;

/// Why the clock of a process can't be changed or read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ClockError {
    /// There is no such process any more.
    #[error("it has ended")]
    Gone,
    /// The kernel returned an error.
    #[error("ptrace failed: {0}")]
    Refused(#[from] Errno),
    /// Its memory can't be accessed.
    #[error("can't access its memory: {0}")]
    Memory(#[from] io::Error),
    /// A thread does not stop.
    #[error("a thread did not stop within {} s", .0.as_secs())]
    Busy(Duration),
    /// Any other error.
    #[error("{0}")]
    Other(String),
}

/// One moment, read from every clock. All offsets are computed from it.
#[derive(Clone, Copy, Debug)]
struct Epoch([i64; CLOCKS]);

impl Epoch {
    fn now() -> Epoch {
        Epoch(std::array::from_fn(|number| shows(number).unwrap_or(0)))
    }

    /// The clocks at this moment, as seen by a process whose time since boot is this far ahead of ours.
    fn seen_by(&self, ahead: i64) -> [i64; CLOCKS] {
        std::array::from_fn(|number| match ClockKind::of(number) {
            Some(ClockKind::Monotonic) => self.0[number].saturating_add(ahead),
            _ => self.0[number],
        })
    }

    /// The time since then.
    fn elapsed(&self) -> i64 {
        shows(ClockKind::Monotonic.number()).unwrap_or(0) - self.0[ClockKind::Monotonic.number()]
    }
}

/// What this process's own clock shows, in nanoseconds.
fn shows(number: usize) -> nix::Result<i64> {
    let time = clock_gettime(ClockId::from_raw(
        i32::try_from(number).map_err(|_| Errno::EINVAL)?,
    ))?;
    Ok(time.tv_sec() * 1_000_000_000 + time.tv_nsec())
}

/// The wanted state of the clocks of a node's processes.
#[derive(Debug)]
struct Wanted {
    epoch: Epoch,
    /// The offset of the processes' time namespace from ours, in nanoseconds.
    boot_ahead: i64,
    wall: Distortion,
    monotonic: Distortion,
    /// Even if a monotonic clock has to go back for it.
    at_once: bool,
}

/// The result of patching one process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Patched {
    /// For how long it was stopped.
    stop_time: Duration,
    /// When its monotonic clock will have come back to the true time, if no fault distorts it, since the epoch.
    back_at: i64,
}

/// How long processes were stopped, and how many.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct StopTime {
    pub(crate) longest: Duration,
    pub(crate) processes: usize,
}

/// How far a process's clock is from ours, in nanoseconds, and how far it ought to be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Reading {
    /// Ahead by this.
    pub(crate) ahead: i64,
    /// The uncertainty: how long the reading took.
    pub(crate) within: i64,
    /// The least and the most that it ought to be ahead.
    pub(crate) wanted: (i64, i64),
}

/// A reading may be off by this much, in nanoseconds, for the clocks of a kind tick differently.
const TOLERANCE: i64 = 1_000_000;

impl Reading {
    /// Whether it certainly differs from our clock.
    pub(crate) fn is_off(&self) -> bool {
        self.ahead.abs() > 2 * TOLERANCE + self.within
    }

    pub(crate) fn is_as_wanted(&self) -> bool {
        self.ahead >= self.wanted.0 - self.within - TOLERANCE
            && self.ahead <= self.wanted.1 + self.within + TOLERANCE
    }
}

/// The clocks of one node, whatever processes it consists of.
#[derive(Debug)]
pub(crate) struct NodeClock(Mutex<State>);

#[derive(Debug)]
struct State {
    epoch: Epoch,
    faults: BTreeMap<ClockKind, ClockFaults>,
    /// The offset of the node's time namespace from ours, in nanoseconds.
    boot_ahead: i64,
    /// When the monotonic clocks of all processes will have come back to the true time, since the epoch. It may be
    /// past.
    back_at: i64,
    /// Whether a clock was ever changed. If not, no process needs examining.
    touched: bool,
    /// Set if libfaketime is used instead of the vDSO patch.
    preload: Option<Preload>,
}

/// A node that forks all the time is never patched completely, but exec gives a process a fresh vDSO anyway.
const ROUNDS_MAX: usize = 20;

impl State {
    fn is_true(&self) -> bool {
        self.faults.values().all(ClockFaults::is_free) && self.epoch.elapsed() >= self.back_at
    }

    /// Applies the wanted clocks to every process of the node: at once, or so that no monotonic clock goes back.
    fn apply(&mut self, leader: Option<i32>, at_once: bool) -> Result<StopTime, ClockError> {
        let [wall, monotonic] = [ClockKind::Wall, ClockKind::Monotonic].map(|kind| &self.faults[&kind]);
        let is_free = monotonic.is_free();
        let (wall, monotonic) = (wall.distortion(), monotonic.distortion());
        self.back_at = 0;
        if let Some(preload) = &mut self.preload {
            preload.follow(leader, wall)?;
            return Ok(StopTime {
                processes: leader.map(procfs::family).unwrap_or_default().len(),
                longest: Duration::ZERO,
            });
        }
        let wanted = Wanted {
            epoch: self.epoch,
            boot_ahead: self.boot_ahead,
            wall,
            monotonic,
            at_once,
        };
        let mut stop_time = StopTime::default();
        let mut seen = BTreeSet::new();
        for _ in 0..ROUNDS_MAX {
            // A process that was not patched yet may have forked another.
            let family = leader.map(procfs::family).unwrap_or_default();
            let new: Vec<i32> = family.difference(&seen).copied().collect();
            if new.is_empty() {
                break;
            }
            for pid in new {
                seen.insert(pid);
                match arch::patch(pid, &wanted) {
                    Ok(Some(patched)) => {
                        stop_time.processes += 1;
                        stop_time.longest = stop_time.longest.max(patched.stop_time);
                        if is_free {
                            self.back_at = self.back_at.max(patched.back_at);
                        }
                    }
                    Ok(None) | Err(ClockError::Gone) => {}
                    Err(error) => return Err(error),
                }
            }
        }
        Ok(stop_time)
    }
}

impl NodeClock {
    pub(crate) fn new() -> NodeClock {
        NodeClock(Mutex::new(State {
            epoch: Epoch::now(),
            faults: ClockKind::ALL.map(|kind| (kind, ClockFaults::default())).into(),
            boot_ahead: 0,
            back_at: 0,
            touched: false,
            preload: None,
        }))
    }

    /// Makes the node's programs start with libfaketime, which reads their offset from `file`.
    pub(crate) fn preload(&self, library: &Path, file: &Path) -> io::Result<()> {
        let mut state = self.0.lock();
        state.preload = Some(Preload::new(library, file, state.epoch)?);
        Ok(())
    }

    /// Prepares a command of the node that is about to be started.
    pub(crate) fn put_into(&self, command: &mut Command) {
        if let Some(preload) = &self.0.lock().preload {
            preload.put_into(command);
        }
    }

    /// Whether libfaketime is used.
    pub(crate) fn is_preloaded(&self) -> bool {
        self.0.lock().preload.is_some()
    }

    /// Why libfaketime has no effect on the node with this first process. May take a while.
    pub(crate) fn why_unchangeable(&self, leader: i32) -> Option<String> {
        self.0.lock().preload.as_mut()?.lacking(leader)
    }

    /// The clocks that can be distorted.
    pub(crate) fn kinds(&self) -> &'static [ClockKind] {
        if self.is_preloaded() {
            &[ClockKind::Wall]
        } else {
            &ClockKind::ALL
        }
    }

    /// Records that the node was just started with a time since boot this many seconds ahead of ours.
    pub(crate) fn booted(&self, ahead: i64) {
        self.0.lock().boot_ahead = ahead.saturating_mul(1_000_000_000);
    }

    /// Applies a fault. `leader` is the first process of the node, if it runs; later processes get the fault too. On failure
    /// the fault is withdrawn, and the next [`settle`](NodeClock::settle) removes it from processes that could not be
    /// stopped.
    pub(crate) fn begin(
        &self,
        leader: Option<i32>,
        fault: u64,
        changes: &BTreeMap<ClockKind, ClockFault>,
    ) -> Result<StopTime, ClockError> {
        let mut state = self.0.lock();
        state.touched = true;
        let now = state.epoch.elapsed();
        for (kind, change) in changes {
            if let Some(faults) = state.faults.get_mut(kind) {
                faults.begin(fault, *change, now);
            }
        }
        let applied = state.apply(leader, false);
        if applied.is_err() {
            state
                .faults
                .values_mut()
                .for_each(|faults| faults.end(fault, now));
            // Some processes may be patched already.
            let _ = state.apply(leader, false);
        }
        applied
    }

    /// Ends a fault. A monotonic clock that is ahead does not go back: it slews until it is right. Returns how long that
    /// takes, unless another fault affects it; then call [`settle`](NodeClock::settle).
    pub(crate) fn end(&self, leader: Option<i32>, fault: u64) -> Result<Duration, ClockError> {
        let mut state = self.0.lock();
        let now = state.epoch.elapsed();
        state
            .faults
            .values_mut()
            .for_each(|faults| faults.end(fault, now));
        state.apply(leader, false)?;
        let left = state.back_at - state.epoch.elapsed();
        Ok(Duration::from_nanos(u64::try_from(left).unwrap_or(0)))
    }

    /// Updates the patch in a node's processes, or removes it if no fault is left.
    pub(crate) fn settle(&self, leader: Option<i32>) -> Result<StopTime, ClockError> {
        let mut state = self.0.lock();
        if state.touched || state.preload.is_some() {
            state.apply(leader, false)
        } else {
            Ok(StopTime::default())
        }
    }

    /// Ends whatever faults do, at once, even if a clock has to go back for it. Returns whether there was
    /// anything to end.
    pub(crate) fn restore(&self, leader: Option<i32>) -> Result<bool, ClockError> {
        let mut state = self.0.lock();
        if !state.touched {
            return Ok(false);
        }
        let was_true = state.is_true();
        state
            .faults
            .values_mut()
            .for_each(|faults| *faults = ClockFaults::default());
        state.apply(leader, true)?;
        Ok(!was_true)
    }

    /// Whether no fault is in force, and the clocks have caught up.
    pub(crate) fn is_true(&self) -> bool {
        self.0.lock().is_true()
    }

    /// The node's processes whose clocks are patched.
    pub(crate) fn patched(&self, leader: i32) -> Vec<i32> {
        let state = self.0.lock();
        let family = procfs::family(leader).into_iter();
        if let Some(preload) = &state.preload {
            return family.filter(|_| !preload.is_right()).collect();
        }
        // Reading their memory needs a permission that only clock faults require.
        let family = family.filter(|_| state.touched);
        family
            .filter(|&pid| matches!(arch::patched(pid), Ok(Some(_))))
            .collect()
    }

    /// Compares a process's clock with ours.
    pub(crate) fn compare(&self, pid: i32, kind: ClockKind) -> Result<Reading, ClockError> {
        let mut state = self.0.lock();
        let distortion = state.faults[&kind].distortion();
        let ours = || shows(kind.number());
        if let Some(preload) = &mut state.preload {
            if !procfs::is_alive(pid) {
                return Err(ClockError::Gone);
            }
            if let Some(lacking) = preload.lacking(pid) {
                return Err(ClockError::Other(lacking));
            }
            let before = ours()?;
            let (theirs, since) = preload.read()?;
            let (until, after) = (state.epoch.elapsed(), ours()?);
            return Ok(Reading {
                ahead: theirs - after,
                within: after - before,
                wanted: distortion.range(since, until),
            });
        }
        let distortion = match (kind, arch::patched(pid)?) {
            // Each process slews back separately, and one that started later has its own starting point.
            (ClockKind::Monotonic, Some(Distortion { step, floor, .. })) => Distortion {
                step,
                floor,
                ..distortion
            },
            _ => distortion,
        };
        let (before, since) = (ours()?, state.epoch.elapsed());
        let theirs = arch::read(pid, kind.number())?;
        let (until, after) = (state.epoch.elapsed(), ours()?);
        let boot_ahead = match kind {
            ClockKind::Wall => 0,
            ClockKind::Monotonic => state.boot_ahead,
        };
        Ok(Reading {
            ahead: theirs - boot_ahead - after,
            within: after - before,
            wanted: distortion.range(since, until),
        })
    }
}

/// Runs `work` on a new thread, and waits for it. Tracees belong to a thread: if `work` fails, whatever it still holds
/// stopped continues when that thread ends.
pub(crate) fn on_own_thread<T: Send>(
    work: impl FnOnce() -> Result<T, ClockError> + Send,
) -> Result<T, ClockError> {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new()
            .name("clocks".into())
            .spawn_scoped(scope, work);
        let thread = thread.map_err(|error| ClockError::Other(format!("can't start a thread: {error}")))?;
        thread
            .join()
            .map_err(|_| ClockError::Other("the thread that changes clocks panicked".into()))?
    })
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::CommandExt as _;
    use std::process::{Child, Command};
    use std::time::Instant;

    use nix::sys::signal::{Signal, killpg};
    use nix::unistd::Pid;

    use super::*;

    /// A process with a child, in a group of their own.
    struct Family(Child);

    impl Drop for Family {
        fn drop(&mut self) {
            let _ = killpg(Pid::from_raw(self.0.id().cast_signed()), Signal::SIGKILL);
            let _ = self.0.wait();
        }
    }

    #[test]
    fn all_current_and_future_processes_of_a_node_are_patched() {
        if let Some(unsupported) = detect_support::obstacle() {
            partita_skip::skip_optional(&format!("clocks that can be changed: {}", unsupported.why), false);
            return;
        }
        let script = "sleep 1000 & while :; do sleep 0.01; done";
        let family = Command::new("sh")
            .args(["-c", script])
            .process_group(0)
            .spawn()
            .unwrap();
        let family = Family(family);
        let leader = family.0.id().cast_signed();
        let begun = Instant::now();
        while procfs::family(leader).len() < 2 {
            assert!(
                begun.elapsed() < partita_skip::wait_limit(),
                "the child does not start"
            );
            std::thread::yield_now();
        }
        let clock = NodeClock::new();
        assert!(clock.patched(leader).is_empty() && clock.is_true());
        let jump = BTreeMap::from([(ClockKind::Wall, ClockFault::Jump(-UNIT * 1_000_000))]);
        let stop_time = clock.begin(Some(leader), 1, &jump).unwrap();
        assert!(
            stop_time.processes >= 2 && stop_time.longest > Duration::ZERO,
            "{stop_time:?}"
        );
        assert!(clock.patched(leader).len() >= 2 && !clock.is_true());
        let reading = clock.compare(leader, ClockKind::Wall).unwrap();
        assert!(reading.is_as_wanted() && reading.is_off(), "{reading:?}");
        let reading = clock.compare(leader, ClockKind::Monotonic).unwrap();
        assert!(reading.is_as_wanted() && reading.wanted == (0, 0), "{reading:?}");
        assert_eq!(clock.end(Some(leader), 1).unwrap(), Duration::ZERO);
        clock.settle(Some(leader)).unwrap();
        assert!(clock.patched(leader).is_empty() && clock.is_true());
    }
}
