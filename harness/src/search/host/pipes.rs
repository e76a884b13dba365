//! The standard input and output of a host. Commands are written while effects are read, since a host may fill its output before it has read
//! a whole batch.

use std::io::{self, Read as _, Write as _};
use std::os::fd::AsFd;
use std::process::{Child, ChildStdin, ChildStdout, ExitStatus};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::{PollFd, PollFlags, poll};
use partita_kernel::procfs;

/// How often a silent host is asked whether it has ended. One of its children may keep its output open.
const INTERVAL_MS: u8 = 50;

/// A host that is overdue is watched for a second at a time. It hangs if it uses less of a processor in one, and it is in a loop once
/// it has used the second amount. A busy machine alone makes it neither.
const WATCH: Duration = Duration::from_secs(1);
const BUSY_MIN: Duration = Duration::from_millis(50);
const LOOP_MIN: Duration = Duration::from_secs(5);
/// How long a host gets to end by itself, as it must to write its coverage.
const END_LIMIT: Duration = Duration::from_secs(3);

const REST_BYTES_MAX: usize = 1 << 20;
/// How much is read at once.
const CHUNK_BYTES: usize = 1 << 14;

/// Why a host has not ended its batch in time.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Overdue {
    Waits,
    Loops,
}

pub(super) struct Pipes {
    child: Child,
    /// Until it is closed.
    input: Option<ChildStdin>,
    output: ChildStdout,
    /// The commands of the batch, and how many of their bytes the host has.
    commands: Vec<u8>,
    written: usize,
    /// What it has written, and how much of that is taken.
    effects: Vec<u8>,
    taken: usize,
    time_left: Duration,
    /// The processor time of the host when it was first overdue, and at the last look.
    watched: Option<(Duration, Duration)>,
    pub(super) overdue: Option<Overdue>,
}

impl Pipes {
    pub(super) fn of(mut child: Child) -> anyhow::Result<Pipes> {
        let (input, output) =
            (child.stdin.take().zip(child.stdout.take())).context("the host has no pipes")?;
        fcntl(&input, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        Ok(Pipes {
            child,
            input: Some(input),
            output,
            commands: Vec::new(),
            written: 0,
            effects: Vec::new(),
            taken: 0,
            time_left: Duration::ZERO,
            watched: None,
            overdue: None,
        })
    }

    /// Begins to write these commands. Reading finds the end of the output once it has waited for so long in all.
    pub(super) fn send(&mut self, commands: &str, limit: Duration) {
        commands.as_bytes().clone_into(&mut self.commands);
        (self.written, self.time_left, self.watched) = (0, limit, None);
        self.write_some();
    }

    pub(super) fn commands(&self) -> &[u8] {
        &self.commands
    }

    /// The output up to the end of a line that `find_end` picks among whole lines, and whether there is such an end. Otherwise it is all
    /// that has come in time, or at least `bytes_max` of it.
    pub(super) fn read_to(
        &mut self,
        find_end: fn(&[u8]) -> Option<usize>,
        bytes_max: usize,
    ) -> io::Result<(&[u8], bool)> {
        let mut end = find_end(&self.effects[self.taken..]);
        if end.is_none() {
            self.effects.drain(..std::mem::take(&mut self.taken));
        }
        let mut searched = 0;
        while end.is_none() && self.effects.len() < bytes_max {
            let mut chunk = [0; CHUNK_BYTES];
            let count = self.read(&mut chunk)?;
            if count == 0 {
                break;
            }
            self.effects.extend_from_slice(&chunk[..count]);
            if let Some(last) = memchr::memrchr(b'\n', &chunk[..count]) {
                end = find_end(&self.effects[searched..]).map(|it| searched + it);
                searched = self.effects.len() - count + last + 1;
            }
        }
        let start = self.taken;
        self.taken = end.map_or(self.effects.len(), |it| start + it);
        Ok((&self.effects[start..self.taken], end.is_some()))
    }

    /// Decides what a host does whose time is over, or gives it more.
    fn watch(&mut self) {
        let family = procfs::family(self.child.id().cast_signed());
        let now: Duration = family
            .into_iter()
            .filter_map(procfs::processor_time_with_children)
            .sum();
        self.overdue = match self.watched {
            Some((first, _)) if now >= first + LOOP_MIN => Some(Overdue::Loops),
            Some((_, last)) if now < last + BUSY_MIN => Some(Overdue::Waits),
            _ => None,
        };
        (self.watched, self.time_left) = (Some((self.watched.map_or(now, |it| it.0), now)), WATCH);
    }

    /// All that the host writes until it ends, or for so long.
    pub(super) fn rest(&mut self, limit: Duration) -> Vec<u8> {
        let (began, mut rest, mut buffer) = (Instant::now(), Vec::new(), [0; 4096]);
        self.written = self.commands.len();
        while began.elapsed() < limit {
            let count = match self.wait(1) {
                Ok(true) => self.output.read(&mut buffer).unwrap_or(0),
                _ => 0,
            };
            if rest.len() < REST_BYTES_MAX {
                rest.extend(&buffer[..count]);
            }
            if count == 0 && self.status().is_some() {
                break;
            } else if count == 0 {
                std::thread::sleep(Duration::from_millis(1));
            }
        }
        rest
    }

    /// How the host has ended, if it has.
    pub(super) fn status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    fn write_some(&mut self) {
        let Some(input) = &mut self.input else { return };
        self.written = match input.write(&self.commands[self.written..]) {
            Ok(count) => self.written + count,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.written,
            // What a host has written before it ended is read even if it takes no more commands.
            Err(_) => self.commands.len(),
        };
    }

    /// Waits a little. Returns whether there is output.
    fn wait(&mut self, milliseconds: u8) -> io::Result<bool> {
        let has_commands = self.written < self.commands.len();
        let mut both = [
            PollFd::new(self.output.as_fd(), PollFlags::POLLIN),
            PollFd::new(
                self.input.as_ref().map_or(self.output.as_fd(), AsFd::as_fd),
                PollFlags::POLLOUT,
            ),
        ];
        let began = Instant::now();
        match poll(&mut both[..=usize::from(has_commands)], milliseconds) {
            Ok(_) | Err(Errno::EINTR) => {}
            Err(error) => return Err(error.into()),
        }
        let has_output = both[0].any() != Some(false);
        // The host is not blamed for a time in which the machine slept.
        let waited = began.elapsed().min(Duration::from_millis(INTERVAL_MS.into()));
        self.time_left = self.time_left.saturating_sub(waited);
        if has_commands {
            self.write_some();
        }
        Ok(has_output)
    }

    /// Returns 0 if the host has ended, or is overdue.
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.overdue.is_none() {
            if self.wait(INTERVAL_MS)? {
                return self.output.read(buffer);
            }
            if self.status().is_some() && !self.wait(0)? {
                break;
            }
            if self.time_left.is_zero() {
                self.watch();
            }
        }
        Ok(0)
    }
}

impl Drop for Pipes {
    fn drop(&mut self) {
        self.input = None;
        if self.overdue.is_none() {
            self.rest(END_LIMIT);
        }
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
