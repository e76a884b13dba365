//! Moves this process into namespaces of its own, so that everything it makes is invisible to the host and ends with it
//! (namespaces(7), pid_namespaces(7), user_namespaces(7)).

mod netns_thread;
mod try_in_child;

use std::io;
use std::os::fd::OwnedFd;
use std::{fmt, fs};

use nix::errno::Errno;
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::signalfd::{SfdFlags, SignalFd};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::{Gid, Pid, Uid, setpgid};
use partita_kernel::child::{self, Parent};

pub(crate) use self::netns_thread::NetnsThread;
pub(crate) use self::try_in_child::{
    CONTAINER, Unsupported, attempt, first_that_works, is_possible, isolation, why_unsupported,
};
use crate::procfs;

/// Which namespaces to make. A PID and a mount namespace are always among them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Isolation {
    /// A user namespace, in which an ordinary user may make the others.
    pub(crate) user: bool,
    /// A network namespace.
    pub(crate) network: bool,
}

impl Isolation {
    /// The candidates, best first. Root needs no user namespace, unless it lacks capabilities.
    pub(crate) fn ways(network: bool) -> Vec<Isolation> {
        let ways = [
            Isolation { user: false, network },
            Isolation { user: true, network },
        ];
        ways[usize::from(!Uid::effective().is_root())..].to_vec()
    }
}

/// A step that the system refused.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Refused {
    pub(crate) step: &'static str,
    pub(crate) error: Errno,
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let error = match self.error {
            // What the kernel means by "no space left" here (user_namespaces(7), on /proc/sys/user).
            Errno::ENOSPC => "the limit on their number is reached",
            error => error.desc(),
        };
        write!(f, "{}: {error}", self.step)
    }
}

fn refused(step: &'static str) -> impl Fn(Errno) -> Refused {
    move |error| Refused { step, error }
}

/// Which of the two processes the caller is after [`split`].
pub(crate) enum Side {
    /// The process that was there before. Its child is the first process of the new PID namespace.
    Outer {
        /// The child.
        child: Pid,
        /// As long as this is open the child knows that its parent lives.
        liveness_pipe: OwnedFd,
    },
    /// The child, in its namespaces.
    Inner,
}

/// Forks into a new PID namespace. The child dies when this process does, and with it its namespaces.
///
/// The process must have one thread only. The child still has to
/// [settle](finish_isolation).
pub(crate) fn split(isolation: Isolation) -> Result<Side, Refused> {
    let (user, group) = (Uid::effective(), Gid::effective());
    let mut flags = CloneFlags::CLONE_NEWPID;
    flags.set(CloneFlags::CLONE_NEWUSER, isolation.user);
    unshare(flags).map_err(refused("unshare"))?;
    if isolation.user {
        map_to_root(user, group)?;
    }
    let (parent, liveness_pipe) = Parent::outside_namespace().map_err(refused("pipe"))?;
    match child::fork().map_err(refused("fork"))? {
        Some(child) => Ok(Side::Outer { child, liveness_pipe }),
        None => {
            drop(liveness_pipe);
            parent.tie().map_err(refused("prctl"))?;
            // In a group of its own: a signal to the group, as the terminal or `timeout` sends it, comes once, by
            // way of the parent.
            setpgid(Pid::from_raw(0), Pid::from_raw(0)).map_err(refused("setpgid"))?;
            Ok(Side::Inner)
        }
    }
}

/// user_namespaces(7): without "deny" an ordinary user may not write `gid_map`.
fn map_to_root(user: Uid, group: Gid) -> Result<(), Refused> {
    let steps = [
        (
            "write /proc/self/setgroups",
            "/proc/self/setgroups",
            "deny".to_owned(),
        ),
        (
            "write /proc/self/uid_map",
            "/proc/self/uid_map",
            format!("0 {user} 1"),
        ),
        (
            "write /proc/self/gid_map",
            "/proc/self/gid_map",
            format!("0 {group} 1"),
        ),
    ];
    for (step, path, text) in steps {
        let errno = |error: io::Error| Errno::from_raw(error.raw_os_error().unwrap_or(0));
        fs::write(path, text).map_err(errno).map_err(refused(step))?;
    }
    Ok(())
}

/// Completes the child's isolation: its own mounts, its own `/proc`, its own network.
pub(crate) fn finish_isolation(isolation: Isolation) -> Result<(), Refused> {
    let mut flags = CloneFlags::CLONE_NEWNS;
    flags.set(CloneFlags::CLONE_NEWNET, isolation.network);
    unshare(flags).map_err(refused("unshare"))?;
    let none = None::<&str>;
    mount(none, "/", none, MsFlags::MS_REC | MsFlags::MS_PRIVATE, none)
        .map_err(refused("make mounts private"))?;
    let plain = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    mount(Some("proc"), "/proc", Some("proc"), plain, none).map_err(refused("mount /proc"))
}

/// The signals that may reach the waiting parent.
fn awaited() -> SigSet {
    [
        Signal::SIGCHLD,
        Signal::SIGINT,
        Signal::SIGQUIT,
        Signal::SIGTERM,
        Signal::SIGHUP,
    ]
    .into_iter()
    .collect()
}

/// Blocks the signals that [`supervise`] handles. Returns the previous mask, for the child.
pub(crate) fn hold_signals() -> Result<SigSet, Refused> {
    awaited()
        .thread_swap_mask(nix::sys::signal::SigmaskHow::SIG_BLOCK)
        .map_err(refused("sigprocmask"))
}

/// Unblocks the signals.
pub(crate) fn release_signals(before: &SigSet) -> Result<(), Refused> {
    before.thread_set_mask().map_err(refused("sigprocmask"))
}

/// In the parent: forwards signals, and exits with the child's status.
pub(crate) fn supervise(child: Pid, liveness_pipe: OwnedFd) -> ! {
    let signals = SignalFd::with_flags(&awaited(), SfdFlags::SFD_CLOEXEC);
    let code = loop {
        match waitpid(child, Some(WaitPidFlag::WNOHANG)) {
            Ok(WaitStatus::Exited(_, code)) => break code,
            Ok(WaitStatus::Signaled(_, signal, _)) => break 128 + signal as i32,
            Err(error) if error != Errno::EINTR => break 255,
            _ => {}
        }
        let Ok(signals) = &signals else {
            // There is no signalfd: wait without forwarding signals.
            let _ = nix::sys::wait::waitid(
                nix::sys::wait::Id::Pid(child),
                WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT,
            );
            continue;
        };
        if let Ok(Some(info)) = signals.read_signal()
            && let Ok(signal) = Signal::try_from(info.ssi_signo.cast_signed())
            && signal != Signal::SIGCHLD
        {
            forward_signal(child, signal);
        }
    };
    drop(liveness_pipe);
    std::process::exit(code)
}

/// The first process of a PID namespace ignores every signal that it has no handler for, so before the child
/// has set up its own, only SIGKILL ends it.
fn forward_signal(child: Pid, signal: Signal) {
    let handles = procfs::status_field(child.as_raw(), "SigCgt")
        .and_then(|mask| u64::from_str_radix(&mask, 16).ok())
        .is_some_and(|mask| mask & (1 << (signal as i32 - 1)) != 0);
    let _ = kill(child, if handles { signal } else { Signal::SIGKILL });
}
