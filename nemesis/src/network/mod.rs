//! The network between nodes and clients, and how its links are cut.

mod addresses;
pub(crate) mod container_filter;
mod iptables;
mod link;
mod link_probe;
mod message_switch;
mod netns;
pub(crate) mod port_forward;
mod probe_endpoint;
mod proxy;
pub(crate) mod shorten_tcp_backoff;
pub(crate) mod stall_connection;
pub(crate) mod switch;
mod udp_prober;
mod verify_packet_faults;
mod virtual_interfaces;
mod virtual_links;

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

pub(crate) use addresses::{CONTROL, address};
pub(crate) use iptables::Iptables;
pub use link::{Endpoint, Interference, Jitter, Link, Share};
pub(crate) use link::{LinkFault, Ports};
pub(crate) use message_switch::MessageSwitch;
pub(crate) use netns::{Netns, NetnsBackend, NetnsSetup, join_switch};
use port_forward::Front;
pub(crate) use probe_endpoint::PORT;
pub(crate) use proxy::Proxy;
pub(crate) use virtual_interfaces::namespace_with;
pub(crate) use virtual_links::{Disturbances, VirtualLinks};

/// Which of a node's two ports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PortRole {
    /// For the other nodes.
    Peer,
    /// For clients.
    Client,
}

/// The network of a cluster, of one kind or the other.
#[derive(Debug)]
pub(crate) enum Network {
    Netns(Netns),
    /// The network of containers, with the two ports that stand for each container: for clients, and for control.
    Containers(Netns, Vec<[Arc<Front>; 2]>),
    Proxy(Proxy),
    /// The nodes have no addresses: a relay carries their messages.
    Messages(Arc<MessageSwitch>),
    /// The network of servers in virtual time.
    Virtual(VirtualLinks),
    /// A network that is not ours: each node is reached directly at its address, and no link can be changed.
    Attached(Vec<SocketAddr>),
}

const NOT_OURS: &str = "Partita did not build this network";

/// Ports are free to choose where every node has its own address.
fn fixed_port(role: PortRole) -> u16 {
    match role {
        PortRole::Peer => 7_000,
        PortRole::Client => 8_000,
    }
}

impl Network {
    pub(crate) fn listen(&self, node: usize, role: PortRole) -> SocketAddr {
        match self {
            Network::Netns(_) | Network::Virtual(_) => {
                (addresses::address(Endpoint::Node(node)), fixed_port(role)).into()
            }
            Network::Containers(_, fronts) => fronts[node][1].address(),
            Network::Proxy(proxy) => proxy.listen(node, role),
            Network::Messages(_) => (Ipv4Addr::LOCALHOST, 0).into(),
            Network::Attached(addresses) => addresses[node],
        }
    }

    pub(crate) fn dial(&self, node: usize, role: PortRole) -> SocketAddr {
        match self {
            Network::Netns(_) | Network::Virtual(_) | Network::Messages(_) | Network::Attached(_) => {
                self.listen(node, role)
            }
            Network::Containers(_, fronts) => fronts[node][0].address(),
            Network::Proxy(proxy) => proxy.front(node, role),
        }
    }

    pub(crate) fn control_source(&self) -> Option<IpAddr> {
        match self {
            Network::Netns(_) | Network::Virtual(_) => Some(addresses::control_source()),
            Network::Containers(..) | Network::Proxy(_) | Network::Messages(_) | Network::Attached(_) => None,
        }
    }

    pub(crate) fn facts(&self) -> BTreeMap<String, String> {
        match self {
            Network::Netns(netns) | Network::Containers(netns, _) => netns.facts(),
            Network::Proxy(_) => BTreeMap::from([(
                "recovery of tcp".into(),
                "the forwarder keeps connections open: held bytes are delivered when a link is healed".into(),
            )]),
            Network::Messages(_) => BTreeMap::from([(
                "network".into(),
                "pipes to the controller, whose switch takes each message as a frame".into(),
            )]),
            Network::Virtual(_) => BTreeMap::from([(
                "network".into(),
                "Partita carries TCP and UDP in virtual time".into(),
            )]),
            Network::Attached(_) => BTreeMap::new(),
        }
    }

    /// Begins to interfere; returns once it is in force.
    pub(crate) async fn impose(&self, force: LinkFault, links: BTreeSet<Link>) -> Result<(), String> {
        match self {
            Network::Netns(netns) | Network::Containers(netns, _) => netns.impose(force, links).await,
            Network::Proxy(proxy) => proxy.impose(force, links),
            Network::Messages(switch) => {
                switch.impose(force, links);
                Ok(())
            }
            Network::Virtual(table) => {
                table.change(|table| table.impose(force, links));
                Ok(())
            }
            Network::Attached(_) => Err(NOT_OURS.into()),
        }
    }

    /// Undoes what one fault did; returns the links that it had interfered with.
    pub(crate) async fn lift(&self, fault: u64) -> Result<BTreeSet<Link>, String> {
        match self {
            Network::Netns(netns) | Network::Containers(netns, _) => netns.lift(fault).await,
            Network::Proxy(proxy) => Ok(proxy.lift(fault)),
            Network::Messages(switch) => Ok(switch.change(|table| table.lift(fault).links)),
            Network::Virtual(table) => Ok(table.change(|table| table.lift(fault).links)),
            Network::Attached(_) => Ok(BTreeSet::new()),
        }
    }

    /// Undoes everything, blocking the calling thread for some milliseconds.
    pub(crate) fn lift_all(&self) -> Result<BTreeSet<Link>, String> {
        match self {
            Network::Netns(netns) | Network::Containers(netns, _) => netns.lift_all(),
            Network::Proxy(proxy) => Ok(proxy.lift_all()),
            Network::Messages(switch) => Ok(switch.change(|table| table.lift_all().links)),
            Network::Virtual(table) => Ok(table.change(|table| table.lift_all().links)),
            Network::Attached(_) => Ok(BTreeSet::new()),
        }
    }

    /// The links that nothing is meant to get through now.
    pub(crate) fn cut(&self) -> BTreeSet<Link> {
        match self {
            Network::Netns(netns) | Network::Containers(netns, _) => netns.cut(),
            Network::Proxy(proxy) => proxy.cut(),
            Network::Messages(switch) => switch.cut(),
            Network::Virtual(table) => table.cut(),
            Network::Attached(_) => BTreeSet::new(),
        }
    }
}
