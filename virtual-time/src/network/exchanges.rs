//! Follows the requests and replies on each TCP connection, and keeps those that a fault has hit. It knows no protocol.
//!
//! The end that has connected sends *requests*. A message ends when the other end sends, or at a pause.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use super::FlowId;
use crate::faults::Trap;
use crate::{MILLISECOND, Time};

/// How many bytes of a message are kept.
const BYTES_MAX: usize = 2_048;
const HITS_MAX: usize = 2_000;
/// A request is compared with so many of the last hits.
const COMPARED_MAX: usize = 64;
/// How many of a connection's first exchanges tell its protocol.
const OPENING: usize = 3;
const EARLIER_MAX: usize = 32;
/// A head and its body are written closer together than this.
const PAUSE: Time = MILLISECOND;

/// A request or a reply.
#[derive(Clone, Debug, Default)]
pub struct Message {
    /// Its beginning.
    pub bytes: Vec<u8>,
    /// 0 if there was none.
    pub length: u64,
    /// When its last part was sent.
    pub sent: Time,
    /// When all of it had reached the receiver's socket.
    pub arrived: Option<Time>,
    /// The position after it in its flow.
    end: u64,
}

impl Message {
    fn is_under_way(&self) -> bool {
        self.length > 0 && self.arrived.is_none()
    }
}

/// What has hit an exchange.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    /// The fault of a link that has this number.
    Link(u64),
    /// The fault of a link that has this number, and that has waited for this exchange.
    Trap(u64),
    /// A reset of its connection.
    Reset,
    /// The end of the node that has this address.
    Kill(Ipv4Addr),
}

/// A request and its reply, which a fault has hit.
#[derive(Clone, Debug)]
pub struct Exchange {
    /// The client and the server.
    pub ends: [Ipv4Addr; 2],
    /// What each of them sent.
    pub messages: [Message; 2],
    /// The last thing that hit it.
    pub cause: Cause,
    /// When that was.
    pub at: Time,
    /// When the client next sent the server the same bytes.
    pub again: Option<Time>,
    /// The earlier exchanges of its connection that are needed to understand it.
    pub earlier: Vec<[Vec<u8>; 2]>,
    /// The last requests that were followed by another before any reply. Its reply may be theirs.
    pub pipelined: Vec<u8>,
}

#[derive(Debug)]
struct Connection {
    ends: [Ipv4Addr; 2],
    latest: [Message; 2],
    /// The bytes of each direction so far.
    sent: [u64; 2],
    arrived: [u64; 2],
    /// The positions of its hits that may still change, and whether the last of them is `latest`.
    hits: Vec<usize>,
    is_latest_hit: bool,
    earlier: Vec<[Vec<u8>; 2]>,
    pipelined: Vec<u8>,
}

#[derive(Debug)]
struct SetTrap {
    trap: Box<dyn Trap>,
    /// The messages that were like the awaited one, by their flows and their positions there.
    seen: BTreeSet<(FlowId, u64)>,
    holds: Option<FlowId>,
}

#[derive(Debug, Default)]
pub(super) struct Exchanges {
    /// By the flow of their requests.
    connections: BTreeMap<FlowId, Connection>,
    pub(super) hits: Vec<Exchange>,
    pub(super) traffic: super::traffic::Traffic,
    traps: BTreeMap<u64, SetTrap>,
}

/// Whether it may be a `Parse` of PostgreSQL or a `COM_STMT_PREPARE` of MySQL. Later requests have only the statement's name.
fn prepares(request: &[u8]) -> bool {
    matches!(request, [b'P', 0, ..] | [_, _, 0, 0, 0x16, ..])
}

impl Exchanges {
    pub(super) fn open(&mut self, flow: FlowId, ends: [Ipv4Addr; 2]) {
        let connection = Connection {
            ends,
            latest: Default::default(),
            sent: [0; 2],
            arrived: [0; 2],
            hits: Vec::new(),
            is_latest_hit: false,
            earlier: Vec::new(),
            pipelined: Vec::new(),
        };
        self.connections.insert(flow, connection);
    }

    /// Call it once neither end has a socket.
    pub(super) fn close(&mut self, flow: FlowId) {
        self.connections.remove(&(flow & !1));
        self.traffic.close(flow);
    }

    pub(super) fn sent(&mut self, flow: FlowId, bytes: &[u8], now: Time) {
        let Some(it) = self.connections.get_mut(&(flow & !1)) else {
            return;
        };
        let (side, is_reply) = (flow % 2, flow % 2 == 1);
        self.traffic
            .sent(flow, [it.ends[side], it.ends[1 - side]], bytes, now);
        let has_paused = it.latest[side].length > 0 && now - it.latest[side].sent > PAUSE;
        // The rest of a reply that is held up belongs to it.
        if is_reply && has_paused && !it.latest[1].is_under_way() {
            (it.latest[1], it.is_latest_hit) = Default::default();
        } else if !is_reply && (has_paused || it.latest[1].length > 0) {
            let over = std::mem::take(&mut it.latest).map(|it| it.bytes);
            if over[1].is_empty() {
                it.pipelined
                    .drain(..it.pipelined.len().saturating_sub(2 * BYTES_MAX));
                it.pipelined.extend(&over[0]);
            }
            if it.earlier.len() < OPENING || prepares(&over[0]) {
                if it.earlier.len() == EARLIER_MAX {
                    it.earlier.remove(OPENING);
                }
                it.earlier.push(over);
            }
            it.is_latest_hit = false;
        }
        let message = &mut it.latest[side];
        message
            .bytes
            .extend_from_slice(&bytes[..bytes.len().min(BYTES_MAX - message.bytes.len())]);
        it.sent[side] += bytes.len() as u64;
        message.length += bytes.len() as u64;
        (message.sent, message.arrived, message.end) = (now, None, it.sent[side]);
        if let Some(&hit) = it.hits.last().filter(|_| it.is_latest_hit) {
            self.hits[hit].messages[side] = message.clone();
        } else if !is_reply && message.bytes.len() < BYTES_MAX {
            let recent = self.hits.iter_mut().rev().take(COMPARED_MAX);
            for hit in recent.filter(|hit| hit.ends == it.ends && hit.messages[0].bytes == message.bytes) {
                hit.again.get_or_insert(now);
            }
        }
        let (start, link) = (message.end - message.length, [it.ends[side], it.ends[1 - side]]);
        let reply = is_reply.then_some(&it.latest[1].bytes[..]);
        for (&fault, set) in self.traps.iter_mut().filter(|it| it.1.holds.is_none()) {
            if set.trap.is_like(link, &it.latest[0].bytes, reply)
                && set.seen.insert((flow, start))
                && set.seen.len() == set.trap.count()
            {
                set.holds = Some(flow);
                return self.hit(flow, Cause::Trap(fault), now);
            }
        }
    }

    pub(super) fn arrived(&mut self, flow: FlowId, bytes: usize, now: Time) {
        let Some(it) = self.connections.get_mut(&(flow & !1)) else {
            return;
        };
        let side = flow % 2;
        it.arrived[side] += bytes as u64;
        self.traffic.arrived(flow, bytes, now);
        let note = |message: &mut Message| {
            if message.is_under_way() && message.end <= it.arrived[side] {
                message.arrived = Some(now);
            }
        };
        note(&mut it.latest[side]);
        let last = it.hits.last().copied();
        it.hits.retain(|&hit| {
            note(&mut self.hits[hit].messages[side]);
            Some(hit) == last || self.hits[hit].messages.iter().any(Message::is_under_way)
        });
    }

    /// This fault holds up what the flow has to deliver.
    pub(super) fn held_up(&mut self, flow: FlowId, fault: u64, now: Time) {
        if self
            .connections
            .get(&(flow & !1))
            .is_some_and(|it| it.latest[flow % 2].is_under_way())
        {
            self.hit(flow, Cause::Link(fault), now);
        }
    }

    /// The connection of this flow breaks.
    pub(super) fn broken(&mut self, flow: FlowId, cause: Cause, now: Time) {
        let is_waiting = |it: &Connection| it.latest[0].length > 0 && it.latest[1].arrived.is_none();
        if self.connections.get(&(flow & !1)).is_some_and(is_waiting) {
            self.hit(flow, cause, now);
        }
    }

    /// Notes that a node was killed. The kill hits all that the node was in the middle of, and the last reply that it got, unless
    /// it has sent anything since.
    pub(super) fn killed(&mut self, node: Ipv4Addr, flows: &[FlowId], now: Time) {
        flows
            .iter()
            .for_each(|&flow| self.broken(flow, Cause::Kill(node), now));
        let own = flows
            .iter()
            .filter_map(|&flow| Some((flow, &self.connections.get(&(flow & !1))?.latest)));
        if let Some((flow, [_, reply])) = own.max_by_key(|(flow, it)| it[flow % 2].sent)
            && flow % 2 == 0
            && reply.arrived.is_some()
        {
            self.hit(flow, Cause::Kill(node), now);
        }
    }

    fn hit(&mut self, flow: FlowId, cause: Cause, at: Time) {
        let Some(it) = self.connections.get_mut(&(flow & !1)) else {
            return;
        };
        if let Some(&hit) = it.hits.last().filter(|_| it.is_latest_hit) {
            let hit = &mut self.hits[hit];
            if hit.cause != cause && !matches!(hit.cause, Cause::Trap(_)) {
                (hit.cause, hit.at) = (cause, at);
            }
        } else if self.hits.len() < HITS_MAX || matches!(cause, Cause::Trap(_)) {
            it.hits.push(self.hits.len());
            it.is_latest_hit = true;
            self.hits.push(Exchange {
                ends: it.ends,
                messages: it.latest.clone(),
                cause,
                at,
                again: None,
                earlier: it.earlier.clone(),
                pipelined: it.pipelined.clone(),
            });
        }
    }

    pub(super) fn set_trap(&mut self, fault: u64, trap: Box<dyn Trap>) {
        self.traps.insert(
            fault,
            SetTrap {
                trap,
                seen: BTreeSet::new(),
                holds: None,
            },
        );
    }

    pub(super) fn trapped(&self, fault: u64) -> Option<FlowId> {
        self.traps.get(&fault)?.holds
    }

    pub(super) fn is_trapped(&self, flow: FlowId) -> bool {
        self.traps.values().any(|it| it.holds == Some(flow))
    }

    /// Returns the flow that it has held.
    pub(super) fn remove_trap(&mut self, fault: u64) -> Option<FlowId> {
        self.traps.remove(&fault)?.holds
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENDS: [Ipv4Addr; 2] = [Ipv4Addr::new(10, 0, 0, 1), Ipv4Addr::new(10, 0, 0, 2)];

    /// On two connections, each text is sent on its flow and arrives, one in each 10 ms.
    fn after(texts: &[(FlowId, &str)]) -> Exchanges {
        let mut all = Exchanges::default();
        all.open(0, ENDS);
        all.open(2, ENDS);
        for (at, (flow, text)) in (1..).zip(texts) {
            text.as_bytes()
                .chunks(2)
                .for_each(|part| all.sent(*flow, part, at * 10 * MILLISECOND));
            all.arrived(*flow, text.len(), at * 10 * MILLISECOND);
        }
        all
    }

    fn told(all: &Exchanges) -> Vec<String> {
        let text = |it: &Message| {
            String::from_utf8_lossy(&it.bytes).into_owned() + if it.is_under_way() { " (lost)" } else { "" }
        };
        all.hits
            .iter()
            .map(|it| it.messages.each_ref().map(text).join("/"))
            .collect()
    }

    #[test]
    fn a_reset_hits_only_what_is_under_way_and_a_retry_is_noticed() {
        let mut all = after(&[(2, "ping"), (3, "pong"), (0, "get"), (1, "1"), (0, "incr")]);
        all.sent(1, b"2", crate::SECOND);
        (0..4).for_each(|flow| all.broken(flow, Cause::Reset, crate::SECOND));
        all.sent(2, b"decr", 2 * crate::SECOND);
        all.sent(2, b"incr", 3 * crate::SECOND);
        assert_eq!(told(&all), ["incr/2 (lost)"]);
        assert_eq!(all.hits[0].again, Some(3 * crate::SECOND));
    }

    #[test]
    fn a_kill_hits_a_reply_only_if_the_node_has_sent_nothing_since() {
        for (more, expected) in [(None, "pay/paid"), (Some((2, "done")), "done/")] {
            let mut all = after(&[&[(0, "pay"), (1, "paid")], more.as_slice()].concat());
            all.killed(ENDS[0], &[0, 2], crate::SECOND);
            assert_eq!(told(&all), [expected]);
        }
    }
}
