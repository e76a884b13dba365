//! Follows the threads of a node from one [breakpoint](crate::breakpoints) to the next, and holds the chosen ones.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::mpsc::Receiver;
use std::time::Duration;

use nix::errno::Errno;
use nix::libc::SIGTRAP;
use parking_lot::Mutex;
use partita_kernel::ptrace::{self, Options, Resume, Stop, Tracee, Wait};

use super::tracer::RELEASE_LIMIT;
use super::{Stalls, TICK, TracerTurn};
use crate::breakpoints::Breakpoints;
use crate::procfs;

const POLL_INTERVAL: Duration = Duration::from_micros(200);

pub(super) struct FunctionTracer<'a> {
    stalls: &'a Stalls,
    breakpoints: &'a Mutex<Breakpoints>,
    /// The node's first process.
    leader: i32,
    /// The traced threads, each with its process once it has stopped. Until then, it may be starting a thread that is not traced.
    threads: BTreeMap<Tracee, Option<i32>>,
    /// The threads that are held, each with the time when it goes on.
    held: BTreeMap<Tracee, Duration>,
    /// Whether the breakpoints are removed, and the threads are being let go.
    is_leaving: bool,
}

impl<'a> FunctionTracer<'a> {
    pub(super) fn new(stalls: &'a Stalls, breakpoints: &'a Mutex<Breakpoints>, leader: i32) -> Self {
        FunctionTracer {
            stalls,
            breakpoints,
            leader,
            threads: BTreeMap::new(),
            held: BTreeMap::new(),
            is_leaving: false,
        }
    }

    /// Traces the threads of each list that arrives, until it is over, the node has ended, or the stall of an event has.
    pub(super) fn run(&mut self, lists: &Receiver<BTreeSet<i32>>, is_over: &AtomicBool, turn: &TracerTurn) {
        while !is_over.load(SeqCst) && !self.stalls.has_reached_function() {
            lists
                .try_iter()
                .flatten()
                .for_each(|thread| self.seize(Tracee(thread)));
            self.release(self.stalls.now());
            self.set_breakpoints();
            match ptrace::wait(None, Wait::Peek) {
                Ok(Some((thread, Stop::Ended(_)))) if thread.0 == self.leader => break,
                Ok(Some((thread, stop))) => self.at_stop(thread, stop),
                Ok(None) | Err(Errno::EINTR) => {}
                // No thread is traced yet.
                Err(_) => std::thread::sleep(TICK),
            }
        }
        self.is_leaving = true;
        self.breakpoints.lock().remove(None);
        let _clocks = self.stalls.has_reached_function().then(|| {
            // Only the held thread stays traced, so that the node's clocks can change meanwhile.
            let goes_on = |it: &Self| {
                !is_over.load(SeqCst)
                    && it
                        .held
                        .iter()
                        .any(|(thread, &until)| until > it.stalls.now() && procfs::is_alive(thread.0))
            };
            self.leave();
            while goes_on(self) {
                self.poll();
                self.stalls.needs_no_turn.store(self.running().is_empty(), SeqCst);
                std::thread::sleep(TICK);
            }
            turn.changing_clocks.lock()
        });
        self.release(Duration::MAX);
        self.stalls.record.lock().end_all(self.stalls.now());
        self.leave();
        self.breakpoints.lock().forget_all();
    }

    fn seize(&mut self, thread: Tracee) {
        let options = Options::PTRACE_O_TRACECLONE
            | Options::PTRACE_O_TRACEFORK
            | Options::PTRACE_O_TRACEVFORK
            | Options::PTRACE_O_TRACEEXEC;
        if let Entry::Vacant(new) = self.threads.entry(thread) {
            match thread.seize(options).and_then(|()| thread.interrupt()) {
                Ok(()) => _ = new.insert(None),
                Err(error) => self.stalls.record.lock().refusal = Some(error.to_string()),
            }
        }
    }

    fn set_breakpoints(&self) {
        let is_traced = |process| {
            // A list may skip a thread while others end, so the kernel's count must agree.
            let listed = procfs::threads(process);
            listed
                .iter()
                .all(|&it| self.threads.get(&Tracee(it)) == Some(&Some(process)))
                && number(process, "Threads") == listed.len().try_into().ok()
        };
        self.stalls.set_breakpoints(|process| {
            // After a vfork, its memory is that of its parent.
            let parent = number(process, "PPid").filter(|&it| {
                procfs::threads(it)
                    .iter()
                    .any(|&it| self.threads.contains_key(&Tracee(it)))
            });
            is_traced(process) && parent.is_none_or(is_traced)
        });
    }

    /// Lets the threads go on whose stalls are over by then.
    fn release(&mut self, now: Duration) {
        for (thread, _) in self.held.extract_if(.., |_, until| *until <= now) {
            let _ = thread.resume(Resume::Freely, 0);
        }
    }

    fn at_stop(&mut self, thread: Tracee, stop: Stop) {
        if let Stop::Ended(_) = stop {
            // The code that has started the node must see its end.
            if thread.0 != self.leader {
                thread.reap();
            }
            self.threads.remove(&thread);
            self.held.remove(&thread);
            return self.breakpoints.lock().forget(thread.0);
        }
        if stop == Stop::Executed {
            self.threads.retain(|_, process| *process != Some(thread.0));
            self.held.remove(&thread);
            self.breakpoints.lock().forget(thread.0);
        }
        let process = self
            .threads
            .get(&thread)
            .copied()
            .flatten()
            .unwrap_or_else(|| self.meet(thread));
        if let Stop::Cloned | Stop::Vforked = stop
            && let Ok(child) = thread.started()
        {
            self.threads.entry(child).or_default();
        }
        if self.is_leaving && matches!(stop, Stop::Interrupted | Stop::Paused) {
            // These stops come before signals. A thread with a trap goes on to that, even in a paused process.
            if has_trap(thread) {
                let _ = thread.resume(Resume::Freely, 0);
            } else if stop == Stop::Paused && thread.detach().is_ok() || thread.detach_unnoticed().is_ok() {
                self.threads.remove(&thread);
            }
            return;
        }
        if self.is_leaving {
            // This stop has used up any interruption.
            let _ = thread.interrupt();
        }
        match (stop == Stop::Signal(SIGTRAP))
            .then(|| self.stalls.stall_at_breakpoint(process, thread))
            .flatten()
        {
            None => _ = thread.resume_unnoticed(stop, Resume::Freely),
            Some(Duration::ZERO) => _ = thread.resume(Resume::Freely, 0),
            Some(length) => {
                thread.hold();
                self.held.insert(thread, self.stalls.now() + length);
            }
        }
    }

    /// Notes a thread at its first stop, and returns its process.
    fn meet(&mut self, thread: Tracee) -> i32 {
        let process = number(thread.0, "Tgid").unwrap_or(thread.0);
        self.threads.insert(thread, Some(process));
        self.breakpoints.lock().add(process, self.stalls.now());
        match self.is_leaving {
            // It may have inherited some.
            true if process == thread.0 => self.breakpoints.lock().remove(Some(process)),
            true => {}
            false => self.set_breakpoints(),
        }
        process
    }

    fn running(&self) -> Vec<Tracee> {
        self.threads
            .keys()
            .copied()
            .filter(|it| !self.held.contains_key(it))
            .collect()
    }

    /// Handles the stops of all threads that are not held.
    fn poll(&mut self) {
        for thread in self.running() {
            match ptrace::wait(Some(thread), Wait::Poll) {
                Ok(Some((_, stop))) => self.at_stop(thread, stop),
                Err(Errno::ECHILD) => _ = self.threads.remove(&thread),
                _ => {}
            }
        }
    }

    /// Detaches the threads that are not held. It waits as long as it takes for each that may have met a breakpoint, which one that
    /// sleeps in the kernel, on a stalled disk for example, has not.
    fn leave(&mut self) {
        for thread in self.running() {
            if thread.interrupt().is_err() && procfs::is_alive(thread.0) {
                self.threads.remove(&thread);
            }
        }
        let limit = self.stalls.now() + RELEASE_LIMIT;
        let is_safe = |it: &Self, thread: Tracee| {
            procfs::stat(thread.0).is_none_or(|stat| {
                stat.has_ended()
                    || it.stalls.now() > limit && matches!(stat.state, 'D' | 'S') && !has_trap(thread)
            })
        };
        while !self.running().into_iter().all(|it| is_safe(self, it)) {
            self.poll();
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}

fn number(thread: i32, field: &str) -> Option<i32> {
    procfs::status_field(thread, field)?.trim().parse().ok()
}

/// The kernel unblocks the signal of a breakpoint, so one that is blocked is not ours.
fn has_trap(thread: Tracee) -> bool {
    procfs::signals(thread.0).is_some_and(|it| it.pending & !it.blocked & 1 << (SIGTRAP - 1) != 0)
}

#[cfg(target_arch = "x86_64")]
#[cfg(test)]
mod tests {
    use std::process::Command;

    use nix::sys::signal::{Signal, kill};
    use partita_skip::{skip_optional, skip_without};

    use super::super::{StallOptions, impossible};
    use super::*;

    #[test]
    fn nothing_dies_of_a_breakpoint_amid_forks_new_threads_and_pauses() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("restless.c"), include_str!("restless_test.c")).unwrap();
        let built = Command::new("cc")
            .args(["-O1", "-pthread", "restless.c"])
            .current_dir(&folder)
            .status();
        if skip_optional("ptrace", impossible().is_none())
            || skip_without("cc", built.is_ok_and(|it| it.success()))
        {
            return;
        }
        let mut program = Command::new(folder.path().join("a.out")).spawn().unwrap();
        let pid = program.id().cast_signed();
        let survived = (0..200)
            .take_while(|&seed| {
                let event = (seed % 3 == 0).then(|| "function: work".parse().unwrap());
                let wanted = if event.is_some() { 1 } else { 1 + seed % 5 };
                let stalls = Stalls::new(StallOptions {
                    seed,
                    longest: TICK / 4,
                    functions: Some("work".into()),
                    event,
                    ..StallOptions::default()
                });
                stalls.trace(pid, &TracerTurn::default(), || {
                    let goes_on = stalls.record.lock().count < wanted && procfs::is_alive(pid);
                    if !goes_on && seed % 2 == 0 {
                        let _ = kill(Tracee(pid).pid(), Signal::SIGSTOP);
                    }
                    goes_on
                });
                let _ = kill(Tracee(pid).pid(), Signal::SIGCONT);
                procfs::is_alive(pid) && stalls.record().count > 0
            })
            .count();
        let _ = program.kill();
        let status = program.wait();
        assert_eq!(survived, 200, "{status:?}");
    }
}
