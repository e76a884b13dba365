//! The state of a socket, and the events that a poll finds in it.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddrV4};
use std::os::fd::OwnedFd;
use std::sync::atomic::{AtomicU16, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Weak};

use nix::errno::Errno;
use nix::libc;
use rustix::event::PollFlags;

use super::beacon::{Beacon, Interest};
use super::inbox::Inbox;
use super::options::Options;
use super::{FlowId, SocketId};
use crate::kernel_files::Witness;

/// Linux begins with less, and lets it grow to this. With less, a program could hang here that does not hang there.
const TCP_SEND_BUFFER: usize = 4 << 20;
/// The defaults of `tcp_rmem` and `rmem_default`.
const TCP_RECEIVE_BUFFER: usize = 128 << 10;
const UDP_BUFFER: usize = 212_992;

pub(super) const NOWHERE: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    Tcp,
    Udp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// The socket is new, was reset, or both sides have finished.
    Unconnected,
    Listening,
    Connecting,
    Connected,
}

/// How far `connect` has come, as far as the program was told. It is the state in Linux's `struct socket`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Told {
    Nothing,
    InProgress,
    Connected,
    /// The socket was shut down after a failure, and can't connect any more.
    GivenUp,
}

/// How far each direction has ended.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Ends {
    /// This flag and the next are set by the program, by its peer or by a reset.
    pub(crate) reading: bool,
    pub(super) writing: bool,
    /// Whether the peer's FIN has come, ours was sent, and ours has arrived.
    pub(crate) has_peer_finished: bool,
    pub(crate) has_finished: bool,
    pub(super) is_acknowledged: bool,
    /// Whether it has finished before its peer, which leads to `TIME_WAIT`.
    pub(super) was_first: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct Datagram {
    pub(crate) from: SocketAddrV4,
    pub(crate) to: SocketAddrV4,
    pub(crate) bytes: Vec<u8>,
}

/// What a waiting thread sees of a socket.
#[derive(Debug, Default)]
pub(crate) struct Readiness {
    events: AtomicU16,
    news: AtomicU64,
}

impl Readiness {
    pub(crate) fn events(&self) -> PollFlags {
        PollFlags::from_bits_retain(self.events.load(Relaxed))
    }

    /// Counts all that may end a read or an accept.
    pub(crate) fn news(&self) -> u64 {
        self.news.load(Relaxed)
    }
}

/// The kernel's socket that the program has.
#[derive(Debug)]
pub(super) struct Opened {
    pub(super) inode: u64,
    /// While we have a copy, the program has the socket too, which saves asking the witness.
    pub(super) copy: Weak<OwnedFd>,
    pub(super) witness: Witness,
}

impl Opened {
    pub(super) fn is_open(&self) -> bool {
        self.copy.strong_count() > 0 || self.witness.is_open()
    }
}

#[derive(Debug)]
pub(crate) struct Socket {
    pub(super) host: usize,
    pub(crate) protocol: Protocol,
    pub(crate) state: State,
    pub(super) told: Told,
    pub(crate) ends: Ends,
    pub(crate) local: SocketAddrV4,
    pub(crate) remote: SocketAddrV4,
    /// What the program has given to `bind`. The parts that it has left open are lost with the connection.
    pub(super) chosen: SocketAddrV4,
    /// The program is told once.
    pub(crate) error: Option<Errno>,
    pub(crate) options: Options,
    pub(crate) inbox: Inbox,
    pub(super) datagrams: VecDeque<Datagram>,
    /// How much of the buffer those take.
    pub(super) datagram_bytes: usize,
    pub(super) to_accept: VecDeque<SocketId>,
    pub(super) backlog: usize,
    /// Where it sends to, and how many bytes of data are in that.
    pub(super) flow: Option<FlowId>,
    pub(crate) unsent: usize,
    pub(crate) readiness: Arc<Readiness>,
    pub(super) opened: Option<Opened>,
    beacon: Option<Box<Beacon>>,
}

impl Socket {
    pub(super) fn new(host: usize, protocol: Protocol) -> Socket {
        Socket {
            host,
            protocol,
            state: State::Unconnected,
            told: Told::Nothing,
            ends: Ends::default(),
            local: NOWHERE,
            remote: NOWHERE,
            chosen: NOWHERE,
            error: None,
            options: Options::default(),
            inbox: Inbox::default(),
            datagrams: VecDeque::new(),
            datagram_bytes: 0,
            to_accept: VecDeque::new(),
            backlog: 0,
            flow: None,
            unsent: 0,
            readiness: Arc::default(),
            opened: None,
            beacon: None,
        }
    }

    /// The one copy of the program's socket that all of us use. This file becomes that, if there is none.
    pub(crate) fn share(&mut self, file: Arc<OwnedFd>) -> Arc<OwnedFd> {
        let Some(opened) = &mut self.opened else {
            return file;
        };
        let copy = opened.copy.upgrade().unwrap_or(file);
        opened.copy = Arc::downgrade(&copy);
        copy
    }

    /// The size of `SO_SNDBUF` or `SO_RCVBUF`.
    pub(crate) fn buffer(&self, name: i32) -> usize {
        self.options.buffer(name).unwrap_or(match (self.protocol, name) {
            (Protocol::Udp, _) => UDP_BUFFER,
            (Protocol::Tcp, libc::SO_SNDBUF) => TCP_SEND_BUFFER,
            (Protocol::Tcp, _) => TCP_RECEIVE_BUFFER,
        })
    }

    /// How many more bytes it takes from its program.
    pub(super) fn room(&self) -> usize {
        self.buffer(libc::SO_SNDBUF).saturating_sub(self.unsent)
    }

    /// How many more it takes from its peer.
    pub(super) fn window(&self) -> usize {
        let size = self.buffer(libc::SO_RCVBUF).max(self.options.low_water() + 1);
        size.saturating_sub(self.inbox.len())
    }

    /// What `FIONREAD` says.
    pub(crate) fn unread(&self) -> usize {
        match self.datagrams.front() {
            Some(first) => first.bytes.len(),
            None => self.inbox.announced(self.options.is_urgent_inline()),
        }
    }

    /// As `tcp_poll` and `datagram_poll`.
    fn events(&self) -> PollFlags {
        let (readable, mut writable) = (
            PollFlags::IN | PollFlags::RDNORM,
            PollFlags::OUT | PollFlags::WRNORM,
        );
        let (mut events, ends, is_tcp) = (PollFlags::empty(), self.ends, self.protocol == Protocol::Tcp);
        if self.state == State::Listening {
            events.set(readable, !self.to_accept.is_empty());
            return events;
        }
        writable.set(PollFlags::WRBAND, !is_tcp);
        let has_bytes = self.inbox.readable(self.options.is_urgent_inline()) >= self.options.low_water();
        events.set(readable, ends.reading || has_bytes || !self.datagrams.is_empty());
        // A writer is not woken for each few bytes of room.
        let has_room = ends.writing || self.room() >= self.unsent / 2;
        events.set(writable, self.state != State::Connecting && has_room);
        events.set(PollFlags::RDHUP, ends.reading);
        events.set(
            PollFlags::HUP,
            ends.reading && ends.writing || is_tcp && self.state == State::Unconnected,
        );
        events.set(PollFlags::PRI, self.inbox.urgent.is_some());
        events.set(PollFlags::ERR, self.error.is_some());
        events
    }

    /// Returns whether that may wake anyone.
    pub(super) fn publish(&mut self, is_news: bool) -> bool {
        if self.opened.is_none() {
            return false;
        }
        let (before, events) = (self.readiness.events(), self.events());
        self.readiness.events.store(events.bits(), Relaxed);
        self.readiness.news.fetch_add(is_news.into(), Relaxed);
        if let Some(beacon) = &mut self.beacon {
            // It fails only if we are out of descriptors or memory, and then so does the program's next socket.
            let _ = beacon.show(events, is_news);
        }
        is_news || !before.contains(events)
    }

    pub(crate) fn is_in_epoll(&self) -> bool {
        self.beacon.is_some()
    }

    /// Carries out `epoll_ctl`, for the program's descriptor of this number.
    pub(crate) fn watch(
        &mut self,
        epoll: &Arc<OwnedFd>,
        operation: i32,
        number: i32,
        (events, data): (u32, u64),
    ) -> nix::Result<()> {
        let beacon = match &mut self.beacon {
            Some(beacon) => beacon,
            none => none.insert(Box::new(Beacon::new(self.readiness.events())?)),
        };
        let epoll = Arc::downgrade(epoll);
        beacon.control(
            operation,
            Interest {
                epoll,
                number,
                events,
                data,
            },
        )
    }
}
