//! Draws the schedule of an episode.
//!
//! Earlier episodes matter in only two ways: faults that were never tried come first, and faults become rarer if clients
//! starve. Preferring faults that showed something new, or mutating earlier schedules, found bugs no sooner.

use std::ops::{Range, RangeInclusive};

use partita_generator::faults::PlannedFault;
use partita_generator::settings::Value;
use partita_generator::{Random, random};
use partita_nemesis::fault::ShapeFacts;
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::fault_timing::{self, Track, numbered, planned};
use super::fixed_first_schedule::first_faults;
use super::saved_state::{Corpus, Schedule, named};
use super::search_space::{Focus, PossibleFault, SearchSpace};
use super::targeted_schedules::focus;

/// One in this many schedules slows something down all the time.
const SLOW_ONE_IN: u32 = 4;
/// By how much. With much more, clients would get no answers that could be wrong.
const SLOWER_MS: RangeInclusive<i64> = 3..=40;

/// The schedule of the episode with this number.
pub(super) fn next(corpus: &Corpus, space: &SearchSpace, seed: u64, number: u64) -> Schedule {
    let rng = &mut random(seed, &format!("episode {number}"));
    let first = (number == 0 && space.focus != Focus::OnlyFailpoints)
        .then(|| first(rng, space))
        .flatten();
    first.unwrap_or_else(|| {
        let random = draw(rng, corpus, space);
        focus(rng, space, number, &random).unwrap_or(random)
    })
}

/// The first schedule, if any of its faults is possible. It has the default load, and the smallest cluster, which starts soonest.
fn first(rng: &mut Random, space: &SearchSpace) -> Option<Schedule> {
    let (nodes, kinds) = space.clusters.iter().min_by_key(|(nodes, _)| nodes)?;
    let faults = first_faults(kinds, space.load_ms).map(|(fault, shape, ms)| planned(rng, fault, shape, ms));
    let schedule = Schedule {
        nodes: *nodes,
        concurrency: *space.concurrency.first()?,
        rate: *space.rates.first()?,
        snapshot_entries: *space.snapshot_entries.first()?,
        workload: None,
        time_limit_ms: None,
        value_size: None,
        faults: numbered(faults.collect()),
    };
    (!schedule.faults.is_empty()).then_some(schedule)
}

fn draw(rng: &mut Random, corpus: &Corpus, space: &SearchSpace) -> Schedule {
    let (nodes, all) = space.clusters.choose(rng).cloned().unwrap_or_default();
    let starved = corpus.starved as f64 / (1 + corpus.episodes) as f64;
    let mut faults = Vec::new();
    for (track, ms) in fault_timing::times(rng, space.load_ms, starved) {
        let kinds = all.iter().filter(|kind| Track::of(kind.fault) == track);
        faults.extend(draw_fault(rng, corpus, kinds.collect(), ms));
    }
    if rng.random_ratio(1, SLOW_ONE_IN) {
        faults.extend(draw_slowness(rng, corpus, all, space.load_ms));
    }
    // The default workload comes as often as all others together.
    let others = if rng.random() { &space.workloads[..] } else { &[] };
    Schedule {
        nodes,
        concurrency: space.concurrency.choose(rng).copied().unwrap_or(1),
        rate: space.rates.choose(rng).copied().unwrap_or(1.0),
        snapshot_entries: space.snapshot_entries.choose(rng).copied().flatten(),
        workload: others.choose(rng).cloned(),
        time_limit_ms: None,
        value_size: None,
        faults: numbered(faults),
    }
}

/// A fault that slows something down a little for the whole episode.
fn draw_slowness(
    rng: &mut Random,
    corpus: &Corpus,
    mut kinds: Vec<PossibleFault>,
    load_ms: u64,
) -> Option<PlannedFault> {
    kinds.retain(|kind| kind.fault.facts().slows);
    for PossibleFault { fault, shapes } in &mut kinds {
        // On all nodes if possible: a race has two sides.
        *shapes = preferring(shapes.clone(), |shape| fault.shape_facts(shape).hits_all);
    }
    let fault = draw_fault(rng, corpus, kinds.iter().collect(), 0..load_ms)?;
    let settings = kinds
        .iter()
        .find(|kind| kind.fault.name() == fault.fault)?
        .fault
        .facts()
        .settings;
    let times = settings
        .iter()
        .filter(|it| it.name.rsplit('_').next() == Some("ms"));
    let times = times.map(|it| (it.name, Value::Whole(rng.random_range(SLOWER_MS))));
    Some(PlannedFault {
        settings: times.collect(),
        ..fault
    })
}

/// A fault of one of these kinds. Half of the time it hits the leader, where most bugs show. A quarter of the time it hits all
/// nodes, because data that a disk has lost is missed only if no other node has it.
fn draw_fault(
    rng: &mut Random,
    corpus: &Corpus,
    kinds: Vec<&PossibleFault>,
    ms: Range<u64>,
) -> Option<PlannedFault> {
    let is_untried =
        |kind: &PossibleFault, shape: &str| !corpus.faults.contains_key(&named(kind.fault.name(), shape));
    let kinds = preferring(kinds, |kind| kind.shapes.iter().all(|it| is_untried(kind, it)));
    let kind = kinds.choose(rng)?;
    let leader: fn(ShapeFacts) -> bool = ShapeFacts::deposes_leader;
    let hits = *[leader, leader, |facts| facts.hits_all, |_| true].choose(rng)?;
    let shapes = preferring(kind.shapes.iter().collect(), |it| {
        hits(kind.fault.shape_facts(it))
    });
    let shape = *preferring(shapes, |shape| is_untried(kind, shape)).choose(rng)?;
    Some(planned(rng, kind.fault.name(), shape, ms))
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
    use std::collections::BTreeSet;

    use super::super::saved_state::tests::{corpus, result};
    use super::super::search_space::tests::possible;
    use super::*;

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
            single_node: None,
            focus: Focus::Never,
            has_disks_anyway: false,
            strict_crash: None,
            value_size: None,
            concurrency: vec![3, 10],
            rates: vec![100.0, 500.0],
            snapshot_entries: vec![None],
            workloads: vec!["list-append".into()],
            load_ms: 10_000,
        }
    }

    /// The schedules of a hunt in which each episode shows what `seen` says.
    fn hunt(
        seed: u64,
        episodes: u64,
        seen: impl Fn(&Schedule) -> Vec<&'static str>,
    ) -> (Corpus, Vec<Schedule>) {
        let (mut corpus, space) = (corpus(), space());
        let schedules = (0..episodes).map(|number| {
            let schedule = next(&corpus, &space, seed, number);
            corpus.record(schedule.clone(), "run", result(&seen(&schedule), 0..99));
            schedule
        });
        let schedules = schedules.collect();
        (corpus, schedules)
    }

    #[test]
    fn the_seed_decides_the_schedules_and_coverage_does_not() {
        let seen = |schedule: &Schedule| {
            if schedule.nodes == 3 {
                vec!["small"]
            } else {
                vec!["large"]
            }
        };
        assert_eq!(hunt(1, 40, seen).1, hunt(1, 40, |_| Vec::new()).1);
        assert_ne!(hunt(1, 40, seen).1, hunt(2, 40, seen).1);
    }

    #[test]
    fn every_schedule_can_be_run() {
        let space = space();
        for seed in 0..20 {
            let (_, schedules) = hunt(seed, 60, |schedule| {
                let faults = schedule.faults.iter();
                let seen = faults.map(|fault| {
                    if fault.at_ms > 5_000 {
                        "late, but not too late"
                    } else {
                        "early"
                    }
                });
                seen.collect()
            });
            for schedule in schedules {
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
                    let kind = kinds.iter().find(|kind| kind.fault.name() == fault.fault);
                    assert!(kind.unwrap().shapes.contains(&fault.shape), "{fault:?}");
                }
            }
        }
    }

    #[test]
    fn every_fault_is_tried_soon() {
        for seed in 0..10 {
            let (corpus, _) = hunt(seed, 15, |_| vec!["nothing else"]);
            let tried: BTreeSet<_> = corpus
                .faults
                .keys()
                .filter_map(|name| name.split(':').next())
                .collect();
            assert_eq!(tried.len(), 9, "seed {seed}: {tried:?}");
        }
    }

    #[test]
    fn every_schedule_has_a_cut_and_an_outage() {
        for number in 0..100 {
            let faults = next(&corpus(), &space(), 1, number).faults;
            let has = |name| faults.iter().any(|fault| fault.fault == name);
            assert!(has("partition") && (has("pause") || has("kill")), "{faults:?}");
        }
    }

    #[test]
    fn a_hunt_opens_on_the_smallest_cluster() {
        let mut space = space();
        for (_, kinds) in &mut space.clusters {
            kinds[0].shapes.push("handover".into());
        }
        for seed in 0..10 {
            let first = next(&corpus(), &space, seed, 0);
            let shapes: Vec<_> = first.faults.iter().map(|fault| &*fault.shape).collect();
            assert_eq!((first.nodes, shapes), (3, vec!["handover"; 2]));
        }
    }
}
