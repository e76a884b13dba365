use std::io::{self, BufRead as _, BufReader};
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::libc;

use super::*;
use crate::procfs;
#[cfg(target_arch = "x86_64")]
use crate::ptrace::{self, Resume, Stop, Tracee, Wait};
use crate::seccomp::Calls;

/// Tells a copy of the test program which part it plays.
const ROLE: &str = "PARTITA_KERNEL_TEST_ROLE";

fn sleeper() -> Command {
    let mut command = Command::new("sleep");
    command.arg(partita_skip::beyond_wait_limit().as_secs().to_string());
    command
}

/// Starts this program again, so that one test of this file runs in it with a role.
fn again_as(test: &str, role: &str) -> Child {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args([&format!("child::tests::{test}"), "--nocapture"]);
    command.env(ROLE, role).stdin(Stdio::piped());
    command
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap()
}

#[track_caller]
fn assert_ends(pid: i32) {
    let until = Instant::now() + partita_skip::wait_limit();
    while procfs::is_alive(pid) {
        assert!(Instant::now() < until, "{pid} lives on");
        std::thread::sleep(Duration::from_millis(1));
    }
}

#[test]
fn a_tied_child_and_a_grandchild_in_a_tied_group_end_when_the_parent_is_killed() {
    if std::env::var_os(ROLE).is_some() {
        let (mut tied, mut launcher, group) = (sleeper(), Command::new("sh"), TiedGroup::start().unwrap());
        tie(&mut tied);
        let mut tied = tied.spawn().unwrap();
        let seconds = partita_skip::beyond_wait_limit().as_secs();
        launcher.args([
            "-c",
            &format!("sleep {seconds} & echo {} $! >&2; wait", tied.id()),
        ]);
        group.add(&mut launcher);
        launcher.status().unwrap();
        tied.wait().unwrap();
        return;
    }
    let (mut parent, mut line) = (again_as("a_tied_child_and_a_grandchild", "parent"), String::new());
    BufReader::new(parent.stderr.take().unwrap())
        .read_line(&mut line)
        .unwrap();
    let pids = Vec::from_iter(line.split_whitespace().map(|pid| pid.parse::<i32>().unwrap()));
    let were_alive = Vec::from_iter(pids.iter().map(|&pid| procfs::is_alive(pid)));
    parent.kill().unwrap();
    parent.wait().unwrap();
    assert_eq!(were_alive, [true, true]);
    for pid in pids {
        assert_ends(pid);
    }
}

#[test]
fn a_tied_child_ends_with_the_thread_that_started_it() {
    let mut command = sleeper();
    tie(&mut command);
    let mut child = std::thread::spawn(move || command.spawn())
        .join()
        .unwrap()
        .unwrap();
    assert_eq!(child.wait().unwrap().signal(), Some(libc::SIGKILL));
}

#[test]
fn a_child_exits_if_its_parent_has_ended_before_the_tie() {
    if let Ok(role) = std::env::var(ROLE) {
        let (by_pipe, held) = Parent::outside_namespace().unwrap();
        let _held = (role == "open pipe").then_some(held);
        let parent = match role.as_str() {
            "same id" => Parent::current(),
            "other id" => Parent::this_process(),
            _ => by_pipe,
        };
        return parent.tie().unwrap();
    }
    let roles = ["same id", "other id", "open pipe", "closed pipe"];
    let codes = roles.map(|role| again_as("a_child_exits_if", role).wait().unwrap().code());
    assert_eq!(codes, [0, 137, 0, 137].map(Some));
}

#[test]
fn a_process_with_threads_may_not_fork() {
    std::thread::scope(|scope| assert_eq!(scope.spawn(fork).join().unwrap(), Err(Errno::EDEADLK)));
}

#[test]
fn a_listener_fails_or_allows_the_trapped_calls_and_sees_no_others() {
    if partita_skip::skip_optional("a seccomp listener", try_intercepting().is_ok()) {
        return;
    }
    let mut command = Command::new("sh");
    command.args(["-c", "echo refused || echo failed; ls /no/such/file; echo end"]);
    let calls = Calls {
        trapped: &[libc::SYS_write],
        except: &[(libc::SYS_write, 0, libc::STDERR_FILENO)],
        only: &[],
    };
    let pending = intercept(&mut command, calls).unwrap();
    let mut child = command
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let listener = pending.listener().unwrap();
    for (text, refusal) in [
        ("refused\n", Some(Errno::EIO)),
        ("failed\n", None),
        ("end\n", None),
    ] {
        let call = listener.next().unwrap().unwrap();
        assert_eq!(
            (call.thread, call.arguments[0], call.arguments[2]),
            (child.id(), 1, text.len() as u64)
        );
        listener.answer(call, refusal);
    }
    assert_eq!(
        io::read_to_string(child.stdout.take().unwrap()).unwrap(),
        "failed\nend\n"
    );
    assert!(child.wait().unwrap().success());
    assert!(listener.next().unwrap().is_none());
}

/// Runs a traced child to its next stop. It skips the instruction `rdtsc`, which the dynamic loader has and which raises SIGSEGV.
#[cfg(target_arch = "x86_64")]
pub(crate) fn next_stop(child: Tracee) -> Stop {
    const RDTSC: [u8; 2] = [0x0f, 0x31];
    loop {
        child.resume(Resume::Freely, 0).unwrap();
        let (_, stop) = ptrace::wait(Some(child), Wait::Take).unwrap().unwrap();
        if stop != Stop::Signal(libc::SIGSEGV) {
            return stop;
        }
        let mut registers = child.registers().unwrap();
        assert_eq!(child.read(registers.rip, RDTSC.len()).unwrap(), RDTSC);
        registers.rip += RDTSC.len() as u64;
        child.set_registers(registers).unwrap();
    }
}

#[cfg(target_arch = "x86_64")]
#[test]
fn a_traced_child_has_three_descriptors_and_stops_at_its_filter() {
    use std::ffi::CStr;
    use std::os::fd::AsFd as _;

    let (output, its_output) = io::pipe().unwrap();
    // Unlike the standard library's descriptors, this one would survive exec.
    let inherited = nix::unistd::dup(std::fs::File::open("/dev/null").unwrap()).unwrap();
    let spawn = |program: &CStr, directory: &CStr| {
        let command = TracedCommand {
            program: program.into(),
            arguments: vec![c"-c".into(), c"echo $PPID $NAME $PWD".into()],
            variables: vec![c"NAME=value".into()],
            directory: directory.into(),
            standard: [inherited.as_fd(), its_output.as_fd(), its_output.as_fd()],
            calls: Calls {
                trapped: &[libc::SYS_getppid],
                ..Calls::default()
            },
        };
        command.spawn().map_err(|error| error.kind())
    };
    let Some(child) = spawn(c"/bin/sh", c"/dev").unwrap() else {
        partita_skip::skip_optional("ptrace and seccomp", false);
        return;
    };
    assert_eq!(procfs::descriptors(child.0), Some([0, 1, 2].into()));
    assert_eq!(next_stop(child), Stop::Filtered);
    child.answer(child.registers().unwrap(), 77).unwrap();
    assert_eq!(next_stop(child), Stop::Ended(0));
    assert_eq!(spawn(c"/no/such/program", c"/"), Err(io::ErrorKind::NotFound));
    assert_eq!(spawn(c"/bin/sh", c"/dev/null"), Err(io::ErrorKind::NotADirectory));
    drop(its_output);
    assert_eq!(io::read_to_string(output).unwrap(), "77 value /dev\n");
}
