//! Failpoints on a disk: it counts calls, and holds the chosen one until a fault has been injected.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use nix::errno::Errno;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::crash_point::{CrashPoint, DiskCall, FileCall, LastCalls, Previous};
use super::file_kind::file_kind;
use super::file_pattern::FilePattern;
use super::io_error::IoError;
use super::power_switch::PowerSwitch;

/// A system with more crash points has files whose names only look distinct.
pub(crate) const CRASH_POINTS_MAX: usize = 500;

/// How often each crash point came.
pub(crate) type Seen = BTreeMap<CrashPoint, u64>;

/// The files whose calls count.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Files {
    Matching(FilePattern),
    /// The n-th that the node writes, syncs or renames, from 1.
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
    /// Only calls that follow this count.
    pub(crate) previous: Option<Previous>,
}

impl ChosenCall {
    pub(crate) fn side(&self) -> &'static str {
        if self.is_after { "after" } else { "before" }
    }
}

/// Which call of a crash point to hold, among those that come once the delay is over.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Candidate {
    pub(crate) is_after: bool,
    pub(crate) number: usize,
    pub(crate) delay: Duration,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Candidates {
    pub(crate) known: BTreeMap<CrashPoint, Option<Candidate>>,
    /// For all other crash points.
    pub(crate) unknown: Option<Candidate>,
}

/// What a failpoint waits for.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Awaited {
    Call(ChosenCall),
    AnyOf(Candidates),
}

/// The call that a failpoint has waited for.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Reached {
    /// A description that picks this call again in a replay, where calls are counted from the end of the delay.
    pub(crate) chosen: ChosenCall,
    pub(crate) delay: Duration,
    pub(crate) file: PathBuf,
    /// The crash point, if the call was one of many candidates.
    pub(crate) point: Option<CrashPoint>,
}

/// How a held call fails.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Failure {
    pub(crate) error: IoError,
    /// For a write: the share of its bytes that it stores and reports, in place of the error.
    pub(crate) share: Option<f64>,
    /// Whether the next write to the file then gets the error, as when the disk fills up.
    pub(crate) fails_rest: bool,
}

/// How far a node has come towards a failpoint.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Progress {
    pub(crate) is_armed: bool,
    /// The calls that counted.
    pub(crate) calls: usize,
    pub(crate) reached: Option<Reached>,
    pub(crate) is_held: bool,
}

#[derive(Debug)]
struct Armed {
    awaited: Awaited,
    /// On the disk's clock.
    since: Duration,
    /// The first files that were used, as many as [`Files::Nth`] needs.
    first_files: Vec<PathBuf>,
    /// The calls at each crash point: all, and those that counted.
    points: BTreeMap<CrashPoint, (u64, usize)>,
    progress: Progress,
}

impl Armed {
    /// Counts a call on the file at this path. If it is the chosen one, returns whether it is held after its effect.
    fn count(&mut self, made: &DiskCall, path: &Path, previous: &Previous, now: Duration) -> Option<bool> {
        // Calls of other threads while one is held are not counted. They come in that order only because of the hold.
        if self.progress.reached.is_some() {
            return None;
        }
        let (call, first) = (made.call, made.names.first()?);
        let (chosen, delay, point) = match &self.awaited {
            Awaited::Call(chosen) => {
                let is_file = match &chosen.files {
                    Files::Matching(pattern) => made.names.iter().any(|name| pattern.matches(name)),
                    &Files::Nth(nth) => {
                        let is_use = matches!(call, FileCall::Write | FileCall::Fsync | FileCall::Rename);
                        if is_use && self.first_files.len() < nth && !self.first_files.contains(first) {
                            self.first_files.push(first.clone());
                        }
                        self.first_files.get(nth - 1) == Some(first)
                    }
                };
                let counts =
                    is_file && call == chosen.call && chosen.previous.iter().all(|it| it == previous);
                self.progress.calls += usize::from(counts);
                (self.progress.calls == chosen.number).then(|| (chosen.clone(), Duration::ZERO, None))?
            }
            Awaited::AnyOf(Candidates { known, unknown }) => {
                let point = CrashPoint {
                    kind: file_kind(path),
                    call,
                    previous: previous.clone(),
                };
                if self.points.len() >= CRASH_POINTS_MAX && !known.contains_key(&point) {
                    return None;
                }
                let (seen, counted) = self.points.entry(point.clone()).or_default();
                *seen += 1;
                let candidate = known.get(&point).unwrap_or(unknown);
                let Candidate {
                    is_after,
                    number,
                    delay,
                } = candidate.filter(|it| now - self.since >= it.delay)?;
                *counted += 1;
                self.progress.calls += 1;
                let files = Files::Matching(FilePattern::new(&point.kind));
                let chosen = ChosenCall {
                    is_after,
                    call,
                    number,
                    files,
                    previous: Some(previous.clone()),
                };
                (*counted == number).then_some((chosen, delay, Some(point)))?
            }
        };
        // A crash point has the new name of a renamed file: the old one is often the same for all.
        let file = if chosen.previous.is_some() { path } else { first }.to_owned();
        Some(
            self.progress
                .reached
                .insert(Reached {
                    chosen,
                    delay,
                    file,
                    point,
                })
                .chosen
                .is_after,
        )
    }
}

/// The failpoints of one disk, by the faults that wait for them.
#[derive(Debug, Default)]
pub(super) struct Failpoints {
    /// Avoids the lock while there are no failpoints.
    any: AtomicBool,
    by_fault: Mutex<BTreeMap<u64, Armed>>,
    last_calls: Mutex<LastCalls>,
    /// How held calls are to fail once they go on, by fault.
    failures: Mutex<BTreeMap<u64, Failure>>,
    /// The file whose next write fails, because one before it was short.
    failing_file: Mutex<Option<(PathBuf, Failure)>>,
}

impl Failpoints {
    pub(super) fn arm(&self, fault: u64, awaited: Awaited, gate: &PowerSwitch) {
        let armed = Armed {
            awaited,
            since: gate.now(),
            first_files: Vec::new(),
            points: BTreeMap::new(),
            progress: Progress {
                is_armed: true,
                ..Progress::default()
            },
        };
        let mut by_fault = self.by_fault.lock();
        by_fault.insert(fault, armed);
        self.any.store(true, Relaxed);
    }

    /// Ends a failpoint, and lets its call go on.
    pub(super) fn disarm(&self, fault: u64, gate: &PowerSwitch) -> Seen {
        let mut by_fault = self.by_fault.lock();
        let armed = by_fault.remove(&fault);
        self.any.store(!by_fault.is_empty(), Relaxed);
        drop(by_fault);
        gate.wake_held();
        let points = armed.into_iter().flat_map(|armed| armed.points);
        points.map(|(point, (seen, _))| (point, seen)).collect()
    }

    pub(super) fn node_starts(&self) {
        *self.last_calls.lock() = LastCalls::default();
        *self.failing_file.lock() = None;
    }

    /// Makes the held call fail when it goes on. Returns which kind of call it is; `None` if none is held.
    pub(super) fn fail(&self, fault: u64, failure: Failure) -> Option<FileCall> {
        let held = self.progress(fault).filter(|it| it.is_held)?.reached?;
        self.failures.lock().insert(fault, failure);
        Some(held.chosen.call)
    }

    pub(super) fn is_armed(&self) -> bool {
        self.any.load(Relaxed)
    }

    pub(super) fn progress(&self, fault: u64) -> Option<Progress> {
        Some(self.by_fault.lock().get(&fault)?.progress.clone())
    }

    /// Performs a call, and holds it where a failpoint says so. If the caller is killed while
    /// it is held before its effect, it has none. `perform` is told if it is to fail.
    pub(super) fn around<T>(
        &self,
        gate: &PowerSwitch,
        made: &DiskCall,
        perform: impl FnOnce(Option<Failure>) -> io::Result<T>,
    ) -> io::Result<T> {
        let noted = self.last_calls.lock().note(made);
        let is_next_write =
            |(file, _): &mut (PathBuf, Failure)| made.call == FileCall::Write && made.names.contains(file);
        if let Some((_, failure)) = self.failing_file.lock().take_if(is_next_write) {
            return perform(Some(Failure {
                share: None,
                ..failure
            }));
        }
        // Between a kill and the next start, the calls are our own.
        let Some((path, previous)) = noted.filter(|_| self.is_armed() && !gate.is_dying()) else {
            return perform(None);
        };
        let mut reached = Vec::new();
        for (&fault, armed) in self.by_fault.lock().iter_mut() {
            reached.extend(
                armed
                    .count(made, path, &previous, gate.now())
                    .map(|is_after| (fault, is_after)),
            );
        }
        // Returns whether the caller is still alive.
        let hold = |is_after: bool| {
            reached.iter().filter(|it| it.1 == is_after).all(|&(fault, _)| {
                if let Some(armed) = self.by_fault.lock().get_mut(&fault) {
                    armed.progress.is_held = armed.progress.reached.is_some();
                }
                gate.hold(None, || self.progress(fault).is_none_or(|it| !it.is_held));
                gate.pass() && !gate.is_dying()
            })
        };
        let is_alive = hold(false);
        let failure = reached
            .iter()
            .find_map(|(fault, _)| self.failures.lock().remove(fault));
        if !is_alive {
            return Err(Errno::EIO.into());
        }
        let result = perform(failure);
        if let Some(failure) = failure.filter(|it| it.fails_rest && result.is_ok()) {
            *self.failing_file.lock() = Some((path.to_owned(), failure));
        }
        hold(true);
        result
    }
}

#[cfg(test)]
mod tests {
    use super::FileCall::{Fsync, Rename, Write};
    use super::*;

    fn chosen(is_after: bool, call: FileCall, number: usize, files: Files) -> Awaited {
        Awaited::Call(ChosenCall {
            is_after,
            call,
            number,
            files,
            previous: None,
        })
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
            failpoints.arm(1, chosen(false, call, number, files), &PowerSwitch::new());
            let mut armed = failpoints.by_fault.into_inner().remove(&1).unwrap();
            let names = |at: usize| calls[at].1.split(' ').map(PathBuf::from).collect::<Vec<_>>();
            (0..calls.len())
                .filter(|&at| {
                    armed
                        .count(
                            &DiskCall::new(calls[at].0, names(at)),
                            &names(at)[0],
                            &Previous::Start,
                            Duration::ZERO,
                        )
                        .is_some()
                })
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
            failpoints.arm(1, chosen(is_after, Write, 1, Files::Nth(1)), &gate);
            let is_done = AtomicBool::new(false);
            let perform = |_| {
                is_done.store(true, Relaxed);
                Ok(())
            };
            let was_done = std::thread::scope(|scope| {
                scope.spawn(|| failpoints.around(&gate, &DiskCall::new(Write, ["log".into()]), perform));
                while !failpoints.progress(1).unwrap().is_held {
                    std::thread::yield_now();
                }
                let was_done = is_done.load(Relaxed);
                match is_killed {
                    true => gate.release(),
                    false => drop(failpoints.disarm(1, &gate)),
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
