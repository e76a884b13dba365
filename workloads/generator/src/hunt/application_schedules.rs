//! The strategies for an application. It seldom breaks because its database does, but because one of its programs can't know how far it
//! had come. So each strategy interrupts the programs again and again, between one request and the next.

use std::ops::RangeInclusive;

use rand::RngExt as _;
use rand::seq::IndexedRandom as _;

use super::fault_timing::{first_ms, gentler};
use super::search_space::{Focus, Link, Schedule, SearchSpace};
use super::turns::Turn;
use crate::Random;
use crate::faults::{PlannedFault, numbered, planned};
use crate::possible_fault::{FaultRole, PossibleFault, Unit};
use crate::settings::Value;

/// The delay of the dependencies' packets in most runs. On one machine, the time between two requests is otherwise too short to hit.
const DELAY_MS: RangeInclusive<i64> = 1..=5;

pub(super) fn is_reset(it: &PossibleFault) -> bool {
    it.is_of_network && it.is(FaultRole::Storm)
}

pub(super) fn is_kill(it: &PossibleFault) -> bool {
    it.is(FaultRole::PlainAbsence) && it.is(FaultRole::Outage) && it.crash_rank > 0
}

pub(super) fn is_pause(it: &PossibleFault) -> bool {
    it.is(FaultRole::PlainAbsence) && it.is(FaultRole::Outage) && it.crash_rank == 0
}

pub(super) fn is_outage(it: &PossibleFault) -> bool {
    let is_crash = it.crash_rank > 0 && it.is(FaultRole::AtCrashPoints) && it.is(FaultRole::Outage);
    is_crash || it.is(FaultRole::CleanRestart) || it.is(FaultRole::Cut)
}

/// A dependency does the work, and its response never arrives.
pub(super) fn lost_responses(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    // Each link has a reset of its own, which tells whether it carries anything.
    repeat(rng, space, turn, is_reset, [0..=0, 2..=6], |rng, _| {
        Some(of_a_dependency(rng, space)?.iter().map(Link::shape).collect())
    })
}

pub(super) fn crashes(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    repeat(rng, space, turn, is_kill, [1..=3, 8..=16], |rng, _| {
        one_of(space.programs.choose(rng)?, rng)
    })
}

/// A program stands still, and then goes on with what it believed before.
pub(super) fn pauses(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    repeat(rng, space, turn, is_pause, [5..=50, 2..=8], |rng, _| {
        one_of(space.programs.choose(rng)?, rng)
    })
}

/// A dependency restarts, or is cut off.
pub(super) fn outages(rng: &mut Random, space: &SearchSpace, turn: &Turn) -> Option<Schedule> {
    repeat(rng, space, turn, is_outage, [2..=15, 10..=20], |rng, fault| {
        let links = of_a_dependency(rng, space)?;
        match fault.is(FaultRole::Cut) {
            true => Some(vec![Link::shape_of_all(links)]),
            false => one_of(&links.first()?.dependency, rng),
        }
    })
}

fn one_of(nodes: &[String], rng: &mut Random) -> Option<Vec<String>> {
    Some(vec![nodes.choose(rng)?.clone()])
}

/// Draws a dependency, and returns its links.
fn of_a_dependency<'a>(rng: &mut Random, space: &'a SearchSpace) -> Option<&'a [Link]> {
    let each = space.links.chunk_by(|a, b| a.dependency == b.dependency);
    Vec::from_iter(each).choose(rng).copied()
}

/// One of the shapes that the user has named for this fault, which must then hit nothing else.
fn users_shape(rng: &mut Random, space: &SearchSpace, fault: &PossibleFault) -> Option<String> {
    let shape = fault.shapes.choose(rng)?;
    space.aimed.contains(&fault.name).then(|| shape.name.clone())
}

/// One fitting fault after another, each in all the shapes that `aim` draws. The time that it `lasts` and the `rest` after it are in
/// percent of the run.
fn repeat(
    rng: &mut Random,
    space: &SearchSpace,
    turn: &Turn,
    fits: fn(&PossibleFault) -> bool,
    [lasts, rest]: [RangeInclusive<u64>; 2],
    aim: impl Fn(&mut Random, &PossibleFault) -> Option<Vec<String>>,
) -> Option<Schedule> {
    let (kinds, load_ms) = (
        Vec::from_iter(space.faults().iter().filter(|it| fits(it))),
        space.load_ms,
    );
    let ms = |percent: &RangeInclusive<u64>| percent.start() * load_ms / 100..=percent.end() * load_ms / 100;
    let (mut faults, mut at_ms) = (Vec::new(), first_ms(load_ms));
    while at_ms < load_ms {
        let fault = kinds.choose(rng)?;
        let end_ms = load_ms.min(at_ms + rng.random_range(ms(&lasts)));
        let named = users_shape(rng, space, fault).map(|shape| vec![shape]);
        for shape in named.or_else(|| aim(rng, fault))? {
            faults.push(planned(rng, &fault.name, &shape, at_ms..end_ms));
        }
        at_ms = end_ms + 1 + gentler(rng.random_range(ms(&rest)), turn.starved);
    }
    if turn.number % 3 != 2 && !space.links.is_empty() && !rng.random_bool(turn.starved) {
        faults.extend(delay(rng, space));
    }
    let mut schedule = Schedule {
        nodes: space.clusters.first()?.0,
        faults: numbered(faults),
        ..turn.random.clone()
    };
    if turn.number == 0 {
        (schedule.concurrency, schedule.rate) = space.usual_load()?;
    }
    // Its next turn is far off, so this one must try the library as the definition has it by default.
    if turn.number == 0 && space.focus != Focus::Application {
        let usual = space
            .variables
            .iter()
            .map(|it| format!("{}={}", it.name, it.values[0]));
        (schedule.workload, schedule.variables) = (None, usual.collect());
    }
    Some(schedule)
}

fn delay(rng: &mut Random, space: &SearchSpace) -> Option<PlannedFault> {
    let mut kinds = space.faults().iter();
    let kind = kinds.find(|it| it.is_of_network && it.is(FaultRole::Slowdown))?;
    let shape = users_shape(rng, space, kind).unwrap_or_else(|| Link::shape_of_all(&space.links));
    let times = kind.settings_in(Unit::Milliseconds);
    let times = times.map(|name| (name, Value::Whole(rng.random_range(DELAY_MS))));
    Some(PlannedFault {
        settings: times.collect(),
        ..planned(rng, &kind.name, &shape, 0..space.load_ms)
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use crate::hunt::strategies::tests::{application, with_strategy};

    #[test]
    fn each_strategy_hits_the_roles_that_it_is_about() {
        let space = application();
        for (strategy, expected) in [
            ("lost-responses", "cache>worker db>worker"),
            ("program-crashes", "worker"),
            ("program-pauses", "worker"),
            ("outages", "cache cache>worker db db>worker"),
        ] {
            let hit = with_strategy(&space, strategy)
                .flat_map(|it| it.faults)
                .map(|it| it.shape);
            assert_eq!(Vec::from_iter(BTreeSet::from_iter(hit)).join(" "), expected);
        }
    }
}
