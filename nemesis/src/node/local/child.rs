//! A node's child process: started, signalled, and watched by a thread that records how it ends. In virtual time the
//! [supervisor](super::supervised) does all three.

use std::collections::BTreeMap;
use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::process::{CommandExt, ExitStatusExt as _};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};
use std::sync::{Arc, OnceLock, Weak};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sys::signal::{Signal, kill, killpg};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid, waitpid};
use nix::unistd::Pid;
use parking_lot::{Condvar, Mutex};
use partita_kernel::child;
use serde::{Deserialize, Serialize};

use super::expected_exit::{ExpectedExit, ExpectedExits};
use super::supervised::Supervised;
use super::{exit_cause, log_tail};
use crate::disk::Disk;
use crate::mark::{Mark, VARIABLE};
use crate::namespaces::NetnsThread;
use crate::node::process_spec::{CommandSpec, Exit, Exits, ProcessState, UnexpectedExit};
use crate::procfs;

/// How many lines of its log are kept with an unexpected exit.
const LAST_LINES: usize = 3;
/// How many characters of its last line are kept with an exit that a fault explains.
const QUOTE_WIDTH: usize = 2_000;

/// Takes the standard input and output of each process of a node.
pub(crate) struct Pipes(pub(crate) Box<dyn Fn(ChildStdin, ChildStdout) + Send + Sync>);

impl std::fmt::Debug for Pipes {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Pipes")
    }
}

/// A node's process. Shared with the thread that waits for its exit.
#[derive(Debug)]
pub(super) struct Process {
    node: String,
    pub(super) log: PathBuf,
    inner: Mutex<Inner>,
    /// Changed only while `inner` is locked. It has a lock of its own so that readers never wait for a start.
    state: Mutex<ProcessState>,
    /// How each earlier process has ended, by its pid.
    ends: Mutex<BTreeMap<i32, ProcessState>>,
    changed: Condvar,
    pub(super) supervised: Option<Supervised>,
    pub(super) disk: OnceLock<Weak<Disk>>,
}

/// How we caused a process to end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ending {
    /// The process was asked to end by this signal, which it may answer with any exit code.
    Asked(Signal),
    /// The process was killed.
    Killed,
    /// The process was asked for its stacks. Go exits then, or aborts if `GOTRACEBACK` says so.
    Dumped,
}

impl Ending {
    /// Whether this explains the exit. A process that exited just before our signal was not killed by it, and one that
    /// crashes when asked to exit has crashed.
    fn explains(self, exit: Exit) -> bool {
        let killed = exit.signal() == Some(Signal::SIGKILL as i32);
        match self {
            Ending::Killed => killed,
            Ending::Dumped => true,
            Ending::Asked(signal) => killed || exit.code().is_some() || exit.signal() == Some(signal as i32),
        }
    }
}

#[derive(Debug, Default)]
struct Inner {
    /// Set if we caused the next exit.
    ending: Option<Ending>,
    /// When it last ended.
    ended: Option<Instant>,
    /// Whether it runs the node's other program.
    is_other: bool,
    /// Where its output begins in the log.
    log_start: u64,
    /// How long the log was when we killed it, or asked for its stacks.
    log_end: Option<u64>,
    expected: ExpectedExits,
    exits: Exits,
}

impl Inner {
    /// From where on in the log a panic of the current process is no news.
    fn explained_from(&self) -> Option<u64> {
        self.expected.has_any().then_some(self.log_start).or(self.log_end)
    }
}

impl Process {
    pub(super) fn new(node: &str, log: PathBuf, supervised: Option<Supervised>) -> Arc<Process> {
        Arc::new(Process {
            node: node.to_owned(),
            log,
            inner: Mutex::default(),
            state: Mutex::new(ProcessState::NotStarted),
            ends: Mutex::default(),
            changed: Condvar::new(),
            supervised,
            disk: OnceLock::new(),
        })
    }

    /// On the clock that the process lives by.
    pub(super) fn now(&self) -> Instant {
        let instant = |it: &Supervised| it.supervisor.lock().instant().into_std();
        self.supervised.as_ref().map_or_else(Instant::now, instant)
    }

    fn signal(&self, pid: i32, signal: Signal) {
        match &self.supervised {
            Some(it) => it.supervisor.lock().signal(it.index, signal, None),
            None => signal_family(pid, signal),
        }
    }

    /// In virtual time: lets what was done to the process take effect, and records its end if it has one.
    pub(super) fn settle(&self) {
        let Some(Supervised {
            supervisor, index, ..
        }) = &self.supervised
        else {
            return;
        };
        supervisor.lock().settle(*index);
        let exit = supervisor.lock().take_exit(*index);
        if let Some((pid, status)) = exit {
            self.record_end(&mut self.inner.lock(), pid, Exit(status));
        }
    }

    pub(super) fn state(&self) -> ProcessState {
        *self.state.lock()
    }

    fn set_state(&self, state: ProcessState) {
        let mut now = self.state.lock();
        self.ends
            .lock()
            .extend(now.pid().filter(|_| state.has_ended()).map(|pid| (pid, state)));
        *now = state;
        self.changed.notify_all();
    }

    /// The state, after any signal of ours that is about to change it.
    pub(super) fn settled_state(&self) -> ProcessState {
        let _inner = self.inner.lock();
        self.state()
    }

    pub(super) fn ended(&self) -> Option<Instant> {
        self.inner.lock().ended
    }

    pub(super) fn exits(&self) -> Exits {
        let inner = self.inner.lock();
        let mut exits = inner.exits.clone();
        let from = inner.explained_from().filter(|_| self.state().pid().is_some());
        exits.explained_output.extend(from.map(|from| from..u64::MAX));
        exits
    }

    fn log_length(&self) -> u64 {
        fs::metadata(&self.log).map_or(0, |it| it.len())
    }

    /// Notes that a panic is no news in what was logged from there until now.
    fn explain_output(&self, inner: &mut Inner, from: Option<u64>) {
        let logged = from.map(|from| from..self.log_length());
        inner
            .exits
            .explained_output
            .extend(logged.filter(|it| !it.is_empty()));
    }

    pub(super) fn set_exits(&self, mut exits: Exits) {
        // What `exits` has added about a process that was running ends with the log.
        let length = self.log_length();
        exits
            .explained_output
            .iter_mut()
            .for_each(|it| it.end = it.end.min(length));
        self.inner.lock().exits = exits;
    }

    /// Sets or withdraws a fault's reason for the process to exit.
    pub(super) fn expect_exit(&self, fault: u64, expected: Option<ExpectedExit>) {
        let mut inner = self.inner.lock();
        let from = inner.explained_from().filter(|_| self.state().pid().is_some());
        self.explain_output(&mut inner, from);
        inner.expected.set(fault, expected);
    }

    /// Sets or withdraws the reason that a disk fault gives the process to exit. Such a reason excuses no segmentation fault.
    pub(super) fn expect_deliberate_exit(&self, fault: u64, expected: Option<ExpectedExit>) {
        self.inner.lock().expected.of_disks.insert(fault);
        self.expect_exit(fault, expected);
    }

    /// The fault is healed. A process that it hit may exit because of it only for a little longer.
    pub(super) fn expire_expected_exit(&self, fault: u64) {
        const GRACE: Duration = Duration::from_secs(5);
        self.inner.lock().expected.end(fault, self.now() + GRACE);
    }

    /// Starts the process in the namespace, with the node's other program or its own. `None` if it runs already.
    pub(super) fn spawn(
        self: &Arc<Self>,
        netns_thread: &NetnsThread,
        mut command: Command,
        is_other: bool,
        is_tied: bool,
        pipes: Option<&Pipes>,
    ) -> io::Result<Option<i32>> {
        if pipes.is_some() {
            command.stdin(Stdio::piped()).stdout(Stdio::piped());
        }
        let mut inner = self.inner.lock();
        if self.state().pid().is_some() {
            return Ok(None);
        }
        inner.log_start = self.log_length();
        let (pid, piped) = match &self.supervised {
            Some(supervised) => supervised.start(&command, &self.log, pipes.is_some())?,
            None => {
                let mut command = if is_tied { tied_to_thread(command) } else { command };
                let mut child = netns_thread.run(move || command.spawn())?;
                let (pid, process) = (child.id().cast_signed(), Arc::clone(self));
                let piped = child.stdin.take().zip(child.stdout.take());
                // It records an exit only once it has the lock.
                let watcher = std::thread::Builder::new().name(format!("watch {pid}"));
                watcher.spawn(move || process.watch(&mut child))?;
                (pid, piped)
            }
        };
        (inner.ending, inner.log_end) = (None, None);
        inner.is_other = is_other;
        inner.expected.restart();
        inner.exits.is_down_as_expected = false;
        self.set_state(ProcessState::Running { pid });
        drop(inner);
        if let Some((Pipes(take), (input, output))) = pipes.zip(piped) {
            take(input, output);
        }
        Ok(Some(pid))
    }

    /// Waits for the exit, and records it. A pid can't be reused until its process is reaped, which happens under the lock.
    /// So a signal sent under the lock never hits another process.
    fn watch(&self, child: &mut Child) {
        let pid = child.id().cast_signed();
        wait_for_end(pid);
        let mut inner = self.inner.lock();
        // As when the first process of a container ends. Children that work on would hide what the exit has cost.
        if inner.ending.is_none() {
            signal_family(pid, Signal::SIGKILL);
            kill_writers_of(&self.log);
        }
        let Ok(status) = child.wait() else { return };
        reap_group(pid);
        self.record_end(&mut inner, pid, Exit(status.into_raw()));
    }

    fn record_end(&self, inner: &mut Inner, pid: i32, exit: Exit) {
        let now = self.now();
        inner.ended = Some(now);
        let is_ours = inner.ending.is_some_and(|ending| ending.explains(exit));
        let from = if is_ours {
            inner.explained_from()
        } else {
            Some(inner.log_start)
        };
        self.explain_output(inner, from);
        if is_ours {
            return self.set_state(ProcessState::Killed(exit));
        }
        let output = log_tail::output_since(&self.log, inner.log_start).unwrap_or_default();
        let (last_line, _) = exit_cause::last_words(&output, 1);
        let call = self.refused_call(&last_line).filter(|_| exit.code() != Some(0));
        inner
            .exits
            .at_refused_calls
            .extend(call.map(|call| (pid, call.to_owned())));
        if let Some(reason) = inner
            .expected
            .reason(now, exit_cause::is_segmentation_fault(exit, &output))
        {
            let said = last_line
                .lines()
                .next()
                .map(|it| format!("; its log ends: {:.QUOTE_WIDTH$}", it.trim()));
            let text = format!("pid {pid}, {exit}: {reason}{}", said.unwrap_or_default());
            inner.exits.expected.push(text);
            inner.exits.is_down_as_expected = true;
        } else {
            let (last_words, trace) = exit_cause::last_words(&output, LAST_LINES);
            let trace = trace.or_else(|| exit_cause::earlier_trace(exit, &output));
            let exit = UnexpectedExit {
                node: self.node.clone(),
                pid,
                exit,
                is_other: inner.is_other,
                at: now,
                last_words,
            };
            inner.exits.unexpected.push((exit, trace));
        }
        self.set_state(ProcessState::Exited(exit));
    }

    /// The call that it has just ended at, if we refused one.
    fn refused_call(&self, last_line: &str) -> Option<&'static str> {
        /// A line that is older was not said about this exit.
        const FRESH: Duration = Duration::from_secs(2);
        let disk = self.disk.get().and_then(Weak::upgrade);
        let fuse = disk.as_ref().and_then(|disk| disk.mounted());
        let mut refusals = fuse.map(|disk| disk.refused()).unwrap_or_default();
        if let Some(it) = &self.supervised {
            refusals.extend(it.supervisor.lock().take_refusals(it.index));
        }
        let age = || fs::metadata(&self.log).ok()?.modified().ok()?.elapsed().ok();
        // Real time must decide nothing in virtual time.
        let is_fresh = self.supervised.is_some() || age().is_none_or(|age| age <= FRESH);
        super::refused_exit::call(&refusals, fuse.is_some(), if is_fresh { last_line } else { "" })
    }

    /// Sends SIGKILL to the process and its group. Returns its pid, if there was one.
    pub(super) fn kill(&self) -> Option<i32> {
        let mut inner = self.inner.lock();
        let pid = self.state().pid()?;
        // One that had been asked to end may be doing so now.
        inner.ending.get_or_insert(Ending::Killed);
        inner.log_end.get_or_insert_with(|| self.log_length());
        self.signal(pid, Signal::SIGKILL);
        Some(pid)
    }

    /// Asks the process and its group to end. Returns its pid, if there was one.
    pub(super) fn terminate(&self, signal: Signal) -> Option<i32> {
        let mut inner = self.inner.lock();
        let pid = self.state().pid()?;
        inner.ending.get_or_insert(Ending::Asked(signal));
        self.signal(pid, signal);
        Some(pid)
    }

    /// Sends SIGQUIT to these processes of the node, for their stacks. Whatever becomes of the node then is our doing. False if
    /// `leader` does not run any more.
    pub(super) fn quit(&self, leader: i32, pids: &[i32]) -> bool {
        let mut inner = self.inner.lock();
        if self.state() != (ProcessState::Running { pid: leader }) {
            return false;
        }
        inner.ending = Some(Ending::Dumped);
        inner.log_end.get_or_insert_with(|| self.log_length());
        match &self.supervised {
            Some(it) => it.supervisor.lock().signal(it.index, Signal::SIGQUIT, Some(pids)),
            None => pids
                .iter()
                .for_each(|&pid| _ = kill(Pid::from_raw(pid), Signal::SIGQUIT)),
        }
        true
    }

    /// Stops or continues a running process briefly. It still counts as running, and a paused one stays paused. Only its
    /// group is signalled, because this happens many times a second.
    pub(super) fn hold(&self, pid: i32, still: bool) {
        let _inner = self.inner.lock();
        if self.state() == (ProcessState::Running { pid }) {
            let signal = if still { Signal::SIGSTOP } else { Signal::SIGCONT };
            let _ = killpg(Pid::from_raw(pid), signal);
        }
    }

    /// Does something to a process that must not be killed in the middle of it. `None` if it is not there, or is
    /// already meant to end.
    pub(super) fn unless_ending<T>(&self, pid: i32, work: impl FnOnce() -> T) -> Option<T> {
        let inner = self.inner.lock();
        let is_ending = inner.ending.is_some() || self.state().pid() != Some(pid);
        (!is_ending).then(work)
    }

    /// Stops the process and its group. Returns its pid if it was running.
    pub(super) fn pause(&self) -> Option<i32> {
        let _inner = self.inner.lock();
        let ProcessState::Running { pid } = self.state() else {
            return None;
        };
        self.signal(pid, Signal::SIGSTOP);
        self.set_state(ProcessState::Paused { pid });
        Some(pid)
    }

    /// Continues the process and its group. Returns its pid if it was paused.
    pub(super) fn resume(&self) -> Option<i32> {
        let _inner = self.inner.lock();
        let ProcessState::Paused { pid } = self.state() else {
            return None;
        };
        self.signal(pid, Signal::SIGCONT);
        self.set_state(ProcessState::Running { pid });
        Some(pid)
    }

    /// Waits until the process `pid` has ended and been reaped, and returns how, even if the node has been restarted since.
    /// `None` if that takes too long.
    pub(super) fn wait_for_exit(&self, pid: i32, timeout: Duration) -> Option<ProcessState> {
        self.settle();
        let is_there = |state: &mut ProcessState| state.pid() == Some(pid);
        let mut state = self.state.lock();
        self.changed.wait_while_for(&mut state, is_there, timeout);
        (state.pid() != Some(pid)).then(|| *self.ends.lock().get(&pid).unwrap_or(&state))
    }
}

/// How often to look again while someone traces the process.
const TRACED: Duration = Duration::from_millis(1);

/// Waits until a process of ours has ended, and leaves it to be reaped.
fn wait_for_end(pid: i32) {
    let end = WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT;
    loop {
        match waitid(Id::Pid(Pid::from_raw(pid)), end) {
            Ok(WaitStatus::Exited(..) | WaitStatus::Signaled(..)) | Err(Errno::ECHILD) => return,
            Err(Errno::EINTR) => {}
            // It is stopped for a tracer, which is this process when it changes clocks: wait(2) reports that even if not
            // asked to. EINVAL is a signal without a name.
            Ok(_) | Err(_) => std::thread::sleep(TRACED),
        }
    }
}

/// Signals the whole group atomically, then those that have left it but still descend from it.
fn signal_family(leader: i32, signal: Signal) {
    let mut family = procfs::family(leader);
    let _ = killpg(Pid::from_raw(leader), signal);
    if signal == Signal::SIGSTOP {
        // It may have forked meanwhile, as PostgreSQL does for each connection. Only after a kill are its children not its own any more.
        family = procfs::family(leader);
    }
    let outside = |pid: &i32| procfs::stat(*pid).is_some_and(|stat| stat.group != leader);
    for pid in family.into_iter().filter(outside) {
        let _ = kill(Pid::from_raw(pid), signal);
    }
}

/// Kills the processes whose output goes to a node's log. That finds the orphans that have left its group.
fn kill_writers_of(log: &Path) {
    let identity = |path: &Path| fs::metadata(path).ok().map(|it| (it.dev(), it.ino()));
    let (Some(log), Ok(processes)) = (identity(log), fs::read_dir("/proc")) else {
        return;
    };
    let pids = processes.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse::<i32>().ok());
    // Only links are read first: asking for the status of a file on a disk without power would block.
    let is_log = |pid: i32, descriptor: u8| {
        let link = PathBuf::from(format!("/proc/{pid}/fd/{descriptor}"));
        fs::read_link(&link).is_ok_and(|file| file.ends_with("node.log")) && identity(&link) == Some(log)
    };
    for pid in pids.filter(|&pid| is_log(pid, 1) || is_log(pid, 2)) {
        let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
    }
}

/// Reaps those of a node's children that outlived it and became ours, as the first process of a PID namespace is
/// given every orphan.
pub(super) fn reap_group(leader: i32) {
    while let Ok(status) = waitpid(Pid::from_raw(-leader), Some(WaitPidFlag::WNOHANG)) {
        if status == WaitStatus::StillAlive {
            return;
        }
    }
}

/// The file system of an image, and what the image says about its processes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Root {
    pub(crate) path: PathBuf,
    /// The environment that replaces the controller's.
    pub(crate) environment: BTreeMap<String, String>,
    /// The working directory, within the root.
    pub(crate) directory: PathBuf,
}

impl Root {
    fn put_into(&self, command: &mut Command) -> io::Result<()> {
        command.env_clear().envs(&self.environment);
        child::change_root(command, &self.path, &self.directory)
    }
}

/// The command that starts a node: marked, logged, and in a process group of its own.
pub(super) fn command(
    spec: &CommandSpec,
    folder: &Path,
    log: &Path,
    mark: &Mark,
    root: Option<&Root>,
) -> io::Result<Command> {
    fs::create_dir_all(folder)?;
    let log = OpenOptions::new().create(true).append(true).open(log)?;
    let mut command = Command::new(&spec.program);
    root.map_or(Ok(()), |root| root.put_into(&mut command))?;
    if std::env::var_os("RUST_BACKTRACE").is_none() && !spec.env.contains_key("RUST_BACKTRACE") {
        // A panic is known by its functions. The second keeps ordinary errors from capturing theirs, which is slow.
        command.env("RUST_BACKTRACE", "1").env("RUST_LIB_BACKTRACE", "0");
    }
    if std::env::var_os("UBSAN_OPTIONS").is_none() {
        command.env("UBSAN_OPTIONS", "print_stacktrace=1");
    }
    command
        .args(&spec.args)
        .envs(&spec.env)
        .env(VARIABLE, mark.to_string())
        .current_dir(spec.directory.as_deref().unwrap_or(folder))
        .stdin(Stdio::null())
        .stdout(log.try_clone()?)
        .stderr(log)
        .process_group(0);
    Ok(command)
}

/// Makes the kernel kill the child when the thread that starts it ends, and gives it our original limit on open files.
pub(crate) fn tied_to_thread(mut command: Command) -> Command {
    child::restore_fd_limit(&mut command);
    child::tie(&mut command);
    command
}
