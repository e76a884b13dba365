//! Runs the threads of a node, one at a time, until all wait.

use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use partita_kernel::clock::ClockKind;
use partita_kernel::procfs;
use partita_kernel::ptrace::{self, Entry, Resume, Stop, Tracee};

use super::spin::{self, Probed};
use super::state::{Busy, Call, Event, Traced};
use super::waits::{Answer, Awaited, Wait, Wakeup};
use super::{clock_page, file_times, machine_calls, system_calls};
use crate::node_clocks::NodeClocks;
use crate::watchdog::Patience;
use crate::world::World;
use crate::{Departure, Disk, MICROSECOND, MILLISECOND, Stuck, Time, duration};

/// How often the threads of a node may stop before all of them have waited once. A start of the JVM takes a few thousand stops.
const STOPS_MAX: u32 = 250_000;
/// After this many calls in which no time has passed, the running thread is paused for `SLICE_PAUSE`. It may be polling for another
/// thread in a way that we don't recognise, as the main thread of V8 does for its garbage collectors.
const SLICE_CALLS: u32 = 200;
/// Calls on files count apart, and hardly ever end a slice: how many a program makes depends on its search paths, and on where it lies.
const SLICE_FILE_CALLS: u32 = 10_000;
const SLICE_PAUSE: Time = 100 * MICROSECOND;
/// How often a process may read the clock in one moment without stopping. A thread that is known to poll gets the lower number, so
/// that time passes for it sooner.
const READINGS: i64 = 5_000;
const READINGS_WHILE_POLLING: i64 = 50;
/// A server's thread is first checked for spinning when it has computed for so long, and then after four times as long each time.
const FIRST_PROBE: Duration = Duration::from_millis(20);
/// A thread that is found spinning so often in a row, which is for some seconds, waits for something that does not come.
const SPINS_MAX: u32 = 2_000;
/// Each time counts like so many polls in vain.
const SPIN_IDLING: u32 = 6;
/// A check costs more than `FIRST_PROBE`. So that doubles, up to so often, while a node's threads turn out to compute.
const VAIN_PROBES_MAX: u32 = 4;
/// A thread stops at these only so that we know that its id may change.
pub(super) const EXECS: &[libc::c_long] = &[libc::SYS_execve, libc::SYS_execveat];

impl Traced {
    /// Runs its threads until all wait, or its first process has ended. Returns whether anything happened.
    pub(crate) fn run(&mut self, now: Time, world: &mut World<'_>) -> Result<bool, Stuck> {
        if self.is_frozen() {
            return Ok(false);
        }
        if now > self.busy.until {
            self.busy = Busy {
                until: now,
                ..Busy::default()
            };
        }
        self.now = self.now.max(now);
        self.fire_timers(self.now);
        let mut has_run = false;
        if let Some((tracee, event)) = self.in_disk.take() {
            self.turn(tracee, event, world)?;
            has_run = true;
        }
        while self.exit.is_none() && !self.is_frozen() {
            self.follow_sockets(world);
            self.continue_waits();
            let Some((at, why)) = self.next_thread(self.now) else {
                break;
            };
            let thread = &mut self.threads[at];
            let tracee = thread.tracee;
            match thread.wait.take() {
                Some(Wait {
                    on: Awaited::Files(files),
                    ..
                }) => {
                    drop(files);
                    thread.progress.woken = Some(why);
                    self.handle_call(at, world)?;
                }
                None
                | Some(Wait {
                    on: Awaited::Slice, ..
                }) => self.answer(at, world)?,
                Some(wait) => wait.end(tracee, thread.registers, why, self.now),
            }
            self.turn(tracee, None, world)?;
            has_run = true;
        }
        self.may_have_killed = false;
        Ok(has_run)
    }

    /// Call it after each change of its disk. If that has let a held call go on, this waits until the thread has stopped again, so that
    /// it does not run beside another.
    pub(crate) fn follow_disk(&mut self, world: &World<'_>) -> Result<(), Stuck> {
        if let Some((mut tracee, None)) = self.in_disk {
            let (patience, disk) = (self.patience(tracee, world, 0), world.disk());
            let event = (world.watchdog).during(tracee.0, patience, || self.next_event(&mut tracee, disk))?;
            // By its next turn, the fault that has set a breakpoint may be over.
            let event = event.map(|(stop, early)| (self.tell_stalls(tracee, stop, world), early));
            self.in_disk = Some((tracee, event));
        }
        Ok(())
    }

    /// Goes on with the delays of syncs.
    fn continue_waits(&mut self) {
        self.update_signal_files();
        for wait in self.threads.iter_mut().filter_map(|thread| thread.wait.as_mut()) {
            if let Awaited::Sync(sync) = &wait.on
                && wait.until <= Some(self.now)
            {
                match (sync.is_over)(duration(self.now - sync.since)) {
                    true => *wait = Wait::turn(None),
                    false => wait.until = Some(self.now + MILLISECOND),
                }
            }
        }
    }

    /// The thread that the seed prefers among those that can run. Threads that poll let the others go first.
    fn next_thread(&mut self, now: Time) -> Option<(usize, Wakeup)> {
        let round = self.messages + self.started_threads;
        let rank = |at: usize| {
            (
                self.threads[at].idle,
                self.choices.rank(self.threads[at].number, round),
            )
        };
        // Most threads of a server wait on a futex or sleep, and need no rank.
        let may_run = |&at: &usize| match &self.threads[at].wait {
            Some(Wait {
                on: Awaited::Futex { .. } | Awaited::Sleep(_),
                until,
                ..
            }) => self.threads[at].is_signalled || until.is_some_and(|until| until <= now),
            _ => true,
        };
        let mut order = Vec::from_iter((0..self.threads.len()).filter(may_run).map(|at| (rank(at), at)));
        order.sort_unstable();
        order
            .into_iter()
            .find_map(|(_, at)| Some((at, self.wakeup(at, now)?)))
    }

    fn wakeup(&mut self, at: usize, now: Time) -> Option<Wakeup> {
        let thread = &self.threads[at];
        let wait = thread.wait.as_ref()?;
        let is_ready = match &wait.on {
            Awaited::Files(files) => files.is_ready(self.count_of_changes()),
            &Awaited::Child(child) => self.can_collect(thread.process, child),
            Awaited::Vfork(child) => !self.processes.contains_key(child),
            _ => false,
        };
        if is_ready {
            return Some(Wakeup::Ready);
        }
        let is_due = wait.until.is_some_and(|until| until <= now);
        if thread.is_signalled && wait.can_be_interrupted() {
            if wait.is_interrupted(thread.tracee) {
                return Some(Wakeup::Signal);
            }
            self.threads[at].is_signalled = false;
        }
        is_due.then_some(Wakeup::Timeout)
    }

    /// Runs a thread until it waits or ends, or its disk holds it. It may have come to its first stop already.
    fn turn(
        &mut self,
        mut tracee: Tracee,
        mut known: Option<Event>,
        world: &mut World<'_>,
    ) -> Result<(), Stuck> {
        let (mut signal, mut probes) = (0, 0);
        while let Some(at) = self
            .position(tracee)
            .filter(|&at| self.threads[at].wait.is_none())
        {
            let (call, has_spun) = (
                self.threads[at].registers.orig_rax as libc::c_long,
                self.threads[at].spins > 0,
            );
            if known.is_none() {
                self.set_clock_page(at, world.clocks);
                // Real time decides when a thread is probed.
                if let Some(stalls) = world.stalls().filter(|_| probes == 0) {
                    stalls.before_turn(self.threads[at].process);
                }
            }
            let event = match known.take() {
                // It probably spins still, which takes less time to see than to wait for.
                None if has_spun => Some((Stop::Signal(libc::SIGSTOP), false)),
                None => self.resume(at, &mut tracee, std::mem::take(&mut signal), world, probes)?,
                known => known,
            };
            let Some((event, early)) = event else {
                self.in_disk = Some((tracee, None));
                break;
            };
            let Some(at) = self.position(tracee) else { break };
            if event == Stop::Signal(libc::SIGSTOP) && world.server.is_some() {
                probes += 1;
                known = self.probe(at, world)?.map(|stop| (stop, false));
                continue;
            }
            (probes, self.busy.stops) = (0, self.busy.stops + u32::from(event != Stop::SystemCall));
            if self.busy.stops > STOPS_MAX {
                return Err(Stuck::Restless(STOPS_MAX));
            }
            // Errors are dropped here. They come only if the thread was killed from outside, which the next wait reports.
            match self.tell_stalls(tracee, event, world) {
                Stop::Ended(status) => self.has_ended(tracee, status, call == libc::SYS_exit),
                Stop::Filtered => {
                    self.threads[at].is_call_admitted = false;
                    self.answer(at, world)?;
                }
                Stop::SystemCall => self.finish_call(at, world),
                Stop::Cloned | Stop::Vforked => drop(self.has_cloned(at, event, early)),
                Stop::Executed => drop(self.prepare_program(tracee)),
                Stop::Signal(libc::SIGSEGV) if read_cycle_counter(tracee, world.clocks, self.now) => {}
                // These signals are not delivered, because the kernel would keep the node stopped where we can't run it.
                Stop::Signal(libc::SIGSTOP | libc::SIGTSTP | libc::SIGTTIN | libc::SIGTTOU) => {}
                Stop::Signal(number) => signal = number,
                // A breakpoint, or a stop for which the options of a node's threads don't ask.
                Stop::Interrupted | Stop::Paused => {}
            }
            self.collect_killed();
        }
        Ok(())
    }

    /// Tells the stalls of a stop that concerns their breakpoints. The trap of one of those becomes a mere interruption.
    fn tell_stalls(&mut self, tracee: Tracee, stop: Stop, world: &World<'_>) -> Stop {
        let Some((stalls, at)) = world.stalls().and_then(|it| Some((it, self.position(tracee)?))) else {
            return stop;
        };
        let thread = &mut self.threads[at];
        match stop {
            Stop::Executed => stalls.has_new_memory(thread.process),
            Stop::Cloned | Stop::Vforked => {
                if let Some(child) = tracee
                    .started()
                    .ok()
                    .filter(|it| !procfs::has_thread(thread.process, it.0))
                {
                    stalls.has_new_memory(child.0);
                }
            }
            Stop::Signal(libc::SIGTRAP) => {
                if let Some(length) = stalls.at_trap(thread.process, tracee) {
                    let until = self.now.saturating_add(crate::time(length));
                    thread.wait = (!length.is_zero()).then(|| Wait::on(Awaited::Turn(None), Some(until)));
                    return Stop::Interrupted;
                }
            }
            _ => {}
        }
        stop
    }

    /// Lets the thread at this position run to its next stop. `None` if its disk holds it first.
    fn resume(
        &mut self,
        at: usize,
        tracee: &mut Tracee,
        signal: i32,
        world: &World<'_>,
        probes: u32,
    ) -> Result<Option<Event>, Stuck> {
        let how = match self.threads[at].after.is_some() || self.threads[at].touch.is_some() {
            true => Resume::ToSystemCall,
            false => Resume::Freely,
        };
        // A thread that was killed from outside can't be resumed. If it is also reaped already, no wait would report its end.
        if tracee.resume(how, signal).is_err() && !procfs::exists(tracee.0) {
            return Ok(Some((Stop::Ended(libc::SIGKILL), false)));
        }
        let (patience, disk) = (self.patience(*tracee, world, probes), world.disk());
        (world.watchdog).during(tracee.0, patience, || self.next_event(tracee, disk))
    }

    /// For a thread that was probed so often in vain since its last stop.
    fn patience(&self, tracee: Tracee, world: &World<'_>, probes: u32) -> Patience {
        let Some(server) = &world.server else {
            return Patience::default();
        };
        let process = self.position(tracee).map(|at| self.threads[at].process);
        // The controller checks the history as it goes, and may wait for the terminal.
        let is_endless = server.is_controller && process == Some(self.first_process);
        Patience {
            stop_after: (!is_endless).then(|| {
                FIRST_PROBE.saturating_mul(2_u32.saturating_pow((2 * probes).max(self.vain_probes)))
            }),
            is_endless,
            has_disk: server.disk.is_some(),
        }
    }

    /// Puts a thread off if it spins. Returns the stop to which it has come meanwhile, if any.
    fn probe(&mut self, at: usize, world: &mut World<'_>) -> Result<Option<Stop>, Stuck> {
        let (tracee, spins) = (
            self.threads[at].tracee,
            std::mem::take(&mut self.threads[at].spins),
        );
        match spin::probe(tracee) {
            Probed::Computes if spins == 0 => self.vain_probes = VAIN_PROBES_MAX.min(self.vain_probes + 1),
            Probed::Computes => {}
            Probed::Stopped(stop) => return Ok(Some(stop)),
            Probed::Spins if spins >= SPINS_MAX => {
                let thread = procfs::thread_state(tracee.0, tracee.0);
                return Err(Stuck::Loop(thread.map(|it| it.name).unwrap_or_default()));
            }
            Probed::Spins => {
                self.vain_probes = 0;
                let until = self.call(at, world).idles(SPIN_IDLING);
                self.call(at, world).computes_until(until);
                let thread = &mut self.threads[at];
                (thread.spins, thread.wait) = (spins + 1, Some(Wait::on(Awaited::Turn(None), Some(until))));
            }
        }
        Ok(None)
    }

    pub(super) fn position(&self, tracee: Tracee) -> Option<usize> {
        self.threads.iter().position(|thread| thread.tracee == tracee)
    }

    fn set_clock_page(&mut self, at: usize, clocks: &NodeClocks) {
        let (thread, now) = (&self.threads[at], self.now);
        if let Some(process) = self.processes.get_mut(&thread.process)
            && process.clock_set.replace((now, thread.computed)) != Some((now, thread.computed))
        {
            let readings = match self.catch {
                Some(_) => 0,
                None if thread.is_polling() => READINGS_WHILE_POLLING,
                None => READINGS,
            };
            clock_page::set(
                thread.tracee,
                process.clock_page,
                clocks,
                (now, [process.computed, thread.computed]),
                readings,
            );
        }
    }

    /// Waits until the running thread stops; `None` if the disk holds its call. Meanwhile other threads can only end, or be new and stop
    /// for the first time. A thread that starts a program gets the id of its process, so `running` may change.
    fn next_event(&mut self, running: &mut Tracee, disk: Option<&dyn Disk>) -> Option<Event> {
        let mut has_new_thread = false;
        // To wait for any thread, the kernel looks at each. But the end of a first thread, and an exec, come only after we have collected
        // the other threads.
        let whom = self
            .position(*running)
            .map(|at| &self.threads[at])
            .and_then(|it| {
                let is_plain =
                    it.tracee.0 != it.process && !EXECS.contains(&(it.registers.orig_rax as libc::c_long));
                is_plain.then_some(it.tracee)
            });
        loop {
            if disk.is_some_and(Disk::is_holding_a_call) {
                // If the disk has no power, it may be holding the kernel's read-ahead, and not this thread.
                let mut status = procfs::stat(running.0);
                while status.is_some_and(|it| it.state == 'R') {
                    std::thread::yield_now();
                    status = procfs::stat(running.0);
                }
                status.filter(|it| it.is_stopped() || it.has_ended())?;
            }
            match ptrace::wait(whom, ptrace::Wait::TakeOrWake) {
                Err(Errno::EINTR) => {}
                Err(_) | Ok(None) => return Some((Stop::Ended(libc::SIGKILL), false)),
                Ok(Some((tracee, event))) if tracee == *running => return Some((event, has_new_thread)),
                Ok(Some((tracee, Stop::Executed))) => {
                    self.threads.retain(|thread| thread.tracee != tracee);
                    if let Some(at) = self.position(*running) {
                        (self.threads[at].tracee, *running) = (tracee, tracee);
                    }
                    return Some((Stop::Executed, false));
                }
                Ok(Some((tracee, Stop::Ended(status)))) => self.forget(tracee, status),
                Ok(Some(_)) => has_new_thread = true,
            }
        }
    }

    fn call<'a, 'w>(&'a mut self, at: usize, world: &'a mut World<'w>) -> Call<'a, 'w> {
        let (tracee, process, now) = (self.threads[at].tracee, self.threads[at].process, self.now);
        Call {
            node: self,
            at,
            tracee,
            process,
            now,
            world,
        }
    }

    fn answer(&mut self, at: usize, world: &mut World<'_>) -> Result<(), Stuck> {
        let tracee = self.threads[at].tracee;
        let Ok(registers) = tracee.registers() else {
            return Ok(());
        };
        self.threads[at].registers = registers;
        let number = registers.orig_rax as libc::c_long;
        if let Some(until) = self
            .delay_by_faults(at, world)
            .or_else(|| self.end_of_slice(number).map(Some))
        {
            self.threads[at].wait = Some(Wait::on(Awaited::Slice, until));
            return Ok(());
        }
        self.handle_call(at, world)
    }

    fn handle_call(&mut self, at: usize, world: &mut World<'_>) -> Result<(), Stuck> {
        let (tracee, registers) = (self.threads[at].tracee, self.threads[at].registers);
        let (number, arguments) = (registers.orig_rax as libc::c_long, ptrace::arguments(&registers));
        let mut call = self.call(at, world);
        let answer = system_calls::handle(&mut call, number, arguments);
        let answer = answer.and_then(|answer| machine_calls::amend(&mut call, number, arguments, answer));
        if matches!(answer, Ok(Answer::Pass | Answer::Then(None, _)) | Err(_)) {
            self.threads[at].touch = call.watch_files(number, arguments);
        }
        match answer {
            Ok(Answer::Pass) | Err(_) => {}
            Ok(Answer::Return(result)) => _ = tracee.answer(registers, result),
            Ok(Answer::Refused(call, error)) => {
                self.call(at, world).depart(Departure::refused(call, error));
                _ = tracee.answer(registers, -(error as i64));
            }
            Ok(Answer::Wait(wait)) => self.threads[at].wait = Some(wait),
            Ok(Answer::Then(instead, after)) => {
                let _ = instead.map(|registers| tracee.set_registers(registers));
                self.threads[at].after = Some(after);
            }
            Ok(Answer::Unknown(name)) => return Err(Stuck::UnknownWait(name.to_owned())),
        }
        Ok(())
    }

    fn finish_call(&mut self, at: usize, world: &mut World<'_>) {
        let thread = &mut self.threads[at];
        let (after, touch) = (thread.after.take(), thread.touch.take());
        let Ok(registers) = thread.tracee.registers() else {
            return;
        };
        if let Some(touch) = touch {
            self.call(at, world).stamp(touch, registers.rax.cast_signed());
        }
        if let Some(after) = after {
            self.call(at, world).finish(after, registers.rax.cast_signed());
        }
    }

    /// Until when a thread stands still before its call, if it is caught or stalled there.
    fn delay_by_faults(&mut self, at: usize, world: &World<'_>) -> Option<Option<Time>> {
        let thread = &mut self.threads[at];
        if std::mem::replace(&mut thread.is_call_admitted, true)
            || is_lookup(thread.registers.orig_rax as libc::c_long)
        {
            return None;
        }
        match &mut self.catch {
            Some(catch) if catch.calls_left == 0 => {
                catch.thread = Some(thread.tracee);
                return Some(None);
            }
            Some(catch) => catch.calls_left -= 1,
            None => {}
        }
        let call = Entry {
            number: thread.registers.orig_rax,
            stack_pointer: thread.registers.rsp,
            arguments: ptrace::arguments(&thread.registers),
        };
        let length = world.stalls()?.choose(&call, thread.tracee)?;
        Some(Some(self.now.saturating_add(crate::time(length))))
    }

    /// Counts a call. If the slice is used up, returns when the next begins.
    fn end_of_slice(&mut self, number: libc::c_long) -> Option<Time> {
        // Reads don't count. A program may read a module's files for its first print, and a print must change nothing.
        let reads = [
            libc::SYS_read,
            libc::SYS_pread64,
            libc::SYS_preadv,
            libc::SYS_preadv2,
        ];
        if is_about_files(number) {
            // Ten of them count as one stop, since a server may well write a large file in small pieces.
            (self.busy.file_calls, self.busy.stops) =
                (self.busy.file_calls + 1, self.busy.stops.saturating_sub(1));
        } else {
            self.busy.calls += u32::from(!reads.contains(&number));
        }
        if self.busy.file_calls > SLICE_FILE_CALLS {
            (self.busy.calls, self.busy.stops) = (u32::MAX, self.busy.stops + SLICE_FILE_CALLS / 10);
        }
        (self.busy.calls > SLICE_CALLS).then(|| {
            self.busy.file_calls = 0;
            (self.busy.calls, self.busy.until) = (0, self.now + SLICE_PAUSE);
            self.busy.until
        })
    }
}

/// Whether a program may make this call for each folder of a search path.
fn is_lookup(number: libc::c_long) -> bool {
    use libc::{SYS_lstat, SYS_newfstatat, SYS_open, SYS_openat, SYS_stat, SYS_statx};
    [
        SYS_stat,
        SYS_lstat,
        SYS_newfstatat,
        SYS_statx,
        SYS_open,
        SYS_openat,
    ]
    .contains(&number)
        || EXECS.contains(&number)
}

fn is_about_files(number: libc::c_long) -> bool {
    match number {
        libc::SYS_fstat | libc::SYS_close | libc::SYS_getdents64 => true,
        libc::SYS_write | libc::SYS_writev | libc::SYS_sendfile | libc::SYS_splice => false,
        _ => is_lookup(number) || file_times::WATCHED.contains(&number),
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
