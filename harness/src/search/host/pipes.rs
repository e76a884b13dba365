//! The standard input and output of a host. Commands are written while effects are read, since a host may fill its output before it has read
//! a whole batch.

use std::io::{self, Read, Write as _};
use std::os::fd::AsFd as _;
use std::process::{Child, ChildStdin, ChildStdout, ExitStatus};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use nix::errno::Errno;
use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::poll::{PollFd, PollFlags, poll};

/// How often a silent host is asked whether it has ended. One of its children may keep its output open.
const INTERVAL_MS: u8 = 50;

pub(super) struct Pipes {
    child: Child,
    input: ChildStdin,
    output: ChildStdout,
    /// The commands of the batch, and how many of their bytes the host has.
    commands: Vec<u8>,
    written: usize,
    time_left: Duration,
}

impl Pipes {
    pub(super) fn of(mut child: Child) -> anyhow::Result<Pipes> {
        let (input, output) =
            (child.stdin.take().zip(child.stdout.take())).context("the host has no pipes")?;
        fcntl(&input, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        Ok(Pipes {
            child,
            input,
            output,
            commands: Vec::new(),
            written: 0,
            time_left: Duration::ZERO,
        })
    }

    /// Begins to write these commands. Reading finds the end of the output once it has waited for so long in all.
    pub(super) fn send(&mut self, commands: &str, limit: Duration) {
        commands.as_bytes().clone_into(&mut self.commands);
        (self.written, self.time_left) = (0, limit);
        self.write_some();
    }

    pub(super) fn is_overdue(&self) -> bool {
        self.time_left.is_zero()
    }

    /// How the host has ended, if it has.
    pub(super) fn status(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().ok().flatten()
    }

    fn write_some(&mut self) {
        self.written = match self.input.write(&self.commands[self.written..]) {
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
            PollFd::new(self.input.as_fd(), PollFlags::POLLOUT),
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
}

impl Read for Pipes {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while !self.is_overdue() {
            if self.wait(INTERVAL_MS)? {
                return self.output.read(buffer);
            }
            if self.status().is_some() && !self.wait(0)? {
                break;
            }
        }
        Ok(0)
    }
}

impl Drop for Pipes {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
