//! Runs unchanged programs in virtual time, so that a seed repeats exactly.
//!
//! One thread of the whole cluster runs at a time, until it waits. Every wait is ours: a thread that would block in the kernel stays
//! stopped under ptrace, until what it waits for is there. Time stands still while any thread can run, so computing, logging and
//! reading the clock take none.
//!
//! - [`supervisor`]: the nodes of a cluster, and when each must run next.
//! - [`traced`]: the processes and threads of one node, and their system calls.
//! - [`node_clocks`]: what a node's clocks show. [`choices`]: what the seed decides.
//! - [`watchdog`]: ends a thread that never comes back to us.
//!
//! The kernel takes requests of ptrace only from the thread that started a process, so all of this stays on one thread.

mod choices;
mod node_clocks;
mod supervisor;
#[cfg(target_arch = "x86_64")]
mod traced;
#[cfg(not(target_arch = "x86_64"))]
#[path = "unsupported_arch.rs"]
mod traced;
mod watchdog;

pub(crate) use self::supervisor::{Supervisor, since};
pub(crate) use self::traced::Launch;

/// Nanoseconds of virtual time since the cluster was made.
pub(crate) type Time = i64;

const MICROSECOND: Time = 1_000;
const MILLISECOND: Time = 1_000_000;
const SECOND: Time = 1_000_000_000;

/// Why virtual time can't go on. It says nothing about the correctness of the node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Stuck {
    /// With the name or the number of the system call.
    #[error(
        "waits in the system call `{0}`, which virtual time does not know. Wait in another way, such as with a sleep, a futex, poll or epoll, or \
         test without --virtual-time"
    )]
    UnknownWait(String),
    /// With the name of the thread.
    #[error(
        "has run for {} s without waiting, in its thread `{}`. No other thread runs meanwhile, so a loop that waits for one never \
         ends. Let the loop block or sleep, or test without --virtual-time",
        watchdog::BUSY_LIMIT.as_secs(),
        partita_history::printable(.0)
    )]
    Loop(String),
    /// With the number of system calls.
    #[error(
        "has made {0} system calls without a moment in which all its threads waited. Time passes only then. Let it block or sleep \
         when there is nothing to do, or test without --virtual-time"
    )]
    Restless(u32),
}
