//! Drops root for servers that refuse to run as root, which every node is inside Partita's namespaces.

use std::fs;
use std::io;
use std::os::unix::process::CommandExt as _;

use nix::unistd::{Gid, Uid};
use partita_kernel::child::Parent;

use crate::server_launcher_common::{invalid, process};

/// The uid that root becomes. No other user is in its namespace, so any but 0 will do.
const USER: u32 = 1000;

/// If this process is root, makes it and its children an ordinary user in a new user namespace. It must have one thread.
/// Outside that namespace its identity and the owner of its files stay the same.
///
/// It also gets its own System V shared memory and semaphores, which would otherwise outlive a server that is killed. Returns
/// whether it has.
///
/// # Errors
/// When it is root, and user namespaces are not allowed. `why` is the start of the message.
pub(crate) fn drop_root(why: &str) -> io::Result<bool> {
    become_user(USER, why)
}

/// What follows `partita helper` to [run a command as a user](run_as_user). It can't be the name of a target.
pub const AS_USER: &str = "as_user";

/// Becomes a command, which follows a uid in these arguments. Returns only why it could not.
pub fn run_as_user(arguments: &[String]) -> io::Error {
    let Some((Ok(uid), command @ [_, ..])) = arguments.split_first().map(|(uid, rest)| (uid.parse(), rest))
    else {
        return invalid("expected a uid and a command");
    };
    let error = become_user(uid, "the definition names a `user`").err();
    error.unwrap_or_else(|| {
        io::Error::other(format!(
            "`{}` can't be run: {}",
            command[0],
            process(command).exec()
        ))
    })
}

fn become_user(uid: u32, why: &str) -> io::Result<bool> {
    let (user, group) = (Uid::effective(), Gid::effective());
    if !user.is_root() {
        return Ok(crate::linux_syscalls::unshare_ipc(false).is_ok());
    }
    let parent = Parent::current();
    crate::linux_syscalls::unshare_ipc(true).map_err(|error| {
        io::Error::other(format!(
            "{why}, and no user namespace can be made for it here ({error}): run Partita as an ordinary user"
        ))
    })?;
    // user_namespaces(7): without "deny" `gid_map` may not be written.
    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", format!("{uid} {user} 1"))?;
    fs::write("/proc/self/gid_map", format!("{uid} {group} 1"))?;
    // Changing credentials may clear the tie to the parent.
    parent.tie()?;
    Ok(true)
}
