//! The content of an ordered map. Copies share their entries, so the search can keep many that differ in a few.

use std::hash::{DefaultHasher, Hash, Hasher};

use partita_history::Value;
use rpds::RedBlackTreeMap;

use super::steps::{Change, Observation, Place, SPACES, Span};

#[derive(Clone, Default)]
pub(super) struct State<'h> {
    /// Each value with the hash of its entry.
    entries: RedBlackTreeMap<Place<'h>, (&'h Value, u128)>,
    /// The sum of those hashes. It is wide enough to stand for the state, which spares comparing all entries.
    pub(super) fingerprint: u128,
}

impl<'h> State<'h> {
    pub(super) fn apply(
        &mut self,
        &Change {
            span,
            value,
            is_unseen,
        }: &Change<'h>,
    ) {
        let old = Vec::from_iter(self.within(span).map(|(place, &(_, hash))| (*place, hash)));
        for (place, hash) in old {
            self.fingerprint = self.fingerprint.wrapping_sub(hash);
            if value.is_none() {
                self.entries.remove_mut(&place);
            }
        }
        if let Some(value) = value {
            let place = (span.space, span.from);
            let hash = hash(&(place, (!is_unseen).then_some(value)));
            self.fingerprint = self.fingerprint.wrapping_add(hash);
            self.entries.insert_mut(place, (value, hash));
        }
    }

    /// Whether the store must write something for this change. Only a removal, or the creation of a space, can have nothing to do.
    pub(super) fn is_changed_by(&self, change: &Change<'h>) -> bool {
        let is_empty = self.within(change.span).next().is_none();
        match change.value {
            Some(_) => is_empty || change.span.space != SPACES,
            None => !is_empty,
        }
    }

    fn within(&self, span: Span<'h>) -> impl Iterator<Item = (&Place<'h>, &(&'h Value, u128))> {
        let first = (span.space, span.from);
        let is_one_key = span.to == std::ops::Bound::Included(span.from);
        // A look-up is cheaper than an iterator, and most spans have one key.
        let one = is_one_key.then(|| self.entries.get_key_value(&first));
        let many = (!is_one_key).then(|| {
            self.entries
                .range(first..)
                .take_while(move |(place, _)| span.has(**place))
        });
        one.flatten().into_iter().chain(many.into_iter().flatten())
    }

    /// The places at which it has something else than was observed, in ascending order.
    pub(super) fn differences(&self, seen: &Observation<'h>) -> impl Iterator<Item = Place<'h>> {
        let held = self.within(seen.span);
        let mut held = held.map(|(place, &(value, _))| (place.1, value)).peekable();
        let mut observed = seen.entries.iter().copied().peekable();
        std::iter::from_fn(move || {
            loop {
                let keys = [held.peek(), observed.peek()].into_iter().flatten();
                let key = keys.map(|entry| entry.0).min()?;
                if held.next_if(|it| it.0 == key) != observed.next_if(|it| it.0 == key) {
                    return Some((seen.span.space, key));
                }
            }
        })
    }
}

fn hash(entry: &impl Hash) -> u128 {
    // Made by `new`, it has fixed keys.
    let mut hasher = DefaultHasher::new();
    entry.hash(&mut hasher);
    let low = hasher.finish();
    hasher.write_u8(1);
    u128::from(hasher.finish()) << 64 | u128::from(low)
}
