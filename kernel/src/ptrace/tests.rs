use std::io::{self, BufRead as _, BufReader, Write as _};
use std::process::{Child, Command, Stdio};

use nix::sys::signal::kill;

use super::*;

/// A shell that runs a script, which has printed its first line. It is seized, and has stopped.
struct Shell(Child, Tracee);

impl Shell {
    fn start(script: &str) -> Option<Shell> {
        let mut command = Command::new("sh");
        command.args(["-c", &format!("echo; {script}")]);
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut output = BufReader::with_capacity(1, child.stdout.as_mut().unwrap());
        output.read_line(&mut String::new()).unwrap();
        let tracee = Tracee(child.id().cast_signed());
        let shell = Shell(child, tracee);
        if partita_skip::skip_optional("ptrace", tracee.seize(Options::PTRACE_O_TRACESYSGOOD).is_ok()) {
            return None;
        }
        tracee.interrupt().unwrap();
        assert_eq!(shell.stop(), Stop::Interrupted);
        Some(shell)
    }

    fn stop(&self) -> Stop {
        wait(Some(self.1), Wait::Peek).unwrap().unwrap().1
    }

    /// Resumes it from its stop, and waits for the next.
    fn next(&self, how: Resume) -> Stop {
        self.1.resume_unnoticed(self.stop(), how).unwrap();
        self.stop()
    }
}

impl Drop for Shell {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[test]
fn a_write_is_seen_and_changed_and_the_end_is_left_to_the_parent() {
    let Some(mut shell) = Shell::start("read word; echo $word; exit 3") else {
        return;
    };
    let tracee = shell.1;
    shell.0.stdin.take().unwrap().write_all(b"cold\n").unwrap();
    let [_, address, length, ..] = loop {
        assert_eq!(shell.next(Resume::ToSystemCall), Stop::SystemCall);
        match tracee.entry().unwrap() {
            Some(entry) if entry.number == libc::SYS_write as u64 => break entry.arguments,
            _ => {}
        }
    };
    assert_eq!(arguments(&tracee.registers().unwrap())[..3], [1, address, length]);
    assert_eq!(tracee.read(address, length as usize).unwrap(), b"cold\n");
    assert_eq!(tracee.read(8, 1), Err(Errno::EFAULT));
    tracee.write(address, b"warm").unwrap();
    assert_eq!(shell.next(Resume::Freely), Stop::Ended(3 << 8));
    assert_eq!(
        io::read_to_string(shell.0.stdout.take().unwrap()).unwrap(),
        "warm\n"
    );
    assert_eq!(shell.0.wait().unwrap().code(), Some(3));
}

#[test]
fn a_real_time_signal_is_reported_and_delivered() {
    let Some(shell) = Shell::start("read _") else {
        return;
    };
    assert!(
        Command::new("sh")
            .args(["-c", &format!("kill -40 {}", shell.1.0)])
            .status()
            .unwrap()
            .success()
    );
    assert_eq!(shell.next(Resume::Freely), Stop::Signal(40));
    assert_eq!(shell.next(Resume::Freely), Stop::Ended(40));
}

#[test]
fn a_paused_process_stays_paused_until_it_is_continued() {
    let Some(mut shell) = Shell::start("read _") else {
        return;
    };
    let tracee = shell.1;
    kill(tracee.pid(), Signal::SIGSTOP).unwrap();
    assert_eq!(shell.next(Resume::Freely), Stop::Signal(libc::SIGSTOP));
    assert_eq!(shell.next(Resume::Freely), Stop::Paused);
    // If it ran, it would now end.
    drop(shell.0.stdin.take());
    tracee.resume_unnoticed(Stop::Paused, Resume::Freely).unwrap();
    assert!(crate::procfs::stat(tracee.0).unwrap().is_stopped());
    assert_eq!(wait(Some(tracee), Wait::Poll), Ok(None));
    kill(tracee.pid(), Signal::SIGCONT).unwrap();
    assert_eq!(shell.stop(), Stop::Interrupted);
}

#[test]
fn a_step_ends_in_a_trap_and_a_held_stop_is_not_reported_again() {
    let Some(shell) = Shell::start("while :; do :; done") else {
        return;
    };
    assert_eq!(shell.next(Resume::OneStep), Stop::Signal(libc::SIGTRAP));
    assert!(shell.1.is_after_step());
    assert_eq!(
        wait(None, Wait::Poll),
        Ok(Some((shell.1, Stop::Signal(libc::SIGTRAP))))
    );
    shell.1.hold();
    assert_eq!(wait(None, Wait::Poll), Ok(None));
}

#[test]
fn a_call_that_only_tracing_has_failed_is_made_again() {
    let Some(mut shell) = Shell::start("read word; echo \"[$word]\"") else {
        return;
    };
    let tracee = shell.1;
    // The test makes its read fail as `epoll_wait` would. A shell would repeat the read by itself, so the test checks that the very
    // next instruction does.
    while tracee
        .entry()
        .unwrap()
        .is_none_or(|entry| entry.number != libc::SYS_read as u64)
    {
        shell.next(Resume::ToSystemCall);
    }
    tracee.resume(Resume::ToSystemCall, 0).unwrap();
    tracee.interrupt().unwrap();
    assert_eq!(
        (shell.stop(), tracee.entry().unwrap().is_none()),
        (Stop::SystemCall, true)
    );
    let mut failed = tracee.registers().unwrap();
    failed.rax = (-i64::from(libc::EINTR)).cast_unsigned();
    tracee.set_registers(failed).unwrap();
    tracee.prepare_restart();
    assert_eq!(shell.next(Resume::ToSystemCall), Stop::Interrupted);
    tracee
        .resume_unnoticed(Stop::Interrupted, Resume::OneStep)
        .unwrap();
    shell.0.stdin.take().unwrap().write_all(b"word\n").unwrap();
    assert_eq!(shell.stop(), Stop::Signal(libc::SIGTRAP));
    let again = tracee.registers().unwrap();
    assert_eq!((again.rip, again.rax.cast_signed() > 0), (failed.rip, true));
}

#[test]
fn a_wait_for_any_tracee_leaves_ordinary_children_alone() {
    let mut child = Command::new("true").spawn().unwrap();
    assert_eq!(wait(None, Wait::Take), Err(Errno::ECHILD));
    assert!(child.wait().unwrap().success());
}
