//! Draws faults as Jepsen's combined nemesis does: each is in force and healed in turn, for times that are uniform between
//! nothing and twice the interval. With an interval of 10 s, a partition may last for 14 s, and the next may come 3 s later.

use rand::RngExt;
use rand::seq::SliceRandom;

use crate::faults::{FIRST_MS, FaultKind, PlannedFault, numbered, planned};
use crate::random;

/// Jepsen's default interval, in milliseconds.
pub const INTERVAL_MS: u64 = 10_000;

/// Unlike in Jepsen, the first fault comes within the first half of the load, so that no run is without one.
const FIRST_WITHIN_ONE_IN: u64 = 2;
/// In a short run, the quiet time before the first fault, and that fault, need to be only a quarter of the load.
const LEAST_ONE_IN: u64 = 4;

/// Draws a schedule for `load_ms` milliseconds. The faults of a track take turns, and tracks are independent of each other.
pub fn draw(seed: u64, tracks: &[Vec<FaultKind>], load_ms: u64, interval_ms: u64) -> Vec<PlannedFault> {
    let faults = tracks
        .iter()
        .flat_map(|kinds| track(seed, kinds, load_ms, interval_ms));
    numbered(faults.collect())
}

fn track(seed: u64, kinds: &[FaultKind], load_ms: u64, interval_ms: u64) -> Vec<PlannedFault> {
    let Some(first) = kinds.first() else {
        return Vec::new();
    };
    let rng = &mut random(seed, &format!("flip-flop {}", first.name));
    let longest = 2 * interval_ms;
    // The cluster works for this long before the first fault, and the first of each kind lasts this long, so that it matters.
    let least = FIRST_MS.min(load_ms / LEAST_ONE_IN).min(interval_ms);
    let mut at_ms = rng.random_range(least..=longest.min(load_ms / FIRST_WITHIN_ONE_IN));
    // Each fault uses all of its shapes before it repeats one.
    let mut unused_shapes = vec![Vec::new(); kinds.len()];
    let mut faults = Vec::new();
    for turn in (0..kinds.len()).cycle() {
        if at_ms >= load_ms {
            break;
        }
        let (kind, shapes) = (&kinds[turn], &mut unused_shapes[turn]);
        if shapes.is_empty() {
            shapes.clone_from(&kind.shapes);
            shapes.shuffle(rng);
        }
        let Some(shape) = shapes.pop() else { break };
        let shortest = if faults.len() < kinds.len() { least } else { 0 };
        let for_ms = rng.random_range(shortest..=longest).min(load_ms - at_ms);
        faults.push(planned(rng, &kind.name, &shape, at_ms..at_ms + for_ms));
        at_ms += for_ms + rng.random_range(1..=longest);
    }
    faults
}
