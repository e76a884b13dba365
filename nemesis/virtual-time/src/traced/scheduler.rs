//! Runs the threads of a node, one at a time, until all wait.

use std::collections::BTreeMap;
use std::io;
use std::process::{ChildStdin, ChildStdout};

use nix::libc;
use partita_kernel::clock::ClockKind;
use partita_kernel::procfs;
use partita_kernel::ptrace::{self, Resume, Stop, Tracee};

use super::launch::launch;
use super::state::{Busy, Call, Process, Thread, Traced, next_stop};
use super::waits::{Answer, Awaited, Wait, Wakeup};
use super::{clock_page, system_calls};
use crate::choices::Choices;
use crate::node_clocks::NodeClocks;
use crate::watchdog::Watchdog;
use crate::{Launch, MICROSECOND, Stuck, Time};

/// How often the threads of a node may stop before all of them have waited once. A start of the JVM takes a few thousand stops.
const STOPS_MAX: u32 = 250_000;
/// After this many calls in which no time has passed, the running thread is paused for `SLICE_PAUSE`. It may be polling for another
/// thread in a way that we don't recognise, as the main thread of V8 does for its garbage collectors.
const SLICE_CALLS: u32 = 200;
const SLICE_PAUSE: Time = 100 * MICROSECOND;
/// How often a process may read the clock in one moment without stopping. A thread that is known to poll gets the lower number, so
/// that time passes for it sooner.
const READINGS: i64 = 5_000;
const READINGS_WHILE_POLLING: i64 = 50;

impl Traced {
    pub(crate) fn start(
        how: &Launch,
        choices: Choices,
        now: Time,
    ) -> io::Result<(Traced, ChildStdin, ChildStdout)> {
        let (first, input, output) = launch(how, system_calls::HANDLED)?;
        let mut node = Traced {
            first_process: first.0,
            now,
            choices,
            threads: Vec::new(),
            started_threads: 0,
            processes: BTreeMap::new(),
            timers: BTreeMap::new(),
            output: rustix::fs::fstat(&output)?.st_ino,
            messages: 0,
            random_requests: BTreeMap::new(),
            is_signalled: false,
            exit: None,
            busy: Busy::default(),
        };
        node.add_thread(first, first.0, now + choices.start_delay())?;
        node.processes.insert(first.0, Process::new(first.0, 0, 0)?);
        node.prepare_program(first)?;
        Ok((node, input, output))
    }

    /// Runs its threads until all wait, or its first process has ended. Returns whether anything happened.
    pub(crate) fn run(&mut self, now: Time, clocks: &NodeClocks, watchdog: &Watchdog) -> Result<bool, Stuck> {
        if now > self.busy.until {
            self.busy = Busy {
                until: now,
                ..Busy::default()
            };
        }
        self.now = self.now.max(now);
        self.fire_timers(self.now);
        let mut has_run = false;
        while self.exit.is_none() {
            has_run |= self.continue_writes();
            let Some((at, why)) = self.next_thread(self.now) else {
                break;
            };
            let thread = &mut self.threads[at];
            let tracee = thread.tracee;
            match thread.wait.take() {
                Some(Wait {
                    on: Awaited::Slice, ..
                })
                | None => self.answer(at, clocks)?,
                Some(wait) => wait.end(tracee, thread.registers, why, self.now),
            }
            self.turn(tracee, clocks, watchdog)?;
            has_run = true;
        }
        self.is_signalled = false;
        Ok(has_run)
    }

    /// Goes on with the writes that wait for room. Returns whether any got further.
    fn continue_writes(&mut self) -> bool {
        let mut has_written = false;
        for wait in self.threads.iter_mut().filter_map(|thread| thread.wait.as_mut()) {
            if let Awaited::Room(write) = &mut wait.on {
                let before = write.written;
                wait.until = write.proceed().then_some(0);
                has_written |= write.written > before;
            }
        }
        has_written
    }

    /// Of the threads that can run, the one that the seed prefers. Those that poll let the others go first.
    fn next_thread(&self, now: Time) -> Option<(usize, Wakeup)> {
        let round = self.messages + self.started_threads;
        let ready = self.threads.iter().enumerate().filter_map(|(at, thread)| {
            let why = self.wakeup(thread, now)?;
            Some(((thread.idle, self.choices.rank(thread.number, round)), (at, why)))
        });
        ready.min_by_key(|(rank, _)| *rank).map(|(_, next)| next)
    }

    fn wakeup(&self, thread: &Thread, now: Time) -> Option<Wakeup> {
        let wait = thread.wait.as_ref()?;
        let is_ready = match &wait.on {
            Awaited::Files(files) => files.is_ready(),
            &Awaited::Child(child) => self.can_collect(thread.process, child),
            Awaited::Vfork(child) => !self.processes.contains_key(child),
            _ => false,
        };
        if is_ready {
            Some(Wakeup::Ready)
        } else if self.is_signalled && wait.is_interrupted(thread.tracee) {
            Some(Wakeup::Signal)
        } else {
            wait.until.filter(|&until| until <= now).map(|_| Wakeup::Timeout)
        }
    }

    /// Whether waiting for this child, or for any if it is not positive, returns at once.
    fn can_collect(&self, parent: i32, child: i32) -> bool {
        let is_meant = |pid: i32| child <= 0 || pid == child;
        let mut ended = self
            .processes
            .get(&parent)
            .into_iter()
            .flat_map(|it| &it.ended_children);
        ended.any(|&pid| is_meant(pid) && procfs::exists(pid))
            || !self
                .processes
                .iter()
                .any(|(&pid, it)| it.parent == parent && is_meant(pid))
    }

    /// Runs a thread until it waits or ends.
    fn turn(&mut self, mut tracee: Tracee, clocks: &NodeClocks, watchdog: &Watchdog) -> Result<(), Stuck> {
        let mut signal = 0;
        while let Some(at) = self
            .position(tracee)
            .filter(|&at| self.threads[at].wait.is_none())
        {
            self.busy.stops += 1;
            if self.busy.stops > STOPS_MAX {
                return Err(Stuck::Restless(STOPS_MAX));
            }
            self.set_clock_page(at, clocks);
            let call = self.threads[at].registers.orig_rax as libc::c_long;
            let resumed = tracee.resume(Resume::Freely, std::mem::take(&mut signal));
            // A thread that was killed from outside can't be resumed. If it is also reaped already, no wait would report its end.
            let (event, early) = match resumed.is_ok() || procfs::exists(tracee.0) {
                true => watchdog.during(tracee.0, || self.next_event(&mut tracee))?,
                false => (Stop::Ended(libc::SIGKILL), false),
            };
            let Some(at) = self.position(tracee) else { break };
            // Errors are dropped here. They come only if the thread was killed from outside, which the next wait reports.
            match event {
                Stop::Ended(status) => self.has_ended(tracee, status, call == libc::SYS_exit),
                Stop::Filtered => self.answer(at, clocks)?,
                Stop::Cloned | Stop::Vforked => drop(self.has_cloned(at, event, early)),
                Stop::Executed => drop(self.prepare_program(tracee)),
                Stop::Signal(libc::SIGSEGV) if read_cycle_counter(tracee, clocks, self.now) => {}
                // These signals are not delivered, because the kernel would keep the node stopped where we can't run it.
                Stop::Signal(libc::SIGSTOP | libc::SIGTSTP | libc::SIGTTIN | libc::SIGTTOU) => {}
                Stop::Signal(number) => signal = number,
                // The options of a node's threads ask for none of these.
                Stop::Interrupted | Stop::Paused | Stop::SystemCall => {}
            }
            self.collect_killed();
        }
        Ok(())
    }

    fn position(&self, tracee: Tracee) -> Option<usize> {
        self.threads.iter().position(|thread| thread.tracee == tracee)
    }

    fn set_clock_page(&mut self, at: usize, clocks: &NodeClocks) {
        let (thread, now) = (&self.threads[at], self.now);
        if let Some(process) = self.processes.get_mut(&thread.process)
            && process.clock_set.replace(now) != Some(now)
        {
            let readings = if thread.is_polling() {
                READINGS_WHILE_POLLING
            } else {
                READINGS
            };
            clock_page::set(thread.tracee, process.clock_page, clocks, now, readings);
        }
    }

    /// Waits until the running thread stops. Meanwhile other threads can only end, or be new and stop for the first time. The second
    /// result says whether a new one has. A thread that starts a program gets the id of its process, so `running` may change.
    fn next_event(&mut self, running: &mut Tracee) -> (Stop, bool) {
        let mut has_new_thread = false;
        loop {
            match next_stop(None) {
                None => return (Stop::Ended(libc::SIGKILL), false),
                Some((tracee, event)) if tracee == *running => return (event, has_new_thread),
                Some((tracee, Stop::Executed)) => {
                    self.threads.retain(|thread| thread.tracee != tracee);
                    if let Some(at) = self.position(*running) {
                        (self.threads[at].tracee, *running) = (tracee, tracee);
                    }
                    return (Stop::Executed, false);
                }
                Some((tracee, Stop::Ended(status))) => self.forget(tracee, status),
                Some(_) => has_new_thread = true,
            }
        }
    }

    fn answer(&mut self, at: usize, clocks: &NodeClocks) -> Result<(), Stuck> {
        let (thread, now) = (&mut self.threads[at], self.now);
        let (tracee, process) = (thread.tracee, thread.process);
        let Ok(registers) = tracee.registers() else {
            return Ok(());
        };
        thread.registers = registers;
        let number = registers.orig_rax as libc::c_long;
        // Reads don't count towards a slice. A program may read a module's files for its first print, and a print must change nothing.
        self.busy.calls += u32::from(
            ![
                libc::SYS_read,
                libc::SYS_pread64,
                libc::SYS_preadv,
                libc::SYS_preadv2,
            ]
            .contains(&number),
        );
        if self.busy.calls > SLICE_CALLS {
            (self.busy.calls, self.busy.until) = (0, now + SLICE_PAUSE);
            thread.wait = Some(Wait::on(Awaited::Slice, Some(self.busy.until)));
            return Ok(());
        }
        let mut call = Call {
            node: self,
            at,
            tracee,
            process,
            now,
            clocks,
        };
        match system_calls::handle(&mut call, number, ptrace::arguments(&registers)) {
            Ok(Answer::Pass) | Err(_) => {}
            Ok(Answer::Return(result)) => _ = tracee.answer(registers, result),
            Ok(Answer::Wait(wait)) => self.threads[at].wait = Some(wait),
            Ok(Answer::Unknown(name)) => return Err(Stuck::UnknownWait(name.to_owned())),
        }
        Ok(())
    }

    fn add_thread(&mut self, tracee: Tracee, process: i32, from: Time) -> io::Result<()> {
        self.threads.push(Thread {
            tracee,
            process,
            number: self.started_threads,
            wait: Some(Wait::on(Awaited::Turn(None), Some(from))),
            registers: tracee.registers()?,
            idle: 0,
        });
        self.started_threads += 1;
        Ok(())
    }

    /// Adds the thread that the one at this position has started. `has_stopped` says whether a wait has reported the new thread's first
    /// stop already. Both then wait for their turn, so the seed decides which goes on first.
    fn has_cloned(&mut self, at: usize, event: Stop, has_stopped: bool) -> io::Result<()> {
        let (child, parent) = (self.threads[at].tracee.started()?, self.threads[at].process);
        if !has_stopped {
            next_stop(Some(child));
        }
        let is_thread = procfs::has_thread(parent, child.0);
        self.add_thread(child, if is_thread { parent } else { child.0 }, self.now)?;
        if !is_thread {
            let page = self.processes.get(&parent).map_or(0, |parent| parent.clock_page);
            self.processes
                .insert(child.0, Process::new(child.0, parent, page)?);
        }
        self.threads[at].wait = Some(match event {
            Stop::Vforked => Wait::on(Awaited::Vfork(child.0), None),
            _ => Wait::turn(None),
        });
        Ok(())
    }

    /// Prepares the program that a process has just started.
    fn prepare_program(&mut self, tracee: Tracee) -> io::Result<()> {
        for wait in self.threads.iter_mut().filter_map(|thread| thread.wait.as_mut()) {
            if matches!(wait.on, Awaited::Vfork(child) if child == tracee.0) {
                *wait = Wait::turn(None);
            }
        }
        let page = clock_page::prepare(tracee, &self.random_bytes(16))?;
        if let Some(process) = self.processes.get_mut(&tracee.0) {
            (process.clock_page, process.clock_set) = (page, None);
            process.make_room_for_log();
        }
        Ok(())
    }

    /// The running thread has ended: alone, or with its whole process.
    fn has_ended(&mut self, tracee: Tracee, status: i32, is_alone: bool) {
        let Some(process) = self.position(tracee).map(|at| self.threads[at].process) else {
            return;
        };
        self.forget(tracee, status);
        if is_alone {
            // The kernel has cleared the futex on which others wait for this thread's end. They wait with us, so it could not wake them.
            self.wake_changed(|of| of == process);
        } else {
            self.collect(process);
        }
    }

    /// Waits until the processes are gone that the node itself has killed, so that its next step does not depend on how fast they die.
    fn collect_killed(&mut self) {
        if self.is_signalled && self.processes.len() > 1 {
            let is_killed = |pid: &i32| {
                procfs::signals(*pid).is_some_and(|signals| signals.pending & 1 << (libc::SIGKILL - 1) != 0)
            };
            for process in Vec::from_iter(self.processes.keys().copied().filter(is_killed)) {
                self.collect(process);
            }
        }
    }

    /// Waits until a process that is dying is gone.
    fn collect(&mut self, process: i32) {
        // If it was killed from outside, the wait for another node may have taken its end.
        if !procfs::exists(process) {
            self.threads.retain(|thread| thread.process != process);
            self.forget(Tracee(process), libc::SIGKILL);
        }
        while self.processes.contains_key(&process)
            && let Some((tracee, event)) = next_stop(None)
        {
            if let Stop::Ended(status) = event {
                self.forget(tracee, status);
            }
        }
    }

    /// Removes a thread that has ended. The kernel reports the first thread of a process last, so the process is removed with it.
    fn forget(&mut self, tracee: Tracee, status: i32) {
        self.threads.retain(|thread| thread.tracee != tracee);
        let Some(process) = self.processes.remove(&tracee.0) else {
            return;
        };
        self.timers.retain(|(of, _), _| *of != tracee.0);
        if let Some(parent) = self.processes.get_mut(&process.parent) {
            parent.ended_children.retain(|&child| procfs::exists(child));
            parent.ended_children.push(tracee.0);
            self.is_signalled = true;
        }
        if tracee.0 == self.first_process {
            self.exit = Some(status);
        }
    }
}

/// If a thread has faulted on `rdtsc` or `rdtscp`, carries that out with one cycle for each nanosecond.
fn read_cycle_counter(tracee: Tracee, clocks: &NodeClocks, now: Time) -> bool {
    let Ok(mut registers) = tracee.registers() else {
        return false;
    };
    match tracee.read(registers.rip, 3).as_deref() {
        Ok([0x0f, 0x31, _]) => registers.rip += 2,
        Ok([0x0f, 0x01, 0xf9]) => (registers.rip, registers.rcx) = (registers.rip + 3, 0),
        _ => return false,
    }
    let cycles = clocks.read(ClockKind::Monotonic, now).cast_unsigned();
    (registers.rax, registers.rdx) = (cycles & u64::from(u32::MAX), cycles >> 32);
    let _ = tracee.set_registers(registers);
    true
}
