//! Draws faults at random times.
//!
//! Each run uses only some of the [`KINDS`]: a run with every fault hides the bugs that need one fault again and again.

use partita_protocols::{NodeId, Random};
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};

use super::membership::{self, Timing};
use super::{ClusterView, speed_percent, split};
use crate::event_queue::{MILLISECOND, Time};
use crate::schedule::{Entry, Fault};

/// The kinds of faults to draw from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    Crash,
    /// Several nodes at once, often a majority or all, for a short time.
    CrashMany,
    CrashAtSync,
    TornWrite,
    /// One node again and again.
    Bounce,
    Pause,
    Storm,
    /// Two groups.
    Split,
    /// One node, most often the leader, alone; its clients still reach it.
    Isolate,
    OneWay,
    /// Two groups, and one node that reaches both.
    Bridge,
    /// Links that come and go.
    Flap,
    /// A new leader is cut off just after it began to lead.
    NewLeader,
    Clock,
    ClockJump,
    SlowDisk,
    Rot,
    Members,
    Transfer,
    Snapshot,
}

const KINDS: [Kind; 20] = [
    Kind::Crash,
    Kind::CrashMany,
    Kind::CrashAtSync,
    Kind::TornWrite,
    Kind::Bounce,
    Kind::Pause,
    Kind::Storm,
    Kind::Split,
    Kind::Isolate,
    Kind::OneWay,
    Kind::Bridge,
    Kind::Flap,
    Kind::NewLeader,
    Kind::Clock,
    Kind::ClockJump,
    Kind::SlowDisk,
    Kind::Rot,
    Kind::Members,
    Kind::Transfer,
    Kind::Snapshot,
];

/// With at least this much time for faults, they last up to `LASTS_MAX_MS`.
const ENOUGH_MS: u64 = 8_000;
const LASTS_MAX_MS: u64 = 2_500;
/// In shorter runs they still last up to this, which is longer than any election timeout.
const LASTS_LEAST_MS: u64 = 1_200;

/// Draws faults, one after another; they may overlap.
#[derive(Debug)]
pub(crate) struct TimedFaults {
    random: Random,
    kinds: Vec<Kind>,
    /// The longest pause between two draws.
    pause_max: Time,
    /// The longest duration of a fault.
    lasts_max: Time,
    /// By how many percent the fastest clock may outrun the slowest.
    clock_drift_percent: u32,
}

impl TimedFaults {
    /// For a run with `faulty_ms` of faults. In a short run they follow each other sooner, and last at most a third of it,
    /// if that is long enough for an election.
    pub(crate) fn new(mut random: Random, clock_drift_percent: u32, faulty_ms: u64) -> TimedFaults {
        let mut kinds: Vec<_> = KINDS.into_iter().filter(|_| random.random_bool(0.6)).collect();
        if kinds.iter().all(|&kind| kind == Kind::NewLeader) {
            kinds = KINDS.to_vec();
        }
        let pause_max = *[300, 700, 1_200].choose(&mut random).unwrap_or(&700);
        let pause_max = (pause_max * faulty_ms / ENOUGH_MS).clamp(200, pause_max);
        TimedFaults {
            random,
            kinds,
            pause_max: pause_max * MILLISECOND,
            lasts_max: (LASTS_MAX_MS * faulty_ms / ENOUGH_MS).clamp(LASTS_LEAST_MS, LASTS_MAX_MS)
                * MILLISECOND,
            clock_drift_percent,
        }
    }

    /// Draws the pause before the next fault.
    pub(crate) fn pause(&mut self) -> Time {
        self.random.random_range(100 * MILLISECOND..self.pause_max)
    }

    /// Draws the next faults, which begin after now.
    pub(crate) fn draw(&mut self, view: &ClusterView) -> Vec<Entry> {
        let timed: Vec<_> = self
            .kinds
            .iter()
            .filter(|&&kind| kind != Kind::NewLeader)
            .collect();
        let Some(&&kind) = timed.choose(&mut self.random) else {
            return Vec::new();
        };
        let mut nodes = view.nodes.clone();
        nodes.shuffle(&mut self.random);
        let leader_share = if kind == Kind::Isolate { 0.8 } else { 0.4 };
        if let Some(leader) = view.leader.filter(|_| self.random.random_bool(leader_share)) {
            nodes.retain(|&node| node != leader);
            nodes.insert(0, leader);
        }
        let Some(&first) = nodes.first() else {
            return Vec::new();
        };
        let at_us = view.now + 1;
        let for_us = self.random.random_range(100 * MILLISECOND..self.lasts_max);
        let entry = |fault| vec![Entry { at_us, fault, for_us }];
        let half = nodes.len() / 2;
        match kind {
            Kind::Crash => entry(Fault::Crash(vec![first])),
            Kind::CrashMany => {
                let some = self.random.random_range(half..=nodes.len()).max(1);
                let fault = Fault::Crash(nodes[..some].to_vec());
                let for_us = for_us / 4;
                vec![Entry { at_us, fault, for_us }]
            }
            Kind::CrashAtSync => entry(Fault::CrashAtSync(first)),
            Kind::TornWrite => entry(Fault::TornWrite(first)),
            Kind::Bounce => self.repeat(at_us, 300, &Fault::Crash(vec![first])),
            Kind::Pause => entry(Fault::Pause(first)),
            Kind::Storm => entry(Fault::Storm),
            Kind::Split => {
                let size = self.random.random_range(1..=half.max(1));
                entry(split(&nodes, size, false))
            }
            Kind::Isolate => entry(split(&nodes, 1, false)),
            Kind::OneWay => {
                let size = self.random.random_range(1..=half.max(1));
                nodes[..].rotate_left(if self.random.random_bool(0.5) { size } else { 0 });
                entry(split(&nodes, size, true))
            }
            Kind::Bridge => entry(split(&nodes[1..], half, false)),
            Kind::Flap => {
                let size = self.random.random_range(1..=half.max(1));
                self.repeat(at_us, 250, &split(&nodes, size, false))
            }
            Kind::Clock => {
                let percent = speed_percent(&mut self.random, self.clock_drift_percent);
                entry(Fault::Clock { node: first, percent })
            }
            Kind::ClockJump => {
                // Back or forward, by up to several election timeouts.
                let by_ms = self.random.random_range(100..3_000);
                let back = self.random.random_bool(0.5);
                let by_ms = if back { -by_ms } else { by_ms };
                let fault = Fault::ClockJump { node: first, by_ms };
                vec![Entry {
                    at_us,
                    fault,
                    for_us: 0,
                }]
            }
            Kind::SlowDisk => entry(Fault::SlowDisk(first)),
            Kind::Rot => self.rot(first, &nodes, view),
            Kind::Members => {
                let timing = Timing {
                    apart: 300 * MILLISECOND,
                    cut_within: 30 * MILLISECOND,
                    cut_for: 200 * MILLISECOND..self.lasts_max,
                };
                membership::change(&mut self.random, view, timing)
            }
            Kind::Transfer => {
                let to = view.members.choose(&mut self.random).copied();
                entry(Fault::Transfer(to.filter(|_| self.random.random_bool(0.6))))
            }
            Kind::Snapshot => entry(Fault::Snapshot(first)),
            Kind::NewLeader => Vec::new(),
        }
    }

    /// Sometimes draws a partition that cuts off a newly elected leader.
    pub(crate) fn draw_at_new_leader(&mut self, view: &ClusterView) -> Vec<Entry> {
        let Some(leader) = view.leader.filter(|_| self.kinds.contains(&Kind::NewLeader)) else {
            return Vec::new();
        };
        if !self.random.random_bool(0.3) {
            return Vec::new();
        }
        let nodes = view.shuffled_after(leader, &mut self.random);
        // Alone, or with some nodes that have its last messages.
        let size = self.random.random_range(1..=nodes.len().div_ceil(2));
        vec![Entry {
            at_us: view.now + self.random.random_range(1..50 * MILLISECOND),
            fault: split(&nodes, size, false),
            for_us: self.random.random_range(200 * MILLISECOND..self.lasts_max),
        }]
    }

    /// Bit rot. Often the leader is cut off just as the node returns with an empty disk, so that the others depend on a
    /// node that has forgotten everything.
    fn rot(&mut self, node: NodeId, nodes: &[NodeId], view: &ClusterView) -> Vec<Entry> {
        let at_us = view.now + 1;
        let for_us = self.random.random_range(20 * MILLISECOND..1_000 * MILLISECOND);
        let fault = Fault::Rot(node);
        let mut entries = vec![Entry { at_us, fault, for_us }];
        let cut_off = self.random.random_bool(0.7);
        if let Some(leader) = view.leader.filter(|&leader| cut_off && leader != node) {
            let others: Vec<_> = nodes.iter().copied().filter(|&node| node != leader).collect();
            let after = self.random.random_range(0..100 * MILLISECOND);
            entries.push(Entry {
                at_us: at_us + for_us + after,
                fault: split(&[&[leader], &others[..]].concat(), 1, false),
                for_us: self.random.random_range(500 * MILLISECOND..2_500 * MILLISECOND),
            });
        }
        entries
    }

    /// Repeats a fault a few times, briefly.
    fn repeat(&mut self, mut at_us: Time, longest_ms: Time, fault: &Fault) -> Vec<Entry> {
        let times = self.random.random_range(3..=8);
        let mut entries = Vec::new();
        for _ in 0..times {
            let for_us = self
                .random
                .random_range(10 * MILLISECOND..longest_ms * MILLISECOND);
            entries.push(Entry {
                at_us,
                fault: fault.clone(),
                for_us,
            });
            at_us += for_us
                + self
                    .random
                    .random_range(10 * MILLISECOND..longest_ms * MILLISECOND);
        }
        entries
    }
}
