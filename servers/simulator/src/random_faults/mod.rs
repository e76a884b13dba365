//! Draws the faults of a run from its seed: [`random_times`] at random times, [`guided`] right after steps of nodes, or by a
//! [`tactic`] at the [`moments`] of a user's host.

mod guided;
mod membership;
mod moments;
mod optional;
mod random_times;
mod tactic;

use partita_protocols::{NodeId, Random};
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};

pub(crate) use self::guided::GuidedFaults;
pub(crate) use self::moments::Moments;
pub(crate) use self::optional::OptionalFault;
pub(crate) use self::random_times::TimedFaults;
pub(crate) use self::tactic::TacticFaults;
use crate::event_queue::Time;
use crate::schedule::{Entry, Fault};

/// The state of the cluster, as far as the choice of faults depends on it.
#[derive(Clone, Debug)]
pub(crate) struct ClusterView {
    pub(crate) now: Time,
    /// The leader with the highest term.
    pub(crate) leader: Option<NodeId>,
    /// All nodes, up or down.
    pub(crate) nodes: Vec<NodeId>,
    /// The voters and the learners, according to the leader.
    pub(crate) members: Vec<NodeId>,
    pub(crate) learners: Vec<NodeId>,
    /// The nodes that could be added.
    pub(crate) candidates: Vec<NodeId>,
}

impl ClusterView {
    /// `first`, and then all other nodes in random order.
    fn shuffled_after(&self, first: NodeId, random: &mut Random) -> Vec<NodeId> {
        let mut nodes = self.nodes.clone();
        nodes.retain(|&node| node != first);
        nodes.shuffle(random);
        nodes.insert(0, first);
        nodes
    }
}

/// The random numbers of a seed for one purpose. Each has its own, so that the draws for one don't shift those for another.
pub(crate) fn stream(seed: u64, purpose: u64) -> Random {
    let mut random = Random::seed_from_u64(seed);
    random.set_stream(purpose);
    random
}

/// Draws what happens to single messages for as long as there are faults. Most runs have at most one of the three.
pub(crate) fn unreliable_network(random: &mut Random, faulty: Time) -> Vec<Entry> {
    let faults: [fn(u8) -> Fault; 3] = [Fault::Loss, Fault::Duplicate, Fault::Reorder];
    let entry = |fault: fn(u8) -> Fault| {
        let percent = *[0, 0, 0, 0, 3, 15].choose(random)?;
        (percent > 0).then(|| Entry {
            at_us: 0,
            fault: fault(percent),
            for_us: faulty,
        })
    };
    faults.into_iter().filter_map(entry).collect()
}

/// In a quarter of the runs, messages of rare kinds often come late. Few of them ever would by the other faults.
pub(crate) fn late_rare_messages(mut random: Random, faulty: Time) -> Vec<Entry> {
    Vec::from_iter(random.random_bool(0.25).then_some(Entry {
        at_us: 0,
        fault: Fault::ReorderRare(30),
        for_us: faulty,
    }))
}

/// Draws a clock's speed, in percent of the correct one. No two draws differ by more than `drift_percent`.
pub(crate) fn speed_percent(random: &mut Random, drift_percent: u32) -> u32 {
    let slowest = 100 - drift_percent.min(90) / 2;
    // Rounded down, so that the bound holds.
    let fastest = slowest * (100 + drift_percent) / 100;
    random.random_range(slowest..=fastest)
}

/// A partition between the first `size` nodes and the rest.
pub(crate) fn split(nodes: &[NodeId], size: usize, one_way: bool) -> Fault {
    let (one, other) = nodes.split_at(size.min(nodes.len()));
    Fault::Partition {
        one: one.to_vec(),
        other: other.to_vec(),
        one_way,
    }
}

/// Turns a partition into a fault that holds back the messages of the same links.
fn held(fault: Fault) -> Fault {
    match fault {
        Fault::Partition { one, other, one_way } => Fault::Hold { one, other, one_way },
        other => other,
    }
}
