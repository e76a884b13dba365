//! Explains violations of sets: an element that can't be there, or one that is missing.
//!
//! Each element is an object by itself, so it is looked at alone.

use partita_history::Value;
use rustc_hash::{FxHashMap, FxHashSet};

use super::claim::{Claim, Datum, Said, Story};
use super::explainer::{Explainer, may_come_between, precedes};
use super::lost_or_stale::{self, Fate, Trace};
use super::source;
use crate::specification::{OpClass, items_of};
use crate::subhistory::Entry;
use crate::verdict::AnomalyKind;

/// Why an element was certainly there, or certainly not, all the time that an operation ran.
enum Because<'e> {
    /// This is the last that can have changed it.
    Change(&'e Entry),
    /// Nothing changed it since the beginning.
    Beginning,
}

/// The changes of each element, in the order of their invocations.
type Changes<'t> = FxHashMap<&'t Value, Vec<&'t Entry>>;

pub(crate) fn explain(explainer: &Explainer<'_>) -> Option<Story> {
    let mut changes = Changes::default();
    for entry in &explainer.prefix {
        let class = explainer.class(entry);
        if class.action != "read" {
            changes.entry(&class.argument).or_default().push(entry);
        }
    }
    let suspects = explainer.suspects();
    let story = suspects.iter().find_map(|entry| {
        let duplicate = seen_twice(explainer, entry);
        let mut elements = elements(explainer, entry, &changes).into_iter();
        duplicate.or_else(|| elements.find_map(|element| judge(explainer, &changes, entry, element)))
    });
    let vanished = || {
        let (read, others) = suspects.split_first()?;
        let mut elements = elements(explainer, read, &changes).into_iter();
        elements.find_map(|element| {
            others
                .iter()
                .find_map(|seen| vanished(explainer, &changes, [seen, read], element))
        })
    };
    Some(story.or_else(vanished)?.of("set"))
}

/// The elements that an operation may say something about: those in its result, and those that were changed.
fn elements<'t>(explainer: &Explainer<'t>, entry: &Entry, changes: &Changes<'t>) -> Vec<&'t Value> {
    let class = explainer.class(entry);
    if class.action != "read" {
        return vec![&class.argument];
    }
    let mut elements: Vec<&Value> = items_of(&class.result)
        .iter()
        .chain(changes.keys().copied())
        .collect();
    elements.sort_unstable();
    elements.dedup();
    // The story must be about what the drawing shows.
    let changed: FxHashSet<&Value> = explainer
        .core
        .iter()
        .map(|it| &explainer.class(it).argument)
        .collect();
    elements.sort_by_key(|element| !changed.contains(element));
    elements
}

/// Whether a result says that the element was there, just before the operation took effect.
fn observed(class: &OpClass, element: &Value) -> Option<bool> {
    match class.action {
        "read" => Some(items_of(&class.result).binary_search(element).is_ok()),
        "found" | "removed" if class.argument == *element => Some(true),
        "absent" | "added" if class.argument == *element => Some(false),
        _ => None,
    }
}

/// Whether an operation, if it happened, left the element there.
fn leaves(class: &OpClass, element: &Value) -> Option<bool> {
    match class.action {
        "add" | "added" if class.argument == *element => Some(true),
        "remove" | "removed" if class.argument == *element => Some(false),
        _ => None,
    }
}

/// Why the element was certainly there (or not, if `there` is false) when `entry` took effect.
fn certain<'t>(
    explainer: &Explainer<'_>,
    changes: &Changes<'t>,
    entry: &Entry,
    element: &Value,
    there: bool,
) -> Option<Because<'t>> {
    let changes = changes.get(element).map_or(&[][..], |changes| &changes[..]);
    let others = || changes.iter().copied().filter(|other| other.id != entry.id);
    let undoes = |other: &&Entry| leaves(explainer.class(other), element) == Some(!there);
    let ends = entry.deadline?;
    let made = others()
        .filter(|other| leaves(explainer.class(other), element) == Some(there) && precedes(other, entry))
        .max_by_key(|other| other.invoked);
    if let Some(made) = made
        && !others()
            .filter(undoes)
            .any(|other| may_come_between(other, made, entry))
    {
        return Some(Because::Change(made));
    }
    let initially = items_of(&explainer.object.specification.initial()).contains(element);
    let untouched = !others().filter(undoes).any(|other| other.invoked < ends);
    (initially == there && untouched).then_some(Because::Beginning)
}

fn judge(explainer: &Explainer<'_>, changes: &Changes<'_>, entry: &Entry, element: &Value) -> Option<Story> {
    let is_there = entry.deadline.and(observed(explainer.class(entry), element))?;
    let because = certain(explainer, changes, entry, element, !is_there)?;
    let datum = Datum::Item(element.clone());
    let said = if is_there { Said::Has } else { Said::Lacks };
    let mut claims = vec![Claim::answer(entry.id, said(element.clone()))];
    let adds = |class: &OpClass| leaves(class, element) == Some(true);
    let change = match because {
        Because::Change(change) => Some(change),
        Because::Beginning => None,
    };
    claims.extend(change.map(|change| Claim::acknowledged(change.id, &datum, entry.id)));
    match (is_there, change) {
        (true, None) => {
            claims.push(source::no_source(explainer, datum, entry, adds)?);
            return Some(Story::new(AnomalyKind::PhantomElement, claims));
        }
        (true, Some(removal)) => {
            claims.push(Claim::NotPutBetween {
                datum,
                first: removal.id,
                second: entry.id,
            });
            return Some(Story::new(AnomalyKind::RemovedElementSeen, claims));
        }
        (false, None) => claims.push(Claim::Initial(datum.clone())),
        (false, Some(_)) => {}
    }
    claims.push(Claim::NotRemoved {
        datum,
        since: change.map(|it| it.id),
        until: entry.id,
    });
    if explainer.class(entry).action == "added" {
        return Some(Story::new(AnomalyKind::ElementAddedTwice, claims));
    }
    let fate = fate(explainer, element, change, entry);
    let was_seen = matches!(
        fate.claims[..],
        [
            Claim::NotSeenAgain {
                last_seen: Some(_),
                ..
            },
            ..
        ]
    );
    let kind = fate.kind(if was_seen {
        AnomalyKind::ElementVanished
    } else {
        AnomalyKind::LostElement
    });
    Some(Story::new(kind, claims.into_iter().chain(fate.claims)))
}

fn fate(explainer: &Explainer<'_>, element: &Value, change: Option<&Entry>, read: &Entry) -> Fate {
    let trace = Trace {
        item: element,
        puts: &|it| leaves(it, element) == Some(true),
        may_remove: &|it| leaves(it, element) == Some(false),
        shows: &|it| observed(it, element),
    };
    lost_or_stale::of_item(explainer, &trace, change, read)
}

/// An element whose addition was not acknowledged, but seen; and then it was missing.
fn vanished(
    explainer: &Explainer<'_>,
    changes: &Changes<'_>,
    [seen, read]: [&Entry; 2],
    element: &Value,
) -> Option<Story> {
    let says =
        |entry: &Entry| observed(explainer.class(entry), element).filter(|_| explainer.is_observer(entry));
    let [add] = changes.get(element)?[..] else {
        return None;
    };
    if !(precedes(seen, read) && says(seen)? && !says(read)? && leaves(explainer.class(add), element)?) {
        return None;
    }
    let claims = [
        Claim::answer(seen.id, Said::Has(element.clone())),
        Claim::answer_after(seen.id, read.id, Said::Lacks(element.clone())),
        Claim::NotRemoved {
            datum: Datum::Item(element.clone()),
            since: Some(seen.id),
            until: read.id,
        },
    ];
    let fate = fate(explainer, element, Some(add), read);
    Some(Story::new(
        fate.kind(AnomalyKind::ElementVanished),
        claims.into_iter().chain(fate.claims),
    ))
}

/// A read that has an element twice.
fn seen_twice(explainer: &Explainer<'_>, entry: &Entry) -> Option<Story> {
    entry.deadline?;
    // They are sorted.
    let copies = items_of(&explainer.class(entry).result)
        .chunk_by(|a, b| a == b)
        .find(|copies| copies.len() > 1)?;
    let said = Said::Copies {
        item: copies[0].clone(),
        times: copies.len(),
    };
    let law = Claim::Law("a set has each element only once");
    Some(Story::new(
        AnomalyKind::ElementReadTwice,
        [Claim::answer(entry.id, said), law],
    ))
}
