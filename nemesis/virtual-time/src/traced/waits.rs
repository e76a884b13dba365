//! What a stopped thread waits for, and how its system call ends.

use std::os::fd::{AsFd as _, OwnedFd};

use nix::libc;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use partita_kernel::procfs;
use partita_kernel::ptrace::{Registers, Tracee};

use super::clock_page::timespec;
use crate::network::SocketId;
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
    /// It would wait in a way that we don't know.
    Unknown(&'static str),
    /// It fails with this error, though a real machine has it.
    Refused(&'static str, nix::errno::Errno),
    Udp,
    /// The kernel carries it out, or the call in these registers in its place. The thread stops again at its end.
    Then(Option<Registers>, After),
}

/// What to do once a call has succeeded.
#[derive(Clone, Copy, Debug)]
pub(super) enum After {
    Nothing,
    Socket,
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
    /// It waits only for its turn, from `until` on. Its call then returns this value, or with `None` goes to the kernel.
    Turn(Option<i64>),
    /// It waits for its next slice of time, or is stalled. Its call is handled only then, because a file that is ready now may not be ready then.
    Slice,
    /// The end of a sleep. If a signal comes first, the time that is left goes to this address.
    Sleep(u64),
    Futex {
        address: u64,
        value: u32,
        bits: u32,
    },
    Files(Files),
    /// The end of a handshake, or room in a TCP socket. Its call is then handled anew.
    Writable(Files),
    /// The end of a fault that holds up its sync. That is asked again at each `until`.
    Sync(DelayedSync),
    /// Room in a pipe for the rest of a write.
    Room(PipeWrite),
    /// The end of this child, or of any if it is not positive.
    Child(i32),
    /// It has called vfork, and waits until this child starts a program or ends.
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

/// Our copies of descriptors, one of which must become ready.
#[derive(Debug, Default)]
pub(super) struct Files {
    pub(super) files: Vec<(OwnedFd, PollFlags)>,
    /// If none becomes ready in time, the call writes these bytes to these addresses.
    pub(super) on_timeout: Vec<(u64, Vec<u8>)>,
    /// For `select`: where it keeps the time that is left, and the unit of its fraction.
    pub(super) time_left: Option<(u64, Time)>,
    /// Whether the call is a read, which fails at a timeout, and which the kernel restarts after a signal.
    pub(super) is_read: bool,
    /// Whether we must see the call again when a file is ready.
    pub(super) is_ours: bool,
}

impl Files {
    pub(super) fn is_ready(&self) -> bool {
        let files = self
            .files
            .iter()
            .map(|(file, events)| PollFd::new(file.as_fd(), *events));
        !self.files.is_empty() && is_ready(&mut Vec::from_iter(files))
    }
}

fn is_ready(files: &mut [PollFd<'_>]) -> bool {
    loop {
        match poll(files, PollTimeout::ZERO) {
            Err(nix::errno::Errno::EINTR) => {}
            ready => return ready != Ok(0),
        }
    }
}

/// A write to a pipe or a stream socket, which we carry out in pieces that can't block.
#[derive(Debug)]
pub(super) struct PipeWrite {
    pub(super) pipe: OwnedFd,
    pub(super) bytes: Vec<u8>,
    pub(super) written: usize,
}

impl PipeWrite {
    /// Writes what fits. Returns whether the write is over.
    pub(super) fn proceed(&mut self) -> bool {
        while self.written < self.bytes.len() {
            if !is_ready(&mut [PollFd::new(self.pipe.as_fd(), PollFlags::POLLOUT)]) {
                return false;
            }
            let rest = &self.bytes[self.written..];
            match rustix::io::write(&self.pipe, &rest[..rest.len().min(libc::PIPE_BUF)]) {
                Ok(length) => self.written += length,
                Err(_) => break,
            }
        }
        true
    }

    /// The result of a write that is over. `None` if nothing was written: the call then goes to the kernel, which gives the
    /// caller the error and SIGPIPE.
    pub(super) fn result(&self) -> Option<i64> {
        (self.written > 0).then_some(self.written as i64)
    }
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

    /// Whether the call is handled anew when the wait ends for this reason.
    pub(super) fn is_handled_anew(&self, why: Wakeup) -> bool {
        match &self.on {
            Awaited::Slice => true,
            Awaited::Writable(_) | Awaited::Files(Files { is_ours: true, .. }) => why == Wakeup::Ready,
            _ => false,
        }
    }

    pub(super) fn can_be_interrupted(&self) -> bool {
        !matches!(
            self.on,
            Awaited::Turn(_) | Awaited::Slice | Awaited::Room(_) | Awaited::Vfork(_) | Awaited::Sync(_)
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

    /// Ends the call that has these registers. We either give it a result, or leave it to the kernel, which does not block if a file is
    /// ready or a signal is pending.
    pub(super) fn end(self, thread: Tracee, registers: Registers, why: Wakeup, now: Time) {
        let left = timespec(self.until.map_or(0, |until| (until - now).max(0)));
        let failure = |errno: i32| Some(-i64::from(errno));
        // Errors of writes are ignored, so a thread that gave us a bad address still gets its result.
        let result = match (self.on, why) {
            (Awaited::Turn(result), _) => result,
            (Awaited::Room(write), _) => write.result(),
            (Awaited::Writable(_), _) => {
                // The handler runs, and then the instruction `syscall` once more, as with `SA_RESTART`.
                let again = Registers {
                    rip: registers.rip - 2,
                    ..registers
                };
                let _ = thread.answer(again, registers.orig_rax.cast_signed());
                None
            }
            (Awaited::Sleep(address), Wakeup::Signal) => {
                let _ = thread.write_words(address, &left);
                failure(libc::EINTR)
            }
            (Awaited::Sleep(_), _) => Some(0),
            (Awaited::Futex { .. }, Wakeup::Timeout) => failure(libc::ETIMEDOUT),
            // Without a timeout, `SA_RESTART` decides whether it fails (signal(7)).
            (Awaited::Futex { .. }, _) => self.until.and(failure(libc::EINTR)),
            (Awaited::Signal(_), Wakeup::Timeout) => failure(libc::EAGAIN),
            (Awaited::Files(files), _) => {
                if let Some((address, unit)) = files.time_left {
                    let _ = thread.write_words(address, &[left[0], left[1] / unit]);
                }
                match why {
                    Wakeup::Timeout if files.is_read => failure(libc::EAGAIN),
                    Wakeup::Timeout => {
                        for (address, bytes) in &files.on_timeout {
                            let _ = thread.write(*address, bytes);
                        }
                        Some(0)
                    }
                    Wakeup::Signal if !files.is_read && self.mask.is_none() => failure(libc::EINTR),
                    _ => None,
                }
            }
            (
                Awaited::Slice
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
