//! Explains violations of counters: a count that the changes can't have produced.

use partita_history::Value;

use super::{Explainer, Explanation, may_come_between, precedes};
use crate::eventual;
use crate::prose::sentence;
use crate::specification::Options;
use crate::subhistory::Entry;
use crate::verdict::loss;

/// A change, with its amount.
struct Change<'e> {
    entry: &'e Entry,
    amount: i128,
}

struct Counter<'t, 'a> {
    explainer: &'t Explainer<'a>,
    changes: Vec<Change<'t>>,
    /// Whether any of them takes something away.
    has_decrements: bool,
    initial: i128,
}

pub(crate) fn explain(explainer: &Explainer<'_>) -> Option<Explanation> {
    let Value::Int(initial) = explainer.object.specification.initial() else {
        return None;
    };
    let changes = explainer.prefix.iter().filter_map(|entry| {
        let class = explainer.class(entry);
        match class.argument {
            Value::Int(amount) if class.action == "add" => Some(Change {
                entry,
                amount: amount.into(),
            }),
            _ => None,
        }
    });
    let changes: Vec<Change<'_>> = changes.collect();
    let this = Counter {
        explainer,
        has_decrements: changes.iter().any(|change| change.amount < 0),
        changes,
        initial: initial.into(),
    };
    // Counts wrap around, and then more or less says nothing.
    let most: i128 = this.changes.iter().map(|change| change.amount.abs()).sum();
    if i64::try_from(this.initial.abs() + most).is_err() {
        return None;
    }
    let suspects = explainer.suspects();
    let first =
        |template: &dyn Fn(&Entry) -> Option<Explanation>| suspects.iter().find_map(|entry| template(entry));
    first(&|entry| this.too_large(entry))
        .or_else(|| first(&|entry| this.too_small(entry)))
        .or_else(|| first(&|entry| this.backwards(entry, &suspects)))
        .or_else(|| first(&|entry| this.same_count(entry)))
}

impl<'t> Counter<'t, '_> {
    /// The count that a completed operation returned.
    fn count(&self, entry: &Entry) -> Option<i128> {
        entry.deadline?;
        match self.explainer.class(entry).result {
            Value::Int(count) => Some(count.into()),
            _ => None,
        }
    }

    /// The smallest and largest count that it can have returned, and how much had certainly been added.
    fn bounds(&self, read: &Entry) -> (i128, i128, i128) {
        let (mut low, mut high, mut certain) = (self.initial, self.initial, 0);
        for Change { entry, amount } in &self.changes {
            if entry.id == read.id || precedes(entry, read) {
                low += amount;
                high += amount;
                certain += amount;
            } else if read.deadline.is_none_or(|deadline| entry.invoked < deadline) {
                low += amount.min(&0);
                high += amount.max(&0);
            }
        }
        (low, high, certain)
    }

    /// `at 2.000 s n3 answered client 7 that counter = 5`
    fn claim(&self, entry: &Entry, count: i128) -> String {
        let explainer = self.explainer;
        let holds = explainer.holds(&Value::Int(count as i64));
        format!("{} that {holds}", explainer.answer(entry))
    }

    fn too_large(&self, read: &Entry) -> Option<Explanation> {
        let count = self.count(read)?;
        let (_, high, _) = self.bounds(read);
        if count <= high {
            return None;
        }
        let text = format!(
            "{}, but with everything added before that answer, acknowledged or not, the count was at most {high}{}: \
             more was read than was added.",
            sentence(&self.claim(read, count)),
            match self.initial {
                0 => String::new(),
                initial => format!(" (it began as {initial})"),
            }
        );
        Some(
            Explanation::new("read more than was added", text)
                .proved_by(self.explainer.with_mutators(&[read])),
        )
    }

    fn too_small(&self, read: &Entry) -> Option<Explanation> {
        let count = self.count(read)?;
        let (low, _, certain) = self.bounds(read);
        if count >= low {
            return None;
        }
        let acknowledged = self
            .changes
            .iter()
            .filter(|change| change.amount > 0 && precedes(change.entry, read));
        let number = acknowledged.clone().count();
        let last = acknowledged.max_by_key(|change| change.entry.deadline)?.entry;
        let what = match number {
            1 => "one change had".to_owned(),
            n => format!("{n} changes had"),
        };
        let explainer = self.explainer;
        let began = format!(
            "before this {} began, the last to {}, {}",
            explainer.operation(read).f,
            explainer.who_when(last),
            explainer.lead(last, read)
        );
        let seen = explainer
            .object
            .entries
            .iter()
            .any(|entry| self.count(entry).is_some_and(|count| count >= low));
        let (name, ending) = match (seen, self.has_decrements) {
            (false, _) if !self.is_short_in_the_end() => (
                "stale read",
                "the final reads don't show that as a loss: a stale read".to_owned(),
            ),
            (true, _) => (
                "stale read",
                "other clients read that much: a stale read".to_owned(),
            ),
            (false, true) => (loss::CHANGE, "an acknowledged change was lost".to_owned()),
            (false, false) => (loss::INCREMENT, format!("{} of it was lost", low - count)),
        };
        let text = format!(
            "{}, but {what} been acknowledged {began}: they add {certain}, so the count was at least {low}; {ending}.",
            sentence(&self.claim(read, count)),
        );
        Some(Explanation::new(name, text).proved_by(explainer.with_mutators(&[read])))
    }

    /// Whether the count is wrong in the end, or that is unknown. Otherwise what a read missed was only late.
    fn is_short_in_the_end(&self) -> bool {
        let object = self.explainer.object;
        let options = Options::default().starting_as(object.specification.initial());
        let Ok(found) = eventual::counter(object.history, &options) else {
            return true;
        };
        let mut counters = found.counters.iter().filter(|it| it.key.as_ref() == object.key);
        counters.all(|it| it.final_reads.is_empty() || !it.errors.is_empty())
    }

    fn backwards(&self, second: &Entry, suspects: &[&Entry]) -> Option<Explanation> {
        let smaller = self.count(second)?;
        suspects.iter().find_map(|first| {
            let larger = self.count(first)?;
            let excused = |change: &Change<'_>| {
                let is_between = change.entry.id == second.id
                    || change.entry.id != first.id && may_come_between(change.entry, first, second);
                change.amount < 0 && is_between
            };
            if !(precedes(first, second) && smaller < larger) || self.has_decrements && self.changes.iter().any(excused) {
                return None;
            }
            let explainer = self.explainer;
            let text = format!(
                "{}; {} another operation began, {}: nothing can have been subtracted in between, so the counter \
                 went backwards.",
                sentence(&self.claim(first, larger)),
                explainer.lag(first, second),
                self.claim(second, smaller),
            );
            Some(Explanation::new("counter went backwards", text).proved_by(explainer.with_mutators(&[first, second])))
        })
    }

    /// Two increments that made the same count.
    fn same_count(&self, second: &Entry) -> Option<Explanation> {
        let count = self.count(second)?;
        if self.changes.iter().any(|change| change.amount <= 0) {
            return None;
        }
        let is_change = |entry: &Entry| self.changes.iter().any(|change| change.entry.id == entry.id);
        let first = self
            .changes
            .iter()
            .map(|change| change.entry)
            .find(|entry| entry.id != second.id && self.count(entry) == Some(count))
            .filter(|_| is_change(second))?;
        let text = format!(
            "{}, and {}: each increment counts itself, and nothing was ever subtracted, so they can't both have \
             made the same count.",
            sentence(&self.claim(first, count)),
            self.claim(second, count),
        );
        Some(
            Explanation::new("two increments to one count", text)
                .proved_by(self.explainer.with_mutators(&[])),
        )
    }
}
