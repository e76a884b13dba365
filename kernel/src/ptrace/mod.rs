//! Stops and resumes the threads of another process, as a debugger does (ptrace(2)).
//!
//! The kernel ties a tracee to the *thread* that traces it, and takes requests only from that. When it ends, its tracees continue.
//!
//! Signals are plain numbers here. `nix` has no names for real-time signals, which Go and glibc send, and would lose them.

mod memory;
#[cfg(target_arch = "x86_64")]
mod registers;
#[cfg(all(test, target_arch = "x86_64"))]
mod tests;

use nix::errno::Errno;
use nix::libc::{self, c_int, c_long};
use nix::sys::ptrace;
pub use nix::sys::ptrace::Options;
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};
use nix::unistd::Pid;

#[cfg(target_arch = "x86_64")]
pub use self::registers::{NO_SYSTEM_CALL, Registers, arguments};

// These are from linux/ptrace.h, since glibc and musl don't both have them.
const LISTEN: c_long = 0x4208;
const GET_SYSCALL_INFO: c_long = 0x420e;
const EVENT_STOP: c_int = 128;
const INFO_ENTRY: u8 = 1;

/// A thread, by its id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tracee(pub i32);

/// Why a tracee needs its tracer. Its [`Options`] say which of these it reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Stop {
    /// The tracee was [interrupted](Tracee::interrupt), has just started, or was paused and is continued.
    Interrupted,
    /// Its process is paused by a signal such as SIGSTOP. The manual calls this a group-stop.
    Paused,
    /// The tracee is about to get this signal.
    Signal(c_int),
    /// The tracee is at the entry or the exit of a system call.
    SystemCall,
    /// The tracee is about to make a system call that its seccomp filter traps.
    Filtered,
    /// The tracee has [started](Tracee::started) a thread or a process.
    Cloned,
    /// The tracee has started a process, and will wait until that starts a program or ends.
    Vforked,
    /// The tracee has started a program.
    Executed,
    /// The tracee has ended, with this status as wait(2) encodes it.
    Ended(c_int),
}

impl Stop {
    /// Decodes the `si_code` and `si_status` of waitid(2).
    fn of(code: c_int, status: c_int) -> Stop {
        const CORE_DUMPED: c_int = 0x80;
        /// What `PTRACE_O_TRACESYSGOOD` reports in place of SIGTRAP.
        const SYSTEM_CALL_TRAP: c_int = libc::SIGTRAP | 0x80;
        let (event, signal) = (status >> 8, status & 0xff);
        match (code, event) {
            (libc::CLD_EXITED, _) => Stop::Ended(status << 8),
            (libc::CLD_KILLED, _) => Stop::Ended(status),
            (libc::CLD_DUMPED, _) => Stop::Ended(status | CORE_DUMPED),
            (_, 0) if signal == SYSTEM_CALL_TRAP => Stop::SystemCall,
            (_, 0) => Stop::Signal(signal),
            (_, EVENT_STOP) if signal != libc::SIGTRAP => Stop::Paused,
            (_, libc::PTRACE_EVENT_SECCOMP) => Stop::Filtered,
            (_, libc::PTRACE_EVENT_CLONE | libc::PTRACE_EVENT_FORK) => Stop::Cloned,
            (_, libc::PTRACE_EVENT_VFORK) => Stop::Vforked,
            (_, libc::PTRACE_EVENT_EXEC) => Stop::Executed,
            _ => Stop::Interrupted,
        }
    }
}

/// How far a stopped thread runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resume {
    /// Until something other than a system call stops it, or its filter does.
    Freely,
    /// At most until it makes a system call or comes out of one.
    ToSystemCall,
    /// For one instruction. It then stops with SIGTRAP.
    OneStep,
    /// Not at all while its process is [paused](Stop::Paused). It stops again when that is continued.
    StillPaused,
}

/// How to [`wait`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// Blocks until there is a stop, which is reported only this once. A thread that has ended is reaped.
    Take,
    /// Like `Take`, but fails with `EINTR` after a [`wake`].
    TakeOrWake,
    /// Blocks until there is a stop, or fails with `EINTR` after a [`wake`]. The stop is reported again until the thread is resumed,
    /// [held](Tracee::hold) or [reaped](Tracee::reap), so the code that started a process can still see its end.
    Peek,
    /// Like `Peek`, but returns at once.
    Poll,
}

/// The next stop of this thread, or with `None` of any that the calling thread traces. Fails with `ECHILD` if there is no such thread.
pub fn wait(whom: Option<Tracee>, how: Wait) -> nix::Result<Option<(Tracee, Stop)>> {
    // A tracee's stops are reported without `WSTOPPED`, which would add those of children that nobody traces.
    let flags = match how {
        Wait::Take | Wait::TakeOrWake => libc::WEXITED,
        Wait::Peek => libc::WEXITED | libc::WNOWAIT,
        Wait::Poll => libc::WEXITED | libc::WNOWAIT | libc::WNOHANG,
    };
    loop {
        match waitid(whom, flags) {
            Err(Errno::EINTR) if how == Wait::Take => {}
            waited => return waited,
        }
    }
}

fn waitid(whom: Option<Tracee>, flags: c_int) -> nix::Result<Option<(Tracee, Stop)>> {
    let (kind, id, among) = match whom {
        Some(Tracee(thread)) => (libc::P_PID, thread.cast_unsigned(), libc::__WALL),
        // These flags select our tracees, and leave ordinary children to those who started them (wait(2)).
        None => (libc::P_ALL, 0, libc::__WCLONE | libc::__WNOTHREAD),
    };
    #[expect(
        unsafe_code,
        reason = "a C struct that is valid when zeroed, and that the kernel fills for a child"
    )]
    let (result, thread, code, status) = unsafe {
        let mut info: libc::siginfo_t = std::mem::zeroed();
        let result = libc::waitid(kind, id, &raw mut info, flags | among);
        (result, info.si_pid(), info.si_code, info.si_status())
    };
    Errno::result(result)?;
    Ok((thread != 0).then(|| (Tracee(thread), Stop::of(code, status))))
}

/// Ends the [`Wait::Peek`] or [`Wait::TakeOrWake`] of a thread of this process, if it is in one. The kernel's wait has no timeout.
pub fn wake(tracer: i32) {
    /// By default it is ignored, so nobody else expects anything of it.
    const WAKE: Signal = Signal::SIGURG;
    extern "C" fn ignore(_: c_int) {}
    static HANDLER: std::sync::Once = std::sync::Once::new();
    #[expect(
        unsafe_code,
        reason = "the handler does nothing, and the signal goes to a thread of ours"
    )]
    unsafe {
        HANDLER.call_once(|| {
            let action = SigAction::new(SigHandler::Handler(ignore), SaFlags::empty(), SigSet::empty());
            let _ = sigaction(WAKE, &action);
        });
        libc::syscall(libc::SYS_tgkill, libc::getpid(), tracer, WAKE as c_int);
    }
}

/// A system call that a thread is about to make.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    /// The number of the call.
    pub number: u64,
    /// The thread's stack pointer.
    pub stack_pointer: u64,
    /// The arguments of the call.
    pub arguments: [u64; 6],
}

/// A request fails with `ESRCH` if the thread was killed meanwhile. The next wait then reports its end.
impl Tracee {
    /// Its id, for `nix`.
    pub fn pid(self) -> Pid {
        Pid::from_raw(self.0)
    }

    /// Makes the calling thread its tracer. It keeps running.
    pub fn seize(self, options: Options) -> nix::Result<()> {
        ptrace::seize(self.pid(), options)
    }

    /// Replaces the options of a stopped thread.
    pub fn set_options(self, options: Options) -> nix::Result<()> {
        ptrace::setoptions(self.pid(), options)
    }

    /// Makes a seized thread stop before it runs more of its program. A stop of any other kind uses this up, and so does exec.
    pub fn interrupt(self) -> nix::Result<()> {
        ptrace::interrupt(self.pid())
    }

    /// Makes a thread that was not seized stop at a SIGSTOP, which its tracer must not pass on. Any thread may call this.
    pub fn send_stop(self) {
        self.send_signal(libc::SIGSTOP);
    }

    /// Sends a signal that no other thread of its process can take.
    pub fn send_signal(self, signal: c_int) {
        #[expect(unsafe_code, reason = "the call takes only numbers")]
        unsafe {
            libc::syscall(libc::SYS_tkill, self.0, signal);
        }
    }

    /// Lets a stopped thread go on without a tracer.
    pub fn detach(self) -> nix::Result<()> {
        ptrace::detach(self.pid(), None)
    }

    /// Lets a stopped thread run. At a [`Stop::Signal`] it gets `signal`, unless that is 0.
    pub fn resume(self, how: Resume, signal: c_int) -> nix::Result<()> {
        let request = match how {
            Resume::Freely => c_long::from(libc::PTRACE_CONT),
            Resume::ToSystemCall => c_long::from(libc::PTRACE_SYSCALL),
            Resume::OneStep => c_long::from(libc::PTRACE_SINGLESTEP),
            Resume::StillPaused => LISTEN,
        };
        let (thread, signal) = (c_long::from(self.0), c_long::from(signal));
        #[expect(unsafe_code, reason = "these requests take only numbers")]
        let result = unsafe { libc::syscall(libc::SYS_ptrace, request, thread, 0 as c_long, signal) };
        Errno::result(result).map(drop)
    }

    /// Resumes a seized thread so that it notices nothing of its stop: it gets its signal, a paused process stays paused, and a
    /// system call that only tracing has interrupted is made again.
    pub fn resume_unnoticed(self, stop: Stop, how: Resume) -> nix::Result<()> {
        let signal = match stop {
            Stop::Ended(_) => return Ok(()),
            Stop::Paused => return self.resume(Resume::StillPaused, 0),
            Stop::SystemCall => return self.resume(how, 0),
            Stop::Signal(signal) => signal,
            _ => 0,
        };
        #[cfg(target_arch = "x86_64")]
        self.restart_failed_call();
        self.resume(how, signal)
    }

    /// For a thread at the exit of a system call. If tracing may have failed the call, the thread will stop once more, at a place
    /// where [`resume_unnoticed`](Self::resume_unnoticed) can restart it. This does nothing except on x86-64.
    pub fn prepare_restart(self) {
        #[cfg(target_arch = "x86_64")]
        if self.failed_call().is_some() {
            let _ = self.interrupt();
        }
    }

    /// Like [`detach`](Self::detach), at a [`Stop::Interrupted`]. A system call that only tracing has interrupted is made again.
    pub fn detach_unnoticed(self) -> nix::Result<()> {
        #[cfg(target_arch = "x86_64")]
        self.restart_failed_call();
        self.detach()
    }

    /// The address of the `int3` that its SIGTRAP comes from, if it comes from one. Only x86-64 has that instruction.
    pub fn breakpoint(self) -> Option<u64> {
        #[cfg(target_arch = "x86_64")]
        if ptrace::getsiginfo(self.pid())
            .is_ok_and(|info| (info.si_signo, info.si_code) == (libc::SIGTRAP, libc::SI_KERNEL))
        {
            return self.registers().ok().map(|it| it.rip - 1);
        }
        None
    }

    /// Makes it go on with the instruction in whose place its [`breakpoint`](Self::breakpoint) was.
    pub fn step_back(self) {
        #[cfg(target_arch = "x86_64")]
        if let Ok(it) = self.registers() {
            let _ = self.set_registers(Registers {
                rip: it.rip - 1,
                ..it
            });
        }
    }

    /// Leaves it stopped, and keeps a wait from reporting this stop again.
    pub fn hold(self) {
        let _ = waitid(Some(self), libc::WSTOPPED | libc::WNOHANG);
    }

    /// Collects a thread that has ended. Nothing happens if it is neither our tracee nor our child.
    pub fn reap(self) {
        let _ = waitid(Some(self), libc::WEXITED | libc::WNOHANG);
    }

    /// The thread that it has just started, at a [`Stop::Cloned`] or [`Stop::Vforked`].
    pub fn started(self) -> nix::Result<Tracee> {
        Ok(Tracee(ptrace::getevent(self.pid())? as i32))
    }

    /// Whether its SIGTRAP comes from a [`Resume::OneStep`].
    pub fn is_after_step(self) -> bool {
        ptrace::getsiginfo(self.pid()).is_ok_and(|info| info.si_code == libc::TRAP_TRACE)
    }

    /// The call that it enters at a [`Stop::SystemCall`]; `None` at the exit of one.
    pub fn entry(self) -> nix::Result<Option<Entry>> {
        // struct ptrace_syscall_info: kind and architecture, instruction pointer, stack pointer, number, arguments
        let mut info = [0_u64; 10];
        let (thread, length) = (c_long::from(self.0), size_of_val(&info));
        #[expect(unsafe_code, reason = "the kernel writes at most as many bytes as it is told")]
        let result = unsafe {
            libc::syscall(
                libc::SYS_ptrace,
                GET_SYSCALL_INFO,
                thread,
                length,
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
}
