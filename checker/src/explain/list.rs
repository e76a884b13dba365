//! Explains violations of lists: reads that no single order of the appends explains.

use partita_history::Value;
use rustc_hash::{FxHashMap, FxHashSet};

use super::{Explainer, Explanation, precedes};
use crate::prose::sentence;
use crate::subhistory::Entry;
use crate::verdict::loss;

/// The appends of each item, in the order of their invocations, and how often it was there at first.
type Appends<'t> = FxHashMap<&'t Value, (Vec<&'t Entry>, usize)>;

pub(crate) fn explain(explainer: &Explainer<'_>) -> Option<Explanation> {
    let initial = explainer.object.specification.initial();
    let mut origins = Appends::default();
    if let Value::List(items) = &initial {
        for item in items {
            origins.entry(item).or_default().1 += 1;
        }
    }
    for entry in &explainer.prefix {
        let class = explainer.class(entry);
        if class.action == "append" {
            origins.entry(&class.argument).or_default().0.push(entry);
        }
    }
    let suspects = explainer.suspects();
    let first =
        |template: &dyn Fn(&Entry) -> Option<Explanation>| suspects.iter().find_map(|entry| template(entry));
    first(&|entry| phantom(explainer, &origins, entry))
        .or_else(|| first(&|entry| duplicate(explainer, &origins, entry)))
        .or_else(|| first(&|entry| incompatible(explainer, entry, &suspects)))
        .or_else(|| first(&|entry| shrank(explainer, entry, &suspects)))
        .or_else(|| first(&|entry| out_of_order(explainer, &origins, entry)))
        .or_else(|| first(&|entry| missing(explainer, &origins, entry)))
}

/// The list that a completed read found.
fn read<'a>(explainer: &Explainer<'a>, entry: &Entry) -> Option<&'a [Value]> {
    let class = explainer.class(entry);
    match &class.result {
        Value::List(items) if class.action == "read" && entry.deadline.is_some() => Some(items),
        _ => None,
    }
}

/// How often an item may have been there by the end of `entry`.
fn times(origins: &Appends<'_>, entry: &Entry, item: &Value) -> usize {
    let ends = entry.deadline.unwrap_or(u32::MAX);
    origins.get(item).map_or(0, |(appends, initially)| {
        initially + appends.partition_point(|append| append.invoked < ends)
    })
}

/// `at 2.000 s n3 answered client 7 that x = [1, 2]`
fn claim(explainer: &Explainer<'_>, entry: &Entry) -> String {
    let holds = explainer.holds(&explainer.class(entry).result);
    format!("{} that {holds}", explainer.answer(entry))
}

fn phantom(explainer: &Explainer<'_>, origins: &Appends<'_>, entry: &Entry) -> Option<Explanation> {
    let mut items = read(explainer, entry)?.iter();
    let item = items.find(|item| times(origins, entry, item) == 0)?;
    let text = format!(
        "{}, but nobody had begun to append {item} by then: a phantom item.",
        sentence(&claim(explainer, entry))
    );
    Some(Explanation::new("phantom item", text).proved_by(explainer.with_mutators(&[entry])))
}

fn duplicate(explainer: &Explainer<'_>, origins: &Appends<'_>, entry: &Entry) -> Option<Explanation> {
    let mut seen: FxHashMap<&Value, usize> = FxHashMap::default();
    let item = read(explainer, entry)?.iter().find(|item| {
        let seen = seen.entry(item).or_default();
        *seen += 1;
        *seen > times(origins, entry, item)
    })?;
    let appended = match times(origins, entry, item) {
        1 => "once".to_owned(),
        n => format!("{n} times"),
    };
    let text = format!(
        "{}, which contains {item} more often than it was appended ({appended}).",
        sentence(&claim(explainer, entry)),
    );
    Some(Explanation::new("duplicate item", text).proved_by(explainer.with_mutators(&[entry])))
}

/// Two reads, neither a prefix of the other.
fn incompatible(explainer: &Explainer<'_>, entry: &Entry, suspects: &[&Entry]) -> Option<Explanation> {
    let here = read(explainer, entry)?;
    suspects.iter().find_map(|other| {
        let there = read(explainer, other)?;
        let at = here.iter().zip(there).position(|(a, b)| a != b)?;
        let text = format!(
            "{}, and {}: from item {} on they differ ({} and {}), so neither list can have grown into the other.",
            sentence(&claim(explainer, other)),
            claim(explainer, entry),
            at + 1,
            there[at],
            here[at],
        );
        Some(Explanation::new("incompatible order", text).proved_by(explainer.with_mutators(&[entry, other])))
    })
}

fn shrank(explainer: &Explainer<'_>, entry: &Entry, suspects: &[&Entry]) -> Option<Explanation> {
    let shorter = read(explainer, entry)?;
    suspects.iter().find_map(|other| {
        let longer = read(explainer, other)?;
        if !(precedes(other, entry) && longer.starts_with(shorter) && shorter.len() < longer.len()) {
            return None;
        }
        let text = format!(
            "{}; that was {} another read began, and {}: the list became shorter, though nothing is ever removed.",
            sentence(&claim(explainer, other)),
            explainer.lead(other, entry),
            claim(explainer, entry),
        );
        Some(Explanation::new("list became shorter", text).proved_by(explainer.with_mutators(&[entry, other])))
    })
}

/// Two items, in another order than that in which they were appended.
fn out_of_order(explainer: &Explainer<'_>, origins: &Appends<'_>, entry: &Entry) -> Option<Explanation> {
    let only = |item| match origins.get(item) {
        Some((appends, 0)) if appends.len() == 1 => Some((item, appends[0])),
        _ => None,
    };
    // From the back: of what is shown later, the append that ended first.
    let mut earliest: Option<(&Value, &Entry)> = None;
    let (shown_first, shown_second) =
        read(explainer, entry)?
            .iter()
            .rev()
            .filter_map(only)
            .find_map(|this| {
                let inverted = earliest.filter(|(_, other)| precedes(other, this.1));
                let end = |entry: &Entry| entry.deadline.unwrap_or(u32::MAX);
                if earliest.is_none_or(|(_, other)| end(this.1) < end(other)) {
                    earliest = Some(this);
                }
                Some((this, inverted?))
            })?;
    let text = format!(
        "{}, with {} before {}; but {} (by {}) had been acknowledged {}, {} the append of {} began.",
        sentence(&claim(explainer, entry)),
        shown_first.0,
        shown_second.0,
        explainer.describe(shown_second.1),
        explainer.who(shown_second.1),
        explainer.when(shown_second.1),
        explainer.lead(shown_second.1, shown_first.1),
        shown_first.0,
    );
    Some(Explanation::new("append order inversion", text).proved_by(explainer.with_mutators(&[entry])))
}

/// A read without an item whose append had been acknowledged before the read began.
fn missing(explainer: &Explainer<'_>, origins: &Appends<'_>, entry: &Entry) -> Option<Explanation> {
    let shown: FxHashSet<&Value> = read(explainer, entry)?.iter().collect();
    // The one that was acknowledged first is missed the longest.
    let (item, append) = origins
        .iter()
        .filter(|(item, _)| !shown.contains(*item))
        .flat_map(|(item, (appends, _))| appends.iter().map(move |append| (*item, *append)))
        .filter(|(_, append)| precedes(append, entry))
        .min_by_key(|(_, append)| append.deadline)?;
    let shows = |other: &Entry| read(explainer, other).is_some_and(|items| items.contains(item));
    let entries = || explainer.object.entries.iter();
    let since = || entries().filter(|other| !precedes(other, entry) && read(explainer, other).is_some());
    let seen_since = since().find(|other| shows(other));
    let (name, ending) = match seen_since.or_else(|| entries().find(|other| shows(other))) {
        Some(other) if seen_since.is_none() && since().count() > 1 => {
            let seen = format!("{} saw it {}", explainer.who(other), explainer.when(other));
            (loss::WRITE, format!("{seen}, but no later read did: it was lost"))
        }
        Some(other) => {
            let seen = format!("{} saw it {}", explainer.who(other), explainer.when(other));
            (
                "stale read",
                format!("{seen}, so it was not lost, but this read is old"),
            )
        }
        None => (loss::WRITE, "no read ever showed it: it was lost".to_owned()),
    };
    let text = format!(
        "{}, without {item}; but {} (by {}) had been acknowledged {}, {} this read began, and {ending}.",
        sentence(&claim(explainer, entry)),
        explainer.describe(append),
        explainer.who(append),
        explainer.when(append),
        explainer.lead(append, entry),
    );
    Some(Explanation::new(name, text).proved_by(explainer.with_mutators(&[entry])))
}
