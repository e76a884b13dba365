//! What a stopped thread waits for, and how its system call ends.

use std::cell::Cell;
use std::os::fd::OwnedFd;
use std::sync::Arc;

use nix::libc;
use partita_kernel::procfs;
use partita_kernel::ptrace::{Registers, Tracee};
use rustix::event::{PollFd, PollFlags};

use super::clock_page::timespec;
use super::open_file::{Kind, Open};
use crate::kernel_files::poll_now;
use crate::network::{Protocol, Readiness, SocketId};
use crate::{SyncDelay, Time};

/// Where the times of a file are in the result of a call, from its start. Each begins with its seconds, and has 16 bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct FileTimes {
    pub(super) first: u64,
    pub(super) count: usize,
    /// The position of the time of the last change of its content.
    pub(super) modified: usize,
}

impl FileTimes {
    pub(super) const STAT: FileTimes = FileTimes {
        first: 72,
        count: 3,
        modified: 1,
    };
    pub(super) const STATX: FileTimes = FileTimes {
        first: 64,
        count: 4,
        modified: 3,
    };
}

/// What to do with a system call.
#[derive(Debug)]
pub(super) enum Answer {
    /// The kernel carries it out. It does not block.
    Pass,
    Return(i64),
    Wait(Wait),
    /// The call would wait in a way that we don't know.
    Unknown(&'static str),
    /// The call fails with this error, though a real machine has it.
    Refused(&'static str, nix::errno::Errno),
    /// The kernel carries it out, or the call in these registers in its place. The thread stops again at its end.
    Then(Option<Registers>, After),
}

/// What to do once the kernel has carried out a call.
#[derive(Clone, Copy, Debug)]
pub(super) enum After {
    Nothing,
    Close,
    /// This variant and the next two are attempts, which are repeated while they would block. A transfer goes on until it has
    /// moved its number of bytes.
    Lock,
    Connect,
    Transfer(usize),
    Socket(Protocol),
    /// The listener, and the addresses for the peer's address and its length.
    Accept(SocketId, u64, u64),
    /// The next two have the address of the result.
    FileStatus(u64, FileTimes),
    FileSystemStatus(u64),
    /// With its mask.
    SignalFile(u64),
    /// One was taken, and is at this address.
    Signal(u64),
}

pub(super) fn error(errno: i32) -> Answer {
    Answer::Return(-i64::from(errno))
}

pub(super) fn answer(done: nix::Result<()>) -> Answer {
    done.map_or_else(|errno| error(errno as i32), |()| Answer::Return(0))
}

#[derive(Debug)]
pub(super) struct Wait {
    pub(super) on: Awaited,
    /// When it ends anyway.
    pub(super) until: Option<Time>,
    /// The signals that are blocked meanwhile, if the call names them.
    pub(super) mask: Option<u64>,
}

#[derive(Debug)]
pub(super) enum Awaited {
    /// The thread waits only for its turn, from `until` on. Its call then returns this value, or with `None` goes to the kernel.
    Turn(Option<i64>),
    /// The thread waits for its next slice of time, or is stalled. Its call is handled only then, because a file that is ready
    /// now may not be ready then.
    Slice,
    /// The end of a sleep. If a signal comes first, the time that is left goes to this address.
    Sleep(u64),
    Futex {
        address: u64,
        value: u32,
        bits: u32,
    },
    /// Its call is handled anew, however the wait ends.
    Files(Files),
    /// The end of a fault that holds up its sync. That is asked again at each `until`.
    Sync(DelayedSync),
    /// The end of this child, or of any if it is not positive.
    Child(i32),
    /// The thread has called vfork, and waits until this child starts a program or ends.
    Vfork(i32),
    /// A signal with a handler, or one of this set.
    Signal(u64),
}

pub(super) struct DelayedSync {
    pub(super) since: Time,
    pub(super) is_over: SyncDelay,
}

impl std::fmt::Debug for DelayedSync {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "DelayedSync since {}", self.since)
    }
}

/// What a thread wants of a socket that we carry.
#[derive(Clone, Copy, Debug)]
pub(super) enum Wanted {
    Events(PollFlags),
    NewsAfter(u64),
}

/// Files, one of which must become ready.
#[derive(Debug, Default)]
pub(super) struct Files {
    pub(super) sockets: Vec<(Arc<Readiness>, Wanted)>,
    /// Our copies of the other descriptors, and whether all of them are [predictable](Kind::is_predictable).
    pub(super) files: Vec<(Arc<OwnedFd>, PollFlags)>,
    pub(super) is_predictable: bool,
    /// The node's count of changes when none of those was ready.
    pub(super) quiet_at: Cell<Option<u64>>,
    /// Whether the call is also tried again from time to time.
    pub(super) is_retried: bool,
}

impl Files {
    pub(super) fn of_kernel(kind: Kind, file: &Arc<OwnedFd>, events: PollFlags) -> Files {
        Files {
            files: vec![(Arc::clone(file), events)],
            is_predictable: kind.is_predictable(),
            ..Files::default()
        }
    }

    /// `changes` is the node's count of those, unless we can't see all of them.
    pub(super) fn is_ready(&self, changes: Option<u64>) -> bool {
        let has = |(socket, wanted): &(Arc<Readiness>, Wanted)| match *wanted {
            Wanted::Events(events) => socket.events().intersects(events),
            Wanted::NewsAfter(seen) => socket.news() > seen,
        };
        let is_quiet = self.is_predictable && changes.is_some() && self.quiet_at.get() == changes;
        let files = self.files.iter().map(|(file, events)| PollFd::new(file, *events));
        let is_ready = self.sockets.iter().any(has) || !is_quiet && poll_now(&mut Vec::from_iter(files));
        self.quiet_at.set(changes.filter(|_| !is_ready));
        is_ready
    }
}

/// How far a call on files has come.
#[derive(Debug, Default)]
pub(super) struct Progress {
    /// Why its last wait has ended, if it has waited.
    pub(super) woken: Option<Wakeup>,
    /// When its first wait began, and when its timeout ends.
    pub(super) since: Time,
    pub(super) deadline: Option<Time>,
    pub(super) subject: Option<Open>,
    /// The whole messages that it has moved, and the bytes of the next.
    pub(super) messages: u64,
    pub(super) done: usize,
    /// Whether its last attempt would have blocked.
    pub(super) has_failed: bool,
    pub(super) fifo_ends: Vec<OwnedFd>,
}

/// Why a wait ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Wakeup {
    Ready,
    Signal,
    Timeout,
}

/// The signals that do nothing unless they have a handler, and SIGSTOP, which we never deliver.
const HARMLESS: u64 =
    bit(libc::SIGSTOP) | bit(libc::SIGCHLD) | bit(libc::SIGCONT) | bit(libc::SIGURG) | bit(libc::SIGWINCH);

const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

impl Wait {
    pub(super) fn on(on: Awaited, until: Option<Time>) -> Wait {
        Wait {
            on,
            until,
            mask: None,
        }
    }

    /// The thread can run at once.
    pub(super) fn turn(result: Option<i64>) -> Wait {
        Wait::on(Awaited::Turn(result), Some(0))
    }

    pub(super) fn can_be_interrupted(&self) -> bool {
        !matches!(
            self.on,
            Awaited::Turn(_) | Awaited::Slice | Awaited::Vfork(_) | Awaited::Sync(_)
        )
    }

    /// Whether the thread has a signal that would end this wait in the kernel.
    pub(super) fn is_interrupted(&self, thread: Tracee) -> bool {
        let awaited = match self.on {
            Awaited::Signal(set) => set,
            _ => 0,
        };
        procfs::signals(thread.0).is_some_and(|signals| {
            let effective = signals.caught | !(signals.ignored | HARMLESS);
            signals.pending & (awaited | effective & !self.mask.unwrap_or(signals.blocked)) != 0
        })
    }

    /// Ends the call that has these registers. We either give it a result, or leave it to the kernel, which does not block if a child
    /// has ended or a signal is pending.
    pub(super) fn end(self, thread: Tracee, registers: Registers, why: Wakeup, now: Time) {
        let left = timespec(self.until.map_or(0, |until| (until - now).max(0)));
        let failure = |errno: i32| Some(-i64::from(errno));
        // Errors of writes are ignored, so a thread that gave us a bad address still gets its result.
        let result = match (self.on, why) {
            (Awaited::Turn(result), _) => result,
            (Awaited::Sleep(address), Wakeup::Signal) => {
                let _ = thread.write_words(address, &left);
                failure(libc::EINTR)
            }
            (Awaited::Sleep(_), _) => Some(0),
            (Awaited::Futex { .. }, Wakeup::Timeout) => failure(libc::ETIMEDOUT),
            // Without a timeout, `SA_RESTART` decides whether it fails (signal(7)).
            (Awaited::Futex { .. }, _) => self.until.and(failure(libc::EINTR)),
            (Awaited::Signal(_), Wakeup::Timeout) => failure(libc::EAGAIN),
            (
                Awaited::Slice
                | Awaited::Files(_)
                | Awaited::Sync(_)
                | Awaited::Child(_)
                | Awaited::Vfork(_)
                | Awaited::Signal(_),
                _,
            ) => None,
        };
        if let Some(result) = result {
            let _ = thread.answer(registers, result);
        }
    }
}
