//! Keeps some nodes on the other program while the faults of any strategy strike. A random upgrade is over within a second or two,
//! but a real one leaves the versions mixed for hours.

use rand::RngExt;

use super::fault_timing::RESTART_MS;
use super::search_space::{Schedule, SearchSpace};
use crate::faults::{numbered, planned};
use crate::possible_fault::FaultRole;
use crate::random;

/// The fault that changes the program of nodes until it is healed.
pub const UPGRADE: &str = "upgrade";
/// Until then, the first program writes data that the other has to read.
const AT_MS: u64 = 300;
/// A cluster that loses its last old member may move on to the new version for good, and then rightly refuses an old node.
const REPLACING: [FaultRole; 3] = [FaultRole::Rejoin, FaultRole::Rewind, FaultRole::DiskLoss];

/// Begins the first run and about every other one with an upgrade that lasts. The other faults wait for its restarts, and the load
/// is longer by that time.
pub fn overlay(schedule: &mut Schedule, space: &SearchSpace, (seed, number): (u64, u64)) {
    let rng = &mut random(seed, &format!("mixed versions {number}"));
    let kinds = || space.clusters.iter().flat_map(|(_, kinds)| kinds);
    let replaces =
        |name: &str| kinds().any(|it| it.name == name && REPLACING.iter().any(|&role| it.is(role)));
    // A guide draws all faults of its run itself.
    let is_possible = schedule.nodes > 1
        && schedule.guide.is_none()
        && !schedule.faults.iter().any(|it| replaces(&it.fault));
    if !is_possible || number > 0 && rng.random_bool(0.5) {
        return;
    }
    let (shape, upgraded) = match schedule.nodes > 2 && rng.random_bool(0.5) {
        true => ("majority", schedule.nodes / 2 + 1),
        false => ("one", 1),
    };
    let wait_ms = upgraded as u64 * RESTART_MS;
    let load_ms = schedule.time_limit_ms.unwrap_or(space.load_ms) + wait_ms;
    let mut faults = std::mem::take(&mut schedule.faults);
    // They would only wait for this one to end.
    faults.retain(|it| it.fault != UPGRADE);
    faults.iter_mut().for_each(|it| it.at_ms += wait_ms);
    faults.push(planned(rng, UPGRADE, shape, AT_MS..load_ms));
    (schedule.faults, schedule.time_limit_ms) = (numbered(faults), Some(load_ms));
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::hunt::random_schedule::EarlierRuns;
    use crate::hunt::search_space::Focus;
    use crate::hunt::strategies::{self, tests::space};
    use crate::hunt::strategy_schedule::StrategySchedule;

    #[test]
    fn many_strategies_keep_their_faults_beside_an_upgrade_that_lasts() {
        let (space, mut turns) = (space(Focus::Cluster), StrategySchedule::default());
        let (mut mixed, mut shapes, mut plain) = (BTreeSet::new(), BTreeSet::new(), 0);
        for number in 0..200 {
            let next = strategies::next(&mut turns, &EarlierRuns::default(), &space, (1, number), u64::MAX);
            let drawn = next.unwrap().0;
            let mut schedule = drawn.clone();
            overlay(&mut schedule, &space, (1, number));
            if schedule == drawn {
                assert!(number > 0);
                plain += 1;
                continue;
            }
            let (upgrade, others) = schedule.faults.split_first().unwrap();
            assert_eq!(upgrade.fault, UPGRADE);
            assert_eq!(Some(upgrade.at_ms + upgrade.for_ms), schedule.time_limit_ms);
            let wait_ms = schedule.time_limit_ms.unwrap() - drawn.time_limit_ms.unwrap_or(space.load_ms);
            assert!(wait_ms >= RESTART_MS && schedule.nodes > 1 && schedule.guide.is_none());
            assert_eq!(others.len(), drawn.faults.len());
            for (now, before) in others.iter().zip(&drawn.faults) {
                assert_eq!((&now.fault, now.at_ms), (&before.fault, before.at_ms + wait_ms));
                assert_ne!(now.fault, "membership");
            }
            mixed.insert(schedule.strategy.clone());
            shapes.insert(upgrade.shape.clone());
        }
        assert!(mixed.len() >= 4 && plain >= 50, "{mixed:?}, {plain}");
        assert_eq!(Vec::from_iter(shapes), ["majority", "one"]);
    }
}
