//! The system calls of the adapters that only Linux has. Elsewhere they fail, but the crate builds: `partita simulate`
//! and `partita check` use its tables.

#[cfg(target_os = "linux")]
pub(crate) use nix::sys::prctl::set_child_subreaper;

/// Gives this process its own System V shared memory and semaphores, and with `user` a user namespace.
#[cfg(target_os = "linux")]
pub(crate) fn unshare_ipc(user: bool) -> nix::Result<()> {
    use nix::sched::{CloneFlags, unshare};
    let mut flags = CloneFlags::CLONE_NEWIPC;
    flags.set(CloneFlags::CLONE_NEWUSER, user);
    unshare(flags)
}

#[cfg(not(target_os = "linux"))]
pub(crate) use self::{unsupported as set_child_subreaper, unsupported as unshare_ipc};

#[cfg(not(target_os = "linux"))]
pub(crate) fn unsupported<T>(_: T) -> nix::Result<()> {
    Err(nix::errno::Errno::ENOSYS)
}
