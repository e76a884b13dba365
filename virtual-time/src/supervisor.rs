//! The nodes of a cluster in virtual time: starts, kills and pauses them, and runs those that have something to do.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Write as _};
use std::net::Ipv4Addr;
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use nix::sched::{CpuSet, sched_getaffinity, sched_getcpu, sched_setaffinity};
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use partita_kernel::clock::{ClockFault, ClockKind};
use tokio::sync::Notify;
use tokio::time::Instant;

use super::choices::Choices;
use super::faults::Refusal;
use super::file_stamps::{FileStamps, OWN_FOLDER};
use super::network::Network;
use super::node_clocks::{self, NodeClocks};
use super::traced::Traced;
use super::watchdog::Watchdog;
use super::world::{Server, World};
use super::{Departure, Disk, Launch, Links, Pipes, SECOND, Stalls, Stuck, Time, duration, time};

/// The nodes get the pids after this one, so that theirs don't depend on how many threads the controller has started.
const LAST_PID: &str = "999";
/// Servers get the pids after this one, since they come after the controller and whatever it has started to find them.
const LAST_PID_BEFORE_SERVERS: &str = "1999";
/// When their test begins, however long the controller has taken to prepare it.
const BEGINNING: Time = 60 * SECOND;

/// The virtual time at this moment of the runtime's clock.
pub fn since(origin: Instant, moment: Instant) -> Time {
    time(moment - origin)
}

/// The virtual time of a cluster of servers, which any thread may read.
#[derive(Clone, Debug, Default)]
pub struct Clock(Arc<AtomicI64>);

impl Clock {
    /// The time since it began.
    pub fn elapsed(&self) -> Duration {
        duration(self.0.load(Relaxed))
    }

    /// The time since the [test began](Supervisor::begin_test).
    pub fn of_test(&self) -> Duration {
        duration(self.0.load(Relaxed) - BEGINNING)
    }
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
    pub woken: Arc<Notify>,
    servers: Option<Servers>,
    /// Found outside of a run, which reports it.
    stuck: Option<(usize, Stuck)>,
    /// The processors that this thread had before it was bound to one.
    processors: Option<CpuSet>,
}

/// What only a cluster of servers has. Its last node is the controller.
#[derive(Debug)]
struct Servers {
    clock: Clock,
    network: Network,
    file_stamps: FileStamps,
}

/// A node, with what outlasts its restarts. The time from a start to the next end is a *life*.
#[derive(Debug)]
struct Host {
    clocks: NodeClocks,
    traced: Option<Traced>,
    lives: u32,
    is_paused: bool,
    /// Whether it was sent SIGKILL, and is yet to be collected.
    is_killed: bool,
    disk: Option<Arc<dyn Disk>>,
    stalls: Option<Arc<dyn Stalls>>,
    /// When it must be looked at; `None` while it waits for input alone.
    due: Option<Time>,
    /// The pid and the status (wait(2)) of its last life, until [`Supervisor::take_exit`] has returned them.
    exit: Option<(i32, i32)>,
    /// The calls that its last life was refused, if that ended by itself.
    refused: Vec<Refusal>,
    departures: Vec<Departure>,
    /// The programs and libraries of its earlier lives.
    code: BTreeSet<PathBuf>,
    log: Option<LogTimes>,
}

impl Supervisor {
    /// Virtual time begins now, on the paused clock of the runtime. `has_own_pids` says that no other program shares our pids.
    pub fn new(seed: u64, nodes: usize, has_own_pids: bool) -> io::Result<Supervisor> {
        let host = |_| Host {
            clocks: NodeClocks::new(seed),
            traced: None,
            lives: 0,
            refused: Vec::new(),
            departures: Vec::new(),
            code: BTreeSet::new(),
            is_paused: false,
            is_killed: false,
            disk: None,
            stalls: None,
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
            woken: Arc::default(),
            servers: None,
            stuck: None,
            processors: None,
        })
    }

    /// For servers with these addresses, and after them the controller with its own. Time passes only by
    /// [`advance`](Supervisor::advance). No other program may share our pids.
    pub fn of_servers(seed: u64, addresses: Vec<Vec<Ipv4Addr>>) -> io::Result<Supervisor> {
        let mut supervisor = Supervisor::new(seed, addresses.len(), true)?;
        supervisor.servers = Some(Servers {
            clock: Clock::default(),
            network: Network::new(Choices::new(seed, addresses.len(), 0), addresses),
            file_stamps: FileStamps::new(node_clocks::start_of_day(seed) + BEGINNING),
        });
        Ok(supervisor)
    }

    /// `None` unless the nodes are servers.
    pub fn clock(&self) -> Option<Clock> {
        Some(self.servers.as_ref()?.clock.clone())
    }

    fn now(&self) -> Time {
        match &self.servers {
            Some(servers) => servers.clock.0.load(Relaxed),
            None => since(self.origin, Instant::now()),
        }
    }

    /// The present as an instant that is only good for comparing with others of this supervisor.
    pub fn instant(&self) -> Instant {
        self.origin + duration(self.now())
    }

    /// Moves the clock of servers on to this time.
    pub fn advance(&mut self, to: Time) {
        if let Some(servers) = &self.servers {
            servers.clock.0.fetch_max(to, Relaxed);
        }
    }

    /// The controller has read its plan and found the programs. How much work that was may differ between runs, and must not matter.
    pub fn begin_test(&mut self) {
        self.advance(BEGINNING);
        let _ = std::fs::write("/proc/sys/kernel/ns_last_pid", LAST_PID_BEFORE_SERVERS);
        let running = self.hosts.iter_mut().filter_map(|host| host.traced.as_mut());
        running.for_each(Traced::begin_anew);
    }

    /// Gives the calling thread all its processors back, for the threads and programs that it starts after the test.
    pub fn end_test(&self) {
        let _ = self
            .processors
            .map(|all| sched_setaffinity(Pid::from_raw(0), &all));
    }

    /// What a clock without faults shows.
    pub fn time_of_day(&self) -> SystemTime {
        UNIX_EPOCH + Duration::from_nanos((node_clocks::start_of_day(self.seed) + self.now()).cast_unsigned())
    }

    /// Starts a node, which must not be running, and returns its pid and its pipes. A file `log_times` records when its log grows.
    pub fn start(
        &mut self,
        node: usize,
        launch: &Launch,
        log_times: Option<&Path>,
    ) -> io::Result<(i32, Option<Pipes>)> {
        if self.hosts.iter().all(|host| host.lives == 0) {
            // Each of these may fail. Then a run is slower, or a node that uses its pid does not repeat, which a second run shows.
            self.processors = bind_to_one_processor().ok();
            let _ = self
                .has_own_pids
                .then(|| std::fs::write("/proc/sys/kernel/ns_last_pid", LAST_PID));
        }
        let now = self.now();
        let host = &mut self.hosts[node];
        if let Some(log_times) = log_times.filter(|_| host.log.is_none()) {
            host.log = Some(LogTimes {
                log: launch.log.try_clone()?,
                length: 0,
                times: File::create(log_times)?,
            });
        }
        let choices = Choices::new(self.seed, node, host.lives);
        let start = || Traced::start(launch, self.servers.is_some(), choices, now);
        let (traced, pipes) = match &self.servers {
            Some(servers) => servers.network.within(node, start),
            None => start(),
        }?;
        let pid = traced.pid();
        (host.traced, host.is_paused) = (Some(traced), false);
        host.lives += 1;
        self.wake(node);
        Ok((pid, pipes))
    }

    /// The calls that a node was refused before it ended by itself.
    pub fn take_refusals(&mut self, node: usize) -> Vec<Refusal> {
        std::mem::take(&mut self.hosts[node].refused)
    }

    /// The calls that were refused or faked in any life of a node, each once.
    pub fn departures(&self, node: usize) -> &[Departure] {
        self.hosts.get(node).map_or(&[], |host| &host.departures)
    }

    /// The programs and libraries of the processes that run, or were killed.
    pub fn code(&self) -> BTreeSet<PathBuf> {
        // A thread that a disk holds may have locked the memory map of its process.
        let running = self
            .hosts
            .iter()
            .flat_map(|host| &host.traced)
            .filter(|it| !it.is_frozen());
        let earlier = self.hosts.iter().flat_map(|host| host.code.clone());
        let all = running.flat_map(Traced::code).chain(earlier);
        // What the run itself has made may lie on a disk without power.
        all.filter(|path| !path.starts_with(OWN_FOLDER)).collect()
    }

    /// The pid of a node that runs or is paused.
    pub fn pid(&self, node: usize) -> Option<i32> {
        self.hosts[node].traced.as_ref().map(Traced::pid)
    }

    /// Sends a signal to these processes of a node, or to all. While it is paused by SIGSTOP, its clocks and timers go on. After SIGKILL,
    /// let its disk go, and then call [`settle`](Supervisor::settle).
    pub fn signal(&mut self, node: usize, signal: Signal, only: Option<&[i32]>) {
        let now = self.now();
        let host = &mut self.hosts[node];
        let Some(traced) = &mut host.traced else { return };
        if signal == Signal::SIGKILL && !traced.is_frozen() {
            host.code.extend(traced.code());
        }
        match signal {
            Signal::SIGSTOP => host.is_paused = true,
            Signal::SIGCONT => {
                host.is_paused = false;
                traced.end_catch(now);
            }
            _ => traced.signal(signal, only),
        }
        host.is_killed |= signal == Signal::SIGKILL;
        self.wake(node);
    }

    /// Waits until what was done to a node has had its effect: it is gone if it was killed, and has stopped again if its disk has let a
    /// call go on. Call it before any node runs again.
    pub fn settle(&mut self, node: usize) {
        let now = self.now();
        let host = &mut self.hosts[node];
        if std::mem::take(&mut host.is_killed) {
            host.exit = host
                .traced
                .take()
                .map(|traced| (traced.pid(), Signal::SIGKILL as i32));
            if let Some(servers) = &mut self.servers {
                servers.network.note_kill(node, now);
                servers.network.look_at(node, now);
            }
        } else if let Some((traced, world)) = self.parts(node).filter(|(traced, _)| traced.is_frozen()) {
            if let Err(stuck) = traced.follow_disk(&world) {
                self.stuck = Some((node, stuck));
            }
            self.wake(node);
        }
    }

    /// Once the test is over: runs one node for so long, or until it ends, while the others and the clock stand still.
    pub fn run_alone(&mut self, node: usize, length: Duration) {
        let start = self.now();
        let Some((traced, mut world)) = self.parts(node) else {
            return;
        };
        let mut next = Some(start);
        while let Some(now) = next.filter(|&now| now - start <= time(length) && traced.exit().is_none()) {
            next = (traced.run(now, &mut world).ok()).and_then(|_| Some(traced.next_due()?.max(now)));
        }
    }

    /// Freezes a node at one of its next calls or readings of the clock. Returns whether that has happened. SIGCONT ends it.
    pub fn catch(&mut self, node: usize) -> bool {
        let (now, host) = (self.now(), &mut self.hosts[node]);
        let running = host
            .traced
            .as_mut()
            .filter(|traced| !host.is_paused && !traced.is_frozen());
        running.map(|traced| traced.begin_catch(now)).is_none()
    }

    /// Call it before the node's first start.
    pub fn set_disk(&mut self, node: usize, disk: Arc<dyn Disk>) {
        self.hosts[node].disk = Some(disk);
    }

    /// Gives a server the network namespace in which it starts.
    pub fn set_namespace(&mut self, node: usize, namespace: OwnedFd) {
        if let Some(servers) = &mut self.servers {
            servers.network.set_namespace(node, namespace);
        }
    }

    /// Begins or ends the stalls of a server's threads. A stall that has begun lasts as long as was chosen.
    pub fn set_stalls(&mut self, node: usize, stalls: Option<Arc<dyn Stalls>>) {
        self.hosts[node].stalls = stalls;
    }

    /// Replaces the faults of all links between servers.
    pub fn set_links(&mut self, links: Box<dyn Links>) {
        let now = self.now();
        if let Some(servers) = &mut self.servers {
            servers.network.set_links(links, now);
        }
    }

    /// The network of servers, and the present time.
    pub fn network(&mut self) -> Option<(&mut Network, Time)> {
        let now = self.now();
        Some((&mut self.servers.as_mut()?.network, now))
    }

    /// Resets a server's connections to the addresses for which this holds. Returns how many there were.
    pub fn reset_connections(&mut self, node: usize, is_meant: impl Fn(Ipv4Addr) -> bool) -> usize {
        self.wake(node);
        let now = self.now();
        (self.servers.as_mut()).map_or(0, |servers| servers.network.reset(node, is_meant, now))
    }

    /// The pid and the status of a node that has ended since the last call.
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
    fn wake(&mut self, node: usize) {
        self.hosts[node].due = Some(0);
        self.woken.notify_one();
    }

    /// A node that runs or is paused, and what it can reach.
    fn parts(&mut self, node: usize) -> Option<(&mut Traced, World<'_>)> {
        let is_controller = node + 1 == self.hosts.len();
        let host = &mut self.hosts[node];
        let server = self.servers.as_mut().map(|servers| Server {
            network: &mut servers.network,
            host: node,
            is_controller,
            disk: host.disk.as_deref(),
            stalls: host.stalls.as_deref(),
            file_stamps: &mut servers.file_stamps,
        });
        let world = World {
            clocks: &host.clocks,
            watchdog: &self.watchdog,
            departures: &mut host.departures,
            server,
        };
        Some((host.traced.as_mut()?, world))
    }

    /// Runs the nodes that are due, and those whose `pipes` have changed, until all their threads wait. Returns the nodes that may
    /// have written or ended.
    pub fn run(&mut self, pipes: &[usize]) -> Result<Vec<usize>, (usize, Stuck)> {
        let (now, time_of_day) = (self.now(), self.time_of_day());
        self.stuck.take().map_or(Ok(()), Err)?;
        let mut active = Vec::new();
        let arrived = self.servers.as_mut().map(|servers| servers.network.deliver(now));
        for node in 0..self.hosts.len() {
            let host = &mut self.hosts[node];
            let is_due = host.due.take_if(|due| *due <= now).is_some();
            let has_input = pipes.contains(&node) || arrived.as_ref().is_some_and(|it| it.contains(&node));
            let may_run = !host.is_paused
                && (is_due || has_input)
                && host.disk.as_ref().is_none_or(|it| it.has_power());
            let (traced, mut world) = match self.parts(node) {
                None if is_due => {
                    active.push(node);
                    continue;
                }
                Some(parts) if may_run => parts,
                _ => continue,
            };
            let has_run = traced.run(now, &mut world);
            let may_have_logged = traced.may_have_logged();
            let (due, exit) = (
                traced.next_due(),
                traced.exit().map(|status| (traced.pid(), status)),
            );
            let host = &mut self.hosts[node];
            if has_run != Ok(false)
                && may_have_logged
                && let Some(log) = &mut host.log
            {
                log.note(time_of_day);
            }
            let has_run = has_run.map_err(|stuck| (node, stuck))?;
            active.extend(has_run.then_some(node));
            host.due = due;
            if exit.is_some() {
                host.refused = host.traced.iter().flat_map(Traced::refusals).collect();
                (host.traced, host.due, host.exit) = (None, None, exit);
            }
            if let Some(servers) = self.servers.as_mut().filter(|_| exit.is_some()) {
                servers.network.look_at(node, now);
            }
        }
        Ok(active)
    }

    /// When the next timer of a node, or the next segment, is due.
    pub fn next_due(&self) -> Option<Time> {
        let segment = self
            .servers
            .as_ref()
            .and_then(|servers| servers.network.next_due());
        self.hosts.iter().filter_map(|host| host.due).chain(segment).min()
    }
}

/// Binds this thread, and so the nodes, to the processor that it is on. They take turns, and waking another processor for each
/// turn would cost more than the turn. Returns the processors that it had.
fn bind_to_one_processor() -> nix::Result<CpuSet> {
    let all = sched_getaffinity(Pid::from_raw(0))?;
    let mut one = CpuSet::new();
    one.set(sched_getcpu()?)?;
    sched_setaffinity(Pid::from_raw(0), &one).map(|()| all)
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
