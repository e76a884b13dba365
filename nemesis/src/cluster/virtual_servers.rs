//! A cluster of servers in [virtual time](partita_virtual_time). It exists twice, in two processes.
//!
//! The *supervisor* has the servers' processes, disks and connections. The *controller* has the clients and decides on the faults, as in
//! any run. It is itself run in virtual time, so that adapters and client programs repeat without knowing of it, and it reaches the
//! servers through `supervisor_channel`.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, Read as _, Write as _};
use std::os::fd::AsFd as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use nix::fcntl::{FcntlArg, OFlag, fcntl};
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::signal::Signal;
use parking_lot::Mutex;
use partita_virtual_time::{Launch, Pipes, Supervisor};

use super::hits::Awaited;
use super::supervisor_channel::{Message, Reply, SupervisedNode, tell};
use super::virtual_cluster::virtual_node;
use super::{Cluster, ClusterError, folders, system};
use crate::clock::{SHARED_MEMORY, own_shared_memory};
use crate::network::{CONTROL, Disturbances, Endpoint, Network, VirtualLinks, address, namespace_with};
use crate::node::{Node, Response, Supervised};
use crate::sandbox::{NetworkKind, Sandbox};

/// The controller asks the servers for their status several times a second. If none of its threads runs for so long, it hangs, and the
/// servers' timers would keep the run going for ever.
const SILENCE_MAX: Duration = Duration::from_secs(120);

/// How the controller's test has ended.
#[derive(Debug, Default)]
pub struct Ended {
    /// When its load began, on the clock of the nodes' exits and as their time of day.
    pub load_began: Option<(Instant, SystemTime)>,
    /// What it has [reported](report); `None` if it was stopped before.
    pub result: Option<serde_json::Value>,
}

/// In the controller: it has done all that may differ from run to run.
pub fn begin_test() {
    tell(&Message::TestBegins);
}

/// In the controller: hands the result to the supervisor, which ends this process.
pub fn report(result: serde_json::Value) {
    tell(&Message::Result(result));
}

/// Gives the calling thread namespaces in which servers can reach nothing but through us, and find the same in each run. Returns the
/// path at which they see the run directory. `paths` must stay visible.
fn isolate(run_dir: &Path, paths: &[&Path]) -> io::Result<PathBuf> {
    unshare(CloneFlags::CLONE_NEWNET | CloneFlags::CLONE_NEWIPC)?;
    crate::netlink::set_up("lo")?;
    let run_dir = run_dir.canonicalize()?;
    if !own_shared_memory(&[paths, &[&run_dir]].concat())? {
        return Ok(run_dir);
    }
    partita_virtual_time::link_folders()?;
    let seen_at = Path::new(SHARED_MEMORY).join("run");
    fs::create_dir(&seen_at)?;
    mount(
        Some(&run_dir),
        &seen_at,
        None::<&str>,
        MsFlags::MS_BIND,
        None::<&str>,
    )?;
    Ok(seen_at)
}

impl Cluster {
    /// The supervisor's cluster. `programs` are those of the
    /// controller and the servers. The calling thread must make all later calls.
    #[doc(hidden)]
    pub fn of_supervisor(
        sandbox: &Sandbox,
        names: &[String],
        run_dir: &Path,
        (programs, seed): (&[&Path], u64),
    ) -> Result<Arc<Cluster>, ClusterError> {
        crate::fd_limit::allow_many();
        let run_dir = isolate(run_dir, programs).map_err(system("isolate the servers"))?;
        let servers = (0..names.len()).map(|node| vec![address(Endpoint::Node(node))]);
        let addresses: Vec<_> = servers
            .chain([vec![address(Endpoint::Clients), CONTROL]])
            .collect();
        let mut supervisor =
            Supervisor::of_servers(seed, addresses.clone()).map_err(system("begin virtual time"))?;
        for (node, addresses) in addresses.iter().enumerate() {
            let namespace = namespace_with(addresses).map_err(system("give a node its network"))?;
            supervisor.set_namespace(node, namespace);
        }
        let (supervisor, folders) = (Arc::new(Mutex::new(supervisor)), folders(names, &run_dir)?);
        let node = |index: usize| {
            let supervised = Supervised {
                supervisor: Arc::clone(&supervisor),
                index,
                seen_at: None,
            };
            virtual_node(sandbox, &names[index], &folders[index], supervised, None)
        };
        let nodes = (0..names.len()).map(node).collect::<Result<_, _>>()?;
        let mut cluster = Cluster::of_virtual_links(sandbox, names, folders, nodes, VirtualLinks::new(drop));
        cluster.supervisor = Some(supervisor);
        Ok(Arc::new(cluster))
    }

    /// The controller's cluster.
    #[doc(hidden)]
    pub fn of_controller(
        sandbox: &Sandbox,
        names: &[String],
        run_dir: &Path,
    ) -> Result<Arc<Cluster>, ClusterError> {
        let nodes = (0..names.len()).map(|node| Arc::new(SupervisedNode(node)) as Arc<dyn Node>);
        let links = VirtualLinks::new(|in_force| drop(tell(&Message::Links(in_force))));
        let folders = folders(names, run_dir)?;
        Ok(Arc::new(Cluster::of_virtual_links(
            sandbox,
            names,
            folders,
            nodes.collect(),
            links,
        )))
    }

    fn of_virtual_links(
        sandbox: &Sandbox,
        names: &[String],
        folders: Vec<PathBuf>,
        nodes: Vec<Arc<dyn Node>>,
        links: VirtualLinks,
    ) -> Cluster {
        let mut cluster = Cluster::new(sandbox, names.to_vec(), folders, nodes, Network::Virtual(links));
        cluster.facts.extend(cluster.network.facts());
        // Whatever the machine allows, it has every fault of a network.
        cluster.kind = NetworkKind::Switch;
        cluster
    }

    /// The run's clock reads 0 now.
    #[doc(hidden)]
    pub fn begin_load(&self) {
        if let Network::Virtual(_) = self.network {
            tell(&Message::LoadBegins);
        }
    }

    /// The path at which the controller sees the run directory. It is the same in every run, or a run would not repeat.
    #[doc(hidden)]
    pub fn run_dir_of_controller(&self) -> Option<&Path> {
        self.folders.first()?.ancestors().nth(2)
    }

    /// Starts the controller with these arguments. Runs it and the servers until it has a result, or `until` after its load began.
    /// The servers then stand still. Once `is_interrupted` holds, the controller gets SIGINT. Until the load begins,
    /// `while_starting` is told the virtual time again and again, and may end the run.
    ///
    /// # Errors
    /// When a server or the controller can't run in virtual time.
    #[doc(hidden)]
    pub fn supervise(
        &self,
        (program, arguments): (PathBuf, Vec<String>),
        (until, is_interrupted): (Option<Duration>, &dyn Fn() -> bool),
        on_load: &mut dyn FnMut(),
        while_starting: &mut dyn FnMut(Duration) -> Result<(), String>,
    ) -> Result<Ended, String> {
        let supervisor = self.supervisor.as_ref().ok_or("the cluster has no supervisor")?;
        let start = || {
            let launch = Launch {
                program,
                arguments,
                variables: Vec::new(),
                directory: ".".into(),
                is_piped: true,
                log: File::from(io::stderr().as_fd().try_clone_to_owned()?),
            };
            let (_, pipes) = supervisor.lock().start(self.len(), &launch, None)?;
            Channel::new(pipes.ok_or(io::ErrorKind::BrokenPipe)?)
        };
        let mut channel = start().map_err(|error| format!("can't start the controller: {error}"))?;
        let ended = self.run_servers(
            supervisor,
            &mut channel,
            (until, is_interrupted),
            on_load,
            while_starting,
        );
        let mut supervisor = supervisor.lock();
        supervisor.signal(self.len(), Signal::SIGKILL, None);
        supervisor.settle(self.len());
        supervisor.end_test();
        ended
    }

    fn run_servers(
        &self,
        supervisor: &Mutex<Supervisor>,
        channel: &mut Channel,
        (until, is_interrupted): (Option<Duration>, &dyn Fn() -> bool),
        on_load: &mut dyn FnMut(),
        while_starting: &mut dyn FnMut(Duration) -> Result<(), String>,
    ) -> Result<Ended, String> {
        let clock = supervisor.lock().clock().unwrap_or_default();
        let (controller, origin) = (self.len(), supervisor.lock().origin.into_std());
        let (mut ended, mut was_interrupted, mut has_input) = (Ended::default(), false, false);
        let mut last_heard = Duration::ZERO;
        loop {
            if !was_interrupted && is_interrupted() {
                was_interrupted = true;
                // Not to client programs, which the final reads still need.
                let mut supervisor = supervisor.lock();
                let pid = supervisor.pid(controller);
                supervisor.signal(controller, Signal::SIGINT, Some(pid.as_slice()));
            }
            if ended.load_began.is_none() {
                while_starting(clock.of_test())?;
            }
            let ran = supervisor
                .lock()
                .run(&[controller][..usize::from(std::mem::take(&mut has_input))]);
            let name = |node: usize| {
                self.names
                    .get(node)
                    .map_or("a client program or a command of the target", |it| it)
            };
            let active = ran.map_err(|(node, stuck)| format!("{} {stuck}", name(node)))?;
            // So that an exit is recorded now.
            active
                .iter()
                .filter(|&&node| node != controller)
                .for_each(|&node| _ = self.status(node));
            if active.contains(&controller) {
                let (messages, has_changed) = channel
                    .receive()
                    .map_err(|error| format!("the controller can't be understood: {error}"))?;
                for message in messages {
                    if let Message::LoadBegins = message {
                        on_load();
                    }
                    if let Message::Trapped(fault) = message {
                        channel.send(&supervisor.lock().network().and_then(|it| it.0.trapped(fault)));
                        continue;
                    }
                    match self.answer(supervisor, message, &mut ended) {
                        _ if ended.result.is_some() => return Ok(ended),
                        reply => channel.send(&reply),
                    }
                }
                has_input = channel.flush() | has_changed;
                last_heard = clock.elapsed();
                match supervisor.lock().take_exit(controller) {
                    Some(_) if was_interrupted && ended.load_began.is_none() => return Ok(ended),
                    Some((_, status)) => {
                        return Err(format!(
                            "the controller has ended without a result, with the status {status}"
                        ));
                    }
                    None => {}
                }
            }
            if !has_input {
                let mut supervisor = supervisor.lock();
                let next = supervisor
                    .next_due()
                    .filter(|_| clock.elapsed() - last_heard < SILENCE_MAX)
                    .ok_or("the controller waits for something that does not come")?;
                let last = ended
                    .load_began
                    .zip(until)
                    .map(|((began, _), until)| began + until);
                if last.is_some_and(|last| origin + Duration::from_nanos(next.cast_unsigned()) > last) {
                    return Ok(ended);
                }
                supervisor.advance(next);
            }
        }
    }

    fn answer(&self, supervisor: &Mutex<Supervisor>, message: Message, ended: &mut Ended) -> Reply {
        match message {
            Message::TestBegins => supervisor.lock().begin_test(),
            Message::LoadBegins => {
                let supervisor = supervisor.lock();
                ended.load_began = Some((supervisor.instant().into_std(), supervisor.time_of_day()));
            }
            Message::Links(in_force) => supervisor.lock().set_links(Box::new(Disturbances::new(in_force))),
            Message::SetTrap(fault, event, links) => supervisor
                .lock()
                .network()?
                .0
                .set_trap(fault, Box::new(Awaited(event, links))),
            Message::Trapped(_) => {}
            Message::RemoveTrap { fault, resets } => {
                let mut supervisor = supervisor.lock();
                let (network, now) = supervisor.network()?;
                network.remove_trap(fault, resets, now);
            }
            Message::Result(result) => ended.result = Some(result),
            Message::Request(node, request) => {
                let mut response = self.nodes.get(node)?.handle(request);
                if let Ok(Response::exits(exits)) = &mut response {
                    // These travel as ages in real time, which would differ from run to run. The age of a later instant is 0.
                    let later = Instant::now() + Duration::from_secs(3_600);
                    exits.unexpected.iter_mut().for_each(|(exit, _)| exit.at = later);
                }
                return Some(response);
            }
        }
        None
    }
}

/// The supervisor's ends of the controller's pipes. They never block, since the controller runs only when this thread lets it.
struct Channel {
    pipes: Pipes,
    received: Vec<u8>,
    unsent: VecDeque<u8>,
}

impl Channel {
    fn new(pipes: Pipes) -> io::Result<Channel> {
        for pipe in [pipes.0.as_fd(), pipes.1.as_fd()] {
            fcntl(pipe, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        }
        Ok(Channel {
            pipes,
            received: Vec::new(),
            unsent: VecDeque::new(),
        })
    }

    /// The messages that are complete, and whether the pipe has more room now.
    fn receive(&mut self) -> serde_json::Result<(Vec<Message>, bool)> {
        let before = self.received.len();
        // It fails once the pipe is empty, and keeps what it has read.
        let _ = self.pipes.1.read_to_end(&mut self.received);
        let has_read = self.received.len() > before;
        let complete = self
            .received
            .iter()
            .rposition(|&byte| byte == b'\n')
            .map_or(0, |at| at + 1);
        let messages = serde_json::Deserializer::from_slice(&self.received[..complete]).into_iter();
        let messages = messages.collect::<Result<_, _>>()?;
        self.received.drain(..complete);
        Ok((messages, has_read))
    }

    fn send(&mut self, reply: &impl serde::Serialize) {
        self.unsent
            .extend(serde_json::to_vec(reply).unwrap_or_else(|_| b"null".into()));
        self.unsent.push_back(b'\n');
    }

    /// Writes what fits. Returns whether that was anything.
    fn flush(&mut self) -> bool {
        let written = match self.unsent.make_contiguous() {
            [] => 0,
            bytes => self.pipes.0.write(bytes).unwrap_or(0),
        };
        self.unsent.drain(..written);
        written > 0
    }
}
