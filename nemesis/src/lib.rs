//! Starts nodes and their network, injects faults into them, and checks that each fault took effect.
//!
//! **This crate is internal to Partita.** Use it through `partita::fault`, where what the manual shows keeps working.
//!
//! - [`sandbox`]: the namespaces that a run happens in. Enter it first.
//! - [`Cluster`]: the nodes of a run and the network between them.
//! - [`fault`]: the faults, each in a file that also states its roles in hunts, and the registry [`fault::ALL`].
//! - [`schedule`]: runs a schedule of faults, and heals all of them whatever happens.
//! - [`disk`]: the file system under the nodes' data, for disk faults.
//! - [`hosts`], [`containers`], [`image`]: nodes on other machines, in running containers, and from an image.
//! - [`clean`] and [`mark`]: find and remove what a killed run left behind.
//!
//! A module imports only from the rows below its own.
//!
//! | modules | job |
//! |---|---|
//! | `agent` | serves requests on another machine, or beside a container |
//! | `schedule` | when faults are injected and healed |
//! | `fault` | what each fault does, as requests to nodes and changes of links |
//! | `cluster` | nodes and network of one run |
//! | `image` | unpacks a container image as the root of nodes |
//! | `hosts`, `containers`, `shard_connection` | start agents, and reach nodes and shards through them |
//! | `sandbox`, `shape` | what this machine allows; which nodes and links a fault hits |
//! | `network`, `clean` | namespaces joined by a bridge or our switch, or a proxy on loopback; leftovers of runs |
//! | `crash_points` | which calls to the disk were visited, and which are next |
//! | `failpoint` | how the call is written at which a fault strikes |
//! | `node` | the one interface to a node, with a started, a virtual and an attached implementation |
//! | `disk`, `clock`, `cgroup_freezer`, `thread_stall` | the mechanisms behind faults of nodes |
//! | `breakpoints` | the functions of a node's program, and breakpoints in them |
//! | `namespaces`, `mark`, `channel` | making and trying namespaces; recognising a run's processes; messages to and from an agent |
//! | `tcp_table`, `netlink`, `fault_evidence` | the kernel's sockets and networks; results of probes |
//!
//! Two crates lie below all of these. `partita-kernel` has ptrace, seccomp, the vDSO, `/proc` and the start of a child, and with them all
//! `unsafe` code. `partita-virtual-time` runs unchanged programs one thread at a time, on a clock of ours.
//!
//! The call sequence:
//!
//! ```no_run
//! # use std::{collections::BTreeMap, path::Path, sync::Arc, time::Duration};
//! # use partita_nemesis::{Cluster, CommandSpec, PortRole, fault, sandbox, schedule};
//! # use partita_nemesis::fault::{BoxFuture, Context, ClusterObserver};
//! use partita_generator::faults::{self, FaultKind};
//! # struct Roles;
//! # impl ClusterObserver for Roles {
//! #     fn roles(&self) -> BoxFuture<'_, BTreeMap<String, String>> { Box::pin(async { BTreeMap::new() }) }
//! #     fn answers<'a>(&'a self, _: &'a str) -> BoxFuture<'a, bool> { Box::pin(async { true }) }
//! #     fn look(&self) -> BoxFuture<'_, Vec<Option<fault::Status>>> { Box::pin(async { Vec::new() }) }
//! # }
//! # fn spec(_: std::net::SocketAddr, _: std::net::SocketAddr) -> CommandSpec { CommandSpec::default() }
//! # fn observer(_: &Cluster) -> Roles { Roles }
//! fn main() -> Result<(), Box<dyn std::error::Error>> {
//!     let sandbox = sandbox::enter(sandbox::NetworkChoice::Auto)?; // before any thread; may fork
//!     tokio::runtime::Runtime::new()?.block_on(run(&sandbox))
//! }
//!
//! async fn run(sandbox: &sandbox::Sandbox) -> Result<(), Box<dyn std::error::Error>> {
//!     let names: Vec<String> = (1..=5).map(|i| format!("n{i}")).collect();
//!     let cluster = Cluster::start_network(sandbox, &names, Path::new("runs/1")).await?;
//!     for node in 0..cluster.len() {
//!         let spec = spec(cluster.listen(node, PortRole::Peer), cluster.listen(node, PortRole::Client));
//!         cluster.start(node, spec)?;
//!     }
//!     let observer = Arc::new(observer(&cluster));
//!     let kind = |fault: &&dyn fault::Fault| FaultKind {
//!         name: fault.name().into(),
//!         shapes: fault::shapes(*fault, cluster.len(), true),
//!         lengths_ms: fault.facts().lengths_ms.to_vec(),
//!     };
//!     let kinds: Vec<_> = fault::ALL.iter().map(kind).collect();
//!     let planned = faults::draw(1, &kinds, 30_000, &fault::hits_leader);
//!     let start = std::time::Instant::now();
//!     let nemesis = schedule::Nemesis {
//!         context: Context { cluster: Arc::clone(&cluster), observer, operator: None },
//!         sink: Arc::new(|name, value| println!("{name}: {value:?}")),
//!         clock: Arc::new(move || u64::try_from(start.elapsed().as_nanos()).unwrap_or(u64::MAX)),
//!     };
//!     let (stop, stopped) = tokio::sync::watch::channel(false);
//!     schedule::run(&nemesis, &planned, stopped).await?; // `stop.send_replace(true)` ends it early
//!     cluster.final_heal()?;
//!     // ... wait until the nodes answer, final reads ...
//!     schedule::verify_healed(&cluster).await.map_err(|left| left.join("; "))?;
//!     cluster.stop_all(Duration::from_secs(2)).await;
//!     # drop(stop);
//!     Ok(())
//! }
//! ```
//!
//! Faults act only inside what Partita made: its namespaces, its children, its folders. The host's firewall,
//! routes, clock and disks are never changed. Only the user's own commands may do more, and faults on the containers that the
//! user named.

#![forbid(unsafe_code)]

pub mod agent;
mod breakpoints;
mod cgroup_freezer;
mod channel;
pub mod clean;
mod clock;
mod cluster;
pub mod containers;
pub mod crash_points;
pub mod disk;
pub mod event;
mod failpoint;
pub mod fault;
mod fault_evidence;
pub mod hosts;
pub mod image;
pub mod mark;
mod namespaces;
mod netlink;
mod network;
mod node;
pub mod sandbox;
pub mod schedule;
mod shape;
pub mod shard_connection;
mod tcp_table;
mod thread_stall;

use partita_kernel::{fd_limit, procfs};

pub use cluster::{Cluster, ClusterError, NodeChange, check_names, diagnostics, hits, virtual_servers};
pub use network::{Endpoint, Interference, Jitter, Link, PortRole, Share};
pub use node::{CommandSpec, Exit, ProcessState, UnexpectedExit};
