//! What Partita needs to know about a system in order to test it.
//!
//! **This crate is internal to Partita.** Use it through `partita::target`, where what the manual shows keeps working.
//!
//! A [`Target`] is one system under test. It gives the command that starts a node, and makes:
//! - a [`Client`] for each logical process of a test, which performs operations;
//! - an [`Observer`], which asks nodes for their [`Status`];
//! - an [`Administrator`], if the system lets an operator change members, leaders or snapshots.
//!
//! Most methods of [`Target`] have defaults. The required ones are enough for a verdict; the others, and its [`TargetFacts`], make
//! more faults or checks possible. This is a skeleton to start from:
//!
//! ```
//! use std::net::{IpAddr, SocketAddr};
//! use std::path::Path;
//! use std::time::Duration;
//!
//! use partita_target::*;
//!
//! struct MyStore;
//!
//! impl Target for MyStore {
//!     fn name(&self) -> &'static str {
//!         "my-store"
//!     }
//!
//!     fn summary(&self) -> &'static str {
//!         "our replicated key-value store"
//!     }
//!
//!     fn facts(&self) -> TargetFacts<'_> {
//!         let mut facts = TargetFacts::default();
//!         facts.usual_nodes = 3;
//!         facts
//!     }
//!
//!     fn functions(&self, object: &str) -> &'static [&'static str] {
//!         match object {
//!             "register" => &["read", "write"],
//!             _ => &[],
//!         }
//!     }
//!
//!     fn locate(&self, options: &Options) -> Result<Program, String> {
//!         let path = options.binary.clone().unwrap_or_else(|| "my-store".into());
//!         Ok(Program { path, version: "my-store".into() })
//!     }
//!
//!     fn command(
//!         &self,
//!         program: &Program,
//!         _: &Options,
//!         cluster: &[Node],
//!         node: &Node,
//!         data: &Path,
//!         _: Start,
//!     ) -> Vec<String> {
//!         let peers: Vec<_> = cluster.iter().map(|node| format!("{}={}", node.name, node.peer)).collect();
//!         vec![
//!             program.path.display().to_string(),
//!             format!("--name={}", node.name),
//!             format!("--data={}", data.display()),
//!             format!("--listen-peer={}", node.peer_listen),
//!             format!("--listen-client={}", node.client_listen),
//!             format!("--cluster={}", peers.join(",")),
//!         ]
//!     }
//!
//!     fn client(
//!         &self,
//!         cluster: &[Node],
//!         node: usize,
//!         _name: &str,
//!         options: ClientOptions,
//!     ) -> Result<Box<dyn Client>, ClientError> {
//!         Ok(Box::new(MyClient { server: cluster[node].client, timeout: options.timeout }))
//!     }
//!
//!     fn observer(
//!         &self,
//!         cluster: &[Node],
//!         _source: Option<IpAddr>,
//!         _timeout: Duration,
//!     ) -> Result<Box<dyn Observer>, ClientError> {
//!         Ok(Box::new(MyObserver { servers: cluster.iter().map(|node| node.control).collect() }))
//!     }
//! }
//!
//! struct MyClient {
//!     server: SocketAddr,
//!     timeout: Duration,
//! }
//!
//! impl Client for MyClient {
//!     fn perform<'a>(&'a mut self, request: Request<'a>) -> BoxFuture<'a, Completion> {
//!         Box::pin(async move {
//!             // Send the request to `self.server`, and wait for the answer for at most `self.timeout`. Then return
//!             // `Completion::ok(result)`, or one of the others.
//!             Completion::unknown(request, "not implemented yet")
//!         })
//!     }
//! }
//!
//! struct MyObserver {
//!     servers: Vec<SocketAddr>,
//! }
//!
//! impl Observer for MyObserver {
//!     fn status(&self, node: usize) -> BoxFuture<'_, Result<Status, String>> {
//!         Box::pin(async move {
//!             // Ask `self.servers[node]`. Nodes are ready when all of them name the same leader.
//!             Err(format!("{} was not asked yet", self.servers[node]))
//!         })
//!     }
//! }
//! ```
//!
//! The modules of [`Target`], [`TargetFacts`], [`Administrator`], [`Compatibility`] and [`CommandFault`] import each other.
//! They are one interface: `Target` returns the others, which take a `Target` or its [`Program`].

mod administrator;
mod client;
mod command_fault;
mod diagnostics;
pub mod internal;
mod node_role;
mod options;
mod procedures;
mod recorded_message;
mod relay;
mod status_observer;
mod target;
mod target_facts;
mod upgrade_support;

use std::future::Future;
use std::net::SocketAddr;
use std::pin::Pin;

pub use administrator::{Acknowledged, Administrator, Capability, Change, Changed, Maintenance};
pub use client::{Client, ClientOptions, Completion, RECOVER, Reads, Request};
pub use command_fault::{CommandFault, FaultCommands};
pub use diagnostics::Remark;
pub use node_role::{Restart, Role};
pub use options::{LatencyDistribution, Options};
pub use partita_history::{Outcome, Value};
pub use procedures::{ProcedureCommands, ProcedureFacts, ProcedureStep, StepCommand, StepPlace};
pub use recorded_message::{
    ASSERTIONS_VARIABLE, CLIENT_NAMES, LOG_START_FILE, LOG_TIMES, LOST_MESSAGES, MESSAGES, RecordedMessage,
};
pub use relay::{MessageCounts, MessageNetwork, MessageStats, Relay, RelayStep, Sent, TwinStatus, Wake};
pub use status_observer::{
    ByGroup, Checksum, Contents, Observer, Replica, ReplicaItem, Status, of_only_group,
};
pub use target::{
    ClusterTarget, DEFAULT_LIMIT, DEFAULT_NODES, ProcessEnv, Program, RunDefaults, Start, Target,
};
pub use target_facts::{
    EventLogs, MemberFacts, NodeCommand, SnapshotEvidence, Stages, TargetFacts, Url, Variable,
};
pub use upgrade_support::{Compatibility, Downgrade};

/// A future that can be sent to another thread. It makes traits with async methods usable as objects.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// Why a client, observer or administrator could not be created. This says nothing about any operation.
pub type ClientError = Box<dyn std::error::Error + Send + Sync>;

/// A node of the cluster, and its addresses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Node {
    /// Its name.
    pub name: String,
    /// Where it listens for its peers.
    pub peer_listen: SocketAddr,
    /// Where it listens for clients.
    pub client_listen: SocketAddr,
    /// Where its peers connect to it.
    pub peer: SocketAddr,
    /// Where clients connect to it.
    pub client: SocketAddr,
    /// Where the controller connects to it. No fault affects this address.
    pub control: SocketAddr,
}

impl Node {
    /// A copy of this node with its other port for peers, which is free only where each node has an IP address of its own. A
    /// second move leads back.
    pub fn moved(&self) -> Node {
        // Not the next port, which a server may derive from this one.
        let other = |address: SocketAddr| SocketAddr::new(address.ip(), address.port() ^ 128);
        Node {
            peer_listen: other(self.peer_listen),
            peer: other(self.peer),
            ..self.clone()
        }
    }
}
