//! Explains violations of logs: offsets that contradict each other.

use partita_history::Value;

use super::{Explainer, Explanation, precedes};
use crate::prose::sentence;
use crate::specification::items_of;
use crate::subhistory::Entry;

/// What a completed operation says: this item is at this offset.
struct Claim<'t> {
    entry: &'t Entry,
    offset: i64,
    item: &'t Value,
}

pub(crate) fn explain(explainer: &Explainer<'_>) -> Option<Explanation> {
    let suspects = explainer.suspects();
    let claims: Vec<Claim<'_>> = suspects
        .iter()
        .filter_map(|entry| claim(explainer, entry))
        .collect();
    let pairs = || claims.iter().flat_map(|a| claims.iter().map(move |b| (a, b)));
    pairs()
        .find_map(|(a, b)| two_items(explainer, a, b))
        .or_else(|| pairs().find_map(|(a, b)| inversion(explainer, a, b)))
        .or_else(|| {
            suspects
                .iter()
                .find_map(|entry| past_the_end(explainer, entry, &claims))
        })
        .or_else(|| claims.iter().find_map(|claim| phantom(explainer, claim)))
        .or_else(|| claims.iter().find_map(|claim| beyond(explainer, claim)))
        .or_else(|| suspects.iter().find_map(|entry| too_early(explainer, entry)))
}

/// The initial length of the log.
fn first_length(explainer: &Explainer<'_>) -> i64 {
    items_of(&explainer.object.specification.initial()).len() as i64
}

/// An offset that the log can't have reached, whichever appends succeeded.
fn beyond(explainer: &Explainer<'_>, claim: &Claim<'_>) -> Option<Explanation> {
    let may_have = |other: &&Entry| is_append(explainer, other) && Some(other.invoked) < claim.entry.deadline;
    let most = first_length(explainer) + explainer.prefix.iter().filter(may_have).count() as i64;
    (!(0..most).contains(&claim.offset)).then(|| {
        let text = format!(
            "{}, but all that had begun to be appended by then makes it {most} items at most, from offset 0 on.",
            sentence(&describe(explainer, claim)),
        );
        Explanation::new("phantom offset", text).proved_by(explainer.with_mutators(&[claim.entry]))
    })
}

/// An offset, or an end, before what was appended before.
fn too_early(explainer: &Explainer<'_>, entry: &Entry) -> Option<Explanation> {
    entry.deadline?;
    let class = explainer.class(entry);
    let (offset, name) = match (class.action, &class.argument, &class.result) {
        ("append", _, Value::Int(offset)) => (*offset, "offset inversion"),
        ("read", Value::Int(offset @ 0..), Value::Null) => (*offset, "stale read"),
        _ => return None,
    };
    let is_before = |other: &&Entry| is_append(explainer, other) && precedes(other, entry);
    let before = || explainer.prefix.iter().filter(is_before);
    let last = before().max_by_key(|entry| entry.deadline)?;
    let least = first_length(explainer) + before().count() as i64;
    (offset < least).then(|| {
        let end = if is_append(explainer, entry) {
            "its item was the next"
        } else {
            "there was nothing"
        };
        let text = format!("{} that {end} at offset {offset}, but {least} items were there before this {} began, the last by {}, {}.", sentence(&explainer.answer(entry)), explainer.operation(entry).f, explainer.who_when(last), explainer.lead(last, entry));
        Explanation::new(name, text).proved_by(explainer.with_mutators(&[entry]))
    })
}

fn claim<'t>(explainer: &'t Explainer<'_>, entry: &'t Entry) -> Option<Claim<'t>> {
    entry.deadline?;
    let class = explainer.class(entry);
    match (class.action, &class.argument, &class.result) {
        ("append", item, Value::Int(offset)) => Some(Claim {
            entry,
            offset: *offset,
            item,
        }),
        ("read", Value::Int(offset), item) if !item.is_null() => Some(Claim {
            entry,
            offset: *offset,
            item,
        }),
        _ => None,
    }
}

fn is_append(explainer: &Explainer<'_>, entry: &Entry) -> bool {
    explainer.class(entry).action == "append"
}

/// `at 2.000 s n3 answered client 7 that 5 was at offset 3`
fn describe(explainer: &Explainer<'_>, claim: &Claim<'_>) -> String {
    let is = if is_append(explainer, claim.entry) {
        "was appended"
    } else {
        "was"
    };
    format!(
        "{} that {} {is} at offset {}",
        explainer.answer(claim.entry),
        claim.item,
        claim.offset
    )
}

fn two_items(explainer: &Explainer<'_>, a: &Claim<'_>, b: &Claim<'_>) -> Option<Explanation> {
    let both_appended = is_append(explainer, a.entry) && is_append(explainer, b.entry);
    let contradict = a.offset == b.offset && a.entry.id < b.entry.id && (a.item != b.item || both_appended);
    contradict.then(|| {
        let text = format!(
            "{}, and {}: there can be only one item at an offset.",
            sentence(&describe(explainer, a)),
            describe(explainer, b)
        );
        Explanation::new("two items at one offset", text)
            .proved_by(explainer.with_mutators(&[a.entry, b.entry]))
    })
}

/// What was appended later is at the smaller offset.
fn inversion(explainer: &Explainer<'_>, a: &Claim<'_>, b: &Claim<'_>) -> Option<Explanation> {
    let inverted = is_append(explainer, b.entry) && precedes(a.entry, b.entry) && a.offset >= b.offset;
    inverted.then(|| {
        let text = format!(
            "{}; that was {} another append began, and {}: offsets only grow, so it can't be at or before that one.",
            sentence(&describe(explainer, a)),
            explainer.lead(a.entry, b.entry),
            describe(explainer, b)
        );
        Explanation::new("offset inversion", text).proved_by(explainer.with_mutators(&[a.entry, b.entry]))
    })
}

fn past_the_end(explainer: &Explainer<'_>, entry: &Entry, claims: &[Claim<'_>]) -> Option<Explanation> {
    let class = explainer.class(entry);
    let offset = match (class.action, &class.argument, &class.result) {
        ("read", Value::Int(offset @ 0..), Value::Null) => *offset,
        _ => return None,
    };
    entry.deadline?;
    let earlier = claims
        .iter()
        .find(|claim| claim.offset >= offset && precedes(claim.entry, entry))?;
    let earlier_claim = describe(explainer, earlier);
    let text = format!(
        "{} that there was nothing at offset {offset}; but {earlier_claim}, {} this read began: a stale read.",
        sentence(&explainer.answer(entry)),
        explainer.lead(earlier.entry, entry)
    );
    Some(Explanation::new("stale read", text).proved_by(explainer.with_mutators(&[entry, earlier.entry])))
}

fn phantom(explainer: &Explainer<'_>, claim: &Claim<'_>) -> Option<Explanation> {
    let initial = explainer.object.specification.initial();
    let was_there = matches!(&initial, Value::List(items) if items.contains(claim.item));
    let may_be = |other: &Entry| {
        let class = explainer.class(other);
        class.action == "append"
            && class.argument == *claim.item
            && Some(other.invoked) < claim.entry.deadline
    };
    if was_there || explainer.prefix.iter().any(may_be) {
        return None;
    }
    let text = format!(
        "{}, but nobody had begun to append it by then: a phantom item.",
        sentence(&describe(explainer, claim))
    );
    Some(Explanation::new("phantom item", text).proved_by(explainer.with_mutators(&[claim.entry])))
}
