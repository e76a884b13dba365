//! The [`Target`] trait: how to start a system's nodes, and how to create its clients and observers.

use std::collections::BTreeMap;
use std::io;
use std::net::IpAddr;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::{
    Administrator, BoxFuture, Client, ClientError, ClientOptions, Compatibility, FaultCommands,
    MessageNetwork, Node, Observer, Options, Relay, Remark, TargetFacts,
};

/// How long a start or a recovery may take if the target does not say.
pub const DEFAULT_LIMIT: Duration = Duration::from_secs(30);

/// How many nodes a cluster has if neither the user nor the target says.
pub const DEFAULT_NODES: usize = 5;

/// A system under test.
pub trait Target: Send + Sync {
    /// The name on the command line.
    fn name(&self) -> &'static str;

    /// What it is, in one line.
    fn summary(&self) -> &'static str;

    /// What the system promises, needs and can do. It is asked for repeatedly, so it should be cheap.
    fn facts(&self) -> TargetFacts<'_> {
        TargetFacts::default()
    }

    /// A new instance for one cluster, if the target keeps state per cluster. Registered targets are shared by all clusters of
    /// a process, so they must keep none.
    fn for_cluster(&self, options: &Options) -> Option<Arc<dyn Target>> {
        let _ = options;
        None
    }

    /// Starts the relay of a target that [has one](TargetFacts::relays_messages), before its nodes, observer and clients.
    ///
    /// # Errors
    /// When it can't be started.
    fn relay(&self, cluster: &[Node], network: Arc<dyn MessageNetwork>) -> io::Result<Arc<dyn Relay>> {
        let _ = (cluster, network);
        Err(io::ErrorKind::Unsupported.into())
    }

    /// The functions that clients can call on this type of object; none if the target has no such objects.
    fn functions(&self, object: &str) -> &'static [&'static str];

    /// Whether there are many objects of this type, each with a key. If there is just one, operations have no key.
    fn has_keys(&self, object: &str) -> bool {
        let _ = object;
        true
    }

    /// The [defaults for a run](TargetFacts::run_defaults), if they depend on the type of the objects that clients use.
    fn run_defaults_for(&self, object: &str) -> RunDefaults {
        let _ = object;
        self.facts().run_defaults
    }

    /// Finds the program of the nodes, and its version.
    ///
    /// # Errors
    /// When it is missing or does not run. The text says how to fix that.
    fn locate(&self, options: &Options) -> Result<Program, String>;

    /// Which changes between these two releases the nodes support. The fault `upgrade` makes them.
    fn compatibility(&self, from: &Program, to: &Program) -> Compatibility {
        let _ = (from, to);
        Compatibility::FORWARD
    }

    /// Writes the files that `node` needs, such as its configuration, into its directory before its first start.
    ///
    /// # Errors
    /// When a file can't be written.
    fn prepare(&self, cluster: &[Node], node: &Node, data: &Path) -> io::Result<()> {
        let _ = (cluster, node, data);
        Ok(())
    }

    /// The command that starts `node`. `data` is its directory, which exists.
    fn command(
        &self,
        program: &Program,
        options: &Options,
        cluster: &[Node],
        node: &Node,
        data: &Path,
        start: Start,
    ) -> Vec<String>;

    /// The folder and environment in which the command of a node runs.
    fn process_env(&self, cluster: &[Node], node: &Node, data: &Path) -> ProcessEnv {
        let _ = (cluster, node, data);
        ProcessEnv::default()
    }

    /// Gives the target a directory for files about a node that Partita did not start.
    fn attach(&self, node: &Node, data: &Path) {
        let _ = (node, data);
    }

    /// The commands of one of [the user's faults](TargetFacts::faults) for `node`.
    fn fault_commands(&self, fault: &str, cluster: &[Node], node: &Node) -> Option<FaultCommands> {
        let _ = (fault, cluster, node);
        None
    }

    /// What clients have sent and received since the last call, if the target records it. Recording begins with the first call.
    fn exchanges(&self) -> Vec<(String, String)> {
        Vec::new()
    }

    /// Diagnostics about the cluster's nodes so far; see [`for_cluster`](Target::for_cluster).
    fn remarks(&self) -> Vec<Remark> {
        Vec::new()
    }

    /// A guess at why the nodes don't work, as a sentence. It is asked for only after there was a remark, or a node ended.
    fn advice(&self) -> Option<String> {
        None
    }

    /// Runs a node's helper process, and returns its exit code. A [`command`](Target::command) that begins with
    /// [`Options::helper`] ends up here.
    ///
    /// # Errors
    /// Of kind `InvalidInput` when the arguments make no sense; otherwise when the process can't do its work.
    fn helper<'a>(&'a self, arguments: &'a [String]) -> BoxFuture<'a, io::Result<u8>> {
        let _ = arguments;
        Box::pin(async move {
            let why = format!("target `{}` has no helper process", self.name());
            Err(io::Error::new(io::ErrorKind::InvalidInput, why))
        })
    }

    /// Initializes the cluster: creates what clients need, such as a stream or a lease. It is called after the nodes have
    /// started and before any client connects. It is retried until it succeeds, so it must be idempotent.
    ///
    /// # Errors
    /// When it is not done yet, or may not be.
    fn initialize<'a>(
        &'a self,
        cluster: &'a [Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> BoxFuture<'a, Result<(), String>> {
        let _ = (cluster, source, timeout);
        Box::pin(async { Ok(()) })
    }

    /// What a node needs each time that its program has started, such as being unsealed; `None` if it never needs anything.
    /// The future is dropped if the program ends.
    fn after_start<'a>(
        &'a self,
        cluster: &'a [Node],
        node: usize,
        source: Option<IpAddr>,
    ) -> Option<BoxFuture<'a, ()>> {
        let _ = (cluster, node, source);
        None
    }

    /// Creates a client that starts at `node`, an index into the cluster. Its `name` is unique within the cluster.
    ///
    /// # Errors
    /// When the client itself can't be created. An unreachable node is not such an error.
    fn client(
        &self,
        cluster: &[Node],
        node: usize,
        name: &str,
        options: ClientOptions,
    ) -> Result<Box<dyn Client>, ClientError>;

    /// Creates an observer, which asks nodes at their control addresses. It connects from `source`, if that is given.
    ///
    /// # Errors
    /// When the observer itself can't be created.
    fn observer(
        &self,
        cluster: &[Node],
        source: Option<IpAddr>,
        timeout: Duration,
    ) -> Result<Box<dyn Observer>, ClientError>;

    /// Creates an administrator, which uses the control addresses; `None` if the target has no calls for one.
    ///
    /// # Errors
    /// When the administrator itself can't be created.
    fn administrator(
        &self,
        cluster: &[Node],
        timeout: Duration,
    ) -> Result<Option<Box<dyn Administrator>>, ClientError> {
        let _ = (cluster, timeout);
        Ok(None)
    }
}

/// The target of one cluster: see [`Target::for_cluster`].
#[derive(Clone)]
pub enum ClusterTarget {
    /// Shared by all clusters.
    Shared(&'static dyn Target),
    /// Created for this cluster.
    Own(Arc<dyn Target>),
}

impl ClusterTarget {
    /// The target for a new cluster with these options.
    pub fn new(target: &'static dyn Target, options: &Options) -> ClusterTarget {
        let own = target.for_cluster(options);
        own.map_or(ClusterTarget::Shared(target), ClusterTarget::Own)
    }
}

impl Deref for ClusterTarget {
    type Target = dyn Target;

    fn deref(&self) -> &(dyn Target + 'static) {
        match self {
            ClusterTarget::Shared(target) => *target,
            ClusterTarget::Own(target) => &**target,
        }
    }
}

/// A target's defaults for options of a run. `None` leaves Partita's default.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
#[non_exhaustive]
pub struct RunDefaults {
    /// `--concurrency`.
    pub concurrency: Option<u32>,
    /// `--rate`.
    pub rate: Option<f64>,
    /// `--operation-timeout`.
    pub operation_timeout: Option<Duration>,
    /// `--time-limit`.
    pub time_limit: Option<Duration>,
    /// `--nemesis-interval`.
    pub nemesis_interval: Option<Duration>,
    /// `--consistency`, for the workloads that have this kind of level.
    pub consistency: Option<&'static str>,
    /// `--value-size`, as it is typed.
    pub value_size: Option<&'static str>,
    /// Faults that sets leave out, because the system does not promise to stay consistent under them.
    pub without_faults: &'static [String],
    /// The faults that only its simulated host has. `without_faults` and suppressions may name them.
    pub host_faults: &'static [String],
    /// `--workload`: a name, or the absolute path of a script.
    pub workload: Option<&'static str>,
    /// The model for that workload.
    pub model: Option<&'static str>,
    /// The model for its ordered map, if it promises less than the usual one checks.
    pub map_model: Option<&'static str>,
    /// The writes to its ordered map that may bypass its log, if they are not the usual ones.
    pub bypass_log: Option<&'static [String]>,
    /// How many bytes it expects a disk to write whole or not at all, if it says so.
    pub atomic_bytes: Option<u64>,
    /// `--max-outage`.
    pub max_outage: Option<Duration>,
    /// An upper limit for `--cold-keys`.
    pub cold_keys: Option<u32>,
    /// Whether single keys may go without reads or writes for longer than `max_outage`.
    pub blocks_keys: bool,
    /// How long a lock is held at least, if it can expire.
    pub lease: Option<Duration>,
    /// Whether accounts may have negative balances.
    pub overdraft: bool,
    /// Whether its keys may begin with any letter. If this is not set, those of a definition do.
    pub spreads_keys: Option<bool>,
}

/// How a process is run: its directory, environment and stop signal.
#[derive(Clone, Debug, Default)]
pub struct ProcessEnv {
    /// Its working directory, if not the node's own.
    pub directory: Option<PathBuf>,
    /// Variables to add to its environment.
    pub environment: BTreeMap<String, String>,
    /// The number of the signal that asks it to end, if not SIGTERM.
    pub stop_signal: Option<i32>,
    /// How long it may take to answer after a restart, if it is slow.
    pub answer_limit: Option<Duration>,
}

/// How a node takes part in the cluster when it starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// As a member of the initial cluster, which consists of all nodes.
    Member,
    /// With an empty disk and not yet a member. It waits for [`Change::Add`](crate::Change::Add).
    Joining,
}

/// The program of a target's nodes.
#[derive(Clone, Debug)]
pub struct Program {
    /// Its path.
    pub path: PathBuf,
    /// The version that it reports.
    pub version: String,
}
