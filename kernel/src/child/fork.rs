//! Makes a copy of this process.

use std::io::{self, Write as _};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sys::signal::{SigHandler, Signal, signal};
use nix::unistd::{ForkResult, Pid};

use crate::procfs;

/// How long threads that have ended may stay listed.
const THREADS_END: Duration = Duration::from_secs(2);

/// Whether this process has one thread, once those that have ended are gone. On a busy machine the kernel lists them for a while longer.
pub fn becomes_single_threaded() -> bool {
    let until = Instant::now() + THREADS_END;
    while procfs::own_threads() != 1 && Instant::now() < until {
        std::thread::sleep(Duration::from_millis(1));
    }
    procfs::own_threads() == 1
}

/// Forks. Returns the child's id in the parent, and `None` in the child, which may run any code.
///
/// # Errors
/// `EDEADLK` if this process has several threads: the child would inherit their locks, but not the threads that release them.
pub fn fork() -> nix::Result<Option<Pid>> {
    if !becomes_single_threaded() {
        return Err(Errno::EDEADLK);
    }
    // Buffered output would otherwise be written by both processes.
    let _ = (io::stdout().flush(), io::stderr().flush());
    #[expect(
        unsafe_code,
        reason = "the process has one thread, so no lock can be held across the fork"
    )]
    let forked = unsafe { nix::unistd::fork() }?;
    Ok(match forked {
        ForkResult::Parent { child } => Some(child),
        ForkResult::Child => None,
    })
}

/// Restores the default handling of SIGCHLD. If a parent had it ignored, the kernel would reap our children, and their exit
/// statuses would be lost.
pub fn reset_sigchld() {
    #[expect(
        unsafe_code,
        reason = "sets the default disposition; no handler of ours is ever run"
    )]
    // It can only fail for an invalid signal.
    let _ = unsafe { signal(Signal::SIGCHLD, SigHandler::SigDfl) };
}
