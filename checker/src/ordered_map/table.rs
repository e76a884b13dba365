//! The steps with numbers for their keys and values, so that the search compares no texts.

use std::ops::{Bound, Range};

use partita_history::Value;
use rustc_hash::FxHashMap;

use super::lists::{List, Lists, NONE};
use super::steps::{MapStep, Place, Span, StepId};

/// The rank of a place among those that are written.
pub(super) type Key = u32;
/// The number of a key with a value.
pub(super) type EntryId = u32;
pub(super) const ABSENT: EntryId = NONE;

/// Stores an entry under one key, or removes those of several.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Edit {
    pub(super) keys: Range<Key>,
    pub(super) entry: EntryId,
}

/// An observation.
pub(super) struct View {
    pub(super) keys: Range<Key>,
    /// A part of [`Table::seen`].
    pub(super) entries: Range<u32>,
}

#[derive(Default)]
pub(super) struct Table<'h> {
    pub(super) places: List<Place<'h>>,
    /// By steps. Those of one step have no key in common.
    pub(super) edits: Lists<Edit>,
    pub(super) views: Lists<View>,
    pub(super) seen: List<(Key, EntryId)>,
    /// For each entry the step that stores it, or [`NONE`] if several do.
    pub(super) sources: List<StepId>,
}

impl<'h> Table<'h> {
    /// # Errors
    /// A read, and a place at which it has a value that no step stores there.
    pub(super) fn of(steps: &[MapStep<'h>]) -> Result<Table<'h>, (StepId, Place<'h>)> {
        let mut table = Table::default();
        let (mut numbers, mut places) = (FxHashMap::default(), List::default());
        let spans = steps.iter().flat_map(MapStep::changes).map(|it| it.span);
        let written = Vec::from_iter(spans.filter(Span::is_one_key).map(|span| {
            let place = (span.space, span.from);
            *numbers
                .entry(place)
                .or_insert_with(|| places.add((place, places.end())))
        }));
        places.0.sort();
        let mut ranks = List(vec![0; places.0.len()]);
        for (place, number) in places.0 {
            ranks[number] = table.places.add(place);
        }
        let key_of = |place: Place<'h>| numbers.get(&place).map(|&number| ranks[number]);

        let mut entries = FxHashMap::with_capacity_and_hasher(written.len(), Default::default());
        let (mut written, mut changes) = (written.into_iter(), Vec::new());
        let mut last_writers = List(vec![NONE; ranks.0.len()]);
        // Most of a scan is as the last one had it, and to compare a value is quicker than to look it up.
        let mut likely: List<Option<(&Value, EntryId)>> = List(vec![None; ranks.0.len()]);
        for (id, step) in (0..).zip(steps) {
            for change in step.changes() {
                match change.span.is_one_key() {
                    true => changes.extend(written.next().map(|number| (ranks[number], change.value))),
                    false => {
                        let keys = table.keys(change.span, key_of);
                        table.edits.items.add(Edit { keys, entry: ABSENT });
                    }
                }
            }
            // Of two changes of one key, only the last shows.
            while let Some((key, value)) = changes.pop() {
                if std::mem::replace(&mut last_writers[key], id) == id {
                    continue;
                }
                let entry = value.map_or(ABSENT, |value| {
                    let known = entries
                        .entry((key, value))
                        .and_modify(|it| table.sources[*it] = NONE);
                    *known.or_insert_with(|| table.sources.add(id))
                });
                likely[key] = value.map(|value| (value, entry));
                let keys = key..key + 1;
                table.edits.items.add(Edit { keys, entry });
            }
            table.edits.close();
        }

        for (id, step) in (0..).zip(steps) {
            for seen in step.observations() {
                let keys = match seen.span.is_one_key() {
                    true => key_of((seen.span.space, seen.span.from)).map_or(0..0, |key| key..key + 1),
                    false => table.keys(seen.span, key_of),
                };
                let (start, mut next) = (table.seen.end(), keys.start);
                for &(name, value) in &seen.entries {
                    let place = (seen.span.space, name);
                    let near = (next..keys.end).take(3).find(|&key| table.places[key].1 == name);
                    let key = near.or_else(|| key_of(place)).ok_or((id, place))?;
                    let entry = match likely[key] {
                        Some((same, entry)) if same == value => entry,
                        _ => *entries.get(&(key, value)).ok_or((id, place))?,
                    };
                    (likely[key], next) = (Some((value, entry)), key + 1);
                    table.seen.add((key, entry));
                }
                let entries = start..table.seen.end();
                table.views.items.add(View { keys, entries });
            }
            table.views.close();
        }
        Ok(table)
    }

    fn keys(&self, span: Span<'h>, key_of: impl Fn(Place<'h>) -> Option<Key>) -> Range<Key> {
        // The ends are mostly keys that are written, which spares two searches.
        if let Bound::Excluded(end) = span.to
            && let Some((start, end)) = key_of((span.space, span.from)).zip(key_of((span.space, end)))
        {
            return start..end.max(start);
        }
        let range = span.among(&self.places.0);
        range.start as Key..range.end as Key
    }

    /// The step that stores an entry, if only one does.
    #[inline]
    pub(super) fn only_source(&self, entry: EntryId) -> Option<StepId> {
        self.sources
            .0
            .get(entry as usize)
            .copied()
            .filter(|&it| it != NONE)
    }
}
