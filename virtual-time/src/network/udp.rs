//! UDP: what a program can do with its socket, and the way of a datagram, which faults may lose, double or reorder.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddrV4};

use nix::errno::Errno;
use nix::libc;

use super::socket::{Datagram, NOWHERE, Protocol, State};
use super::{Network, SocketId};
use crate::faults::{Cut, Fate, Links};
use crate::{Time, duration, time};

/// What fits into a packet of IPv4 beside the headers.
const DATAGRAM_MAX: usize = 65_507;
/// A datagram takes about so much more of a buffer than its bytes.
const OVERHEAD: usize = 832;

#[derive(Clone, Debug)]
struct Packet {
    datagram: Datagram,
    /// The receiving host.
    host: usize,
    /// Whether it is ICMP's answer that nobody has the port from which it comes.
    is_refusal: bool,
}

impl Packet {
    fn link(&self) -> [Ipv4Addr; 2] {
        [*self.datagram.from.ip(), *self.datagram.to.ip()]
    }
}

/// The datagrams that are under way.
#[derive(Debug, Default)]
pub(super) struct Datagrams {
    /// By the time of arrival, and then in the order in which they were added.
    due: BTreeMap<(Time, u64), Packet>,
    added: u64,
    held: Vec<Packet>,
    /// For each link, when its latest arrives. Only a fault lets one overtake another.
    latest: BTreeMap<[Ipv4Addr; 2], Time>,
}

impl Datagrams {
    pub(super) fn next_due(&self) -> Option<Time> {
        self.due.keys().next().map(|&(due, _)| due)
    }

    fn add(&mut self, due: Time, packet: Packet) {
        self.added += 1;
        self.due.insert((due, self.added), packet);
    }
}

impl Network {
    /// `connect`, which sends nothing. `None` undoes it.
    pub(crate) fn set_peer(&mut self, id: SocketId, to: Option<SocketAddrV4>, now: Time) -> nix::Result<()> {
        let Some(to) = to else {
            if self.sockets[id].chosen.port() == 0 {
                self.free_port(id);
            }
            self.change(id, |it| {
                (it.state, it.local, it.remote) = (State::Unconnected, it.chosen, NOWHERE)
            });
            return Ok(());
        };
        self.bind_unless_bound(id, now)?;
        let (from, to) = self.route(id, to)?;
        let socket = &mut self.sockets[id];
        socket.local.set_ip(from);
        (socket.state, socket.remote) = (State::Connected, to);
        Ok(())
    }

    /// Sends a datagram, as Linux's `udp_sendmsg` does.
    pub(crate) fn send_datagram(
        &mut self,
        id: SocketId,
        to: Option<SocketAddrV4>,
        bytes: Vec<u8>,
        now: Time,
    ) -> nix::Result<()> {
        self.bind_unless_bound(id, now)?;
        let socket = &self.sockets[id];
        let (host, port) = (socket.host, socket.local.port());
        let (from, to) = match to {
            _ if bytes.len() > u16::MAX.into() => return Err(Errno::EMSGSIZE),
            Some(to) if to.port() == 0 => return Err(Errno::EINVAL),
            None if socket.state != State::Connected => return Err(Errno::EDESTADDRREQ),
            _ => self.route(id, to.unwrap_or(socket.remote))?,
        };
        if bytes.len() > DATAGRAM_MAX {
            return Err(Errno::EMSGSIZE);
        }
        let error = self.change(id, |it| {
            it.error.take().or(it.ends.writing.then_some(Errno::EPIPE))
        });
        error.map_or(Ok(()), Err)?;
        let from = SocketAddrV4::new(from, port);
        self.launch(host, Datagram { from, to, bytes }, false, now);
        Ok(())
    }

    pub(crate) fn next_datagram(&mut self, id: SocketId, is_peek: bool) -> nix::Result<Datagram> {
        self.change(id, |socket| {
            socket.error.take().map_or(Ok(()), Err)?;
            if is_peek {
                return socket.datagrams.front().cloned().ok_or(Errno::EAGAIN);
            }
            let first = socket.datagrams.pop_front().ok_or(Errno::EAGAIN)?;
            socket.datagram_bytes -= first.bytes.len() + OVERHEAD;
            Ok(first)
        })
    }

    fn launch(&mut self, sender: usize, datagram: Datagram, is_refusal: bool, now: Time) {
        let Some(host) = self.host_at(*datagram.to.ip(), sender) else {
            return;
        };
        let packet = Packet {
            datagram,
            host,
            is_refusal,
        };
        if host == sender {
            return self.arrive(packet, now);
        }
        let (link, length) = (packet.link(), packet.datagram.bytes.len());
        let fate = (self.links.as_mut()).map_or(Fate::USUAL, |it| it.fate(link, length, duration(now)));
        let latency = self.choices.latency(usize::MAX, self.datagrams.added);
        for packet in std::iter::repeat_n(packet, fate.copies) {
            let latest = self.datagrams.latest.entry(link).or_default();
            *latest = (now + latency).saturating_add(time(fate.delay)).max(*latest);
            let due = latest.saturating_add(time(fate.overtaken_for));
            self.datagrams.add(due, packet);
        }
    }

    /// Call it before these links come into force.
    pub(super) fn reschedule_datagrams(&mut self, links: &dyn Links, now: Time) {
        let under_way = std::mem::take(&mut self.datagrams.due);
        for packet in std::mem::take(&mut self.datagrams.held) {
            self.datagrams.add(now, packet);
        }
        for ((mut due, _), packet) in under_way {
            if self.is_healed(packet.link(), links) {
                self.datagrams.latest.remove(&packet.link());
                due = now;
            }
            self.datagrams.add(due, packet);
        }
    }

    pub(super) fn deliver_datagrams(&mut self, now: Time) {
        while let Some(first) = self.datagrams.due.first_entry().filter(|it| it.key().0 <= now) {
            let packet = first.remove();
            match self.links.as_ref().and_then(|it| it.cut(packet.link())) {
                None => self.arrive(packet, now),
                Some(Cut::Held) => self.datagrams.held.push(packet),
                Some(Cut::Dropped | Cut::Rejected) => {}
            }
        }
    }

    fn arrive(&mut self, packet: Packet, now: Time) {
        let Datagram { from, to, .. } = packet.datagram;
        let Some(id) = self.receiver(packet.host, Protocol::Udp, from, to) else {
            if !packet.is_refusal {
                self.launch(
                    packet.host,
                    Datagram {
                        from: to,
                        to: from,
                        bytes: Vec::new(),
                    },
                    true,
                    now,
                );
            }
            return;
        };
        let socket = &mut self.sockets[id];
        let wants_errors =
            socket.state == State::Connected || socket.options.is_on(libc::IPPROTO_IP, libc::IP_RECVERR);
        match packet.is_refusal {
            true if wants_errors => socket.error = Some(Errno::ECONNREFUSED),
            false if socket.datagram_bytes < socket.buffer(libc::SO_RCVBUF) => {
                socket.datagram_bytes += packet.datagram.bytes.len() + OVERHEAD;
                socket.datagrams.push_back(packet.datagram);
            }
            _ => return,
        }
        self.publish(id, true);
    }
}
