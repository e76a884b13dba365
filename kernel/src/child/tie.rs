//! Makes the kernel kill a child when its parent ends, even if the parent is killed (`PR_SET_PDEATHSIG`).

use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use nix::errno::Errno;
use nix::libc;
use nix::unistd::{getpid, getppid, read};

/// The process that a child is to end with.
#[derive(Debug)]
pub struct Parent(KnownBy);

#[derive(Debug)]
enum KnownBy {
    /// An orphan gets a parent with another id.
    Id(i32),
    /// The reading end of a pipe that only the parent holds open.
    #[cfg_attr(
        not(target_os = "linux"),
        expect(dead_code, reason = "only Linux has PID namespaces")
    )]
    Pipe(OwnedFd),
}

impl Parent {
    /// The parent that has this id.
    pub fn with_id(pid: i32) -> Parent {
        Parent(KnownBy::Id(pid))
    }

    /// The present parent of the calling process.
    pub fn current() -> Parent {
        Parent::with_id(getppid().as_raw())
    }

    /// The calling process, for a child that it is about to start.
    pub(super) fn this_process() -> Parent {
        Parent::with_id(getpid().as_raw())
    }

    /// The calling process, for a child in a new PID namespace, where the id of any parent is 0. The parent must keep the descriptor
    /// open, and the child must close it before it calls [`tie`](Self::tie).
    #[cfg(target_os = "linux")]
    pub fn outside_namespace() -> nix::Result<(Parent, OwnedFd)> {
        use nix::fcntl::OFlag;
        let (reader, writer) = nix::unistd::pipe2(OFlag::O_CLOEXEC | OFlag::O_NONBLOCK)?;
        Ok((Parent(KnownBy::Pipe(reader)), writer))
    }

    /// Makes the kernel kill the calling process when the *thread* that started it ends. If the parent has ended already, the process
    /// exits here, with the code that a shell reports for SIGKILL. This allocates nothing.
    ///
    /// Children don't inherit the tie, and a change of credentials may clear it, so call this again after one.
    ///
    /// # Errors
    /// On other systems than Linux.
    pub fn tie(&self) -> nix::Result<()> {
        ask_for_sigkill()?;
        // The kernel sends nothing for a parent that ended before the request.
        let is_alive = match &self.0 {
            KnownBy::Id(pid) => getppid().as_raw() == *pid,
            KnownBy::Pipe(pipe) => read(pipe, &mut [0]) == Err(Errno::EAGAIN),
        };
        if !is_alive {
            exit_at_once(128 + libc::SIGKILL);
        }
        Ok(())
    }
}

#[cfg(target_os = "linux")]
fn ask_for_sigkill() -> nix::Result<()> {
    nix::sys::prctl::set_pdeathsig(nix::sys::signal::Signal::SIGKILL)
}

#[cfg(not(target_os = "linux"))]
fn ask_for_sigkill() -> nix::Result<()> {
    Err(Errno::ENOSYS)
}

/// Exits without running handlers or flushing buffers, which is not allowed between fork and exec.
pub(super) fn exit_at_once(code: i32) -> ! {
    #[expect(unsafe_code, reason = "it takes only a number")]
    unsafe {
        libc::_exit(code)
    }
}

/// Makes the child of this command [tie](Parent::tie) itself to us. The thread that spawns it must live as long as the child should.
pub fn tie(command: &mut Command) {
    let parent = Parent::this_process();
    #[expect(
        unsafe_code,
        reason = "between fork and exec it makes two system calls and allocates nothing"
    )]
    unsafe {
        command.pre_exec(move || parent.tie().map_err(io::Error::from));
    }
}
