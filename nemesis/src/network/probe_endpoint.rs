//! An end of links: a network namespace, with the sockets that probes use. It is here, or behind an agent.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddr, TcpListener, UdpSocket};
use std::os::fd::AsFd;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use socket2::{Domain, Socket, Type};

use super::link::{Endpoint, Link};
use super::shorten_tcp_backoff::{Recovery, reset_connections};
use crate::channel::{self, Channel, Topic};
use crate::namespaces::NetnsThread;

/// The port of probes, for UDP and TCP.
pub(crate) const PORT: u16 = 7999;
/// How long a probe waits for a connection to be refused.
const TIMEOUT: Duration = Duration::from_millis(500);
/// How many probe datagrams from an agent are kept until a probe reads them.
const KEPT_MAX: usize = 10_000;

/// Its receiver, and its bytes.
pub(crate) type Datagram = (Endpoint, Vec<u8>);

pub(crate) trait End: fmt::Debug + Send + Sync {
    /// Sends a datagram over a link that begins here. False if a full queue refuses it.
    fn send_probe(&self, link: Link, datagram: &[u8]) -> bool;

    /// The datagrams that have arrived.
    fn receive_probes(&self) -> Vec<Datagram>;

    /// Whether a connection over a link that begins here is refused. Blocks.
    fn is_refused(&self, link: Link) -> bool;

    /// Resets its connections with these ends, if that is how TCP recovers here. Blocks.
    fn reset_connections(&self, peers: BTreeSet<Endpoint>) -> Result<(), String>;

    /// False while its namespace is gone, with a container that was killed.
    fn is_up(&self) -> bool {
        true
    }
}

/// All ends of a network. In one of containers the clients have none: each node's agent connects for them.
pub(crate) type Ends = BTreeMap<Endpoint, Arc<dyn End>>;

/// The end that sends over a link.
pub(super) fn sender(ends: &Ends, link: Link) -> &Arc<dyn End> {
    ends.get(&link.from).unwrap_or_else(|| &ends[&link.to])
}

/// The address of each end that has one.
pub(crate) type AddressBook = Arc<dyn Fn(Endpoint) -> Option<Ipv4Addr> + Send + Sync>;

pub(crate) struct LocalEnd {
    end: Endpoint,
    address: Ipv4Addr,
    address_of: AddressBook,
    /// A socket stays in the namespace that it was made in, whichever thread uses it.
    socket: UdpSocket,
    listener: TcpListener,
    thread: Arc<NetnsThread>,
    recovery: Recovery,
}

impl fmt::Debug for LocalEnd {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "LocalEnd({})", self.address)
    }
}

impl LocalEnd {
    /// Opens its sockets in the thread's namespace.
    pub(super) fn open(
        end: Endpoint,
        address_of: AddressBook,
        thread: Arc<NetnsThread>,
        recovery: Recovery,
    ) -> Result<Arc<LocalEnd>, String> {
        let address = address_of(end).ok_or("it has no IPv4 address")?;
        let opened = thread.run(move || -> io::Result<_> {
            let (socket, listener) = (
                UdpSocket::bind((address, PORT))?,
                TcpListener::bind((address, PORT))?,
            );
            socket.set_nonblocking(true)?;
            listener.set_nonblocking(true)?;
            Ok((socket, listener))
        });
        let (socket, listener) =
            opened.map_err(|error| format!("open the port of probes, {address}:{PORT}: {error}"))?;
        Ok(Arc::new(LocalEnd {
            end,
            address,
            address_of,
            socket,
            listener,
            thread,
            recovery,
        }))
    }
}

impl End for LocalEnd {
    fn send_probe(&self, link: Link, datagram: &[u8]) -> bool {
        (self.address_of)(link.to).is_some_and(|to| self.socket.send_to(datagram, (to, PORT)).is_ok())
    }

    fn receive_probes(&self) -> Vec<Datagram> {
        while self.listener.accept().is_ok() {}
        let mut bytes = [0; 2_048];
        let receive = || {
            Some((
                self.end,
                self.socket
                    .recv(&mut bytes)
                    .ok()
                    .map(|length| bytes[..length].to_vec())?,
            ))
        };
        std::iter::from_fn(receive).take(KEPT_MAX).collect()
    }

    fn is_refused(&self, link: Link) -> bool {
        let Some(to) = (self.address_of)(link.to) else {
            return false;
        };
        let connected = self
            .thread
            .run(|| Socket::new(Domain::IPV4, Type::STREAM, None))
            .and_then(|socket| {
                socket.bind(&SocketAddr::from((self.address, 0)).into())?;
                socket.connect_timeout(&SocketAddr::from((to, PORT)).into(), TIMEOUT)
            });
        connected.is_err_and(|error| error.kind() == io::ErrorKind::ConnectionRefused)
    }

    fn reset_connections(&self, peers: BTreeSet<Endpoint>) -> Result<(), String> {
        let (Recovery::ResetConnections(ss), end) = (self.recovery.clone(), self.end) else {
            return Ok(());
        };
        self.thread.run(move || reset_connections(&ss, end, &peers))
    }
}

#[derive(Serialize, Deserialize)]
enum Request {
    IsRefused(Link),
    ResetConnections(BTreeSet<Endpoint>),
}

/// An end behind an agent, which [serves](serve) it.
#[derive(Debug, Default)]
pub(crate) struct RemoteEnd {
    channel: Mutex<Option<Arc<Channel>>>,
    arrived: Arc<Mutex<Vec<Datagram>>>,
}

impl RemoteEnd {
    /// From now on, this agent serves it.
    pub(crate) fn connect(&self, channel: &Arc<Channel>) {
        let arrived = Arc::clone(&self.arrived);
        channel.on(Topic::Probe, move |to, datagram| {
            let mut arrived = arrived.lock();
            if arrived.len() < KEPT_MAX {
                arrived.push((Endpoint::from_code(to as u32), datagram));
            }
        });
        *self.channel.lock() = Some(Arc::clone(channel));
    }

    /// `None` while it has no agent.
    pub(crate) fn channel(&self) -> Option<Arc<Channel>> {
        self.channel.lock().clone().filter(|channel| channel.is_open())
    }

    fn call(&self, request: &Request) -> Result<bool, String> {
        self.channel()
            .map_or(Ok(false), |channel| channel.call(Topic::Network, request))
    }
}

impl End for RemoteEnd {
    fn send_probe(&self, link: Link, datagram: &[u8]) -> bool {
        let number = u64::from(link.from.code()) << 32 | u64::from(link.to.code());
        self.channel()
            .is_some_and(|channel| channel.send(Topic::Probe, number, datagram))
    }

    fn receive_probes(&self) -> Vec<Datagram> {
        std::mem::take(&mut self.arrived.lock())
    }

    fn is_refused(&self, link: Link) -> bool {
        self.call(&Request::IsRefused(link)) == Ok(true)
    }

    fn reset_connections(&self, peers: BTreeSet<Endpoint>) -> Result<(), String> {
        self.call(&Request::ResetConnections(peers)).map(drop)
    }

    fn is_up(&self) -> bool {
        self.channel().is_some()
    }
}

/// Serves a [`RemoteEnd`] in an agent: that of a node, and that of its clients if they connect from here.
pub(super) fn serve(channel: &Arc<Channel>, node: Arc<LocalEnd>, clients: Option<Arc<LocalEnd>>) {
    for end in clients.iter().chain([&node]) {
        let (channel, end) = (Arc::clone(channel), Arc::clone(end));
        std::thread::spawn(move || {
            while channel.is_open() {
                channel::is_readable(&[end.socket.as_fd(), end.listener.as_fd()], TIMEOUT);
                let datagrams = end.receive_probes().into_iter().map(|(_, datagram)| datagram);
                channel.send_all(Topic::Probe, end.end.code().into(), datagrams);
            }
        });
    }
    let own = Arc::clone(&node);
    let sender = move |link: Link| {
        clients
            .clone()
            .filter(|_| link.from == Endpoint::Clients)
            .unwrap_or(Arc::clone(&own))
    };
    let of_probes = sender.clone();
    channel.on(Topic::Probe, move |number, datagram| {
        let [from, to] = [number >> 32, number].map(|code| Endpoint::from_code(code as u32));
        of_probes(Link { from, to }).send_probe(Link { from, to }, &datagram);
    });
    channel.serve(Topic::Network, move |request| match request {
        Request::IsRefused(link) => Ok(sender(link).is_refused(link)),
        Request::ResetConnections(peers) => node.reset_connections(peers).map(|()| true),
    });
}
