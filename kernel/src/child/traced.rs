//! Starts a child that is under ptrace from its first instruction (x86-64).
//!
//! `Command` can't do this: the child must stop before exec so that we can set its options, and `spawn` returns only after exec.

use std::collections::BTreeSet;
use std::ffi::{CString, c_char};
use std::io;
use std::os::fd::BorrowedFd;

use nix::errno::Errno;
use nix::libc;
use nix::sys::signal::{Signal, kill};
use nix::unistd::{ForkResult, Pid, chdir, dup2_stderr, dup2_stdin, dup2_stdout, fork, getpid, setpgid};

use super::tie::{Parent, exit_at_once};
use crate::ptrace::{self, Options, Resume, Stop, Tracee, Wait};
use crate::seccomp::{Calls, Filter};
use crate::{fd_limit, procfs};

/// A child that does not reach its program exits with the number of the error, or with this if ptrace or seccomp was refused.
const REFUSED: i32 = 0;

/// A program to start so that it depends as little as possible on this process and this machine.
///
/// It gets a process group of its own, only the three standard descriptors, the default handling of signals, and fixed addresses.
/// Reading the processor's cycle counter raises SIGSEGV. All threads and processes that it starts are traced too, and all are
/// killed when the calling thread ends.
#[derive(Debug)]
pub struct TracedCommand<'a> {
    /// The path of the program.
    pub program: CString,
    /// Its arguments, after its own name.
    pub arguments: Vec<CString>,
    /// Its whole environment, each as `NAME=value`.
    pub variables: Vec<CString>,
    /// Its working directory.
    pub directory: CString,
    /// Its standard input, output and error.
    pub standard: [BorrowedFd<'a>; 3],
    /// The system calls at which it stops with [`Stop::Filtered`].
    pub calls: Calls<'a>,
}

impl TracedCommand<'_> {
    /// Returns the child, which has stopped before the first instruction of its program. `None` if this machine refuses ptrace or seccomp.
    pub fn spawn(&self) -> io::Result<Option<Tracee>> {
        let words = pointers([&self.program].into_iter().chain(&self.arguments));
        let variables = pointers(&self.variables);
        let filter = Filter::new(self.calls, libc::SECCOMP_RET_TRACE)?;
        let parent = Parent::this_process();
        let open = procfs::descriptors(getpid().as_raw()).unwrap_or_default();
        #[expect(
            unsafe_code,
            reason = "the child only makes system calls, on memory that was prepared, and never returns"
        )]
        let forked = unsafe { fork() }?;
        if let ForkResult::Parent { child } = forked {
            return follow_to_exec(Tracee(child.as_raw()));
        }
        if let Err(error) = parent.tie().and_then(|()| self.isolate(&open)) {
            exit_at_once(error as i32);
        }
        if submit_to_tracer(&filter).is_err() {
            exit_at_once(REFUSED);
        }
        #[expect(
            unsafe_code,
            reason = "both lists end with a null pointer, and point to strings of `self`"
        )]
        unsafe {
            libc::execve(self.program.as_ptr(), words.as_ptr(), variables.as_ptr());
        }
        exit_at_once(Errno::last_raw())
    }

    /// In the child: replaces what it has inherited. `open` are the descriptors that the parent had before the fork.
    fn isolate(&self, open: &BTreeSet<u64>) -> nix::Result<()> {
        setpgid(Pid::from_raw(0), Pid::from_raw(0))?;
        let [input, output, log] = self.standard;
        dup2_stdin(input)?;
        dup2_stdout(output)?;
        dup2_stderr(log)?;
        #[expect(
            unsafe_code,
            reason = "the child never uses or drops the owners of these descriptors"
        )]
        unsafe {
            // Linux before 5.9 lacks this call, and some containers refuse it.
            if libc::syscall(libc::SYS_close_range, 3, libc::c_uint::MAX, 0) != 0 {
                for &descriptor in open.range(3..) {
                    // Whatever this returns, the descriptor is not open afterwards.
                    libc::close(descriptor as i32);
                }
            }
        }
        #[expect(unsafe_code, reason = "these take only numbers, and set no handler of ours")]
        unsafe {
            // An ignored signal would stay ignored after exec. This fails only for SIGKILL and SIGSTOP, which never are.
            for signal in 1..32 {
                libc::signal(signal, libc::SIG_DFL);
            }
            // Where this is refused, a program that reads the cycle counter does not repeat, which a second run shows.
            libc::prctl(libc::PR_SET_TSC, libc::PR_TSC_SIGSEGV);
            // Container engines refuse this. Then a program that depends on addresses does not repeat either.
            libc::personality(libc::ADDR_NO_RANDOMIZE as libc::c_ulong);
        }
        fd_limit::restore()?;
        chdir(self.directory.as_c_str())
    }
}

/// A list of strings as exec wants it.
fn pointers<'a>(texts: impl IntoIterator<Item = &'a CString>) -> Vec<*const c_char> {
    Vec::from_iter(
        texts
            .into_iter()
            .map(|text| text.as_ptr())
            .chain([std::ptr::null()]),
    )
}

/// In the child: stops so that the parent can set its options. Without those, a trapped call would fail instead of stopping.
fn submit_to_tracer(filter: &Filter) -> nix::Result<()> {
    nix::sys::ptrace::traceme()?;
    kill(getpid(), Signal::SIGSTOP)?;
    filter.install(0).map(drop)
}

fn follow_to_exec(child: Tracee) -> io::Result<Option<Tracee>> {
    let options = Options::PTRACE_O_EXITKILL
        | Options::PTRACE_O_TRACESECCOMP
        | Options::PTRACE_O_TRACESYSGOOD
        | Options::PTRACE_O_TRACECLONE
        | Options::PTRACE_O_TRACEFORK
        | Options::PTRACE_O_TRACEVFORK
        | Options::PTRACE_O_TRACEEXEC;
    while let Ok(Some((_, stop))) = ptrace::wait(Some(child), Wait::Take) {
        match stop {
            Stop::Executed => return Ok(Some(child)),
            Stop::Ended(status) if libc::WEXITSTATUS(status) == REFUSED => break,
            Stop::Ended(status) => return Err(io::Error::from_raw_os_error(libc::WEXITSTATUS(status))),
            _ if child.set_options(options).is_ok() => _ = child.resume(Resume::Freely, 0),
            _ => kill(child.pid(), Signal::SIGKILL)?,
        }
    }
    Ok(None)
}
