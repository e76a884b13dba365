//! `partita node ...`: one of our own servers, as a process of a cluster.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;

use partita_checker::Verdict;
use partita_protocols::defect::UnknownDefect;
use partita_protocols::{Defect, ProtocolKind};
use partita_replica::NodeOptions;

use super::Failure;

/// Arguments of `node`.
#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Protocol (see `partita list targets`)
    protocol: String,
    /// Name of this node
    #[arg(long)]
    id: String,
    /// Directory for its log and snapshots
    #[arg(long)]
    data: PathBuf,
    /// Address where it listens for other nodes
    #[arg(long)]
    listen_peer: SocketAddr,
    /// Address where it listens for clients
    #[arg(long)]
    listen_client: SocketAddr,
    /// Another node that this node may ever talk to, member or not, as NAME=ADDRESS
    #[arg(long = "peer", value_parser = peer)]
    peers: Vec<(String, SocketAddr)>,
    /// Initial member of the cluster [default: this node and all its peers]
    #[arg(long = "member")]
    members: Vec<String>,
    /// Start as a non-member, and wait to be added (POST /v1/admin)
    #[arg(long)]
    join: bool,
    /// Number of entries between two snapshots [default: the protocol's own]
    #[arg(long)]
    snapshot_entries: Option<u64>,
    /// Use leases for reads, which is safe only while clocks drift by at most 10 %
    #[arg(long)]
    lease_reads: bool,
    /// Milliseconds between a leader's heartbeats
    #[arg(long, default_value_t = 50)]
    heartbeat_ms: u64,
    /// Milliseconds without a leader before an election
    #[arg(long, default_value_t = 500)]
    election_ms: u64,
    /// Deliberate bug to switch on (see `partita list defects`)
    #[arg(long)]
    defect: Option<String>,
    /// File in which all nodes record their steps, for `partita run --invariants`
    #[arg(long, value_name = "FILE")]
    steps: Option<PathBuf>,
}

/// `n2=127.0.0.1:7002`
fn peer(text: &str) -> Result<(String, SocketAddr), String> {
    let (name, address) = text.split_once('=').ok_or("expected NAME=ADDRESS")?;
    Ok((
        name.to_owned(),
        address
            .parse()
            .map_err(|_| format!("`{address}` is not an address like 127.0.0.1:7002"))?,
    ))
}

pub(super) fn main(arguments: Arguments) -> Result<Verdict, Failure> {
    let protocol = arguments
        .protocol
        .parse::<ProtocolKind>()
        .map_err(Failure::usage)?;
    let defect = arguments.defect.as_deref().map(Defect::by_name).transpose();
    let defect = defect.map_err(|error: UnknownDefect| Failure::usage(error))?;
    let mut options = NodeOptions::new(
        protocol,
        arguments.id,
        arguments.data,
        arguments.listen_peer,
        arguments.listen_client,
    );
    options.peers = arguments
        .peers
        .into_iter()
        .map(|(name, address)| (name, address.to_string()))
        .collect();
    options.members = arguments.members.into_iter().collect();
    options.join = arguments.join;
    options.snapshot_entries = arguments.snapshot_entries;
    options.lease_reads = arguments.lease_reads;
    options.heartbeat = Duration::from_millis(arguments.heartbeat_ms);
    options.election = Duration::from_millis(arguments.election_ms);
    options.defect = defect;
    options.steps = arguments.steps;
    tracing_subscriber::fmt()
        .with_writer(std::io::stderr)
        .with_ansi(false)
        .init();
    let runtime = crate::os::runtime::start(NODE_THREADS, "the node")?;
    runtime.block_on(partita_replica::run(options))?;
    Ok(Verdict::Valid)
}

/// Several nodes share the machine.
const NODE_THREADS: usize = 2;
