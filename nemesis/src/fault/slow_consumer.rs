//! A client stops receiving, so that a node's sends to it block. What the client sends still arrives.
//!
//! Clients share an address, so the fault hits one connection to each of its nodes. A client that gives up and reconnects
//! is free of it.

use std::io;
use std::net::SocketAddr;
use std::time::{Duration, Instant};

use partita_generator::random;
use partita_history::counted;
use rand::seq::SliceRandom as _;

use super::Context;
use super::builtin_definition::Builtin;
use super::injection_context::{Hit, Injection};
use crate::cluster::Cluster;
use crate::fault_evidence::FaultEvidence;
use crate::network::stall_connection::{self, ClientConnection};
use crate::network::{Endpoint, Link};
use crate::sandbox::{self, NetworkKind};
use crate::shape::{nodes, shapes};

pub(super) const SLOW_CONSUMER: Builtin = Builtin {
    name: "slow-consumer",
    summary: "Holds back what nodes send on one client connection each, and delivers it at healing. What the client sends \
              still arrives.",
    nodes_were: "unable to send to a client",
    shapes: shapes![nodes::ONE, nodes::LEADER, nodes::ALL, nodes::AGAIN],
    needs_connections: true,
    // Recent kernels let only the owner of a network namespace filter its TCP sockets.
    networks: &[NetworkKind::Netns, NetworkKind::Switch],
    impossible: || sandbox::why_no_switch().or_else(crate::tcp_table::why_unreachable),
    needs_real_time: true,
    inject: |hit| Box::pin(inject(hit)),
    ..Builtin::PLAIN
};

/// How long to look for a connection on which a node has something to send.
const TIMEOUT: Duration = Duration::from_millis(1_500);
/// The fewest attempts, because on a busy machine one attempt can take all that time.
const TRIES: usize = 5;
/// A connection that had no data for this long is not worth stalling.
const IDLE: Duration = Duration::from_millis(500);
/// Bytes that wait for this long are held: an acknowledgement is delayed by less.
const HELD: Duration = Duration::from_millis(100);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// TCP tries again after at most as long as the stall has lasted, and this.
const RETRY: Duration = Duration::from_secs(2);

/// A connection to a node, and how many bytes the node could not send on it.
struct Stalled {
    node: usize,
    connection: ClientConnection,
    waiting: u64,
}

async fn inject(hit: Hit<'_>) -> Injection {
    let began = Instant::now();
    let stalled = stall(&hit.context.cluster, &hit.running()?, hit.seed).await;
    let stalled = stalled.map_err(|error| format!("can't filter a client's socket: {error}"))?;
    if stalled.is_empty() {
        return Err(format!(
            "no client was receiving from {}",
            hit.names(&hit.victims)
        ));
    }
    let seen = |it: &Stalled| {
        let (name, bytes) = (hit.cluster.name(it.node), counted(it.waiting, "byte"));
        let text = format!(
            "{name} has {bytes} for {}, where nothing arrives",
            it.connection.local()
        );
        FaultEvidence::new(true, text)
    };
    let evidence = stalled.iter().map(seen).collect();
    let nodes = stalled.iter().map(|it| it.node).collect();
    Ok(hit.result(nodes, evidence, move |context, _| heal(context, stalled, began)))
}

/// Stalls one busy connection of each node. A connection on which nothing is then held is let go, and if that leaves none, others
/// are tried.
async fn stall(cluster: &Cluster, nodes: &[usize], seed: u64) -> io::Result<Vec<Stalled>> {
    let (began, mut rng) = (Instant::now(), random(seed, "connection"));
    let mut stalled = Vec::new();
    for tries in 0.. {
        if !stalled.is_empty() || (tries >= TRIES && began.elapsed() >= TIMEOUT) {
            break;
        }
        let looked = Instant::now();
        let clients = stall_connection::client_processes();
        let mut busy = ClientConnection::all(&clients, |from, to| {
            nodes.iter().any(|&node| leads_to(cluster, node, from, to))
        });
        busy.retain(|connection| {
            connection
                .silence()
                .is_some_and(|silence| silence < IDLE + looked.elapsed())
        });
        busy.shuffle(&mut rng);
        let mut tried = Vec::new();
        for &node in nodes {
            let is_its = |it: &ClientConnection| leads_to(cluster, node, it.local(), it.remote());
            if let Some(at) = busy.iter().position(is_its) {
                let mut connection = busy.swap_remove(at);
                tried.extend(connection.stall()?.then_some((node, connection)));
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        // Look often: an impatient client closes its connection soon after the bytes count as held.
        let deadline = Instant::now() + 2 * HELD;
        while !tried.is_empty() && Instant::now() < deadline {
            tokio::time::sleep(HELD / 4).await;
            for (node, connection) in std::mem::take(&mut tried) {
                let is_silent = connection.silence().is_some_and(|silence| silence >= HELD);
                match is_silent.then(|| waiting(cluster, node, &connection)) {
                    Some(waiting @ 1..) => stalled.push(Stalled {
                        node,
                        connection,
                        waiting,
                    }),
                    _ => tried.push((node, connection)),
                }
            }
        }
    }
    Ok(stalled)
}

/// Whether a connection is a client's to this node, and not one by which the controller asks for its status.
fn leads_to(cluster: &Cluster, node: usize, from: SocketAddr, to: SocketAddr) -> bool {
    // The node has an address to itself, and may serve clients on further ports.
    to.ip() == cluster.client_address(node).ip() && Some(from.ip()) != cluster.control_source()
}

fn waiting(cluster: &Cluster, node: usize, connection: &ClientConnection) -> u64 {
    cluster
        .node(node)
        .unsent_bytes(connection.remote(), connection.local())
}

async fn heal(context: Context, mut stalled: Vec<Stalled>, began: Instant) -> FaultEvidence {
    let (cluster, mut evidence) = (&*context.cluster, FaultEvidence::default());
    for it in &mut stalled {
        it.waiting = waiting(cluster, it.node, &it.connection);
        evidence = evidence.unless(it.connection.resume());
    }
    let (healed, timeout) = (Instant::now(), began.elapsed() + RETRY);
    for it in &stalled {
        let (name, node) = (cluster.name(it.node), Endpoint::Node(it.node));
        let (is_certain, what) = loop {
            match it.connection.silence() {
                None => break (true, "the client has closed the connection".into()),
                Some(silence) if silence <= healed.elapsed() => {
                    break (
                        true,
                        format!(
                            "data arrives again, of which {} had waited",
                            counted(it.waiting, "byte")
                        ),
                    );
                }
                _ if waiting(cluster, it.node, &it.connection) == 0 => break (true, "nothing waits".into()),
                _ if cluster.cut_links().contains(&Link::new(node, Endpoint::Clients)) => {
                    break (true, "another fault cuts the link".into());
                }
                _ if healed.elapsed() > timeout => break (false, "still nothing arrives".into()),
                _ => tokio::time::sleep(POLL_INTERVAL).await,
            }
        };
        evidence.check(is_certain, format!("{name} to {}: {what}", it.connection.local()));
    }
    evidence
}
