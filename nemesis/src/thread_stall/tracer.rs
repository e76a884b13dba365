//! Follows the threads of a node from one system call to the next, and holds the chosen ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::mpsc::Receiver;
use std::time::Duration;

use nix::errno::Errno;
use partita_kernel::ptrace::{self, Options, Resume, Stop, Tracee, Wait};

use super::{Stall, Stalls, TICK, calls};
use crate::procfs;

/// How often to look for stops while a stall is about to end, sooner than the next tick would show.
const POLL_INTERVAL: Duration = Duration::from_micros(20);

/// A thread whose naps outnumber its other calls by so many is left alone. Go's monitor thread would keep the tracer busy.
const NAPS_MAX: u32 = 50;

/// How long threads get to stop for the last time. One that waits for a stalled disk can't.
pub(super) const RELEASE_LIMIT: Duration = Duration::from_millis(250);

pub(super) struct Tracer<'a> {
    stalls: &'a Stalls,
    /// The node's first process.
    leader: i32,
    known: BTreeSet<i32>,
    naps: BTreeMap<Tracee, u32>,
    /// The threads that may stop at the entry of a call next.
    between_calls: BTreeSet<Tracee>,
    /// The threads that are to be held when their call returns.
    after_call: BTreeMap<Tracee, Stall>,
    /// The threads that are held, by when they go on.
    held: BTreeSet<(Duration, Tracee)>,
}

impl<'a> Tracer<'a> {
    pub(super) fn new(stalls: &'a Stalls, leader: i32) -> Tracer<'a> {
        Tracer {
            stalls,
            leader,
            known: BTreeSet::new(),
            naps: BTreeMap::new(),
            between_calls: BTreeSet::new(),
            after_call: BTreeMap::new(),
            held: BTreeSet::new(),
        }
    }

    /// Traces the threads of each list that arrives, until it is over or the node has ended. They go on when the calling thread ends.
    pub(super) fn run(&mut self, lists: &Receiver<BTreeSet<i32>>, is_over: &AtomicBool) {
        while !is_over.load(Relaxed) {
            lists.try_iter().for_each(|threads| self.seize(threads));
            let now = self.stalls.now();
            while let Some(&(_, thread)) = self.held.first().filter(|(until, _)| *until <= now) {
                self.held.pop_first();
                follow(thread, Stop::SystemCall);
            }
            let blocks = self.held.first().is_none_or(|(until, _)| *until > now + TICK);
            match ptrace::wait(None, if blocks { Wait::Peek } else { Wait::Poll }) {
                Ok(Some((thread, Stop::Ended(_)))) if thread.0 == self.leader => return,
                Ok(Some((thread, Stop::Ended(_)))) => {
                    thread.reap();
                    self.after_call.remove(&thread);
                    self.naps.remove(&thread);
                    self.between_calls.remove(&thread);
                    self.held.retain(|&(_, it)| it != thread);
                }
                Ok(Some((thread, Stop::SystemCall))) => self.at_call(thread),
                Ok(Some((thread, stop))) => {
                    self.between_calls.insert(thread);
                    follow(thread, stop);
                }
                Ok(None) => std::thread::sleep(POLL_INTERVAL),
                Err(Errno::EINTR) => {}
                // No thread is traced yet.
                Err(_) => std::thread::sleep(TICK),
            }
        }
        self.release_all();
    }

    /// When a tracer ends, the kernel wakes each stopped thread as for a signal, which would fail the call that it is about to make.
    /// So none may be stopped at a call then, nor on its way to one.
    fn release_all(&mut self) {
        self.between_calls.retain(|thread| thread.interrupt().is_ok());
        for &(_, thread) in &self.held {
            release(thread, Stop::SystemCall);
        }
        let limit = self.stalls.now() + RELEASE_LIMIT;
        while self.stalls.now() < limit {
            match ptrace::wait(None, Wait::Poll) {
                Ok(Some((thread, Stop::Ended(_)))) if thread.0 == self.leader => return,
                Ok(Some((thread, Stop::SystemCall))) => {
                    // This stop has used up any interruption.
                    let _ = thread.interrupt();
                    self.between_calls.insert(thread);
                    release(thread, Stop::SystemCall);
                }
                Ok(Some((thread, stop))) => {
                    self.between_calls.remove(&thread);
                    match stop {
                        Stop::Ended(_) => thread.reap(),
                        _ => release(thread, stop),
                    }
                }
                Ok(None) if !self.between_calls.is_empty() => std::thread::sleep(POLL_INTERVAL),
                Ok(None) | Err(_) => return,
            }
        }
    }

    fn seize(&mut self, threads: BTreeSet<i32>) {
        let options = Options::PTRACE_O_TRACESYSGOOD | Options::PTRACE_O_TRACECLONE;
        for thread in threads.difference(&self.known).copied().map(Tracee) {
            // It fails also for one that has ended, or that a traced thread has started.
            match thread.seize(options).and_then(|()| thread.interrupt()) {
                Ok(()) => _ = self.between_calls.insert(thread),
                Err(error) => self.stalls.record.lock().refusal = Some(error.to_string()),
            }
        }
        self.known = threads;
    }

    fn at_call(&mut self, thread: Tracee) {
        let stall = match thread.entry() {
            Ok(Some(entry)) => {
                self.between_calls.remove(&thread);
                let naps = self.naps.entry(thread).or_default();
                *naps = naps.saturating_add_signed(if calls::is_nap(&entry) { 1 } else { -1 });
                if *naps > NAPS_MAX {
                    release(thread, Stop::SystemCall);
                    return;
                }
                let mut stall = self.stalls.stall_at_call(&entry, thread);
                self.after_call
                    .extend(stall.take_if(|it| it.is_after).map(|it| (thread, it)));
                stall
            }
            Ok(None) => {
                self.between_calls.insert(thread);
                thread.prepare_restart();
                self.after_call.remove(&thread)
            }
            Err(error) => {
                self.stalls.record.lock().refusal = Some(error.to_string());
                None
            }
        };
        let Some(stall) = stall else {
            return follow(thread, Stop::SystemCall);
        };
        let (now, length, place) = (self.stalls.now(), stall.length, stall.place());
        thread.hold();
        self.held.insert((now + length, thread));
        let mut record = self.stalls.record.lock();
        if record.first.is_none() && procfs::stat(thread.0).is_some_and(procfs::Stat::is_stopped) {
            record.first = Some(format!(
                "of {} threads, thread {} was stopped (t) {place}",
                self.known.len(),
                thread.0
            ));
        }
        record.add(Stall { at: now, ..stall });
    }
}

/// Lets a thread go on to its next system call. If it was killed meanwhile, the next wait says so.
fn follow(thread: Tracee, stop: Stop) {
    let _ = thread.resume_unnoticed(stop, Resume::ToSystemCall);
}

/// Like [`follow`], but the thread does not stop at further system calls.
fn release(thread: Tracee, stop: Stop) {
    let _ = thread.resume_unnoticed(stop, Resume::Freely);
}
