//! What the search adds in a view without real time and sessions.
//!
//! There a wrong order of two writes seldom closes a cycle. It moves transactions far, which breaks other pairs, and that can
//! spread without end. So each long move is tried in several ways, and the one that breaks least is taken. A *repair* is all
//! that follows from one broken pair. One that grows too large is undone, and is tried again after all others, with other
//! choices and a higher limit. Thus one hard place can't hide a plain contradiction elsewhere.

use super::incremental_toposort::Checkpoint;
use super::repair_queue::Repair;
use super::repair_queue::RepairPriority;
use super::search::{PARTS, Search};
use crate::version_index::NONE;

/// A move over more places than this is long.
const SHORT_MAX: u32 = 32;
/// How many long moves the first attempt at a repair may make. That doubles with every second attempt.
const MOVES_FIRST: u64 = 100;

impl Search<'_, '_> {
    /// Begins the repair of the first chain in the queue. The last one stands, and needs its decisions no more.
    pub(super) fn begin_repair(&mut self, first: RepairPriority) {
        let trail = self
            .learner
            .decisions
            .first()
            .copied()
            .unwrap_or(self.learner.trail.len());
        self.learner.truncate(trail);
        self.keep_edges(trail);
        self.order.save(Checkpoint::Repair);
        self.queue.pop();
        self.queue.push(RepairPriority { attempt: 0, ..first });
        self.repair = Some(Repair {
            first,
            trail,
            moves: 0,
            generation: 0,
            swaps: Vec::new(),
        });
    }

    /// Undoes the present repair if it has grown too large; returns whether it did.
    pub(super) fn postpones_repair(&mut self) -> bool {
        let is_large = |repair: &mut Repair| repair.moves >> (repair.first.attempt / 2).min(40) > MOVES_FIRST;
        let Some(Repair {
            first, trail, swaps, ..
        }) = self.repair.take_if(is_large)
        else {
            return false;
        };
        self.learner.truncate(trail);
        self.keep_edges(trail);
        self.order.restore(Checkpoint::Repair);
        swaps
            .into_iter()
            .rev()
            .for_each(|[one, other]| self.chains.swap(one, other));
        while self.queue.first().is_some_and(|turn| turn.attempt == 0) {
            self.queue.pop();
        }
        self.queue.push(RepairPriority {
            attempt: first.attempt + 1,
            ..first
        });
        true
    }

    /// If putting these chains in this order is a long move: the least damage that it does, and where the ends of its edges
    /// then meet. The damage is the greatest number if the edges close a cycle.
    pub(super) fn best_meeting(&mut self, pair: [u32; 2]) -> Option<(u64, u32)> {
        let attempt = self
            .repair
            .as_ref()
            .filter(|_| self.distance(pair) > SHORT_MAX)?
            .first
            .attempt;
        self.order.save(Checkpoint::Trial);
        let trials = (0..=PARTS).map(|meeting| {
            let edges = self.order.edges();
            let damage = self.connect(pair, NONE, Some(meeting)).map_or(u64::MAX, |()| {
                // Up to half as much again, differently in each attempt.
                let noise = (pair[0] ^ pair[1].rotate_left(16) ^ meeting << 8).wrapping_mul(attempt - 1);
                self.damage() * u64::from(512 + (noise.wrapping_mul(0x9e37_79b9) >> 24))
            });
            self.order.truncate(edges);
            self.order.restore(Checkpoint::Trial);
            self.changes
                .swaps
                .drain(..)
                .rev()
                .for_each(|[one, other]| self.chains.swap(one, other));
            (damage, meeting)
        });
        trials.min()
    }

    /// Counts a long move that is made.
    pub(super) fn count_move(&mut self) {
        if let Some(repair) = &mut self.repair {
            repair.moves += 1;
            repair.generation += 1;
        }
    }

    /// How hard it will be to mend what the last edges broke. One long move is better than several of half its length.
    fn damage(&mut self) -> u64 {
        self.changes.touched.sort_unstable();
        self.changes.touched.dedup();
        self.order.steps += 8 * self.changes.touched.len();
        let newly = self
            .changes
            .touched
            .iter()
            .filter(|&&chain| !self.queue.contains(chain));
        let broken = newly.filter_map(|&chain| Some([chain, self.broken(chain)?]));
        let distances =
            broken.map(|[one, other]| self.distance([one, other]).min(self.distance([other, one])));
        distances
            .map(|distance| (100 * u64::from(distance)).isqrt())
            .sum()
    }
}
