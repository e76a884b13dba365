//! The network between nodes: delay, loss, duplication, reordering and partitions.

use std::collections::BTreeMap;

use partita_protocols::{NodeId, Random};
use rand::RngExt;

use crate::baseline_conditions::Unreliability;
use crate::event_queue::{MILLISECOND, Time};

/// The network between nodes.
#[derive(Debug)]
pub(crate) struct Network {
    pub(super) random: Random,
    /// The links that let nothing through, and those that keep their messages for later.
    pub(crate) cut: Links,
    pub(crate) held: Links,
    /// The unreliability outside a storm, and what it was before faults changed it.
    pub(crate) unreliability: Unreliability,
    pub(crate) usual: Unreliability,
    /// Whether a storm loses, duplicates and delays many messages.
    pub(crate) stormy: bool,
    /// The least probability that a message of a rare kind is slow.
    pub(crate) slow_if_rare: f64,
    /// If links keep the order of their messages: when the last punctual one of each arrives.
    last_arrivals: BTreeMap<(NodeId, NodeId), Time>,
}

/// Directed links, and how many faults have hit each: partitions overlap.
#[derive(Debug, Default)]
pub(crate) struct Links(BTreeMap<(NodeId, NodeId), u32>);

/// How often a message arrives, and after what delay each time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Deliveries {
    None,
    One(Time),
    Two(Time, Time),
}

impl Network {
    pub(crate) fn new(random: Random, unreliability: Unreliability) -> Network {
        Network {
            random,
            cut: Links::default(),
            held: Links::default(),
            unreliability,
            usual: unreliability,
            stormy: false,
            slow_if_rare: 0.0,
            last_arrivals: BTreeMap::new(),
        }
    }

    /// Whether a message arrives, and after what delays.
    pub(crate) fn deliveries(&mut self, from: NodeId, to: NodeId, is_rare: bool, now: Time) -> Deliveries {
        let (loss, double, slow) = if self.stormy {
            (0.2, 0.1, 0.2)
        } else {
            (
                self.unreliability.loss,
                self.unreliability.double,
                self.unreliability.slow,
            )
        };
        if self.cut.has(from, to) || self.random.random_bool(loss) {
            return Deliveries::None;
        }
        let slow = if is_rare {
            self.slow_if_rare.max(slow)
        } else {
            slow
        };
        let doubled = self.random.random_bool(double);
        let delay = self.delay((from, to), now, slow);
        if doubled {
            // A copy that keeps its place in the order could do little harm.
            let slow = if self.unreliability.keeps_order { 0.8 } else { slow };
            return Deliveries::Two(delay, self.delay((from, to), now, slow));
        }
        Deliveries::One(delay)
    }

    fn delay(&mut self, link: (NodeId, NodeId), now: Time, slow: f64) -> Time {
        if self.random.random_bool(slow) {
            return (self.random).random_range(MILLISECOND / 10..self.unreliability.slowest);
        }
        let delay = self.random.random_range(MILLISECOND / 10..2 * MILLISECOND);
        if !self.unreliability.keeps_order {
            return delay;
        }
        let last = self.last_arrivals.entry(link).or_default();
        *last = (now + delay).max(*last);
        *last - now
    }

    /// Restores all links, and ends what faults have done to single messages.
    pub(crate) fn heal(&mut self) {
        (self.stormy, self.slow_if_rare) = (false, 0.0);
        self.unreliability = Unreliability {
            loss: self.usual.calm_loss,
            ..self.usual
        };
        (self.cut, self.held) = Default::default();
    }
}

impl Links {
    pub(crate) fn has(&self, from: NodeId, to: NodeId) -> bool {
        !self.0.is_empty() && self.0.contains_key(&(from, to))
    }

    /// Adds the links from the one group to the other, and unless it is `one_way` those back.
    pub(crate) fn add(&mut self, one: &[NodeId], other: &[NodeId], one_way: bool) {
        for link in links(one, other, one_way) {
            *self.0.entry(link).or_default() += 1;
        }
    }

    /// Undoes one [`add`](Links::add). The links that another fault has added too stay.
    pub(crate) fn remove(&mut self, one: &[NodeId], other: &[NodeId], one_way: bool) {
        for link in links(one, other, one_way) {
            if let Some(times) = self.0.get_mut(&link) {
                *times -= 1;
                if *times == 0 {
                    self.0.remove(&link);
                }
            }
        }
    }
}

fn links(one: &[NodeId], other: &[NodeId], one_way: bool) -> impl Iterator<Item = (NodeId, NodeId)> {
    let pairs = one.iter().flat_map(|&a| other.iter().map(move |&b| (a, b)));
    pairs.flat_map(move |(a, b)| std::iter::once((a, b)).chain((!one_way).then_some((b, a))))
}
