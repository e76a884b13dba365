//! Episodes with only two or three faults, again and again. A bug that needs these to meet gets many tries, and no other fault
//! hides it.

use std::ops::Range;

use partita_generator::Random;
use partita_generator::faults::PlannedFault;
use partita_generator::settings::{Settings, Value};
use partita_nemesis::fault::{Capability, Fault};
use rand::RngExt;
use rand::seq::IndexedRandom;

use super::fault_timing::{numbered, planned, stretch};
use super::saved_state::Schedule;
use super::search_space::{PossibleFault, SearchSpace};

/// Long enough for a quick system to elect, and the time for clients to find the new leader.
const OUTAGE_MS: Range<u64> = 400..1_000;
const ABSENCE_MS: Range<u64> = 1_500..2_500;
const QUIET_MS: Range<u64> = 400..1_200;
/// From one fault of a storm to the next.
const STORM_MS: Range<u64> = 100..400;
/// The longest stalls. A cluster may need more than a second to do without a node.
const STALL_MS: [u64; 3] = [1_000, 2_000, 2_000];
/// How long a damage lasts, and in every other episode, how many times as long. Some systems clean up only after half a minute.
const DAMAGE_MS: u64 = 4_000;
const LINGERS: u64 = 10;
/// So many files are damaged at once then, as there is time for only one try.
const FILES_AT_ONCE: i64 = 4;

/// A fault in one shape.
type Shaped<'a> = (&'static dyn Fault, &'a str);

/// The plainest ways to take one node away: the leader if there is one and it is wanted, and else any.
fn outages(kinds: &[PossibleFault], of_leader: bool) -> Vec<Shaped<'_>> {
    let plain = kinds.iter().filter(|it| it.fault.facts().is_standard);
    let shaped = plain.filter_map(|PossibleFault { fault, shapes }| {
        let leader = shapes
            .iter()
            .find(|it| of_leader && fault.shape_facts(it).hits_leader);
        Some((*fault, leader.or(shapes.first())?.as_str()))
    });
    shaped.collect()
}

/// Draws one of these faults after another, with quiet between them.
fn in_a_row(
    rng: &mut Random,
    faults: &[Shaped<'_>],
    lengths: Range<u64>,
    load_ms: u64,
    stretch: u64,
) -> Vec<PlannedFault> {
    let (mut row, mut at_ms) = (Vec::new(), (stretch * QUIET_MS.end).min(load_ms / 2));
    while let Some(&(fault, shape)) = faults.choose(rng).filter(|_| at_ms < load_ms) {
        let length = if fault.facts().lasts {
            stretch * rng.random_range(lengths.clone())
        } else {
            1
        };
        row.push(planned(
            rng,
            fault.name(),
            shape,
            at_ms..load_ms.min(at_ms + length),
        ));
        at_ms += length + stretch * rng.random_range(QUIET_MS);
    }
    row
}

/// The smallest cluster with these faults, at the usual rate. It has the most clients: a race shows only if some get through, while
/// the others wait for a node that stands still.
fn with_faults(space: &SearchSpace, random: &Schedule, faults: Vec<PlannedFault>) -> Option<Schedule> {
    Some(Schedule {
        nodes: space.clusters.first()?.0,
        concurrency: space.heaviest_load()?.0,
        rate: *space.rates.first()?,
        faults: numbered(faults),
        ..random.clone()
    })
}

/// Threads are stalled on all nodes, while one leader after another is deposed.
pub(super) fn races(rng: &mut Random, space: &SearchSpace, random: &Schedule) -> Option<Schedule> {
    let (_, kinds) = space.clusters.first().filter(|(nodes, _)| *nodes > 1)?;
    let PossibleFault { fault, shapes } = kinds.iter().find(|it| it.fault.facts().reorders_threads)?;
    let all = shapes.iter().find(|it| fault.shape_facts(it).hits_all);
    let stretch = stretch(rng, space.load_ms);
    let mut stall = planned(rng, fault.name(), all.or(shapes.first())?, 0..space.load_ms);
    let longest = Value::Whole((stretch * STALL_MS.choose(rng)?).cast_signed());
    let times = fault
        .facts()
        .settings
        .iter()
        .filter(|it| it.name.ends_with("_ms"));
    stall.settings = Settings::from_iter(times.map(|it| (it.name, longest.clone())));

    let mut ways = outages(kinds, true);
    let transfers = kinds
        .iter()
        .filter(|it| it.fault.facts().needs == Some(Capability::Leadership));
    ways.extend(transfers.filter_map(|it| Some((it.fault, it.shapes.first()?.as_str()))));
    let way = Vec::from_iter(ways.choose(rng).copied());
    let mut faults = in_a_row(rng, &way, OUTAGE_MS, space.load_ms, stretch);
    faults.push(stall);
    with_faults(space, random, faults)
}

/// A fault that takes no time, such as a transfer or a snapshot, comes several times a second, while nodes come and go.
pub(super) fn storm(rng: &mut Random, space: &SearchSpace, turn: u64, random: &Schedule) -> Option<Schedule> {
    let (_, kinds) = space.clusters.first().filter(|(nodes, _)| *nodes > 1)?;
    let brief = Vec::from_iter(kinds.iter().filter(|it| !it.fault.facts().lasts));
    // A restart takes its time, although there is nothing to heal.
    let brief = Vec::from_iter(brief.into_iter().filter(|it| {
        let facts = it.fault.facts();
        facts.needs.is_some() || facts.needs_maintenance || facts.needs_connections
    }));
    let PossibleFault { fault, shapes } = brief[turn.checked_rem(brief.len() as u64)? as usize];
    // A restart makes a node forget in which state it was stuck.
    let ways = |of_leader| {
        Vec::from_iter(
            outages(kinds, of_leader)
                .into_iter()
                .filter(|it| it.0.facts().crash_rank == 0),
        )
    };
    let stretch = stretch(rng, space.load_ms);
    let mut faults = in_a_row(rng, &ways(true), OUTAGE_MS, space.load_ms * 9 / 10, stretch);
    // The next fault may mend what the last one broke, so the storm ends where it does most harm: within an outage.
    let end_ms = match faults.last() {
        Some(last) => last.at_ms + rng.random_range(0..=last.for_ms),
        None => space.load_ms.saturating_sub(1),
    };
    // Mostly another node is away for longer, so that the leader goes while it waits for that one.
    if rng.random_ratio(3, 4) {
        let mut cuts = ways(false);
        cuts.retain(|(fault, _)| fault.facts().overlaps_itself);
        faults.extend(in_a_row(rng, &cuts, ABSENCE_MS, end_ms, stretch));
    }
    let mut at_ms = Some(end_ms);
    while let Some(at) = at_ms.filter(|&at| at >= end_ms / 10) {
        let shape = shapes.choose(rng)?;
        faults.push(planned(rng, fault.name(), shape, at..at));
        at_ms = at.checked_sub(stretch * rng.random_range(STORM_MS));
    }
    with_faults(space, random, faults)
}

/// Files of one node are damaged, a kind after another, while the leader is deposed so that it may come to lead.
pub(super) fn damage(
    rng: &mut Random,
    space: &SearchSpace,
    turn: u64,
    random: &Schedule,
) -> Option<Schedule> {
    let (_, kinds) = space.clusters.first()?;
    let damages = Vec::from_iter(kinds.iter().filter(|it| it.fault.facts().damages_files));
    let PossibleFault { fault, shapes } = damages.choose(rng)?;
    let restarts = Vec::from_iter(kinds.iter().filter(|it| it.fault.facts().stops_gracefully));
    let lingers = turn % 2 == 1;
    let each_ms = DAMAGE_MS
        * if lingers {
            LINGERS
        } else {
            stretch(rng, space.load_ms)
        };
    let begin_ms = space.load_ms * 2 / 5;
    let load_ms = if lingers {
        begin_ms + each_ms
    } else {
        space.load_ms * 2
    };
    let mut faults = Vec::new();
    // Some files are written only when a node is asked to end.
    if let Some(PossibleFault { fault, shapes }) = restarts.first() {
        let all = shapes.iter().find(|it| fault.shape_facts(it).hits_all);
        faults.push(planned(
            rng,
            fault.name(),
            all.or(shapes.first())?,
            begin_ms / 2..begin_ms / 2,
        ));
    }
    let ways = outages(kinds, true);
    for at_ms in (begin_ms..load_ms).step_by(each_ms as usize * 4 / 3) {
        let end_ms = load_ms.min(at_ms + each_ms);
        let mut damage = planned(rng, fault.name(), shapes.first()?, at_ms..end_ms);
        if lingers {
            damage.settings = Settings::from_iter([("count", Value::Whole(FILES_AT_ONCE))]);
        }
        faults.push(damage);
        let outage_ms = at_ms + DAMAGE_MS / 4..end_ms.min(at_ms + DAMAGE_MS);
        if let Some(&(fault, shape)) = ways.choose(rng).filter(|_| !outage_ms.is_empty()) {
            faults.push(planned(rng, fault.name(), shape, outage_ms));
        }
    }
    Some(Schedule {
        time_limit_ms: Some(load_ms),
        ..with_faults(space, random, faults)?
    })
}
