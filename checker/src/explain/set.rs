//! Explains violations of sets: an element that can't be there, or one that is missing.
//!
//! Each element is an object by itself (docs/algorithms.md, Switches), so it is looked at alone.

use partita_history::Value;
use rustc_hash::FxHashMap;

use super::{Explainer, Explanation, may_come_between, precedes};
use crate::prose::sentence;
use crate::specification::items_of;
use crate::subhistory::Entry;
use crate::verdict::loss;

/// Why an element was certainly there, or certainly not, all the time that an operation ran.
enum Because<'e> {
    /// This is the last that can have changed it.
    Change(&'e Entry),
    /// Nothing changed it since the beginning.
    Beginning,
}

/// The changes of each element, in the order of their invocations.
type Changes<'t> = FxHashMap<&'t Value, Vec<&'t Entry>>;

pub(crate) fn explain(explainer: &Explainer<'_>) -> Option<Explanation> {
    let mut changes = Changes::default();
    for entry in &explainer.prefix {
        let class = explainer.class(entry);
        if class.action != "read" {
            changes.entry(&class.argument).or_default().push(entry);
        }
    }
    let suspects = explainer.suspects();
    suspects.iter().find_map(|entry| {
        let duplicate = seen_twice(explainer, entry);
        let mut elements = elements(explainer, entry, &changes).into_iter();
        duplicate.or_else(|| elements.find_map(|element| judge(explainer, &changes, entry, element)))
    })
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
    elements
}

/// Whether an operation says that the element was there, just before it took effect.
fn observed(explainer: &Explainer<'_>, entry: &Entry, element: &Value) -> Option<bool> {
    entry.deadline?;
    let class = explainer.class(entry);
    match class.action {
        "read" => Some(items_of(&class.result).binary_search(element).is_ok()),
        "found" | "removed" if class.argument == *element => Some(true),
        "absent" | "added" if class.argument == *element => Some(false),
        _ => None,
    }
}

/// Whether an operation, if it happened, left the element there.
fn leaves(explainer: &Explainer<'_>, entry: &Entry, element: &Value) -> Option<bool> {
    let class = explainer.class(entry);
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
    let undoes = |other: &&Entry| leaves(explainer, other, element) == Some(!there);
    let ends = entry.deadline?;
    let made = others()
        .filter(|other| leaves(explainer, other, element) == Some(there) && precedes(other, entry))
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

fn judge(
    explainer: &Explainer<'_>,
    changes: &Changes<'_>,
    entry: &Entry,
    element: &Value,
) -> Option<Explanation> {
    let said = observed(explainer, entry, element)?;
    let because = certain(explainer, changes, entry, element, !said)?;
    let claim = sentence(&claim(explainer, entry, element, said));
    let acknowledged = |change: &Entry, what: &str| {
        format!(
            "its {what} had been acknowledged to {}, {} this {} began",
            explainer.who_when(change),
            explainer.lead(change, entry),
            explainer.operation(entry).f
        )
    };
    let explanation = match (said, because) {
        (true, Because::Beginning) => Explanation::new(
            "phantom element",
            format!(
                "{claim}, but nobody had begun to add it by then, and it was not there from the beginning."
            ),
        ),
        (true, Because::Change(removal)) => Explanation::new(
            "removed element seen",
            format!(
                "{claim}, but {}, and nobody can have added it again: it was seen after its removal.",
                acknowledged(removal, "removal")
            ),
        ),
        (false, because) => {
            let why = match because {
                Because::Change(addition) => acknowledged(addition, "addition"),
                Because::Beginning => "it was there from the beginning".to_owned(),
            };
            let saw =
                |other: &&Entry| other.id != entry.id && observed(explainer, other, element) == Some(true);
            let earlier = explainer
                .prefix
                .iter()
                .filter(saw)
                .find(|other| precedes(other, entry));
            let (name, ending) = if explainer.class(entry).action == "added" {
                (
                    "element added twice",
                    "so this addition can't have been the one that put it there".to_owned(),
                )
            } else if let Some(earlier) = earlier {
                let seen = format!(
                    "{} had seen it {}",
                    explainer.who(earlier),
                    explainer.when(earlier)
                );
                (
                    loss::VANISHED,
                    format!("{seen}, and nobody can have removed it: it vanished"),
                )
            } else if explainer.object.entries.iter().any(|other| saw(&other)) {
                (
                    "stale read",
                    "others did see it, and nobody can have removed it: a stale read".to_owned(),
                )
            } else {
                (
                    loss::ELEMENT,
                    "nobody can have removed it, and no operation ever saw it: it was lost".to_owned(),
                )
            };
            Explanation::new(name, format!("{claim}, but {why}; {ending}."))
        }
    };
    Some(explanation)
}

/// `at 2.000 s n3 answered client 7 that 5 was in the set`
fn claim(explainer: &Explainer<'_>, entry: &Entry, element: &Value, there: bool) -> String {
    let is = if there { "was" } else { "was not" };
    format!(
        "{} that {element} {is} in {}",
        explainer.answer(entry),
        explainer.name("set")
    )
}

/// A read that has an element twice.
fn seen_twice(explainer: &Explainer<'_>, entry: &Entry) -> Option<Explanation> {
    entry.deadline?;
    let class = explainer.class(entry);
    // They are sorted.
    let twice = items_of(&class.result)
        .windows(2)
        .find(|pair| pair[0] == pair[1])?;
    let text = format!(
        "{} {} a set that contains {} twice, which is impossible.",
        sentence(&explainer.when(entry)),
        explainer.gave(entry),
        twice[0]
    );
    Some(Explanation::new("element read twice", text).proved_by(vec![*entry]))
}
