//! Looks for an order of the steps in which every read sees what the writes before it have left.
//!
//! It drafts one order, and replays it. Each wrong result gives a rule, the solver mends the draft, and the replay goes on from the
//! first change. In the end a draft passes, or the rules contradict each other. Steps that no rule connects are never tried in
//! another order.
//!
//! For example, the draft has `put(a, 1)`, `put(a, 2)`, and then a `get(a)` that returned 1. The rule is that the second put comes
//! before the first, or after the get. If the times of the calls allow neither, the violation is *plain*. The first replay goes
//! through the whole history and looks only for those.

use super::choices::Choices;
use super::parts;
use super::replay::{Objection, Replay};
use super::rules::{Rules, order_twins};
use super::solver::{Halt, Limits};
use super::steps::{Durability, MapStep, Place, StepId};
use super::table::Table;
use crate::input_error::InputError;
use crate::interruption::Interruption;

/// A search that meets so many dead ends without getting further has stalled.
pub(super) const DEAD_ENDS_MAX: u64 = 20_000;
/// A replay goes on for so many steps after an objection, and for as many as led up to it.
const STEPS_AHEAD: usize = 64;

pub(super) enum Found<'h> {
    /// The writes that a crash has undone come once more after it.
    Order(Vec<StepId>),
    /// There is no order, which showed at this step. If that was plain, it is a read, and was wrong at these places.
    Stuck {
        step: StepId,
        places: Vec<Place<'h>>,
    },
    OverLimit,
}

/// As [`search`]. If that stalls, each key is searched alone before it goes on, so that no violation of one key is hidden.
pub(super) fn decide<'h>(
    steps: &[MapStep<'h>],
    durability: Durability,
    limits: Limits,
    interruption: &Interruption<'_>,
) -> Result<Found<'h>, InputError> {
    let found = search(steps, durability, limits, interruption)?;
    if !matches!(found, Found::OverLimit) {
        return Ok(found);
    }
    if let Some(stuck) = search_each(steps, &parts::places(steps), durability, limits, interruption)? {
        let step = steps.partition_point(|it| it.invoked < stuck.0) as StepId;
        return Ok(Found::Stuck {
            step,
            places: vec![stuck.1],
        });
    }
    let dead_ends = u64::MAX;
    search(steps, durability, Limits { dead_ends, ..limits }, interruption)
}

/// A place that has no order by itself, with the beginning of the step at which that showed. Halving spares a pass for each place.
fn search_each<'h>(
    steps: &[MapStep<'h>],
    places: &[Place<'h>],
    durability: Durability,
    limits: Limits,
    interruption: &Interruption<'_>,
) -> Result<Option<(u32, Place<'h>)>, InputError> {
    let (first, second) = places.split_at(places.len() / 2);
    for half in [first, second].into_iter().filter(|it| !it.is_empty()) {
        interruption.before(steps.len())?;
        let steps = parts::on_places(steps, half, durability);
        let stuck = match *half {
            [place] => match search(&steps, durability, limits, interruption)? {
                Found::Stuck { step, .. } => Some((steps[step as usize].invoked, place)),
                _ => None,
            },
            _ => search_each(&steps, half, durability, limits, interruption)?,
        };
        if stuck.is_some() {
            return Ok(stuck);
        }
    }
    Ok(None)
}

/// The dead ends of the limits count anew whenever the replay gets further.
pub(super) fn search<'h>(
    steps: &[MapStep<'h>],
    durability: Durability,
    limits: Limits,
    interruption: &Interruption<'_>,
) -> Result<Found<'h>, InputError> {
    let table = match Table::of(steps) {
        Ok(table) => table,
        Err((step, place)) => {
            return Ok(Found::Stuck {
                step,
                places: vec![place],
            });
        }
    };
    let mut choices = Choices::of(steps, &table, durability);
    let (mut replay, mut first) = (Replay::new(&choices), None);
    while let Some(time) = replay.advance(&choices) {
        interruption.before(1 + replay.objections.len())?;
        if replay.objections.is_empty() {
            continue;
        }
        let (_, rules) = first.get_or_insert_with(|| (time, Rules::new(&choices)));
        let places = Vec::from_iter(replay.objections.drain(..).filter_map(|it| match it {
            Objection::Mismatch(it) if rules.is_plain(&choices, it) => Some(table.places[it.held.key]),
            _ => None,
        }));
        if !places.is_empty() {
            return Ok(Found::Stuck {
                step: time.node(),
                places,
            });
        }
    }
    let mended = first.map_or(Ok(()), |(time, rules)| {
        replay.go_back(&mut choices, time);
        mend(&mut choices, &mut replay, rules, limits, interruption)
    });
    match mended {
        Ok(()) => Ok(Found::Order(replay.order(&choices))),
        Err(Halt::Contradiction(step)) => Ok(Found::Stuck {
            step,
            places: Vec::new(),
        }),
        Err(Halt::OverLimit) => Ok(Found::OverLimit),
        Err(Halt::Interrupted(error)) => Err(error),
    }
}

fn mend(
    choices: &mut Choices<'_, '_>,
    replay: &mut Replay,
    mut rules: Rules,
    limits: Limits,
    interruption: &Interruption<'_>,
) -> Result<(), Halt> {
    order_twins(choices)?;
    let (mut left, mut furthest) = (limits, 0);
    loop {
        let mut count = STEPS_AHEAD;
        let first = loop {
            match replay.advance(choices) {
                None => return Ok(()),
                Some(_) if replay.objections.is_empty() => count += 1,
                Some(time) => break time,
            }
        };
        for _ in 0..count {
            if replay.objections.len() > count || replay.advance(choices).is_none() {
                break;
            }
        }
        // To replay a step is much less work than to read it.
        interruption.before(count / 8)?;
        if first.slot() > furthest {
            (left, furthest) = (limits, first.slot());
        }
        for objection in replay.objections.drain(..) {
            interruption.before(1)?;
            rules.add(choices, objection)?;
        }
        choices.solver.solve(&mut left, interruption)?;
        replay.go_back(choices, first);
    }
}
