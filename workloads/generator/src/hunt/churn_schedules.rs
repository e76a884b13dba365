//! Strategies that repeat a few kinds of faults: [`races`], [`functions`], a [`storm`] and [`damage`].
//!
//! A bug that needs these faults to meet gets many tries, and no other fault hides it. For example, a storm asks the leader to hand
//! over four times a second, while one leader after another is cut off or paused.

use std::ops::Range;

use rand::RngExt;
use rand::seq::IndexedRandom;

use super::fault_timing::{RESTART_MS, first_ms, stretch};
use super::search_space::{Schedule, SearchSpace};
use super::turns::Turn;
use crate::Random;
use crate::faults::{PlannedFault, numbered, planned};
use crate::possible_fault::{ALL_FUNCTIONS, FUNCTIONS, FaultRole, PossibleFault, Unit, with_role};
use crate::settings::{Settings, Value};

/// How long a leader is away: long enough for a quick system to elect another.
const OUTAGE_MS: Range<u64> = 400..1_000;
/// The time between two outages, in which clients find the new leader.
const QUIET_MS: Range<u64> = 400..1_200;

/// The longest stall. A cluster may need more than a second to do without a node.
const STALL_MS: u64 = 2_000;
/// The longest stall in a function, if no leader is to be deposed. Clients wait that out.
const QUIET_STALL_MS: i64 = 300;
/// Such a run is so many times as long as usual, since a program has hundreds of places, and each needs many tries.
const QUIET_RUN_TIMES: u64 = 2;

/// The time from one fault of a storm to the next.
const STORM_MS: Range<u64> = 100..400;
/// How long another node is away in a storm, so that the leader is deposed while it waits for that node.
const ABSENCE_MS: Range<u64> = 1_500..2_500;

/// The first damage comes at this share of the usual load, so that there is data to damage.
const DAMAGE_BEGINS_PERCENT: u64 = 40;
/// How long a damage lasts.
const DAMAGE_MS: u64 = 4_000;
/// A run with one damage after another is so many times as long as usual, so that several fit.
const DAMAGE_RUN_TIMES: u64 = 2;
/// In one of so many runs, a single damage lingers instead. NATS deletes a damaged stream only after half a minute.
const LINGERS_ONE_IN: u64 = 2;
const LINGERING_MS: u64 = 40_000;
/// The number of files that such a run damages at once, as there is time for only one try.
const FILES_AT_ONCE: i64 = 4;

/// A fault in one shape.
type Shaped<'a> = (&'a PossibleFault, &'a str);

/// The plainest ways to take one node away: the leader if there is one and it is wanted, and else any.
fn absences(kinds: &[PossibleFault], of_leader: bool) -> Vec<Shaped<'_>> {
    let plain = with_role(kinds, FaultRole::PlainAbsence).into_iter();
    let shaped = plain.filter_map(|fault| {
        let leader = fault.shape(|shape| of_leader && shape.hits_leader);
        Some((fault, leader.or(fault.plainest_shape())?))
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
        let length = match fault.lasts {
            true => stretch * rng.random_range(lengths.clone()),
            false => 1,
        };
        row.push(planned(
            rng,
            &fault.name,
            shape,
            at_ms..load_ms.min(at_ms + length),
        ));
        at_ms += length + stretch * rng.random_range(QUIET_MS);
    }
    row
}

/// The smallest cluster with these faults, at the usual rate. It has the most clients, because a race shows only if some clients get
/// through while the others wait for a node that stands still.
fn with_faults(space: &SearchSpace, turn: &Turn, faults: Vec<PlannedFault>) -> Option<Schedule> {
    Some(Schedule {
        nodes: space.clusters.first()?.0,
        concurrency: space.heaviest_load()?.0,
        rate: *space.rates.first()?,
        faults: numbered(faults),
        ..turn.random.clone()
    })
}

/// Gives all settings of a fault that have this unit the same number.
fn all_set_to(fault: &PossibleFault, unit: Unit, number: i64) -> Settings {
    let names = fault.settings_in(unit);
    names.map(|name| (name, Value::Whole(number))).collect()
}

/// Threads are stalled on all nodes, while one leader after another is deposed.
pub(super) fn races(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    let kinds = space.faults();
    let fault = kinds.iter().find(|kind| kind.is(FaultRole::ThreadStall))?;
    let stretch = stretch(rng, space.load_ms);
    let mut stall = planned(rng, &fault.name, fault.widest_shape()?, 0..space.load_ms);
    let longest_ms = stretch * STALL_MS;
    stall.settings = all_set_to(fault, Unit::Milliseconds, longest_ms.cast_signed());

    let mut ways = absences(kinds, true);
    let handovers = with_role(kinds, FaultRole::Handover).into_iter();
    ways.extend(handovers.filter_map(|fault| Some((fault, fault.plainest_shape()?))));
    let way = Vec::from_iter(ways.choose(rng).copied());
    let mut faults = in_a_row(rng, &way, OUTAGE_MS, space.load_ms, stretch);
    faults.push(stall);
    with_faults(space, turn, faults)
}

/// Threads are held in drawn functions. On a cluster, leaders are deposed meanwhile in every other turn.
pub(super) fn functions(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    let fault = *with_role(space.faults(), FaultRole::ThreadStall).first()?;
    let mut schedule = if space.has_peers() && turn.number.is_multiple_of(2) {
        races(rng, space, turn)?
    } else {
        let load_ms = QUIET_RUN_TIMES * space.load_ms;
        let mut stall = planned(rng, &fault.name, fault.widest_shape()?, 0..load_ms);
        stall.settings = all_set_to(fault, Unit::Milliseconds, QUIET_STALL_MS);
        // One race needs a request on the same key during the stall, and another needs a quiet moment before it.
        let (concurrency, usual) = space.usual_load()?;
        let rate = if turn.number.is_multiple_of(3) {
            usual
        } else {
            space.lowest_rate()?
        };
        Schedule {
            concurrency,
            rate,
            time_limit_ms: Some(load_ms),
            ..with_faults(space, turn, vec![stall])?
        }
    };
    let stall = schedule.faults.iter_mut().find(|it| it.fault == fault.name)?;
    let settings = stall.settings.iter().map(|(name, value)| (name, value.clone()));
    stall.settings = settings
        .chain([(FUNCTIONS, Value::Text(ALL_FUNCTIONS.into()))])
        .collect();
    Some(schedule)
}

/// A fault that takes no time, such as a transfer or a snapshot, comes several times a second, while nodes come and go. Such faults
/// take turns from one storm to the next.
pub(super) fn storm(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    let kinds = space.faults();
    let brief = with_role(kinds, FaultRole::Storm);
    let fault = brief[turn.number.checked_rem(brief.len() as u64)? as usize];
    // No node crashes, because a restart would free a node that the storm has left stuck.
    let ways = |of_leader| {
        let mut ways = absences(kinds, of_leader);
        ways.retain(|(fault, _)| fault.crash_rank == 0);
        ways
    };
    let stretch = stretch(rng, space.load_ms);
    // Clients need as long to meet what is stuck as they had to get going.
    let outages_end_ms = space.load_ms.saturating_sub(first_ms(space.load_ms).max(1));
    let mut faults = in_a_row(rng, &ways(true), OUTAGE_MS, outages_end_ms, stretch);
    // Each fault of the storm may mend what the one before broke. So the last comes where it does most harm: within an outage.
    let end_ms = match faults.last() {
        Some(last) => last.at_ms + rng.random_range(0..=last.for_ms),
        None => space.load_ms.saturating_sub(1),
    };
    // Any other fault would wait for the leader's outage of the same name to end.
    let mut cuts = ways(false);
    cuts.retain(|(fault, _)| fault.overlaps_itself);
    faults.extend(in_a_row(rng, &cuts, ABSENCE_MS, end_ms, stretch));
    // The times are drawn backwards from the end.
    let mut at_ms = Some(end_ms);
    while let Some(at) = at_ms.filter(|&at| at >= first_ms(end_ms)) {
        let shape = fault.shapes.choose(rng)?;
        faults.push(planned(rng, &fault.name, &shape.name, at..at));
        at_ms = at.checked_sub(stretch * rng.random_range(STORM_MS));
    }
    with_faults(space, turn, faults)
}

/// Files of one node are damaged, one after another. The leader is deposed each time, so that the damaged node may come to lead.
pub(super) fn damage(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    let kinds = space.faults();
    let fault = *with_role(kinds, FaultRole::FileDamage).choose(rng)?;
    let lingers = (turn.number + 1).is_multiple_of(LINGERS_ONE_IN);
    let begin_ms = space.load_ms * DAMAGE_BEGINS_PERCENT / 100;
    let (each_ms, load_ms) = match lingers {
        true => (LINGERING_MS, begin_ms + LINGERING_MS),
        false => (
            DAMAGE_MS * stretch(rng, space.load_ms),
            space.load_ms * DAMAGE_RUN_TIMES,
        ),
    };
    let mut faults = Vec::new();
    // Some files are written only when a node is asked to end, so that happens halfway to the first damage.
    if let Some(restart) = kinds.iter().find(|kind| kind.is(FaultRole::CleanRestart)) {
        let at_ms = begin_ms / 2;
        faults.push(planned(rng, &restart.name, restart.widest_shape()?, at_ms..at_ms));
    }
    let ways = absences(kinds, true);
    let every_ms = each_ms + QUIET_MS.end;
    for at_ms in (begin_ms..load_ms).step_by(every_ms as usize) {
        let end_ms = load_ms.min(at_ms + each_ms);
        let mut damage = planned(rng, &fault.name, fault.plainest_shape()?, at_ms..end_ms);
        if lingers {
            damage.settings = all_set_to(fault, Unit::Places, FILES_AT_ONCE);
        }
        faults.push(damage);
        let outage_ms = at_ms + RESTART_MS..end_ms.min(at_ms + DAMAGE_MS);
        if let Some(&(outage, shape)) = ways.choose(rng).filter(|_| !outage_ms.is_empty()) {
            faults.push(planned(rng, &outage.name, shape, outage_ms));
        }
    }
    Some(Schedule {
        time_limit_ms: Some(load_ms),
        ..with_faults(space, turn, faults)?
    })
}
