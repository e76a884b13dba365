//! Episodes with one theme, for states that overlapping random faults hardly ever reach: crashes at failpoints, one after
//! another, and a node that is cut off until it needs a snapshot.

use partita_generator::Random;
use partita_generator::faults::PlannedFault;
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::fault_timing::{numbered, planned};
use super::saved_state::Schedule;
use super::search_space::{Focus, PossibleFault, SearchSpace};
use crate::plan::failpoints::{self, Activity};

const FIRST_CRASH_MS: u64 = 800;
/// How often a crash is planned. At the first pace each waits for the one before, so they follow as fast as the system
/// recovers. The second leaves time for what the system and its clients do only when all is well.
const CRASH_EVERY_MS: [usize; 2] = [800, 2_400];
/// The lowest rate is lowered by this factor again: some states last only until the next write.
const NEARLY_IDLE: f64 = 0.2;

/// Replaces the faults of a random schedule, if the episode with this number has a theme that is possible.
pub(super) fn focus(
    rng: &mut Random,
    space: &SearchSpace,
    number: u64,
    random: &Schedule,
) -> Option<Schedule> {
    match (space.focus, number % 6) {
        (Focus::OnlyFailpoints, _) | (Focus::Sometimes, 1 | 3 | 5) => crashes(rng, space, random),
        (Focus::Sometimes, 4) => long_lag(rng, space, random),
        _ => None,
    }
}

/// The most clients, and the highest rate.
fn heaviest(space: &SearchSpace) -> Option<(u32, f64)> {
    let rate = space.rates.iter().copied().reduce(f64::max)?;
    Some((*space.concurrency.iter().max()?, rate))
}

fn crashes(rng: &mut Random, space: &SearchSpace, random: &Schedule) -> Option<Schedule> {
    // A single node has no peers that make up for what it lost.
    let alone = space.single_node.as_ref().filter(|_| rng.random_ratio(2, 5));
    let (nodes, kinds) = alone.or(space.clusters.first())?;
    let having = |has: &dyn Fn(&PossibleFault) -> bool| kinds.iter().filter(|it| has(it)).collect::<Vec<_>>();
    // Otherwise the user or the machine has ruled out our disks.
    having(&|it| it.fault.facts().needs_disks && it.fault.facts().crash_rank > 0).first()?;
    // One fault for the whole episode, because only those of one name wait for each other.
    let outages = having(&|it| failpoints::is_aimed(it.fault));
    let weight = |it: &&PossibleFault| if it.fault.facts().crash_rank > 0 { 6 } else { 1 };
    let outage = outages.choose_weighted(rng, weight).ok()?;
    let causes = having(&|it| failpoints::is_cause(it.fault));
    let causes: Vec<_> = causes.iter().map(|it| it.fault).collect();

    let mut faults = Vec::new();
    let changes = having(&|it| it.fault.facts().rewrites_files && it.fault.facts().lasts);
    let change = changes.choose(rng).filter(|_| rng.random_ratio(1, 8));
    let first_ms = FIRST_CRASH_MS.min(space.load_ms / 2);
    // The last one leaves time for clients to see what it did.
    let end_ms = (space.load_ms - space.load_ms / 8).max(first_ms + 1);
    for at_ms in (first_ms..end_ms).step_by(*CRASH_EVERY_MS.choose(rng)?) {
        // A crash has done its work at once, and a pause only once others have moved on.
        let longest_ms = if outage.fault.facts().crash_rank > 0 {
            100
        } else {
            2_000
        };
        let until_ms = space.load_ms.min(at_ms + rng.random_range(10..longest_ms));
        // The first shape is the plainest: one node.
        let all = outage
            .shapes
            .iter()
            .find(|it| outage.fault.shape_facts(it).hits_all);
        let shape = all.filter(|_| rng.random_ratio(1, 3)).or(outage.shapes.first())?;
        let mut crash = planned(rng, outage.fault.name(), shape, at_ms..until_ms);
        let activity = match change.filter(|_| faults.is_empty()) {
            Some(change) => {
                // The same seed picks the same node.
                let (fault, shape) = (change.fault.name().into(), change.shapes.first()?.clone());
                faults.push(PlannedFault {
                    fault,
                    shape,
                    ..crash.clone()
                });
                Activity::Rejoining
            }
            None => failpoints::activity(rng, &causes),
        };
        crash.settings = failpoints::draw(rng, activity);
        faults.push(crash);
    }

    let usual = (*space.concurrency.first()?, *space.rates.first()?);
    let lowest = space.rates.iter().copied().reduce(f64::min)?;
    let idle = if lowest < usual.1 {
        lowest * NEARLY_IDLE
    } else {
        lowest
    };
    let (concurrency, rate) = *[(usual.0, idle), usual, heaviest(space)?].choose(rng)?;
    Some(Schedule {
        nodes: *nodes,
        concurrency,
        rate,
        faults: numbered(faults),
        ..random.clone()
    })
}

/// A system may keep thousands of entries for a node that lags, so this takes the heaviest load and a longer episode.
fn long_lag(rng: &mut Random, space: &SearchSpace, random: &Schedule) -> Option<Schedule> {
    let (nodes, kinds) = space.clusters.first()?;
    kinds.iter().find(|it| failpoints::is_cause(it.fault))?;
    let (fault, shape) = kinds.iter().find_map(|PossibleFault { fault, shapes }| {
        let shape = shapes.iter().find(|it| fault.shape_facts(it).awaits_snapshot)?;
        Some((fault.name(), shape))
    })?;
    let (concurrency, rate) = heaviest(space)?;
    let load_ms = space.load_ms;
    Some(Schedule {
        nodes: *nodes,
        concurrency,
        rate,
        time_limit_ms: Some(load_ms * 5 / 2),
        faults: vec![planned(rng, fault, shape, load_ms / 10..load_ms * 8 / 5)],
        ..random.clone()
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use partita_nemesis::fault::{self, Failpoint};

    use super::super::random_schedule::next;
    use super::super::saved_state::tests::corpus;
    use super::super::search_space::tests::possible;
    use super::*;

    fn schedules(focus: Focus, crash: &str, load_ms: u64) -> Vec<Schedule> {
        let mut kinds = vec![possible(crash, &["one", "all"]), possible("snapshot", &["one"])];
        let single_node = Some((1, kinds.clone()));
        kinds.push(possible("partition", &["halves", "until-snapshot"]));
        kinds.push(possible("membership", &["remove-one"]));
        let space = SearchSpace {
            clusters: vec![(3, kinds)],
            single_node,
            focus,
            concurrency: vec![10, 30],
            rates: vec![500.0, 100.0, 2000.0],
            snapshot_entries: vec![None],
            workloads: Vec::new(),
            load_ms,
        };
        (0..300)
            .map(|number| next(&corpus(), &space, 1, number))
            .collect()
    }

    fn is_aimed(schedule: &Schedule) -> bool {
        schedule
            .faults
            .iter()
            .any(|it| Failpoint::of(&it.settings).is_some())
    }

    #[test]
    fn crashes_come_on_one_node_and_on_several_at_every_load() {
        let schedules = schedules(Focus::Sometimes, "power-cut", 10_000);
        let aimed = schedules.iter().filter(|it| is_aimed(it));
        let seen: BTreeSet<_> = aimed.clone().map(|it| (it.nodes, it.rate as u32)).collect();
        assert_eq!(
            seen,
            [(1, 20), (1, 500), (1, 2000), (3, 20), (3, 500), (3, 2000)].into()
        );
        assert!(aimed.clone().any(|it| it.faults[0].fault == "membership"));
        assert_eq!(aimed.count(), 150);
        assert_eq!(schedules[4].faults[0].shape, "until-snapshot");
        assert!(
            self::schedules(Focus::OnlyFailpoints, "power-cut", 10_000)
                .iter()
                .all(is_aimed)
        );
    }

    #[test]
    fn other_episodes_stay_as_they_were_and_nothing_is_aimed_without_disks() {
        let [never, sometimes] =
            [Focus::Never, Focus::Sometimes].map(|it| schedules(it, "power-cut", 10_000));
        assert!(!never.iter().any(is_aimed) && never[2] == sometimes[2]);
        assert!(!schedules(Focus::Sometimes, "kill", 10_000).iter().any(is_aimed));
    }

    #[test]
    fn every_fault_fits_into_its_episode_and_has_valid_settings() {
        for load_ms in [1, 900, 10_000] {
            for schedule in schedules(Focus::Sometimes, "power-cut", load_ms) {
                let limit = schedule.time_limit_ms.unwrap_or(load_ms);
                for it in schedule.faults {
                    assert!(it.at_ms < limit && it.at_ms + it.for_ms <= limit, "{it:?}");
                    fault::check(fault::find(&it.fault).unwrap(), &it.settings).unwrap();
                }
            }
        }
    }
}
