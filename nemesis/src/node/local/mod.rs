//! A node that Partita starts on this machine: its process, network namespace, folder, disk and clocks.
//!
//! Its methods serve the [requests](super::requests) of the same names, and are documented there.

mod child;
mod clock_requests;
mod crash_copy;
mod crash_states;
mod data_directory_requests;
mod diagnostics_requests;
mod disk_requests;
mod earlier_crashes;
mod exit_cause;
mod expected_exit;
mod final_heal;
mod log_tail;
mod pause_throttle_freeze;
mod refused_exit;
mod rlimit;
mod short_command;
mod stall_requests;
mod supervised;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::File;
use std::io::Read;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant, SystemTime};

use parking_lot::Mutex;

use self::child::Process;
pub(crate) use self::child::{Pipes, Root, tied_to_thread};
pub(super) use self::clock_requests::describe_offset;
pub(crate) use self::crash_copy::unpack_kept_data;
pub use self::crash_copy::{DATA_AT_CRASH, KeptData};
pub use self::crash_states::{Place, RecordedDisk, StateFolder};
pub(crate) use self::diagnostics_requests::run_bounded;
pub use self::diagnostics_requests::{CommandEnd, ProcessThreads};
pub use self::earlier_crashes::EARLIER_CRASHES;
use self::expected_exit::ExpectedExit;
pub(crate) use self::log_tail::{read_from, tail};
pub(crate) use self::rlimit::Resource;
pub(crate) use self::supervised::Supervised;
use super::process_spec::Exits;
use super::{CommandSpec, OsError, ProcessState};
use crate::cgroup_freezer::{self, Freezer};
use crate::clock::NodeClock;
use crate::disk::{DamageTurns, Disk, SyncInterceptor};
use crate::fault_evidence::FaultEvidence;
use crate::mark::Mark;
use crate::namespaces::NetnsThread;
use crate::thread_stall::{Stalls, TracerTurn, Untraced};
use crate::{procfs, tcp_table};

#[derive(Debug)]
pub(crate) struct LocalNode {
    /// First, so that it is undone before the rest is dropped.
    held: Mutex<BTreeMap<u64, Held>>,
    name: String,
    folder: PathBuf,
    mark: Mark,
    netns_thread: Arc<NetnsThread>,
    process: Arc<Process>,
    clock: NodeClock,
    tracer_turn: Arc<TracerTurn>,
    disk: OnceLock<Arc<Disk>>,
    /// Whether `failed-call` has hit its last process.
    has_failed_call: AtomicBool,
    /// Whether a [`StateFolder`] is mounted.
    is_on_crash_states: AtomicBool,
    damage_turns: Mutex<DamageTurns>,
    crashes: Mutex<crash_copy::Crashes>,
    root: OnceLock<Root>,
    spec: Mutex<Option<CommandSpec>>,
    /// The commands of its next restarts, if they differ. Each goes to the end when it has been used.
    specs_in_turn: Mutex<VecDeque<CommandSpec>>,
    /// Whether it is started with its other program.
    on_other: AtomicBool,
    /// Whether it keeps its other program, whatever is healed.
    keeps_other: AtomicBool,
    /// By fault: how many seconds its time since boot is to be ahead.
    uptime_shifts: Mutex<BTreeMap<u64, i64>>,
    /// Without pipes, the node has no standard input, and its standard output goes to its log.
    pub(crate) pipes: Option<Pipes>,
}

/// What a fault holds on a node. Dropping it ends the fault.
#[derive(Debug)]
enum Held {
    Throttle {
        _worker: Worker<()>,
        _untraced: Untraced,
    },
    Stalls {
        stalls: Arc<Stalls>,
        _worker: Worker<()>,
    },
    Frozen(i32, Freezer),
    Limits(rlimit::Lowered),
    KillOnNewFile(Worker<(Option<PathBuf>, Option<i32>)>),
}

impl LocalNode {
    /// A node that is not started yet. Its processes will carry the mark, and run in the thread's network namespace.
    pub(crate) fn new(name: &str, folder: &Path, mark: &Mark, netns_thread: Arc<NetnsThread>) -> LocalNode {
        LocalNode {
            held: Mutex::default(),
            name: name.to_owned(),
            folder: folder.to_owned(),
            mark: mark.clone(),
            netns_thread,
            process: Process::new(name, folder.join("node.log"), None),
            clock: NodeClock::new(),
            tracer_turn: Arc::default(),
            disk: OnceLock::new(),
            has_failed_call: AtomicBool::new(false),
            is_on_crash_states: AtomicBool::new(false),
            damage_turns: Mutex::default(),
            crashes: Mutex::new(crash_copy::Crashes::new(folder)),
            root: OnceLock::new(),
            spec: Mutex::default(),
            specs_in_turn: Mutex::default(),
            on_other: AtomicBool::new(false),
            keeps_other: AtomicBool::new(false),
            uptime_shifts: Mutex::default(),
            pipes: None,
        }
    }

    /// Lets a supervisor run the node's process.
    pub(crate) fn under(mut self, supervised: Supervised) -> LocalNode {
        self.process = Process::new(&self.name, self.process.log.clone(), Some(supervised));
        self
    }

    pub(super) fn settle(&self) {
        self.process.settle();
    }

    pub(super) fn disk(&self) -> Option<&Arc<Disk>> {
        self.disk.get()
    }

    pub(super) fn catch_at_work(&self, _: Duration) -> bool {
        true
    }

    pub(super) fn start(&self, spec: CommandSpec) -> Result<Option<i32>, OsError> {
        self.specs_in_turn.lock().clear();
        self.launch(spec)
    }

    fn launch(&self, spec: CommandSpec) -> Result<Option<i32>, OsError> {
        // This is asked only once. A process that ended after the question would be followed by one whose disk has no power.
        if self.state().pid().is_some() {
            *self.spec.lock() = Some(spec);
            return Ok(None);
        }
        let other = self.other(&spec);
        let is_other = other.is_some();
        let mut command = child::command(
            other.unwrap_or(&spec),
            &self.folder,
            &self.process.log,
            &self.mark,
            self.root.get(),
        )?;
        *self.spec.lock() = Some(spec);
        self.damage_turns
            .lock()
            .first_start
            .get_or_insert_with(SystemTime::now);
        let is_on_its_disk = !self.is_on_crash_states.load(Relaxed);
        // A supervisor sees all system calls itself.
        let watched = self
            .disk
            .get()
            .filter(|_| is_on_its_disk && self.process.supervised.is_none());
        let interceptor = watched.map(|disk| disk.watch(&mut command));
        let interceptor = interceptor.transpose()?.flatten();
        if let Some(disk) = self.disk.get() {
            disk.power_on();
            // Whichever fault restarts it, the new process can't know of the failure. See the healing of `failed-call`.
            if self.has_failed_call.swap(false, Relaxed) {
                self.settle_disk();
            }
        }
        if is_on_its_disk {
            self.keep_data_after_crash();
        }
        self.clock.put_into(&mut command);
        let ahead = self.uptime_shift();
        if ahead != 0 {
            partita_kernel::child::shift_boot_time(&mut command, ahead);
        }
        // Tying needs a fork, which costs more than the whole recovery of a small store. A mounted folder implies our own PID
        // namespace, and that ends with us anyway.
        let started = self.process.spawn(
            &self.netns_thread,
            command,
            is_other,
            is_on_its_disk,
            self.pipes.as_ref(),
        )?;
        if started.is_some() && self.process.supervised.is_none() {
            self.clock.booted(ahead);
            // Before the clocks: a thread that waits in a sync can't be stopped to patch them.
            interceptor.map_or(Ok(()), SyncInterceptor::begin)?;
            // Clock faults that are in force apply from the first instructions on.
            if let Err(error) = self.as_tracer(|| self.clock.settle(started)) {
                // The probe after the healing will see it too.
                tracing::warn!("{}: can't apply clock faults: {error}", self.name);
            }
        }
        Ok(started)
    }

    pub(super) fn restart(&self) -> Result<Option<i32>, OsError> {
        let mut in_turn = self.specs_in_turn.lock();
        let next = in_turn.pop_front_if(|_| self.state().pid().is_none());
        in_turn.extend(next.clone());
        drop(in_turn);
        let spec = next.or_else(|| self.spec.lock().clone());
        spec.map_or(Ok(None), |spec| self.launch(spec))
    }

    pub(super) fn set_commands_in_turn(&self, specs: Vec<CommandSpec>) {
        *self.specs_in_turn.lock() = specs.into();
    }

    pub(super) fn set_command(&self, spec: CommandSpec) {
        self.specs_in_turn.lock().clear();
        *self.spec.lock() = Some(spec);
    }

    pub(super) fn command(&self) -> Option<CommandSpec> {
        let spec = self.spec.lock();
        spec.as_ref().map(|spec| self.other(spec).unwrap_or(spec).clone())
    }

    /// The command for its other program, if that is selected.
    fn other<'a>(&self, spec: &'a CommandSpec) -> Option<&'a CommandSpec> {
        spec.other.as_deref().filter(|_| self.on_other.load(Relaxed))
    }

    pub(super) fn use_other_program(&self, other: bool) -> bool {
        let has_other = self.spec.lock().as_ref().is_some_and(|spec| spec.other.is_some());
        self.on_other.store(other && has_other, Relaxed);
        has_other
    }

    pub(super) fn keep_other_program(&self) {
        self.keeps_other.store(self.use_other_program(true), Relaxed);
    }

    pub(super) fn keeps_other_program(&self) -> bool {
        self.keeps_other.load(Relaxed)
    }

    pub(super) fn use_root(&self, root: Root) {
        self.root.get_or_init(|| root);
    }

    pub(super) fn probe_program(&self) -> FaultEvidence {
        let command = self.command().unwrap_or_default();
        let is_it = self.state().pid().is_some_and(|pid| runs(pid, &command));
        let verb = if is_it { "runs" } else { "does not run" };
        FaultEvidence::new(
            is_it,
            format!("{} {verb} {}", self.name, command.program.display()),
        )
    }

    pub(super) fn state(&self) -> ProcessState {
        self.process.state()
    }

    pub(super) fn kill(&self) -> Option<i32> {
        kill(&self.process, self.disk.get())
    }

    pub(super) fn terminate(&self) -> Option<i32> {
        let spec = self.command().unwrap_or_default();
        self.process.terminate(spec.signal_to_end())
    }

    pub(super) fn wait_for_exit(&self, pid: i32, timeout: Duration) -> Option<ProcessState> {
        let state = self.process.wait_for_exit(pid, timeout)?;
        let is_gone = || {
            let is_gone = procfs::live_family(pid).is_empty();
            if !is_gone {
                child::reap_group(pid);
            }
            is_gone
        };
        poll(timeout, is_gone).then_some(state)
    }

    pub(super) fn expect_exit(&self, fault: u64, reason: Option<String>) {
        self.process.expect_exit(fault, reason.map(ExpectedExit::Lasting));
    }

    pub(super) fn exits(&self) -> Exits {
        self.process.exits()
    }

    pub(super) fn log_tail(&self, lines: usize) -> String {
        log_tail::tail(&self.process.log, lines).unwrap_or_default()
    }

    pub(super) fn read_log(&self, from: Option<u64>) -> Option<(Vec<u8>, u64)> {
        log_tail::read_from(&self.process.log, from).ok()
    }

    pub(super) fn unsent_bytes(&self, local: SocketAddr, remote: SocketAddr) -> u64 {
        self.state()
            .pid()
            .map_or(0, |pid| tcp_table::waiting(pid, local, remote))
    }

    pub(super) fn reset_connections(&self, peers: BTreeSet<IpAddr>) -> u64 {
        let leader = self.state().pid().filter(|_| !peers.is_empty());
        let family = leader.map(procfs::live_family).unwrap_or_default();
        tcp_table::reset(&family, |socket| peers.contains(&socket.remote.ip()))
    }

    pub(super) fn is_idle_towards(&self, peers: BTreeSet<IpAddr>) -> bool {
        let pid = self.state().pid();
        pid.is_some_and(|pid| {
            !tcp_table::read(pid)
                .iter()
                .any(|it| peers.contains(&it.remote.ip()))
        })
    }

    pub(super) fn release(&self, fault: u64) {
        drop(self.take_held(fault));
    }

    /// Dropping the result may take a while, so that happens outside the lock.
    fn take_held(&self, fault: u64) -> Option<Held> {
        self.held.lock().remove(&fault)
    }
}

/// Kills a node's processes, and unblocks those that a freezer or the disk keeps from dying.
fn kill(process: &Process, disk: Option<&Arc<Disk>>) -> Option<i32> {
    let pid = process.kill().inspect(|&pid| cgroup_freezer::release(pid));
    if let Some(disk) = disk {
        disk.release();
    }
    pid
}

/// Whether the kernel reports this command for the process. A script counts while its process lives, since it may have
/// replaced itself with any program.
fn runs(pid: i32, command: &CommandSpec) -> bool {
    let line = procfs::command(pid);
    let program = command.program.to_string_lossy();
    let is_executable = || {
        let resolved = command.program.canonicalize();
        resolved.is_ok_and(|path| std::fs::read_link(format!("/proc/{pid}/exe")).is_ok_and(|exe| exe == path))
    };
    line.ends_with(&command.args.join(" "))
        && (line.split(' ').any(|word| word == program) || is_executable())
        || is_script(&command.program)
}

fn is_script(program: &Path) -> bool {
    let (file, mut start) = (
        which::which(program).ok().and_then(|it| File::open(it).ok()),
        [0; 2],
    );
    file.is_some_and(|mut it| it.read_exact(&mut start).is_ok()) && start == *b"#!"
}

/// Blocks until the condition holds. False on timeout.
pub(crate) fn poll(timeout: Duration, mut holds: impl FnMut() -> bool) -> bool {
    let began = Instant::now();
    while !holds() {
        if began.elapsed() >= timeout {
            return false;
        }
        std::thread::sleep(Duration::from_millis(2));
    }
    true
}

/// A thread that loops until its flag is set. Dropping it sets the flag and joins the thread.
#[derive(Debug)]
struct Worker<T> {
    stop: Arc<AtomicBool>,
    thread: Option<JoinHandle<T>>,
}

impl<T> Worker<T> {
    fn spawn(name: &str, work: impl FnOnce(&AtomicBool) -> T + Send + 'static) -> Result<Worker<T>, String>
    where
        T: Send + 'static,
    {
        let stop = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&stop);
        let thread = std::thread::Builder::new()
            .name(name.into())
            .spawn(move || work(&flag));
        let thread = Some(thread.map_err(|error| format!("can't start a thread: {error}"))?);
        Ok(Worker { stop, thread })
    }

    fn finish(&mut self) -> Option<T> {
        self.stop.store(true, Relaxed);
        self.thread.take()?.join().ok()
    }
}

impl<T> Drop for Worker<T> {
    fn drop(&mut self) {
        self.finish();
    }
}
