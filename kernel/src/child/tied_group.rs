//! Ends a whole process group with this process, on any Unix.
//!
//! The kernel's tie reaches only a child, and not the program that a launcher such as `go run` starts. So the group's leader is a shell
//! that waits for a pipe of ours to close, and then kills the group.

use std::io::{self, Write as _};
use std::os::unix::process::{CommandExt as _, ExitStatusExt as _};
use std::process::{Child, Command, Stdio};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;

/// The script of the group's leader. It ignores SIGQUIT, with which the others are asked for their stacks.
const LEADER: &str = "trap '' QUIT; read _; kill -9 0";
/// Likewise, but it first kills the processes that have left the group. It knows them by a variable that they have inherited, which has
/// its own id and that of its parent.
const LEADER_OF_STRAYS: &str = r#"trap '' QUIT; read _
for it in $(grep -lsxz "PARTITA_GROUP=$$-$PPID" /proc/[0-9]*/environ); do it=${it#/proc/}; kill -9 "${it%/*}"; done
kill -9 0"#;

/// A process group that is killed when this is dropped, or this process ends.
#[derive(Debug)]
pub struct TiedGroup {
    leader: Child,
    has_strays: bool,
}

impl TiedGroup {
    /// Starts a group that has only its leader.
    pub fn start() -> io::Result<TiedGroup> {
        TiedGroup::new(false)
    }

    /// Starts a group whose members also end if they leave it, as daemons do. That needs `/proc`.
    pub fn with_strays() -> io::Result<TiedGroup> {
        TiedGroup::new(true)
    }

    fn new(has_strays: bool) -> io::Result<TiedGroup> {
        let mut leader = Command::new("/bin/sh");
        leader
            .args(["-c", if has_strays { LEADER_OF_STRAYS } else { LEADER }])
            .process_group(0);
        leader
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        leader.spawn().map(|leader| TiedGroup { leader, has_strays })
    }

    /// Makes the child of this command a member.
    pub fn add(&self, command: &mut Command) {
        command.process_group(self.leader.id().cast_signed());
        if self.has_strays {
            command.env(
                "PARTITA_GROUP",
                format!("{}-{}", self.leader.id(), std::process::id()),
            );
        }
    }

    /// Sends a signal to all members.
    pub fn signal(&self, signal: Signal) -> nix::Result<()> {
        killpg(Pid::from_raw(self.leader.id().cast_signed()), signal)
    }
}

impl Drop for TiedGroup {
    fn drop(&mut self) {
        let input = self.leader.stdin.take().filter(|_| self.has_strays);
        let is_asked = input.is_some_and(|mut it| it.write_all(b"\n").is_ok());
        // The leader ends by its own signal, unless another has come first.
        if !(is_asked
            && self
                .leader
                .wait()
                .is_ok_and(|it| it.signal() == Some(Signal::SIGKILL as i32)))
        {
            let _ = self.signal(Signal::SIGKILL);
            let _ = self.leader.wait();
        }
    }
}
