//! Which schedule to try next.
//!
//! After the [opening], each has random faults on a few [tracks]. Faults that were never tried come first; then
//! those that brought something new are drawn more often. Changing earlier schedules finds bugs no sooner (docs/hunting.md).

use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};

use partita_generator::faults::{self, FaultKind, PlannedFault};
use partita_generator::settings::Value;
use partita_generator::{Random, random};
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::corpus::{Corpus, Schedule, Tally, named};
use super::opening::opening;
use super::tracks::{self, Track};

/// In one of so many schedules, something is slow all the time.
const SLOW_ONE_IN: u32 = 4;
/// How much longer things take that are slow all the time. Much more, and clients get no answers that could be wrong.
const SLOWER_MS: RangeInclusive<i64> = 3..=40;

/// What there is to choose from.
pub(crate) struct Space {
    /// The possible numbers of nodes, each with the faults and shapes that such a cluster can have.
    pub(crate) clusters: Vec<(usize, Vec<FaultKind>)>,
    /// Numbers of clients, and operations a second; the usual ones first.
    pub(crate) concurrency: Vec<u32>,
    pub(crate) rates: Vec<f64>,
    pub(crate) snapshot_entries: Vec<Option<u64>>,
    /// Workloads beside the usual one.
    pub(crate) workloads: Vec<String>,
    /// The faults that only make things take longer, each with its settings that are milliseconds.
    pub(crate) slowing: BTreeMap<String, Vec<&'static str>>,
    /// How long an episode's load is.
    pub(crate) load_ms: u64,
}

/// The schedule of the episode with this number. It depends on nothing but the seed and on what was learned.
pub(crate) fn next(corpus: &Corpus, space: &Space, seed: u64, number: u64) -> Schedule {
    let rng = &mut random(seed, &format!("episode {number}"));
    let chooser = Chooser { corpus, space };
    let first = (number == 0).then(|| chooser.first(rng)).flatten();
    first.unwrap_or_else(|| chooser.drawn(rng))
}

struct Chooser<'a> {
    corpus: &'a Corpus,
    space: &'a Space,
}

impl Chooser<'_> {
    /// What came of a fault in all its shapes.
    fn tally(&self, kind: &FaultKind) -> Tally {
        let of_shapes = kind.shapes.iter().map(|shape| self.tally_of(kind, shape));
        of_shapes.fold(Tally::default(), |sum, it| Tally {
            planned: sum.planned + it.planned,
            took: sum.took + it.took,
            paid: sum.paid + it.paid,
        })
    }

    fn tally_of(&self, kind: &FaultKind, shape: &str) -> Tally {
        let tally = self.corpus.faults.get(&named(&kind.name, shape));
        tally.copied().unwrap_or_default()
    }

    /// The opening, if any of its faults is possible: with the usual load on the smallest cluster, which starts soonest.
    fn first(&self, rng: &mut Random) -> Option<Schedule> {
        let space = self.space;
        let (nodes, kinds) = space.clusters.iter().min_by_key(|(nodes, _)| nodes)?;
        let faults = opening(kinds, space.load_ms).map(|(fault, shape, ms)| planned(rng, fault, shape, ms));
        let schedule = Schedule {
            nodes: *nodes,
            concurrency: *space.concurrency.first()?,
            rate: *space.rates.first()?,
            snapshot_entries: *space.snapshot_entries.first()?,
            workload: None,
            faults: numbered(faults.collect()),
        };
        (!schedule.faults.is_empty()).then_some(schedule)
    }

    /// A random schedule.
    fn drawn(&self, rng: &mut Random) -> Schedule {
        let (space, corpus) = (self.space, self.corpus);
        let (nodes, all) = space.clusters.choose(rng).cloned().unwrap_or_default();
        let starved = corpus.starved as f64 / (1 + corpus.episodes) as f64;
        let mut faults = Vec::new();
        for (track, ms) in tracks::times(rng, space.load_ms, starved) {
            let kinds = all.iter().filter(|kind| Track::of(&kind.name) == track);
            faults.extend(self.fault(rng, kinds, ms));
        }
        if rng.random_ratio(1, SLOW_ONE_IN) {
            faults.extend(self.slowness(rng, &all));
        }
        // The usual one as often as all others.
        let others = if rng.random() { &space.workloads[..] } else { &[] };
        Schedule {
            nodes,
            concurrency: space.concurrency.choose(rng).copied().unwrap_or(1),
            rate: space.rates.choose(rng).copied().unwrap_or(1.0),
            snapshot_entries: space.snapshot_entries.choose(rng).copied().flatten(),
            workload: others.choose(rng).cloned(),
            faults: numbered(faults),
        }
    }

    /// A fault that makes something a little slower, all the time.
    fn slowness(&self, rng: &mut Random, kinds: &[FaultKind]) -> Option<PlannedFault> {
        let space = self.space;
        let slowing = kinds.iter().filter(|kind| space.slowing.contains_key(&kind.name));
        // Everywhere, where that is possible: a race has two sides.
        let everywhere = slowing.cloned().map(|mut kind| {
            if kind.shapes.iter().any(|shape| faults::hits_all(shape)) {
                kind.shapes.retain(|shape| faults::hits_all(shape));
            }
            kind
        });
        let fault = self.fault(rng, everywhere.collect::<Vec<_>>().iter(), 0..space.load_ms)?;
        let times = space.slowing[&fault.fault].iter();
        let times = times.map(|&name| (name, Value::Whole(rng.random_range(SLOWER_MS))));
        Some(PlannedFault {
            settings: times.collect(),
            ..fault
        })
    }

    /// One of these shapes. Half of the time it hits the leader: most bugs show when something happens to that. A quarter of
    /// the time it hits all nodes: what a disk has lost shows only if no other node has it.
    fn pick_shape<'b>(
        &self,
        rng: &mut Random,
        kind: &FaultKind,
        shapes: &[&'b String],
    ) -> Option<&'b String> {
        let leader: fn(&str) -> bool = |shape| faults::hits_leader(shape) || shape == "handover";
        let aims = [leader, leader, faults::hits_all, |_: &str| true];
        let hits = aims.choose(rng)?;
        let is_aimed = shapes.iter().any(|shape| hits(shape));
        let weight = |shape: &&String| match is_aimed && !hits(shape) {
            true => 0.0,
            false => worth(self.tally_of(kind, shape)),
        };
        pick(rng, shapes, weight).copied()
    }

    /// A fault of one of these kinds, for this time.
    fn fault<'b>(
        &self,
        rng: &mut Random,
        kinds: impl Iterator<Item = &'b FaultKind>,
        ms: Range<u64>,
    ) -> Option<PlannedFault> {
        let (untried, tried): (Vec<_>, Vec<_>) = kinds.partition(|kind| self.tally(kind).planned == 0);
        let kind = untried
            .choose(rng)
            .or_else(|| pick(rng, &tried, |kind| worth(self.tally(kind))))?;
        let shapes: Vec<_> = kind.shapes.iter().collect();
        let shape = self.pick_shape(rng, kind, &shapes)?;
        Some(planned(rng, &kind.name, shape, ms))
    }
}

fn planned(rng: &mut Random, fault: &str, shape: &str, ms: Range<u64>) -> PlannedFault {
    PlannedFault {
        id: 0,
        at_ms: ms.start,
        for_ms: ms.end - ms.start,
        fault: fault.into(),
        shape: shape.into(),
        required: false,
        when: None,
        seed: rng.random::<u32>().into(),
        settings: Default::default(),
    }
}

/// Numbers the faults in the order of their times.
fn numbered(mut faults: Vec<PlannedFault>) -> Vec<PlannedFault> {
    faults.sort_by_key(|fault| fault.at_ms);
    for (id, fault) in (0..).zip(&mut faults) {
        fault.id = id;
    }
    faults
}

/// What a fault promises, by what came of it: most if it was never tried, least if it never paid.
fn worth(tally: Tally) -> f64 {
    (2 + tally.paid) as f64 / (1 + tally.planned) as f64
}

/// Draws an item by its weight; none if there is none.
fn pick<'a, T>(rng: &mut Random, items: &'a [T], weight: impl Fn(&T) -> f64) -> Option<&'a T> {
    let weights: Vec<f64> = items.iter().map(weight).collect();
    let mut left = rng.random::<f64>() * weights.iter().sum::<f64>();
    let mut weighed = items.iter().zip(weights);
    let chosen = weighed.find(|(_, weight)| {
        left -= weight;
        left < 0.0
    });
    // What was lost by rounding is the last one's.
    chosen.map(|(item, _)| item).or_else(|| items.last())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::super::corpus::tests::{corpus, lesson};
    use super::*;

    fn space() -> Space {
        let kind = |name: &str, shapes: &[&str]| FaultKind {
            name: name.into(),
            shapes: shapes.iter().map(|&shape| shape.into()).collect(),
            lengths_ms: vec![100..=700, 1_000..=3_000],
        };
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
        let mut kinds: Vec<_> = names.iter().map(|name| kind(name, &["one", "leader"])).collect();
        let few = kinds.clone();
        kinds.push(kind("kill", &["one", "leader", "majority"]));
        Space {
            clusters: vec![(3, few), (5, kinds)],
            concurrency: vec![3, 10],
            rates: vec![100.0, 500.0],
            snapshot_entries: vec![None],
            workloads: vec!["list-append".into()],
            slowing: BTreeMap::from([("delay".into(), vec!["delay_ms"])]),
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
            corpus.learn(schedule.clone(), "run", lesson(&seen(&schedule), 0..99));
            schedule
        });
        let schedules = schedules.collect();
        (corpus, schedules)
    }

    #[test]
    fn a_seed_and_the_same_observations_give_the_same_hunt() {
        let seen = |schedule: &Schedule| {
            if schedule.nodes == 3 {
                vec!["small"]
            } else {
                vec!["large"]
            }
        };
        assert_eq!(hunt(1, 40, seen).1, hunt(1, 40, seen).1);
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
                    let kind = kinds.iter().find(|kind| kind.name == fault.fault);
                    assert!(kind.unwrap().shapes.contains(&fault.shape), "{fault:?}");
                }
            }
        }
    }

    #[test]
    fn every_fault_is_tried_soon_and_what_pays_is_tried_more() {
        for seed in 0..10 {
            let (corpus, _) = hunt(seed, 15, |_| vec!["nothing else"]);
            let tried: BTreeSet<_> = corpus
                .faults
                .keys()
                .filter_map(|name| name.split(':').next())
                .collect();
            assert_eq!(tried.len(), 9, "seed {seed}: {tried:?}");
        }
        // Something new whenever a majority is killed, as long as there is any.
        let news: Vec<String> = (0..300).map(|number| "x".repeat(number + 1)).collect();
        let news: &'static [String] = news.leak();
        let number = std::cell::Cell::new(0);
        let (corpus, _) = hunt(7, 300, |schedule| {
            let pays = schedule.faults.iter().any(|fault| fault.shape == "majority");
            number.set(number.get() + usize::from(pays));
            vec![news[number.get()].as_str()]
        });
        let planned = |name: &str| corpus.faults[name].planned;
        // By lot it would be the rarer one: only large clusters have it.
        assert!(
            planned("kill:majority") > 2 * planned("kill:one"),
            "{:?}",
            corpus.faults
        );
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

    #[test]
    fn weights_decide() {
        let mut rng = random(7, "test");
        let count = |rng: &mut Random| {
            (0..1_000)
                .filter(|_| pick(rng, &[1, 9], |&it| f64::from(it)) == Some(&9))
                .count()
        };
        assert!((850..950).contains(&count(&mut rng)));
        assert_eq!(pick(&mut rng, &[] as &[u8], |_| 1.0), None);
    }
}
