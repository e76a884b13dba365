//! What the child of a [`Command`] does before its program starts. The steps are taken in the order in which they were asked for.

use std::ffi::{CStr, CString};
use std::io;
use std::os::fd::AsFd as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::net::UnixDatagram;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use nix::errno::Errno;
use nix::fcntl::{OFlag, open};
use nix::libc;
use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::stat::Mode;
use nix::unistd::{chdir, chroot, write};

use crate::seccomp::{Calls, Filter, Listener};
use crate::{descriptors, fd_limit, procfs};

/// `CLONE_NEWTIME` (linux/sched.h).
const NEW_TIME: CloneFlags = CloneFlags::from_bits_retain(0x80);

enum PreExecStep {
    RestoreFdLimit,
    ChangeRoot {
        root: CString,
        directory: CString,
    },
    /// With the content of `timens_offsets`.
    EnterTimeNamespace(String),
    /// Installs the filter, and sends its listener to the parent.
    Intercept(Filter, UnixDatagram),
    /// Fails with `ECANCELED`, so that the program never starts.
    Cancel,
}

impl PreExecStep {
    /// This must only make system calls, and allocate nothing.
    fn take(&self) -> io::Result<()> {
        match self {
            PreExecStep::RestoreFdLimit => fd_limit::restore()?,
            PreExecStep::ChangeRoot { root, directory } => {
                chroot(root.as_c_str())?;
                chdir(directory.as_c_str())?;
            }
            PreExecStep::EnterTimeNamespace(offsets) => {
                let open = |path: &CStr, access: OFlag| open(path, access | OFlag::O_CLOEXEC, Mode::empty());
                unshare(NEW_TIME)?;
                write(
                    open(c"/proc/self/timens_offsets", OFlag::O_WRONLY)?,
                    offsets.as_bytes(),
                )?;
                setns(
                    open(c"/proc/self/ns/time_for_children", OFlag::O_RDONLY)?,
                    NEW_TIME,
                )?;
            }
            PreExecStep::Intercept(filter, socket) => {
                descriptors::send(socket, filter.install_with_listener()?.as_fd())?;
            }
            PreExecStep::Cancel => return Err(Errno::ECANCELED.into()),
        }
        Ok(())
    }

    fn add_to(self, command: &mut Command) {
        #[expect(
            unsafe_code,
            reason = "between fork and exec each step only makes system calls, and allocates nothing"
        )]
        unsafe {
            command.pre_exec(move || self.take());
        }
    }

    fn time_namespace(seconds_ahead: i64) -> PreExecStep {
        // The offsets count from the first namespace, which need not be ours.
        let seconds = procfs::boot_offset(std::process::id().cast_signed()).unwrap_or(0) + seconds_ahead;
        PreExecStep::EnterTimeNamespace(format!("monotonic {seconds} 0\nboottime {seconds} 0\n"))
    }
}

/// Gives the child the limit on open files that this process was started with.
pub fn restore_fd_limit(command: &mut Command) {
    PreExecStep::RestoreFdLimit.add_to(command);
}

/// Gives the child another root, and a working directory within that.
pub fn change_root(command: &mut Command, root: &Path, directory: &Path) -> io::Result<()> {
    let [root, directory] = [root, directory].map(|path| CString::new(path.as_os_str().as_bytes()));
    let (root, directory) = (root?, directory?);
    PreExecStep::ChangeRoot { root, directory }.add_to(command);
    Ok(())
}

/// Gives the child and its descendants a time since boot that is ahead of ours (time_namespaces(7)). The wall clock is not affected.
pub fn shift_boot_time(command: &mut Command, seconds_ahead: i64) {
    PreExecStep::time_namespace(seconds_ahead).add_to(command);
}

/// Like [`shift_boot_time`], for the calling process, which must have one thread.
pub fn enter_time_namespace(seconds_ahead: i64) -> nix::Result<()> {
    let entered = PreExecStep::time_namespace(seconds_ahead).take();
    entered.map_err(|error| Errno::from_raw(error.raw_os_error().unwrap_or(0)))
}

/// Where the listener of a child arrives. The child sends it, because after exec it can't be asked for it.
#[derive(Debug)]
pub struct PendingListener(UnixDatagram);

impl PendingListener {
    /// Call this once the child is spawned. Its first trapped call waits for an answer.
    pub fn listener(self) -> io::Result<Listener> {
        descriptors::receive(&self.0).map(Listener)
    }
}

/// Makes these system calls of the child and its descendants wait for the answer of a listener.
pub fn intercept(command: &mut Command, calls: Calls<'_>) -> io::Result<PendingListener> {
    let (ours, theirs) = UnixDatagram::pair()?;
    PreExecStep::Intercept(Filter::new(calls, libc::SECCOMP_RET_USER_NOTIF)?, theirs).add_to(command);
    Ok(PendingListener(ours))
}

/// Finds out whether this machine allows [`intercept`], with a child that never calls exec.
pub fn try_intercepting() -> io::Result<()> {
    let mut command = Command::new("/proc/self/exe");
    let pending = intercept(&mut command, Calls::default())?;
    PreExecStep::Cancel.add_to(&mut command);
    match command.spawn() {
        Err(error) if error.raw_os_error() == Some(libc::ECANCELED) => pending.listener().map(drop),
        Err(error) => Err(error),
        Ok(mut child) => child
            .wait()
            .and(Err(io::Error::other("the trial child did not stop before exec"))),
    }
}
