//! What the seed decides for one life of a node.
//!
//! A choice depends on what it is about, and not on how many were made before. So a program that does a little more, such as
//! printing, leaves all other choices as they were.

use std::net::SocketAddrV4;
use std::ops::Range;

use partita_generator::random;
use rand::{Rng as _, RngExt as _};

use super::{MICROSECOND, MILLISECOND, Time};

/// After one in this many messages, the thread that sent it loses the processor for a while, as on a busy machine.
const PREEMPTED_ONE_IN: u64 = 32;
const PREEMPTED_MAX: Time = MILLISECOND;
/// Nodes start about this far apart, because many programs seed their random numbers with the time in milliseconds.
const START_GAP: Time = 3 * MILLISECOND;
/// How long a segment takes, as within one rack.
const LATENCY: Range<Time> = 50 * MICROSECOND..250 * MICROSECOND;
/// How long after a cut TCP sends again. Real runs shorten its backoff to about this.
const RETRANSMISSION: Range<Time> = 0..200 * MILLISECOND;
/// How long a sync takes, as on a fast disk.
const SYNC: Range<Time> = 100 * MICROSECOND..600 * MICROSECOND;
/// A node is caught at one of so many calls or readings of its clock. A server needs some tens for a message.
const CAUGHT_WITHIN: Time = 60;
/// When it goes on, the thread that was caught is up to this late, so that the others can overtake it.
const LATE: Range<Time> = 0..10 * MILLISECOND;

#[derive(Clone, Copy, Debug)]
pub(crate) struct Choices {
    seed: u64,
    node: usize,
}

impl Choices {
    /// `life` counts the starts of the node.
    pub(crate) fn new(seed: u64, node: usize, life: u32) -> Choices {
        let seed = random(seed, &format!("life {life} of node {node}")).random();
        Choices { seed, node }
    }

    /// How long the program takes to start.
    pub(crate) fn start_delay(self) -> Time {
        let jitter = self.number(0, 0, 0) % (START_GAP - MILLISECOND).cast_unsigned();
        self.node as Time * START_GAP + jitter.cast_signed()
    }

    /// The rank of a thread. Among the threads that can run, the one with the lowest rank does. Ranks change with each `round`.
    pub(crate) fn rank(self, thread: u64, round: u64) -> u64 {
        self.number(1, thread, round)
    }

    /// How long a thread waits after the node's message of this number; mostly not at all.
    pub(crate) fn preemption(self, message: u64) -> Time {
        match self.number(2, message, 0) % PREEMPTED_ONE_IN {
            0 => (self.number(2, message, 1) % PREEMPTED_MAX.cast_unsigned()).cast_signed(),
            _ => 0,
        }
    }

    /// Random bytes for the node. `before` counts its requests for this same length, so that requests for other lengths change nothing.
    pub(crate) fn bytes(self, length: usize, before: u64) -> Vec<u8> {
        let mut bytes = vec![0; length];
        random(self.number(3, length as u64, before), "bytes").fill_bytes(&mut bytes);
        bytes
    }

    /// How long the segment of this number takes, of those of a socket.
    pub(crate) fn latency(self, socket: usize, segment: u64) -> Time {
        self.within(LATENCY, 4, socket as u64, segment)
    }

    /// How long a socket that has sent so many segments waits after a cut.
    pub(crate) fn retransmission(self, socket: usize, segments: u64) -> Time {
        self.within(RETRANSMISSION, 5, socket as u64, segments)
    }

    /// Which of so many sockets that share a port gets what comes from this address.
    pub(crate) fn sharer(self, from: SocketAddrV4, sockets: usize) -> usize {
        self.within(
            0..sockets as Time,
            8,
            from.ip().to_bits().into(),
            from.port().into(),
        ) as usize
    }

    /// How long a sync takes that begins now.
    pub(crate) fn sync(self, now: Time) -> Time {
        self.within(SYNC, 6, now.cast_unsigned(), 0)
    }

    /// For a node that is to be caught from now on: how many calls it makes first, and how late that thread goes on.
    pub(crate) fn catch(self, now: Time) -> (u32, Time) {
        let now = now.cast_unsigned();
        (
            self.within(0..CAUGHT_WITHIN, 7, now, 0) as u32,
            self.within(LATE, 7, now, 1),
        )
    }

    fn within(self, range: Range<Time>, topic: u64, first: u64, second: u64) -> Time {
        range.start
            + (self.number(topic, first, second) % (range.end - range.start).cast_unsigned()).cast_signed()
    }

    /// Mixes with the finalizer of SplitMix64.
    fn number(self, topic: u64, first: u64, second: u64) -> u64 {
        [topic, first, second].into_iter().fold(self.seed, |state, word| {
            let state = (state ^ word).wrapping_add(0x9e37_79b9_7f4a_7c15);
            let state = (state ^ state >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
            let state = (state ^ state >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
            state ^ state >> 31
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_two_nodes_or_lives_get_the_same_bytes_or_start_in_the_same_millisecond() {
        let all = (0..5).flat_map(|node| (0..3).map(move |life| Choices::new(7, node, life)));
        assert_eq!(BTreeSet::from_iter(all.map(|it| it.bytes(8, 0))).len(), 15);
        for seed in 0..100 {
            let starts = (0..25).map(|node| Choices::new(seed, node, 0).start_delay() / MILLISECOND);
            assert_eq!(BTreeSet::from_iter(starts).len(), 25);
        }
    }

    #[test]
    fn either_of_two_threads_goes_first_about_as_often() {
        let choices = Choices::new(7, 0, 0);
        let first = (0..1_000).filter(|&round| choices.rank(0, round) < choices.rank(1, round));
        assert!((450..550).contains(&first.count()));
    }
}
