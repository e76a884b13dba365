//! Some servers and their tools don't work as root, and in a namespace of Partita's a node is root, if only in name.

use std::fs;
use std::io;

use nix::sched::{CloneFlags, unshare};
use nix::sys::prctl;
use nix::sys::signal::Signal;
use nix::unistd::{Gid, Uid};

/// The number of the ordinary user that root becomes. Nobody else is in its namespace, so any but 0 will do.
const USER: u32 = 1000;

/// Makes this process, which must have one thread, and all that it starts, an ordinary user in a user namespace of its own, if
/// it is root. To everybody else it stays who it was, and its files belong to the same user.
///
/// It also gets its own System V shared memory and semaphores, which would otherwise outlive a server that is killed. Returns
/// whether it has.
///
/// # Errors
/// When it is root, and user namespaces are not allowed. `why` says in a clause what does not work then.
pub(crate) fn drop_root(why: &str) -> io::Result<bool> {
    let (user, group) = (Uid::effective(), Gid::effective());
    if !user.is_root() {
        return Ok(unshare(CloneFlags::CLONE_NEWIPC).is_ok());
    }
    unshare(CloneFlags::CLONE_NEWUSER | CloneFlags::CLONE_NEWIPC).map_err(|error| {
        io::Error::other(format!(
            "{why}, and no user namespace can be made for it here ({error}): run Partita as an ordinary user"
        ))
    })?;
    // user_namespaces(7): without "deny" `gid_map` may not be written.
    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", format!("{USER} {user} 1"))?;
    fs::write("/proc/self/gid_map", format!("{USER} {group} 1"))?;
    // A change of credentials may take that back.
    prctl::set_pdeathsig(Signal::SIGKILL)?;
    Ok(true)
}
