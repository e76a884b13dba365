//! Starts the first process of a node: traced, with a filter that stops it at the system calls that we handle.

use std::collections::BTreeMap;
use std::ffi::{CString, OsStr, OsString};
use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::PathBuf;
use std::process::{ChildStdin, ChildStdout};
use std::ptr;

use nix::libc::{self, c_long, sock_filter};
use nix::sys::ptrace::{self, Options};
use nix::sys::signal::{Signal, kill};
use nix::unistd::{ForkResult, fork};

use super::tracee::{Event, Tracee};
use crate::disk::filter_step as step;
use crate::fd_limit;

/// Shells and CI set these anew for each command, and their lengths would move a node's memory.
const CHANGING_VARIABLES: [&str; 5] = ["_", "OLDPWD", "PWD", "SHLVL", "GITHUB_STEP_SUMMARY"];

const NOT_ALLOWED: &str =
    "virtual time needs ptrace and seccomp, and this machine allows only one or none (see `partita doctor`)";

/// How to start a node.
pub(crate) struct Launch {
    pub(crate) program: PathBuf,
    pub(crate) arguments: Vec<String>,
    pub(crate) directory: PathBuf,
    /// Its standard error.
    pub(crate) log: File,
}

/// Returns the process, which has stopped before the first instruction of its program, and its standard input and output.
pub(super) fn launch(launch: &Launch, calls: &[c_long]) -> io::Result<(Tracee, ChildStdin, ChildStdout)> {
    // Containers allow ptrace and refuse this. Without it every wait for a descriptor would look like the node's fault.
    if let Some(why) = crate::tcp_table::why_unreachable() {
        let text = format!("virtual time must look at the nodes' descriptors, but {why}");
        return Err(io::Error::other(text));
    }
    let text = |text: &OsStr| CString::new(text.as_bytes());
    let program = which::which(&launch.program).unwrap_or_else(|_| launch.program.clone());
    let words = launch.arguments.iter().map(OsStr::new);
    let words = [program.as_os_str()].into_iter().chain(words).map(text);
    let (words, variables) = (words.collect::<Result<Vec<_>, _>>()?, environment()?);
    let pointers =
        |texts: &[CString]| Vec::from_iter(texts.iter().map(|it| it.as_ptr()).chain([ptr::null()]));
    let (word_pointers, variable_pointers) = (pointers(&words), pointers(&variables));
    let directory = text(launch.directory.as_os_str())?;
    let ((its_input, input), (output, its_output)) = (io::pipe()?, io::pipe()?);
    let standard = [
        its_input.as_raw_fd(),
        its_output.as_raw_fd(),
        launch.log.as_raw_fd(),
    ];
    let mut steps = filter(calls);
    let filter = libc::sock_fprog {
        len: steps.len() as u16,
        filter: steps.as_mut_ptr(),
    };
    let descriptors = fd_limit::given().map(|(rlim_cur, rlim_max)| libc::rlimit { rlim_cur, rlim_max });

    #[expect(
        unsafe_code,
        reason = "between fork and exec it makes only system calls, on memory that was prepared"
    )]
    let child = unsafe {
        match fork()? {
            ForkResult::Parent { child } => Tracee(child.as_raw()),
            ForkResult::Child => {
                libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL);
                libc::setpgid(0, 0);
                for (number, file) in (0..).zip(standard) {
                    libc::dup2(file, number);
                }
                libc::syscall(libc::SYS_close_range, 3, libc::c_uint::MAX, 0);
                for signal in 1..32 {
                    libc::signal(signal, libc::SIG_DFL);
                }
                if let Some(limit) = &descriptors {
                    libc::setrlimit(libc::RLIMIT_NOFILE, limit);
                }
                // Container engines refuse this. Then a node that depends on addresses does not repeat, which a second run shows.
                libc::personality(libc::ADDR_NO_RANDOMIZE as libc::c_ulong);
                libc::prctl(libc::PR_SET_TSC, libc::PR_TSC_SIGSEGV);
                let is_ready = libc::chdir(directory.as_ptr()) == 0
                    && ptrace::traceme().is_ok()
                    && libc::kill(libc::getpid(), libc::SIGSTOP) == 0
                    && nix::sys::prctl::set_no_new_privs().is_ok()
                    && libc::prctl(libc::PR_SET_SECCOMP, libc::SECCOMP_MODE_FILTER, &raw const filter) == 0;
                if !is_ready {
                    libc::_exit(0);
                }
                libc::execve(
                    word_pointers[0],
                    word_pointers.as_ptr(),
                    variable_pointers.as_ptr(),
                );
                libc::_exit(nix::errno::Errno::last_raw())
            }
        }
    };
    follow_to_exec(child)?;
    Ok((child, OwnedFd::from(input).into(), OwnedFd::from(output).into()))
}

/// The exit code of a child that does not get there is the error of `execve`, or 0 for an earlier one.
fn follow_to_exec(child: Tracee) -> io::Result<()> {
    let options = Options::PTRACE_O_EXITKILL
        | Options::PTRACE_O_TRACESECCOMP
        | Options::PTRACE_O_TRACECLONE
        | Options::PTRACE_O_TRACEFORK
        | Options::PTRACE_O_TRACEVFORK
        | Options::PTRACE_O_TRACEEXEC;
    loop {
        match child.next_event() {
            Some(Event::Executed) => return Ok(()),
            Some(Event::Ended(status)) if libc::WEXITSTATUS(status) != 0 => {
                return Err(io::Error::from_raw_os_error(libc::WEXITSTATUS(status)));
            }
            Some(Event::Ended(_)) | None => return Err(io::Error::other(NOT_ALLOWED)),
            Some(_) if ptrace::setoptions(child.pid(), options).is_ok() => _ = child.resume(0),
            Some(_) => kill(child.pid(), Signal::SIGKILL)?,
        }
    }
}

/// Our own variables, in order.
fn environment() -> io::Result<Vec<CString>> {
    let mut variables = BTreeMap::from_iter(std::env::vars_os());
    variables.retain(|name, _| CHANGING_VARIABLES.iter().all(|changing| name != changing));
    // Otherwise each of these runtimes leaves files that change its next start: a cache, and the JVM's counters in /tmp.
    variables.insert("PYTHONDONTWRITEBYTECODE".into(), "1".into());
    variables
        .entry("JAVA_TOOL_OPTIONS".into())
        .or_insert("-XX:-UsePerfData".into());
    let joined =
        |(name, value): (OsString, OsString)| CString::new([name, value].join(OsStr::new("=")).into_vec());
    Ok(variables.into_iter().map(joined).collect::<Result<_, _>>()?)
}

/// A filter that stops these calls. It lets writes to standard error through, so that logging costs no stop and decides nothing.
fn filter(calls: &[c_long]) -> Vec<sock_filter> {
    const LOAD: u32 = libc::BPF_LD | libc::BPF_W | libc::BPF_ABS;
    const IF_EQUAL: u32 = libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K;
    const RETURN: u32 = libc::BPF_RET | libc::BPF_K;
    // Offsets in `struct seccomp_data`.
    const NUMBER: u32 = 0;
    const FIRST_ARGUMENT: u32 = 16;
    let count = calls.len() as u8;
    let mut steps = vec![
        step(LOAD, NUMBER, 0, 0),
        step(IF_EQUAL, libc::SYS_write as u32, 1, 0),
        step(IF_EQUAL, libc::SYS_writev as u32, 0, 2),
        step(LOAD, FIRST_ARGUMENT, 0, 0),
        step(IF_EQUAL, libc::STDERR_FILENO as u32, count, count + 1),
    ];
    steps.extend(
        (0..count)
            .zip(calls)
            .map(|(at, &call)| step(IF_EQUAL, call as u32, count - at, 0)),
    );
    steps.extend([libc::SECCOMP_RET_ALLOW, libc::SECCOMP_RET_TRACE].map(|action| step(RETURN, action, 0, 0)));
    steps
}
