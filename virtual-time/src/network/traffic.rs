//! Remembers the latest writes to TCP connections, and when each arrived.

use std::collections::{BTreeMap, VecDeque};
use std::net::Ipv4Addr;
use std::sync::Arc;

use super::FlowId;
use crate::Time;

/// How many writes are kept, how many bytes of each, and how many bytes of all.
const WRITES_MAX: usize = 60_000;
const BYTES_MAX: usize = 16 << 10;
const ALL_BYTES_MAX: usize = 96 << 20;
/// How many bytes tell the protocol of a connection.
const OPENING_MAX: usize = 256;

/// What a program has sent with one call.
#[derive(Clone, Debug)]
pub struct Sent {
    /// Even from the end that has connected, and one more for the way back.
    pub flow: usize,
    /// The sender and the receiver.
    pub link: [Ipv4Addr; 2],
    /// The first bytes on its connection, which tell the protocol.
    pub opening: Arc<[u8]>,
    /// Its beginning.
    pub bytes: Vec<u8>,
    /// Its whole length, in bytes.
    pub length: usize,
    /// When it was sent.
    pub at: Time,
    /// When all of it had reached the receiver's socket.
    pub arrived: Option<Time>,
    /// Whether it can no longer arrive.
    pub is_lost: bool,
}

#[derive(Debug)]
struct Connection {
    opening: Arc<[u8]>,
    /// For each direction: the number of each write that has not arrived, and how much of it is left.
    under_way: [VecDeque<(usize, usize)>; 2],
}

#[derive(Debug, Default)]
pub(super) struct Traffic {
    pub(super) writes: VecDeque<Sent>,
    forgotten: usize,
    bytes: usize,
    connections: BTreeMap<FlowId, Connection>,
}

impl Traffic {
    pub(super) fn sent(&mut self, flow: FlowId, link: [Ipv4Addr; 2], bytes: &[u8], at: Time) {
        let (length, bytes) = (bytes.len(), &bytes[..bytes.len().min(BYTES_MAX)]);
        let it = self.connections.entry(flow & !1).or_insert_with(|| Connection {
            opening: bytes[..bytes.len().min(OPENING_MAX)].into(),
            under_way: Default::default(),
        });
        it.under_way[flow % 2].push_back((self.forgotten + self.writes.len(), length));
        self.writes.push_back(Sent {
            flow,
            link,
            opening: Arc::clone(&it.opening),
            bytes: bytes.to_vec(),
            length,
            at,
            arrived: None,
            is_lost: false,
        });
        self.bytes += bytes.len();
        while (self.writes.len() > WRITES_MAX || self.bytes > ALL_BYTES_MAX)
            && let Some(oldest) = self.writes.pop_front()
        {
            self.bytes -= oldest.bytes.len();
            self.forgotten += 1;
        }
    }

    /// Notes that this many more bytes of the oldest write have arrived.
    pub(super) fn arrived(&mut self, flow: FlowId, bytes: usize, now: Time) {
        let Some(it) = self.connections.get_mut(&(flow & !1)) else {
            return;
        };
        let whole = it.under_way[flow % 2].pop_front_if(|(_, left)| {
            *left = left.saturating_sub(bytes);
            *left == 0
        });
        if let Some(write) =
            whole.and_then(|(number, _)| self.writes.get_mut(number.checked_sub(self.forgotten)?))
        {
            write.arrived = Some(now);
        }
    }

    /// What is under way on this flow will never arrive.
    pub(super) fn lose(&mut self, flow: FlowId) {
        let Some(it) = self.connections.get_mut(&(flow & !1)) else {
            return;
        };
        for (number, _) in it.under_way[flow % 2].drain(..) {
            if let Some(write) = number
                .checked_sub(self.forgotten)
                .and_then(|at| self.writes.get_mut(at))
            {
                write.is_lost = true;
            }
        }
    }

    pub(super) fn close(&mut self, flow: FlowId) {
        self.lose(flow);
        self.lose(flow ^ 1);
        self.connections.remove(&(flow & !1));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_is_lost_only_if_its_connection_ends_before_it_arrives() {
        let mut traffic = Traffic::default();
        for flow in [0, 0, 2] {
            traffic.sent(flow, [Ipv4Addr::LOCALHOST; 2], b"vote", 1);
        }
        traffic.arrived(0, 4, 2);
        traffic.close(1);
        let fates = Vec::from_iter(traffic.writes.iter().map(|it| (it.arrived, it.is_lost)));
        assert_eq!(fates, [(Some(2), false), (None, true), (None, false)]);
    }
}
