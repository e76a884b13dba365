//! Explains violations of counters: a count that the changes can't have produced.

use partita_history::Value;

use super::claim::{Claim, Measure, Said, Story};
use super::explainer::{Explainer, by_end, may_come_between, precedes};
use crate::subhistory::Entry;
use crate::verdict::AnomalyKind;

struct Counter<'t, 'a> {
    explainer: &'t Explainer<'a>,
    /// All changes of the history, each with its amount.
    changes: Vec<(&'t Entry, i128)>,
    initial: i128,
}

pub(crate) fn explain(explainer: &Explainer<'_>) -> Option<Story> {
    let Value::Int(initial) = explainer.object.specification.initial() else {
        return None;
    };
    let changes = explainer
        .object
        .entries
        .iter()
        .filter_map(|entry| match explainer.class(entry) {
            class if class.action != "add" => None,
            class => match class.argument {
                Value::Int(amount) => Some((entry, amount.into())),
                _ => None,
            },
        });
    let this = Counter {
        explainer,
        changes: changes.collect(),
        initial: initial.into(),
    };
    // Counts wrap around, and then more or less says nothing.
    let most: i128 = this.changes.iter().map(|(_, amount)| amount.abs()).sum();
    if i64::try_from(this.initial.abs() + most).is_err() {
        return None;
    }
    let suspects = explainer.suspects();
    let first =
        |template: &dyn Fn(&Entry) -> Option<Story>| suspects.iter().find_map(|entry| template(entry));
    first(&|entry| this.too_large(entry))
        .or_else(|| first(&|entry| this.too_small(entry)))
        .or_else(|| first(&|second| first(&|entry| this.backwards(entry, second))))
        .or_else(|| first(&|a| this.changes.iter().find_map(|(b, _)| this.same_count(a, b))))
}

impl Counter<'_, '_> {
    /// The count that a completed operation returned.
    fn count(&self, entry: &Entry) -> Option<i128> {
        match (entry.deadline, &self.explainer.class(entry).result) {
            (Some(_), Value::Int(count)) => Some((*count).into()),
            _ => None,
        }
    }

    fn said(&self, entry: &Entry) -> Said {
        Said::State(self.explainer.class(entry).result.clone())
    }

    /// The smallest and largest count that it can have returned.
    fn bounds(&self, read: &Entry) -> (i128, i128) {
        let (mut low, mut high) = (self.initial, self.initial);
        for &(entry, amount) in &self.changes {
            if entry.id == read.id || precedes(entry, read) {
                (low, high) = (low + amount, high + amount);
            } else if !precedes(read, entry) {
                (low, high) = (low + amount.min(0), high + amount.max(0));
            }
        }
        (low, high)
    }

    fn too_large(&self, read: &Entry) -> Option<Story> {
        let (count, (_, bound)) = (self.count(read)?, self.bounds(read));
        let claims = [
            Claim::answer(read.id, self.said(read)),
            Claim::AtMost {
                of: read.id,
                measure: Measure::Count,
                bound,
            },
        ];
        (count > bound).then(|| Story::new(AnomalyKind::ReadMoreThanWasAdded, claims))
    }

    fn too_small(&self, read: &Entry) -> Option<Story> {
        let (count, (bound, _)) = (self.count(read)?, self.bounds(read));
        let before = || self.changes.iter().filter(|(entry, _)| precedes(entry, read));
        if count >= bound || before().all(|(_, amount)| *amount <= 0) {
            return None;
        }
        let (last, changes) = (
            before().max_by_key(|(entry, _)| entry.deadline)?.0.id,
            before().count(),
        );
        let mut claims = vec![
            Claim::answer(read.id, self.said(read)),
            Claim::AtLeast {
                of: read.id,
                measure: Measure::Count,
                bound,
                changes,
                last,
            },
        ];
        let Some(short) = self.short_in_the_end(read) else {
            return Some(Story::new(AnomalyKind::StaleRead, claims));
        };
        claims.push(short);
        if !self.explainer.has_settled() {
            claims.push(Claim::Unsettled);
            return Some(Story::new(AnomalyKind::CountTooLow, claims));
        }
        let has_decrements = self.changes.iter().any(|(_, amount)| *amount < 0);
        Some(Story::new(
            if has_decrements {
                AnomalyKind::LostChange
            } else {
                AnomalyKind::LostIncrement
            },
            claims,
        ))
    }

    /// Later changes soon make up for a lost one, so a larger count shows nothing. Only the last count can tell, by
    /// its own bounds, and only if nobody was told more at the same time.
    fn short_in_the_end(&self, read: &Entry) -> Option<Claim> {
        let counts = || {
            self.explainer
                .object
                .entries
                .iter()
                .filter(|entry| self.count(entry).is_some())
        };
        let last = counts()
            .next_back()
            .filter(|last| last.id == read.id || precedes(read, last))?;
        let (count, (least, _)) = (self.count(last)?, self.bounds(last));
        let is_last_word = counts().all(|other| precedes(other, last) || self.count(other) < Some(least));
        (count < least && is_last_word).then_some(Claim::ShortInTheEnd {
            last: last.id,
            by: least - count,
        })
    }

    fn backwards(&self, first: &Entry, second: &Entry) -> Option<Story> {
        let excuses = |&(change, amount): &(&Entry, i128)| {
            amount < 0 && change.id != first.id && may_come_between(change, first, second)
        };
        let is_backwards = precedes(first, second) && self.count(second)? < self.count(first)?;
        (is_backwards && !self.changes.iter().any(excuses)).then(|| {
            let claims = [
                Claim::answer(first.id, self.said(first)),
                Claim::answer_after(first.id, second.id, self.said(second)),
                Claim::NotDecreased {
                    since: first.id,
                    until: second.id,
                },
            ];
            Story::new(AnomalyKind::CounterWentBackwards, claims)
        })
    }

    /// Two increments that made the same count.
    fn same_count(&self, a: &Entry, b: &Entry) -> Option<Story> {
        if a.id == b.id || self.count(a)? != self.count(b)? {
            return None;
        }
        let [first, second] = by_end(a, b);
        let since = if a.invoked < b.invoked { a } else { b };
        let is_increment = |it: &Entry| {
            self.changes
                .iter()
                .any(|(change, amount)| change.id == it.id && *amount > 0)
        };
        let excuses =
            |&(change, amount): &(&Entry, i128)| amount < 0 && may_come_between(change, since, second);
        (is_increment(a) && is_increment(b) && !self.changes.iter().any(excuses)).then(|| {
            let claims = [
                Claim::answer(first.id, self.said(first)),
                Claim::answer(second.id, self.said(second)),
                Claim::Law("two increments can't make the same count, since each counts itself"),
                Claim::NotDecreased {
                    since: since.id,
                    until: second.id,
                },
            ];
            Story::new(AnomalyKind::TwoIncrementsToOneCount, claims)
        })
    }
}
