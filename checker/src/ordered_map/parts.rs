//! Parts of a history that allow all that it allows. If a part has no order, neither has the history.

use std::collections::BTreeMap;
use std::ops::Range;

use rustc_hash::FxHashSet;

use super::steps::{Action, Change, Durability, MapStep, Observation, Place, SPACES, Span};

/// The places that ever have a value, in ascending order.
pub(super) fn places<'h>(steps: &[MapStep<'h>]) -> Vec<Place<'h>> {
    let stored = steps
        .iter()
        .flat_map(MapStep::changes)
        .filter(|it| it.value.is_some());
    let seen = steps.iter().flat_map(MapStep::observations);
    let seen = seen.flat_map(|it| it.entries.iter().map(|entry| (it.span.space, entry.0)));
    let (all, mut known) = (
        stored.map(|it| (it.span.space, it.span.from)).chain(seen),
        FxHashSet::default(),
    );
    let mut places = Vec::from_iter(all.filter(|&it| known.insert(it)));
    places.sort();
    places
}

/// The steps as far as they concern these places, which are in ascending order. No other place ever has a value then.
pub(super) fn on_places<'h>(
    steps: &[MapStep<'h>],
    places: &[Place<'h>],
    durability: Durability,
) -> Vec<MapStep<'h>> {
    let kept = FxHashSet::from_iter(places.iter().copied());
    let matters = |span: Span<'h>| match span.is_one_key() {
        true => kept.contains(&(span.space, span.from)),
        false => !span.among(places).is_empty(),
    };
    let narrowed = |step: &MapStep<'h>| {
        let action = match &step.action {
            Action::Read(observations) => {
                let parts = observations.iter().filter(|it| matters(it.span)).map(|seen| {
                    let entries = seen
                        .entries
                        .iter()
                        .filter(|it| kept.contains(&(seen.span.space, it.0)));
                    Observation {
                        entries: entries.copied().collect(),
                        ..*seen
                    }
                });
                Action::Read(Some(Vec::from_iter(parts)).filter(|it| !it.is_empty())?)
            }
            Action::Write(changes) => {
                match Vec::from_iter(changes.iter().copied().filter(|it| matters(it.span))) {
                    none if none.is_empty() => step.syncs(durability).then_some(Action::Sync)?,
                    some => Action::Write(some),
                }
            }
            other => other.clone(),
        };
        Some(MapStep {
            action,
            is_partial: true,
            ..*step
        })
    };
    let mut steps = Vec::from_iter(steps.iter().filter_map(narrowed));
    // A sync says nothing if the next one certainly comes between it and every crash that may follow it.
    let crashes = Vec::from_iter(
        steps
            .iter()
            .filter(|it| it.is_crash())
            .map(|it| (it.invoked, it.deadline)),
    );
    let mut later: Option<(u32, u32)> = None;
    steps.reverse();
    steps.retain(|step| {
        if step.action != Action::Sync {
            return true;
        }
        let Some(crash) = crashes.iter().find(|it| it.1 > step.invoked) else {
            return false;
        };
        later = later
            .filter(|it| it.1 < crash.0)
            .or(Some((step.invoked, step.deadline)));
        later.is_none_or(|it| it.0 < step.deadline)
    });
    steps.reverse();
    steps
}

/// The reads that begin within these positions. Of the earlier writes there remains what may explain them, and that is optional.
pub(super) fn during<'h>(steps: &[MapStep<'h>], positions: Range<u32>) -> Vec<MapStep<'h>> {
    let (earlier, later) = steps.split_at(steps.partition_point(|it| it.invoked < positions.start));
    let within = later.iter().take_while(|it| it.invoked < positions.end);
    let reads = within.filter(|it| !it.observations().is_empty());
    let end = reads.clone().map(|it| it.deadline).max().unwrap_or(0);
    let entries = reads.flat_map(MapStep::observations).flat_map(|it| &it.entries);
    let seen = FxHashSet::from_iter(entries.map(|it| it.1));
    let is_seen = |it: &Change<'h>| {
        it.value
            .is_some_and(|value| it.span.space == SPACES || seen.contains(value))
    };
    let (mut stored, mut first) = (BTreeMap::new(), positions.start);
    for step in earlier {
        for change in step.changes().iter().filter(|it| is_seen(it)) {
            stored
                .entry((change.span.space, change.span.from))
                .or_insert(step.invoked);
            first = first.min(step.invoked);
        }
    }
    let of_earlier = |step: &MapStep<'h>| {
        let may_remove = |span: Span<'h>| {
            let mut within = stored
                .range((span.space, span.from)..)
                .take_while(|it| span.has(*it.0));
            step.deadline > positions.start || within.any(|it| *it.1 < step.deadline)
        };
        let matters = |it: &Change<'h>| is_seen(it) || it.value.is_none() && may_remove(it.span);
        match Vec::from_iter(step.changes().iter().copied().filter(matters)) {
            none if none.is_empty() => step.is_crash().then(|| step.clone()),
            some => Some(MapStep {
                action: Action::Write(some),
                is_certain: false,
                ..*step
            }),
        }
    };
    let later = later.iter().take_while(|it| it.invoked < end);
    let later = later.filter(|it| it.invoked < positions.end || it.observations().is_empty());
    let later = later.map(|it| MapStep {
        is_partial: true,
        ..it.clone()
    });
    earlier
        .iter()
        .filter(|it| it.deadline > first)
        .filter_map(of_earlier)
        .chain(later)
        .collect()
}
