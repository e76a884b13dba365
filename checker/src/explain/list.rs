//! Explains violations of lists: reads that no single order of the appends explains.

use partita_history::Value;
use rustc_hash::{FxHashMap, FxHashSet};

use super::claim::{Claim, Datum, Said, Story};
use super::explainer::{Explainer, by_end, precedes};
use super::lost_or_stale::{self, Trace};
use super::source;
use crate::specification::{OpClass, items_of};
use crate::subhistory::Entry;
use crate::verdict::AnomalyKind;

/// The appends of each item, in the order of their invocations, and how often it was there at first.
type Appends<'t> = FxHashMap<&'t Value, (Vec<&'t Entry>, usize)>;

pub(crate) fn explain(explainer: &Explainer<'_>) -> Option<Story> {
    let initial = explainer.object.specification.initial();
    let mut origins = Appends::default();
    for item in items_of(&initial) {
        origins.entry(item).or_default().1 += 1;
    }
    for entry in &explainer.prefix {
        let class = explainer.class(entry);
        if class.action == "append" {
            origins.entry(&class.argument).or_default().0.push(entry);
        }
    }
    let suspects = explainer.suspects();
    let first =
        |template: &dyn Fn(&Entry) -> Option<Story>| suspects.iter().find_map(|entry| template(entry));
    let story = first(&|entry| phantom(explainer, &origins, entry))
        .or_else(|| first(&|entry| duplicate(explainer, &origins, entry)))
        .or_else(|| first(&|entry| first(&|other| incompatible(explainer, entry, other))))
        .or_else(|| first(&|entry| out_of_order(explainer, &origins, entry)))
        .or_else(|| first(&|entry| missing(explainer, &origins, entry)))
        .or_else(|| first(&|entry| first(&|other| shrank(explainer, other, entry))));
    Some(story?.of("list"))
}

/// The list that a completed read found.
fn read<'a>(explainer: &Explainer<'a>, entry: &Entry) -> Option<&'a [Value]> {
    let class = explainer.class(entry);
    (class.action == "read" && entry.deadline.is_some()).then(|| items_of(&class.result))
}

fn appends(class: &OpClass, item: &Value) -> bool {
    class.action == "append" && class.argument == *item
}

/// How often an item may have been there by the end of `entry`.
fn times(origins: &Appends<'_>, entry: &Entry, item: &Value) -> usize {
    let of_item = origins.get(item);
    of_item.map_or(0, |(appends, initially)| {
        initially + appends.partition_point(|append| !precedes(entry, append))
    })
}

fn phantom(explainer: &Explainer<'_>, origins: &Appends<'_>, entry: &Entry) -> Option<Story> {
    let item = read(explainer, entry)?
        .iter()
        .find(|item| times(origins, entry, item) == 0)?;
    let no_source = source::no_source(explainer, Datum::Item(item.clone()), entry, |it| {
        appends(it, item)
    })?;
    Some(Story::new(
        AnomalyKind::PhantomItem,
        [Claim::answer(entry.id, Said::Has(item.clone())), no_source],
    ))
}

fn duplicate(explainer: &Explainer<'_>, origins: &Appends<'_>, entry: &Entry) -> Option<Story> {
    let (items, mut seen) = (read(explainer, entry)?, FxHashMap::<&Value, usize>::default());
    for item in items {
        *seen.entry(item).or_default() += 1;
    }
    let item = items
        .iter()
        .find(|item| seen[item] > times(origins, entry, item))?;
    let claims = [
        Claim::answer(
            entry.id,
            Said::Copies {
                item: item.clone(),
                times: seen[item],
            },
        ),
        Claim::PutAtMost {
            datum: Datum::Item(item.clone()),
            times: times(origins, entry, item),
            by: entry.id,
        },
    ];
    Some(Story::new(AnomalyKind::DuplicateItem, claims))
}

/// Two reads, neither a prefix of the other.
fn incompatible(explainer: &Explainer<'_>, a: &Entry, b: &Entry) -> Option<Story> {
    let [first, second] = by_end(a, b);
    let mut pairs = read(explainer, first)?
        .iter()
        .zip(read(explainer, second)?)
        .enumerate();
    let (index, (one, other)) = pairs.find(|(_, (one, other))| one != other)?;
    let claims = [
        Claim::answer(
            first.id,
            Said::Nth {
                index,
                item: one.clone(),
            },
        ),
        Claim::answer(
            second.id,
            Said::Nth {
                index,
                item: other.clone(),
            },
        ),
        Claim::Law("an item never changes its place, so neither list can have grown into the other"),
    ];
    Some(Story::new(AnomalyKind::IncompatibleOrder, claims))
}

fn shrank(explainer: &Explainer<'_>, first: &Entry, second: &Entry) -> Option<Story> {
    let (longer, shorter) = (read(explainer, first)?.len(), read(explainer, second)?.len());
    let claims = [
        Claim::answer(first.id, Said::Length(longer)),
        Claim::answer_after(first.id, second.id, Said::Length(shorter)),
        Claim::Law("nothing is ever removed from a list"),
    ];
    (precedes(first, second) && shorter < longer).then(|| Story::new(AnomalyKind::ListBecameShorter, claims))
}

/// Two items, in another order than that in which they were appended.
fn out_of_order(explainer: &Explainer<'_>, origins: &Appends<'_>, entry: &Entry) -> Option<Story> {
    let only = |item| match origins.get(item) {
        Some((appends, 0)) if appends.len() == 1 => Some((item, appends[0])),
        _ => None,
    };
    // From the back: of what is shown later, the append that ended first.
    let mut earliest: Option<(&Value, &Entry)> = None;
    let mut items = read(explainer, entry)?.iter().rev().filter_map(only);
    let ((first, later), (second, earlier)) = items.find_map(|this| {
        let inverted = earliest.filter(|(_, other)| precedes(other, this.1));
        let end = |entry: &Entry| entry.deadline.unwrap_or(u32::MAX);
        if earliest.is_none_or(|(_, other)| end(this.1) < end(other)) {
            earliest = Some(this);
        }
        Some((this, inverted?))
    })?;
    let claims = [
        Claim::answer(entry.id, Said::InOrder(first.clone(), second.clone())),
        Claim::acknowledged(earlier.id, &Datum::Item(second.clone()), later.id),
    ];
    Some(Story::new(AnomalyKind::AppendOrderInversion, claims))
}

/// A read without an item whose append had been acknowledged before the read began.
fn missing(explainer: &Explainer<'_>, origins: &Appends<'_>, entry: &Entry) -> Option<Story> {
    let shown: FxHashSet<&Value> = read(explainer, entry)?.iter().collect();
    let is_in_core = |append: &Entry| explainer.core.iter().any(|it| it.id == append.id);
    // The drawing shows those of the counterexample. The one that was acknowledged first is missed the longest.
    let (item, append) = origins
        .iter()
        .filter(|(item, _)| !shown.contains(*item))
        .flat_map(|(item, (appends, _))| appends.iter().map(move |append| (*item, *append)))
        .filter(|(_, append)| precedes(append, entry))
        .min_by_key(|(_, append)| (!is_in_core(append), append.deadline))?;
    let trace = Trace {
        item,
        puts: &|it| appends(it, item),
        may_remove: &|_| false,
        shows: &|it| (it.action == "read").then(|| items_of(&it.result).contains(item)),
    };
    let fate = lost_or_stale::of_item(explainer, &trace, Some(append), entry);
    let claims = [
        Claim::answer(entry.id, Said::Lacks(item.clone())),
        Claim::acknowledged(append.id, &Datum::Item(item.clone()), entry.id),
    ];
    Some(Story::new(
        fate.kind(AnomalyKind::LostWrite),
        claims.into_iter().chain(fate.claims),
    ))
}
