//! The nodes of a cluster in virtual time: starts, kills and pauses them, and runs those that have something to do.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Write as _};
use std::path::Path;
use std::process::{ChildStdin, ChildStdout};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use nix::sched::{CpuSet, sched_getcpu, sched_setaffinity};
use nix::unistd::Pid;
use partita_kernel::clock::{ClockFault, ClockKind};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::choices::Choices;
use super::node_clocks::{self, NodeClocks};
use super::traced::Traced;
use super::watchdog::Watchdog;
use super::{Launch, Stuck, Time};

/// The nodes get the pids after this one, so that theirs don't depend on how many threads the controller has started.
const LAST_PID: &str = "999";

/// The virtual time at this moment of the runtime's clock.
pub fn since(origin: Instant, moment: Instant) -> Time {
    Time::try_from((moment - origin).as_nanos()).unwrap_or(Time::MAX)
}

/// The nodes of a cluster, which are numbered from 0. Dropping it kills them.
#[derive(Debug)]
pub struct Supervisor {
    seed: u64,
    /// The moment of the runtime's clock at which virtual time began.
    pub origin: Instant,
    hosts: Vec<Host>,
    watchdog: Watchdog,
    has_own_pids: bool,
    /// Wakes whoever calls [`run`](Supervisor::run), when a fault has changed a node.
    pub stirred: Arc<Notify>,
}

/// A node, with what outlasts its restarts. The time from a start to the next end is a *life*.
#[derive(Debug)]
struct Host {
    clocks: NodeClocks,
    traced: Option<Traced>,
    lives: u32,
    is_paused: bool,
    /// When it must be looked at; `None` while it waits for input alone.
    due: Option<Time>,
    /// The pid and the status (wait(2)) of its last life, until [`Supervisor::take_exit`] has returned them.
    exit: Option<(i32, i32)>,
    log: Option<LogTimes>,
}

impl Supervisor {
    /// Virtual time begins now, on the paused clock of the runtime. `has_own_pids` says that no other program shares our pids.
    pub fn new(seed: u64, nodes: usize, has_own_pids: bool) -> io::Result<Supervisor> {
        let host = |_| Host {
            clocks: NodeClocks::new(seed),
            traced: None,
            lives: 0,
            is_paused: false,
            due: None,
            exit: None,
            log: None,
        };
        Ok(Supervisor {
            seed,
            origin: Instant::now(),
            hosts: (0..nodes).map(host).collect(),
            watchdog: Watchdog::start()?,
            has_own_pids,
            stirred: Arc::default(),
        })
    }

    fn now(&self) -> Time {
        since(self.origin, Instant::now())
    }

    /// What a clock without faults shows.
    pub fn time_of_day(&self) -> SystemTime {
        UNIX_EPOCH + Duration::from_nanos((node_clocks::start_of_day(self.seed) + self.now()).cast_unsigned())
    }

    /// Starts a node, which must not be running, and returns its pid and its pipes. The file `log_times` records when its log grows.
    pub fn start(
        &mut self,
        node: usize,
        launch: &Launch,
        log_times: &Path,
    ) -> io::Result<(i32, ChildStdin, ChildStdout)> {
        if self.hosts.iter().all(|host| host.lives == 0) {
            // Each of these may fail. Then a run is slower, or a node that uses its pid does not repeat, which a second run shows.
            let _ = bind_to_one_processor();
            let _ = self
                .has_own_pids
                .then(|| std::fs::write("/proc/sys/kernel/ns_last_pid", LAST_PID));
        }
        let now = self.now();
        let host = &mut self.hosts[node];
        if host.log.is_none() {
            host.log = Some(LogTimes {
                log: launch.log.try_clone()?,
                length: 0,
                times: File::create(log_times)?,
            });
        }
        let (traced, input, output) = Traced::start(launch, Choices::new(self.seed, node, host.lives), now)?;
        let pid = traced.pid();
        (host.traced, host.is_paused) = (Some(traced), false);
        host.lives += 1;
        self.stir(node);
        Ok((pid, input, output))
    }

    /// The pid of a node that runs or is paused.
    pub fn pid(&self, node: usize) -> Option<i32> {
        self.hosts[node].traced.as_ref().map(Traced::pid)
    }

    /// Kills all processes of a node. They are gone when this returns.
    pub fn kill(&mut self, node: usize) {
        self.hosts[node].traced = None;
        self.stir(node);
    }

    /// Whether a node is paused.
    pub fn is_paused(&self, node: usize) -> bool {
        self.hosts[node].is_paused
    }

    /// Pauses or resumes a node. Its clocks and timers go on while it is paused.
    pub fn set_paused(&mut self, node: usize, is_paused: bool) {
        self.hosts[node].is_paused = is_paused;
        self.stir(node);
    }

    /// The pid and the status of a node that has ended by itself since the last call.
    pub fn take_exit(&mut self, node: usize) -> Option<(i32, i32)> {
        self.hosts[node].exit.take()
    }

    /// Begins a fault of a node's clocks, under a number that identifies it.
    pub fn change_clocks(&mut self, node: usize, fault: u64, changes: &BTreeMap<ClockKind, ClockFault>) {
        let now = self.now();
        for (&kind, &change) in changes {
            self.hosts[node].clocks.begin(fault, kind, change, now);
        }
    }

    /// Ends what one fault does to a node's clocks. Returns how far each was ahead.
    pub fn restore_clocks(&mut self, node: usize, fault: u64) -> [i64; 2] {
        let now = self.now();
        let clocks = &mut self.hosts[node].clocks;
        let ahead = ClockKind::ALL.map(|kind| clocks.ahead(kind, now));
        clocks.end(fault, now);
        ahead
    }

    /// Ends all faults of a node's clocks. Returns whether there were any.
    pub fn restore_all_clocks(&mut self, node: usize) -> bool {
        let now = self.now();
        self.hosts[node].clocks.end_all(now)
    }

    /// Makes a node due at once, and wakes the caller of `run`.
    fn stir(&mut self, node: usize) {
        self.hosts[node].due = Some(0);
        self.stirred.notify_one();
    }

    /// Runs the nodes that are due, and those whose `pipes` have changed, until all their threads wait. Returns the nodes that may
    /// have written or ended.
    pub fn run(&mut self, pipes: &[usize]) -> Result<Vec<usize>, (usize, Stuck)> {
        let (now, time_of_day) = (self.now(), self.time_of_day());
        let mut active = Vec::new();
        for (node, host) in self.hosts.iter_mut().enumerate() {
            let is_due = host.due.take_if(|due| *due <= now).is_some();
            let traced = match &mut host.traced {
                None if is_due => {
                    active.push(node);
                    continue;
                }
                Some(traced) if !host.is_paused && (is_due || pipes.contains(&node)) => traced,
                _ => continue,
            };
            let has_run = traced.run(now, &host.clocks, &self.watchdog);
            if has_run != Ok(false)
                && let Some(log) = &mut host.log
            {
                log.note(time_of_day);
            }
            active.extend(has_run.map_err(|stuck| (node, stuck))?.then_some(node));
            host.due = traced.next_due();
            if let Some(status) = traced.exit() {
                host.exit = Some((traced.pid(), status));
                (host.traced, host.due) = (None, None);
            }
        }
        Ok(active)
    }

    /// When the next timer of a node is due.
    pub fn next_due(&self) -> Option<Time> {
        self.hosts.iter().filter_map(|host| host.due).min()
    }
}

/// Binds this thread, and so the nodes, to the processor that it is on. They take turns, and waking another processor for each
/// turn would cost more than the turn.
fn bind_to_one_processor() -> nix::Result<()> {
    let mut one = CpuSet::new();
    one.set(sched_getcpu()?)?;
    sched_setaffinity(Pid::from_raw(0), &one)
}

/// Notes when a node's log had which length, so that its lines can be put between the messages.
#[derive(Debug)]
struct LogTimes {
    log: File,
    length: u64,
    times: File,
}

impl LogTimes {
    /// An error does not stop the test.
    fn note(&mut self, time: SystemTime) {
        let length = self.log.metadata().map_or(self.length, |log| log.len());
        if std::mem::replace(&mut self.length, length) != length {
            let at_us = time.duration_since(UNIX_EPOCH).unwrap_or_default().as_micros();
            let line = format!("{{\"at_us\":{at_us},\"bytes\":{length}}}\n");
            let _ = self.times.write_all(line.as_bytes());
        }
    }
}
