//! Which socket has which address, and which gets a packet.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};

use nix::errno::Errno;
use nix::libc::{self, SOL_SOCKET};

use super::socket::{Protocol, Socket, State};
use super::{FlowId, Network, SocketId};
use crate::{SECOND, Time};

/// The ports that Linux gives out by default.
const EPHEMERAL_PORTS: std::ops::Range<u16> = 32_768..61_000;
const LINGERING_SKIPPED: usize = 64;
/// `TCP_TIMEWAIT_LEN`
const TIME_WAIT: Time = 60 * SECOND;

/// The ports of one host.
#[derive(Debug, Default)]
pub(super) struct Ports {
    given: usize,
    bound: BTreeSet<(u16, SocketId)>,
    /// The connections that have outlived their sockets, and until when they keep their ports.
    lingering: BTreeMap<(u16, FlowId), (Claim, Time)>,
}

/// How a port is held.
#[derive(Clone, Copy, Debug)]
struct Claim {
    protocol: Protocol,
    address: Ipv4Addr,
    shares_address: bool,
    shares_port: bool,
}

impl Claim {
    fn of(socket: &Socket) -> Claim {
        Claim {
            protocol: socket.protocol,
            address: *socket.local.ip(),
            shares_address: socket.options.is_on(SOL_SOCKET, libc::SO_REUSEADDR)
                && socket.state != State::Listening,
            shares_port: socket.options.is_on(SOL_SOCKET, libc::SO_REUSEPORT),
        }
    }

    /// As `inet_bind_conflict` and `udp_lib_lport_inuse`.
    fn excludes(self, other: Claim) -> bool {
        self.protocol == other.protocol
            && (self.address == other.address
                || self.address.is_unspecified()
                || other.address.is_unspecified())
            && !(self.shares_address && other.shares_address || self.shares_port && other.shares_port)
    }
}

impl Ports {
    pub(super) fn sockets(&self, port: u16) -> impl DoubleEndedIterator<Item = SocketId> {
        self.bound.range((port, 0)..=(port, SocketId::MAX)).map(|it| it.1)
    }

    fn lingering(&self, port: u16, now: Time) -> impl Iterator<Item = Claim> {
        let all = self.lingering.range((port, 0)..=(port, FlowId::MAX));
        all.filter_map(move |(_, &(claim, until))| (until > now).then_some(claim))
    }

    /// If many in a row linger, one of those is used again, as with `tcp_tw_reuse`.
    fn next_free(&mut self, now: Time) -> Option<u16> {
        (0..LINGERING_SKIPPED + EPHEMERAL_PORTS.len()).find_map(|tried| {
            let port = EPHEMERAL_PORTS.start + (self.given % EPHEMERAL_PORTS.len()) as u16;
            self.given += 1;
            let lingers = tried < LINGERING_SKIPPED && self.lingering(port, now).next().is_some();
            (!lingers && self.sockets(port).next().is_none()).then_some(port)
        })
    }

    pub(super) fn linger(&mut self, socket: &Socket, flow: FlowId, now: Time) {
        self.lingering
            .insert((socket.local.port(), flow), (Claim::of(socket), now + TIME_WAIT));
    }

    pub(super) fn stop_lingering(&mut self, port: u16, flow: FlowId) {
        self.lingering.remove(&(port, flow));
    }
}

impl Network {
    /// Whether the address stands for many hosts. Each host's network has 256 addresses.
    pub(crate) fn is_group(&self, address: Ipv4Addr) -> bool {
        address.is_multicast()
            || address.is_broadcast()
            || self.is_near(address) && address.octets()[3] == u8::MAX
    }

    fn is_near(&self, address: Ipv4Addr) -> bool {
        self.hosts[0].addresses[0].octets()[..3] == address.octets()[..3]
    }

    pub(crate) fn bind(&mut self, id: SocketId, address: SocketAddrV4, now: Time) -> nix::Result<()> {
        let (socket, ip) = (&self.sockets[id], *address.ip());
        let is_own = ip.is_unspecified() || self.host_at(ip, socket.host) == Some(socket.host);
        if !is_own && !self.is_group(ip) && !socket.options.is_on(libc::IPPROTO_IP, libc::IP_FREEBIND) {
            return Err(Errno::EADDRNOTAVAIL);
        }
        if socket.state != State::Unconnected || self.has_port(id) {
            return Err(Errno::EINVAL);
        }
        // A failure, too, makes it forget the address of an earlier connection.
        self.sockets[id].local.set_ip(Ipv4Addr::UNSPECIFIED);
        self.check_port(id, address, now)?;
        (self.sockets[id].local, self.sockets[id].chosen) = (address, address);
        if address.port() != 0 {
            self.take_port(id);
        }
        self.bind_unless_bound(id, now)
    }

    pub(super) fn check_port(&self, id: SocketId, address: SocketAddrV4, now: Time) -> nix::Result<()> {
        let (ports, port) = (&self.hosts[self.sockets[id].host].ports, address.port());
        let claim = Claim {
            address: *address.ip(),
            ..Claim::of(&self.sockets[id])
        };
        let others = ports.sockets(port).filter(|&other| other != id);
        let mut claims = others
            .map(|other| Claim::of(&self.sockets[other]))
            .chain(ports.lingering(port, now));
        match claims.any(|other| claim.excludes(other)) {
            true => Err(Errno::EADDRINUSE),
            false => Ok(()),
        }
    }

    pub(super) fn bind_unless_bound(&mut self, id: SocketId, now: Time) -> nix::Result<()> {
        if !self.has_port(id) {
            let socket = &mut self.sockets[id];
            let port = self.hosts[socket.host].ports.next_free(now);
            socket.local.set_port(port.ok_or(Errno::EADDRINUSE)?);
            self.take_port(id);
        }
        Ok(())
    }

    /// A socket that has lost its port still shows it.
    fn has_port(&self, id: SocketId) -> bool {
        let socket = &self.sockets[id];
        self.hosts[socket.host]
            .ports
            .bound
            .contains(&(socket.local.port(), id))
    }

    pub(super) fn take_port(&mut self, id: SocketId) {
        let socket = &self.sockets[id];
        self.hosts[socket.host]
            .ports
            .bound
            .insert((socket.local.port(), id));
    }

    pub(super) fn free_port(&mut self, id: SocketId) {
        let socket = &self.sockets[id];
        self.hosts[socket.host]
            .ports
            .bound
            .remove(&(socket.local.port(), id));
    }

    /// For a socket that sends to an address: the address that it sends from, and the one that it reaches.
    pub(super) fn route(&self, id: SocketId, mut to: SocketAddrV4) -> nix::Result<(Ipv4Addr, SocketAddrV4)> {
        let (host, own) = (self.sockets[id].host, *self.sockets[id].local.ip());
        let own = Some(own).filter(|&own| !own.is_unspecified() && !self.is_group(own));
        if to.ip().is_unspecified() {
            to.set_ip(own.unwrap_or(Ipv4Addr::LOCALHOST));
        }
        let from = match own {
            _ if !to.ip().is_loopback() && !self.is_near(*to.ip()) => return Err(Errno::ENETUNREACH),
            Some(own) if own.is_loopback() && self.host_at(*to.ip(), host) != Some(host) => {
                return Err(Errno::EINVAL);
            }
            Some(own) => own,
            None if to.ip().is_loopback() => Ipv4Addr::LOCALHOST,
            None => self.hosts[host].addresses[0],
        };
        Ok((from, to))
    }

    /// The listener that gets a connection, or the socket that gets a datagram: of those that fit best, the latest.
    pub(super) fn receiver(
        &self,
        host: usize,
        protocol: Protocol,
        from: SocketAddrV4,
        to: SocketAddrV4,
    ) -> Option<SocketId> {
        let fit = |id: SocketId| {
            let socket = &self.sockets[id];
            let takes_it = match (protocol, socket.state) {
                (Protocol::Tcp, state) => state == State::Listening,
                (Protocol::Udp, state) => state == State::Unconnected || socket.remote == from,
            };
            let is_there = socket.local == to || socket.local.ip().is_unspecified();
            (socket.protocol == protocol && takes_it && is_there)
                .then_some((socket.local == to, socket.state == State::Connected))
        };
        let sockets = || self.hosts[host].ports.sockets(to.port()).rev();
        let best = sockets().filter_map(fit).max()?;
        let equals = Vec::from_iter(sockets().filter(|&id| fit(id) == Some(best)));
        Some(match Claim::of(&self.sockets[equals[0]]).shares_port {
            true => equals[self.choices.sharer(from, equals.len())],
            false => equals[0],
        })
    }
}
