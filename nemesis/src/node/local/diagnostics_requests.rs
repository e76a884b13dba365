//! Requests that look into a node which is about to be stopped: its threads, its stacks, and a command of the user's.

use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, killpg};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid};
use nix::unistd::Pid;
use serde::{Deserialize, Serialize};

use super::{LocalNode, poll, tied_to_thread};
use crate::mark::VARIABLE;
use crate::node::{CommandSpec, ProcessState};
use crate::procfs::{self, ThreadState};

/// The most that is kept of a command's output, and of a dump, in bytes.
const TEXT_MAX: u64 = 4 << 20;
/// How many threads of a node are described.
const THREADS_MAX: usize = 2_000;
/// A dump has ended when the log has not grown for so long.
const QUIET: Duration = Duration::from_millis(100);

/// A process of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessThreads {
    /// Its pid.
    pub pid: i32,
    /// Its command line.
    pub command: String,
    /// What its threads are doing.
    pub threads: Vec<ThreadState>,
}

/// How a command ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum CommandEnd {
    /// The command exited with 0.
    Succeeded,
    /// The command failed or could not be started, as described.
    Failed(String),
    /// The command was killed at the limit of time.
    TooSlow,
    /// The command was killed at the limit of output.
    TooLong,
}

/// The runtimes that answer SIGQUIT with the stacks of all threads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Runtime {
    /// Prints to standard error, and exits.
    Go,
    /// Prints to standard output, and goes on.
    Jvm,
}

impl LocalNode {
    fn processes(&self) -> Vec<i32> {
        self.state().pid().map(procfs::live_family).unwrap_or_default()
    }

    pub(in crate::node) fn thread_states(&self) -> Vec<ProcessThreads> {
        let mut room = THREADS_MAX;
        let describe = |pid| {
            let threads = procfs::threads(pid).into_iter().take(room);
            let threads = Vec::from_iter(threads.filter_map(|thread| procfs::thread_state(pid, thread)));
            room -= threads.len();
            (!threads.is_empty()).then(|| ProcessThreads {
                pid,
                command: procfs::command(pid),
                threads,
            })
        };
        self.processes().into_iter().filter_map(describe).collect()
    }

    pub(in crate::node) fn run_beside(
        &self,
        mut spec: CommandSpec,
        timeout: Duration,
    ) -> Option<(String, CommandEnd)> {
        spec.env.insert(VARIABLE.into(), self.mark.to_string());
        let pid = self.state().pid().map(|pid| pid.to_string());
        spec.env.insert("PARTITA_PID".into(), pid.unwrap_or_default());
        spec.directory.get_or_insert_with(|| self.folder.clone());
        let spawn = |mut command: Command| self.netns_thread.run(move || command.spawn());
        Some(run_bounded(&spec, timeout, spawn))
    }

    pub(in crate::node) fn dump_stacks(&self, timeout: Duration) -> bool {
        // A paused process would not answer.
        let ProcessState::Running { pid: leader } = self.state() else {
            return false;
        };
        let log = &self.process.log;
        let length = || fs::metadata(log).map_or(0, |log| log.len());
        let before = length();
        let dumping = self.processes().into_iter();
        let dumping = Vec::from_iter(dumping.filter_map(|pid| Some((pid, runtime_that_dumps(pid, log)?))));
        let pids = Vec::from_iter(dumping.iter().map(|&(pid, _)| pid));
        if pids.is_empty() || !self.process.quit(leader, &pids) {
            return false;
        }
        if let Some(it) = &self.process.supervised {
            it.supervisor.lock().run_alone(it.index, timeout);
            return true;
        }
        let (mut seen, mut since) = (before, Instant::now());
        poll(timeout, || {
            let now = length();
            if now != seen {
                (seen, since) = (now, Instant::now());
            }
            dumping.iter().all(|&(pid, runtime)| {
                !procfs::is_alive(pid)
                    || runtime == Runtime::Jvm
                        && since.elapsed() >= QUIET
                        && self.log_since(before).contains("Full thread dump")
            })
        });
        true
    }

    pub(in crate::node) fn log_since(&self, offset: u64) -> String {
        let mut bytes = Vec::new();
        // Without a log there is nothing to tell.
        let _ = File::open(&self.process.log).and_then(|mut log| {
            log.seek(SeekFrom::Start(offset))?;
            log.take(TEXT_MAX).read_to_end(&mut bytes)
        });
        String::from_utf8_lossy(&bytes).into_owned()
    }
}

/// The runtime of a process, if SIGQUIT would put a dump into this log. It would merely kill one that has no handler: a JVM with
/// `-Xrs`, or one that has only just started.
fn runtime_that_dumps(pid: i32, log: &Path) -> Option<Runtime> {
    let (runtime, output) = if procfs::has_mapped(pid, Path::new("/libjvm.so")).ok()? {
        (Runtime::Jvm, 1)
    } else if is_go(&procfs::executable(pid).ok()?)? {
        (Runtime::Go, 2)
    } else {
        return None;
    };
    let identity = |file: fs::Metadata| (file.dev(), file.ino());
    let is_logged = identity(procfs::open_file(pid, output).ok()?) == identity(fs::metadata(log).ok()?);
    (is_logged && procfs::catches(pid, Signal::SIGQUIT as i32)).then_some(runtime)
}

/// Whether a 64-bit ELF file has one of the sections that Go's linker writes, and that stripping leaves (elf(5)).
fn is_go(program: &File) -> Option<bool> {
    let read = |at: u64, length: u64| {
        let mut bytes = vec![0; usize::try_from(length).ok().filter(|&length| length <= 1 << 16)?];
        program.read_exact_at(&mut bytes, at).ok().map(|()| bytes)
    };
    let number = |at: u64, length: u64| {
        let bytes = read(at, length)?;
        Some(
            bytes
                .iter()
                .rev()
                .fold(0, |number, &byte| number << 8 | u64::from(byte)),
        )
    };
    if read(0, 6)? != b"\x7fELF\x02\x01" {
        return None;
    }
    let (sections, size, of_names) = (number(0x28, 8)?, number(0x3a, 2)?, number(0x3e, 2)?);
    let header = sections.checked_add(size * of_names).filter(|&at| at < 1 << 62)?;
    let names = read(number(header + 0x18, 8)?, number(header + 0x20, 8)?)?;
    let mut names = names.split(|&byte| byte == 0);
    Some(names.any(|name| name == b".go.buildinfo" || name.ends_with(b".gopclntab")))
}

/// Runs a command that `spawn` starts, and returns both its outputs. Its whole process group is gone afterwards.
pub(crate) fn run_bounded(
    spec: &CommandSpec,
    timeout: Duration,
    spawn: impl FnOnce(Command) -> io::Result<Child>,
) -> (String, CommandEnd) {
    let start = || -> io::Result<_> {
        let (output, writer) = io::pipe()?;
        let mut command = Command::new(&spec.program);
        command.args(&spec.args).envs(&spec.env).process_group(0);
        command.current_dir(spec.directory.as_deref().unwrap_or(Path::new(".")));
        command
            .stdin(Stdio::null())
            .stdout(writer.try_clone()?)
            .stderr(writer);
        Ok((spawn(tied_to_thread(command))?, output))
    };
    let (mut child, output) = match start() {
        Ok(started) => started,
        Err(error) => {
            let why = format!("`{}` can't be started: {error}", spec.program.display());
            return (String::new(), CommandEnd::Failed(why));
        }
    };
    let (send, pieces) = mpsc::channel();
    // A process that has left the group may keep the pipe open, so nobody waits for this thread.
    std::thread::spawn(move || {
        let (mut output, mut buffer) = (output.take(TEXT_MAX + 1), vec![0; 1 << 16]);
        while let Ok(length @ 1..) = output.read(&mut buffer)
            && send.send(buffer[..length].to_vec()).is_ok()
        {}
    });
    let (pid, mut bytes) = (Pid::from_raw(child.id().cast_signed()), Vec::new());
    let in_time = poll(timeout, || {
        pieces.try_iter().for_each(|piece| bytes.extend(piece));
        // It is not reaped yet, so that the number of its group stays its own.
        let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT;
        bytes.len() as u64 > TEXT_MAX || waitid(Id::Pid(pid), flags) != Ok(WaitStatus::StillAlive)
    });
    let _ = killpg(pid, Signal::SIGKILL);
    let status = child.wait();
    let deadline = Instant::now() + 10 * QUIET;
    while let Ok(piece) = pieces.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
        bytes.extend(piece);
    }
    let end = match status {
        _ if bytes.len() as u64 > TEXT_MAX => CommandEnd::TooLong,
        _ if !in_time => CommandEnd::TooSlow,
        Ok(status) if status.success() => CommandEnd::Succeeded,
        Ok(status) => CommandEnd::Failed(status.to_string()),
        Err(error) => CommandEnd::Failed(error.to_string()),
    };
    bytes.truncate(TEXT_MAX as usize);
    (String::from_utf8_lossy(&bytes).into_owned(), end)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use partita_skip::wait_limit;

    use super::*;
    use crate::namespaces::NetnsThread;
    use crate::node::KeptData;
    use crate::sandbox::Sandbox;

    fn shell(script: &str) -> CommandSpec {
        CommandSpec {
            program: "sh".into(),
            args: vec!["-c".into(), script.into()],
            ..CommandSpec::default()
        }
    }

    fn node(folder: &Path) -> LocalNode {
        let thread = Arc::new(NetnsThread::open("n1", false).unwrap());
        LocalNode::new("n1", folder, Sandbox::none().mark(), thread)
    }

    #[test]
    fn a_command_is_bounded_in_time_and_output() {
        let run = |script, timeout| run_bounded(&shell(script), timeout, |mut command| command.spawn());
        let failed = CommandEnd::Failed("exit status: 3".into());
        assert_eq!(
            run("sleep 9999 & echo out; echo error >&2; exit 3", wait_limit()),
            ("out\nerror\n".into(), failed)
        );
        assert_eq!(run("sleep 9999", Duration::ZERO).1, CommandEnd::TooSlow);
        let (output, end) = run("yes", wait_limit());
        assert_eq!((output.len() as u64, end), (TEXT_MAX, CommandEnd::TooLong));
    }

    #[test]
    fn a_program_that_gives_no_dump_gets_no_signal_even_if_it_has_a_handler() {
        let folder = tempfile::tempdir().unwrap();
        let node = node(folder.path());
        // Tests that run in the background inherit an ignored SIGQUIT, which a shell can't trap.
        let spec =
            shell("exec env --default-signal=QUIT sh -c 'trap exit QUIT; echo ready; sleep 9999 & wait'");
        let pid = node.start(spec).unwrap().unwrap();
        let is_asleep =
            |process: &ProcessThreads| process.command == "sleep 9999" && process.threads[0].state == 'S';
        assert!(poll(wait_limit(), || node.thread_states().iter().any(is_asleep)));
        assert!(
            procfs::catches(pid, Signal::SIGQUIT as i32) && !procfs::catches(pid, Signal::SIGUSR2 as i32)
        );
        assert!(!node.dump_stacks(wait_limit()));
        let (output, _) = node.run_beside(shell("echo $PARTITA_PID"), wait_limit()).unwrap();
        assert_eq!(output, format!("{pid}\n"));
        assert_eq!(node.log_since(1), "eady\n");
        node.kill();
    }

    #[test]
    fn the_data_of_a_crash_outlasts_later_exits_and_can_be_fetched() {
        let folder = tempfile::tempdir().unwrap();
        let node = node(folder.path());
        fs::create_dir(folder.path().join("data")).unwrap();
        let pid = node.start(shell("echo crash >data/file; echo ready; sleep 9999"));
        assert!(poll(wait_limit(), || !node.log_since(0).is_empty()));
        node.kill();
        node.wait_for_exit(pid.unwrap().unwrap(), wait_limit()).unwrap();
        assert_eq!(node.kept_data(), KeptData::NoCrash);
        for _ in 0..2 {
            let pid = node.start(shell("echo repaired >data/file; exit 1"));
            node.wait_for_exit(pid.unwrap().unwrap(), wait_limit()).unwrap();
        }
        assert_eq!(node.kept_data(), KeptData::Kept);
        let fetched = folder.path().join("controller");
        crate::node::unpack_kept_data(&node.pack_kept_data().unwrap(), &fetched).unwrap();
        assert_eq!(fs::read(fetched.join("data-at-crash/file")).unwrap(), b"crash\n");
    }
}
