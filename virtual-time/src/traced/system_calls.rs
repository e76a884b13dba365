//! The system calls at which a thread stops, and what becomes of them.
//!
//! An error here means that the arguments are wrong. The kernel then gets the call, and refuses it in its own way.

use nix::errno::Errno;
use nix::libc::{self, c_long};
use partita_kernel::clock::ClockKind;
use partita_kernel::procfs;
use partita_kernel::ptrace::Registers;

use super::clock_page::{kind, timespec};
use super::messages::Message;
use super::socket_options::{SIOCATMARK, SIOCINQ, SIOCOUTQ, SIOCOUTQNSD};
use super::state::{Call, RANDOM_MAX, TimerId};
use super::waits::{After, Answer, Awaited, FileTimes, Wait, error};
use crate::{MICROSECOND, MILLISECOND, SECOND, Time};

/// The mask of the processors that a node sees, on any machine. With only one, runtimes would start fewer threads, and fewer
/// orders of threads would be tested.
const PROCESSORS: u8 = 0b11;
/// A thread's idle count grows by this much each time that it has used up the readings of its clock page.
const CLOCK_IDLING: u32 = 8;

/// The calls that stop a thread only if the argument at the given position has one of the given values.
pub(super) const ONLY_WITH: &[(c_long, usize, &[i32])] = &[
    (
        libc::SYS_fcntl,
        1,
        &[libc::F_SETLKW, libc::F_OFD_SETLKW, libc::F_SETPIPE_SZ],
    ),
    (libc::SYS_ioctl, 1, &[SIOCINQ, SIOCOUTQ, SIOCOUTQNSD, SIOCATMARK]),
];

/// The numbers of system calls: those in libc, and three of Linux 6.7 that it lacks.
#[expect(non_upper_case_globals, reason = "named as in libc")]
mod numbers {
    pub(super) use nix::libc::*;
    pub(super) const SYS_futex_wake: c_long = 454;
    pub(super) const SYS_futex_wait: c_long = 455;
    pub(super) const SYS_futex_requeue: c_long = 456;
}

/// Defines a list of calls that stop a thread, and the function that handles them. Each call names its arguments, up to the last that it needs.
macro_rules! calls {
    ($list:ident, $handle:ident, $otherwise:expr, |$call:ident| $($($name:ident)|+ ($($argument:pat_param),*) => $answer:expr,)*) => {
        pub(super) const $list: &[c_long] = &[$($(numbers::$name),+),*];

        fn $handle($call: &mut Call<'_, '_>, number: c_long, arguments: [u64; 6]) -> nix::Result<Answer> {
            Ok(match (number, arguments) {
                $(($(numbers::$name)|+, [$($argument,)* ..]) => $answer,)*
                _ => $otherwise($call, number, arguments)?,
            })
        }
    };
}

pub(super) fn handle(call: &mut Call<'_, '_>, number: c_long, arguments: [u64; 6]) -> nix::Result<Answer> {
    call.with_progress(|call| handle_for_any(call, number, arguments))
}

calls! { OF_ALL_NODES, handle_for_any, handle_for_server, |call|
    SYS_futex(address, operation, value, timeout, _, bits) => call.futex(address, operation as i32, value as u32, timeout, bits as u32)?,
    SYS_read(file, buffer, length) => call.read(file, &Message::plain(vec![[buffer, length]]))?,
    SYS_readv(file, pieces, count) => call.read(file, &Message::plain(call.pieces(pieces, count)?))?,
    SYS_pread64(file, buffer, length, offset) => call.read_at(file, &[[buffer, length]], offset)?,
    SYS_preadv(file, pieces, count, offset) => call.read_at(file, &call.pieces(pieces, count)?, offset)?,
    SYS_preadv2(file, pieces, count, offset, _, flags) => {
        let pieces = call.pieces(pieces, count)?;
        // The offset -1 stands for the file's position, which makes this an ordinary read.
        match offset {
            u64::MAX => call.read(file, &Message::with_file_flags(pieces, flags))?,
            _ => call.read_at(file, &pieces, offset)?,
        }
    },
    SYS_accept(socket, address, length) => call.accept(socket, address, length, 0)?,
    SYS_accept4(socket, address, length, flags) => call.accept(socket, address, length, flags as i32)?,
    SYS_recvfrom(socket, buffer, length, flags, name, size) => call.read(socket, &Message::with_name([buffer, length], flags, [name, size]))?,
    SYS_recvmsg(socket, header, flags) => call.read(socket, &call.message(header, flags)?)?,
    SYS_write(file, buffer, length) => call.write(file, &Message::plain(vec![[buffer, length]]))?,
    SYS_writev(file, pieces, count) => call.write(file, &Message::plain(call.pieces(pieces, count)?))?,
    SYS_close(file) => call.close(file as u32..=file as u32),
    SYS_dup2 | SYS_dup3(_, file) => call.close(file as u32..=file as u32),
    SYS_close_range(first, last, flags) => match flags as u32 & libc::CLOSE_RANGE_CLOEXEC {
        0 => call.close(first as u32..=last as u32),
        _ => Answer::Pass,
    },
    SYS_flock(_, operation) => call.lock_file(operation as i32),
    SYS_fcntl(_, command) => {
        // A pipe may get larger.
        call.node.file_changes.count += 1;
        call.lock_range(command as i32)
    },
    SYS_semop(_, operations, count) => call.change_semaphores(operations, count, None)?,
    SYS_semtimedop(_, operations, count, timeout) => call.change_semaphores(operations, count, call.duration(timeout, 1)?)?,
    SYS_epoll_wait(epoll, _, _, timeout) => call.epoll(epoll, milliseconds(timeout), 0)?,
    SYS_epoll_pwait(epoll, _, _, timeout, mask) => call.epoll(epoll, milliseconds(timeout), mask)?,
    SYS_epoll_pwait2(epoll, _, _, timeout, mask) => call.epoll(epoll, call.duration(timeout, 1)?, mask)?,
    SYS_poll(files, count, timeout) => call.poll(files, count, milliseconds(timeout), 0)?,
    SYS_ppoll(files, count, timeout, mask) => call.poll(files, count, call.duration(timeout, 1)?, mask)?,
    SYS_select(count, readable, writable, urgent, timeout) => call.select(count, [readable, writable, urgent], (timeout, MICROSECOND), 0)?,
    SYS_pselect6(count, readable, writable, urgent, timeout, mask_and_size) => {
        let [mask] = if mask_and_size == 0 { [0] } else { call.tracee.read_words(mask_and_size)? };
        call.select(count, [readable, writable, urgent], (timeout, 1), mask.cast_unsigned())?
    },

    SYS_nanosleep(length, left) => call.sleep(None, length, left)?,
    SYS_clock_nanosleep(clock, flags, time, left) => call.sleep((flags as i32 & libc::TIMER_ABSTIME != 0).then(|| kind(clock)), time, left)?,
    SYS_sched_yield() => Answer::Wait(Wait::on(Awaited::Turn(Some(0)), Some(call.idles(1)))),
    SYS_clock_gettime(clock, result) => {
        call.tracee.write_words(result, &timespec(call.world.clocks.read(kind(clock), call.now)))?;
        call.has_read_clock(0)
    },
    SYS_gettimeofday(result) => {
        let [seconds, nanoseconds] = timespec(call.world.clocks.read(ClockKind::Wall, call.now));
        call.tracee.write_words(result, &[seconds, nanoseconds / MICROSECOND])?;
        call.has_read_clock(0)
    },
    SYS_time(result) => {
        let seconds = call.world.clocks.read(ClockKind::Wall, call.now) / SECOND;
        call.tracee.write_words(result, &[seconds])?;
        call.has_read_clock(seconds)
    },
    SYS_alarm(seconds) => call.alarm(seconds as u32),
    SYS_setitimer(which, new, old) => call.set_interval_timer(which as i32, new, old)?,
    SYS_getitimer(which, result) => call.get_timer((which as i32 == libc::ITIMER_REAL).then_some(TimerId::Alarm), result, MICROSECOND)?,
    SYS_timer_gettime(timer, result) => call.get_timer(Some(TimerId::Posix(timer as u32)), result, 1)?,
    SYS_timerfd_gettime(file, result) => call.get_timer_file(file, result)?,
    SYS_timer_create(clock, event, result) => call.create_timer(clock, event, result)?,
    SYS_timer_settime(timer, flags, new, old) => call.set_posix_timer(timer as u32, flags as i32, new, old)?,
    SYS_timer_delete(timer) => call.delete_timer(timer as u32),
    SYS_timer_getoverrun(timer) => call.overruns(timer as u32),
    SYS_timerfd_settime(file, flags, new, old) => call.set_timer_file(file, flags as i32, new, old)?,

    SYS_pause() => Answer::Wait(Wait::on(Awaited::Signal(0), call.until(None))),
    SYS_rt_sigsuspend(mask) => call.masked(Wait::on(Awaited::Signal(0), None), mask)?,
    SYS_rt_sigtimedwait(set, _, timeout) => {
        let ([set], timeout) = (call.tracee.read_words(set)?, call.duration(timeout, 1)?);
        call.node.threads[call.at].is_signalled = true;
        Answer::Wait(Wait::on(Awaited::Signal(set.cast_unsigned()), call.until(timeout)))
    },
    SYS_kill(process, signal) => call.send_signal(signal as i32, |it| process as i32 <= 0 || it.process == process as i32),
    SYS_tkill(thread, signal) => call.send_signal(signal as i32, |it| it.tracee.0 == thread as i32),
    SYS_tgkill(_, thread, signal) => call.send_signal(signal as i32, |it| it.tracee.0 == thread as i32),
    SYS_pidfd_send_signal(_, signal) => call.send_signal(signal as i32, |_| true),
    SYS_wait4(child, _, options) => call.wait_for_child(child as i32, options as i32),
    SYS_waitid(kind_of_id, id, _, options) => {
        let child = match kind_of_id as u32 {
            libc::P_PID => Some(id as i32),
            libc::P_PIDFD => procfs::process_of_descriptor(call.process, id as i32),
            _ => None,
        };
        call.wait_for_child(child.unwrap_or(-1), options as i32)
    },
    // The kernel reports the end of a process's first thread only after all others have ended, so we would wait for it for ever. While
    // there are others, it stays stopped instead.
    SYS_exit() => match call.tracee.0 == call.process && call.node.threads.iter().filter(|it| it.process == call.process).count() > 1 {
        true => Answer::Wait(Wait::on(Awaited::Turn(None), None)),
        false => Answer::Pass,
    },

    SYS_getrandom(buffer, length) => call.random(buffer, length)?,
    SYS_sched_getaffinity(_, _, mask) => {
        call.tracee.write_words(mask, &[PROCESSORS.into()])?;
        Answer::Return(8)
    },
    SYS_getcpu(processor, numa_node) => {
        [processor, numa_node].into_iter().filter(|&to| to != 0).try_for_each(|to| call.tracee.write(to, &[0; 4]))?;
        Answer::Return(0)
    },
    SYS_getrusage(_, result) => {
        call.tracee.write(result, &[0; size_of::<libc::rusage>()])?;
        Answer::Return(0)
    },
    SYS_times(result) => {
        call.tracee.write_words(result, &[0; 4])?;
        Answer::Return(call.world.clocks.read(ClockKind::Monotonic, call.now) / (10 * MILLISECOND))
    },
    SYS_fsync | SYS_fdatasync(file) => call.sync(file)?,
    // A node stays on the processor that we have bound it to.
    SYS_sched_setaffinity() => Answer::Return(0),
    SYS_signalfd(file, mask) => call.signal_file(file, mask, 0)?,
    SYS_signalfd4(file, mask, _, flags) => call.signal_file(file, mask, flags as i32)?,
    // With these, the kernel would wait or write for the program at moments that we don't control. They fail as on older kernels, and
    // programs do without them.
    SYS_io_uring_setup() => Answer::Refused("io_uring_setup", Errno::ENOSYS),
    SYS_futex_waitv | SYS_futex_wake | SYS_futex_wait | SYS_futex_requeue() => Answer::Refused("a call of futex2", Errno::ENOSYS),
    SYS_rseq() => error(libc::ENOSYS),
}

calls! { OF_SERVERS, handle_for_server, |_, _, _| nix::Result::Ok(Answer::Pass), |call|
    SYS_socket(domain, kind, protocol) => call.socket(domain as i32, kind as i32, protocol as i32),
    SYS_bind(socket, name, size) => call.bind(socket, [name, size])?,
    SYS_listen(socket, backlog) => call.listen(socket, backlog as u32)?,
    SYS_connect(socket, name, size) => call.connect(socket, [name, size])?,
    SYS_getsockname(socket, result, length) => call.socket_address(socket, result, length, true)?,
    SYS_getpeername(socket, result, length) => call.socket_address(socket, result, length, false)?,
    SYS_setsockopt(socket, level, name, value, length) => call.set_option(socket, (level as i32, name as i32), value, length as u32)?,
    SYS_getsockopt(socket, level, name, result, length) => call.get_option(socket, (level as i32, name as i32), result, length)?,
    SYS_shutdown(socket, how) => call.shut_down(socket, how as i32)?,
    SYS_ioctl(socket, request, result) => call.control_socket(socket, request as i32, result)?,
    SYS_epoll_ctl(epoll, operation, file, event) => call.control_epoll(epoll, operation as i32, file, event)?,
    SYS_sendto(socket, buffer, length, flags, name, size) => call.write(socket, &Message::with_name([buffer, length], flags, [name, size]))?,
    SYS_sendmsg(socket, header, flags) => call.write(socket, &call.message(header, flags)?)?,
    SYS_sendmmsg(socket, headers, count, flags) => call.send_many(socket, [headers, count], flags)?,
    SYS_recvmmsg(socket, headers, count, flags, timeout) => call.receive_many(socket, [headers, count], flags, timeout)?,
    SYS_pwritev2(file, pieces, count, offset, _, flags) => match offset {
        u64::MAX => call.write(file, &Message::with_file_flags(call.pieces(pieces, count)?, flags))?,
        _ => Answer::Pass,
    },
    SYS_sendfile(to, from, offset, count) => call.send_file(to, from, offset, count)?,
    SYS_splice(from, from_offset, to, to_offset, length, flags) => call.splice([from, from_offset], [to, to_offset], length, flags as u32)?,
    SYS_tee(from, to, length, flags) => call.splice([from, 0], [to, 0], length, flags as u32)?,
    SYS_vmsplice() => {
        call.node.file_changes.count += 1;
        Answer::Pass
    },
    SYS_open(path, flags) => call.open_path(libc::AT_FDCWD as u64, path, flags as i32)?,
    SYS_openat(folder, path, flags) => call.open_path(folder, path, flags as i32)?,

    SYS_stat | SYS_lstat | SYS_fstat(_, result) => Answer::Then(None, After::FileStatus(result, FileTimes::STAT)),
    SYS_newfstatat(_, _, result) => Answer::Then(None, After::FileStatus(result, FileTimes::STAT)),
    SYS_statx(_, _, _, _, result) => Answer::Then(None, After::FileStatus(result, FileTimes::STATX)),
    SYS_statfs | SYS_fstatfs(_, result) => Answer::Then(None, After::FileSystemStatus(result)),
    SYS_sysinfo(result) => call.system_information(result)?,
    SYS_sync | SYS_syncfs() => {
        call.world.disk().inspect(|disk| disk.sync_everything());
        Answer::Return(0)
    },
    // Asynchronous I/O would end at moments that we don't control.
    SYS_io_setup() => Answer::Refused("io_setup", Errno::ENOSYS),
}

/// A timeout of `poll`.
fn milliseconds(argument: u64) -> Option<Time> {
    let timeout = argument as i32;
    (timeout >= 0).then(|| Time::from(timeout) * MILLISECOND)
}

impl Call<'_, '_> {
    /// Completes a call that the kernel has carried out with this result, and gives the thread its own arguments back.
    pub(super) fn finish(&mut self, after: After, result: i64) {
        let descriptor = result.cast_unsigned();
        let unchanged = |done: nix::Result<()>| done.map(|()| result);
        match after {
            After::Close => self.node.file_changes.may_have_closed = true,
            After::Connect => self.has_tried_to_connect(),
            // It may have unlocked.
            After::Lock if result == 0 => self.node.hasten_retries(),
            _ => {}
        }
        let finished = match after {
            After::Lock | After::Connect | After::Transfer(_) if result == -i64::from(libc::EAGAIN) => {
                return self.set_back(result);
            }
            After::Transfer(wanted) if (1..wanted as i64).contains(&result) => return self.set_back(result),
            _ if result < 0 => Ok(result),
            After::Nothing | After::Close | After::Lock | After::Connect | After::Transfer(_) => Ok(result),
            After::Socket(protocol) => unchanged(self.has_made_socket(descriptor, protocol)),
            After::Accept(listener, address, length) => {
                unchanged(self.has_accepted(listener, descriptor, address, length))
            }
            After::FileStatus(address, times) => unchanged(self.settle_file_times(address, times)),
            After::FileSystemStatus(address) => unchanged(self.settle_free_space(address)),
            After::SignalFile(mask) => unchanged(self.has_made_signal_file(descriptor, mask)),
            After::Signal(address) => self.has_read_signal(address),
        };
        self.end_progress();
        let _ = self.tracee.set_registers(Registers {
            rax: finished.unwrap_or_else(|errno| -(errno as i64)).cast_unsigned(),
            ..self.registers()
        });
    }

    fn send_signal(&mut self, signal: i32, is_meant: impl Fn(&super::state::Thread) -> bool) -> Answer {
        self.node.expect_signals(is_meant);
        if signal != libc::SIGKILL {
            return Answer::Pass;
        }
        // The sender stops until its victims are gone, so that it gets SIGCHLD at the same place in each run.
        self.node.may_have_killed = true;
        Answer::Then(None, After::Nothing)
    }

    fn random(&mut self, address: u64, length: u64) -> nix::Result<Answer> {
        let bytes = self.node.random_bytes(length.min(RANDOM_MAX) as usize);
        self.tracee.write(address, &bytes)?;
        Ok(Answer::Return(bytes.len() as i64))
    }

    /// Begins a wait during which the signals in the mask at this address are blocked. The address 0 leaves the thread's own mask.
    pub(super) fn masked(&mut self, mut wait: Wait, mask: u64) -> nix::Result<Answer> {
        if mask != 0 {
            wait.mask = Some(self.tracee.read_words::<1>(mask)?[0].cast_unsigned());
            self.node.threads[self.at].is_signalled = true;
        }
        Ok(Answer::Wait(wait))
    }

    fn has_read_clock(&mut self, result: i64) -> Answer {
        // Then each reading stops, so this one is no sign of polling.
        if self.node.catch.is_some() {
            return Answer::Return(result);
        }
        if let Some(process) = self.node.processes.get_mut(&self.process) {
            process.clock_set = None;
        }
        match self.idles(CLOCK_IDLING) {
            until if until > self.now => Answer::Wait(Wait::on(Awaited::Turn(Some(result)), Some(until))),
            _ => Answer::Return(result),
        }
    }

    /// How long the timeout at this address lasts. With a clock, the address holds a moment on that clock, and otherwise a length.
    fn timeout(&self, address: u64, clock: Option<ClockKind>) -> nix::Result<Option<Time>> {
        let start = clock.map_or(0, |clock| self.world.clocks.read(clock, self.now));
        Ok(self.duration(address, 1)?.map(|time| time - start))
    }

    fn sleep(&mut self, clock: Option<ClockKind>, time: u64, left: u64) -> nix::Result<Answer> {
        let length = self.timeout(time, clock)?.ok_or(Errno::EFAULT)?;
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
            // Waking all waiters instead of moving some is allowed, because a waiter must expect to be woken without a reason.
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
            // An unknown operation or flag fails as on a kernel that does not have it yet.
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
