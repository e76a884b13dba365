//! What a program can do with a TCP socket. `EAGAIN` means that a call which blocks must wait.

use std::net::{Ipv4Addr, SocketAddrV4};

use nix::errno::Errno;

use super::delivery::Segment;
use super::inbox::Inbox;
use super::socket::{Ends, NOWHERE, Protocol, State, Told};
use super::{AT_ONCE, Network, SocketId};
use crate::Time;

/// The default of `somaxconn`.
const BACKLOG_MAX: u32 = 4_096;

impl Network {
    pub(crate) fn listen(&mut self, id: SocketId, backlog: u32, now: Time) -> nix::Result<()> {
        let socket = &self.sockets[id];
        match (socket.protocol, socket.told, socket.state) {
            (Protocol::Udp, ..) => return Err(Errno::EOPNOTSUPP),
            (_, _, State::Listening) => {}
            (_, Told::Nothing, _) => {
                self.bind_unless_bound(id, now)?;
                // With `SO_REUSEADDR` several may bind a port, but only one may listen.
                self.check_port(id, self.sockets[id].local, now)?;
            }
            _ => return Err(Errno::EINVAL),
        }
        self.change(id, |it| {
            (it.state, it.backlog) = (State::Listening, backlog.min(BACKLOG_MAX) as usize)
        });
        Ok(())
    }

    pub(crate) fn can_accept(&self, id: SocketId) -> nix::Result<()> {
        match &self.sockets[id] {
            it if it.protocol == Protocol::Udp => Err(Errno::EOPNOTSUPP),
            it if it.state != State::Listening => Err(Errno::EINVAL),
            it if it.to_accept.is_empty() => Err(Errno::EAGAIN),
            _ => Ok(()),
        }
    }

    pub(crate) fn accept(&mut self, id: SocketId) -> nix::Result<SocketId> {
        self.change(id, |it| it.to_accept.pop_front().ok_or(Errno::EAGAIN))
    }

    /// Begins to connect, or says how far that has come, as `__inet_stream_connect`. `None` dissolves the connection.
    pub(crate) fn connect(&mut self, id: SocketId, to: Option<SocketAddrV4>, now: Time) -> nix::Result<()> {
        let socket = &mut self.sockets[id];
        let Some(to) = to else {
            self.disconnect(id, now);
            return Ok(());
        };
        Err(match (socket.told, socket.state) {
            (Told::GivenUp, _) => Errno::EINVAL,
            (Told::Connected, _) | (_, State::Listening) => Errno::EISCONN,
            (_, State::Connecting) => Errno::EALREADY,
            (_, State::Connected) => {
                socket.told = Told::Connected;
                return Ok(());
            }
            (Told::InProgress, State::Unconnected) => {
                let error = socket.error.take();
                self.disconnect(id, now);
                error.unwrap_or(Errno::ECONNABORTED)
            }
            (Told::Nothing, State::Unconnected) => {
                self.send_syn(id, to, now)?;
                Errno::EINPROGRESS
            }
        })
    }

    fn send_syn(&mut self, id: SocketId, to: SocketAddrV4, now: Time) -> nix::Result<()> {
        let ((from, to), host) = (self.route(id, to)?, self.sockets[id].host);
        let other = self.host_at(*to.ip(), host).ok_or(Errno::EHOSTUNREACH)?;
        self.bind_unless_bound(id, now)
            .map_err(|_| Errno::EADDRNOTAVAIL)?;
        let from = SocketAddrV4::new(from, self.sockets[id].local.port());
        let is_twin = |other: SocketId| {
            let other = &self.sockets[other];
            other.flow.is_some() && (other.local, other.remote) == (from, to)
        };
        if self.hosts[host].ports.sockets(from.port()).any(is_twin) {
            return Err(Errno::EADDRNOTAVAIL);
        }
        let flow = self.add_flows(id, [(host, from), (other, to)]);
        self.change(id, |it| {
            (it.local, it.remote, it.flow, it.error) = (from, to, Some(flow), None);
            (it.state, it.told) = (State::Connecting, Told::InProgress);
        });
        self.queue(flow, Segment::Syn { tries: 0 }, now);
        self.deliver_segments(AT_ONCE, now);
        Ok(())
    }

    /// Makes it as good as new, as `tcp_disconnect`.
    fn disconnect(&mut self, id: SocketId, now: Time) {
        self.break_off(id, now);
        let socket = &mut self.sockets[id];
        (socket.told, socket.ends, socket.inbox) = (Told::Nothing, Ends::default(), Inbox::default());
        socket.remote = NOWHERE;
        socket.local.set_ip(*socket.chosen.ip());
        self.publish(id, true);
        self.deliver_segments(AT_ONCE, now);
    }

    /// Resets its connection, or those that it has not accepted.
    pub(super) fn break_off(&mut self, id: SocketId, now: Time) {
        if let Some(flow) = self.sockets[id].flow {
            self.abort(flow, Errno::ECONNRESET);
            self.queue(flow, Segment::Reset, now);
        }
        self.end_connection(id);
        for waiting in std::mem::take(&mut self.sockets[id].to_accept) {
            self.break_off(waiting, now);
            self.close(waiting, now);
        }
    }

    /// How many bytes it takes now, which may be none. `has_sent` keeps an error for the next call.
    pub(crate) fn room(&mut self, id: SocketId, has_sent: bool) -> nix::Result<usize> {
        let socket = &self.sockets[id];
        match (socket.error, socket.state) {
            (Some(error), _) => {
                self.change(id, |it| it.error.take_if(|_| !has_sent));
                Err(error)
            }
            (_, State::Connecting) => Err(Errno::EAGAIN),
            (_, State::Connected) if !socket.ends.writing => Ok(socket.room()),
            _ => Err(Errno::EPIPE),
        }
    }

    /// Sends bytes for which there is room. The last may be urgent.
    pub(crate) fn send(&mut self, id: SocketId, mut bytes: Vec<u8>, is_urgent: bool, now: Time) {
        let Some(flow) = self.sockets[id].flow else { return };
        let urgent = bytes.pop_if(|_| is_urgent);
        self.change(id, |it| it.unsent += bytes.len());
        if !bytes.is_empty() {
            self.queue(flow, Segment::Data { bytes, taken: 0 }, now);
        }
        if let Some(byte) = urgent {
            self.queue(flow, Segment::Urgent(byte), now);
        }
        self.deliver_segments(AT_ONCE, now);
    }

    /// The program has read so many bytes.
    pub(crate) fn has_read(&mut self, id: SocketId, length: usize, now: Time) {
        self.change(id, |it| it.inbox.take(length, it.options.is_urgent_inline()));
        self.offer_room(id, now);
    }

    /// Lets in what waits for room in this socket.
    pub(crate) fn offer_room(&mut self, id: SocketId, now: Time) {
        if let Some(flow) = self.sockets[id].flow {
            self.try_again(flow ^ 1, now);
            self.deliver_segments(AT_ONCE, now);
        }
    }

    /// Why a read finds no bytes, as in `tcp_recvmsg_locked`. `Ok` is the end of the stream.
    pub(crate) fn why_empty(&mut self, id: SocketId) -> nix::Result<()> {
        let socket = &self.sockets[id];
        match (socket.state, socket.error) {
            (State::Listening, _) => Err(Errno::ENOTCONN),
            _ if socket.ends.has_peer_finished => Ok(()),
            (_, Some(error)) => {
                self.change(id, |it| it.error = None);
                Err(error)
            }
            _ if socket.ends.reading => Ok(()),
            (State::Unconnected, _) => Err(Errno::ENOTCONN),
            _ => Err(Errno::EAGAIN),
        }
    }

    /// As `inet_shutdown`, which also serves UDP. Without a connection it fails, and still has its effect.
    pub(crate) fn shut_down(
        &mut self,
        id: SocketId,
        reading: bool,
        writing: bool,
        now: Time,
    ) -> nix::Result<()> {
        let socket = &mut self.sockets[id];
        let state = socket.state;
        if socket.told == Told::InProgress {
            socket.told = if state == State::Connected {
                Told::Connected
            } else {
                Told::GivenUp
            };
        }
        match state {
            State::Listening if !reading => {}
            State::Listening | State::Connecting => self.disconnect(id, now),
            State::Connected | State::Unconnected => {
                socket.ends.reading |= reading;
                socket.ends.writing |= writing;
                if writing {
                    self.finish(id, now);
                }
                self.publish(id, true);
                self.deliver_segments(AT_ONCE, now);
            }
        }
        if state == State::Unconnected {
            Err(Errno::ENOTCONN)
        } else {
            Ok(())
        }
    }

    fn finish(&mut self, id: SocketId, now: Time) {
        let socket = &mut self.sockets[id];
        if let Some(flow) = socket.flow.filter(|_| !socket.ends.has_finished) {
            (socket.ends.has_finished, socket.ends.was_first) = (true, !socket.ends.has_peer_finished);
            self.queue(flow, Segment::Fin, now);
        }
    }

    /// Its last descriptor is closed, as in `__tcp_close`. The peer learns it if bytes were left unread.
    pub(super) fn hang_up(&mut self, id: SocketId, now: Time) {
        let socket = &self.sockets[id];
        if socket.state != State::Connected || socket.inbox.len() > 0 || socket.options.linger() == Some(0) {
            self.break_off(id, now);
        } else {
            self.finish(id, now);
            self.end_in_order(id, now);
        }
    }

    /// Resets the connections of a host to the addresses for which this holds. Returns how many there were.
    pub(crate) fn reset(&mut self, host: usize, is_meant: impl Fn(Ipv4Addr) -> bool, now: Time) -> usize {
        let open = self.hosts[host].open.iter();
        let all = open.flat_map(|id| self.sockets[*id].to_accept.iter().chain([id]));
        let hit = Vec::from_iter(all.copied().filter(|&id| {
            let socket = &self.sockets[id];
            socket.flow.is_some() && socket.state == State::Connected && is_meant(*socket.remote.ip())
        }));
        for flow in Vec::from_iter(hit.iter().filter_map(|&id| self.sockets[id].flow)) {
            self.exchanges.broken(flow, super::Cause::Reset, now);
            // As in `tcp_abort`: what a cut has just dropped is not sent again.
            self.discard(flow);
        }
        hit.iter().for_each(|&id| self.break_off(id, now));
        hit.len()
    }
}
