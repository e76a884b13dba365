//! The way of a segment from its sender to its receiver. Those of one flow arrive in order, and none is lost unless it is reset.

use std::collections::VecDeque;
use std::net::{Ipv4Addr, SocketAddrV4};

use nix::errno::Errno;

use super::socket::{Protocol, State, Told};
use super::{AT_ONCE, FlowId, Network, SocketId};
use crate::faults::{Cut, Links, Trap};
use crate::{SECOND, Time, duration, time};

/// A listener with a full backlog drops a SYN. That comes again each second, for as long as Linux tries by default.
const SYN_TRIES: u32 = 127;
/// A message that a fault delays by less does not count as hit.
const LATE: Time = SECOND / 10;

#[derive(Debug)]
pub(super) enum Segment {
    Syn {
        tries: u32,
    },
    SynAck,
    /// The receiver has `taken` the first of the bytes already.
    Data {
        bytes: Vec<u8>,
        taken: usize,
    },
    Urgent(u8),
    Fin,
    Reset,
}

/// One direction of a connection. It goes on sending when its socket is closed, or has connected anew.
#[derive(Debug)]
pub(super) struct Flow {
    socket: Option<SocketId>,
    host: usize,
    from: SocketAddrV4,
    /// What the peer has not got, each with the earliest time at which it arrives.
    outbox: VecDeque<(Time, Segment)>,
    segments: u64,
}

impl Network {
    /// Adds both directions between two hosts and addresses. Returns the one from the first, where this socket is.
    pub(super) fn add_flows(&mut self, id: SocketId, ends: [(usize, SocketAddrV4); 2]) -> FlowId {
        let flow = |((host, from), socket)| Flow {
            socket,
            host,
            from,
            outbox: VecDeque::new(),
            segments: 0,
        };
        self.flows
            .extend(ends.into_iter().zip([Some(id), None]).map(flow));
        let id = self.flows.len() - 2;
        // The controller asks for the status from its second address.
        if !self.is_local(id) && self.hosts[ends[0].0].addresses.first() == Some(ends[0].1.ip()) {
            self.exchanges.open(id, self.link(id));
        }
        id
    }

    fn link(&self, flow: FlowId) -> [Ipv4Addr; 2] {
        [flow, flow ^ 1].map(|flow| *self.flows[flow].from.ip())
    }

    fn is_local(&self, flow: FlowId) -> bool {
        self.flows[flow].host == self.flows[flow ^ 1].host
    }

    fn cut(&self, flow: FlowId) -> Option<Cut> {
        let cut = self.links.as_ref().and_then(|it| it.cut(self.link(flow)));
        cut.or(self.exchanges.is_trapped(flow).then_some(Cut::Held))
    }

    fn note_fault(&mut self, flow: FlowId, now: Time) {
        if let Some(fault) = self.links.as_ref().and_then(|it| it.fault(self.link(flow))) {
            self.exchanges.held_up(flow, fault, now);
        }
    }

    /// Lets the fault with this number wait for a message.
    pub fn set_trap(&mut self, fault: u64, trap: Box<dyn Trap>) {
        self.exchanges.set_trap(fault, trap);
    }

    /// The link of the message that its trap holds.
    pub fn trapped(&self, fault: u64) -> Option<[Ipv4Addr; 2]> {
        self.exchanges.trapped(fault).map(|flow| self.link(flow))
    }

    /// Lets that message go on, or loses it with its connection.
    pub fn remove_trap(&mut self, fault: u64, resets: bool, now: Time) {
        let Some(flow) = self.exchanges.remove_trap(fault) else {
            return;
        };
        if resets {
            self.discard(flow);
            for id in [flow, flow ^ 1]
                .map(|it| self.flows[it].socket)
                .into_iter()
                .flatten()
            {
                self.break_off(id, now);
            }
        } else if self.behind_cuts.remove(&flow) {
            self.due.insert((now, flow));
        }
    }

    pub(super) fn queue(&mut self, id: FlowId, segment: Segment, now: Time) {
        let bytes = match &segment {
            Segment::Data { bytes, .. } => {
                self.exchanges.sent(id, bytes, now);
                bytes.len()
            }
            _ => 0,
        };
        let (link, is_local) = (self.link(id), self.is_local(id));
        let delay = (self.links.as_mut()).map_or(0, |it| time(it.delay(link, bytes, duration(now))));
        if delay >= LATE && bytes > 0 {
            self.note_fault(id, now);
        }
        let flow = &mut self.flows[id];
        let due = match is_local {
            true => AT_ONCE,
            false => (now + self.choices.latency(id, flow.segments)).saturating_add(delay),
        };
        flow.segments += 1;
        if flow.outbox.is_empty() {
            self.due.insert((due, id));
        }
        flow.outbox.push_back((due, segment));
    }

    /// For a flow whose receiver may have room now.
    pub(super) fn try_again(&mut self, flow: FlowId, now: Time) {
        if self.without_room.remove(&flow) {
            self.due
                .insert((if self.is_local(flow) { AT_ONCE } else { now }, flow));
        }
    }

    /// Call it before these links come into force.
    pub(super) fn reschedule_segments(&mut self, links: &dyn Links, now: Time) {
        for (mut due, id) in std::mem::take(&mut self.due) {
            // What is queued behind a slow link must not keep it slow.
            if self.is_healed(self.link(id), links) {
                let flow = &mut self.flows[id];
                let latest = now + self.choices.retransmission(id, flow.segments);
                flow.outbox
                    .iter_mut()
                    .for_each(|(due, _)| *due = latest.min(*due));
                due = due.min(latest);
            }
            self.due.insert((due, id));
        }
        for id in std::mem::take(&mut self.behind_cuts) {
            let wait = match (self.cut(id), links.cut(self.link(id))) {
                (Some(Cut::Dropped), None | Some(Cut::Rejected)) => {
                    self.choices.retransmission(id, self.flows[id].segments)
                }
                _ => 0,
            };
            self.due.insert((now + wait, id));
        }
    }

    /// Hands over the segments that are due by the time `latest`.
    pub(super) fn deliver_segments(&mut self, latest: Time, now: Time) {
        while self.due.first().is_some_and(|&(due, _)| due <= latest)
            && let Some((_, id)) = self.due.pop_first()
        {
            let is_reset = matches!(self.flows[id].outbox.front(), Some((_, Segment::Reset)));
            let cut = self.cut(id);
            if cut.is_some() {
                self.note_fault(id, now);
            }
            match cut {
                Some(Cut::Rejected) if !is_reset => {
                    self.receive_reset(id);
                    // Its peer may only be reading, and would wait for ever. Real TCP would find out by keep-alive.
                    self.queue(id, Segment::Reset, now);
                }
                Some(_) => drop(self.behind_cuts.insert(id)),
                None => self.deliver_first(id, now),
            }
        }
    }

    fn deliver_first(&mut self, id: FlowId, now: Time) {
        let Some((due, segment)) = self.flows[id].outbox.pop_front() else {
            return;
        };
        match self.receive(id, segment, now) {
            Some(Segment::Syn { tries: SYN_TRIES }) => self.abort(id, Errno::ETIMEDOUT),
            Some(syn @ Segment::Syn { .. }) => self.flows[id].outbox.push_front((now + SECOND, syn)),
            // A reset does not wait for the receiver to read.
            Some(_) if matches!(self.flows[id].outbox.back(), Some((_, Segment::Reset))) => {
                self.flows[id]
                    .outbox
                    .retain(|(_, it)| matches!(it, Segment::Reset));
            }
            Some(rest) => {
                self.flows[id].outbox.push_front((due, rest));
                self.without_room.insert(id);
                return;
            }
            None => {}
        }
        let flow = &mut self.flows[id];
        match flow.outbox.front() {
            Some(&(due, _)) => drop(self.due.insert((due, id))),
            None if flow.socket.is_none() => flow.outbox.shrink_to_fit(),
            None => {}
        }
    }

    /// Returns what the receiver has no room for.
    fn receive(&mut self, flow: FlowId, segment: Segment, now: Time) -> Option<Segment> {
        let (back, sender, receiver) = (flow ^ 1, self.flows[flow].socket, self.flows[flow ^ 1].socket);
        // A socket that has only shut down its reading still takes bytes.
        let reader =
            receiver.filter(|&id| !(self.sockets[id].ends.reading && self.sockets[id].ends.has_finished));
        match (segment, reader) {
            (Segment::Syn { tries }, _) => {
                return (!self.answer_syn(flow, now)).then_some(Segment::Syn { tries: tries + 1 });
            }
            (Segment::Reset, _) => self.receive_reset(back),
            (Segment::Fin, _) => {
                if let Some(id) = sender {
                    self.sockets[id].ends.is_acknowledged = true;
                    self.end_if_finished(id, now);
                    self.publish(id, false);
                }
                if let Some(id) = receiver {
                    let ends = &mut self.sockets[id].ends;
                    (ends.reading, ends.has_peer_finished) = (true, true);
                    self.end_if_finished(id, now);
                    self.publish(id, true);
                }
            }
            (Segment::SynAck, Some(id)) => self.change(id, |it| it.state = State::Connected),
            (Segment::Urgent(byte), Some(id)) => {
                let socket = &mut self.sockets[id];
                socket.inbox.push_urgent(byte, socket.options.is_urgent_inline());
                self.publish(id, true);
            }
            (Segment::Data { bytes, taken }, Some(id)) => {
                let length = self.sockets[id].window().min(bytes.len() - taken);
                self.sockets[id].inbox.push(&bytes[taken..][..length]);
                self.exchanges.arrived(flow, length, now);
                self.publish(id, length > 0);
                if let Some(sender) = sender {
                    self.change(sender, |it| it.unsent -= length);
                }
                let taken = taken + length;
                return (taken < bytes.len()).then_some(Segment::Data { bytes, taken });
            }
            (_, None) => {
                self.exchanges.traffic.lose(flow);
                self.refuse(back, now);
            }
        }
        None
    }

    /// Answers what nobody will read. The reset follows what is on the wire already.
    fn refuse(&mut self, flow: FlowId, now: Time) {
        if self.without_room.contains(&flow) {
            self.discard(flow);
        }
        self.fail(flow, Errno::ECONNRESET);
        if !matches!(self.flows[flow].outbox.back(), Some((_, Segment::Reset))) {
            self.queue(flow, Segment::Reset, now);
        }
    }

    /// Gives a listener a new connection, or refuses it. Returns false if the backlog is full.
    fn answer_syn(&mut self, flow: FlowId, now: Time) -> bool {
        let back = flow ^ 1;
        let (host, local, remote) = (
            self.flows[back].host,
            self.flows[back].from,
            self.flows[flow].from,
        );
        let Some(listener) = self.receiver(host, Protocol::Tcp, remote, local) else {
            self.queue(back, Segment::Reset, now);
            return true;
        };
        if self.sockets[listener].to_accept.len() > self.sockets[listener].backlog {
            return false;
        }
        let (id, options) = (
            self.create(host, Protocol::Tcp),
            self.sockets[listener].options.clone(),
        );
        let chosen = SocketAddrV4::new(*self.sockets[listener].chosen.ip(), 0);
        let socket = &mut self.sockets[id];
        (socket.local, socket.remote, socket.chosen, socket.options) = (local, remote, chosen, options);
        (socket.state, socket.told, socket.flow) = (State::Connected, Told::Connected, Some(back));
        self.flows[back].socket = Some(id);
        self.take_port(id);
        self.sockets[listener].to_accept.push_back(id);
        self.publish(listener, true);
        self.queue(back, Segment::SynAck, now);
        true
    }

    /// The sender of this flow gets a reset, as in `tcp_reset`.
    fn receive_reset(&mut self, flow: FlowId) {
        let error = match self.flows[flow].socket.map(|id| &self.sockets[id]) {
            Some(it) if it.state == State::Connecting => Errno::ECONNREFUSED,
            Some(it) if it.ends.has_peer_finished && !it.ends.has_finished => Errno::EPIPE,
            _ => Errno::ECONNRESET,
        };
        self.discard(flow);
        self.fail(flow, error);
    }

    /// Ends a connection from this side. Bytes that are on the wire still arrive, as an answer does that is sent just before.
    pub(super) fn abort(&mut self, flow: FlowId, error: Errno) {
        let is_unanswered = matches!(self.flows[flow].outbox.front(), Some((_, Segment::Syn { .. })));
        let is_stuck =
            self.without_room.contains(&flow) || self.cut(flow).is_some_and(|cut| cut != Cut::Held);
        if is_unanswered || is_stuck {
            self.discard(flow);
        }
        self.fail(flow, error);
    }

    /// Throws away what a flow has yet to send.
    pub(super) fn discard(&mut self, flow: FlowId) {
        self.exchanges.traffic.lose(flow);
        self.flows[flow].outbox = VecDeque::new();
        self.due.retain(|(_, other)| *other != flow);
        self.behind_cuts.remove(&flow);
        self.without_room.remove(&flow);
    }

    /// Tells its program, and leaves no `TIME_WAIT`.
    fn fail(&mut self, flow: FlowId, error: Errno) {
        let Flow {
            socket, host, from, ..
        } = self.flows[flow];
        self.hosts[host].ports.stop_lingering(from.port(), flow);
        if let Some(id) = socket {
            self.sockets[id].error = Some(error);
            self.end_connection(id);
            self.publish(id, true);
        }
    }

    fn end_if_finished(&mut self, id: SocketId, now: Time) {
        if self.sockets[id].ends.has_peer_finished && self.sockets[id].ends.is_acknowledged {
            self.end_in_order(id, now);
        }
    }

    pub(super) fn end_in_order(&mut self, id: SocketId, now: Time) {
        let socket = &self.sockets[id];
        if let Some(flow) = socket.flow.filter(|_| socket.ends.was_first) {
            self.hosts[socket.host].ports.linger(socket, flow, now);
        }
        self.end_connection(id);
    }

    /// Ends a connection, as Linux's `tcp_done` does.
    pub(super) fn end_connection(&mut self, id: SocketId) {
        let socket = &mut self.sockets[id];
        let was_connected = std::mem::replace(&mut socket.state, State::Unconnected) != State::Unconnected;
        (socket.ends.reading, socket.ends.writing, socket.unsent) = (true, true, 0);
        if let Some(flow) = socket.flow.take() {
            self.flows[flow].socket = None;
            if self.flows[flow ^ 1].socket.is_none() {
                self.exchanges.close(flow);
            }
        }
        if was_connected && socket.chosen.port() == 0 {
            self.free_port(id);
        }
    }
}
