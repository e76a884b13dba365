//! Starts the first process of a node: traced, with a filter that stops it at the system calls that we handle.

use std::ffi::{CString, OsStr};
use std::fs::File;
use std::io;
use std::os::fd::{AsFd as _, OwnedFd};
use std::os::unix::ffi::OsStrExt as _;

use nix::libc::{self, c_long};
use partita_kernel::child::TracedCommand;
use partita_kernel::descriptors;
use partita_kernel::ptrace::Tracee;
use partita_kernel::seccomp::Calls;

use crate::{Launch, Pipes, environment};

/// Writes of a piped node to standard error don't stop a thread, so that logging is cheap and does not change the order of threads.
const LOGGING: [(c_long, usize, i32); 2] = [
    (libc::SYS_write, 0, libc::STDERR_FILENO),
    (libc::SYS_writev, 0, libc::STDERR_FILENO),
];

/// Nor does a server's `epoll` with a timeout of 0, which is a seventh of Go's calls. A loop of nothing else counts as spinning.
const QUICK_LOOKS: [(c_long, usize, i32); 2] = [(libc::SYS_epoll_wait, 3, 0), (libc::SYS_epoll_pwait, 3, 0)];

const NOT_ALLOWED: &str =
    "virtual time needs ptrace and seccomp, and this machine allows only one or none (see `partita doctor`)";

/// Returns the process, which has stopped before the first instruction of its program.
pub(super) fn launch(launch: &Launch, calls: &[c_long]) -> io::Result<(Tracee, Option<Pipes>)> {
    // Some containers allow ptrace but not copying descriptors. Each wait for one would then be blamed on the node.
    if let Some(why) = descriptors::why_unreachable() {
        let text = format!("virtual time must look at the nodes' descriptors, but {why}");
        return Err(io::Error::other(text));
    }
    let text = |text: &OsStr| CString::new(text.as_bytes());
    let program = which::which(&launch.program).unwrap_or_else(|_| launch.program.clone());
    let arguments = launch.arguments.iter().map(|word| text(word.as_ref()));
    let ((its_input, input), (output, its_output)) = (io::pipe()?, io::pipe()?);
    let nothing = File::open("/dev/null")?;
    let (standard, except) = match launch.is_piped {
        true => (
            [its_input.as_fd(), its_output.as_fd(), launch.log.as_fd()],
            &LOGGING[..],
        ),
        false => (
            [nothing.as_fd(), launch.log.as_fd(), launch.log.as_fd()],
            &QUICK_LOOKS[..],
        ),
    };
    let command = TracedCommand {
        program: text(program.as_os_str())?,
        arguments: arguments.collect::<Result<_, _>>()?,
        variables: environment::of_node(launch)
            .iter()
            .map(|it| text(it))
            .collect::<Result<_, _>>()?,
        directory: text(launch.directory.as_os_str())?,
        standard,
        calls: Calls {
            trapped: calls,
            except,
            only: super::system_calls::ONLY_WITH,
        },
    };
    let child = command.spawn()?.ok_or_else(|| io::Error::other(NOT_ALLOWED))?;
    let pipes = (OwnedFd::from(input).into(), OwnedFd::from(output).into());
    Ok((child, launch.is_piped.then_some(pipes)))
}
