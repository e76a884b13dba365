//! The calls of ptrace(2) and waitid(2) that follow threads from one system call to the next.
//!
//! `nix` has no names for real-time signals, which Go and glibc send, and would lose them.

use std::fs::File;
use std::os::unix::fs::FileExt as _;

use nix::errno::Errno;
use nix::libc::{self, c_int, c_long};

// linux/ptrace.h
const CONTINUE: c_long = 7;
const SYSCALL: c_long = 24;
const SEIZE: c_long = 0x4206;
const INTERRUPT: c_long = 0x4207;
const LISTEN: c_long = 0x4208;
const GET_SYSCALL_INFO: c_long = 0x420e;
const EVENT_STOP: c_int = 128;
const INFO_ENTRY: u8 = 1;

/// Why a traced thread needs its tracer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stop {
    /// At the entry or the exit of a system call.
    SystemCall,
    /// Its process is paused.
    Paused,
    /// It is about to get this signal; 0 if it has stopped for the tracer alone.
    Signal(c_int),
    Ended,
}

/// A system call that a thread is about to make.
pub(super) struct Entry {
    pub(super) number: u64,
    pub(super) stack_pointer: u64,
    arguments: [u64; 3],
}

/// Makes a request that touches no memory of ours.
fn request(request: c_long, thread: i32, data: c_int) -> nix::Result<()> {
    #[expect(unsafe_code, reason = "these requests take only numbers")]
    let result = unsafe {
        libc::syscall(
            libc::SYS_ptrace,
            request,
            c_long::from(thread),
            0 as c_long,
            c_long::from(data),
        )
    };
    Errno::result(result).map(drop)
}

/// Traces a thread and those that it will start, until the calling thread ends. It stops soon.
pub(super) fn seize(thread: i32) -> nix::Result<()> {
    request(
        SEIZE,
        thread,
        libc::PTRACE_O_TRACESYSGOOD | libc::PTRACE_O_TRACECLONE,
    )?;
    request(INTERRUPT, thread, 0)
}

/// Makes a thread stop as for a signal, before it runs more of its program. False if it is not traced any more.
pub(super) fn interrupt(thread: i32) -> bool {
    request(INTERRUPT, thread, 0).is_ok()
}

/// The registers of a stopped thread, if its system call has just failed with `EINTR`, and can be made again.
///
/// Tracing wakes a thread that waits: at the start, and for each signal that it ignores. The kernel restarts most calls then, but
/// not `epoll_wait`, or those on a socket with a timeout (ptrace(2), BUGS). A real stall fails none.
#[cfg(target_arch = "x86_64")]
fn interrupted_call(thread: i32) -> Option<libc::user_regs_struct> {
    let registers = nix::sys::ptrace::getregs(nix::unistd::Pid::from_raw(thread)).ok()?;
    let (call, result) = (registers.orig_rax.cast_signed(), registers.rax.cast_signed());
    // After `close` the descriptor is gone, whatever it returned.
    (call >= 0 && call != libc::SYS_close && result == -i64::from(libc::EINTR)).then_some(registers)
}

/// Has a thread at the exit of such a call stop once more, where [`restart_call`] works.
pub(super) fn prepare_restart(thread: i32) {
    #[cfg(target_arch = "x86_64")]
    let _ = interrupted_call(thread).map(|_| interrupt(thread));
    #[cfg(not(target_arch = "x86_64"))]
    let _ = thread;
}

/// Lets the kernel make such a call again, unless a handler of a signal runs. Only at a [`Stop::Signal`] does it still look at that.
fn restart_call(thread: i32) {
    #[cfg(target_arch = "x86_64")]
    if let Some(mut registers) = interrupted_call(thread) {
        /// linux/errno.h
        const ERESTARTNOHAND: i64 = 514;
        registers.rax = (-ERESTARTNOHAND).cast_unsigned();
        let _ = nix::sys::ptrace::setregs(nix::unistd::Pid::from_raw(thread), registers);
    }
    #[cfg(not(target_arch = "x86_64"))]
    let _ = thread;
}

/// Lets a thread go on as it would without a tracer. If it was killed meanwhile, the next wait says so.
pub(super) fn resume(thread: i32, stop: Stop) {
    resume_by(SYSCALL, thread, stop);
}

/// The same, but it does not stop at further system calls.
pub(super) fn release(thread: i32, stop: Stop) {
    resume_by(CONTINUE, thread, stop);
}

fn resume_by(how: c_long, thread: i32, stop: Stop) {
    let _ = match stop {
        Stop::SystemCall => request(how, thread, 0),
        Stop::Signal(signal) => {
            restart_call(thread);
            request(how, thread, signal)
        }
        Stop::Paused => request(LISTEN, thread, 0),
        Stop::Ended => Ok(()),
    };
}

/// Lets a thread go on, with a signal unless that is 0, and not stop at each further system call. False if it was killed.
pub(crate) fn resume_freely(thread: i32, signal: c_int) -> bool {
    request(CONTINUE, thread, signal).is_ok()
}

/// The call of a thread that has stopped at one; `None` at its exit.
pub(super) fn entry(thread: i32) -> nix::Result<Option<Entry>> {
    // struct ptrace_syscall_info: kind and architecture, instruction pointer, stack pointer, number, arguments
    let mut info = [0_u64; 7];
    #[expect(unsafe_code, reason = "the kernel writes at most as many bytes as it is told")]
    let result = unsafe {
        libc::syscall(
            libc::SYS_ptrace,
            GET_SYSCALL_INFO,
            c_long::from(thread),
            size_of_val(&info),
            info.as_mut_ptr(),
        )
    };
    Errno::result(result)?;
    let [kind, _, stack_pointer, number, arguments @ ..] = info;
    Ok((kind.to_ne_bytes()[0] == INFO_ENTRY).then_some(Entry {
        number,
        stack_pointer,
        arguments,
    }))
}

fn wait(which: libc::idtype_t, thread: i32, flags: c_int) -> nix::Result<Option<(i32, Stop)>> {
    #[expect(
        unsafe_code,
        reason = "a C struct that is valid when zeroed, and that the kernel fills for a child"
    )]
    let (result, thread, code, status) = unsafe {
        let mut info: libc::siginfo_t = std::mem::zeroed();
        let result = libc::waitid(which, thread.cast_unsigned(), &raw mut info, flags | libc::__WALL);
        (result, info.si_pid(), info.si_code, info.si_status())
    };
    Errno::result(result)?;
    let stop = match (status >> 8, status & 0xff) {
        _ if !matches!(code, libc::CLD_TRAPPED | libc::CLD_STOPPED) => Stop::Ended,
        (0, signal) if signal == libc::SIGTRAP | 0x80 => Stop::SystemCall,
        (0, signal) => Stop::Signal(signal),
        (EVENT_STOP, signal) if signal != libc::SIGTRAP => Stop::Paused,
        _ => Stop::Signal(0),
    };
    Ok((thread != 0).then_some((thread, stop)))
}

/// A thread that the calling one traces, and that has stopped. It is reported again until it is resumed, [held](hold) or
/// [reaped](reap): the end of a node's first process is for the code that started it.
pub(super) fn next_stop(blocks: bool) -> nix::Result<Option<(i32, Stop)>> {
    let flags = libc::WEXITED | libc::WSTOPPED | libc::WNOWAIT | libc::__WNOTHREAD;
    wait(libc::P_ALL, 0, if blocks { flags } else { flags | libc::WNOHANG })
}

/// Leaves a thread stopped.
pub(super) fn hold(thread: i32) {
    let _ = wait(libc::P_PID, thread, libc::WSTOPPED | libc::WNOHANG);
}

/// Lets a thread that has ended go. Nothing happens if it was not traced.
pub(super) fn reap(thread: i32) {
    let _ = wait(libc::P_PID, thread, libc::WEXITED | libc::WNOHANG);
}

impl Entry {
    /// How the text begins, if the call writes to standard output or standard error.
    pub(super) fn logged(&self, thread: i32) -> Option<Vec<u8>> {
        /// Enough for a time, a level, a place in the source and a few words.
        const BYTES_MAX: u64 = 160;
        let [descriptor, address, length] = self.arguments;
        if self.number.cast_signed() != libc::SYS_write || !matches!(descriptor, 1 | 2) {
            return None;
        }
        let mut bytes = vec![0; length.min(BYTES_MAX) as usize];
        let memory = File::open(format!("/proc/{thread}/mem")).ok()?;
        memory.read_exact_at(&mut bytes, address).ok().map(|()| bytes)
    }

    /// Whether it is the call by which Go's runtime sleeps.
    pub(super) fn is_nap(&self) -> bool {
        self.number.cast_signed() == libc::SYS_nanosleep
    }

    pub(super) fn name(&self) -> String {
        macro_rules! names {
            ($($constant:ident)*) => { [$((libc::$constant, stringify!($constant))),*] };
        }
        let names = names!(
            SYS_read SYS_write SYS_readv SYS_writev SYS_pread64 SYS_pwrite64 SYS_fsync SYS_fdatasync SYS_openat SYS_close SYS_connect
            SYS_accept4 SYS_sendto SYS_recvfrom SYS_sendmsg SYS_recvmsg SYS_futex SYS_epoll_pwait SYS_epoll_ctl SYS_nanosleep SYS_mmap
            SYS_getpid SYS_tgkill SYS_sched_yield SYS_setsockopt SYS_clock_nanosleep SYS_rt_sigreturn SYS_madvise SYS_fcntl
        );
        match names.iter().find(|it| it.0 == self.number.cast_signed()) {
            Some((_, name)) => name.trim_start_matches("SYS_").to_owned(),
            None => format!("system call {}", self.number),
        }
    }
}

/// The signal that ends a tracer's wait. By default it is ignored, so nobody else expects anything of it.
const WAKE: c_int = libc::SIGURG;

/// Makes the [`next_stop`] of a thread of this process fail with `EINTR`, if it is waiting. That call has no timeout.
pub(super) fn wake(tracer: i32) {
    use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};
    extern "C" fn ignore(_: c_int) {}
    static HANDLER: std::sync::Once = std::sync::Once::new();
    #[expect(
        unsafe_code,
        reason = "the handler does nothing, and the signal goes to a thread of ours"
    )]
    unsafe {
        HANDLER.call_once(|| {
            let action = SigAction::new(SigHandler::Handler(ignore), SaFlags::empty(), SigSet::empty());
            let _ = Signal::try_from(WAKE).and_then(|signal| sigaction(signal, &action));
        });
        libc::syscall(libc::SYS_tgkill, libc::getpid(), tracer, WAKE);
    }
}
