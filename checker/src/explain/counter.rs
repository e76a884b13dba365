//! Explains violations of counters: a count that the changes can't have produced.

use std::ops::RangeInclusive;

use partita_history::Value;

use super::claim::{Claim, Measure, Said, Story};
use super::explainer::{Explainer, by_end, may_come_between, precedes};
use crate::subhistory::Entry;
use crate::verdict::AnomalyKind;

/// Each try looks at all changes.
const PAIRS_MAX: usize = 64;
/// Nobody follows a counterexample with more operations.
const CORE_MAX: usize = 16;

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
    let story = first(&|entry| this.too_large(entry))
        .or_else(|| first(&|entry| this.too_small(entry)))
        .or_else(|| first(&|second| first(&|entry| this.backwards(entry, second))))
        .or_else(|| first(&|a| this.changes.iter().find_map(|(b, _)| this.same_count(a, b))));
    // A count that is too low rests on all the changes before it.
    let is_short = |it: &Story| it.pair.is_some() || explainer.core.len() <= CORE_MAX;
    let Some(mut by_two) = (!story.as_ref().is_some_and(is_short))
        .then(|| this.among_all())
        .flatten()
    else {
        return story;
    };
    if let Some(loss) =
        story.filter(|it| matches!(it.kind, AnomalyKind::LostIncrement | AnomalyKind::LostChange))
    {
        by_two.kind = loss.kind;
        (by_two.claims).extend(
            loss.claims
                .into_iter()
                .filter(|it| matches!(it, Claim::ShortInTheEnd { .. })),
        );
    }
    Some(by_two)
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
            Story {
                pair: Some([first.id, second.id]),
                ..Story::new(AnomalyKind::CounterWentBackwards, claims)
            }
        })
    }

    /// After a rollback, the counterexample has all the changes that lead up to it, and the two that tell the story are anywhere.
    fn among_all(&self) -> Option<Story> {
        let entries = self.explainer.object.entries.iter();
        let mut counted = Vec::from_iter(entries.filter(|it| self.count(it).is_some()));
        counted.sort_by_key(|it| it.deadline);
        // The largest count among the first that ended.
        let largest = Vec::from_iter(counted.iter().scan(None, |most: &mut Option<&Entry>, &it| {
            *most = most
                .filter(|most| self.count(most) >= self.count(it))
                .or(Some(it));
            *most
        }));
        let fallen = counted.iter().filter_map(|&second| {
            let first = *largest[..counted.partition_point(|it| precedes(it, second))].last()?;
            (self.count(first) > self.count(second)).then_some((first, second))
        });
        let story = fallen
            .take(PAIRS_MAX)
            .find_map(|(first, second)| self.backwards(first, second));
        story.or_else(|| {
            counted.retain(|it| self.passed(it).is_some());
            counted.sort_by_key(|it| self.count(it));
            let overlapping = counted.windows(2).filter(|it| self.overlap(it[0], it[1]));
            overlapping
                .take(PAIRS_MAX)
                .find_map(|it| self.same_count(it[0], it[1]))
        })
    }

    /// The counts that an increment has added: those after the one before it, up to its own.
    fn passed(&self, entry: &Entry) -> Option<RangeInclusive<i128>> {
        let (class, count) = (self.explainer.class(entry), self.count(entry)?);
        match class.argument {
            Value::Int(amount @ 1..) if class.action == "add" => Some(count - i128::from(amount) + 1..=count),
            _ => None,
        }
    }

    fn overlap(&self, a: &Entry, b: &Entry) -> bool {
        let both = self.passed(a).zip(self.passed(b));
        a.id != b.id && both.is_some_and(|(a, b)| a.start() <= b.end() && b.start() <= a.end())
    }

    /// Two increments that made the same count, or passed it.
    fn same_count(&self, a: &Entry, b: &Entry) -> Option<Story> {
        if !self.overlap(a, b) {
            return None;
        }
        let law = match self.count(a) == self.count(b) {
            true => "two increments can't make the same count, since each counts itself",
            false => {
                "both were increments, and the one with the larger count added more than the difference, so it has missed the other"
            }
        };
        let [first, second] = by_end(a, b);
        let since = if a.invoked < b.invoked { a } else { b };
        let excuses =
            |&(change, amount): &(&Entry, i128)| amount < 0 && may_come_between(change, since, second);
        (!self.changes.iter().any(excuses)).then(|| {
            let claims = [
                Claim::answer(first.id, self.said(first)),
                Claim::answer(second.id, self.said(second)),
                Claim::Law(law),
                Claim::NotDecreased {
                    since: since.id,
                    until: second.id,
                },
            ];
            Story {
                pair: Some([first.id, second.id]),
                ..Story::new(AnomalyKind::TwoIncrementsToOneCount, claims)
            }
        })
    }
}
