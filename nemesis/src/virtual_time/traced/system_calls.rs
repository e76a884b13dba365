//! The system calls at which a thread stops, and what becomes of them.
//!
//! An error here means that the arguments are wrong. The kernel then gets the call, and refuses it in its own way.

use nix::libc::{self, c_long};

use super::clock_page::{kind, timespec};
use super::state::{Call, RANDOM_MAX, TimerId};
use super::waits::{Answer, Awaited, Wait, error};
use crate::clock::ClockKind;
use crate::procfs;
use crate::virtual_time::{MICROSECOND, MILLISECOND, SECOND, Time};

/// The processors that a node sees, on any machine. With one, runtimes would start fewer threads, and have fewer orders.
const PROCESSORS: u8 = 0b11;
/// Polling the clock counts as so much idling, each time that the readings of its page are used up.
const CLOCK_IDLING: u32 = 8;

/// Those of libc, and those of Linux 6.7 that it lacks.
#[expect(non_upper_case_globals, reason = "named as in libc")]
mod numbers {
    pub(super) use nix::libc::*;
    pub(super) const SYS_futex_wake: c_long = 454;
    pub(super) const SYS_futex_wait: c_long = 455;
    pub(super) const SYS_futex_requeue: c_long = 456;
}

/// Defines the list of the calls that stop a thread, and [`handle`].
macro_rules! calls {
    (|$call:ident, $arguments:pat_param| $($($name:ident)|+ => $answer:expr,)*) => {
        pub(super) const HANDLED: &[c_long] = &[$($(numbers::$name),+),*];

        pub(super) fn handle($call: &mut Call<'_>, number: c_long, arguments: [u64; 6]) -> nix::Result<Answer> {
            let $arguments = arguments;
            Ok(match number {
                $($(numbers::$name)|+ => $answer,)*
                _ => Answer::Pass,
            })
        }
    };
}

calls! { |call, [a, b, c, d, e, f]|
    SYS_futex => call.futex(a, b as i32, c as u32, d, f as u32)?,
    SYS_read => call.read(a, Some(&[[b, c]]), 0)?,
    SYS_readv => call.read(a, Some(&call.pieces(b, c)?), 0)?,
    SYS_pread64 => call.read_at(a, &[[b, c]], d)?,
    SYS_preadv => call.read_at(a, &call.pieces(b, c)?, d)?,
    SYS_preadv2 => match d {
        u64::MAX if f as i32 & libc::RWF_NOWAIT != 0 => call.read(a, Some(&call.pieces(b, c)?), libc::MSG_DONTWAIT)?,
        u64::MAX => call.read(a, Some(&call.pieces(b, c)?), 0)?,
        _ => call.read_at(a, &call.pieces(b, c)?, d)?,
    },
    SYS_accept | SYS_accept4 => call.read(a, None, 0)?,
    SYS_recvfrom => call.read(a, None, d as i32)?,
    SYS_recvmsg => call.read(a, None, c as i32)?,
    SYS_write => call.write(a, &[[b, c]])?,
    SYS_writev => call.write(a, &call.pieces(b, c)?)?,
    SYS_epoll_wait => call.epoll(a, milliseconds(d), 0)?,
    SYS_epoll_pwait => call.epoll(a, milliseconds(d), e)?,
    SYS_epoll_pwait2 => call.epoll(a, call.duration(d, 1)?, e)?,
    SYS_poll => call.poll(a, b, milliseconds(c), 0)?,
    SYS_ppoll => call.poll(a, b, call.duration(c, 1)?, d)?,
    SYS_select => call.select(a, [b, c, d], (e, MICROSECOND), 0)?,
    SYS_pselect6 => {
        let [mask] = if f == 0 { [0] } else { call.tracee.read_words(f)? };
        call.select(a, [b, c, d], (e, 1), mask.cast_unsigned())?
    },

    SYS_nanosleep => call.sleep(None, a, b)?,
    SYS_clock_nanosleep => call.sleep((b as i32 & libc::TIMER_ABSTIME != 0).then(|| kind(a)), c, d)?,
    SYS_sched_yield => Answer::Wait(Wait::on(Awaited::Turn(Some(0)), Some(call.idles(1)))),
    SYS_clock_gettime => {
        call.tracee.write_words(b, &timespec(call.clocks.read(kind(a), call.now)))?;
        call.has_read_clock(0)
    },
    SYS_gettimeofday => {
        let [seconds, nanoseconds] = timespec(call.clocks.read(ClockKind::Wall, call.now));
        call.tracee.write_words(a, &[seconds, nanoseconds / MICROSECOND])?;
        call.has_read_clock(0)
    },
    SYS_time => {
        let seconds = call.clocks.read(ClockKind::Wall, call.now) / SECOND;
        call.tracee.write_words(a, &[seconds])?;
        call.has_read_clock(seconds)
    },
    SYS_alarm => call.alarm(a as u32),
    SYS_setitimer => call.set_interval_timer(a as i32, b, c)?,
    SYS_getitimer => call.get_timer((a as i32 == libc::ITIMER_REAL).then_some(TimerId::Alarm), b, MICROSECOND)?,
    SYS_timer_gettime => call.get_timer(Some(TimerId::Posix(a as u32)), b, 1)?,
    SYS_timerfd_gettime => call.get_timer(Some(TimerId::File(a as i32)), b, 1)?,
    SYS_timer_create => call.create_timer(a, b, c)?,
    SYS_timer_settime => call.set_posix_timer(a as u32, b as i32, c, d)?,
    SYS_timer_delete => call.set_posix_timer(a as u32, 0, 0, 0)?,
    SYS_timerfd_create => call.create_timer_file(a, b)?,
    SYS_timerfd_settime => call.set_timer_file(a, b as i32, c, d)?,

    SYS_pause => Answer::Wait(Wait::on(Awaited::Signal(0), call.until(None))),
    SYS_rt_sigsuspend => call.masked(Wait::on(Awaited::Signal(0), None), a)?,
    SYS_rt_sigtimedwait => {
        let ([set], timeout) = (call.tracee.read_words(a)?, call.duration(c, 1)?);
        call.node.is_signalled = true;
        Answer::Wait(Wait::on(Awaited::Signal(set.cast_unsigned()), call.until(timeout)))
    },
    SYS_kill | SYS_tkill | SYS_tgkill | SYS_pidfd_send_signal => {
        call.node.is_signalled = true;
        Answer::Pass
    },
    SYS_wait4 => call.wait_for_child(a as i32, c as i32),
    SYS_waitid => {
        let child = match a as u32 {
            libc::P_PID => Some(b as i32),
            libc::P_PIDFD => procfs::process_of_descriptor(call.process, b as i32),
            _ => None,
        };
        call.wait_for_child(child.unwrap_or(-1), d as i32)
    },
    // The end of a first thread is reported only with that of the last, so we would wait for ever.
    SYS_exit => match call.tracee.0 == call.process && call.node.threads.iter().filter(|it| it.process == call.process).count() > 1 {
        true => Answer::Wait(Wait::on(Awaited::Turn(None), None)),
        false => Answer::Pass,
    },

    SYS_getrandom => call.random(a, b)?,
    SYS_sched_getaffinity => {
        call.tracee.write_words(c, &[PROCESSORS.into()])?;
        Answer::Return(8)
    },
    SYS_getcpu => {
        [a, b].into_iter().filter(|&to| to != 0).try_for_each(|to| call.tracee.write(to, &[0; 4]))?;
        Answer::Return(0)
    },
    SYS_getrusage => {
        call.tracee.write(b, &[0; size_of::<libc::rusage>()])?;
        Answer::Return(0)
    },
    SYS_times => {
        call.tracee.write_words(a, &[0; 4])?;
        Answer::Return(call.clocks.read(ClockKind::Monotonic, call.now) / (10 * MILLISECOND))
    },
    // Nothing cuts the power.
    SYS_fsync | SYS_fdatasync | SYS_sched_setaffinity => Answer::Return(0),
    // Our copy of such a descriptor would show our own signals.
    SYS_signalfd | SYS_signalfd4 => Answer::Unknown("signalfd"),
    // Through these the kernel would act on its own. Programs do without them, as on older kernels.
    SYS_io_uring_setup | SYS_rseq | SYS_futex_waitv | SYS_futex_wake | SYS_futex_wait | SYS_futex_requeue => error(libc::ENOSYS),
}

/// A timeout of `poll`.
fn milliseconds(argument: u64) -> Option<Time> {
    let timeout = argument as i32;
    (timeout >= 0).then(|| Time::from(timeout) * MILLISECOND)
}

impl Call<'_> {
    fn random(&mut self, address: u64, length: u64) -> nix::Result<Answer> {
        let bytes = self.node.random_bytes(length.min(RANDOM_MAX) as usize);
        self.tracee.write(address, &bytes)?;
        Ok(Answer::Return(bytes.len() as i64))
    }

    /// The wait, with the mask of signals at this address unless that is 0.
    pub(super) fn masked(&mut self, mut wait: Wait, mask: u64) -> nix::Result<Answer> {
        if mask != 0 {
            wait.mask = Some(self.tracee.read_words::<1>(mask)?[0].cast_unsigned());
            self.node.is_signalled = true;
        }
        Ok(Answer::Wait(wait))
    }

    fn has_read_clock(&mut self, result: i64) -> Answer {
        if let Some(process) = self.node.processes.get_mut(&self.process) {
            process.clock_set = None;
        }
        match self.idles(CLOCK_IDLING) {
            until if until > self.now => Answer::Wait(Wait::on(Awaited::Turn(Some(result)), Some(until))),
            _ => Answer::Return(result),
        }
    }

    /// The timeout at this address, which is a time on a clock if there is one.
    fn timeout(&self, address: u64, clock: Option<ClockKind>) -> nix::Result<Option<Time>> {
        let start = clock.map_or(0, |clock| self.clocks.read(clock, self.now));
        Ok(self.duration(address, 1)?.map(|time| time - start))
    }

    fn sleep(&mut self, clock: Option<ClockKind>, time: u64, left: u64) -> nix::Result<Answer> {
        let length = self.timeout(time, clock)?.ok_or(nix::errno::Errno::EFAULT)?;
        let left = if clock.is_some() { 0 } else { left };
        Ok(Answer::Wait(Wait::on(
            Awaited::Sleep(left),
            Some(self.after(length)),
        )))
    }

    fn futex(
        &mut self,
        address: u64,
        operation: i32,
        value: u32,
        time: u64,
        bits: u32,
    ) -> nix::Result<Answer> {
        let (process, is_private) = (self.process, operation & libc::FUTEX_PRIVATE_FLAG != 0);
        let mut wake = |most: usize, wanted: u32| {
            let woken = self.node.wake(most, |thread, awaited, _, bits| {
                awaited == address && bits & wanted != 0 && thread.process == process
            });
            if !is_private {
                self.node.wake_changed(|other| other != process);
            }
            Ok(Answer::Return(woken as i64))
        };
        let (clock, bits) = match operation & !(libc::FUTEX_PRIVATE_FLAG | libc::FUTEX_CLOCK_REALTIME) {
            libc::FUTEX_WAKE => return wake(value as usize, u32::MAX),
            libc::FUTEX_WAKE_BITSET => return wake(value as usize, bits),
            // A waiter must expect to be woken for nothing.
            libc::FUTEX_REQUEUE | libc::FUTEX_CMP_REQUEUE => return wake(usize::MAX, u32::MAX),
            libc::FUTEX_WAIT => (None, u32::MAX),
            libc::FUTEX_WAIT_BITSET if operation & libc::FUTEX_CLOCK_REALTIME != 0 => {
                (Some(ClockKind::Wall), bits)
            }
            libc::FUTEX_WAIT_BITSET => (Some(ClockKind::Monotonic), bits),
            // glibc tries this to see whether the kernel has such futexes.
            libc::FUTEX_UNLOCK_PI => return Ok(Answer::Pass),
            libc::FUTEX_WAKE_OP => return Ok(Answer::Unknown("futex with FUTEX_WAKE_OP")),
            ..=libc::FUTEX_LOCK_PI2 => return Ok(Answer::Unknown("futex with priority inheritance")),
            // As a kernel does that is older than this operation or flag.
            _ => return Ok(error(libc::ENOSYS)),
        };
        if self.tracee.read_u32(address)? != value {
            return Ok(error(libc::EAGAIN));
        }
        let timeout = self.timeout(time, clock)?;
        Ok(Answer::Wait(Wait::on(
            Awaited::Futex { address, value, bits },
            self.until(timeout),
        )))
    }

    fn wait_for_child(&mut self, child: i32, options: i32) -> Answer {
        Answer::Wait(match options & libc::WNOHANG {
            0 => Wait::on(Awaited::Child(child), self.until(None)),
            _ => Wait::on(Awaited::Turn(None), Some(self.idles(1))),
        })
    }
}
