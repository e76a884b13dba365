//! Draws the schedule of a run: a cluster, a load, and random faults that overlap. For example, five nodes work at the highest
//! rate, the leader is cut off after 1.2 s, and another node is killed after 1.5 s.
//!
//! Earlier runs matter in only four ways: faults that were never tried come first, faults become rarer if clients starve, a slow
//! system gets less load, and what wastes time gets rarer. Preferring faults that showed something new, or mutating earlier
//! schedules, found bugs no sooner.

use std::collections::BTreeSet;
use std::ops::{Range, RangeInclusive};

use rand::RngExt;
use rand::seq::IndexedRandom;

use super::fault_timing::{self, Track};
use super::search_space::{Focus, Schedule, SearchSpace};
use super::waste::Waste;
use crate::Random;
use crate::faults::{PlannedFault, numbered, planned};
use crate::possible_fault::{FaultRole, PossibleFault, PossibleShape, Unit};
use crate::reaction::Reaction;
use crate::settings::Value;

/// One in this many schedules has one of the rare sizes.
const RARE_ONE_IN: u64 = 3;
/// One in this many schedules slows something down all the time, which widens races.
const SLOW_ONE_IN: u32 = 4;
/// By how much. With much more, clients would get no answers that could be wrong.
const SLOWER_MS: RangeInclusive<i64> = 3..=40;
/// The load rests while the node comes back from one in this many absences.
const REST_ONE_IN: u64 = 7;
/// The shapes that a fault prefers; one entry is drawn. Half of the time it hits the leader, where most bugs show. A quarter of the
/// time it hits all nodes, because data that a disk has lost is missed only if no other node has it.
const AIMS: [fn(&PossibleShape) -> bool; 4] = [
    |shape| shape.deposes_leader,
    |shape| shape.deposes_leader,
    |shape| shape.hits_all,
    |_| true,
];

/// All that a schedule takes from the runs before it.
#[derive(Clone, Debug, Default)]
pub struct EarlierRuns {
    /// How many have finished.
    pub finished: u64,
    /// In how many of these too few operations succeeded to test anything.
    pub starved: u64,
    /// The faults that they had, each with its shape.
    pub tried: BTreeSet<(String, String)>,
    /// The most clients and the highest rate that the system can bear, if it has proved slow.
    pub heaviest_load: Option<(u32, f64)>,
    /// What has wasted their time.
    pub waste: Waste,
    /// How long a leader takes to be replaced, if they have shown that.
    pub election_ms: Option<u64>,
    /// Whether they have visited every known crash point, and every known error point.
    pub has_visited_all: (bool, bool),
    /// Their time and the time that is left, if the length of runs may depend on that.
    pub hunt_ms: Option<u64>,
}

impl EarlierRuns {
    pub(super) fn starved_share(&self) -> f64 {
        (self.starved as f64 / (1 + self.finished) as f64).min(1.0)
    }
}

/// A random schedule with the default workload, after `turn` others.
pub(super) fn draw(rng: &mut Random, earlier: &EarlierRuns, space: &SearchSpace, turn: u64) -> Schedule {
    // On a single node, they can only show what a client does with a lost answer.
    let has_network_faults = space.focus != Focus::Disk || turn % 2 == 1;
    let is_rare = space.focus == Focus::Cluster && !space.rare_clusters.is_empty() && turn % RARE_ONE_IN == 1;
    let clusters = if is_rare {
        &space.rare_clusters
    } else {
        &space.clusters
    };
    let (nodes, mut all) = clusters.choose(rng).cloned().unwrap_or_default();
    all.retain(|kind| has_network_faults || !kind.is_of_network);
    let mut faults = Vec::new();
    for (track, ms) in fault_timing::times(rng, space.load_ms, earlier.starved_share()) {
        let kinds = all.iter().filter(|kind| Track::of(kind) == track);
        faults.extend(draw_fault(rng, earlier, kinds.collect(), ms));
    }
    if rng.random_ratio(1, SLOW_ONE_IN) {
        faults.extend(draw_slowness(rng, earlier, all, space.load_ms));
    }
    Schedule {
        strategy: None,
        nodes,
        concurrency: space.concurrency.choose(rng).copied().unwrap_or(1),
        rate: space.rates.choose(rng).copied().unwrap_or(1.0),
        snapshot_entries: space.snapshot_entries.choose(rng).copied().flatten(),
        workload: None,
        time_limit_ms: None,
        value_size: None,
        variables: Vec::new(),
        operation_timeout_ms: None,
        guide: None,
        faults: numbered(faults),
    }
}

/// A fault that slows something down a little for the whole run.
fn draw_slowness(
    rng: &mut Random,
    earlier: &EarlierRuns,
    mut kinds: Vec<PossibleFault>,
    load_ms: u64,
) -> Option<PlannedFault> {
    kinds.retain(|kind| kind.is(FaultRole::Slowdown));
    for kind in &mut kinds {
        // It hits all nodes if it can, because a race is between at least two of them.
        kind.shapes = preferring(kind.shapes.clone(), |shape| shape.hits_all);
    }
    let fault = draw_fault(rng, earlier, kinds.iter().collect(), 0..load_ms)?;
    let kind = kinds.iter().find(|kind| kind.name == fault.fault)?;
    let times = kind.settings_in(Unit::Milliseconds);
    let times = times.map(|name| (name, Value::Whole(rng.random_range(SLOWER_MS))));
    Some(PlannedFault {
        settings: times.collect(),
        ..fault
    })
}

/// A fault of one of these kinds. Kinds and shapes that were never tried come first.
fn draw_fault(
    rng: &mut Random,
    earlier: &EarlierRuns,
    kinds: Vec<&PossibleFault>,
    ms: Range<u64>,
) -> Option<PlannedFault> {
    let is_untried = |kind: &PossibleFault, shape: &PossibleShape| {
        !earlier.tried.contains(&(kind.name.clone(), shape.name.clone()))
    };
    let kinds = preferring(kinds, |kind| kind.shapes.iter().all(|it| is_untried(kind, it)));
    let kind = kinds.choose(rng)?;
    let is_aimed_at = *AIMS.choose(rng)?;
    let shapes = preferring(kind.shapes.iter().collect(), |shape| is_aimed_at(shape));
    let shape = *preferring(shapes, |shape| is_untried(kind, shape)).choose(rng)?;
    let mut fault = planned(rng, &kind.name, &shape.name, ms);
    if kind.is(FaultRole::Cut) && shape.hits_leader && fault.seed.is_multiple_of(2) {
        Reaction::Reads.to(&mut fault);
    } else if kind.is(FaultRole::PlainAbsence) && fault.seed.is_multiple_of(REST_ONE_IN) {
        Reaction::Rest.to(&mut fault);
    }
    Some(fault)
}

/// The preferred items, or all if none is.
fn preferring<T>(mut items: Vec<T>, is_preferred: impl Fn(&T) -> bool) -> Vec<T> {
    if items.iter().any(&is_preferred) {
        items.retain(is_preferred);
    }
    items
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::hunt::strategies::tests::{drawn, runs};
    use crate::hunt::strategy_schedule::StrategySchedule;
    use crate::possible_fault::tests::possible;

    fn space() -> SearchSpace {
        let names = [
            "partition",
            "pause",
            "stop",
            "delay",
            "clock-jump",
            "reorder",
            "hold",
            "freeze",
        ];
        let mut kinds: Vec<_> = names
            .iter()
            .map(|name| possible(name, &["one", "leader"]))
            .collect();
        let few = kinds.clone();
        kinds.push(possible("kill", &["one", "leader", "majority"]));
        SearchSpace {
            clusters: vec![(3, few), (5, kinds)],
            concurrency: vec![3, 10],
            rates: vec![100.0, 500.0],
            snapshot_entries: vec![None],
            load_ms: 10_000,
            ..SearchSpace::default()
        }
    }

    /// The schedules of a hunt, and what it has tried afterwards.
    fn hunt(seed: u64, count: u64) -> (EarlierRuns, Vec<Schedule>) {
        let (mut earlier, mut strategies, space) =
            (EarlierRuns::default(), StrategySchedule::default(), space());
        let schedules = (0..count).map(|number| {
            let schedule = drawn(&mut strategies, &earlier, &space, seed, number);
            let faults = schedule.faults.iter();
            earlier
                .tried
                .extend(faults.map(|it| (it.fault.clone(), it.shape.clone())));
            earlier.finished += 1;
            schedule
        });
        let schedules = schedules.collect();
        (earlier, schedules)
    }

    #[test]
    fn the_seed_decides_the_schedules() {
        assert_eq!(hunt(1, 40).1, hunt(1, 40).1);
        assert_ne!(hunt(1, 40).1, hunt(2, 40).1);
    }

    #[test]
    fn every_schedule_can_be_run() {
        let space = space();
        for seed in 0..20 {
            for schedule in hunt(seed, 60).1 {
                let (_, kinds) = space
                    .clusters
                    .iter()
                    .find(|(nodes, _)| *nodes == schedule.nodes)
                    .unwrap();
                for (id, fault) in (0..).zip(&schedule.faults) {
                    assert!(
                        fault.id == id && fault.at_ms + fault.for_ms <= space.load_ms,
                        "{fault:?}"
                    );
                    let kind = kinds.iter().find(|kind| kind.name == fault.fault);
                    assert!(
                        kind.unwrap().shape(|it| it.name == fault.shape).is_some(),
                        "{fault:?}"
                    );
                }
            }
        }
    }

    #[test]
    fn every_fault_is_tried_soon() {
        for seed in 0..10 {
            let (earlier, _) = hunt(seed, 15);
            let tried = BTreeSet::from_iter(earlier.tried.iter().map(|(fault, _)| fault));
            assert_eq!(tried.len(), 9, "seed {seed}: {tried:?}");
        }
    }

    #[test]
    fn every_schedule_has_a_cut_and_an_outage() {
        for Schedule { faults, .. } in runs(&EarlierRuns::default(), &space(), 100) {
            let has = |name| faults.iter().any(|fault| fault.fault == name);
            assert!(has("partition") && (has("pause") || has("kill")), "{faults:?}");
        }
    }

    #[test]
    fn a_hunt_opens_on_the_smallest_cluster() {
        let mut space = space();
        for (_, kinds) in &mut space.clusters {
            kinds[0] = possible("partition", &["one", "leader", "handover"]);
        }
        for seed in 0..10 {
            let first = drawn(
                &mut StrategySchedule::default(),
                &EarlierRuns::default(),
                &space,
                seed,
                0,
            );
            let shapes: Vec<_> = first.faults.iter().map(|fault| &*fault.shape).collect();
            assert_eq!((first.nodes, shapes), (3, vec!["handover"; 2]));
        }
    }
}
