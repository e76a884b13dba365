//! The strategy whose faults last longer than an ordinary run.

use rand::RngExt as _;
use rand::seq::{IndexedRandom as _, SliceRandom as _};

use super::search_space::{Focus, Schedule, SearchSpace};
use super::turns::Turn;
use crate::Random;
use crate::faults::{numbered, planned};
use crate::possible_fault::{FaultRole, PossibleFault};

/// How many kinds of long faults a run in virtual time has at most.
const KINDS: usize = 8;
/// The lengths of the faults, and the rest before each, in percent of an ordinary run. By default that gives 7 to 40 s.
const LENGTHS_PERCENT: [u64; 4] = [70, 70, 150, 400];
const REST_PERCENT: u64 = 30;

/// Whether it does nothing in a long time that it doesn't do in a short one.
fn is_brief(kind: &PossibleFault) -> bool {
    let roles = [FaultRole::Slowdown, FaultRole::ThreadStall, FaultRole::FileDamage];
    !kind.lasts || roles.into_iter().any(|role| kind.is(role))
}

pub(super) fn is_possible(space: &SearchSpace) -> bool {
    space.is_waiting_cheap && space.focus != Focus::Failpoints && !space.faults().iter().all(is_brief)
}

/// Faults that outlast leases and the default timeouts of systems. They come one after another, and hit only the leader or one node.
/// So a majority works throughout, and must keep every promise.
pub(super) fn draw(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    let (nodes, kinds) = space.clusters.first()?;
    let mut kinds = Vec::from_iter(kinds.iter().filter(|kind| !is_brief(kind)));
    kinds.shuffle(rng);
    let (rest_ms, mut faults) = ((space.load_ms * REST_PERCENT).div_ceil(100), Vec::new());
    let mut at_ms = rest_ms;
    for kind in kinds.into_iter().take(KINDS) {
        let shape = kind.shape(|shape| shape.hits_leader).or(kind.plainest_shape())?;
        let end_ms = at_ms + space.load_ms * LENGTHS_PERCENT.choose(rng)? / 100;
        faults.push(planned(rng, &kind.name, shape, at_ms..end_ms));
        at_ms = end_ms + rng.random_range(rest_ms..=2 * rest_ms);
    }
    Some(Schedule {
        nodes: *nodes,
        // In virtual time, requests are what costs.
        rate: space.idle_rate().unwrap_or(turn.random.rate),
        time_limit_ms: Some(at_ms),
        faults: numbered(faults),
        ..turn.random.clone()
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hunt::strategies::tests::{in_virtual_time, with_strategy};
    use crate::possible_fault::tests::possible;

    #[test]
    fn long_faults_hit_the_leader_one_at_a_time_and_end_before_the_load() {
        let kinds = ["pause", "stuck-fsync", "delay"].map(|name| possible(name, &["all", "leader"]));
        let space = SearchSpace {
            clusters: vec![(3, kinds.into())],
            ..in_virtual_time()
        };
        let schedules = Vec::from_iter(with_strategy(&space, "long-faults"));
        for schedule in &schedules[..9] {
            let [first, second] = &schedule.faults[..] else {
                panic!("{schedule:?}")
            };
            assert!(
                [first, second]
                    .iter()
                    .all(|it| it.shape == "leader" && it.for_ms >= 7_000)
            );
            assert!(first.at_ms + first.for_ms < second.at_ms);
            assert!(Some(second.at_ms + second.for_ms) < schedule.time_limit_ms);
        }
    }
}
