//! Finds a few results and writes that contradict each other, whatever the other calls did.
//!
//! To leave a write out would prove nothing, as a read of its value would then be wrong. So the write only becomes optional. Each
//! candidate thus allows all that the history allows, and if it has no order, neither has the history.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicUsize, Ordering};

use partita_delta_debug::shrink;
use partita_history::OpId;

use super::parts::{during, on_places, places};
use super::search::{Found, search};
use super::solver::Limits;
use super::steps::{Action, Durability, MapStep, Observation, Place, Span};
use crate::interruption::{INTERVAL, Interruption};

/// The budget of all searches together, in polls of the caller's stop: about a second.
const POLLS_MAX: usize = 500;
/// The searches may also do the work of this many passes over the history, or a long history could not even be halved.
const PASSES_MAX: usize = 12;
/// A candidate that needs more counts as one that has an order.
const LIMITS: Limits = Limits {
    bytes: 256 << 20,
    dead_ends: 2_000,
};
/// At first only the reads within so many positions of the trouble are tried.
const RADIUS: u32 = 64;

/// What has no order.
pub(super) struct Core<'h> {
    /// Each read, with a place that matters.
    pub(super) sightings: Vec<(OpId, Place<'h>)>,
    /// The writes and syncs that must have taken effect.
    pub(super) certain: Vec<OpId>,
    /// Whether the core is minimal. It is not if the budget ran out first.
    pub(super) is_minimal: bool,
}

/// The work of preparing a search.
fn size(steps: &[MapStep<'_>]) -> usize {
    let seen = steps.iter().flat_map(MapStep::observations);
    steps.len() + seen.map(|it| 1 + it.entries.len() / 4).sum::<usize>()
}

/// The search has found that there is no order at the step `stuck`, and perhaps at some places.
pub(super) fn minimise<'h>(
    steps: &[MapStep<'h>],
    (stuck, suspects): (&MapStep<'h>, &[Place<'h>]),
    durability: Durability,
    stop: &(dyn Fn() -> bool + Sync),
) -> Core<'h> {
    let polls = AtomicUsize::new(0);
    let budget = POLLS_MAX + PASSES_MAX * size(steps) / INTERVAL;
    let is_spent = || polls.load(Ordering::Relaxed) >= budget;
    let is_over = || polls.fetch_add(if stop() { budget / 10 } else { 1 }, Ordering::Relaxed) >= budget;
    let interruption = Interruption::new(&is_over);
    let is_cut_short = Cell::new(false);
    let fails = |candidate: &[MapStep<'h>]| {
        let size = size(candidate);
        polls.fetch_add(size / INTERVAL, Ordering::Relaxed);
        let found = (interruption.before(size % INTERVAL))
            .and_then(|()| search(candidate, durability, LIMITS, &interruption));
        is_cut_short.set(is_cut_short.get() || matches!(found, Ok(Found::OverLimit)));
        matches!(found, Ok(Found::Stuck { .. }))
    };
    let alone = suspects
        .get(..1)
        .map(|place| on_places(steps, place, durability))
        .filter(|it| fails(it));
    let steps = alone.as_deref().unwrap_or(steps);
    let length = steps.last().map_or(0, |last| last.invoked - steps[0].invoked);
    let radii = std::iter::successors(Some(RADIUS), |it| it.checked_mul(4))
        .take_while(|&it| it < length / 2 && !is_spent());
    let mut near = radii.map(|it| {
        during(
            steps,
            stuck.invoked.saturating_sub(it)..stuck.invoked.saturating_add(it),
        )
    });
    let mut steps = near.find(|it| fails(it)).unwrap_or_else(|| steps.to_vec());

    let places = shrink(places(&steps), is_spent, |places| {
        let fewer = Some(on_places(&steps, places, durability)).filter(|it| fails(it));
        fewer.map(|it| steps = it).is_some()
    });
    steps.iter_mut().for_each(|it| split_observations(it, &places));

    let sightings = steps.iter().flat_map(MapStep::observations).map(sighting);
    let sightings = shrink(sightings.collect(), is_spent, |kept| {
        fails(&with_sightings(&steps, kept))
    });
    steps = with_sightings(&steps, &sightings);

    let certain = steps.iter().filter(|it| it.is_certain && constrains(it));
    let certain = certain.map(|it| it.call).collect();
    let certain = shrink(certain, is_spent, |kept| fails(&with_certain(&steps, kept)));
    Core {
        sightings,
        certain,
        is_minimal: !is_spent() && !is_cut_short.get(),
    }
}

fn sighting<'h>(it: &Observation<'h>) -> (OpId, Place<'h>) {
    (it.call, (it.span.space, it.span.from))
}

fn constrains(step: &MapStep<'_>) -> bool {
    matches!(step.action, Action::Write(_) | Action::Sync)
}

/// Gives each place that a step has looked at an observation of its own.
fn split_observations<'h>(step: &mut MapStep<'h>, places: &[Place<'h>]) {
    if let Action::Read(observations) = &mut step.action {
        let parts = observations.iter().flat_map(|seen| {
            places[seen.span.among(places)].iter().map(|&place| Observation {
                call: seen.call,
                span: Span::key(place.0, place.1),
                entries: Vec::from_iter(seen.at(place).flatten().map(|value| (place.1, value))),
            })
        });
        *observations = parts.collect();
    }
}

fn with_sightings<'h>(steps: &[MapStep<'h>], kept: &[(OpId, Place<'h>)]) -> Vec<MapStep<'h>> {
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
fn with_certain<'h>(steps: &[MapStep<'h>], kept: &[OpId]) -> Vec<MapStep<'h>> {
    let mut steps = steps.to_vec();
    steps.retain_mut(|step| {
        step.is_certain &= !constrains(step) || kept.binary_search(&step.call).is_ok();
        step.is_certain || step.action != Action::Sync
    });
    steps
}
