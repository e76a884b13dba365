//! The threads and processes of one life of a node.

use std::collections::BTreeMap;
use std::io;
use std::os::fd::OwnedFd;

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, fcntl};
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, waitpid};
use nix::unistd::Pid;
use partita_kernel::procfs;
use partita_kernel::ptrace::{self, Registers, Stop, Tracee};
use rustix::fs::{Stat, fstat};
use rustix::process::{PidfdFlags, PidfdGetfdFlags, pidfd_getfd, pidfd_open};

use super::open_file::{FileChanges, Open};
use super::timer_targets::Target;
use super::touch::Touch;
use super::waits::{After, Awaited, Progress, Wait};
use crate::choices::Choices;
use crate::world::World;
use crate::{Departure, MICROSECOND, MILLISECOND, Refusal, Time, duration};

/// A timer fires this much after its time, as on Linux. Programs that round their timeouts down rely on that.
const TIMER_SLACK: Time = 50 * MICROSECOND;
/// A thread is not delayed until its [idle count](Thread::idle) exceeds this, because runtimes poll a few times before they block.
const IDLE_FREE: u32 = 16;
/// The longest that a thread which polls is delayed.
const NAP_MAX: Time = 4 * MILLISECOND;
/// The processor time with which a thread or a process begins. Programs take 0 for an error.
pub(super) const FIRST_COMPUTED: Time = MICROSECOND;
/// The most random bytes that one call gets. Callers must expect fewer than they ask for.
pub(super) const RANDOM_MAX: u64 = 1 << 20;

/// What stands in for a [`signalfd`](super::signal_files).
#[derive(Debug)]
pub(super) struct SignalFile {
    pub(super) process: i32,
    pub(super) mask: u64,
    pub(super) end: OwnedFd,
    pub(super) is_readable: bool,
    pub(super) may_have_changed: bool,
}

/// One life of a node. Dropping it kills all its processes, and waits until they are gone.
#[derive(Debug)]
pub(crate) struct Traced {
    pub(super) first_process: i32,
    /// Its own time. Each message that it sends takes a microsecond, so that no two requests find the same time on its clock.
    pub(super) now: Time,
    pub(super) choices: Choices,
    /// In the order of their starts.
    pub(super) threads: Vec<Thread>,
    pub(super) started_threads: u64,
    pub(super) processes: BTreeMap<i32, Process>,
    pub(super) timers: BTreeMap<(i32, TimerId), Timer>,
    /// By the inode of the program's end.
    pub(super) signal_files: BTreeMap<u64, SignalFile>,
    pub(super) file_changes: FileChanges,
    /// The inode of its standard output, if that is a pipe.
    pub(super) output: Option<u64>,
    pub(super) messages: u64,
    /// For each length, how often it has asked for that many random bytes.
    pub(super) random_requests: BTreeMap<usize, u64>,
    /// Whether one of its processes may have sent SIGKILL to another.
    pub(super) may_have_killed: bool,
    /// The thread whose call its disk has held, and its next stop once it has come to that. No other thread runs before it.
    pub(super) in_disk: Option<(Tracee, Option<Event>)>,
    pub(super) catch: Option<Catch>,
    /// The status of the first process, once that has ended.
    pub(super) exit: Option<i32>,
    pub(super) busy: Busy,
    /// How many checks for spinning in a row have found none.
    pub(super) vain_probes: u32,
    /// Whether a server has changed a file, such as its log, since that was last asked.
    pub(super) has_written: bool,
    /// The calls that it was refused, each with the error and the latest time.
    pub(super) refused: BTreeMap<&'static str, (nix::errno::Errno, Time)>,
}

impl Traced {
    pub(crate) fn refusals(&self) -> Vec<Refusal> {
        let refusal = |(&call, &(error, at)): (_, &(_, Time))| Refusal {
            call,
            error,
            age: duration((self.now - at).max(0)),
            // Runtimes try them as a matter of course, and all of a start happens in one instant.
            was_survived: true,
        };
        self.refused.iter().map(refusal).collect()
    }
}

/// A stop of the running thread, and whether a thread that it has started has stopped before it.
pub(super) type Event = (Stop, bool);

/// Freezes a node in the middle of its work. A fault that comes at a planned time would find all its threads waiting.
#[derive(Clone, Copy, Debug)]
pub(super) struct Catch {
    /// How many more calls and readings of the clock it may make.
    pub(super) calls_left: u32,
    pub(super) thread: Option<Tracee>,
    /// How much later than the others that thread goes on.
    pub(super) late: Time,
}

/// What a node has done since all its threads last waited.
#[derive(Debug, Default)]
pub(super) struct Busy {
    /// The end of the pause after its last slice. If it runs again by this time, the counts go on.
    pub(super) until: Time,
    pub(super) stops: u32,
    /// The number of system calls in the current slice.
    pub(super) calls: u32,
    /// The calls on files that are not among those.
    pub(super) file_calls: u32,
}

#[derive(Debug)]
pub(super) struct Thread {
    pub(super) tracee: Tracee,
    pub(super) process: i32,
    /// How many threads of the node were started before it.
    pub(super) number: u64,
    /// `None` while it runs.
    pub(super) wait: Option<Wait>,
    /// Its registers at the system call at which it has stopped.
    pub(super) registers: Registers,
    /// This grows each time that it polls and finds nothing. It is 0 again once the thread has blocked, read or written.
    pub(super) idle: u32,
    /// How often in a row it was found to spin.
    pub(super) spins: u32,
    /// Whether it may have a signal that its waits have not been checked for.
    pub(super) is_signalled: bool,
    /// Whether the faults have had their say about its present call.
    pub(super) is_call_admitted: bool,
    pub(super) progress: Progress,
    /// A call that it is to make again, by its place and arguments.
    pub(super) set_back: Option<([u64; 9], Progress)>,
    /// What is left to do when the kernel has carried out its call.
    pub(super) after: Option<After>,
    pub(super) touch: Option<Touch>,
    /// What its clock of processor time has counted.
    pub(super) computed: Time,
}

#[derive(Debug)]
pub(super) struct Process {
    pidfd: OwnedFd,
    /// The descriptors that the process has used.
    pub(super) descriptors: BTreeMap<u32, Open>,
    pub(super) parent: i32,
    /// Its children that have ended, and may wait to be collected.
    pub(super) ended_children: Vec<i32>,
    pub(super) clock_page: u64,
    /// When that page was written, and the processor time of the thread for which it was.
    pub(super) clock_set: Option<(Time, Time)>,
    /// The processor time of all its threads.
    pub(super) computed: Time,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum TimerId {
    /// The timer of `alarm` and `setitimer`.
    Alarm,
    /// A timer of `timer_create`.
    Posix(u32),
    /// A timerfd, by the number that we have given it.
    File(u32),
}

#[derive(Debug)]
pub(super) struct Timer {
    pub(super) clock: u64,
    pub(super) due: Option<Time>,
    /// 0 if it fires once.
    pub(super) interval: Time,
    pub(super) target: Target,
}

/// The system call of the thread that runs.
pub(super) struct Call<'a, 'w> {
    pub(super) node: &'a mut Traced,
    /// The thread's position in [`Traced::threads`].
    pub(super) at: usize,
    pub(super) tracee: Tracee,
    pub(super) process: i32,
    pub(super) now: Time,
    pub(super) world: &'a mut World<'w>,
}

impl Process {
    pub(super) fn new(pid: i32, parent: i32, clock_page: u64) -> io::Result<Process> {
        let pid = rustix::process::Pid::from_raw(pid).ok_or(Errno::ESRCH)?;
        Ok(Process {
            pidfd: pidfd_open(pid, PidfdFlags::empty())?,
            descriptors: BTreeMap::new(),
            parent,
            ended_children: Vec::new(),
            clock_page,
            clock_set: None,
            computed: FIRST_COMPUTED,
        })
    }

    /// If a wrapper has made standard error a pipe, enlarges that. We don't stop writes to it, so it must not fill up in one turn.
    pub(super) fn make_room_for_log(&self) {
        if let Ok(log) = pidfd_getfd(&self.pidfd, nix::libc::STDERR_FILENO, PidfdGetfdFlags::empty()) {
            let _ = fcntl(&log, FcntlArg::F_SETPIPE_SZ(1 << 20));
        }
    }
}

impl Thread {
    pub(super) fn is_polling(&self) -> bool {
        self.idle > IDLE_FREE
    }
}

impl Traced {
    pub(crate) fn pid(&self) -> i32 {
        self.first_process
    }

    /// The status of its first process, if that has ended.
    pub(crate) fn exit(&self) -> Option<i32> {
        self.exit
    }

    /// Whether its log may have grown since the last call. We don't see a piped node write to that.
    pub(crate) fn may_have_logged(&mut self) -> bool {
        std::mem::take(&mut self.has_written) || self.output.is_some() || self.exit.is_some()
    }

    /// The programs and libraries of its processes.
    pub(crate) fn code(&self) -> Vec<std::path::PathBuf> {
        self.processes.keys().flat_map(|&pid| procfs::code(pid)).collect()
    }

    /// When a wait or a timer ends next.
    pub(crate) fn next_due(&self) -> Option<Time> {
        if self.is_frozen() {
            return None;
        }
        let waits = self
            .threads
            .iter()
            .filter_map(|thread| thread.wait.as_ref()?.until);
        waits
            .chain(self.timers.values().filter_map(|timer| timer.due))
            .min()
    }

    /// Whether no thread runs until the nemesis does something.
    pub(crate) fn is_frozen(&self) -> bool {
        matches!(self.in_disk, Some((_, None))) || self.catch.is_some_and(|it| it.thread.is_some())
    }

    /// Makes it freeze at one of its next calls or readings of the clock.
    pub(crate) fn begin_catch(&mut self, now: Time) {
        let (calls_left, late) = self.choices.catch(now);
        self.catch.get_or_insert(Catch {
            calls_left,
            thread: None,
            late,
        });
        self.processes.values_mut().for_each(|it| it.clock_set = None);
    }

    pub(crate) fn end_catch(&mut self, now: Time) {
        let Some(catch) = self.catch.take() else { return };
        self.processes.values_mut().for_each(|it| it.clock_set = None);
        if let Some(thread) = self.threads.iter_mut().find(|it| Some(it.tracee) == catch.thread) {
            thread.wait = Some(Wait::on(Awaited::Slice, Some(now + catch.late)));
        }
    }

    /// Makes all that follows independent of how much it has done so far.
    pub(crate) fn begin_anew(&mut self) {
        (self.messages, self.started_threads, self.busy) = (0, 1, Busy::default());
        self.random_requests.clear();
    }

    /// Sends a signal to these of its processes, or to all.
    pub(crate) fn signal(&mut self, signal: Signal, only: Option<&[i32]>) {
        for &pid in self
            .processes
            .keys()
            .filter(|pid| only.is_none_or(|only| only.contains(pid)))
        {
            let _ = kill(Pid::from_raw(pid), signal);
        }
        self.expect_signals(|_| true);
    }

    /// Notes that these threads may have a signal.
    pub(super) fn expect_signals(&mut self, is_meant: impl Fn(&Thread) -> bool) {
        for thread in self.threads.iter_mut().filter(|thread| is_meant(thread)) {
            thread.is_signalled = true;
            let files = self.signal_files.values_mut();
            files.for_each(|file| file.may_have_changed |= file.process == thread.process);
        }
    }

    pub(super) fn random_bytes(&mut self, length: usize) -> Vec<u8> {
        let requests = self.random_requests.entry(length).or_default();
        *requests += 1;
        self.choices.bytes(length, *requests)
    }

    /// Lets up to `most` threads run again that wait on a futex for which `is_meant` holds, given the thread and the futex's
    /// address, expected value and bits. Returns how many there were.
    pub(super) fn wake(&mut self, most: usize, is_meant: impl Fn(&Thread, u64, u32, u32) -> bool) -> usize {
        let waits = |thread: &&mut Thread| match thread.wait.as_ref().map(|wait| &wait.on) {
            Some(&Awaited::Futex { address, value, bits }) => is_meant(thread, address, value, bits),
            _ => false,
        };
        let woken = self.threads.iter_mut().filter(waits).take(most);
        woken
            .map(|thread| thread.wait = Some(Wait::turn(Some(0))))
            .count()
    }

    /// Wakes those threads of the chosen processes whose futex no longer holds the value that they wait on. This serves where we don't
    /// know the address: shared memory has another in each process, and the kernel does not say which futex it has cleared.
    pub(super) fn wake_changed(&mut self, is_chosen: impl Fn(i32) -> bool) {
        self.wake(usize::MAX, |thread, address, value, _| {
            is_chosen(thread.process) && thread.tracee.read_u32(address) != Ok(value)
        });
    }
}

/// Waits for the next stop of this thread, or with `None` of any thread of any node. Returns `None` if there is no such thread.
pub(super) fn next_stop(whom: Option<Tracee>) -> Option<(Tracee, Stop)> {
    ptrace::wait(whom, ptrace::Wait::Take).ok()?
}

impl Drop for Traced {
    fn drop(&mut self) {
        // The id of a thread that is gone could be reused, so only those that still exist are killed.
        self.threads.retain(|thread| procfs::exists(thread.tracee.0));
        for thread in &self.threads {
            let _ = kill(thread.tracee.pid(), Signal::SIGKILL);
        }
        while !self.threads.is_empty()
            && let Some((tracee, _)) = next_stop(None)
        {
            self.threads.retain(|thread| thread.tracee != tracee);
        }
        // Orphans become our children, if we are the first process of the namespace.
        for (pid, process) in self.processes.iter().filter(|_| std::process::id() == 1) {
            for &orphan in process.ended_children.iter().chain([pid]) {
                let _ = waitpid(Pid::from_raw(orphan), Some(WaitPidFlag::WNOHANG));
            }
        }
    }
}

impl Call<'_, '_> {
    pub(super) fn registers(&self) -> Registers {
        self.node.threads[self.at].registers
    }

    pub(super) fn file_and_status(&self, descriptor: u64) -> nix::Result<(OwnedFd, Stat)> {
        let file = self.file(descriptor)?;
        let status = fstat(&file).map_err(|_| Errno::EBADF)?;
        Ok((file, status))
    }

    /// Our copy of one of the caller's descriptors.
    pub(super) fn file(&self, descriptor: u64) -> nix::Result<OwnedFd> {
        let process = self.node.processes.get(&self.process).ok_or(Errno::ESRCH)?;
        let descriptor = i32::try_from(descriptor as u32).map_err(|_| Errno::EBADF)?;
        pidfd_getfd(&process.pidfd, descriptor, PidfdGetfdFlags::empty()).map_err(|_| Errno::EBADF)
    }

    /// Records that this call does not do what it does on Linux, as in `call.depart(Departure::faked("getsockopt(TCP_INFO)"))`.
    /// `Answer::Refused` does that by itself.
    pub(super) fn depart(&mut self, departure: Departure) {
        // The controller is our own program, and is not under test.
        if self.process == self.node.first_process
            && self.world.server.as_ref().is_some_and(|it| it.is_controller)
        {
            return;
        }
        if let Some(error) = departure.error {
            self.node.refused.insert(departure.call, (error, self.now));
        }
        if !self.world.departures.contains(&departure) {
            self.world.departures.push(departure);
        }
    }

    /// The caller has done something, so it is not polling in vain.
    pub(super) fn is_at_work(&mut self) {
        self.node.threads[self.at].idle = 0;
    }

    /// Notes that the caller has polled and found nothing, and returns the time at which it may go on. Without a delay, a loop of such
    /// calls would keep time from passing.
    pub(super) fn idles(&mut self, weight: u32) -> Time {
        let idle = &mut self.node.threads[self.at].idle;
        *idle = idle.saturating_add(weight);
        self.now + nap(*idle)
    }

    /// The end of a wait of this length. Very short ones count as polling.
    pub(super) fn after(&mut self, length: Time) -> Time {
        match length {
            ..=0 => self.idles(1),
            1..MILLISECOND => self.idles(IDLE_FREE).max(self.now + length + TIMER_SLACK),
            // Loops that poll usually sleep for exactly this long. It counts as polling but is never lengthened, because programs also
            // count such sleeps to measure time.
            MILLISECOND => {
                self.idles(IDLE_FREE / 2);
                self.now + length + TIMER_SLACK
            }
            _ => {
                self.is_at_work();
                self.now.saturating_add(length).saturating_add(TIMER_SLACK)
            }
        }
    }

    /// The end of a wait whose timeout may be none.
    pub(super) fn until(&mut self, timeout: Option<Time>) -> Option<Time> {
        if timeout.is_none() {
            self.is_at_work();
        }
        timeout.map(|length| self.after(length))
    }

    /// Reads a `timespec`, whose `unit` is 1, or a `timeval`, whose `unit` is a microsecond. `None` for the address 0.
    pub(super) fn duration(&self, address: u64, unit: Time) -> nix::Result<Option<Time>> {
        let words = (address != 0)
            .then(|| self.tracee.read_words(address))
            .transpose()?;
        words.map(|words| nanoseconds(words, unit)).transpose()
    }
}

/// Seconds and a fraction of this unit, in nanoseconds.
pub(super) fn nanoseconds([seconds, fraction]: [i64; 2], unit: Time) -> nix::Result<Time> {
    let second = crate::SECOND;
    if seconds < 0 || !(0..second / unit).contains(&fraction) {
        return Err(Errno::EINVAL);
    }
    Ok(seconds.saturating_mul(second).saturating_add(fraction * unit))
}

/// The delay for a thread with this idle count. It doubles with every second count, up to `NAP_MAX`.
fn nap(idle: u32) -> Time {
    match idle.checked_sub(IDLE_FREE + 1) {
        None => 0,
        Some(excess) => NAP_MAX.min(TIMER_SLACK << (excess / 2).min(16)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_is_refused_as_the_kernel_would_and_a_huge_one_does_not_overflow() {
        assert_eq!(nanoseconds([2, 5], MICROSECOND), Ok(2_000_005_000));
        assert_eq!(nanoseconds([i64::MAX, 5], 1), Ok(Time::MAX));
        for wrong in [[-1, 0], [0, -1], [0, 1_000_000]] {
            assert_eq!(nanoseconds(wrong, MICROSECOND), Err(Errno::EINVAL));
        }
    }

    #[test]
    fn polling_is_free_at_first_and_then_delayed_more_and_more() {
        let naps = [0, 1, 3, 5, 1_000].map(|beyond| nap(IDLE_FREE + beyond) / MICROSECOND);
        assert_eq!(naps, [0, 50, 100, 200, 4_000]);
    }
}
