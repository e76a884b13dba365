//! A network without namespaces: nodes listen on loopback, and a TCP proxy in the controller stands between them.
//!
//! Each node has two front ports, one for peers and one for clients. A connection is relayed to the node's real port, through
//! one gate for each directed link.

mod link_gate;
mod relay;
pub(super) mod reserved_port;
mod socket_owner;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{AbortHandle, JoinSet};

pub(crate) use link_gate::Traffic;
use link_gate::{GateMode, LinkGate};
use reserved_port::ReservedPort;

use super::PortRole;
use super::link::{Endpoint, Link, LinkFault, LinkFaults, all_links};
use crate::fd_limit;
use crate::node::Node;

type Gates = BTreeMap<Link, LinkGate>;

#[derive(Debug)]
pub(crate) struct Proxy {
    gates: Arc<Gates>,
    faults: Mutex<LinkFaults>,
    /// By node: where it listens, for peers and for clients.
    listen: Vec<[SocketAddr; 2]>,
    /// By node: the proxy's addresses, to which others connect.
    fronts: Vec<[SocketAddr; 2]>,
    tasks: Vec<AbortHandle>,
    /// The ports stay reserved until this is dropped.
    reserved: Vec<ReservedPort>,
}

/// A listening port of the proxy, with the state that its connections need.
struct Front {
    listener: TcpListener,
    address: SocketAddr,
    node: usize,
    role: PortRole,
    target: SocketAddr,
    gates: Arc<Gates>,
    /// Weak, because a front ends some time after the cluster, and must not keep its disks mounted.
    members: Arc<Vec<Weak<dyn Node>>>,
}

fn loopback(port: u16) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, port).into()
}

impl Proxy {
    /// Opens the fronts. They are served by the runtime that this is called in.
    pub(crate) async fn build(members: Vec<Weak<dyn Node>>) -> io::Result<Proxy> {
        // Each connection needs two descriptors, and held connections pile up.
        fd_limit::allow_many();
        let nodes = members.len();
        let gates: Arc<Gates> = Arc::new(
            all_links(nodes)
                .into_iter()
                .map(|link| (link, LinkGate::open()))
                .collect(),
        );
        let members = Arc::new(members);
        let mut proxy = Proxy {
            gates: Arc::clone(&gates),
            faults: Mutex::default(),
            listen: Vec::new(),
            fronts: Vec::new(),
            tasks: Vec::new(),
            reserved: reserved_port::reserve(2 * nodes)?,
        };
        for node in 0..nodes {
            let listen = [2 * node, 2 * node + 1].map(|port| loopback(proxy.reserved[port].number));
            let mut addresses = listen;
            for role in [PortRole::Peer, PortRole::Client] {
                let listener = TcpListener::bind(loopback(0)).await?;
                let address = listener.local_addr()?;
                addresses[role as usize] = address;
                let front = Front {
                    listener,
                    address,
                    node,
                    role,
                    target: listen[role as usize],
                    gates: Arc::clone(&gates),
                    members: Arc::clone(&members),
                };
                proxy.tasks.push(tokio::spawn(front.serve()).abort_handle());
            }
            proxy.listen.push(listen);
            proxy.fronts.push(addresses);
        }
        Ok(proxy)
    }

    pub(crate) fn listen(&self, node: usize, role: PortRole) -> SocketAddr {
        self.listen[node][role as usize]
    }

    pub(crate) fn front(&self, node: usize, role: PortRole) -> SocketAddr {
        self.fronts[node][role as usize]
    }

    pub(crate) fn impose(&self, force: LinkFault, links: BTreeSet<Link>) -> Result<(), String> {
        if let Some(obstacle) = link_gate::obstacle(force.interference) {
            return Err(obstacle);
        }
        let mut table = self.faults.lock();
        table.impose(force, links);
        self.enforce(&table);
        Ok(())
    }

    /// Undoes what the fault did, and nothing else.
    pub(crate) fn lift(&self, fault: u64) -> BTreeSet<Link> {
        let mut table = self.faults.lock();
        let links = table.lift(fault).links;
        self.enforce(&table);
        links
    }

    pub(crate) fn lift_all(&self) -> BTreeSet<Link> {
        let mut table = self.faults.lock();
        let links = table.lift_all().links;
        self.enforce(&table);
        links
    }

    pub(crate) fn cut(&self) -> BTreeSet<Link> {
        self.faults.lock().cut()
    }

    pub(crate) fn traffic(&self, links: &BTreeSet<Link>) -> BTreeMap<Link, Traffic> {
        links
            .iter()
            .filter_map(|link| Some((*link, self.gates.get(link)?.traffic())))
            .collect()
    }

    fn enforce(&self, table: &LinkFaults) {
        let in_force = table.in_force();
        for (link, gate) in &*self.gates {
            let forces = in_force.get(link).map_or(&[][..], Vec::as_slice);
            let seed = forces.first().map_or(0, |force| force.seed);
            gate.set(GateMode::under(forces), seed);
        }
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        for task in &self.tasks {
            task.abort();
        }
    }
}

impl Front {
    /// Serves forever. When it is aborted its connections end with it.
    async fn serve(self) {
        let front = Arc::new(self);
        let mut connections = JoinSet::new();
        loop {
            tokio::select! {
                accepted = front.listener.accept() => match accepted {
                    Ok((stream, dialler)) => {
                        connections.spawn(Arc::clone(&front).connect(stream, dialler));
                    }
                    // Out of descriptors, most likely: some are going to be freed.
                    Err(_) => tokio::time::sleep(Duration::from_millis(10)).await,
                },
                Some(_) = connections.join_next() => {}
            }
        }
    }

    async fn connect(self: Arc<Self>, stream: TcpStream, dialler: SocketAddr) {
        let from = match self.role {
            PortRole::Client => Some(Endpoint::Clients),
            PortRole::Peer => self.identify(dialler).await,
        };
        let to = Endpoint::Node(self.node);
        // A node's connection to itself crosses no link, and can be ignored.
        let gates = from.and_then(|from| {
            Some((
                self.gates.get(&Link { from, to })?,
                self.gates.get(&Link { from: to, to: from })?,
            ))
        });
        if let Some((there, back)) = gates {
            relay::relay(stream, self.target, there, back).await;
        } else if from == Some(to) {
            let (there, back) = (LinkGate::open(), LinkGate::open());
            relay::relay(stream, self.target, &there, &back).await;
        }
    }

    async fn identify(&self, dialler: SocketAddr) -> Option<Endpoint> {
        let (front, members) = (self.address, Arc::clone(&self.members));
        let search = move || {
            let pids = members.iter().enumerate();
            let leaders = pids
                .filter_map(|(node, member)| Some((node, member.upgrade()?.state().pid()?)))
                .collect();
            socket_owner::who(dialler, front, &leaders)
        };
        // A connection that can't be attributed to a node yet is closed; a node will reconnect.
        tokio::task::spawn_blocking(search)
            .await
            .ok()?
            .map(Endpoint::Node)
    }
}
