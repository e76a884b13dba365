//! Ends a whole process group with this process, on any Unix.
//!
//! The kernel's tie reaches only a child, and not the program that a launcher such as `go run` starts. So the group's leader is a shell
//! that waits for a pipe of ours to close, and then kills the group.

use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::{Child, Command, Stdio};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

/// The script of the group's leader. It ignores SIGQUIT, with which the others are asked for their stacks.
const LEADER: &str = "trap '' QUIT; read _; kill -9 0";

/// A process group that is killed when this is dropped, or this process ends.
#[derive(Debug)]
pub struct TiedGroup(Child);

impl TiedGroup {
    /// Starts a group that has only its leader.
    pub fn start() -> io::Result<TiedGroup> {
        let mut leader = Command::new("/bin/sh");
        leader.args(["-c", LEADER]).process_group(0);
        leader
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        leader.spawn().map(TiedGroup)
    }

    /// Makes the child of this command a member.
    pub fn add(&self, command: &mut Command) {
        command.process_group(self.0.id().cast_signed());
    }

    /// Sends a signal to all members.
    pub fn signal(&self, signal: Signal) -> nix::Result<()> {
        killpg(Pid::from_raw(self.0.id().cast_signed()), signal)
    }
}

impl Drop for TiedGroup {
    fn drop(&mut self) {
        let _ = self.signal(Signal::SIGKILL);
        let _ = self.0.wait();
    }
}
