//! The nodes of a run, and the network between them.

mod command_faults;
mod corrupted_nodes;
mod cut_short;
pub mod diagnostics;
pub mod hits;
mod link_faults;
mod milestones;
mod node_names;
mod node_setup;
mod restarts;
mod slow_exits;
mod stdio_cluster;
mod supervisor_channel;
mod test_cases;
mod through_agents;
mod twin;
mod virtual_cluster;
pub mod virtual_servers;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use parking_lot::Mutex;
use partita_history::disk_loss::DiskLoss;
use partita_virtual_time::Supervisor;
use tokio::time::Instant;

use self::command_faults::InForce;
use self::corrupted_nodes::CorruptedNodes;
pub use self::node_names::check_names;
pub use self::restarts::NodeChange;
pub(crate) use self::twin::Twin;
use crate::namespaces::NetnsThread;
use crate::network::{Endpoint, Link, Netns, Network, PortRole, Proxy};
use crate::node::{AttachedNode, CommandSpec, LocalNode, Node, OsError, ProcessState, UnexpectedExit};
use crate::sandbox::{NetworkKind, Sandbox};
use crate::shape::CLIENTS;

/// Why a cluster can't be built or controlled. This is a failure of the harness, not of the system under test.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    /// The names of the nodes can't be used.
    #[error("{0}")]
    Names(String),
    /// The network can't be built or changed.
    #[error("the network failed: {0}")]
    Network(String),
    /// A node's program can't be started.
    #[error("can't start {node} ({program}): {source}")]
    Start {
        /// The node.
        node: String,
        /// Its program.
        program: String,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A disk can't be put under a node.
    #[error("can't mount the disk of {node}: {source}")]
    Disk {
        /// The node.
        node: String,
        /// The error of the operating system.
        source: io::Error,
    },
    /// A node can't be prepared for clock faults.
    #[error("can't prepare {node} for clock faults: {source}")]
    Clock {
        /// The node.
        node: String,
        /// The error of the operating system.
        source: io::Error,
    },
    /// The user's commands did not heal what they had injected.
    #[error("not everything was healed, so do it by hand: {0}")]
    NotHealed(String),
    /// A thread or a socket can't be made.
    #[error("{doing}: {source}")]
    System {
        /// What was being done.
        doing: &'static str,
        /// The error of the operating system.
        source: io::Error,
    },
}

fn system(doing: &'static str) -> impl Fn(io::Error) -> ClusterError {
    move |source| ClusterError::System { doing, source }
}

/// The nodes and the network of one run. Dropping it kills the processes that it started, and removes its network.
///
/// A node is identified by its index in the list that the cluster was made from.
#[derive(Debug)]
pub struct Cluster {
    // Dropped first: it holds the threads of network namespaces, and sockets inside them.
    network: Network,
    nodes: Vec<Arc<dyn Node>>,
    names: Vec<String>,
    folders: Vec<PathBuf>,
    kind: NetworkKind,
    facts: BTreeMap<String, String>,
    has_own_mounts: bool,
    /// The faults that the user's commands injected.
    commands: InForce,
    pub(crate) corrupted: CorruptedNodes,
    cut_short: cut_short::CutShort,
    pub(crate) procedure_turn: tokio::sync::RwLock<()>,
    /// For each node; see [`Cluster::take_disks`].
    disk_turns: Vec<tokio::sync::Mutex<()>>,
    /// The nodes that stay down after an exit with 0.
    may_finish: Mutex<BTreeSet<usize>>,
    trace: std::sync::OnceLock<std::fs::File>,
    changes: Mutex<Vec<(Instant, usize, NodeChange)>>,
    slow_exits: Mutex<slow_exits::SlowExits>,
    /// The nodes that the latest fault hit.
    last_hit: Mutex<Option<Vec<usize>>>,
    /// By the number of the fault.
    milestones: milestones::Milestones,
    /// When each fault last began to interfere with links, or struck at its failpoint.
    pub(crate) imposed: Mutex<BTreeMap<u64, Instant>>,
    /// What the disks lost under each fault, until that is recorded.
    pub(crate) disk_losses: Mutex<BTreeMap<u64, Vec<DiskLoss>>>,
    spans: Mutex<link_faults::Spans>,
    pub(crate) stalls: Mutex<Vec<hits::Stalled>>,
    pub(crate) breakpoint_gap: Mutex<Option<String>>,
    /// How many faults were healed.
    pub(crate) healings: AtomicU64,
    crash_points: Mutex<crate::crash_points::Search>,
    tempo: Mutex<test_cases::Tempo>,
    relay: stdio_cluster::RelaySlot,
    /// In virtual time, it runs the nodes.
    supervisor: Option<Arc<Mutex<Supervisor>>>,
    twins: twin::Twins,
    image: Mutex<Option<crate::image::Mounted>>,
}

impl Cluster {
    /// Builds the network of these nodes, without starting them. Logs go to `<run_dir>/nodes/<node>/node.log`.
    ///
    /// Names consist of lower-case letters, digits and `-`. Call it inside the runtime that will serve the proxy.
    pub async fn start_network(
        sandbox: &Sandbox,
        nodes: &[String],
        run_dir: &Path,
    ) -> Result<Arc<Cluster>, ClusterError> {
        let (names, folders, began) = (nodes, folders(nodes, run_dir)?, Instant::now());
        let (mut nodes, mut threads) = (Vec::<Arc<dyn Node>>::new(), Vec::new());
        for (name, folder) in names.iter().zip(&folders) {
            let thread = NetnsThread::open(name, sandbox.netns().is_some());
            let thread = Arc::new(thread.map_err(system("make a network namespace"))?);
            nodes.push(Arc::new(LocalNode::new(
                name,
                folder,
                sandbox.mark(),
                Arc::clone(&thread),
            )));
            threads.push(thread);
        }
        let network = match sandbox.netns() {
            Some(setup) => Network::Netns(
                Netns::build(setup, threads, &[])
                    .await
                    .map_err(ClusterError::Network)?,
            ),
            None => {
                let proxy = Proxy::build(nodes.iter().map(Arc::downgrade).collect()).await;
                Network::Proxy(proxy.map_err(system("open a port on loopback"))?)
            }
        };
        let facts = network.facts();
        let mut cluster = Cluster::new(sandbox, names.to_vec(), folders, nodes, network);
        let built_in = format!("{} ms", began.elapsed().as_millis());
        cluster.facts.extend(facts);
        cluster.facts.insert("network built in".into(), built_in);
        Ok(Arc::new(cluster))
    }

    /// The cluster whose nodes already run at these addresses. Nothing starts or stops them.
    ///
    /// # Errors
    /// When the names can't be used.
    pub fn attach(
        sandbox: &Sandbox,
        nodes: &[(String, SocketAddr)],
        run_dir: &Path,
    ) -> Result<Arc<Cluster>, ClusterError> {
        let (names, addresses): (Vec<_>, Vec<_>) = nodes.iter().cloned().unzip();
        let (folders, network) = (folders(&names, run_dir)?, Network::Attached(addresses));
        let nodes = vec![Arc::new(AttachedNode) as Arc<dyn Node>; names.len()];
        Ok(Arc::new(Cluster::new(sandbox, names, folders, nodes, network)))
    }

    /// The name of a node's process, such as `pid 4711`, or `start 2` for a container.
    pub(crate) fn process_name(&self, node: usize, pid: i32) -> String {
        format!("{} {pid}", self.node(node).word_for_pid())
    }

    pub(crate) fn new(
        sandbox: &Sandbox,
        names: Vec<String>,
        folders: Vec<PathBuf>,
        nodes: Vec<Arc<dyn Node>>,
        network: Network,
    ) -> Cluster {
        Cluster {
            disk_turns: nodes.iter().map(|_| Default::default()).collect(),
            network,
            nodes,
            names,
            folders,
            kind: sandbox.kind(),
            facts: sandbox.facts(),
            has_own_mounts: sandbox.has_own_mounts(),
            commands: InForce::default(),
            corrupted: CorruptedNodes::default(),
            cut_short: Default::default(),
            may_finish: Mutex::default(),
            trace: Default::default(),
            procedure_turn: Default::default(),
            changes: Mutex::default(),
            slow_exits: Mutex::default(),
            last_hit: Mutex::default(),
            milestones: milestones::Milestones::default(),
            imposed: Mutex::default(),
            disk_losses: Mutex::default(),
            spans: Mutex::default(),
            stalls: Mutex::default(),
            breakpoint_gap: Mutex::default(),
            healings: AtomicU64::new(0),
            crash_points: Mutex::default(),
            tempo: Mutex::new(test_cases::Tempo::USUAL),
            relay: stdio_cluster::RelaySlot::default(),
            supervisor: None,
            twins: twin::Twins::new(sandbox),
            image: Mutex::default(),
        }
    }

    /// The interface to a node.
    pub(crate) fn node(&self, node: usize) -> &dyn Node {
        &*self.nodes[node]
    }

    /// Makes requests that wait, to all these nodes at once. The answers are in the order of `nodes`.
    pub(crate) async fn on_each<T: Send + 'static>(
        &self,
        nodes: &[usize],
        request: impl FnOnce(usize, &dyn Node) -> T + Clone + Send + 'static,
    ) -> Vec<T> {
        // Nothing waits in virtual time, and another thread would answer at a moment that the seed does not decide.
        if self.supervisor.is_some() {
            return Vec::from_iter(
                nodes
                    .iter()
                    .map(|&index| request.clone()(index, self.node(index))),
            );
        }
        let spawn = |&index: &usize| {
            let (node, request) = (Arc::clone(&self.nodes[index]), request.clone());
            tokio::task::spawn_blocking(move || request(index, &*node))
        };
        let mut answers = Vec::new();
        for task in nodes.iter().map(spawn).collect::<Vec<_>>() {
            answers.push(task.await.expect("a request does not panic"));
        }
        answers
    }

    /// Call it just before these nodes are killed or paused. In virtual time, that then strikes in the middle of their work.
    pub(crate) async fn catch_at_work(&self, nodes: &[usize]) {
        /// Most servers do something that often, if only for a heartbeat.
        const TIMEOUT: Duration = Duration::from_millis(100);
        if let Network::Virtual(_) = self.network {
            self.on_each(nodes, |_, node| node.catch_at_work(TIMEOUT)).await;
        }
    }

    /// The number of nodes.
    pub fn len(&self) -> usize {
        self.nodes.len()
    }

    /// Always false: a cluster has nodes.
    pub fn is_empty(&self) -> bool {
        self.nodes.is_empty()
    }

    /// A node's name.
    pub fn name(&self, node: usize) -> &str {
        &self.names[node]
    }

    pub(crate) fn names(&self) -> &[String] {
        &self.names
    }

    /// The index of the node with this name.
    pub fn find(&self, name: &str) -> Option<usize> {
        self.names.iter().position(|known| known == name)
    }

    /// A node's folder in the run directory: its log, and whatever else it writes.
    pub fn folder(&self, node: usize) -> &Path {
        &self.folders[node]
    }

    /// The address that a node must listen on.
    pub fn listen(&self, node: usize, role: PortRole) -> SocketAddr {
        self.network.listen(node, role)
    }

    /// The address at which other nodes reach a node.
    pub fn peer_address(&self, node: usize) -> SocketAddr {
        self.network.dial(node, PortRole::Peer)
    }

    /// The address at which clients reach a node.
    pub fn client_address(&self, node: usize) -> SocketAddr {
        self.network.dial(node, PortRole::Client)
    }

    /// The address at which the controller asks a node for its status (its client port). No fault cuts connections to it that
    /// come from [`control_source`](Cluster::control_source).
    pub fn control_address(&self, node: usize) -> SocketAddr {
        self.network.listen(node, PortRole::Client)
    }

    /// The local address from which to connect to [`control_address`](Cluster::control_address); `None` if any will do.
    pub fn control_source(&self) -> Option<IpAddr> {
        self.network.control_source()
    }

    /// Settings of hosts and network that a report should name.
    pub fn facts(&self) -> &BTreeMap<String, String> {
        &self.facts
    }

    /// What the network is made of.
    pub fn kind(&self) -> NetworkKind {
        self.kind
    }

    /// Starts a node; does nothing if it runs. Returns its pid if it was started.
    pub fn start(&self, node: usize, spec: CommandSpec) -> Result<Option<i32>, ClusterError> {
        let program = spec.program.display().to_string();
        let started = self.marking_log(node, || self.nodes[node].start(spec));
        started.map_err(|source| self.start_error(node, program, source))
    }

    /// Starts a node with its last command; does nothing if it runs or never did. Returns its pid if it was started.
    pub fn restart(&self, node: usize) -> Result<Option<i32>, ClusterError> {
        let started = self.marking_log(node, || self.nodes[node].restart());
        started.map_err(|source| self.start_error(node, "as before".into(), source))
    }

    fn start_error(&self, node: usize, program: String, source: OsError) -> ClusterError {
        let (node, source) = (self.names[node].clone(), source.into());
        ClusterError::Start {
            node,
            program,
            source,
        }
    }

    /// Sets the command for a node's later starts. A running process is not affected.
    pub fn set_command(&self, node: usize, spec: CommandSpec) {
        self.nodes[node].set_command(spec);
    }

    /// Makes a node's restarts take these commands in turn, until it is given another.
    #[doc(hidden)]
    pub fn set_commands_in_turn(&self, node: usize, specs: Vec<CommandSpec>) {
        self.nodes[node].set_commands_in_turn(specs);
    }

    /// The state of a node's process.
    pub fn status(&self, node: usize) -> ProcessState {
        self.nodes[node].state()
    }

    /// Sends SIGKILL to a node and all its children. Returns its pid, if it ran.
    pub fn kill(&self, node: usize) -> Option<i32> {
        self.nodes[node].kill()
    }

    /// Sends SIGTERM, or the node's [own signal](CommandSpec::stop_signal), to a node and all its children. Returns its pid, if
    /// it ran.
    pub fn terminate(&self, node: usize) -> Option<i32> {
        self.nodes[node].terminate()
    }

    /// Selects a node's [other program](CommandSpec::other) for later starts, or its own. A running process is not affected.
    /// False if it has no other program.
    pub fn use_other_program(&self, node: usize, other: bool) -> bool {
        self.nodes[node].use_other_program(other)
    }

    /// Selects a node's [other program](CommandSpec::other) permanently: healing does not undo this.
    pub fn keep_other_program(&self, node: usize) {
        self.nodes[node].keep_other_program();
    }

    /// Whether a node keeps its other program permanently.
    pub fn keeps_other_program(&self, node: usize) -> bool {
        self.nodes[node].keeps_other_program()
    }

    /// The command of a node's next start; `None` if it never had one.
    pub fn command(&self, node: usize) -> Option<CommandSpec> {
        self.nodes[node].command()
    }

    /// Sends SIGSTOP to a node and all its children. Returns its pid, if it ran.
    pub fn pause(&self, node: usize) -> Option<i32> {
        self.nodes[node].pause()
    }

    /// Sends SIGCONT to a paused node and all its children. Returns its pid, if it was paused.
    pub fn resume(&self, node: usize) -> Option<i32> {
        self.nodes[node].resume()
    }

    /// Waits until a killed process and its children are gone. Returns how it ended; `None` on timeout.
    pub async fn wait_for_exit(&self, node: usize, pid: i32, timeout: Duration) -> Option<ProcessState> {
        let wait = move |_, node: &dyn Node| node.wait_for_exit(pid, timeout);
        self.on_each(&[node], wait).await.pop().flatten()
    }

    /// The last lines of a node's log; empty if there is none.
    pub fn log_tail(&self, node: usize, lines: usize) -> String {
        self.nodes[node].log_tail(lines)
    }

    /// Every exit so far that neither a signal of ours nor a fault explains.
    pub fn unexpected_exits(&self) -> Vec<UnexpectedExit> {
        self.crashes().into_iter().map(|(exit, _)| exit).collect()
    }

    /// Declares that a node may exit, even after a restart, because of what its operator did. `None` withdraws that.
    pub fn excuse(&self, node: usize, why: Option<&str>) {
        /// In place of a fault's number; no schedule gets this far.
        const OPERATOR: u64 = u64::MAX;
        self.nodes[node].expect_exit(OPERATOR, why.map(str::to_owned));
    }

    /// Describes each exit that a fault explains.
    pub fn excused_exits(&self) -> Vec<String> {
        let of_node = |node: usize| {
            let exits = self.nodes[node].exits().expected.into_iter();
            exits.map(move |exit| format!("{} ({exit})", self.names[node]))
        };
        (0..self.len()).flat_map(of_node).collect()
    }

    /// When a fault last began to interfere with links or struck, if it ever did. It takes a moment from then.
    pub(crate) fn imposed_at(&self, fault: u64) -> Option<Instant> {
        self.imposed.lock().get(&fault).copied()
    }

    /// What the disks lost under a fault since this was last asked.
    #[doc(hidden)]
    pub fn take_disk_losses(&self, fault: u64) -> Vec<DiskLoss> {
        self.disk_losses.lock().remove(&fault).unwrap_or_default()
    }

    /// The links that are cut now.
    pub fn cut_links(&self) -> BTreeSet<Link> {
        self.network.cut()
    }

    /// A link as reports name it: `n1>n2`.
    pub fn link_name(&self, link: Link) -> String {
        self.named(link).to_string()
    }

    /// A link with the names of its ends.
    pub(crate) fn named(&self, link: Link) -> partita_history::DirectedLink {
        let name = |end| match end {
            Endpoint::Node(node) => self.name(node).to_owned(),
            Endpoint::Clients => CLIENTS.to_owned(),
        };
        partita_history::DirectedLink {
            from: name(link.from),
            to: name(link.to),
        }
    }

    pub(crate) fn network(&self) -> &Network {
        &self.network
    }

    /// Undoes every fault of links, clocks, disks and processes, and restarts every node that is down. Blocks for some
    /// milliseconds. Returns a description of each thing that it did. If a step fails, the others still run, and the first
    /// error is returned.
    pub fn final_heal(&self) -> Result<Vec<String>, ClusterError> {
        let mut done = Vec::new();
        let mut result = Ok(());
        match self.network.lift_all() {
            Ok(links) if links.is_empty() => {}
            Ok(links) => done.push(format!("opened {} links", links.len())),
            Err(error) => result = Err(ClusterError::Network(error)),
        }
        match self.heal_all_by_commands() {
            Ok(healed) => done.extend(healed),
            Err(error) => result = result.and(Err(error)),
        }
        for node in 0..self.len() {
            result = result.and(self.heal_node(node, &mut done));
        }
        result.map(|()| done)
    }

    fn heal_node(&self, node: usize, done: &mut Vec<String>) -> Result<(), ClusterError> {
        let (healed, not_gone) = self.nodes[node].heal_all();
        done.extend(healed);
        // Maelstrom's nodes need not persist anything, so data lost in an unplanned restart would be our fault.
        let stays_down = self.relay().is_some() && !self.nodes[node].exits().unexpected.is_empty();
        if let ProcessState::Killed(exit) | ProcessState::Exited(exit) = self.status(node)
            && !stays_down
            && !self.has_finished(node)
            && self.restart(node)?.is_some()
        {
            done.push(format!("restarted {} ({exit})", self.name(node)));
        }
        not_gone.map_or(Ok(()), |error| {
            Err(system("stop a node to restart it unchanged")(error.into()))
        })
    }

    /// Kills every node that it started, with all its children, and ends all agents. Returns the names of the nodes that were not
    /// gone in time.
    pub async fn stop_all(&self, timeout: Duration) -> Vec<String> {
        let mut left = Vec::new();
        for (node, pid) in self.kill_ours() {
            if self.wait_for_exit(node, pid, timeout).await.is_none() {
                left.push(self.name(node).to_owned());
            }
        }
        self.dismiss_agents();
        drop(self.image.lock().take());
        left
    }

    /// Returns the nodes that ran, with their pids.
    fn kill_ours(&self) -> Vec<(usize, i32)> {
        let ours = (0..self.len()).filter(|&node| self.nodes[node].is_ours());
        ours.filter_map(|node| Some((node, self.kill(node)?))).collect()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.heal_on_exit();
        self.kill_ours();
    }
}

/// Checks the names of nodes, and returns their folders.
fn folders(names: &[String], run_dir: &Path) -> Result<Vec<PathBuf>, ClusterError> {
    check_names(names)?;
    let run_dir = std::path::absolute(run_dir).map_err(system("find the run directory"))?;
    Ok(names
        .iter()
        .map(|name| run_dir.join("nodes").join(name))
        .collect())
}
