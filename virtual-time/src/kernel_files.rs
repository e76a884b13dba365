//! Questions about the kernel's files that a node has open. None of them waits.

use std::os::fd::{AsRawFd as _, OwnedFd};

use nix::errno::Errno;
use rustix::event::{PollFd, PollFlags, Timespec, epoll, poll};
use rustix::fs::{OFlags, fcntl_getfl};

pub(crate) fn errno(error: rustix::io::Errno) -> Errno {
    Errno::from_raw(error.raw_os_error())
}

pub(crate) fn is_blocking(file: &OwnedFd) -> bool {
    fcntl_getfl(file).is_ok_and(|flags| !flags.contains(OFlags::NONBLOCK))
}

/// Fills in the events of each file. Returns whether there are any.
pub(crate) fn poll_now(files: &mut [PollFd<'_>]) -> bool {
    !files.is_empty() && rustix::io::retry_on_intr(|| poll(files, Some(&Timespec::default()))) != Ok(0)
}

/// Whether a file has one of these events, an error, or has hung up.
pub(crate) fn is_ready(file: &OwnedFd, events: PollFlags) -> bool {
    poll_now(&mut [PollFd::new(file, events)])
}

/// The value of a line in the file's `fdinfo` (proc_pid_fdinfo(5)).
pub(crate) fn detail(file: &OwnedFd, name: &str) -> Option<String> {
    let text = std::fs::read_to_string(format!("/proc/self/fdinfo/{}", file.as_raw_fd())).ok()?;
    let value = text.lines().find_map(|line| line.strip_prefix(name))?;
    Some(value.trim().to_owned())
}

/// Knows whether a file is still open anywhere, without keeping it open: in any process, or on its way through a Unix socket.
///
/// It is an epoll, which forgets a file when the last descriptor of that is closed (epoll(7)).
#[derive(Debug)]
pub(crate) struct Witness(OwnedFd);

impl Witness {
    pub(crate) fn of(file: &OwnedFd) -> nix::Result<Witness> {
        let set = epoll::create(epoll::CreateFlags::CLOEXEC).map_err(errno)?;
        epoll::add(
            &set,
            file,
            epoll::EventData::new_u64(0),
            epoll::EventFlags::empty(),
        )
        .map_err(errno)?;
        Ok(Witness(set))
    }

    pub(crate) fn is_open(&self) -> bool {
        detail(&self.0, "tfd:").is_some()
    }
}
