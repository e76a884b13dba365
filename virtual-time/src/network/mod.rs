//! Carries TCP and UDP between the nodes, in virtual time. The kernel's TCP has timers in real time, and does not repeat.
//!
//! A program gets the socket that it asks for, but the kernel never connects that, and only keeps its options. Its state and its bytes
//! are here, and follow Linux's `net/ipv4`, whose functions the comments name.
//!
//! - [`socket`]: the state of one, with its [`options`] and its [`inbox`]. [`beacon`]: how the kernel's epoll learns of that state.
//! - [`ports`]: who has which address. [`tcp`] and [`udp`]: what a program can do.
//! - [`delivery`]: what happens when a segment of TCP is due. [`exchanges`]: the requests and replies that faults hit.

mod beacon;
mod delivery;
mod exchanges;
mod inbox;
mod options;
mod ports;
mod socket;
mod tcp;
#[cfg(test)]
mod tests;
mod traffic;
mod udp;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::net::Ipv4Addr;
use std::os::fd::OwnedFd;
use std::sync::Arc;

use nix::sched::{CloneFlags, setns};

use self::delivery::Flow;
use self::exchanges::Exchanges;
pub use self::exchanges::{Cause, Exchange, Message};
use self::ports::Ports;
use self::socket::Opened;
pub(crate) use self::socket::{Protocol, Readiness, Socket, State};
pub use self::traffic::Sent;
use self::udp::Datagrams;
use crate::Time;
use crate::choices::Choices;
use crate::faults::Links;
use crate::kernel_files::Witness;

/// The position of a socket among all that there ever were.
pub(crate) type SocketId = usize;
/// The id of one direction of a connection. The other direction differs in the lowest bit.
type FlowId = usize;

/// When a packet is due that stays on its host. As on Linux, it arrives within the call that sends it.
const AT_ONCE: Time = 0;

/// The sockets of all nodes, and what is under way between them.
#[derive(Debug)]
pub struct Network {
    choices: Choices,
    hosts: Vec<Host>,
    sockets: Vec<Socket>,
    flows: Vec<Flow>,
    /// By the inode of the program's socket.
    by_inode: BTreeMap<u64, SocketId>,
    links: Option<Box<dyn Links>>,
    /// A flow with segments is in one of these three: its first segment is under way, is held up by a cut, or has found its
    /// receiver's buffer full.
    due: BTreeSet<(Time, FlowId)>,
    behind_cuts: BTreeSet<FlowId>,
    without_room: BTreeSet<FlowId>,
    datagrams: Datagrams,
    exchanges: Exchanges,
    /// The hosts in which a thread may have stopped waiting for a socket.
    changed: BTreeSet<usize>,
}

#[derive(Debug, Default)]
struct Host {
    /// The host sends from the first address, unless it binds another.
    addresses: Vec<Ipv4Addr>,
    namespace: Option<OwnedFd>,
    ports: Ports,
    /// The sockets of which its programs have descriptors.
    open: BTreeSet<SocketId>,
}

impl Network {
    pub(crate) fn new(choices: Choices, addresses: Vec<Vec<Ipv4Addr>>) -> Network {
        let host = |addresses| Host {
            addresses,
            ..Host::default()
        };
        Network {
            choices,
            hosts: addresses.into_iter().map(host).collect(),
            sockets: Vec::new(),
            flows: Vec::new(),
            by_inode: BTreeMap::new(),
            links: None,
            due: BTreeSet::new(),
            behind_cuts: BTreeSet::new(),
            without_room: BTreeSet::new(),
            datagrams: Datagrams::default(),
            exchanges: Exchanges::default(),
            changed: BTreeSet::new(),
        }
    }

    pub(crate) fn set_namespace(&mut self, host: usize, namespace: OwnedFd) {
        self.hosts[host].namespace = Some(namespace);
    }

    pub(crate) fn has_namespace(&self, id: SocketId) -> bool {
        self.hosts[self.sockets[id].host].namespace.is_some()
    }

    /// Does something in the network namespace of a host. The processes and sockets that it makes stay there.
    pub(crate) fn within<T>(&self, host: usize, work: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        let Some(namespace) = &self.hosts[host].namespace else {
            return work();
        };
        let ours = File::open("/proc/thread-self/ns/net")?;
        setns(namespace, CloneFlags::CLONE_NEWNET)?;
        let done = work();
        setns(ours, CloneFlags::CLONE_NEWNET)?;
        done
    }

    /// The host that another reaches at this address.
    fn host_at(&self, address: Ipv4Addr, from: usize) -> Option<usize> {
        match address.is_loopback() {
            true => Some(from),
            false => self
                .hosts
                .iter()
                .position(|host| host.addresses.contains(&address)),
        }
    }

    pub(crate) fn create(&mut self, host: usize, protocol: Protocol) -> SocketId {
        self.sockets.push(Socket::new(host, protocol));
        self.sockets.len() - 1
    }

    /// From now on the kernel's socket with this inode stands for one of ours, which ends when that is closed.
    pub(crate) fn open(&mut self, id: SocketId, file: &Arc<OwnedFd>, inode: u64) -> nix::Result<()> {
        self.sockets[id].opened = Some(Opened {
            inode,
            copy: Arc::downgrade(file),
            witness: Witness::of(file)?,
        });
        self.by_inode.insert(inode, id);
        self.hosts[self.sockets[id].host].open.insert(id);
        self.publish(id, false);
        Ok(())
    }

    pub(crate) fn find(&self, inode: u64) -> Option<SocketId> {
        self.by_inode.get(&inode).copied()
    }

    pub(crate) fn socket(&self, id: SocketId) -> &Socket {
        &self.sockets[id]
    }

    /// Changes a socket, and lets those know who wait for it.
    pub(crate) fn change<T>(&mut self, id: SocketId, change: impl FnOnce(&mut Socket) -> T) -> T {
        let changed = change(&mut self.sockets[id]);
        self.publish(id, false);
        changed
    }

    /// Call it after each change of a socket. `is_news` wakes its readers even if it was readable before.
    fn publish(&mut self, id: SocketId, is_news: bool) {
        let socket = &mut self.sockets[id];
        if socket.publish(is_news) {
            self.changed.insert(socket.host);
        }
    }

    /// Whether a socket of this host has had an event since the last call.
    pub(crate) fn take_change(&mut self, host: usize) -> bool {
        self.changed.remove(&host)
    }

    /// Ends the sockets of a host whose last descriptor is gone. Call it after it has closed one, and after a process has ended.
    pub(crate) fn look_at(&mut self, host: usize, now: Time) {
        let is_closed = |id: &SocketId| !self.sockets[*id].opened.as_ref().is_some_and(Opened::is_open);
        for id in Vec::from_iter(self.hosts[host].open.extract_if(.., is_closed)) {
            self.close(id, now);
        }
    }

    fn close(&mut self, id: SocketId, now: Time) {
        if let Some(opened) = self.sockets[id].opened.take() {
            self.by_inode.remove(&opened.inode);
        }
        self.hang_up(id, now);
        self.free_port(id);
        let socket = &mut self.sockets[id];
        *socket = Socket::new(socket.host, socket.protocol);
        self.deliver_segments(AT_ONCE, now);
    }

    /// Call it before the sockets of a host that is killed are closed.
    pub(crate) fn note_kill(&mut self, host: usize, now: Time) {
        let Host { addresses, open, .. } = &self.hosts[host];
        let flows = Vec::from_iter(open.iter().filter_map(|&id| self.sockets[id].flow));
        self.exchanges.killed(addresses[0], &flows, now);
    }

    /// The latest writes. Call it before [`Network::take_exchanges`].
    pub fn take_traffic(&mut self) -> Vec<Sent> {
        std::mem::take(&mut self.exchanges.traffic).writes.into()
    }

    /// Takes the exchanges that faults have hit. Call it once the test is over.
    pub fn take_exchanges(&mut self) -> Vec<Exchange> {
        std::mem::take(&mut self.exchanges).hits
    }

    pub(crate) fn set_links(&mut self, links: Box<dyn Links>, now: Time) {
        self.reschedule_segments(&*links, now);
        self.reschedule_datagrams(&*links, now);
        self.links = Some(links);
    }

    fn is_healed(&self, link: [Ipv4Addr; 2], new: &dyn Links) -> bool {
        self.links.as_ref().is_some_and(|old| old.fault(link).is_some()) && new.fault(link).is_none()
    }

    /// Hands over all packets that are due. Returns the hosts whose sockets have [changed](Network::take_change).
    pub(crate) fn deliver(&mut self, now: Time) -> BTreeSet<usize> {
        self.deliver_segments(now, now);
        self.deliver_datagrams(now);
        self.changed.clone()
    }

    pub(crate) fn next_due(&self) -> Option<Time> {
        let segment = self.due.first().map(|&(due, _)| due);
        segment.into_iter().chain(self.datagrams.next_due()).min()
    }
}
