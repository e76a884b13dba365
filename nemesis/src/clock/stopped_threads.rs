//! Keeps the threads of a process stopped while its clocks are patched or read.
//!
//! The kernel ties a tracee to the *thread* that traces it, so everything is done from one thread. When that ends, its
//! tracees continue.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::libc;
use partita_kernel::ptrace::{self, Options, Resume, Stop, Tracee, Wait};

use super::ClockError;
use crate::procfs;

/// How long threads may take to stop. One that is blocked on a disk stops only when its call completes.
const TIMEOUT: Duration = Duration::from_secs(2);
/// How long a thread may take for a single instruction. On a busy machine it has to wait for a processor; left alone, it
/// would end its process by the trap that follows.
const STEP: Duration = Duration::from_secs(30);
/// How long at a time the other threads stay stopped while one does not stop.
const STANDSTILL: Duration = Duration::from_millis(20);
/// How long to spin for a stop before sleeping.
const SPIN: Duration = Duration::from_millis(2);
const POLL_INTERVAL: Duration = Duration::from_micros(100);
const REAP_EVERY: Duration = Duration::from_millis(2);
/// How long a signal's handler may run at a time.
const HANDLER_TIME: Duration = Duration::from_micros(200);

/// Whether a running thread seems to handle a signal that has interrupted it in this code. Go preempts its threads by signals.
fn returns_into(thread: Tracee, code: &Range<u64>) -> bool {
    const PAGE: u64 = 4096;
    const PAGES: u64 = 4;
    /// In the frame of a signal, the instruction pointer is followed by the flags and by this segment (`struct sigcontext`).
    const CODE_SEGMENT: u64 = 0x33;
    // The stop makes a call that was waiting fail. Such a thread would not get on.
    let is_waiting = |it: &ptrace::Registers| it.orig_rax.cast_signed() >= 0 && it.rax.cast_signed() < 0;
    let Some(registers) = thread.registers().ok().filter(|it| !is_waiting(it)) else {
        return false;
    };
    // The stack may end at any page.
    let pages = (0..PAGES).map_while(|page| {
        thread
            .read((registers.rsp / PAGE + page) * PAGE, PAGE as usize)
            .ok()
    });
    let stack = Vec::from_iter(pages.flatten().skip((registers.rsp % PAGE / 8 * 8) as usize));
    let words = Vec::from_iter(stack.as_chunks().0.iter().map(|&it| u64::from_le_bytes(it)));
    words
        .windows(3)
        .any(|it| code.contains(&it[0]) && it[2] & 0xffff == CODE_SEGMENT)
}

/// Whether another thread of ours holds it at a breakpoint, where it stays until the clocks are changed.
fn is_stalled(thread: i32) -> bool {
    let tracer = || procfs::status_field(thread, "TracerPid")?.trim().parse().ok();
    procfs::stat(thread).is_some_and(|it| it.state == 't')
        && tracer().is_some_and(|it| {
            it != nix::unistd::gettid().as_raw() && procfs::has_thread(std::process::id().cast_signed(), it)
        })
}

/// Threads of a process that stay stopped until this is dropped.
#[derive(Debug)]
pub(super) struct StoppedThreads {
    threads: BTreeSet<Tracee>,
    since: Instant,
    deadline: Instant,
}

impl StoppedThreads {
    fn none() -> StoppedThreads {
        let now = Instant::now();
        StoppedThreads {
            threads: BTreeSet::new(),
            since: now,
            deadline: now + TIMEOUT,
        }
    }

    /// Holds every thread of a process, none of them within the vDSO.
    pub(super) fn all(pid: i32) -> Result<StoppedThreads, ClockError> {
        std::thread::scope(|scope| {
            let (_over, is_over) = mpsc::channel::<()>();
            let reaping = move || {
                while is_over.recv_timeout(REAP_EVERY) == Err(RecvTimeoutError::Timeout) {
                    reap(pid);
                }
            };
            let reaper = std::thread::Builder::new().name("reaper".into());
            let reaper = reaper.spawn_scoped(scope, reaping);
            reaper.map_err(|error| ClockError::Other(format!("can't start a thread: {error}")))?;
            let mut held = StoppedThreads::none();
            held.hold(pid)?;
            Ok(held)
        })
    }

    fn hold(&mut self, pid: i32) -> Result<(), ClockError> {
        let mut standing = BTreeSet::new();
        // The threads that were slow to stop. They are not released again, because each may be about to block once more.
        let mut caught = BTreeSet::new();
        loop {
            // A thread that was not yet held may have made another.
            let threads = procfs::threads(pid).into_iter().map(Tracee);
            let new =
                Vec::from_iter(threads.filter(|thread| !standing.contains(thread) && !is_stalled(thread.0)));
            if new.is_empty() {
                return if standing.is_empty() && !is_stalled(pid) {
                    Err(ClockError::Gone)
                } else {
                    Ok(())
                };
            }
            for &thread in &new {
                self.seize(thread)?;
            }
            let soon = Instant::now() + STANDSTILL;
            let mut late = Vec::new();
            for thread in new {
                match self.settle_outside(pid, thread, soon) {
                    Ok(true) => drop(standing.insert(thread)),
                    Ok(false) => {}
                    Err(ClockError::Busy(_)) => late.push(thread),
                    Err(error) => return Err(error),
                }
            }
            if !late.is_empty() {
                // Don't keep the other threads stopped while this one is blocked on a disk.
                for thread in standing.difference(&caught) {
                    self.detach(*thread);
                }
                standing.clone_from(&caught);
            }
            for thread in late {
                if self.settle_outside(pid, thread, self.deadline)? {
                    caught.insert(thread);
                    standing.insert(thread);
                }
            }
        }
    }

    /// Waits until a thread has stopped, and takes it out of the vDSO, and out of a signal's handler that returns there. False if it has exited.
    fn settle_outside(&mut self, pid: i32, thread: Tracee, until: Instant) -> Result<bool, ClockError> {
        while self.settle(thread, until)? {
            // During exec a process briefly has no vDSO.
            let Some(vdso) = procfs::vdso(pid).ok().flatten() else {
                return Ok(true);
            };
            // Step by step: one that reads the clock all the time would be back before it could be interrupted.
            loop {
                if !unless_ended(thread.registers().map(|it| vdso.contains(&it.rip)), false)? {
                    if !returns_into(thread, &vdso) {
                        return Ok(true);
                    }
                    if Instant::now() > until {
                        return Err(ClockError::Busy(TIMEOUT));
                    }
                    self.resume(thread, Resume::Freely, 0)?;
                    std::thread::sleep(HANDLER_TIME);
                    let _ = thread.interrupt();
                    break;
                }
                unless_ended(thread.resume(Resume::OneStep, 0), ())?;
                match self.next_stop(thread, Instant::now() + STEP, false)? {
                    Stop::Signal(libc::SIGTRAP) => {}
                    Stop::Signal(signal) => {
                        self.resume(thread, Resume::Freely, signal)?;
                        let _ = thread.interrupt();
                        break;
                    }
                    _ => break,
                }
            }
        }
        Ok(false)
    }

    /// Stops the first live thread of a process.
    pub(super) fn one(pid: i32) -> Result<(StoppedThreads, Tracee), ClockError> {
        let mut held = StoppedThreads::none();
        let threads = procfs::threads(pid);
        let mut in_order = threads.get(&pid).into_iter().chain(&threads);
        let first = in_order.find(|&&it| !is_stalled(it)).or(threads.first()).copied();
        let thread = Tracee(first.ok_or(ClockError::Gone)?);
        held.seize(thread)?;
        if held.settle(thread, held.deadline)? {
            Ok((held, thread))
        } else {
            Err(ClockError::Gone)
        }
    }

    /// Releases a stopped thread.
    fn detach(&mut self, thread: Tracee) {
        self.threads.remove(&thread);
        // A thread that has exited needs no detach.
        let _ = thread.detach();
    }

    /// For how long they have been held.
    pub(super) fn elapsed(&self) -> Duration {
        self.since.elapsed()
    }

    fn seize(&mut self, thread: Tracee) -> Result<(), ClockError> {
        match thread.seize(Options::PTRACE_O_TRACESYSGOOD) {
            Ok(()) => {
                self.threads.insert(thread);
                // It fails only if the thread has ended, which the wait that follows will report.
                let _ = thread.interrupt();
                Ok(())
            }
            // Ignore errors for a thread that has exited.
            Err(_) if !procfs::is_alive(thread.0) => Ok(()),
            Err(error) => Err(ClockError::Refused(error)),
        }
    }

    /// Waits until a thread has stopped. False if it has exited.
    fn settle(&mut self, thread: Tracee, until: Instant) -> Result<bool, ClockError> {
        while self.threads.contains(&thread) {
            match self.next_stop(thread, until, true)? {
                Stop::Ended(_) => {
                    self.threads.remove(&thread);
                }
                Stop::Interrupted | Stop::Paused => return Ok(true),
                // It gets its signal; the interruption comes after that.
                Stop::Signal(signal) => self.resume(thread, Resume::Freely, signal)?,
                _ => self.resume(thread, Resume::Freely, 0)?,
            }
        }
        Ok(false)
    }

    /// Resumes a stopped thread, and delivers the signal unless it is 0 or the trap of our own step. If the thread has ended,
    /// the next stop reports that.
    pub(super) fn resume(&self, thread: Tracee, how: Resume, signal: i32) -> Result<(), ClockError> {
        let is_ours = signal == libc::SIGTRAP && thread.is_after_step();
        unless_ended(thread.resume(how, if is_ours { 0 } else { signal }), ())
    }

    /// Waits for the thread's next stop, until the deadline.
    pub(super) fn stop(&self, thread: Tracee) -> Result<Stop, ClockError> {
        self.next_stop(thread, self.deadline, false)
    }

    /// Like [`stop`](Self::stop), for a thread that would crash if it were released now.
    pub(super) fn required_stop(&self, thread: Tracee) -> Result<Stop, ClockError> {
        self.next_stop(thread, Instant::now() + STEP, true)
    }

    /// Waits for the thread's next stop. With `interrupt` it interrupts the thread repeatedly, because exec discards a pending interrupt.
    fn next_stop(&self, thread: Tracee, until: Instant, interrupt: bool) -> Result<Stop, ClockError> {
        let begun = Instant::now();
        loop {
            // This leaves the status, because the code that started the node must see its exit.
            match ptrace::wait(Some(thread), Wait::Poll) {
                Ok(Some((_, stop))) => return Ok(stop),
                // It was reaped already, so its status is unknown.
                Err(Errno::ECHILD) => return Ok(Stop::Ended(0)),
                Ok(None) | Err(_) => {}
            }
            let now = Instant::now();
            if now > until {
                return Err(ClockError::Busy(TIMEOUT));
            }
            if now - begun < SPIN {
                std::thread::yield_now();
            } else {
                std::thread::sleep(POLL_INTERVAL);
                if interrupt {
                    // It fails only if the thread has stopped or exited.
                    let _ = thread.interrupt();
                }
            }
        }
    }
}

impl Drop for StoppedThreads {
    fn drop(&mut self) {
        for &thread in &self.threads {
            // A thread that has ended needs no release; one that has not stopped yet is released when this thread ends.
            let _ = thread.detach();
        }
    }
}

/// A thread that has ended meanwhile is no failure.
fn unless_ended<T>(result: nix::Result<T>, instead: T) -> Result<T, ClockError> {
    match result {
        Err(Errno::ESRCH) => Ok(instead),
        other => other.map_err(ClockError::Refused),
    }
}

/// Reaps the exited threads of a traced process. When one thread calls exec, the kernel kills the others, and blocks tracers
/// until they are reaped. Without this we would deadlock (ptrace(2), "execve(2) under ptrace").
fn reap(pid: i32) {
    for thread in procfs::ended_threads(pid) {
        // The main thread is reaped by the code that started the process.
        if thread != pid {
            Tracee(thread).reap();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::process::{Command, Stdio};

    use partita_kernel::vdso::Image;

    use super::super::detect_support::obstacle;
    use super::super::read_clock;
    use super::*;

    /// As when a node is frozen, or the machine is busy.
    #[test]
    fn a_timed_out_reading_does_not_kill_the_process() {
        if let Some(unsupported) = obstacle() {
            partita_skip::skip_optional(&format!("clocks that can be changed: {}", unsupported.why), false);
            return;
        }
        let mut child = Command::new("sleep").arg("1000").spawn().unwrap();
        let pid = child.id().cast_signed();
        let survives = |timeout_us: u64| {
            let Ok((mut held, thread)) = StoppedThreads::one(pid) else {
                return false;
            };
            let mapped = procfs::vdso(pid).unwrap().unwrap();
            held.deadline = Instant::now() + Duration::from_micros(timeout_us);
            let read = read_clock::read(&held, thread, &mapped, Image::own().unwrap(), 0);
            matches!(read, Ok(_) | Err(ClockError::Busy(_)))
        };
        let survived = (0..2_000).map(|round| round % 50).all(survives);
        let _ = child.kill();
        child.wait().unwrap();
        assert!(survived);
    }

    /// The next wait for the thread takes the trap for a signal of its own.
    #[test]
    fn a_late_single_step_trap_does_not_kill_the_process() {
        if let Some(unsupported) = obstacle() {
            partita_skip::skip_optional(&format!("clocks that can be changed: {}", unsupported.why), false);
            return;
        }
        let mut spinning = Command::new("sh");
        spinning.args(["-c", "while :; do :; done"]).stdin(Stdio::null());
        let mut child = spinning.spawn().unwrap();
        for _ in 0..20 {
            let (mut held, thread) = StoppedThreads::one(child.id().cast_signed()).unwrap();
            thread.resume(Resume::OneStep, 0).unwrap();
            assert!(
                held.settle(thread, Instant::now() + partita_skip::wait_limit())
                    .unwrap()
            );
        }
        std::thread::sleep(Duration::from_millis(50));
        let ended = child.try_wait().unwrap();
        let _ = child.kill();
        child.wait().unwrap();
        assert_eq!(ended, None);
    }
}
