//! Finds a few results and writes that contradict each other, whatever the other calls did.
//!
//! To leave a write out would prove nothing, as a read of its value would then be wrong. So the write only becomes optional. Each
//! candidate thus allows all that the history allows, and if it has no order, neither has the history.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};

use partita_delta_debug::shrink;
use partita_history::OpId;

use super::lookahead::syncs;
use super::search::{Found, falls_back, search};
use super::state::State;
use super::steps::{self, Action, Durability, Observation, Place, Span, Step, StepId};
use crate::interruption::Interruption;

/// The budget of all searches together, in polls of the caller's stop: about a second.
const POLLS_MAX: usize = 500;
/// A candidate that needs more configurations counts as one that has an order.
const ROOM: usize = 20_000;

/// What has no order.
pub(super) struct Core<'h> {
    /// Each read, with a place that matters.
    pub(super) sightings: Vec<(OpId, Place<'h>)>,
    /// The writes and syncs that must have taken effect.
    pub(super) certain: Vec<OpId>,
    /// If not, the budget ran out first.
    pub(super) is_minimal: bool,
}

/// A stop that comes after [`POLLS_MAX`] polls, or soon after the caller's.
fn poll(polls: &AtomicUsize, stop: &(dyn Fn() -> bool + Sync)) -> bool {
    polls.fetch_add(if stop() { POLLS_MAX / 10 } else { 1 }, Ordering::Relaxed) >= POLLS_MAX
}

/// The first read that has no place in any order, if pruning may have hidden it and a short search finds it.
pub(super) fn first_wrong_read<'h>(
    steps: &[Step<'h>],
    durability: Durability,
    stop: &(dyn Fn() -> bool + Sync),
) -> Option<(StepId, Vec<State<'h>>)> {
    let polls = AtomicUsize::new(0);
    let is_spent = || poll(&polls, stop);
    let again = || search(steps, durability, false, ROOM, &Interruption::new(&is_spent));
    match falls_back(steps, durability).then(again)? {
        Ok(Found::Stuck { read, states }) => Some((read, states)),
        _ => None,
    }
}

/// `stuck` is the position by which the search had no order left.
pub(super) fn minimise<'h>(
    steps: &[Step<'h>],
    stuck: u32,
    durability: Durability,
    stop: &(dyn Fn() -> bool + Sync),
) -> Core<'h> {
    let polls = AtomicUsize::new(0);
    let is_spent = || polls.load(Ordering::Relaxed) >= POLLS_MAX;
    let is_over = || poll(&polls, stop);
    let interruption = Interruption::new(&is_over);
    let fails = |mut candidate: Vec<Step<'h>>| {
        let size = candidate
            .iter()
            .map(|it| 1 + it.observations().len())
            .sum::<usize>();
        steps::note_unseen_values(&mut candidate);
        let found = (interruption.before(size))
            .and_then(|()| search(&candidate, durability, true, ROOM, &interruption));
        matches!(found, Ok(Found::Stuck { .. }))
    };
    let is_early =
        |it: &&Step<'h>| it.invoked < stuck && (it.observations().is_empty() || it.deadline <= stuck);
    let mut steps = match Vec::from_iter(steps.iter().filter(is_early).cloned()) {
        // Later reads have told the search which writes a crash left alone.
        early if durability != Durability::Full && !fails(early.clone()) => steps.to_vec(),
        early => early,
    };
    let on = |steps: &[Step<'h>], places: &[Place<'h>]| on_places(steps, places, durability);
    let places = shrink(places(&steps), is_spent, |places| fails(on(&steps, places)));
    steps = on(&steps, &places);

    let sightings = steps.iter().flat_map(Step::observations).map(sighting);
    let sightings = shrink(sightings.collect(), is_spent, |kept| {
        fails(with_sightings(&steps, kept))
    });
    steps = with_sightings(&steps, &sightings);

    let certain = steps.iter().filter(|it| it.is_certain && constrains(it));
    let certain = certain.map(|it| it.call).collect();
    let certain = shrink(certain, is_spent, |kept| fails(with_certain(&steps, kept)));
    Core {
        sightings,
        certain,
        is_minimal: !is_spent(),
    }
}

fn sighting<'h>(it: &Observation<'h>) -> (OpId, Place<'h>) {
    (it.call, (it.span.space, it.span.from))
}

fn constrains(step: &Step<'_>) -> bool {
    matches!(step.action, Action::Write(_) | Action::Sync)
}

/// Those that ever have a value, in ascending order.
fn places<'h>(steps: &[Step<'h>]) -> Vec<Place<'h>> {
    let stored = steps
        .iter()
        .flat_map(Step::changes)
        .filter(|it| it.value.is_some());
    let mut places = BTreeSet::from_iter(stored.map(|it| (it.span.space, it.span.from)));
    for seen in steps.iter().flat_map(Step::observations) {
        places.extend(seen.entries.iter().map(|entry| (seen.span.space, entry.0)));
    }
    places.into_iter().collect()
}

/// The steps as far as they concern these places. Each observation is then of one place.
fn on_places<'h>(steps: &[Step<'h>], places: &[Place<'h>], durability: Durability) -> Vec<Step<'h>> {
    let within = |span: Span<'h>| {
        let later = &places[places.partition_point(|&it| it < (span.space, span.from))..];
        later.iter().copied().take_while(move |&it| span.has(it))
    };
    let narrowed = |step: &Step<'h>| {
        let action = match &step.action {
            Action::Read(observations) => {
                let parts = observations.iter().flat_map(|seen| {
                    within(seen.span).map(|place| Observation {
                        call: seen.call,
                        span: Span::key(place.0, place.1),
                        entries: Vec::from_iter(seen.at(place).flatten().map(|value| (place.1, value))),
                    })
                });
                Some(parts.collect())
                    .filter(|it: &Vec<_>| !it.is_empty())
                    .map(Action::Read)?
            }
            Action::Write(changes) => {
                let mut kept = changes.clone();
                kept.retain(|it| within(it.span).next().is_some());
                match kept.is_empty() {
                    true => syncs(step, durability).then_some(Action::Sync)?,
                    false => Action::Write(kept),
                }
            }
            other => other.clone(),
        };
        Some(Step { action, ..*step })
    };
    steps.iter().filter_map(narrowed).collect()
}

fn with_sightings<'h>(steps: &[Step<'h>], kept: &[(OpId, Place<'h>)]) -> Vec<Step<'h>> {
    let (kept, mut steps) = (BTreeSet::from_iter(kept), steps.to_vec());
    steps.retain_mut(|step| match &mut step.action {
        Action::Read(observations) => {
            observations.retain(|it| kept.contains(&sighting(it)));
            !observations.is_empty()
        }
        _ => true,
    });
    steps
}

/// `kept` is in ascending order.
fn with_certain<'h>(steps: &[Step<'h>], kept: &[OpId]) -> Vec<Step<'h>> {
    let mut steps = steps.to_vec();
    steps.retain_mut(|step| {
        step.is_certain &= !constrains(step) || kept.binary_search(&step.call).is_ok();
        step.is_certain || step.action != Action::Sync
    });
    steps
}
