//! Runs unchanged programs in virtual time, so that a seed repeats exactly.
//!
//! **This crate is internal to Partita.** It promises nothing, and may change in any release.
//!
//! A program is unpredictable because the machine decides which thread runs when, what the clock shows, and which bytes are random.
//! This crate takes over those decisions. It runs the programs of a cluster, its *nodes*, under ptrace:
//!
//! - Only one thread of the whole cluster runs at a time, until it has to wait. The seed chooses the next.
//! - A thread never blocks in the kernel. It is stopped before a system call that would block, and stays stopped until its data, its
//!   lock or its moment has come.
//! - Time stands still while any thread can run, so computing, logging and reading the clock take none. When all threads wait, the
//!   caller moves the clock to the next moment at which one is due.
//!
//! Maelstrom's nodes talk through pipes, which the caller serves. *Servers* talk TCP and UDP, which this crate carries. Their clients run in the
//! *controller*, which is one more node, so that its clocks, threads and sockets repeat as theirs do.
//!
//! For example, `sleep 3600` is stopped at its call of `clock_nanosleep`, and is due an hour later. Nothing else is due before, so the
//! clock jumps, the call returns 0, and the program ends after a few milliseconds of real time:
//!
//! ```no_run
//! use std::{fs::File, time::Duration};
//!
//! use partita_virtual_time::{Launch, Supervisor};
//!
//! // Virtual time is the paused clock of a runtime with one thread.
//! #[tokio::main(flavor = "current_thread", start_paused = true)]
//! async fn main() -> std::io::Result<()> {
//!     let (seed, nodes) = (7, 1);
//!     let mut supervisor = Supervisor::new(seed, nodes, false)?;
//!     let launch = Launch {
//!         program: "sleep".into(),
//!         arguments: vec!["3600".into()],
//!         variables: Vec::new(),
//!         directory: ".".into(),
//!         is_piped: true,
//!         log: File::create("node.log")?,
//!     };
//!     let (_pid, _pipes) = supervisor.start(0, &launch, None)?;
//!     while let Some(due) = supervisor.next_due() {
//!         let due = Duration::from_nanos(due.cast_unsigned());
//!         tokio::time::advance(due.saturating_sub(supervisor.origin.elapsed())).await;
//!         supervisor.run(&[]).expect("it waits only in known ways");
//!     }
//!     assert_eq!(supervisor.origin.elapsed().as_secs(), 3600);
//!     Ok(())
//! }
//! ```
//!
//! | module | job |
//! |---|---|
//! | `supervisor` | the nodes of a cluster, and when each must run next |
//! | `traced` | the processes and threads of one node, and their system calls |
//! | `network` | the sockets of servers, and what they send |
//! | `kernel_files` | questions about a node's open files |
//! | `faults` | what the nemesis is asked about their links, disks and threads |
//! | `departure` | the calls that were refused or faked |
//! | `world` | what a running node can reach |
//! | `launch` | how a node is started |
//! | `environment` | its variables |
//! | `file_stamps` | when the servers' files were changed |
//! | `node_clocks` | what a node's clocks show |
//! | `choices` | what the seed decides |
//! | `watchdog` | ends a thread that runs or blocks without ever stopping for us |
//!
//! The kernel takes requests of ptrace only from the thread that started a process, so a [`Supervisor`] must stay on one thread. Nodes
//! start only on Linux with an x86-64 processor.
//!
//! **This crate is internal and no promise.** Any item may change or go in any release.

#![forbid(unsafe_code)]
#![cfg_attr(
    not(target_arch = "x86_64"),
    allow(dead_code, unused_imports, unused_mut, reason = "no node starts there")
)]

mod choices;
mod departure;
mod environment;
mod faults;
mod file_stamps;
mod kernel_files;
mod launch;
mod network;
mod node_clocks;
mod supervisor;
#[cfg(target_arch = "x86_64")]
mod traced;
#[cfg(not(target_arch = "x86_64"))]
#[path = "unsupported_arch.rs"]
mod traced;
mod watchdog;
mod world;

pub use self::departure::Departure;
pub use self::environment::link_folders;
pub use self::faults::{Cut, Disk, Fate, Links, Refusal, Stalls, SyncDelay, Trap};
pub use self::launch::{Launch, Pipes};
pub use self::network::{Cause, Exchange, Message, Network, Sent};
pub use self::supervisor::{Clock, Supervisor, since};

/// Nanoseconds of virtual time since the cluster was made.
pub type Time = i64;

const MICROSECOND: Time = 1_000;
const MILLISECOND: Time = 1_000_000;
const SECOND: Time = 1_000_000_000;

fn duration(time: Time) -> std::time::Duration {
    std::time::Duration::from_nanos(time.max(0).cast_unsigned())
}

fn time(duration: std::time::Duration) -> Time {
    Time::try_from(duration.as_nanos()).unwrap_or(Time::MAX)
}

/// Why virtual time can't go on. It says nothing about the correctness of the node.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Stuck {
    /// A thread waits in a way that we don't handle. This has the name or the number of the system call.
    #[error(
        "waits in the system call `{0}`, which virtual time does not know. Wait in another way, such as with a sleep, a futex, poll or epoll, or \
         test without --virtual-time"
    )]
    UnknownWait(String),
    /// The thread of this name computes without end.
    #[error(
        "has run for {} s without waiting, in its thread `{}`. No other thread runs meanwhile, so a loop that waits for one never \
         ends. Let the loop block or sleep, or test without --virtual-time",
        watchdog::BUSY_LIMIT.as_secs(),
        partita_history::printable(.0)
    )]
    Loop(String),
    /// The node has made this many system calls while time could not pass.
    #[error(
        "has made {0} system calls without a moment in which all its threads waited. Time passes only then. Let it block or sleep \
         when there is nothing to do, or test without --virtual-time"
    )]
    Restless(u32),
}
