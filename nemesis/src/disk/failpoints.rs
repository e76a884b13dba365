//! Failpoints on a disk: it counts calls, and holds the chosen one until a fault has been injected.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use nix::errno::Errno;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::file_pattern::FilePattern;
use super::power_switch::PowerSwitch;

/// The kinds of calls that can be held.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum FileCall {
    Write,
    Fsync,
    Rename,
}

/// The files whose calls count.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Files {
    Matching(FilePattern),
    /// The n-th that the node changes or syncs, from 1. This needs no knowledge of the system, and makes a file that is
    /// written once as easy to hit as the log.
    Nth(usize),
}

/// The call to hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ChosenCall {
    /// Whether it is held after it took effect, or before.
    pub(crate) is_after: bool,
    pub(crate) call: FileCall,
    /// Its number among such calls on these files, from 1.
    pub(crate) number: usize,
    pub(crate) files: Files,
}

/// How far a node has come towards a failpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// The calls that counted.
    pub(crate) calls: usize,
    /// The file of the call that is held.
    pub(crate) held: Option<PathBuf>,
}

#[derive(Debug)]
struct Armed {
    chosen: ChosenCall,
    /// The first files that were used, as many as [`Files::Nth`] needs.
    seen: Vec<PathBuf>,
    progress: Progress,
}

impl Armed {
    /// Counts a call on a file with these names. Returns whether it is the chosen one.
    fn count(&mut self, call: FileCall, names: &[PathBuf]) -> bool {
        let file = match &self.chosen.files {
            Files::Matching(pattern) => names.iter().find(|name| pattern.matches(name)),
            &Files::Nth(nth) => names.first().filter(|&name| {
                if self.seen.len() < nth && !self.seen.contains(name) {
                    self.seen.push(name.clone());
                }
                self.seen.get(nth - 1) == Some(name)
            }),
        };
        if file.is_none() || call != self.chosen.call || self.progress.calls == self.chosen.number {
            return false;
        }
        self.progress.calls += 1;
        self.progress.calls == self.chosen.number
    }
}

/// The failpoints of one disk, by the faults that wait for them.
#[derive(Debug, Default)]
pub(super) struct Failpoints {
    /// Avoids the lock while there are no failpoints.
    any: AtomicBool,
    by_fault: Mutex<BTreeMap<u64, Armed>>,
}

impl Failpoints {
    pub(super) fn arm(&self, fault: u64, chosen: ChosenCall) {
        let armed = Armed {
            chosen,
            seen: Vec::new(),
            progress: Progress::default(),
        };
        let mut by_fault = self.by_fault.lock();
        by_fault.insert(fault, armed);
        self.any.store(true, Relaxed);
    }

    /// Ends a failpoint, and lets its call go on.
    pub(super) fn disarm(&self, fault: u64, gate: &PowerSwitch) {
        {
            let mut by_fault = self.by_fault.lock();
            by_fault.remove(&fault);
            self.any.store(!by_fault.is_empty(), Relaxed);
        }
        gate.wake_held();
    }

    pub(super) fn is_armed(&self) -> bool {
        self.any.load(Relaxed)
    }

    pub(super) fn progress(&self, fault: u64) -> Option<Progress> {
        Some(self.by_fault.lock().get(&fault)?.progress.clone())
    }

    /// Performs a call on a file with these names, and holds it where a failpoint says so. If the caller is killed while
    /// it is held before its effect, it has none.
    pub(super) fn around<T>(
        &self,
        gate: &PowerSwitch,
        call: FileCall,
        names: impl FnOnce() -> Vec<PathBuf>,
        perform: impl FnOnce() -> io::Result<T>,
    ) -> io::Result<T> {
        if !self.is_armed() {
            return perform();
        }
        let names = names();
        let mut reached = Vec::new();
        for (&fault, armed) in self.by_fault.lock().iter_mut() {
            if armed.count(call, &names) {
                reached.push((fault, armed.chosen.is_after));
            }
        }
        // Returns whether the caller is still alive.
        let hold = |is_after: bool| {
            reached.iter().filter(|it| it.1 == is_after).all(|&(fault, _)| {
                if let Some(armed) = self.by_fault.lock().get_mut(&fault) {
                    armed.progress.held = names.first().cloned();
                }
                gate.hold(None, || self.progress(fault).is_none());
                gate.pass() && !gate.is_dying()
            })
        };
        if !hold(false) {
            return Err(Errno::EIO.into());
        }
        let result = perform();
        hold(true);
        result
    }
}

#[cfg(test)]
mod tests {
    use super::FileCall::{Fsync, Rename, Write};
    use super::*;

    fn chosen(is_after: bool, call: FileCall, number: usize, files: Files) -> ChosenCall {
        ChosenCall {
            is_after,
            call,
            number,
            files,
        }
    }

    #[test]
    fn only_the_chosen_kind_of_call_on_the_chosen_files_counts() {
        let calls = [
            (Write, "log"),
            (Fsync, "log"),
            (Write, "db"),
            (Write, "log"),
            (Fsync, "db"),
            (Write, "db.tmp"),
            (Fsync, "db"),
            (Rename, "db.tmp db"),
            (Fsync, "db"),
        ];
        let reached = |call, number, files| -> Vec<usize> {
            let failpoints = Failpoints::default();
            failpoints.arm(1, chosen(false, call, number, files));
            let mut armed = failpoints.by_fault.into_inner().remove(&1).unwrap();
            let names = |at: usize| calls[at].1.split(' ').map(PathBuf::from).collect::<Vec<_>>();
            (0..calls.len())
                .filter(|&at| armed.count(calls[at].0, &names(at)))
                .collect()
        };
        let matching = |pattern| Files::Matching(FilePattern::new(pattern));
        assert_eq!(reached(Write, 3, matching("*")), [3]);
        assert_eq!(reached(Fsync, 2, matching("db")), [6]);
        assert_eq!(reached(Rename, 1, matching("db")), [7], "by its new name");
        assert_eq!(reached(Fsync, 1, Files::Nth(2)), [4]);
        assert_eq!(reached(Write, 1, Files::Nth(3)), [5]);
        assert_eq!(reached(Write, 1, Files::Nth(4)), [0; 0]);
    }

    #[test]
    fn a_held_call_goes_on_when_it_is_released_and_is_dropped_when_its_caller_is_killed() {
        for (is_after, is_killed) in [(false, false), (false, true), (true, false), (true, true)] {
            let (failpoints, gate) = (Failpoints::default(), PowerSwitch::new());
            failpoints.arm(1, chosen(is_after, Write, 1, Files::Nth(1)));
            let is_done = AtomicBool::new(false);
            let perform = || {
                is_done.store(true, Relaxed);
                Ok(())
            };
            let was_done = std::thread::scope(|scope| {
                scope.spawn(|| failpoints.around(&gate, Write, || vec!["log".into()], perform));
                while failpoints.progress(1).unwrap().held.is_none() {
                    std::thread::yield_now();
                }
                let was_done = is_done.load(Relaxed);
                match is_killed {
                    true => gate.release(),
                    false => failpoints.disarm(1, &gate),
                }
                was_done
            });
            assert_eq!(
                (was_done, is_done.into_inner()),
                (is_after, is_after || !is_killed)
            );
        }
    }
}
