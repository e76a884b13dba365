//! What the supervisor asks about the faults of servers. The nemesis answers.

use std::fmt::Debug;
use std::net::Ipv4Addr;
use std::path::Path;
use std::time::Duration;

use partita_kernel::ptrace::{Entry, Tracee};

/// How nothing gets through a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cut {
    /// What is sent arrives as soon as the cut ends.
    Held,
    /// What is sent arrives when TCP tries again after the cut.
    Dropped,
    /// The sender's connection is reset.
    Rejected,
}

/// The faults of the links, each of which leads from one address to another.
pub trait Links: Debug + Send {
    /// Whether the link is cut.
    fn cut(&self, link: [Ipv4Addr; 2]) -> Option<Cut>;

    /// The number of its strongest fault, if it has any.
    fn fault(&self, link: [Ipv4Addr; 2]) -> Option<u64>;

    /// How much longer than usual these bytes take, which are sent so long after virtual time began.
    fn delay(&mut self, link: [Ipv4Addr; 2], bytes: usize, now: Duration) -> Duration;

    /// What becomes of a datagram, which nobody sends again. A cut is applied only when the datagram arrives.
    fn fate(&mut self, link: [Ipv4Addr; 2], bytes: usize, now: Duration) -> Fate;
}

/// Says for which message of TCP a fault waits. The network holds that one until the trap is removed.
pub trait Trap: Debug + Send {
    /// Whether it is like the reply that is sent over this link, or else like the request.
    fn is_like(&self, link: [Ipv4Addr; 2], request: &[u8], reply: Option<&[u8]>) -> bool;

    /// Which of those it is, from 1.
    fn count(&self) -> usize;
}

/// What becomes of a datagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fate {
    /// How often it arrives.
    pub copies: usize,
    /// How much longer than usual it takes, while later ones stay behind it.
    pub delay: Duration,
    /// For how long it is held up after that, while later ones pass.
    pub overtaken_for: Duration,
}

impl Fate {
    /// On a link without faults.
    pub const USUAL: Fate = Fate {
        copies: 1,
        delay: Duration::ZERO,
        overtaken_for: Duration::ZERO,
    };
}

/// Says whether a sync may go on, which has waited for so long.
pub type SyncDelay = Box<dyn Fn(Duration) -> bool + Send>;

/// The file system under a node's data, which other threads of this process serve.
pub trait Disk: Debug + Send + Sync {
    /// Whether it leaves a call unanswered until the nemesis does something. The whole node stands still meanwhile.
    fn is_holding_a_call(&self) -> bool;

    /// Without power the node does not run, since even our own look at one of its files would wait.
    fn has_power(&self) -> bool;

    /// What holds up a sync of this file, if anything does. Only the calling thread waits for that.
    fn sync_delay(&self, file: &Path) -> Option<SyncDelay>;

    /// The node has called `sync` or `syncfs`, of which the kernel tells such a file system nothing.
    fn sync_everything(&self);
}

/// Chooses the system calls and the breakpoints at which a thread stands still while the others run.
pub trait Stalls: Debug + Send + Sync {
    /// For how long, if at all.
    fn choose(&self, call: &Entry, thread: Tracee) -> Option<Duration>;
    /// A thread of this process is about to run, so breakpoints may be set.
    fn before_turn(&self, process: i32);
    /// The process was forked, or has started a program.
    fn has_new_memory(&self, process: i32);
    /// For a thread at a SIGTRAP: `None` unless that came from one of these breakpoints. Otherwise for how long it stands still.
    fn at_trap(&self, process: i32, thread: Tracee) -> Option<Duration>;
}

/// The latest time that a node was refused a call which a real machine has.
#[derive(Clone, Copy, Debug)]
pub struct Refusal {
    /// Its name, for people.
    pub call: &'static str,
    /// What the node was told.
    pub error: nix::errno::Errno,
    /// How long ago that was.
    pub age: std::time::Duration,
    /// Whether the node is known to do without the call.
    pub was_survived: bool,
}
